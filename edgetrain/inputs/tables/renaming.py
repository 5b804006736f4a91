"""Give a table's columns and values the names that a task has for them.

An owner of data sets `rename_columns` and `rename_values` in its policy, so that its files fit a task as they are.
"""

from collections.abc import Mapping
from dataclasses import replace

import numpy as np

from edgetrain.common.text.names import plain
from edgetrain.common.text.values import number_of
from edgetrain.inputs.tables.cells import distinct, read_cell_text
from edgetrain.inputs.tables.table import Table


def apply_renames(table: Table, columns: Mapping[str, str], values: Mapping[str, Mapping[str, str]]) -> Table:
    """Return the table with its columns renamed, and then its values.

    A file may have the new names already. A value that no row has gets a remark in the table's `notes`.

    Args:
        table: The table as it was read.
        columns: Old name of a column -> new name.
        values: A column's name after that renaming -> old value -> new value.

    Raises:
        DataFileInvalid: the table has neither name of one of `columns`, or lacks a column of `values`.
    """
    names = [*table.names]
    cells = [*table.columns]
    for old, new in columns.items():
        # Nothing is to be done if the table has only the new name. `find` and `place` both return a column's position,
        # but for a missing one `place` raises the error, in which its second argument follows the word "expected".
        if table.find(old) is not None or table.find(new) is None:
            names[table.place(old, "one for rename_columns")] = new
    table = replace(table, names=tuple(names))
    for name, changes in values.items():
        place = table.place(name, "one for rename_values")
        wanted = {_key(old): new for old, new in changes.items()}
        # Each distinct cell is looked up once. `codes` has each row's position among these cells.
        different, codes = distinct(cells[place])
        keys = [_key(read_cell_text(cell)) for cell in different]
        renamed = [wanted.get(key, cell) for key, cell in zip(keys, different, strict=True)]
        cells[place] = np.array(renamed, object)[codes]
        for old in (old for old in changes if _key(old) not in keys):
            table.notes.append((f"rename_values has {old!r} for {name}, which no row has", table.name))
    # `_read` is the table's cache of parsed numbers, which would be stale for the new cells.
    return replace(table, columns=cells, _read={}) if values else table


def _key(text: str) -> str | float:
    """Return what the spellings of a value have in common: `1` is `1.0`, and `F` is `f`."""
    number = number_of(text)
    return plain(text) if number is None else number
