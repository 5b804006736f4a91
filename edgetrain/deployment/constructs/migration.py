"""The function that brings the stored data to today's format, and the custom resources that call it (docs/adr/0011).

The stack with the rounds has the function. Each stack whose functions use the state table has a resource, which
CloudFormation handles after those functions. They refuse work until it has finished.
"""

from collections.abc import Iterable
from pathlib import Path
from typing import Final

from aws_cdk import CustomResource, Duration
from aws_cdk import aws_iam as iam
from aws_cdk import aws_kms as kms
from constructs import Construct, IDependable

from edgetrain import limits
from edgetrain.deployment.constructs.layers import Layers
from edgetrain.deployment.constructs.least_privilege_function import LeastPrivilegeFunction, read_part
from edgetrain.deployment.constructs.network import Network
from edgetrain.deployment.constructs.storage import Storage
from edgetrain.deployment.targets import Target
from edgetrain.migrations.deployment.catalogue import ACCESS, FORMAT

#: A training job's archive is rewritten in memory and in /tmp.
MEMORY_MB: Final = limits.LAMBDA_NEW_ACCOUNT_MEMORY_MB


class Migration(Construct):
    """The function. With the `publisher`, it renews the signatures of the versions that it changes."""

    def __init__(
        self,
        scope: Construct,
        construct_id: str,
        *,
        storage: Storage,
        publisher: kms.IKey | None,
        target: Target,
        layers: Layers,
        lambdas: Path,
        network: Network | None,
    ) -> None:
        super().__init__(scope, construct_id)
        environment = {
            "DATA_BUCKET": storage.data.bucket_name,
            "RUNS_BUCKET": storage.runs.bucket_name,
            "MODELS_BUCKET": storage.models.bucket_name,
            "LEDGER_TABLE": storage.state_table.table_name,
        }
        grants = []
        if publisher is not None:
            environment["PUBLISHER_KEY"] = publisher.key_id
            grants.append(iam.PolicyStatement(actions=["kms:GetPublicKey", "kms:Sign"], resources=[publisher.key_arn]))
        made = LeastPrivilegeFunction(
            self,
            "MigrateFunction",
            kind="custom resource",
            name="Migrate",
            target=target,
            layers=layers.select_layers("signatures"),
            access=ACCESS,
            storage=storage,
            environment=environment,
            memory_mb=MEMORY_MB,
            disk_mb=MEMORY_MB,
            timeout=Duration.seconds(limits.LAMBDA_TIMEOUT_SECONDS),
            lambdas=lambdas,
            network=network,
            grants=grants,
        )
        self._arn = made.function.function_arn
        self.policy = made.allow_self_invocation(self, "Continues")
        # On AWS, a request or a tick that has begun with the replaced code may go on for this long.
        self._settle_seconds = limits.TICK_SECONDS if target.name == "aws" else 0

    def run_after(
        self, scope: Construct, functions: Iterable[LeastPrivilegeFunction], *others: IDependable
    ) -> CustomResource:
        """Add the resource to a stack. It waits for the stack's `functions`, and for `others`."""
        resource = CustomResource(
            scope,
            "MigratedData",
            service_token=self._arn,
            resource_type="Custom::EdgetrainMigration",
            properties={"part": read_part(scope), "format": FORMAT, "settle_seconds": self._settle_seconds},
        )
        resource.node.add_dependency(*(one.function for one in functions), *others)
        return resource
