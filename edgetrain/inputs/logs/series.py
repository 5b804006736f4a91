"""Divide a long table into its series, each of which is a log of its own.

A *long table* has several series in the same columns, such as the sales of many shops. One or more further columns name
each row's series.

A *log* is a table of readings over time. A `place` is the position of a column.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.inputs.tables.cells import distinct, read_cell_text
from edgetrain.inputs.tables.table import Table

#: Stands between the values of several columns in a series' name, as in `berlin/milk`.
BETWEEN_VALUES: Final = "/"


def list_present(table: Table, columns: Iterable[str]) -> list[str]:
    """Return those of the columns that a table has."""
    return [name for name in columns if table.find(name) is not None]


def number_values(table: Table, place: int) -> Array:
    """Return for each row a number, from 0, that only rows with the same text in a column share."""
    # `cells` are the distinct cells, and `codes` has each row's position among them.
    cells, codes = distinct(table.columns[place])
    # Different cells may have the same text, such as `a` with and without a space, so the texts are numbered again.
    return np.asarray(np.unique([*map(read_cell_text, cells)], return_inverse=True)[1][codes])


def combine_numbers(columns: Sequence[Array]) -> Array:
    """Number the rows from 0, so that two rows get the same number only if they agree in all of the columns.

    `columns` has at least one result of `number_values`.
    """
    keys = columns[0]
    for codes in columns[1:]:
        # Each pair becomes one number. Numbering them again from 0 keeps the next product small.
        keys = np.unique(keys * (codes.max() + 1) + codes, return_inverse=True)[1]
    return keys


def split_series(table: Table, columns: Iterable[str]) -> Iterator[tuple[str | None, Table]]:
    """Yield the name and the rows of each series, in the order of their first rows.

    A table that has none of the columns, or no rows, is one series without a name.
    """
    places = [place for name in columns if (place := table.find(name)) is not None]
    if not places or not len(table):
        yield None, table
        return
    keys = combine_numbers([number_values(table, place) for place in places])
    # Sort the rows by their key, and cut where it changes. The rows of a series keep their order.
    groups = np.split(np.argsort(keys, kind="stable"), np.bincount(keys).cumsum()[:-1])
    groups.sort(key=lambda rows: rows[0])
    for log in table.split(groups):
        yield BETWEEN_VALUES.join(read_cell_text(log.columns[place][0]) for place in places), log
