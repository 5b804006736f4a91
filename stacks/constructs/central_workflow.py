"""The state machine `CentralTraining`: train on SageMaker, measure, register, promote (docs/central.md).

`stacks/central.py` creates it. The usual path is:

    StartTraining -> TrainModel -> ScoreModel -> RegisterModel -> PromoteModel or RejectModel -> WriteTrainingReport

TrainModel is a SageMaker training job. The others invoke Lambda functions, whose logic is in
`edgetrain/server/central/`. An error in any state before the report leads to FailTraining, and from there to the
report.

The steps store their results in RunsBucket, so little more than ids is passed on. A state's output is its function's
reply, as in `FederatedTraining`. So a path such as `$.version` reads the reply of the preceding function. A caught
error is added to the failed state's input at the path `CAUGHT`.
"""

import json
from dataclasses import dataclass
from typing import Final

from aws_cdk import aws_iam as iam
from aws_cdk import aws_stepfunctions as sfn
from aws_cdk import aws_stepfunctions_tasks as tasks
from constructs import Construct

from edgetrain.contracts import JOB_FIELDS, TrainingInput
from edgetrain.contracts.sample_inputs import sample_input
from edgetrain.deployment.constructs.access import (
    NO_RESOURCE_REASON,
    STATE_MACHINE_TRACES_AND_LOGS,
    allow_without_resource,
)
from edgetrain.deployment.constructs.delivered_logs import create_vended_log_group
from edgetrain.deployment.constructs.invocation import create_invoke_state
from edgetrain.deployment.constructs.least_privilege_function import LeastPrivilegeFunction
from edgetrain.deployment.constructs.nag import acknowledge_resources
from edgetrain.deployment.constructs.retries import INSTANCE_QUOTA_RETRIERS
from edgetrain.deployment.constructs.storage import Storage
from edgetrain.deployment.constructs.training_job import (
    CAUGHT,
    acknowledge_jobs,
    build_job_grants,
    create_job_state,
    wait_for_instance,
)

