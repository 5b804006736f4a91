"""Put the rows of several tables below each other, and make columns that have one text in every row.

A column is a NumPy array, or a `PackedColumn`, which keeps its cells compactly in consecutive `Piece`s. Names are
compared by `plain`, which ignores letter case and spacing. A *gap* is a cell without a value.
"""

from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.spool import Spool
from edgetrain.common.text.names import plain
from edgetrain.inputs.tables.blocks import Block, Repeated, encode_cells
from edgetrain.inputs.tables.packed import Cells, PackedColumn, Piece
from edgetrain.inputs.tables.packing import pack_columns
from edgetrain.inputs.tables.table import Table


def set_column(table: Table, name: str, text: str) -> Table:
    """Return the table with a last column that has this text in every row. It replaces any of the same name."""
    kept = [place for place, existing in enumerate(table.names) if plain(existing) != plain(name)]
    return replace(
        table,
        names=(*(table.names[place] for place in kept), name),
        columns=[*(table.columns[place] for place in kept), repeat_text(text, len(table))],
        # `units` and `categorical` go by the positions of the columns, and `_read` caches their numbers, so all three
        # are reset.
        units=(),
        categorical=(),
        _read={},
    )


def stack_tables(tables: Sequence[Table]) -> Table:
    """Return all rows, with their own line numbers.

    Columns are matched by name, and are empty where a table lacks them. Columns without a name are dropped. The result
    has the first table's name and settings, and the notes of all. The fields that go by position are reset, as in
    `set_column`.
    """
    names: dict[str, str] = {}
    for table in tables:
        for name in filter(None, table.names):
            names.setdefault(plain(name), name)
    return replace(
        tables[0],
        names=tuple(names.values()),
        columns=[_stack_column(tables, name) for name in names.values()],
        lines=np.concatenate([table.lines for table in tables]),
        notes=[*dict.fromkeys(note for table in tables for note in table.notes)],
        units=(),
        categorical=(),
        partitions=tuple(dict.fromkeys(name for table in tables for name in table.partitions)),
        _read={},
    )


def _stack_column(tables: Sequence[Table], name: str) -> Cells:
    """Return one column's cells from all tables that have rows. The result is packed if one of its parts is."""
    parts: list[Cells] = []
    for table in filter(len, tables):
        place = table.find(name)
        parts.append(repeat_text("", len(table)) if place is None else table.columns[place])
    if any(isinstance(part, PackedColumn) for part in parts):
        return PackedColumn.join([part if isinstance(part, PackedColumn) else _pack(part) for part in parts])
    # "T" is NumPy's type for strings of any length. Cells of mixed types have to stay Python objects.
    are_texts = all(part.dtype.kind == "T" for part in parts)
    return np.array([cell for part in parts for cell in part.tolist()], "T" if are_texts else object)


def _pack(cells: Array) -> PackedColumn:
    stored = encode_cells(cells.tolist()) if cells.dtype.kind == "T" else cells
    return pack_columns([Block(np.arange(len(cells)), [stored])], 1, Spool())[1][0]


def repeat_text(text: str, rows: int) -> PackedColumn:
    """Return a column with this text in each row. Packed cells are UTF-8, so a lone surrogate becomes `?`."""
    cells = Repeated(np.array([text.encode(errors="replace")]), np.broadcast_to(np.uint8(0), rows))
    if text:
        return PackedColumn([Piece(cells)])
    # An empty column is declared as numbers without a decimal mark ("unmarked"), whose parsed values are all gaps. If
    # it is stacked on a column of numbers, the result then need not be parsed again.
    return PackedColumn([Piece(cells, "unmarked", np.broadcast_to(np.nan, rows))])
