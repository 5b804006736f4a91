"""WatchFleet: the function that runs each minute, judges the counts of devices and endpoints, and advances roll-outs.

It can neither sign nor read a model. `create_tick` adds its grants on the state table, which are declared in
`edgetrain.server.operations.grants`.
"""

from pathlib import Path
from typing import Final

from constructs import Construct

from edgetrain.common import key_patterns as patterns
from edgetrain.common.grants import Access, Objects
from edgetrain.deployment.constructs.layers import Layers
from edgetrain.deployment.constructs.least_privilege_function import LeastPrivilegeFunction
from edgetrain.deployment.constructs.storage import Storage
from edgetrain.deployment.constructs.ticks import create_tick
from edgetrain.deployment.targets import Target

ACCESS: Final = Access(
    models=Objects(reads=(patterns.VERSION_REFERENCES, patterns.SERVED, patterns.MANIFESTS)),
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
