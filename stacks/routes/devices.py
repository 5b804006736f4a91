"""The function that authenticates devices."""

from collections.abc import Sequence
from pathlib import Path
from typing import Final

from aws_cdk import Duration
from aws_cdk import aws_kms as kms
from aws_cdk import aws_lambda as lambda_
from constructs import Construct

from edgetrain import limits
from edgetrain.common import row_keys
from edgetrain.common.grants import Access, Rows
from edgetrain.deployment.constructs.least_privilege_function import LeastPrivilegeFunction
from edgetrain.deployment.constructs.storage import Storage
from edgetrain.deployment.targets import Target
from edgetrain.server.api.routes.base import SMALL_MB

#: The authoriser is not a route.
AUTHORISER: Final = "AuthoriseDevice"


def create_device_authoriser(
    scope: Construct,
    *,
    target: Target,
    layers: Sequence[lambda_.ILayerVersion],
    storage: Storage,
    publisher: kms.IKey,
    lambdas: Path,
) -> LeastPrivilegeFunction:
    """Return the function that API Gateway calls to check each token."""
    return LeastPrivilegeFunction(
        scope,
        f"{AUTHORISER}Function",
        kind="authoriser",
        name=AUTHORISER,
        target=target,
        layers=layers,
        access=Access(state_table=(Rows(actions=("GetItem",), partitions=(row_keys.DYNAMO_DEVICES,)),)),
        storage=storage,
        # A device's token must name this deployment as its audience, for which the id of the publisher's key stands.
        environment={"LEDGER_TABLE": storage.state_table.table_name, "DEVICE_AUDIENCE": publisher.key_id},
        memory_mb=SMALL_MB,
        timeout=Duration.seconds(limits.API_FUNCTION_SECONDS),
        lambdas=lambdas,
        is_traced=False,
    )
