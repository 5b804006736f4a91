"""The state machine `CentralTraining`: train on SageMaker, measure, register, promote (docs/central.md).

Only ids are passed on: the steps store their results in RunsBucket. A task passes on its function's reply, as in `FederatedTraining`.
"""

import json
from dataclasses import dataclass
from typing import Final

from aws_cdk import aws_iam as iam
from aws_cdk import aws_stepfunctions as sfn
from aws_cdk import aws_stepfunctions_tasks as tasks
from constructs import Construct

from edgetrain.cdk.access import NO_RESOURCE, STATE_MACHINE_TRACES_AND_LOGS, without_resource
from edgetrain.cdk.delivered_logs import delivered_logs
from edgetrain.cdk.invocation import invoke
from edgetrain.cdk.least_privilege_function import LeastPrivilegeFunction
from edgetrain.cdk.nag import acknowledge_resources
from edgetrain.cdk.retries import TRIES_OF_WAITING_FOR_INSTANCES
from edgetrain.cdk.storage import Storage
from edgetrain.cdk.training_job import CAUGHT, acknowledge_jobs, job_grants, job_state, wait_for_instance
from edgetrain.contracts import JOB_FIELDS, TrainingInput
from edgetrain.contracts.sample_inputs import sample_input

#: The id of the state machine. The API's grant on its executions finds it in the generated name.
CENTRAL_MACHINE: Final = "CentralTraining"
STARTED: Final = {
    "execution_arn": "$$.Execution.Id",
    "execution_name": "$$.Execution.Name",
    "input": "$$.Execution.Input",
}
REPORT: Final = {name: STARTED[name] for name in ("execution_name", "input")}
TRAINING: Final = {"training_id": "$.training_id"}
#: StartTraining has written all parameters of the job.
TRAIN: Final = {
    "Parameters": {f"{name}.$": f"$.job.{name}" for name in JOB_FIELDS},
    "ResultSelector": {"status.$": "$.TrainingJobStatus"},
    "ResultPath": "$.trained",
}


@dataclass(frozen=True, kw_only=True)
class CentralFunctions:
    """The function of each state that calls one."""

    start_training: LeastPrivilegeFunction
    score_model: LeastPrivilegeFunction
    register_model: LeastPrivilegeFunction
    promote_model: LeastPrivilegeFunction
    reject_model: LeastPrivilegeFunction
    fail_training: LeastPrivilegeFunction
    write_training_report: LeastPrivilegeFunction

    def all(self) -> list[LeastPrivilegeFunction]:
        return list(vars(self).values())


class CentralWorkflow(Construct):
    """The state machine, its role and its log group."""

    def __init__(
        self, scope: Construct, construct_id: str, *, functions: CentralFunctions, job_role: iam.Role, storage: Storage
    ) -> None:
        super().__init__(scope, construct_id)
        self._functions = functions
        log_group = delivered_logs(self, "Logs", service="states", key=storage.key)
        role = self._role(job_role)
        self.state_machine = sfn.StateMachine(
            self,
            CENTRAL_MACHINE,
            comment="Edgetrain: start this state machine for a central training on SageMaker, with an input such as "
            f"{json.dumps(sample_input(TrainingInput))}.",
            definition_body=sfn.DefinitionBody.from_chainable(self._definition()),
            role=role.without_policy_updates(),
            tracing_enabled=True,
            logs=sfn.LogOptions(destination=log_group, level=sfn.LogLevel.ALL, include_execution_data=False),
        )

    # --- the definition

    def _definition(self) -> sfn.IChainable:
        functions = self._functions
        start = invoke(self, "StartTraining", functions.start_training, STARTED)
        train = job_state(self, "TrainModel", TRAIN)
        train_later = job_state(self, "TrainWhenFree", TRAIN, TRIES_OF_WAITING_FOR_INSTANCES)
        score = invoke(self, "ScoreModel", functions.score_model, TRAINING)
        register = invoke(self, "RegisterModel", functions.register_model, TRAINING)
        good_enough = sfn.Choice(self, "GoodEnough?")
        promote = invoke(
            self,
            "PromoteModel",
            functions.promote_model,
            {**TRAINING, "task": "$.task", "version": "$.version"},
        )
        reject = invoke(
            self, "RejectModel", functions.reject_model, {**TRAINING, "version": "$.version", "why": "$.why"}
        )
        report = self._report()
        fail = self._fail(report)
        wait_for_instance(self, train, later=train_later, never=fail)
        for state in (start, train, train_later, score, register, promote, reject):
            state.add_catch(fail, errors=[sfn.Errors.ALL], result_path=CAUGHT)
        good_enough.when(sfn.Condition.boolean_equals("$.is_good_enough", True), promote)
        good_enough.otherwise(reject)
        is_live = sfn.Condition.string_equals("$.state", "PROMOTED")
        promote.next(sfn.Choice(self, "Live?").when(is_live, report).otherwise(reject))
        reject.next(report)
        due = sfn.Choice(self, "Due?")
        due.when(sfn.Condition.boolean_equals("$.is_due", True), train)
        due.otherwise(
            sfn.Succeed(self, "NothingNew", comment="There is less accepted feedback than the input requires.")
        )
        train.next(score).next(register).next(good_enough)
        train_later.next(score)
        return start.next(due)

    def _report(self) -> sfn.Chain:
        """Write the report. If that fails, the execution ends as it would have ended without it."""
        write = invoke(self, "WriteTrainingReport", self._functions.write_training_report, REPORT, keeps_reply=False)
        ended = sfn.Choice(self, "HowItEnded?")
        write.add_catch(ended, errors=[sfn.Errors.ALL], result_path=sfn.JsonPath.DISCARD)
        failed = sfn.Fail(self, "TrainingFailed", error_path="$.error", cause_path="$.cause")
        ended.when(sfn.Condition.is_present("$.error"), failed)
        ended.when(sfn.Condition.is_present("$.state"), sfn.Succeed(self, "ModelPromoted"))
        ended.otherwise(
            sfn.Succeed(self, "ModelRejected", comment="The version is registered, and the live version stays live.")
        )
        return write.next(ended)

    def _fail(self, report: sfn.IChainable) -> tasks.LambdaInvoke:
        """Record the error, write the report, and end FAILED with one error and one message. If recording fails, use the caught error."""
        record = invoke(
            self,
            "FailTraining",
            self._functions.fail_training,
            {**STARTED, "error": f"{CAUGHT}.Error", "cause": f"{CAUGHT}.Cause"},
        )
        record.next(report)
        unrecorded = sfn.Fail(
            self, "TrainingFailedUnrecorded", error_path=f"{CAUGHT}.Error", cause_path=f"{CAUGHT}.Cause"
        )
        record.add_catch(unrecorded, errors=[sfn.Errors.ALL], result_path="$.unrecorded")
        return record

    # --- the role

    def _role(self, job_role: iam.Role) -> iam.Role:
        role = iam.Role(
            self,
            "Role",
            assumed_by=iam.ServicePrincipal("states.amazonaws.com"),
            inline_policies={
                "Grants": iam.PolicyDocument(
                    statements=[
                        iam.PolicyStatement(
                            actions=["lambda:InvokeFunction"],
                            resources=[function.function.function_arn for function in self._functions.all()],
                        ),
                        *job_grants(self, job_role),
                        without_resource(*STATE_MACHINE_TRACES_AND_LOGS),
                    ]
                )
            },
        )
        acknowledge_resources(role, ["*"], NO_RESOURCE)
        acknowledge_jobs(role)
        return role
