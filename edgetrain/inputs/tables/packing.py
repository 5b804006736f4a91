"""Turn blocks of rows into the columns of a large table.

Each block's column becomes a `Piece` of a `PackedColumn` (`packed.py`). Its `content` records whether all cells are
numbers, or all are codes such as ids, so that later readers can skip the work for each cell. This is only a shortcut:
a piece that gets no `content` is parsed later, in the slower, general way.
"""

from collections.abc import Iterable
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.spool import Spool
from edgetrain.inputs.tables.blocks import Block, Repeated, view_bytes
from edgetrain.inputs.tables.cells import TEXT, is_gap
from edgetrain.inputs.tables.packed import Content, PackedColumn, Piece

#: For each byte, whether it is a digit, and whether it is a character that no number has.
IS_DIGIT: Final = bytes(bytes([code]).isdigit() for code in range(256))
IS_TEXT: Final = bytes(TEXT.match(chr(code)) is not None for code in range(256))
#: The number of cells that are tested before a whole piece is. They rule out most columns of words at little cost.
FIRST_CELLS: Final = 8


def pack_columns(blocks: Iterable[Block], width: int, spool: Spool) -> tuple[Array, list[PackedColumn]]:
    """Return each row's line number in its file, and the `width` columns of all blocks."""
    lines = bytearray()
    pieces: list[list[Piece]] = [[] for _ in range(width)]
    for block in blocks:
        lines += block.lines.astype(np.int64).tobytes()
        for place, (column_pieces, cells) in enumerate(zip(pieces, block.columns, strict=True)):
            column_pieces.append(_pack_piece(cells, block.values.get(place), spool))
    numbers = np.frombuffer(lines, np.int64)
    # All columns get the same object, by which `select_like` recognises that they have the same rows.
    rows = range(len(numbers))
    return numbers, [PackedColumn(column_pieces, rows) for column_pieces in pieces]


def _pack_piece(cells: Array | Repeated, values: Array | None, spool: Spool) -> Piece:
    """Store one column of a block in the spool, with its content and its values if those are recognised."""
    if isinstance(cells, Repeated):
        content, values = _recognise(cells.different)
        codes = spool.put(cells.codes[:])
        return Piece(Repeated(cells.different, codes), content, None if values is None else Repeated(values, codes))
    if values is None:
        content, values = _recognise(cells)
    else:
        content = "." if b"." in cells.tobytes() else "unmarked"
    stored = spool.put(cells)
    if values is None:
        return Piece(stored, content)
    return Piece(stored, content, stored if values is cells else spool.put(values))


def _recognise(cells: Array) -> tuple[Content | None, Array | None]:
    """Return what all cells contain, and their values if these are numbers."""
    if cells.dtype.kind == "f" and not np.isinf(cells).any():
        # Floats, as from Parquet, are their own values.
        return "unmarked", cells
    if cells.dtype.kind != "S":
        return None, None
    if _parse_with_gaps(cells[:FIRST_CELLS]) and (numbers := _parse_with_gaps(cells)):
        return numbers
    return "codes" if _are_codes(cells[:FIRST_CELLS]) and _are_codes(cells) else None, None


def _parse_with_gaps(cells: Array) -> tuple[Content, Array] | None:
    """Return the decimal mark and the values of cells that are all plain numbers or gaps; otherwise None."""
    if (parsed := _parse_numbers(cells)) is not None:
        return parsed
    # Gaps may be empty, or written as `NA` or `?`, so try again with only the cells that have a digit.
    is_number = _has_any(cells, IS_DIGIT)
    others = cells[~is_number]
    if not all(map(is_gap, set(others[others != b""].tolist()))):
        return None
    if (parsed := _parse_numbers(cells[is_number])) is None:
        return None
    values = np.full(len(cells), np.nan)
    content, values[is_number] = parsed
    return content, values


def _parse_numbers(cells: Array) -> tuple[Content, Array] | None:
    """Return the decimal mark and the values of cells that are all plain numbers; otherwise None."""
    if not len(cells):
        return "unmarked", np.empty(0)
    characters = cells.tobytes()
    has_comma = b"," in characters
    has_point = b"." in characters
    # With both marks, one may separate thousands. That is left to the general parser.
    if has_comma and has_point:
        return None
    if has_comma:
        cells = np.frombuffer(characters.replace(b",", b"."), cells.dtype)
    try:
        values = cells.astype(np.float64)
    except ValueError:
        return None
    if not np.isfinite(values).all():
        return None
    if has_comma:
        return ",", values
    return "." if has_point else "unmarked", values


def _are_codes(cells: Array) -> bool:
    """Return whether each cell is empty, or has both a digit and a character that no number has.

    Any `#` makes the result false, because a spreadsheet's error such as `#DIV/0!` looks like a code but is a gap.
    """
    is_code = _has_any(cells, IS_DIGIT) & _has_any(cells, IS_TEXT)
    return bool((is_code | (view_bytes(cells)[:, 0] == 0)).all() and b"#" not in cells.tobytes())


def _has_any(cells: Array, is_wanted: bytes) -> Array:
    """Return which byte strings have a wanted byte. `is_wanted` has a 1 or a 0 for each byte."""
    # A byte string of only zeros is empty.
    return np.asarray(np.frombuffer(cells.tobytes().translate(is_wanted), cells.dtype) != b"")
