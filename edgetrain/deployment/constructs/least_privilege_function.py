"""A Lambda function with its own code, role and log group. Every function of the application is made this way.

The function's package is only its small folder in `lambdas/`; the logic comes from the layers. Its role has the grants
that the function declares, and the rights to write its own log and its traces.

A *state* is a step of a state machine, and a *route* is an operation of the API. An `Access`
(`edgetrain.aws.grants`) declares which objects and rows a function may use, and `build_statements` turns it into IAM
statements. cdk-nag checks the templates against AWS's security rules, and the `acknowledge` functions record why one of
its findings, such as a wildcard in a resource, is accepted.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final, cast

from aws_cdk import Duration, RemovalPolicy, Size, Stack, Stage
from aws_cdk import aws_iam as iam
from aws_cdk import aws_lambda as lambda_
from aws_cdk import aws_logs as logs
from constructs import Construct

from edgetrain import limits
from edgetrain.aws import row_keys
from edgetrain.aws.grants import Access, Rows
from edgetrain.contracts.migration import DeploymentPart
from edgetrain.deployment.constructs.access import (
    FUNCTION_TRACES,
    NO_RESOURCE_REASON,
    acknowledge_access,
    allow_without_resource,
    build_statements,
)
from edgetrain.deployment.constructs.nag import acknowledge, acknowledge_resources
from edgetrain.deployment.constructs.network import FUNCTION_VPC_ACTIONS, Network
from edgetrain.deployment.constructs.storage import Storage
from edgetrain.deployment.packaging.archive import zip_folder
from edgetrain.deployment.targets import Target
from edgetrain.errors import UsageError

#: The entry point in each folder: the function `handler` in `handler.py`.
HANDLER: Final = "handler.handler"
LOG_RETENTION: Final = logs.RetentionDays.ONE_MONTH

#: The reason that cdk-nag gets for a runtime that is not Lambda's newest.
RUNTIME_REASON: Final = (
    "python3.14 is the newest runtime that all our wheels support; target `host` deploys this machine's Python "
    "to the embedded cloud and never to AWS"
)
READS_MIGRATION: Final = Rows(actions=("GetItem",), partitions=(row_keys.DYNAMO_MIGRATION,))
#: The key of the context in which a stack without the rounds names its `DeploymentPart`.
PART: Final = "edgetrain:part"


def read_part(scope: Construct) -> DeploymentPart:
    """Return the part of the deployment to which a construct belongs."""
    part: DeploymentPart = scope.node.try_get_context(PART) or "rounds"
    return part


def to_folder_name(name: str) -> str:
    """Convert the name of a state or a route into that of its folder in `lambdas/`: `TrainClient` -> `train_client`."""
    return "".join(f"_{letter.lower()}" if letter.isupper() else letter for letter in name).removeprefix("_")


def find_handler_folder(lambdas: Path, kind: str, name: str) -> Path:
    """Return the folder with the code of a state or a route: in one of the groups in `lambdas`, or directly in it.

    A *group* is a subfolder such as `lambdas/federated/`. `kind` is the word for the function in error messages.

    Raises:
        UsageError: there is none, or more than one.
    """
    handler = f"{to_folder_name(name)}/handler.py"
    handlers = sorted([*lambdas.glob(f"*/{handler}"), *lambdas.glob(handler)])
    if not handlers:
        raise UsageError(f"{kind} {name} has no handler: expected lambdas/GROUP/{handler}")
    if len(handlers) > 1:
        paths = " and ".join(str(path.relative_to(lambdas.parent)) for path in handlers)
        raise UsageError(
            f"{kind} {name} has several handlers, {paths}: keep one of them. After an upgrade, move your changes "
            "into the groups, and delete all handlers' folders that are directly in lambdas/"
        )
    return handlers[0].parent


class LeastPrivilegeFunction(Construct):
    """The function of a state or a route. Its code is in `lambdas/<group>/<to_folder_name(name)>/`.

    Callers use its `function` and its `role`. It also keeps the `name` and the `timeout` that it was given.
    """

    def __init__(
        self,
        scope: Construct,
        construct_id: str,
        *,
        kind: str,
        name: str,
        target: Target,
        layers: Sequence[lambda_.ILayerVersion],
        access: Access | None = None,
        storage: Storage | None = None,
        environment: Mapping[str, str],
        memory_mb: int,
        timeout: Duration,
        lambdas: Path,
        network: Network | None = None,
        grants: Sequence[iam.PolicyStatement] = (),
        function_name: str | None = None,
        disk_mb: int | None = None,
        is_traced: bool = True,
        reads_quota: bool = False,
        waits_for_migration: bool = False,
    ) -> None:
        """Create the function, its role and its log group.

        Args:
            scope: The parent construct.
            construct_id: The id in this scope.
            kind: A word for the function's description, such as `state` or `route`.
            name: The name of its state or route, which determines the handler's folder.
            target: The Python runtime and the processor architecture.
            layers: All its Lambda layers.
            access: What it may do in `storage`. It is granted only if both are given.
            storage: The buckets and the state table, and the key that encrypts the log.
            environment: Its environment variables, in addition to those for logs and metrics.
            memory_mb: Its memory, which is capped at Lambda's maximum.
            timeout: The time limit of an invocation.
            lambdas: The folder that contains the groups of handlers.
            network: The VPC that it runs in, if any.
            grants: IAM statements in addition to those for `access`.
            function_name: A fixed physical name. Default: a generated one.
            disk_mb: The size of `/tmp`. Default and minimum: 512 MB.
            is_traced: False for a function that is also called while nothing happens:
                a trace costs more than such a call.
            reads_quota: Whether it reads the account's quota of concurrent executions.
                In a VPC it never does: Lambda may be out of reach.
            waits_for_migration: Whether its handler asks for the progress of the migration, if it may use the table.

        Raises:
            UsageError: the folder of its handler is missing, or exists twice.
        """
        super().__init__(scope, construct_id)
        folder = find_handler_folder(lambdas, kind, name)
        self.name = name
        self.timeout = timeout
        log_group = logs.LogGroup(
            self,
            "Logs",
            retention=LOG_RETENTION,
            removal_policy=RemovalPolicy.DESTROY,
            encryption_key=None if storage is None else storage.key,
        )
        if reads_quota and network is None:
            grants = [*grants, allow_without_resource("lambda:GetAccountSettings")]
            # `round_stores` (`state_entry.py`) lets a step ask for the quota only if this variable exists.
            environment = {**environment, "READS_QUOTA": "yes"}
        if waits_for_migration and access and storage and access.state_table:
            access = replace(access, state_table=(*access.state_table, READS_MIGRATION))
            environment = {**environment, "MIGRATION": f"{storage.state_table.table_name}/{read_part(self)}"}
        self.role = self._create_role(
            log_group,
            [*(build_statements(access, storage) if access and storage else ()), *grants],
            network,
            is_traced=is_traced,
        )
        if access and storage:
            acknowledge_access(access, self.role, storage)
        # The handler's zip file is kept in the synthesis's output folder, under the hash of its content.
        cache = Path(cast("Stage", Stage.of(self)).asset_outdir, "handlers")
        self.function = lambda_.Function(
            self,
            "Function",
            description=f"Edgetrain: {kind} {name}",
            runtime=lambda_.Runtime(target.runtime, lambda_.RuntimeFamily.PYTHON),
            architecture=to_lambda_architecture(target),
            code=lambda_.Code.from_asset(str(zip_folder(folder, cache))),
            handler=HANDLER,
            layers=list(layers),
            role=self.role.without_policy_updates(),  # so that the CDK adds no grants to the declared ones
            log_group=log_group,
            tracing=lambda_.Tracing.ACTIVE if is_traced else lambda_.Tracing.DISABLED,
            memory_size=min(memory_mb, limits.LAMBDA_MEMORY_MB),
            timeout=timeout,
            function_name=function_name,
            ephemeral_storage_size=None if disk_mb is None else Size.mebibytes(max(disk_mb, limits.LAMBDA_MIN_DISK_MB)),
            vpc=None if network is None else network.vpc,
            vpc_subnets=None if network is None else network.subnets,
            security_groups=None if network is None else [network.security_group],
            environment={
                **environment,
                "LOG_LEVEL": "INFO",
                "POWERTOOLS_METRICS_NAMESPACE": Stack.of(self).stack_name,
                "POWERTOOLS_SERVICE_NAME": folder.name,
            },
        )
        # This is cdk-nag's rule that the runtime should be the newest.
        acknowledge(self.function, {"AwsSolutions-L1": RUNTIME_REASON})

    def allow_self_invocation(self, scope: Construct, construct_id: str) -> iam.Policy:
        """Let the function invoke itself. That needs a separate policy, because the function refers to its role."""
        statement = iam.PolicyStatement(actions=["lambda:InvokeFunction"], resources=[self.function.function_arn])
        return iam.Policy(scope, construct_id, statements=[statement], roles=[self.role])

    def _create_role(
        self,
        log_group: logs.LogGroup,
        grants: Sequence[iam.PolicyStatement],
        network: Network | None,
        *,
        is_traced: bool,
    ) -> iam.Role:
        """Create the function's role with `grants`, and with the rights for its log, its traces and its VPC."""
        # Lambda uses the function's role to create its network interfaces in the VPC.
        in_vpc = [] if network is None else [iam.PolicyStatement(actions=[*FUNCTION_VPC_ACTIONS], resources=["*"])]
        role = iam.Role(
            self,
            "Role",
            assumed_by=iam.ServicePrincipal("lambda.amazonaws.com"),
            inline_policies={
                "Grants": iam.PolicyDocument(
                    statements=[
                        *grants,
                        iam.PolicyStatement(
                            actions=["logs:CreateLogStream", "logs:PutLogEvents"], resources=[log_group.log_group_arn]
                        ),
                        *([allow_without_resource(*FUNCTION_TRACES)] if is_traced else []),
                        *in_vpc,
                    ]
                )
            },
        )
        if is_traced or in_vpc:
            acknowledge_resources(role, ["*"], NO_RESOURCE_REASON)
        return role


def to_lambda_architecture(target: Target) -> lambda_.Architecture:
    """Return a target's processor architecture as the CDK's constant."""
    return lambda_.Architecture.ARM_64 if target.architecture == "arm64" else lambda_.Architecture.X86_64
