"""A state that runs a SageMaker training job, and the grants that its state machine needs.

Two state machines use these functions: that of central training (`stacks/constructs/central_workflow.py`), and that of
a site which trains in jobs (`sites/workflow.py`). A *retrier* is one entry of a state's `Retry`. cdk-nag checks the
templates, and demands a reason for each wildcard in a grant.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from aws_cdk import ArnFormat, Aws, Stack
from aws_cdk import aws_iam as iam
from aws_cdk import aws_stepfunctions as sfn
from constructs import Construct

from edgetrain.deployment.constructs.access import TRAINING_JOBS_NAG_ARN
from edgetrain.deployment.constructs.nag import acknowledge_resources
from edgetrain.deployment.constructs.retries import INSTANCE_QUOTA_ERROR, JOB_START_RETRIERS, Retrier

#: The EventBridge rule that reports the end of a training job to Step Functions. AWS manages it, and defines its name.
JOB_EVENTS_RULE: Final = "StepFunctionsGetEventsForSageMakerTrainingJobsRule"
#: Where a state's output has the error that was caught.
CAUGHT: Final = "$.caught"
#: Matches SageMaker's message for a quota of zero:
#: "The account-level service limit 'ml.g5.xlarge for training job usage' is 0 Instances,
#: with current utilization of ..."
ZERO_QUOTA_MESSAGE: Final = "*' is 0 Instances*"


def create_job_state(
    scope: Construct, name: str, fields: Mapping[str, Any], retriers: Sequence[Retrier] = ()
) -> sfn.CustomState:
    """Create a state that starts a SageMaker training job and waits for its end.

    `fields` are merged into the state's JSON, such as its `Parameters`.
    `retriers` are added to those for a failed start.
    """
    # The suffix `.sync` makes the state wait for the job's end.
    resource = f"arn:{Aws.PARTITION}:states:::sagemaker:createTrainingJob.sync"
    state = sfn.CustomState(scope, name, state_json={"Type": "Task", "Resource": resource, **fields})
    for retrier in (*JOB_START_RETRIERS, *retriers):
        state.add_retry(**retrier.retry_props())
    return state


def wait_for_instance(
    scope: Construct, state: sfn.CustomState, *, later: sfn.IChainable, never: sfn.IChainable
) -> None:
    """Catch SageMaker's quota error on the job `state`.

    Go to `later` if all instances of the type are in use, and to `never` if the account's quota is zero.
    Only AWS's message shows which.
    """
    allowed = sfn.Choice(scope, "AnyInstanceAllowed?")
    allowed.when(sfn.Condition.string_matches(f"{CAUGHT}.Cause", ZERO_QUOTA_MESSAGE), never)
    state.add_catch(allowed.otherwise(later), errors=[INSTANCE_QUOTA_ERROR], result_path=CAUGHT)


def build_job_grants(scope: Construct, job_role: iam.IRole, prefix: str = "") -> list[iam.PolicyStatement]:
    """Return the statements that let a state machine run jobs as `job_role`, with names that begin with `prefix`.

    The three statements let it manage these jobs, pass the role to SageMaker, and set up `JOB_EVENTS_RULE`.
    """

    def format_arn(service: str, resource: str, name: str) -> str:
        return Stack.of(scope).format_arn(
            service=service, resource=resource, resource_name=name, arn_format=ArnFormat.SLASH_RESOURCE_NAME
        )

    only_to_sagemaker: dict[str, Any] = {"StringEquals": {"iam:PassedToService": "sagemaker.amazonaws.com"}}
    return [
        iam.PolicyStatement(
            actions=[
                *("sagemaker:CreateTrainingJob", "sagemaker:DescribeTrainingJob"),
                *("sagemaker:StopTrainingJob", "sagemaker:AddTags", "sagemaker:ListTags"),
            ],
            resources=[format_arn("sagemaker", "training-job", f"{prefix}*")],
        ),
        iam.PolicyStatement(actions=["iam:PassRole"], resources=[job_role.role_arn], conditions=only_to_sagemaker),
        iam.PolicyStatement(
            actions=["events:PutTargets", "events:PutRule", "events:DescribeRule"],
            resources=[format_arn("events", "rule", JOB_EVENTS_RULE)],
        ),
    ]


def acknowledge_jobs(role: iam.Role, prefix: str = "") -> None:
    """Give cdk-nag the reason for the wildcard in the job names of `build_job_grants`.

    `role` is the state machine's role, and `prefix` has to be the same as in that call.
    """
    acknowledge_resources(
        role,
        # cdk-nag names a resource by its ARN with placeholders. The prefix goes before the final wildcard.
        [f"{TRAINING_JOBS_NAG_ARN.removesuffix('*')}{prefix}*"],
        "a job's name is generated when a training starts",
    )