#: The id of the state machine. The API's grant on its executions finds it in the generated name.
CENTRAL_MACHINE: Final = "CentralTraining"
# A request maps each field of a function's event to the path of its value. `$$` is the execution's context.
START_REQUEST: Final = {
    "execution_arn": "$$.Execution.Id",
    "execution_name": "$$.Execution.Name",
    "input": "$$.Execution.Input",
}
REPORT_REQUEST: Final = {name: START_REQUEST[name] for name in ("execution_name", "input")}
#: The request of the functions that need only the training's id.
TRAINING: Final = {"training_id": "$.training_id"}
#: StartTraining has written all parameters of the job to `$.job`. Of the job's result, only its status is kept.
TRAIN_STATE_FIELDS: Final = {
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
    """The state machine, its role and its log group.

    `job_role` is the role with which SageMaker runs the training jobs. `storage` has the key for the logs.
    """

    def __init__(
        self, scope: Construct, construct_id: str, *, functions: CentralFunctions, job_role: iam.Role, storage: Storage
    ) -> None:
        super().__init__(scope, construct_id)
        self._functions = functions
        log_group = create_vended_log_group(self, "Logs", service="states", key=storage.key)
        role = self._create_role(job_role)
        self.state_machine = sfn.StateMachine(
            self,
            CENTRAL_MACHINE,
            comment="Edgetrain: start this state machine for a central training on SageMaker, with an input such as "
            f"{json.dumps(sample_input(TrainingInput))}.",
            definition_body=sfn.DefinitionBody.from_chainable(self._build_definition()),
            # The role is passed as immutable, so that the CDK adds no grants to those of `_create_role`.
            role=role.without_policy_updates(),
            tracing_enabled=True,
            logs=sfn.LogOptions(destination=log_group, level=sfn.LogLevel.ALL, include_execution_data=False),
        )

    # --- the definition

    def _build_definition(self) -> sfn.IChainable:
        """Build the states: if a training is due, train, score and register a version, then promote or reject it."""
        functions = self._functions
        start = create_invoke_state(self, "StartTraining", functions.start_training, START_REQUEST)
        train = create_job_state(self, "TrainModel", TRAIN_STATE_FIELDS)
        # The same job, with retries while the account's instances of that type are all in use.
        train_later = create_job_state(self, "TrainWhenFree", TRAIN_STATE_FIELDS, INSTANCE_QUOTA_RETRIERS)
        score = create_invoke_state(self, "ScoreModel", functions.score_model, TRAINING)
        register = create_invoke_state(self, "RegisterModel", functions.register_model, TRAINING)
        good_enough = sfn.Choice(self, "GoodEnough?")
        promote = create_invoke_state(
            self,
            "PromoteModel",
            functions.promote_model,
            {**TRAINING, "task": "$.task", "version": "$.version"},
        )
        reject = create_invoke_state(
            self,
            "RejectModel",
            functions.reject_model,
            # `decision` is the whole reply of the preceding function.
            {**TRAINING, "version": "$.version", "why": "$.why", "decision": "$"},
        )
        report = self._write_report()
        fail = self._fail_training(report)
        # A quota error leads to `train_later`, or to the failure if the account may have no such instance at all. This
        # catch is added before the general one below, because the first matching catch applies.
        wait_for_instance(self, train, later=train_later, never=fail)
        for state in (start, train, train_later, score, register, promote, reject):
            state.add_catch(fail, errors=[sfn.Errors.ALL], result_path=CAUGHT)
        good_enough.when(sfn.Condition.boolean_equals("$.is_good_enough", True), promote)
        good_enough.otherwise(reject)
        is_live = sfn.Condition.string_equals("$.state", "PROMOTED")
        # A version that was good enough is still rejected if its promotion did not make it live.
        promote.next(sfn.Choice(self, "Live?").when(is_live, report).otherwise(reject))
        reject.next(report)
        # A training is not due if its input has `min_feedback`, and fewer accepted images than that are new.
        due = sfn.Choice(self, "Due?")
        due.when(sfn.Condition.boolean_equals("$.is_due", True), train)
        due.otherwise(
            sfn.Succeed(self, "NothingNew", comment="There is less accepted feedback than the input requires.")
        )
        train.next(score).next(register).next(good_enough)
        train_later.next(score)
        return start.next(due)

    def _write_report(self) -> sfn.Chain:
        """Build the state that writes the report, and the end states after it.

        If the report fails, the execution ends as it would have ended without it.
        """
        write = create_invoke_state(
            self, "WriteTrainingReport", self._functions.write_training_report, REPORT_REQUEST, keeps_reply=False
        )
        ended = sfn.Choice(self, "HowItEnded?")
        write.add_catch(ended, errors=[sfn.Errors.ALL], result_path=sfn.JsonPath.DISCARD)
        failed = sfn.Fail(self, "TrainingFailed", error_path="$.error", cause_path="$.cause")
        # The report's state passes on its input, so these tests read the reply of the state before it: `error` comes
        # from FailTraining, and `state` from PromoteModel.
        ended.when(sfn.Condition.is_present("$.error"), failed)
        ended.when(sfn.Condition.is_present("$.state"), sfn.Succeed(self, "ModelPromoted"))
        ended.otherwise(
            sfn.Succeed(self, "ModelRejected", comment="The version is registered, and the live version stays live.")
        )
        return write.next(ended)

    def _fail_training(self, report: sfn.IChainable) -> tasks.LambdaInvoke:
        """Build the state FailTraining, which records a caught error, and continues with the `report`.

        The execution then fails with the error and the message that the function returns. If the function itself fails,
        the execution fails at once, with the error that was first caught.
        """
        record = create_invoke_state(
            self,
            "FailTraining",
            self._functions.fail_training,
            {**START_REQUEST, "error": f"{CAUGHT}.Error", "cause": f"{CAUGHT}.Cause"},
        )
        record.next(report)
        unrecorded = sfn.Fail(
            self, "TrainingFailedUnrecorded", error_path=f"{CAUGHT}.Error", cause_path=f"{CAUGHT}.Cause"
        )
        record.add_catch(unrecorded, errors=[sfn.Errors.ALL], result_path="$.unrecorded")
        return record

    # --- the role

    def _create_role(self, job_role: iam.Role) -> iam.Role:
        """Create the state machine's role, which invokes its functions, and runs training jobs as `job_role`."""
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
                        *build_job_grants(self, job_role),
                        allow_without_resource(*STATE_MACHINE_TRACES_AND_LOGS),
                    ]
                )
            },
        )
        # These calls give cdk-nag, which checks the templates, the reasons for the role's wildcards.
        acknowledge_resources(role, ["*"], NO_RESOURCE_REASON)
        acknowledge_jobs(role)
        return role
