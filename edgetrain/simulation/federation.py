"""Let a simulation's stores stand in for a deployment, so that it imports data and reads runs with the same code."""

from typing import Any, Final, cast

from edgetrain import __version__
from edgetrain.cloud.federation import Federation
from edgetrain.cloud.outputs import Outputs
from edgetrain.server.rounds.shared import RoundStores

#: Placeholders for the names of a deployment's three buckets, its state table and its state machine.
OUTPUTS: Final = Outputs("data", "runs", "models", "ledger", "simulation", release=__version__)


class _NoExecutions:
    """Stands in for Step Functions: a simulation has no executions."""

    def describe(self, _arn: str) -> None:
        """Return None, as `Executions.describe` does for an unknown execution."""


def wrap_as_federation(stores: RoundStores) -> Federation:
    """Return the stores in the form that an import and a reader of runs need."""
    return Federation(
        outputs=OUTPUTS,
        data=stores.data,
        runs=stores.runs,
        models=stores.models,
        state_table=stores.state_table,
        tickets=stores.tickets,
        # The cast is needed because the stand-in lacks the other methods, such as those that start and stop executions.
        executions=cast("Any", _NoExecutions()),
        # As with the embedded cloud, everything runs on this machine and not on AWS.
        is_local=True,
    )
