"""A notebook instance of SageMaker with this project.

It costs money while it exists, so it is only created if a setting asks for it.

cdk-nag checks the templates against AWS's security rules. Each call of an `acknowledge` function accepts findings, such
as a wildcard in a policy, and records the reason. It grants nothing.
"""

from collections.abc import Sequence
from pathlib import Path
from typing import Final, cast

from aws_cdk import ArnFormat, Fn, RemovalPolicy, Stack
from aws_cdk import aws_iam as iam
from aws_cdk import aws_kms as kms
from aws_cdk import aws_s3_assets as assets
from aws_cdk import aws_sagemaker as sagemaker
from aws_cdk import aws_stepfunctions as sfn
from constructs import Construct

from edgetrain.aws import row_keys
from edgetrain.aws.grants import Access, Objects, Rows
from edgetrain.aws.key_patterns import (
    CLIENT_ROWS,
    DATA_SETS,
    DRIFT,
    EVALUATIONS,
    MODELS,
    PROGRAMS,
    RUN_FILES,
    TASK_ARCHIVES,
    TRAINING_FILES,
)
from edgetrain.deployment.constructs.access import acknowledge_access, build_statements
from edgetrain.deployment.constructs.nag import acknowledge, acknowledge_resources
from edgetrain.deployment.constructs.storage import Storage
from edgetrain.server.api.routes.base import RECORDS_CHANGES
from stacks.packaging.notebooks import build_notebook_project

#: Amazon Linux 2023, which has a package of Python 3.14.
PLATFORM: Final = "notebook-al2023-v1"
#: TensorFlow, the CDK and the embedded cloud need about 4 GB.
VOLUME_GIGABYTES: Final = 20
IDLE_MINUTES: Final = 60
START_SCRIPT: Final = Path(__file__).with_name("notebook_start.sh")
TRAINING_LOGS: Final = "/aws/sagemaker/TrainingJobs"
OWN_LOGS: Final = "/aws/sagemaker/NotebookInstances"

#: The notebooks' grants on the storage: import data and programs, read runs, trainings and versions.
ACCESS: Final = Access(
    data=Objects(reads=(DATA_SETS,), writes=(DATA_SETS,)),
    models=Objects(reads=(PROGRAMS, MODELS, TASK_ARCHIVES), writes=(PROGRAMS, TASK_ARCHIVES)),
    runs=Objects(reads=(RUN_FILES, TRAINING_FILES)),
    state_table=(
        # `Rows` grants DynamoDB's actions on partitions of the state table. These have the runs, the roll-outs to
        # devices, and the sample of clients that poll the API.
        Rows(actions=("GetItem", "Query"), partitions=("RUNS", row_keys.DYNAMO_ROLLOUTS, row_keys.DYNAMO_POLLERS)),
        # What monitoring has stored about drift, and the results of evaluations.
        Rows(actions=("Query",), partitions=(DRIFT, EVALUATIONS)),
        # The receipts and refusals of a run's clients.
        Rows(actions=("BatchGetItem",), partitions=(CLIENT_ROWS,)),
        RECORDS_CHANGES,
    ),
)
#: cdk-nag's rule -> why the instance breaks it: it is in no VPC, and has direct access to the internet.
NO_VPC_REASONS: Final = {
    "AwsSolutions-SM1": (
        "a VPC would have to be the account's; the instance only accepts connections that SageMaker authenticates"
    ),
    "AwsSolutions-SM3": (
        "it installs the project's packages from the internet; its role limits its access to the account"
    ),
}
GENERATED_IDS_REASON: Final = (
    "the ids of stacks, executions and log streams are generated at creation; their names belong to this application"
)


