"""The execution role of a container that SageMaker runs: an endpoint, a central training, or a site's job.

It has access to the container's image, its log, its metrics, and the storage that its program needs.

`served_endpoint.py`, `sites/job.py` and `stacks/central.py` each create one. An `Access` declares which objects and
rows a role may use, `Storage` has the deployment's buckets and state table, and `build_statements` turns the two into
IAM statements.
"""

from collections.abc import Iterable
from typing import Final

from aws_cdk import ArnFormat, Stack
from aws_cdk import aws_iam as iam
from constructs import Construct

from edgetrain.aws.grants import Access
from edgetrain.deployment.constructs.access import acknowledge_access, build_statements
from edgetrain.deployment.constructs.nag import acknowledge_resources
from edgetrain.deployment.constructs.storage import Storage

#: The log group of all training jobs, and the namespace of their metrics.
JOBS_LOG_GROUP: Final = "/aws/sagemaker/TrainingJobs"
# The reasons that cdk-nag, which checks the templates, is given for the wildcards in the role.
NO_RESOURCE_REASON: Final = (
    "ecr:GetAuthorizationToken and cloudwatch:PutMetricData: IAM defines no resources for them; "
    "the metrics' namespace is fixed by a condition"
)
LOGS_PATTERN_REASON: Final = (
    "SageMaker creates the log group or stream when the container starts, and names it after the started resource; "
    "that start already needs the role"
)


class SageMakerRole(Construct):
    """Creates `role`, the execution role of a SageMaker container.

    The role may pull images from the ECR repository `repository_arn`, write to the log groups whose names match the
    pattern `log_groups`, and publish CloudWatch metrics in `namespace`. It also gets the statements in `more`, and
    `access` to `storage` if both are given.
    """

    def __init__(
        self,
        scope: Construct,
        construct_id: str,
        *,
        access: Access | None = None,
        storage: Storage | None = None,
        repository_arn: str,
        log_groups: str,
        namespace: str,
        more: Iterable[iam.PolicyStatement] = (),
    ) -> None:
        super().__init__(scope, construct_id)
        logs_arn = Stack.of(self).format_arn(
            service="logs", resource="log-group", resource_name=log_groups, arn_format=ArnFormat.COLON_RESOURCE_NAME
        )
        self.role = iam.Role(
            self,
            "Role",
            assumed_by=iam.ServicePrincipal("sagemaker.amazonaws.com"),
            inline_policies={
                "Grants": iam.PolicyDocument(
                    statements=[
                        iam.PolicyStatement(actions=["ecr:GetAuthorizationToken"], resources=["*"]),
                        iam.PolicyStatement(
                            actions=[
                                "ecr:BatchCheckLayerAvailability",
                                "ecr:BatchGetImage",
                                "ecr:GetDownloadUrlForLayer",
                            ],
                            resources=[repository_arn],
                        ),
                        *more,
                        *(build_statements(access, storage) if access and storage else ()),
                        iam.PolicyStatement(
                            actions=[
                                *("logs:CreateLogGroup", "logs:CreateLogStream", "logs:DescribeLogStreams"),
                                "logs:PutLogEvents",
                            ],
                            resources=[logs_arn],
                        ),
                        iam.PolicyStatement(
                            actions=["cloudwatch:PutMetricData"],
                            resources=["*"],
                            conditions={"StringEquals": {"cloudwatch:namespace": namespace}},
                        ),
                    ]
                )
            },
        )
        # The rest gives cdk-nag a reason for each wildcard above. cdk-nag names a resource by its ARN, with
        # placeholders in angle brackets.
        acknowledge_resources(self.role, ["*"], NO_RESOURCE_REASON)
        logs_nag_arn = f"arn:<AWS::Partition>:logs:<AWS::Region>:<AWS::AccountId>:log-group:{log_groups}"
        acknowledge_resources(self.role, [logs_nag_arn], LOGS_PATTERN_REASON)
        if access and storage:
            acknowledge_access(access, self.role, storage)
