"""Notice a log whose hours mean something else than those from which a forecast has learned, because its zone differs."""

from collections.abc import Sequence
from typing import Final

import numpy as np

from edgetrain.common.text.durations import SECONDS
from edgetrain.inputs.logs.times import Notation
from edgetrain.inputs.tables.dates import LOCAL, parse_zone
from edgetrain.inputs.tables.table import Table

UTC: Final = "+00:00"
#: The rows of a training log that show its zones, such as those of winter and summer.
SAMPLED_ROWS: Final = 24


def name_zone(notation: Notation) -> str:
    """Return the zone of a clock with dates: an offset such as `+01:00`, or `local` if it has none. Unix times are in UTC."""
    return UTC if notation.form == "number" else notation.zone or LOCAL


def list_zones(log: Table, place: int) -> set[str]:
    """Return the zones of a column of dates, from rows that are spread over the log."""
    rows = np.unique(np.linspace(0, len(log) - 1, SAMPLED_ROWS).astype(np.intp))
    notations = (Notation.detect(log.rows(slice(row, row + 1)), place) for row in rows.tolist())
    return {name_zone(notation) for notation in notations if notation is not None}


def describe_other_zone(zone: str, trained: Sequence[str]) -> str | None:
    """Return a remark with the remedy for rows in a zone, unless it fits one of those in which a model was `trained`."""
    if not trained or any(_show_same_hours(zone, one) for one in trained):
        return None
    known = " or ".join(map(_describe_zone, trained))
    return (
        f"Rows in {_describe_zone(zone)}, while the model has learned the hours of the day in {known} "
        f"(if the place is the same, write the times in {known}, or the forecasts suffer)"
    )


def _show_same_hours(zone: str, other: str) -> bool:
    """Return whether two zones can be those of one wall clock. Summer time shifts it by an hour, but logs in UTC ignore that."""
    if UTC in (zone, other):
        return zone == other
    offset = parse_zone(zone)
    other_offset = parse_zone(other)
    return offset is None or other_offset is None or abs(offset - other_offset) <= SECONDS["h"]


def _describe_zone(zone: str) -> str:
    return {UTC: "UTC", LOCAL: "local time"}.get(zone, f"UTC{zone}")
