"""Choose the columns of a table that contain an example's numbers."""

import re
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from typing import Final

import numpy as np
import numpy.typing as npt

from edgetrain.datasets.tables.headers import COUNTED, Header, listed, ordered, without
from edgetrain.errors import DataFileInvalid
from edgetrain.text.classes import plain

#: Names of columns that number the rows in databases and spreadsheets. (NO is a gas.)
NUMBERING: Final = re.compile(
    r"((row|object|sample|record|lfd)[ ._-]*(id|idx|index|nr|no|number)|id|idx|index|nr|no\.|row|#)\W*"
)
#: float32 represents all whole numbers up to here.
EXACT: Final = 2**24


@dataclass(frozen=True)
class Wanted:
    """The numbers of an example: how many, and their columns' names in the data set's first table, whose path is `first`.

    Without a `count` all columns with numbers that are useful for training are chosen.
    """

    count: int | None
    task: str
    names: tuple[str, ...] = ()
    first: str = ""
    #: The columns' units; empty if the table has no row of units below the names.
    units: tuple[str, ...] = ()


@dataclass(frozen=True)
class Columns:
    """A table's columns other than the labels: `values` [rows, columns], NaN if a cell has no number."""

    header: Header
    places: tuple[int, ...]
    values: npt.NDArray[np.float64]
    #: Columns without any text or number.
    empty: Collection[int]
    #: Columns without a cell that could be a number: words, names, dates.
    words: Collection[int]

    def names(self, places: Sequence[int]) -> tuple[str, ...]:
        """Return the names of some of the columns."""
        return tuple(self.header.names[place] for place in places)


def chosen(where: str, columns: Columns, wanted: Wanted) -> list[int]:
    """Choose the columns of an example, in the order of the first table.

    Raises:
        DataFileInvalid: a column is missing, there is one too many, or an index would be used for training.
    """
    places = [place for place in columns.places if columns.header.names[place] or place not in columns.empty]
    if wanted.names:
        return _as_in_the_first(where, columns, places, wanted)
    indices = [place for place in places if _is_index(columns, place)]
    if wanted.count is None:
        left_out = {*indices, *columns.empty, *columns.words}
        return [place for place in places if place not in left_out and _is_measured(columns, place)]
    places = _without_extras(columns, places, indices, wanted.count)
    label = columns.header.names[columns.header.labels[0]]
    if len(places) != wanted.count:
        names = listed([*map(columns.header.called, places)]) or "none"
        raise DataFileInvalid(
            f"{where}: {len(places)} input columns besides {label}: expected {wanted.count}, as examples of task {wanted.task} have "
            f"this many numbers; found {names}{_without_numbers(columns, places)}"
        )
    for place in places:
        says = _other_than_measured(columns, place, places)
        if says:
            raise DataFileInvalid(
                f"{where}: {columns.header.called(place)} {says}: expected {wanted.count} columns besides it and {label}"
            )
    return places


def check_units(where: str, units: Sequence[str], wanted: Wanted) -> None:
    """Check that columns have the units of the first table, if both tables name them.

    Raises:
        DataFileInvalid: one has another unit, so its numbers mean something else.
    """
    for name, unit, first in zip(wanted.names, units, wanted.units, strict=False):
        if unit and first and plain(unit) != plain(first):
            raise DataFileInvalid(f"{where}: {name} is in {unit}: expected {first}, as in {wanted.first}")


def _as_in_the_first(where: str, columns: Columns, places: Sequence[int], wanted: Wanted) -> list[int]:
    """Choose the first table's columns, in its order, and leave out all others."""
    known = {plain(name) for name in wanted.names}
    same = [place for place in places if plain(columns.header.names[place]) in known]
    order = ordered(columns.names(same), wanted.names)
    if order is None:
        missing = without(wanted.names, columns.names(same))
        others = [place for place in places if place not in same] or places
        raise DataFileInvalid(
            f"{where}: the columns differ from those in {wanted.first}: expected {listed(missing) or 'each name only once'}, "
            f"found {listed([*map(columns.header.called, others)]) or 'none'}"
        )
    return [same[at] for at in order]


def _without_extras(columns: Columns, places: Sequence[int], indices: Sequence[int], count: int) -> list[int]:
    """Remove surplus columns: indices and empty ones first, then words, dates, times and row numbers if that gives the right number."""
    kept = [*places]
    for place in [*indices, *columns.empty]:
        if len(kept) > count and place in kept:
            kept.remove(place)
    numbers = [place for place in kept if place not in columns.words]
    measured = [place for place in numbers if _is_measured(columns, place)]
    return next((right for right in (kept, numbers, measured) if len(right) == count), kept)


def _without_numbers(columns: Columns, places: Sequence[int]) -> str:
    """Name the columns without any number, for the end of an error message."""
    strange = [place for place in places if np.isnan(columns.values[:, columns.places.index(place)]).all()]
    return f"; there are no numbers in {listed([*map(columns.header.called, strange)])}" if strange else ""


def _other_than_measured(columns: Columns, place: int, places: Sequence[int]) -> str:
    """Explain why a column of whole numbers is useless for training: row numbers, dates, times. Otherwise return an empty string."""
    if _is_too_long(columns, place):
        first = columns.values[0, columns.places.index(place)]
        return f"has dates, times or ids such as {first:.0f}, which are too long for the precision of examples"
    if not _is_index(columns, place):
        return ""
    if _counts_rows(columns, place):
        return "only counts the rows"
    values = columns.values[:, columns.places.index(place)]
    is_only_one = [columns.header.names[other] for other in places].count("") < 2
    numbers_rows = is_only_one and len(values) >= COUNTED and len(np.unique(values)) == len(values)
    return (
        "has a different number in each row, like an index (rename the column if it is input data)"
        if numbers_rows
        else ""
    )


def _is_index(columns: Columns, place: int) -> bool:
    """Return whether a column is an index: pandas and R give it no name, and keep the old numbers of shuffled or filtered rows."""
    values, name = columns.values[:, columns.places.index(place)], plain(columns.header.names[place])
    if (name and not NUMBERING.fullmatch(name)) or not (values == np.rint(values)).all():
        return False
    return not name or len(np.unique(values)) == len(values)


def _is_measured(columns: Columns, place: int) -> bool:
    return not _counts_rows(columns, place) and not _is_too_long(columns, place)


def _counts_rows(columns: Columns, place: int) -> bool:
    values = columns.values[:, columns.places.index(place)]
    return len(values) >= COUNTED and values[0] in (0, 1) and bool((np.diff(values) == 1).all())


def _is_too_long(columns: Columns, place: int) -> bool:
    """Return whether a column has whole numbers that float32 cannot distinguish, such as dates (20240131), Unix times and ids."""
    values = columns.values[:, columns.places.index(place)]
    if len(values) < COUNTED or not (np.abs(values) > EXACT).all() or not (values == np.rint(values)).all():
        return False
    month, day = values // 100 % 100, values % 100
    dates = (values >= 19000101) & (values <= 21001231) & (month >= 1) & (month <= 12) & (day >= 1) & (day <= 31)
    return bool(dates.all()) or 2 * len(np.unique(values.astype(np.float32))) <= len(np.unique(values))
