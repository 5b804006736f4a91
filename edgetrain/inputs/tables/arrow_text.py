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
from edgetrain.inputs.tables.arrow_cells import convert_texts
from edgetrain.inputs.tables.blocks import SPACE, Block, Repeated, view_bytes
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
    if len(table.columns[0].chunk(0)) != len(lines) or table.columns[-1][-1].as_py().endswith("\n"):
        return None
    columns = list[Array | Repeated]()
    values = dict[int, Array]()
    for place, column in enumerate(table.columns):
        cells = convert_texts(column.chunk(0))
        different = cells.different if isinstance(cells, Repeated) else cells
        # `csv` refuses a long cell, and so has to report it.
        longest = different.itemsize if different.dtype.kind == "S" else np.strings.str_len(different).max()
        if longest >= csv.field_size_limit():
            return None
        if _is_indented(different):
            # `csv` skips the spaces before a cell or its quote, but not those within the quotes.
            if has_quotes:
                return None
            cells = convert_texts(pc.ascii_ltrim(column.chunk(0), " "))
        elif different is cells and (parsed := _parse_floats(column.chunk(0))) is not None:
            values[place] = parsed
        columns.append(cells)
    return Block(lines, columns, values)


def _is_indented(cells: Array) -> bool:
    if cells.dtype.kind == "S":
        return bool((view_bytes(cells)[:, 0] == SPACE).any())
    return bool(np.strings.startswith(cells, " ").any())


def _parse_floats(cells: Any) -> Array | None:
    """Return the values of strings that are all finite numbers with a decimal point or none; otherwise None."""
    try:
        cells[:1].cast(pa.float64())  # a failure takes as long as all cells do
        values = np.frombuffer(cells.cast(pa.float64()).buffers()[1], np.float64, len(cells)).copy()
    except pa.ArrowInvalid:
        return None
    return values if np.isfinite(values).all() else None
