"""The stack of the mask keeper, the second party that secure aggregation needs (docs/adr/0026).

Clients add random masks to their updates, and encrypt the masks' seeds for the keeper, which reveals only the sum of a
cohort's masks. Anyone with both the keeper's private key and the masked updates could read single updates, so the
keeper is safest in another account than these. By default it is deployed with the application, where only its role and
its key's policy separate it.

`application.py` reads the `KeeperSettings`, and adds the stack if the keeper is deployed here. The keeper's logic is in
`edgetrain/federated/masking/keeper.py`.
"""

import re
from dataclasses import dataclass, replace
from typing import Final, Self

from aws_cdk import CfnOutput, Duration, RemovalPolicy, Stack
from aws_cdk import aws_dynamodb as dynamodb
from aws_cdk import aws_iam as iam
from aws_cdk import aws_kms as kms
from constructs import Construct, Node

from edgetrain import limits
from edgetrain.aws.grants import Access
from edgetrain.contracts import MIN_MASKED
from edgetrain.deployment.constructs.layers import Layers
from edgetrain.deployment.constructs.least_privilege_function import LeastPrivilegeFunction
from edgetrain.deployment.constructs.storage import Storage
from edgetrain.deployment.packaging.layers import LayerArchives
from edgetrain.deployment.targets import Target
from edgetrain.errors import UsageError
from stacks.project import LAMBDAS
from stacks.settings import read_integer_setting, read_matching_setting

#: The setting's value that deploys the keeper together with the application.
DEPLOY: Final = "deploy"
#: The setting's value for a deployment without a keeper.
NONE: Final = "none"
#: The forms of the setting `mask_keeper`: these two words, an account's number, or a function's ARN.
SETTING_PATTERN: Final = re.compile(
    rf"{DEPLOY}|{NONE}|\d{{12}}|arn:[a-z-]+:lambda:[a-z0-9-]+:\d{{12}}:function:[A-Za-z0-9_-]+"
)


@dataclass(frozen=True, kw_only=True)
class KeeperSettings:
    """The settings of the mask keeper.

    `-c mask_keeper=...` is one of these:

    - `deploy`, the default, for this application's own keeper in this account;
    - the ARN of a keeper in another account;
    - the number of the account whose application may call the keeper, in order to deploy that other keeper;
    - `none`, with which only sites that are peers can mask.

    Attributes:
        is_here: Whether this deployment creates a keeper.
        asked_by: The other account that may call it.
        elsewhere: The ARN of a keeper that another deployment has created.
        min_clients: The smallest cohort whose masks it sums (`-c mask_keeper_min_clients=N`).
    """

    is_here: bool = False
    asked_by: str | None = None
    elsewhere: str | None = None
    min_clients: int | None = None

    @classmethod
    def of(cls, node: Node) -> Self:
        """Read the settings from the CDK context of `node`.

        Raises:
            UsageError: a value is invalid, or the smallest cohort is set for a keeper that is not deployed here.
        """
        expected = f"{DEPLOY}, the ARN of a keeper's function, the number of the account that may ask it, or {NONE}"
        wanted = read_matching_setting(node, "mask_keeper", SETTING_PATTERN, expected) or DEPLOY
        account = wanted if wanted.isdigit() else None
        is_here = wanted == DEPLOY or account is not None
        min_clients = read_integer_setting(node, "mask_keeper_min_clients", MIN_MASKED, limits.MAX_COHORT)
        if min_clients is not None and not is_here:
            raise UsageError(
                f"mask_keeper_min_clients is {min_clients}, but no keeper is deployed here: expected it in the "
                f"deployment of the keeper's owner, with mask_keeper={DEPLOY} or an account's number"
            )
        return cls(
            is_here=is_here,
            min_clients=min_clients,
            asked_by=account,
            elsewhere=wanted if wanted.startswith("arn:") else None,
        )


