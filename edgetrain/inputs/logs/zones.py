"""Handle a log whose times are in another zone than those from which a forecast has learned.

Its hours are not converted, and only get a note: the log may be from another place, whose own hours are the right ones.
Daily and monthly rows are the exception. A row that is exactly at a midnight of the training logs was evidently
converted, and is read as that day (ADR 81).
"""

from collections.abc import Sequence
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.durations import DAY, SECONDS
from edgetrain.inputs.logs.times import Notation
from edgetrain.inputs.tables.cells import is_gap
from edgetrain.inputs.tables.dates import LOCAL, parse_zone
from edgetrain.inputs.tables.table import Table

UTC: Final = "+00:00"
#: The rows of a training log that show its zones, such as those of winter and summer.
SAMPLED_ROWS: Final = 24


def name_zone(notation: Notation) -> str:
    """Return the zone of a clock with dates: an offset such as `+01:00`, or `local` if it has none.

    Unix times are in UTC.
    """
    return UTC if notation.form == "number" else notation.zone or LOCAL


def list_zones(log: Table, place: int) -> set[str]:
    """Return the zones of a column of dates, from rows that are spread over the log."""
    rows = np.unique(np.linspace(0, len(log) - 1, SAMPLED_ROWS).astype(np.intp))
    notations = (Notation.from_cell(cell) for cell in log.columns[place][rows] if not is_gap(cell, log.missing))
    return {name_zone(notation) for notation in notations if notation is not None}


def restore_midnights(local: Array, utc: Array, zones: Sequence[str]) -> Array:
    """Return local times in which each converted midnight of one of the `zones` is that midnight again.

    `local` and `utc` have each row's time in seconds, as it is written and in UTC. `zones` are those of the training
    logs. For example, 23:00 UTC becomes 00:00 of the next day if the task has the zone +01:00.
    """
    offsets = [offset for offset in map(parse_zone, zones) if offset is not None]
    # A row stays as it is if it is at midnight already, or if it is written in one of the task's zones other than UTC.
    may_be_converted = (local % DAY != 0) & ((local == utc) | ~np.isin(local - utc, offsets))
    for offset in offsets:
        local = np.where(may_be_converted & ((utc + offset) % DAY == 0), utc + offset, local)
    return local


def describe_other_zone(zone: str, trained: Sequence[str]) -> str | None:
    """Return a remark with the remedy for rows in a `zone`, or None if it fits one in which the model was `trained`."""
    if not trained or any(_show_same_hours(zone, one) for one in trained):
        return None
    known = " or ".join(map(_describe_zone, trained))
    return (
        f"Rows in {_describe_zone(zone)}, while the model has learned the hours of the day in {known} "
        f"(if the place is the same, write the times in {known}, or the forecasts suffer)"
    )


def _show_same_hours(zone: str, other: str) -> bool:
    """Return whether two zones can be those of one wall clock.

    Summer time shifts it by an hour, but logs in UTC ignore that.
    """
    if UTC in (zone, other):
        return zone == other
    offset = parse_zone(zone)
    other_offset = parse_zone(other)
    return offset is None or other_offset is None or abs(offset - other_offset) <= SECONDS["h"]


def _describe_zone(zone: str) -> str:
    return {UTC: "UTC", LOCAL: "local time"}.get(zone, f"UTC{zone}")
