"""Turn blocks of rows into a table's columns. NumPy parses plain numbers from their bytes.

`reading.join_pieces` calls `pack_columns` for large tables. Each block's column becomes a `Piece` of a `PackedColumn`
(`packed.py`). Its `content` records whether all cells are numbers, or all are codes such as ids, so that later readers
can skip the work for each cell. This is only a shortcut: a piece that it does not recognise gets no `content`, and its
cells are later parsed in the slower, general way.

A `Block` is some consecutive rows of a file, stored by column. Its text is mostly in arrays of NumPy's kind "S": bytes
that are padded with zeros to one width. `view_bytes` shows such an array as uint8 [cells, width]. A *gap* is a cell
without a value. The `spool` keeps arrays in memory up to a limit, and further ones in a temporary file.
"""

from collections.abc import Iterable
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.spool import Spool
from edgetrain.inputs.tables.blocks import SPACE, Block, view_bytes
from edgetrain.inputs.tables.cells import TEXT, is_gap
from edgetrain.inputs.tables.packed import Content, PackedColumn, Piece

#: For each byte, whether it is a digit, and whether it is a character that no number has.
IS_DIGIT: Final = np.array([bytes([code]).isdigit() for code in range(256)])
IS_TEXT: Final = np.array([TEXT.match(chr(code)) is not None for code in range(256)])
#: The number of cells that are tested before a whole piece is. They rule out most columns of words at little cost.
FIRST_CELLS: Final = 8


def pack_columns(blocks: Iterable[Block], width: int, spool: Spool) -> tuple[Array, list[PackedColumn]]:
    """Return each row's line number in its file, and the `width` columns of all blocks."""
    lines = bytearray()
    pieces: list[list[Piece]] = [[] for _ in range(width)]
    for block in blocks:
        lines += block.lines.astype(np.int64).tobytes()
        for column_pieces, cells in zip(pieces, block.columns, strict=True):
            column_pieces.append(_pack_piece(cells, spool))
    numbers = np.frombuffer(lines, np.int64)
    # All columns get the same object, by which `select_like` recognises that they have the same rows.
    rows = range(len(numbers))
    return numbers, [PackedColumn(column_pieces, rows) for column_pieces in pieces]


def _pack_piece(cells: Array, spool: Spool) -> Piece:
    """Store one column of a block in the spool, with its content and its values if those are recognised."""
    stored = spool.put(cells)
    if cells.dtype.kind == "f" and not np.isinf(cells).any():
        # Floats, as from Parquet, are their own values.
        return Piece(stored, "unmarked", stored)
    if cells.dtype.kind != "S":
        return Piece(stored)
    if _parse_with_gaps(cells[:FIRST_CELLS]) and (numbers := _parse_with_gaps(cells)):
        content, values = numbers
        return Piece(stored, content, spool.put(values))
    return Piece(stored, "codes" if _are_codes(cells[:FIRST_CELLS]) and _are_codes(cells) else None)


def _parse_with_gaps(cells: Array) -> tuple[Content, Array] | None:
    """Return the decimal mark and the values of cells that are all plain numbers or gaps; otherwise None."""
    # An empty cell begins with the zero byte of its padding.
    is_number = view_bytes(cells)[:, 0] > 0
    if (parsed := _parse_numbers(cells[is_number])) is None:
        # Gaps may also be written as `NA` or `?`, so try again with only the cells that have a digit.
        is_number = np.asarray(IS_DIGIT[view_bytes(cells)].any(1))
        if not all(map(is_gap, set(cells[~is_number].tolist()))):
            return None
        if (parsed := _parse_numbers(cells[is_number])) is None:
            return None
    # Gaps stay NaN.
    values = np.full(len(cells), np.nan)
    content, values[is_number] = parsed
    return content, values


def _parse_numbers(cells: Array) -> tuple[Content, Array] | None:
    """Return the decimal mark and the values of cells that are all plain numbers; otherwise None."""
    if not len(cells):
        return "unmarked", np.empty(0)
    # Write all cells as one line with semicolons, which `np.loadtxt` parses in a single call.
    padded = view_bytes(cells.astype(f"S{cells.itemsize + 1}"))
    padded[:, -1] = ord(";")
    # The zeros of the padding become spaces, which the parser skips.
    padded += (padded == 0) * np.uint8(SPACE)
    line = padded.tobytes()[:-1]
    has_comma = b"," in line
    has_point = b"." in line
    # With both marks, one may separate thousands. That, and control characters, are left to the general parser.
    if (has_comma and has_point) or padded.min() < SPACE:
        return None
    try:
        values = np.loadtxt([line.replace(b",", b".").decode("ascii")], delimiter=";", comments=None, ndmin=1)
    except ValueError:
        return None
    # A semicolon inside a cell gives too many values.
    if len(values) != len(cells) or np.isinf(values).any():
        return None
    if has_comma:
        return ",", values
    return "." if has_point else "unmarked", values


def _are_codes(cells: Array) -> bool:
    """Return whether each cell is empty, or has both a digit and a character that no number has.

    Any `#` makes the result false, because a spreadsheet's error such as `#DIV/0!` looks like a code but is a gap.
    """
    data = view_bytes(cells)
    is_code = IS_DIGIT.take(data).any(1) & IS_TEXT.take(data).any(1)
    return bool((is_code | (data[:, 0] == 0)).all() and not (data == ord("#")).any())
