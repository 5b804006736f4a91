"""Refuse to continue a run whose data or pending updates were deleted (docs/privacy.md#erase-a-client)."""

from edgetrain import keys
from edgetrain.contracts import RunRecord
from edgetrain.errors import DataNotFound
from edgetrain.server.rounds.shared import RoundStores
from edgetrain.server.state.run_history import read_index_of


def check_not_deleted(stores: RoundStores, run: RunRecord, next_round: int) -> None:
    """Raise `DataNotFound` if the run's data set is retired, or updates of its next round were deleted."""
    index = read_index_of(stores.data, run)  # not the cached index: these fields change
    if index.deleted_at is not None:
        cause = "its data set was deleted"
    elif index.erased:
        cause = f"client {index.erased[0]} was erased from its data set"
    elif any(stores.runs.keys(keys.deletions_prefix(run.run_id, next_round))):
        cause = f"updates of its unfinished round {next_round} have expired or were erased"
    else:
        return
    raise DataNotFound(f"run {run.run_id!r} cannot continue, because {cause}: start a new run")
