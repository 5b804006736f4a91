"""The tick that watches the fleet and advances roll-outs. It can neither sign nor read a model."""

from pathlib import Path
from typing import Final

from constructs import Construct

from edgetrain.common import key_patterns as patterns
from edgetrain.common import row_keys
from edgetrain.common.grants import Access, Objects, Rows
from edgetrain.deployment.constructs.layers import Layers
from edgetrain.deployment.constructs.least_privilege_function import LeastPrivilegeFunction
from edgetrain.deployment.constructs.storage import Storage
from edgetrain.deployment.constructs.ticks import create_tick
from edgetrain.deployment.targets import Target

#: Partitions whose rows it reads and replaces.
CHANGED: Final = (patterns.WATCHES, patterns.DRIFT, row_keys.DYNAMO_ROLLOUTS, row_keys.DYNAMO_ATTENTION)
QUEUES: Final = (row_keys.DYNAMO_COUNTS, row_keys.DYNAMO_DUE_JUDGEMENTS)
ACCESS: Final = Access(
    models=Objects(reads=(patterns.VERSION_REFERENCES, patterns.SERVED, patterns.MANIFESTS)),
    state_table=(
        Rows(actions=("Query", "GetItem", "PutItem"), partitions=CHANGED),
        Rows(
            actions=("Query",),
            partitions=(*QUEUES, row_keys.DYNAMO_DEVICES, row_keys.DYNAMO_REPORTS, row_keys.DYNAMO_SOURCES),
        ),
        Rows(actions=("PutItem",), partitions=(row_keys.DYNAMO_SOURCES, row_keys.DYNAMO_DUE_JUDGEMENTS)),
        Rows(actions=("DeleteItem",), partitions=(*QUEUES, row_keys.DYNAMO_ATTENTION)),
        Rows(
            actions=("BatchGetItem",), partitions=(row_keys.DYNAMO_DEVICES, row_keys.DYNAMO_SOURCES, patterns.WATCHES)
        ),
        Rows(actions=("Query", "PutItem", "DeleteItem"), partitions=(row_keys.DYNAMO_DEVICE_FINDINGS,)),
        Rows(actions=("GetItem", "PutItem", "DeleteItem"), partitions=(row_keys.DYNAMO_WATCH_FLEET,)),
    ),
)


def create_fleet_watch(
    scope: Construct, *, storage: Storage, target: Target, layers: Layers, lambdas: Path
) -> LeastPrivilegeFunction:
    """Create the function WatchFleet with its rule."""
    names = {"MODELS_BUCKET": storage.models.bucket_name, "LEDGER_TABLE": storage.state_table.table_name}
    return create_tick(
        scope,
        "WatchFleet",
        access=ACCESS,
        environment=names,
        storage=storage,
        target=target,
        layers=layers,
        lambdas=lambdas,
    )
