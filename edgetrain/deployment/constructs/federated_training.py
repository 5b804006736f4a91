"""The public construct `FederatedTraining`, which adds federated training to one stack of a user's CDK application.

It combines two constructs that Edgetrain's own application deploys in separate stacks: `StorageResources`, with the
buckets and the table, and `Rounds`, with the functions and their state machine. A *mask keeper* is a separate function
that secure aggregation needs to remove the clients' masks from a sum.
"""

from typing import TYPE_CHECKING

from aws_cdk import Annotations, Aws, CfnOutput, Stack
from aws_cdk import aws_dynamodb as dynamodb
from aws_cdk import aws_iam as iam
from aws_cdk import aws_kms as kms
from aws_cdk import aws_lambda as lambda_
from aws_cdk import aws_s3 as s3
from aws_cdk import aws_stepfunctions as sfn
from constructs import Construct

from edgetrain import limits
from edgetrain.aws.function_memory import FunctionMemory
from edgetrain.common.application.places import application_dir
from edgetrain.deployment.constructs.container_image import IMAGE_URI, ContainerImage
from edgetrain.deployment.constructs.encryption_key import ensure_grantable_key, grant_key_to_services
from edgetrain.deployment.constructs.network import Network
from edgetrain.deployment.constructs.rounds import ONE_VCPU_MB, Rounds
from edgetrain.deployment.constructs.served_endpoint import DEFAULT_MEMORY_MB, TARGET, Capacity, ServedEndpoint
from edgetrain.deployment.constructs.storage import StorageResources
from edgetrain.deployment.constructs.targets import resolve_target
from edgetrain.deployment.naming import NEXT_STEP, OUTPUT_PREFIX, SHARED_ENDPOINT
from edgetrain.deployment.packaging.contexts import serving_context
from edgetrain.deployment.packaging.layers import build_layers
from edgetrain.errors import UsageError

if TYPE_CHECKING:
    from aws_cdk import aws_ec2 as ec2


