"""Add newly received counts to the row in which the state table keeps a source's drift.

A *source*, a device or the endpoint, sends its histograms in *parts*. WatchFleet passes each to `add_part`, which adds
it to the source's current day, and has `drift.py` judge the day when it ends. During a stage of a roll-out, the answers
are also summed for that stage, by which `stages.py` judges it.

The functions here only compute. `server/operations/watch_fleet.py` reads and writes the rows, one for each source and
version, in its *tick* of each minute.

- *Drift* is a change in a model's input or answers while it is in use.
- `Counts` are histograms of some `answers`. Each has a *subject*, such as a column or the answer, and a *grid*, the
  centre and scale that define its bins. Only histograms with the same grid can be added.
- A row's `Watch` has the counts of `today`, of the `last_day`, and of the source's first days (`baseline`).
- The *reference* has the histograms that were published with the version.
"""

import math
from datetime import datetime, timedelta
from typing import Final

from edgetrain import limits
from edgetrain.contracts.drift import ENDPOINT, Counts, ReceivedCounts, Watch, WatchRow
from edgetrain.federated.fleet.drift import advance_watch
from edgetrain.federated.fleet.histograms import add_counts, compute_edge, list_grids, select_subjects

#: A row keeps the ids of this many parts, to ignore one that a source repeats, or that two ticks have read.
MAX_REMEMBERED_PARTS: Final = 100
#: The largest count in one source's day, so that the sum of a fleet's counts stays below 2**53.
MAX_COUNT: Final = 2**40
#: The largest row as JSON. DynamoDB's limit for an item is 400 KB.
MAX_ROW_BYTES: Final = 380_000


def start_row(received: ReceivedCounts, earlier: WatchRow | None) -> WatchRow:
    """Return a row without counts for a part's source and version.

    Two things describe the source and not the version, and are taken from its `earlier` row: the `histories` of how
    much each number usually changes between examples, and the columns whose unusual values an operator has `accepted`.
    """
    watch = Watch(version=received.part.version)
    if earlier is not None:
        watch = Watch(version=watch.version, histories=earlier.watch.histories, accepted=earlier.watch.accepted)
    return WatchRow(source=received.source, watch=watch, updated_at=received.received_at)


def add_part(
    row: WatchRow | None, received: ReceivedCounts, reference: Counts | None, stage_began_at: str | None
) -> WatchRow:
    """Return a source's row with a part added, and with a new judgement if the part ends a day.

    A part that was already added changes nothing. A source whose bins have changed starts again.

    Args:
        row: the source's row for the part's version, or None if it has none yet.
        received: the part, its source, and the time of its arrival.
        reference: the histograms that were published with the version, if any.
        stage_began_at: when the current stage of a roll-out began, if there is one.

    Raises:
        ValueError: the part or the sum is too large.
    """
    part = received.part
    received_at = received.received_at
    if row is not None and part.id in row.added:
        return row
    added = (*(row.added if row else ()), part.id)[-MAX_REMEMBERED_PARTS:]
    if row is None or (part.counts is not None and _has_other_grid(row.watch, part.counts)):
        row = start_row(received, row)
    if part.counts is not None:
        _check_magnitudes(add_counts(row.watch.today, part.counts))
    began_at = row.day_began_at or received_at
    arrival = datetime.fromisoformat(received_at)
    # A device says when its day ends. The endpoint's day is ended here, after 24 hours.
    is_over = received.source == ENDPOINT and arrival - datetime.fromisoformat(began_at) >= timedelta(days=1)
    watch = advance_watch(row.watch, part.counts, reference, ends_day=part.ends_day or is_over)
    # `advance_watch` empties `today` when it judges a day. But `today` is also empty if there were no counts at all,
    # which the second condition excludes.
    is_judged = watch.today is None and (part.counts or row.watch.today) is not None
    if part.counts and stage_began_at and arrival >= datetime.fromisoformat(stage_began_at):
        row = _add_to_stage(row, part.counts, stage_began_at)
    # `day_began_at` becomes None while no day is in progress.
    times = {"day_began_at": watch.today and began_at, "judged_at": received_at if is_judged else row.judged_at}
    row = row.model_copy(update={"watch": watch, "added": added, "updated_at": received_at, **times})
    if (size := len(row.model_dump_json().encode())) > MAX_ROW_BYTES:
        raise ValueError(f"the sums have {size:,} bytes: expected at most {MAX_ROW_BYTES:,}")
    return row


def _has_other_grid(watch: Watch, counts: Counts) -> bool:
    """Return whether new counts have other bins than the earlier ones, as after a device has got the reference."""
    new = list_grids(counts)
    earlier = filter(None, (watch.today, watch.last_day, watch.baseline))
    return any(new.get(name, grid) != grid for one in earlier for name, grid in list_grids(one).items())


def _check_magnitudes(counts: Counts) -> None:
    """Raise `ValueError` for numbers that would overflow when the fleet is judged."""
    for one in counts.histograms:
        # The width of all possible bins, and of one more on each side.
        width = compute_edge(one, limits.MAX_BIN + 2) - compute_edge(one, -limits.MAX_BIN - 1)
        # `blur` is about how many values the source has moved to another bin, in order to hide small groups.
        if max(one.total, one.blur) > MAX_COUNT or not math.isfinite(width):
            raise ValueError(f"a histogram of the subject {one.subject} has too large counts or bounds")
    if counts.answers > MAX_COUNT:
        raise ValueError(f"a day has {counts.answers:,} answers: expected at most {MAX_COUNT:,}")


def _add_to_stage(row: WatchRow, counts: Counts, began_at: str) -> WatchRow:
    """Add the histograms of the answers to those of the stage that began at this time."""
    # The subject `previous` has the previous version's answers to the same input.
    earlier = row.stage if row.stage_began_at == began_at else None
    stage = add_counts(earlier, select_subjects(counts, "answer", "previous"))
    return row.model_copy(update={"stage": stage, "stage_began_at": began_at})