class NotebookInstance(Construct):
    """The instance, its role and key, and its start script. `name` is its name in SageMaker.

    Its notebooks may start the state machines `machines`.
    """

    def __init__(
        self,
        scope: Construct,
        construct_id: str,
        *,
        instance_type: str,
        storage: Storage,
        machines: Sequence[sfn.StateMachine],
    ) -> None:
        super().__init__(scope, construct_id)
        project = assets.Asset(self, "Project", path=str(build_notebook_project()))
        settings = {"Project": project.s3_object_url, "IdleMinutes": str(IDLE_MINUTES)}
        hook = sagemaker.CfnNotebookInstanceLifecycleConfig.NotebookInstanceLifecycleHookProperty(
            # CloudFormation fills in `${Project}` and `${IdleMinutes}` in the script. An idle instance stops itself.
            content=Fn.base64(Fn.sub(START_SCRIPT.read_text(), settings))
        )
        lifecycle = sagemaker.CfnNotebookInstanceLifecycleConfig(self, "Lifecycle", on_start=[hook])
        role = self._create_role(storage, project, machines)
        key = kms.Key(
            self,
            "Key",
            description="Edgetrain: the notebook instance's volume",
            enable_key_rotation=True,
            removal_policy=RemovalPolicy.DESTROY,
        )
        instance = sagemaker.CfnNotebookInstance(
            self,
            "Instance",
            instance_type=instance_type,
            role_arn=role.role_arn,
            kms_key_id=key.key_id,
            lifecycle_config_name=lifecycle.attr_notebook_instance_lifecycle_config_name,
            platform_identifier=PLATFORM,
            root_access="Disabled",
            volume_size_in_gb=VOLUME_GIGABYTES,
            instance_metadata_service_configuration=(
                sagemaker.CfnNotebookInstance.InstanceMetadataServiceConfigurationProperty(
                    minimum_instance_metadata_service_version="2"
                )
            ),
        )
        acknowledge(instance, NO_VPC_REASONS)
        # A separate policy, because the instance needs the role, and this policy needs the instance.
        stops = iam.PolicyStatement(actions=["sagemaker:StopNotebookInstance"], resources=[instance.ref])
        iam.Policy(self, "StopsItself", roles=[role], statements=[stops])
        self.name = instance.attr_notebook_instance_name

    def _create_role(self, storage: Storage, project: assets.Asset, machines: Sequence[sfn.StateMachine]) -> iam.Role:
        """Create the instance's role, for the notebooks' calls, the download of the project, and the instance's log."""
        stack = Stack.of(self)
        # Each is the service and the resource of an ARN, which is written once for IAM and once for cdk-nag. This
        # stack's name ends with `EdgetrainCentral`. Without `Central`, it is the beginning of the names of all stacks
        # of the deployment.
        stacks = ("cloudformation", f"stack/{stack.stack_name.removesuffix('Central')}*/*")
        logs = ("logs", f"log-group:{TRAINING_LOGS}*")
        own_logs = ("logs", f"log-group:{OWN_LOGS}*")
        executions = [("states", f"execution:{_get_machine_name(machine)}:*") for machine in machines]
        grants = {
            ("cloudformation:DescribeStacks",): [_format_arn(stack, *stacks)],
            ("states:StartExecution",): [machine.state_machine_arn for machine in machines],
            ("states:DescribeExecution",): [_format_arn(stack, *execution) for execution in executions],
            ("logs:DescribeLogStreams", "logs:GetLogEvents"): [_format_arn(stack, *logs)],
            ("logs:CreateLogGroup", "logs:CreateLogStream", "logs:PutLogEvents"): [_format_arn(stack, *own_logs)],
            ("s3:GetObject",): [project.bucket.arn_for_objects(project.s3_object_key)],
        }
        statements = [iam.PolicyStatement(actions=list(actions), resources=arns) for actions, arns in grants.items()]
        role = iam.Role(
            self,
            "Role",
            assumed_by=iam.ServicePrincipal("sagemaker.amazonaws.com"),
            inline_policies={
                "Grants": iam.PolicyDocument(statements=[*statements, *build_statements(ACCESS, storage)])
            },
        )
        acknowledge_access(ACCESS, role, storage)
        nag_resources = (
            stacks,
            logs,
            own_logs,
            *(("states", f"execution:{_format_machine_name_for_nag(machine, stack)}:*") for machine in machines),
        )
        patterns = (
            f"arn:<AWS::Partition>:{service}:<AWS::Region>:<AWS::AccountId>:{resource}"
            for service, resource in nag_resources
        )
        acknowledge_resources(role, patterns, GENERATED_IDS_REASON)
        return role


def _format_arn(stack: Stack, service: str, resource: str) -> str:
    """Return an ARN in the stack's account and region. `resource` is the whole last part, with its own separators."""
    return stack.format_arn(service=service, resource=resource, arn_format=ArnFormat.NO_RESOURCE_NAME)


def _get_machine_name(machine: sfn.StateMachine) -> str:
    """Return a token for the attribute `Name` of the machine's CloudFormation resource."""
    return cast("sfn.CfnStateMachine", machine.node.default_child).attr_name


def _format_machine_name_for_nag(machine: sfn.StateMachine, reader: Stack) -> str:
    """Return the machine's name as cdk-nag spells it in the stack that reads it."""
    owner = Stack.of(machine)
    if owner.stack_name == reader.stack_name:
        # A machine of the same stack is a `Fn::GetAtt`, which cdk-nag writes as `<LogicalId.Name>`. One of another
        # stack is imported, and cdk-nag writes the name of its export.
        return f"<{owner.resolve(_get_machine_name(machine))['Fn::GetAtt'][0]}.Name>"
    # `export_value` returns the `Fn::ImportValue` of the export that the role's policy needs anyway.
    exported: str = owner.resolve(owner.export_value(_get_machine_name(machine)))["Fn::ImportValue"]
    return exported