class FederatedTraining(Construct):
    """Serverless federated training: three buckets, a table, the Lambda functions of a round,
    and the state machine that runs them.

    `edgetrain.connect(stack=NAME)` and the commands' option `--stack NAME` find it by the name of its stack.
    The buckets and the table are retained when the stack is deleted.

    Attributes:
        state_machine: Runs a federated run for each execution.
        data_bucket: The clients' imported data, and the test sets.
        runs_bucket: The records, updates and models of all rounds.
        models_bucket: Training programs and published model versions.
        ledger_table: The rows of runs, receipts and privacy budgets.
        functions: The Lambda function of each state, such as `TrainClient`.
        security_group: The functions' security group, if they are in a VPC.
        endpoint_name: The name of the SageMaker endpoint, after `add_serving`.
    """

    def __init__(
        self,
        scope: Construct,
        construct_id: str,
        *,
        data_bucket: s3.IBucket | None = None,
        encryption_key: kms.IKey | None = None,
        vpc: "ec2.IVpc | None" = None,
        vpc_subnets: "ec2.SubnetSelection | None" = None,
        architecture: lambda_.Architecture | None = None,
        client_memory_size: int = ONE_VCPU_MB,
        server_memory_size: int = ONE_VCPU_MB,
        mask_keeper_arn: str | None = None,
        keep_updates_days: int | None = None,
        recovery_days: int | None = None,
    ) -> None:
        """Add the resources to the stack. The first synthesis downloads the functions' packages.

        Args:
            scope: A stack, or a construct in it. A stack can have only one `FederatedTraining`.
            construct_id: The id in this scope.
            data_bucket: An existing bucket for the clients' data, which are stored below `datasets/`.
                The functions are granted its KMS key. Default: a new one.
            encryption_key: A customer-managed key for the new buckets, the table and the logs. Default: AWS's keys.
            vpc: The VPC of all functions. They have to reach S3, DynamoDB, STS and Step Functions from there,
                and Lambda for a mask keeper. Default: none.
            vpc_subnets: Their subnets. Default: the private ones.
            architecture: `X86_64`, the default, or `ARM_64`.
            client_memory_size: Megabytes of the function that trains clients. The default gives one processor.
            server_memory_size: Megabytes of the functions that start a run, evaluate its model and publish it.
            mask_keeper_arn: The function of a mask keeper, for runs with secure aggregation. Default:
                such runs are refused. The construct has only imported clients, whose data are in your bucket.
            keep_updates_days: Delete updates without noise, and their partial sums,
                after this many days. Default: keep them.
            recovery_days: For how many days the new buckets keep deleted and replaced objects. 0 turns that off.
                Default: 35.

        Raises:
            UsageError: An argument is invalid, or the stack has this construct already.
        """
        _check_scope_and_vpc(scope, vpc, vpc_subnets)
        _check_memory("client_memory_size", client_memory_size)
        _check_memory("server_memory_size", server_memory_size)
        _check_keep_updates_days(keep_updates_days)
        super().__init__(scope, construct_id)
        stack = Stack.of(self)
        # The target is the platform for which the functions are packaged: AWS, or this machine for the embedded cloud.
        # `application` is the folder that has their sources in `lambdas/`.
        target = resolve_target(self, architecture)
        application = application_dir()
        # The call adds statements to the key's policy. It returns False for an imported key, whose policy the CDK
        # cannot change.
        if encryption_key is not None and not grant_key_to_services(encryption_key, stack):
            Annotations.of(self).add_warning_v2(
                "edgetrain:importedKey",
                "encryption_key is imported: "
                "its policy has to admit CloudWatch Logs and DynamoDB (docs/deploying.md#the-cdk-construct)",
            )
        # If the CDK does not know the ARN of the bucket's KMS key, `data` is a second reference to the bucket, with a
        # key that IAM can grant. The attribute `data_bucket` remains the user's own object.
        data = None if data_bucket is None else ensure_grantable_key(self, data_bucket)
        storage = StorageResources(self, "Storage", key=encryption_key, data=data, recovery_days=recovery_days).storage
        network = None if vpc is None else self._create_network(vpc, vpc_subnets)
        # The CDK leaves the id `Default` out of logical ids. Another id would make CloudFormation replace these
        # resources in existing stacks.
        rounds = Rounds(
            self,
            "Default",
            storage=storage,
            target=target,
            archives=build_layers(target, application),
            mask_keeper=mask_keeper_arn,
            lambdas=application / "lambdas",
            network=network,
            memory=FunctionMemory(client_memory_size, server_memory_size),
            keep_updates_days=keep_updates_days,
        )
        self.state_machine: sfn.IStateMachine = rounds.state_machine
        self.data_bucket: s3.IBucket = data_bucket or storage.data
        self.runs_bucket: s3.IBucket = storage.runs
        self.models_bucket: s3.IBucket = storage.models
        self.ledger_table: dynamodb.ITable = storage.state_table
        self.functions: dict[str, lambda_.Function] = {
            state: construct.function for state, construct in rounds.functions.items()
        }
        self.security_group: ec2.ISecurityGroup | None = None if network is None else network.security_group
        self.endpoint_name: str | None = None
        self._storage = storage
        self._endpoint_arn: str | None = None
        # Clients find the resources by the names of these outputs, so their logical ids must not depend on the
        # construct's path.
        next_step = {NEXT_STEP: f"edgetrain setup --cloud aws --stack {Aws.STACK_NAME}"}
        for name, value in {**storage.outputs(), **rounds.outputs(), **next_step}.items():
            CfnOutput(self, name, value=value).override_logical_id(OUTPUT_PREFIX + name)

    def grant_start(self, grantee: iam.IGrantable) -> iam.Grant:
        """Allow a role, a function or a user to start runs with Step Functions' `StartExecution`.

        It grants no access to data.

        Args:
            grantee: The role, function or user that gets the permission.
        """
        return self.state_machine.grant_start_execution(grantee)

    def add_serving(
        self, *, memory_size: int = DEFAULT_MEMORY_MB, max_concurrency: int = 3, image_uri: str | None = None
    ) -> None:
        """Add a serverless SageMaker endpoint, which serves the live version of every task.

        Args:
            memory_size: Its megabytes: 1024, 2048, 3072, 4096, 5120 or 6144.
            max_concurrency: Requests at once, 1 to 200. A new account has 10 for all its endpoints.
            image_uri: A ready image in ECR. Default: `cdk deploy` builds one, which needs Docker.

        Raises:
            UsageError: An argument is invalid, or serving was added already.
        """
        if self._endpoint_arn is not None:
            raise UsageError(f"{self.node.path} has an endpoint already: expected one call of add_serving")
        _check_serving(memory_size, max_concurrency, image_uri)
        image = (
            ContainerImage.build(self, serving_context(application_dir()), TARGET)
            if image_uri is None
            else ContainerImage.from_uri(self, image_uri)
        )
        capacity = Capacity(memory_mb=memory_size, max_concurrency=max_concurrency)
        # Without a task, the endpoint serves all. It writes no counts of its answers, because this construct has no
        # WatchFleet to read them.
        endpoint = ServedEndpoint(
            self, SHARED_ENDPOINT, task=None, capacity=capacity, storage=self._storage, image=image, is_watched=False
        )
        self.endpoint_name = endpoint.name
        self._endpoint_arn = endpoint.arn
        output = f"{SHARED_ENDPOINT}Endpoint"
        CfnOutput(self, output, value=endpoint.name).override_logical_id(OUTPUT_PREFIX + output)

    def grant_predict(self, grantee: iam.IGrantable) -> iam.Grant:
        """Allow a role, a function or a user to query the live version of every task with SageMaker's `InvokeEndpoint`.

        Args:
            grantee: The role, function or user that gets the permission.

        Raises:
            UsageError: `add_serving` has not been called.
        """
        if self._endpoint_arn is None:
            raise UsageError(f"{self.node.path} has no endpoint: expected a call of add_serving before grant_predict")
        return iam.Grant.add_to_principal(
            grantee=grantee, actions=["sagemaker:InvokeEndpoint"], resource_arns=[self._endpoint_arn]
        )

    def _create_network(self, vpc: "ec2.IVpc", subnets: "ec2.SubnetSelection | None") -> Network:
        """Create a security group for the Lambda functions, and return it with their VPC and subnets."""
        # Only this method needs the module at run time. Elsewhere it appears only in annotations.
        from aws_cdk import aws_ec2 as ec2

        return Network(vpc, subnets, ec2.SecurityGroup(self, "Functions", vpc=vpc, description="Edgetrain: functions"))


