"""Split lines of text into columns, and parse their numbers, with pyarrow.

The cells are those that the module `csv` finds. Where the two could differ, `split_text` leaves the lines to `csv`, as
devices and sites do with all lines, because they lack pyarrow. Import this module only where it is installed.
"""

import csv
import re
from typing import Any, Final

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc
from pyarrow.csv import ConvertOptions, ParseOptions, ReadOptions, read_csv

from edgetrain.common.array_types import Array
from edgetrain.inputs.tables.blocks import SPACE, Block, can_pad, view_bytes
from edgetrain.inputs.tables.quotes import split_cells

#: The spaces that `csv` skips if spaces separate the cells: at the beginning of a line, and all but one of several.
SURPLUS_SPACES: Final = re.compile(rb"(?m)^ +| +(?= )")
#: Text with a quote that is not one of a pair around a cell without spaces.
QUOTED_SPACE: Final = re.compile(rb'\A(?:[^"]++|"[^" ]*+")*+"')
FIRST_LINE: Final = re.compile(r"[^\n]+")


def split_text(text: str, separator: str, first_line: int) -> Block | None:
    """Return whole lines as a block, without the empty ones.

    Args:
        text: complete lines.
        separator: the character between cells.
        first_line: the number of the first of these lines in the file.

    Returns:
        None if the lines differ in width, or if a quote goes on in the next line.
    """
    # A NUL would be lost in the padding of byte strings, and pyarrow drops a byte order mark.
    if "\0" in text or text.lstrip(" ").startswith("\ufeff") or not separator.isascii() or separator == '"':
        return None
    if "\r" in text:
        text = text.replace("\r\n", "\n").replace("\r", "\n")
    if (first := FIRST_LINE.search(text)) is None or len(first[0]) >= csv.field_size_limit():
        return None
    body = (text if text.endswith("\n") else f"{text}\n").encode()
    ends = np.flatnonzero(np.frombuffer(body, np.uint8) == ord("\n"))
    lines = first_line + np.flatnonzero(np.diff(ends, prepend=-1) > 1)
    has_quotes = b'"' in body
    if separator == " " and (b"  " in body or b"\n " in body or body.startswith(b" ")):
        if has_quotes and QUOTED_SPACE.search(body):
            return None
        body = SURPLUS_SPACES.sub(b"", body)

    names = [*map(str, range(len(next(split_cells([first[0]], separator)))))]
    try:
        table = read_csv(
            pa.py_buffer(body),
            ReadOptions(use_threads=False, block_size=len(body) + 1, column_names=names),
            ParseOptions(delimiter=separator),
            ConvertOptions(check_utf8=False, column_types=dict.fromkeys(names, pa.string())),
        )
    except pa.ArrowInvalid:
        return None
    # A quote that goes on joins lines, or puts the last line's end into its cell.
    if len(table) != len(lines) or table.columns[-1][-1].as_py().endswith("\n"):
        return None
    columns = [_convert_cells(column.combine_chunks(), has_quotes=has_quotes) for column in table.columns]
    regular = [column for column in columns if column is not None]
    return Block(lines, regular) if len(regular) == len(columns) else None


def _convert_cells(cells: Any, *, has_quotes: bool) -> Array | None:
    """Return a column as a block has it, or None if `csv` may read its cells differently."""
    lengths = pc.binary_length(cells)
    longest = pc.max(lengths).as_py()
    # `csv` refuses such a cell, and so has to report it.
    if longest >= csv.field_size_limit():
        return None
    if can_pad(longest, cells.nbytes / len(cells)):
        width = max(longest, 1)
        converted = np.frombuffer(pc.ascii_rpad(cells, width, "\0").buffers()[2], f"S{width}", len(cells)).copy()
        is_indented = (view_bytes(converted)[:, 0] == SPACE).any()
    else:
        converted = np.array(cells.to_pylist(), "T")
        is_indented = np.strings.startswith(converted, " ").any()
    if not is_indented:
        return converted
    # `csv` skips the spaces before a cell or its quote, but not those within the quotes.
    return None if has_quotes else _convert_cells(pc.ascii_ltrim(cells, " "), has_quotes=False)


def parse_floats(cells: Array) -> Array:
    """Return byte strings as float64, five times as fast as `astype`. Raises `ValueError` if one is no number."""
    offsets = np.arange(0, cells.nbytes + 1, cells.itemsize, np.int64)
    padded = pa.LargeStringArray.from_buffers(len(cells), pa.py_buffer(offsets), pa.py_buffer(view_bytes(cells)))
    values = pc.ascii_rtrim(padded, "\0 ").cast(pa.float64())
    return np.frombuffer(values.buffers()[1], np.float64, len(cells)).copy()
