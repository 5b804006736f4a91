"""WatchFleet: the function that runs each minute, judges the counts of devices and endpoints, and advances roll-outs.

It can neither sign a roll-out nor read a model's weights. Its grants on the state table are declared in
`edgetrain.server.operations.grants`.

`stacks/edge.py` calls `create_fleet_watch`, and the function's logic is in `edgetrain.server.operations.watch_fleet`.
*Counts* are histograms of a model's input and answers. A *tick* is a function that an EventBridge rule calls each
minute.
"""

from pathlib import Path
from typing import Final

from constructs import Construct

from edgetrain.aws import key_patterns as patterns
from edgetrain.aws.grants import Access, Objects
from edgetrain.deployment.constructs.layers import Layers
from edgetrain.deployment.constructs.least_privilege_function import LeastPrivilegeFunction
from edgetrain.deployment.constructs.storage import Storage
from edgetrain.deployment.constructs.ticks import create_tick
from edgetrain.deployment.targets import Target
from edgetrain.server.operations.grants import WATCHING

#: What it reads in ModelsBucket: the histograms that were published with each version, the pointer to each task's live
#: version, and the versions' manifests. In DataBucket it deletes expired images, and in RunsBucket expired files for
#: predictions. It can read neither.
ACCESS: Final = Access(
    data=Objects(lists_versions=(patterns.INCOMING,), deletes_versions=(patterns.INCOMING,)),
    runs=Objects(lists_versions=(patterns.PREDICTION_FILES,), deletes_versions=(patterns.PREDICTION_FILES,)),
    models=Objects(reads=(patterns.VERSION_REFERENCES, patterns.SERVED, patterns.MANIFESTS)),
    state_table=WATCHING,
)


def create_fleet_watch(
    scope: Construct, *, storage: Storage, target: Target, layers: Layers, lambdas: Path
) -> LeastPrivilegeFunction:
    """Create the function WatchFleet with its EventBridge rule. `lambdas` is the folder with the handlers' code."""
    names = {
        "DATA_BUCKET": storage.data.bucket_name,
        "RUNS_BUCKET": storage.runs.bucket_name,
        "MODELS_BUCKET": storage.models.bucket_name,
        "LEDGER_TABLE": storage.state_table.table_name,
    }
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
