"""Put the rows of several tables below each other, and make columns that have one text in every row."""

from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from edgetrain.common.text.names import plain
from edgetrain.inputs.tables.packed import Cells, PackedColumn, Piece
from edgetrain.inputs.tables.table import Table


def set_column(table: Table, name: str, text: str) -> Table:
    """Return the table with a last column that has this text in every row. It replaces any of the same name."""
    kept = [place for place, existing in enumerate(table.names) if plain(existing) != plain(name)]
    return replace(
        table,
        names=(*(table.names[place] for place in kept), name),
        columns=[*(table.columns[place] for place in kept), _repeat_text(text, len(table))],
        # `units` and `categorical` go by the positions of the columns, and `_read` caches their numbers, so all three
        # are reset.
        units=(),
        categorical=(),
        _read={},
    )


def stack_tables(tables: Sequence[Table]) -> Table:
    """Return all rows, with their own line numbers.

    Columns are matched by name, and are empty where a table lacks them.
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
        _read={},
    )


def _stack_column(tables: Sequence[Table], name: str) -> Cells:
    parts: list[Cells] = []
    for table in filter(len, tables):
        place = table.find(name)
        parts.append(_repeat_text("", len(table)) if place is None else table.columns[place])
    packed = [part for part in parts if isinstance(part, PackedColumn)]
    if parts and len(packed) == len(parts):
        return PackedColumn.join(packed)
    are_texts = all(part.dtype.kind == "T" for part in parts)
    return np.array([cell for part in parts for cell in part.tolist()], "T" if are_texts else object)


def _repeat_text(text: str, rows: int) -> PackedColumn:
    cells = np.full(rows, text.encode(errors="replace"))
    if text:
        return PackedColumn([Piece(cells)])
    # An empty column is marked as one of numbers, all gaps, so that stacking it on numbers keeps their fast path.
    return PackedColumn([Piece(cells, "unmarked", np.broadcast_to(np.nan, rows))])