class MaskKeeperStack(Stack):
    """The keeper's function, the KMS key that encrypts its private key, and a table of answered rounds.

    The function cannot access the application's buckets or state table. `target` is the platform of the function, and
    `archives` has the packaged libraries for its layers.
    """

    def __init__(
        self,
        scope: Construct,
        construct_id: str,
        *,
        settings: KeeperSettings,
        storage: Storage,
        target: Target,
        archives: LayerArchives,
    ) -> None:
        super().__init__(scope, construct_id, description="Edgetrain: the mask keeper of secure aggregation")
        # The optional group of libraries `signatures` has the cryptography.
        layers = Layers(self, "Layers", target=target, archives=archives, extra="signatures")
        keeper = LeastPrivilegeFunction(
            self,
            "KeepMasksFunction",
            kind="mask keeper",
            name="KeepMasks",
            target=target,
            layers=layers.with_extra,
            access=Access(),
            # The empty `Access` grants nothing in `storage`. The log must not use the application's key either.
            storage=replace(storage, key=None),
            environment={} if settings.min_clients is None else {"KEEPER_MIN_CLIENTS": str(settings.min_clients)},
            memory_mb=limits.LAMBDA_VCPU_MB,
            timeout=Duration.seconds(limits.LAMBDA_TIMEOUT_SECONDS),
            lambdas=LAMBDAS,
        )
        key = self._create_key(keeper.role)
        rounds = self._create_rounds_table()
        # The key's policy names the function's role, so the key, these grants and the variables are added afterwards.
        policy = iam.Policy(
            self,
            "MayKeep",
            roles=[keeper.role],
            statements=[
                iam.PolicyStatement(actions=["kms:Encrypt", "kms:Decrypt"], resources=[key.key_arn]),
                iam.PolicyStatement(actions=["dynamodb:GetItem", "dynamodb:PutItem"], resources=[rounds.table_arn]),
            ],
        )
        keeper.function.add_environment("KEEPER_KEY", key.key_arn)
        keeper.function.add_environment("KEEPER_TABLE", rounds.table_name)
        keeper.function.node.add_dependency(policy)
        if settings.asked_by is not None:
            keeper.function.add_permission("Application", principal=iam.AccountPrincipal(settings.asked_by))
            # The application in that account takes this output as its `-c mask_keeper=ARN`.
            CfnOutput(self, "KeeperArn", value=keeper.function.function_arn).override_logical_id("MaskKeeperArn")
        #: The ARN with which the application calls it.
        self.function_arn = keeper.function.function_arn

    def _create_key(self, role: iam.IRole) -> kms.Key:
        """Create a key that decrypts for only one role. Access for others would require a change of its policy."""
        key = kms.Key(
            self,
            "Key",
            description="Edgetrain: encrypts the mask keeper's private key",
            enable_key_rotation=True,
            removal_policy=RemovalPolicy.RETAIN,
        )
        key.add_to_resource_policy(
            iam.PolicyStatement(
                sid="KeeperAlone",
                effect=iam.Effect.DENY,
                principals=[iam.AnyPrincipal()],
                actions=["kms:Decrypt", "kms:ReEncryptFrom"],
                resources=["*"],
                conditions={"ArnNotEquals": {"aws:PrincipalArn": role.role_arn}},
            )
        )
        return key

    def _create_rounds_table(self) -> dynamodb.Table:
        """Create the table in which the keeper records the rounds that it has answered.

        The keeper answers for only one set of clients in a round, because the difference of two sums could reveal a
        single mask.
        """
        return dynamodb.Table(
            self,
            "AnsweredRounds",
            partition_key=dynamodb.Attribute(name="PK", type=dynamodb.AttributeType.STRING),
            sort_key=dynamodb.Attribute(name="SK", type=dynamodb.AttributeType.STRING),
            billing_mode=dynamodb.BillingMode.PAY_PER_REQUEST,
            point_in_time_recovery_specification=dynamodb.PointInTimeRecoverySpecification(
                point_in_time_recovery_enabled=True
            ),
            deletion_protection=True,
            removal_policy=RemovalPolicy.RETAIN,
        )
