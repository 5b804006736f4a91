"""Remember which rows of a log a remark is about, so that a note can name them.

A *remark* is the text of a note about irregular rows, and serves as the key here. A *long table* holds several series,
such as one for each city.
"""

from collections.abc import Sequence
from typing import Self

from edgetrain.common.array_types import Array
from edgetrain.common.text.names import SHOWN, listed
from edgetrain.inputs.tables.table import Table


class Places:
    """The first few places of each remark, such as `line 7`, or `line 7 in Berlin` for a series of a long table."""

    def __init__(self) -> None:
        self._places: dict[str, list[str]] = {}

    def add_rows(self, remark: str, table: Table, rows: Array) -> None:
        """Add the rows at the positions `rows`, under the numbers that they have in the table's file."""
        self._add(remark, [f"{table.unit} {line}" for line in table.lines[rows[: SHOWN + 1]]])

    def add_series(self, other: Self, series: str | None) -> None:
        """Add the places of one series, which has no name if it is the whole table."""
        for remark, places in other._places.items():
            self._add(remark, [f"{place} in {series}" if series else place for place in places])

    def describe(self, remark: str) -> str:
        """Return the places of a remark, or an empty text."""
        return listed(self._places.get(remark, ()))

    def _add(self, remark: str, places: Sequence[str]) -> None:
        # One place more than a message shows is kept, so that `listed` ends with "...".
        self._places[remark] = [*self._places.get(remark, ()), *places][: SHOWN + 1]
