"""Add the runs of releases before 0.8 to the index of runs."""

from collections.abc import Iterator
from typing import Final

from edgetrain.aws import row_keys
from edgetrain.aws.row_keys import DYNAMO_RUN_INDEX as INDEX
from edgetrain.common.at_once import map_at_once
from edgetrain.contracts import Contract, RunRow
from edgetrain.migrations.deployment.stores import Stores
from edgetrain.server.state.run_index import RunCount, StoredRunIndex, list_keys
from edgetrain.server.state.run_numbers import number_runs
from edgetrain.storage.rows import WRITES_AT_ONCE

#: The sort key of the row which says that the index has begun with all runs. Release 0.8 writes and reads it, too.
BEGUN: Final = "EARLIER"


def run(stores: Stores, _position: str | None) -> Iterator[str]:
    """Number the runs that have no number, in the order of their start."""
    rows = stores.rows
    runs = {row.run_id: row for row in rows.all(row_keys.DYNAMO_RUNS, RunRow)}
    places = number_runs(runs.values())
    # The marker is read after the runs. Without it, none of them can have got its number from StartRun.
    if rows.get(INDEX, BEGUN, RunCount) is None:
        # The places are oldest first, so each task keeps its highest number.
        counts = {place.task: place.number for place in places.values() if place.caused_by is None}
        entries: list[tuple[str, Contract]] = [(key, place) for place in places.values() for key in list_keys(place)]
        entries += ((row_keys.dynamo_run_count(task), RunCount(runs=count)) for task, count in counts.items())
        map_at_once(lambda entry: rows.add(INDEX, *entry), entries, WRITES_AT_ONCE)
        rows.put(INDEX, BEGUN, RunCount(runs=len(places)))
    # After a rollback, a StartRun that keeps no index may have started further runs.
    index = StoredRunIndex(rows)
    placed = index.find_places(places)
    for run_id in places:
        if run_id not in placed:
            index.add(runs[run_id])
            yield run_id
