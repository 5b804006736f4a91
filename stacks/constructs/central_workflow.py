"""The state machine `CentralTraining`: train on SageMaker, measure, register, promote (docs/central.md).

Only ids are passed on: the steps store their results in RunsBucket. A task passes on its function's reply, as in `FederatedTraining`.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Final

from aws_cdk import ArnFormat, Aws, Duration, Stack
from aws_cdk import aws_iam as iam
from aws_cdk import aws_stepfunctions as sfn
from aws_cdk import aws_stepfunctions_tasks as tasks
from constructs import Construct

from edgetrain.cdk.access import NO_RESOURCE, STATE_MACHINE_TRACES_AND_LOGS, without_resource
from edgetrain.cdk.delivered_logs import delivered_logs
from edgetrain.cdk.invocation import invoke
from edgetrain.cdk.least_privilege_function import LeastPrivilegeFunction
from edgetrain.cdk.nag import acknowledge_resources
from edgetrain.cdk.retries import NO_INSTANCE, TRIES_OF_STARTING_JOBS, TRIES_OF_WAITING_FOR_INSTANCES, Tries
from edgetrain.cdk.storage import Storage
from edgetrain.contracts import JOB_FIELDS

#: The rule that tells Step Functions about the end of a training job. AWS manages it, and defines its name.
WAITING_RULE: Final = "StepFunctionsGetEventsForSageMakerTrainingJobsRule"
#: Time between two checks of an endpoint whose containers are being replaced, which takes SageMaker minutes.
LOOK: Final = Duration.seconds(5)
CAUGHT: Final = "$.caught"
#: "The account-level service limit 'ml.g5.xlarge for training job usage' is 0 Instances, with current utilization of ..."
NONE_ALLOWED: Final = "*' is 0 Instances*"
STARTED: Final = {
    "execution_arn": "$$.Execution.Id",
    "execution_name": "$$.Execution.Name",
    "input": "$$.Execution.Input",
}
REPORT: Final = {name: STARTED[name] for name in ("execution_name", "input")}
TRAINING: Final = {"training_id": "$.training_id"}


@dataclass(frozen=True, kw_only=True)
class CentralFunctions:
    """The function of each state that calls one."""

    start_training: LeastPrivilegeFunction
    score_model: LeastPrivilegeFunction
    register_model: LeastPrivilegeFunction
    promote_model: LeastPrivilegeFunction
    check_endpoint: LeastPrivilegeFunction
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
            "CentralTraining",
            comment="Central training: run a SageMaker job, compare its model with the live one, register a version, update the endpoint.",
            definition_body=sfn.DefinitionBody.from_chainable(self._definition()),
            role=role.without_policy_updates(),
            tracing_enabled=True,
            logs=sfn.LogOptions(destination=log_group, level=sfn.LogLevel.ALL, include_execution_data=False),
        )

    # --- the definition

    def _definition(self) -> sfn.IChainable:
        functions = self._functions
        start = invoke(self, "StartTraining", functions.start_training, STARTED)
        train, train_later = self._train("TrainModel"), self._train("TrainWhenFree", TRIES_OF_WAITING_FOR_INSTANCES)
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
        train.add_catch(self._out_of_instances(fail, train_later), errors=[NO_INSTANCE], result_path=CAUGHT)
        for state in (start, train, train_later, score, register, promote, reject):
            state.add_catch(fail, errors=[sfn.Errors.ALL], result_path=CAUGHT)
        good_enough.when(sfn.Condition.boolean_equals("$.is_good_enough", True), promote)
        good_enough.otherwise(reject)
        promote.next(self._settled(reject, fail, report))
        reject.next(report)
        due = sfn.Choice(self, "Due?")
        due.when(sfn.Condition.boolean_equals("$.is_due", True), train)
        due.otherwise(
            sfn.Succeed(self, "NothingNew", comment="There is less accepted feedback than the input requires.")
        )
        train.next(score).next(register).next(good_enough)
        train_later.next(score)
        return start.next(due)

    def _out_of_instances(self, fail: sfn.IChainable, later: sfn.IChainable) -> sfn.Choice:
        """Fail at once if the account may not use the instance type at all. Only AWS's message says so."""
        allowed = sfn.Choice(self, "AnyInstanceAllowed?")
        allowed.when(sfn.Condition.string_matches(f"{CAUGHT}.Cause", NONE_ALLOWED), fail)
        return allowed.otherwise(later)

    def _train(self, name: str, tries: Sequence[Tries] = ()) -> sfn.CustomState:
        """Return the parameters of the training job, all of which StartTraining has written."""
        state = sfn.CustomState(
            self,
            name,
            state_json={
                "Type": "Task",
                "Resource": f"arn:{Aws.PARTITION}:states:::sagemaker:createTrainingJob.sync",
                "Parameters": {f"{name}.$": f"$.job.{name}" for name in JOB_FIELDS},
                "ResultSelector": {"status.$": "$.TrainingJobStatus"},
                "ResultPath": "$.trained",
            },
        )
        for retry in (*TRIES_OF_STARTING_JOBS, *tries):
            state.add_retry(**retry.retry_props())
        return state

    def _settled(self, reject: sfn.IChainable, fail: sfn.IChainable, report: sfn.IChainable) -> sfn.Choice:
        """Poll the endpoint until it is stable."""
        request = {**TRAINING, "task": "$.task", "version": "$.version", "endpoint": "$.endpoint", "before": "$.before"}
        check = invoke(
            self,
            "CheckEndpoint",
            self._functions.check_endpoint,
            {**request, "config": "$.config", "state": "$.state", "why": "$.why"},
        )
        check.add_catch(fail, errors=[sfn.Errors.ALL], result_path=CAUGHT)
        settled = sfn.Choice(self, "Settled?")
        settled.when(sfn.Condition.string_equals("$.state", "PROMOTED"), report)
        settled.when(sfn.Condition.string_equals("$.state", "REJECTED"), reject)
        settled.otherwise(
            sfn.Wait(self, "ContainersComeUp", time=sfn.WaitTime.duration(LOOK)).next(check).next(settled)
        )
        return settled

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
        stack = Stack.of(self)

        def arn(service: str, resource: str, name: str) -> str:
            return stack.format_arn(
                service=service, resource=resource, resource_name=name, arn_format=ArnFormat.SLASH_RESOURCE_NAME
            )

        job = arn("sagemaker", "training-job", "*")
        passed: dict[str, Any] = {"StringEquals": {"iam:PassedToService": "sagemaker.amazonaws.com"}}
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
                        iam.PolicyStatement(
                            actions=[
                                *("sagemaker:CreateTrainingJob", "sagemaker:DescribeTrainingJob"),
                                *("sagemaker:StopTrainingJob", "sagemaker:AddTags", "sagemaker:ListTags"),
                            ],
                            resources=[job],
                        ),
                        iam.PolicyStatement(actions=["iam:PassRole"], resources=[job_role.role_arn], conditions=passed),
                        iam.PolicyStatement(
                            actions=["events:PutTargets", "events:PutRule", "events:DescribeRule"],
                            resources=[arn("events", "rule", WAITING_RULE)],
                        ),
                        without_resource(*STATE_MACHINE_TRACES_AND_LOGS),
                    ]
                )
            },
        )
        acknowledge_resources(role, ["*"], NO_RESOURCE)
        acknowledge_resources(
            role,
            ["arn:<AWS::Partition>:sagemaker:<AWS::Region>:<AWS::AccountId>:training-job/*"],
            "a job's name is generated when a training starts",
        )
        return role