def _check_scope_and_vpc(scope: Construct, vpc: object, subnets: object) -> None:
    """Raise `UsageError` if the stack already has a `FederatedTraining`, or if subnets are given without a VPC."""
    stack = Stack.of(scope)
    for other in stack.node.find_all():
        if isinstance(other, FederatedTraining) and Stack.of(other) is stack:
            raise UsageError(
                f"stack {stack.node.path} has a FederatedTraining already ({other.node.path}): "
                "expected one in each stack, because clients find it by the stack's name"
            )
    if subnets is not None and vpc is None:
        raise UsageError("vpc_subnets is given without a VPC: expected vpc=..., too")


def _check_memory(name: str, size: object) -> None:
    """Raise `UsageError` unless the argument `name` is a valid memory size, in MB, for a function with a model."""
    least = limits.MIN_MODEL_FUNCTION_MB
    most = limits.LAMBDA_MEMORY_MB
    if not isinstance(size, int) or not least <= size <= most:
        raise UsageError(f"{name} is {size!r}: expected {least} to {most} megabytes, such as {name}=3008")


def _check_serving(memory: object, concurrency: object, image_uri: object) -> None:
    """Raise `UsageError` if a serverless endpoint's memory, concurrency or ECR image URI is invalid."""
    # The exact type is compared, here and below, because `isinstance` would accept True as an integer.
    if type(memory) is not int or memory not in limits.SERVERLESS_MEMORY_MB:
        raise UsageError(
            f"memory_size is {memory!r}: expected one of {', '.join(map(str, limits.SERVERLESS_MEMORY_MB))}"
        )
    if type(concurrency) is not int or not 1 <= concurrency <= limits.SERVERLESS_CONCURRENCY:
        raise UsageError(
            f"max_concurrency is {concurrency!r}: expected a whole number from 1 to {limits.SERVERLESS_CONCURRENCY}"
        )
    if image_uri is not None and not IMAGE_URI.fullmatch(str(image_uri)):
        raise UsageError(f"image_uri is {image_uri!r}: expected ACCOUNT.dkr.ecr.REGION.amazonaws.com/REPOSITORY:TAG")


def _check_keep_updates_days(days: object) -> None:
    """Raise `UsageError` unless `days` is None or a whole number from 1 to the limit."""
    if days is not None and not (type(days) is int and 1 <= days <= limits.MAX_KEEP_UPDATES_DAYS):
        raise UsageError(
            f"keep_updates_days is {days!r}: expected a whole number from 1 to {limits.MAX_KEEP_UPDATES_DAYS}"
        )
