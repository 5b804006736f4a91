"""Read a table's file of any length in pieces, in bounded memory."""

import io
from collections.abc import Iterator
from dataclasses import replace
from itertools import islice
from pathlib import Path
from typing import Final

from edgetrain.common.text.code_pages import CODE_PAGES, decode_known
from edgetrain.common.text.decoding import encoding_of
from edgetrain.inputs.tables.reading import Layout, Reading, build_table, find_layout, read_rows
from edgetrain.inputs.tables.renaming import apply_renames
from edgetrain.inputs.tables.sheets import is_text, make_text_rows
from edgetrain.inputs.tables.table import Table

#: The bytes that show a text's encoding, separator and header.
HEAD_BYTES: Final = 2**18
PIECE_CELLS: Final = 2**17


def read_pieces(path: Path, reading: Reading) -> Iterator[Table]:
    """Yield a file's rows as tables, of which some may be empty. Rows of totals stay. Raises as `read_table` does."""
    layout = _find_text_layout(path, reading) if is_text(path) else find_layout(path, reading)
    notes: list[tuple[str, str]] = []
    rows, size = read_rows(path, reading, layout, notes), PIECE_CELLS // len(layout.header.names) + 1
    while (piece := [*islice(rows, size)]) or notes:
        table = build_table(path, reading, layout, piece)
        table.notes.extend(notes)
        notes.clear()
        yield apply_renames(table, reading.rename_columns, reading.rename_values)


def _find_text_layout(path: Path, reading: Reading) -> Layout:
    """Find the table in the beginning of a text file. Its sheet reads the rows from the disk."""
    with path.open("rb") as file:
        head = file.read(HEAD_BYTES)
    detected, mark = encoding_of(head)
    if (end := max(head.rfind(ending.encode(detected)) for ending in "\r\n")) > 0:
        head = head[:end]
    layout = find_layout(path, reading, head)
    text, _ = decode_known(head, str(path), reading.encoding, {*reading.names, *reading.words})
    candidates = [detected] if mark else [reading.encoding or detected, *CODE_PAGES]
    encoding = next((one for one in candidates if head[mark:].decode(one, "replace") == text), detected)

    def read_lines() -> Iterator[str]:
        with path.open("rb") as file:
            file.seek(mark)
            # A later byte of another code page spoils only its own cell, which is refused if it is used.
            with io.TextIOWrapper(file, encoding, "replace", newline="") as lines:
                yield from lines

    return replace(layout, sheet=replace(layout.sheet, rows=make_text_rows(path, read_lines, layout.sheet.separator)))
