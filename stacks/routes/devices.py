"""The function that authenticates devices."""

from collections.abc import Sequence
from pathlib import Path
from typing import Final

from aws_cdk import Duration
from aws_cdk import aws_kms as kms
from aws_cdk import aws_lambda as lambda_
from constructs import Construct

from edgetrain import limits
from edgetrain.aws import row_keys
from edgetrain.aws.grants import Access, Rows
from edgetrain.deployment.constructs.least_privilege_function import LeastPrivilegeFunction
from edgetrain.deployment.constructs.storage import Storage
from edgetrain.deployment.targets import Target
from edgetrain.server.api.routes.base import SMALL_MB

#: The function's name, from which its handler's folder follows. The other functions of the API are named in the table
#: of routes, but the authoriser serves no route.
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
    """Return the Lambda authoriser that API Gateway calls to check a device's token.

    Args:
        scope: The parent construct.
        target: The Python runtime and the processor architecture.
        layers: Its Lambda layers, which have to include the one for verifying signatures.
        storage: Has the state table, of which the function may read only the rows of enrolled devices.
        publisher: The KMS key that signs models for devices. Only its id is used.
        lambdas: The folder that contains the handlers' code.
    """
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
        # Idle devices call it, too, and an X-Ray trace costs more than such a call.
        is_traced=False,
    )
