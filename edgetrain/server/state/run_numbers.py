"""Number each task's runs in the order of their start. This module does no I/O.

A *comparison* is a run without rounds that measures a new or the live version after a training. It gets no number of
its own, but is listed under the run that *caused* it, which is recognised from the comparison's id.

`run_index.py` stores the results, so that lists of runs can show them. A run's *place* (`RunPlace`) has its number and
its comparisons. A `RunRow` is its row in the state table, whose `rounds` is 0 for a run that only measures.
"""

import re
from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Final

from edgetrain.contracts import Contract, Identifier, RunRow

#: How much of a run's id is repeated in the ids of its comparisons. It leaves room for a hash and a suffix.
RUN_CHARACTERS: Final = 48
#: The ids that `measure_pair` (`comparison/measuring.py`) gives, such as `myrun-1a2b3c4d-live`. The `prefix` is either
#: the id of a schedule's attempt, which is also that of its run, or the `beginning` of a run's id with a hash added. A
#: final 2 marks the second try of a measurement.
COMPARISON_ID: Final = re.compile(r"(?P<prefix>(?P<beginning>.+)-[0-9a-f]{8})-(new|live)2?")


class RunPlace(Contract):
    """A run's number among those of its task. A comparison has the number of the run that it was `caused_by`."""

    run_id: Identifier
    task: Identifier
    created_at: str
    number: int
    caused_by: Identifier | None = None
    comparisons: tuple[Identifier, ...] = ()


def find_cause_beginning(row: RunRow) -> str | None:
    """Return how the id of the run that caused this one begins, or None if this one cannot be a comparison."""
    match = None if row.rounds else COMPARISON_ID.fullmatch(row.run_id)
    return None if match is None else match["beginning"]


def find_cause(row: RunRow, earlier: Mapping[str, RunPlace]) -> RunPlace | None:
    """Return the one of the `earlier` runs whose version this run measures for a comparison, or None."""
    match = None if row.rounds else COMPARISON_ID.fullmatch(row.run_id)
    if match is None:
        return None
    # The id does not show which of the two forms it has, so both are candidates.
    ids = [match["prefix"], match["beginning"]]
    if len(match["beginning"]) == RUN_CHARACTERS:  # the id may have been cut
        ids += (run_id for run_id in earlier if run_id.startswith(match["beginning"]))
    found = [earlier[run_id] for run_id in ids if run_id in earlier]
    # A cause has the same task, and is not a comparison itself. If several runs fit, the newest one is taken.
    possible = [place for place in found if place.task == row.task and place.caused_by is None]
    return max(possible, key=lambda place: place.created_at, default=None)


def place_run(row: RunRow, number: int, cause: RunPlace | None = None) -> RunPlace:
    """Return the place of a run that has no comparisons yet."""
    caused_by = None if cause is None else cause.run_id
    return RunPlace(run_id=row.run_id, task=row.task, created_at=row.created_at, number=number, caused_by=caused_by)


def add_comparison(cause: RunPlace, run_id: str) -> RunPlace:
    """Return the place `cause` with the comparison `run_id` added, unless it has that one."""
    if run_id in cause.comparisons:
        return cause
    return cause.model_copy(update={"comparisons": (*cause.comparisons, run_id)})


def number_runs(rows: Iterable[RunRow]) -> dict[str, RunPlace]:
    """Return the places of all runs by id, oldest first. Pruning keeps a run's row, so it changes no number."""
    places: dict[str, RunPlace] = {}
    counts = Counter[str]()
    # Of runs that started at the same time, those with rounds come first, so that a cause precedes its comparisons.
    for row in sorted(rows, key=lambda row: (row.created_at, not row.rounds, row.run_id)):
        cause = find_cause(row, places)
        if cause is None:
            counts[row.task] += 1
            places[row.run_id] = place_run(row, counts[row.task])
        else:
            places[row.run_id] = place_run(row, cause.number, cause)
            places[cause.run_id] = add_comparison(cause, row.run_id)
    return places
