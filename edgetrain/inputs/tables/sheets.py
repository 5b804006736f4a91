"""Read rows of cells from text with separators, workbooks and Parquet files.

A file's first bytes decide its format, and not its name. `read_sheets` returns every candidate for the table as a
`Sheet`: each sheet of a workbook, or the same text once for each separator that it may have. `headers.py` then chooses
one of them.

A `Row` is a line's or row's number and its cells. `Rows` are consecutive ones: a list, or a *block*, which has regular
lines as one array for each column. A *code page* is a legacy encoding with one byte for most characters. `recall` can
remember a result for a file until the file changes; its second argument has all else on which the result depends.
"""

import re
from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass
from functools import partial
from importlib.util import find_spec
from pathlib import Path
from typing import Final

from edgetrain import limits
from edgetrain.common.installation import install_command
from edgetrain.common.text.folders import refuse_pipe
from edgetrain.errors import DataFileInvalid, ExtraMissing

# The form `X as X` re-exports these two names for the users of this module.
from edgetrain.inputs.tables.blocks import Row as Row
from edgetrain.inputs.tables.blocks import Rows as Rows
from edgetrain.inputs.tables.file_bytes import open_bytes
from edgetrain.inputs.tables.line_limits import PART_BYTES, check_line_lengths, check_line_widths, read_parts
from edgetrain.inputs.tables.parquet import open_parquet
from edgetrain.inputs.tables.parsed_files import recall
from edgetrain.inputs.tables.text_encoding import SEPARATOR_LINE, find_table_encoding, is_binary
from edgetrain.inputs.tables.text_rows import TextFile

SEPARATORS: Final = ",;\t| "
#: Matches text whose second line begins with a quote.
QUOTES_FIRST: Final = re.compile(r'[^\r\n]*[\r\n]+"')
#: The first bytes of a ZIP file (.xlsx, .ods), and of an older .xls.
WORKBOOKS: Final = (b"PK\x03\x04", b"\xd0\xcf\x11\xe0")
PARQUET: Final = b"PAR1"
#: The characters at the beginning of a text that show its separators.
HEAD_CHARACTERS: Final = 2**20


class NoTable(DataFileInvalid):
    """A file has no rows of several columns."""


@dataclass(frozen=True)
class Sheet:
    """Numbered rows, which can be read more than once."""

    #: The sheet's name in its workbook.
    name: str
    rows: Callable[[], Iterator[Row]]
    #: The separator of text. If it is a comma, commas in numbers are rarely decimal marks.
    separator: str = ""
    #: A remark about doubts, for the end of error messages.
    doubt: str = ""
    #: The word for its numbered rows in programs that show them.
    unit: str = "row"
    #: Whether the second line begins with a quote, as R's row names do.
    quotes_first: bool = False
    #: The name of the text's encoding; empty for a workbook or a Parquet file.
    encoding: str = ""
    #: Takes a line's number, and yields the later rows in pieces of bounded size. A workbook has None, because its rows
    #: are in memory anyway.
    pieces: Callable[[int], Iterator[Rows]] | None = None


def read_sheets(
    path: Path,
    encoding: str | None,
    known: Collection[str],
    body: bytes | None = None,
    *,
    max_columns: int | None = None,
    is_typed: bool = False,
) -> list[Sheet]:
    """Return a file's sheets. Text gives one sheet for each possible separator.

    `known` are words that the text must contain; they identify its code page.
    With `body`, which has to be text, `path` is only a name.
    A file that `is_typed` was written by Edgetrain (`typed_csv.py`), and so is known to be text, whichever characters
    its cells have.

    Raises:
        TooWide: text has more than `max_columns`, or than any table may have.
        NoTable: the file is binary.
        DataFileInvalid: the file is damaged, or has a line that is too long.
    """
    if body is None:
        refuse_pipe(path)
    with open_bytes(path, body) as opened:
        beginning = opened.read(PART_BYTES)
    signature = beginning[: len(PARQUET)]
    if body is not None and signature in (*WORKBOOKS, PARQUET):
        raise DataFileInvalid(f"{path} is a workbook or a Parquet file: expected CSV")
    if signature in WORKBOOKS:
        _require_reader(path, "python_calamine")
        return _workbook(path)
    if signature == PARQUET:
        _require_reader(path, "pyarrow")
        rows = open_parquet(path)
        return [Sheet(path.name, partial(rows.read_rows, known), pieces=partial(rows.read_pieces, known))]
    if not is_typed and is_binary(path, beginning, encoding):
        raise NoTable(f"{path} is not a table: expected text, a workbook or Parquet")
    longest_line = _check_line_lengths(path, body)
    text_encoding = find_table_encoding(path, body, encoding, known)
    text = TextFile(path, body, text_encoding, max_columns or limits.MAX_TABLE_COLUMNS)
    # Only a line with that many characters can have too many columns, so most files are spared this pass.
    if longest_line >= text.max_columns:
        with text.open() as lines:
            # Spaces also occur within cells.
            check_line_widths(lines, str(path), SEPARATORS.strip(" "), text.max_columns)
    with text.open() as lines:
        head = lines.read(HEAD_CHARACTERS)
    named = SEPARATOR_LINE.match(head)
    # The candidates, without repetitions: the separator that the file names, always the comma, and all others that
    # occur.
    separators = dict.fromkeys(
        [*(named.groups() if named else ()), ",", *(separator for separator in SEPARATORS if separator in head)]
    )
    return [
        Sheet(
            path.name,
            partial(text.read_rows, separator),
            separator,
            text_encoding.doubt,
            "line",
            QUOTES_FIRST.match(head) is not None,
            text_encoding.name,
            partial(text.read_pieces, separator),
        )
        for separator in separators
    ]


def _require_reader(path: Path, module: str) -> None:
    """Raise `ExtraMissing` if the module that reads a file is not installed."""
    if find_spec(module) is None:
        raise ExtraMissing(
            f"reading {path} needs {module}, which is not installed: {install_command()}, or save it as CSV"
        )


def _check_line_lengths(path: Path, body: bytes | None) -> int:
    """Return a length that no line exceeds. Raises `DataFileInvalid` if a line is too long."""

    def check() -> int:
        with open_bytes(path, body) as opened:
            return check_line_lengths(read_parts(opened), str(path))

    if body is not None:
        return check()
    return recall(path, "the longest line", lambda _: check())


def is_text(path: Path) -> bool:
    """Return whether a file is neither a workbook nor a Parquet file."""
    with path.open("rb") as opened:
        return opened.read(len(PARQUET)) not in (*WORKBOOKS, PARQUET)


def is_parquet(path: Path) -> bool:
    """Return whether a file begins as a Parquet file does."""
    with path.open("rb") as opened:
        return opened.read(len(PARQUET)) == PARQUET


def _workbook(path: Path) -> list[Sheet]:
    """Read all sheets of a workbook into memory. Its reader is optional, and so is imported only here."""
    from python_calamine import CalamineError, load_workbook

    try:
        book = load_workbook(path)
        # Leading empty rows are kept, so that the rows' numbers are those that a spreadsheet shows.
        read = (book.get_sheet_by_name(name, load_merged_cells=False) for name in book.sheet_names)
        sheets = [(sheet.name, sheet.to_python(skip_empty_area=False)) for sheet in read]
    except CalamineError as error:
        raise DataFileInvalid(f"{path} is not a valid workbook ({error}): expected one that Excel can open") from error
    return [
        # The default argument binds each sheet's own rows to its function.
        Sheet(name, lambda rows=rows: enumerate(rows, 1))  # type: ignore[misc]
        for name, rows in sheets
    ]
