"""Refuse to continue a run whose data or pending updates were deleted (docs/privacy.md#erase-a-client)."""

from edgetrain import keys
from edgetrain.contracts import RunRecord
from edgetrain.errors import DataNotFound
from edgetrain.rounds.shared import RoundStores
from edgetrain.stores.run_history import read_index_of


def check_not_deleted(stores: RoundStores, run: RunRecord, next_round: int) -> None:
    """Raise `DataNotFound` if a client was erased from the run's data set, or updates of its next round were deleted."""
    erased = read_index_of(stores.data, run).erased  # not the cached index: this field changes
    if erased:
        cause = f"client {erased[0]} was erased from its data set"
    elif any(stores.runs.keys(keys.deletions_prefix(run.run_id, next_round))):
        cause = f"updates of its unfinished round {next_round} have expired or were erased"
    else:
        return
    raise DataNotFound(f"run {run.run_id!r} cannot continue, because {cause}: start a new run")
