"""Read rows of cells from text with separators, workbooks and Parquet files.

A file's first bytes decide its format, and not its name. `read_sheets` returns every candidate for the table as a
`Sheet`: each sheet of a workbook, or the same text once for each separator that it may have. `headers.py` then chooses
one of them.

A `Row` is a line's or row's number and its cells. `Rows` are consecutive ones: a list, or a *block*, which has regular
lines as one array for each column. A *code page* is a legacy encoding with one byte for most characters. `recall` can
remember a result for a file until the file changes; its second argument has all else on which the result depends.
"""

import csv
import io
import re
from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import dataclass
from functools import partial
from importlib.util import find_spec
from itertools import chain, islice
from pathlib import Path
from typing import BinaryIO, Final

from edgetrain import limits
from edgetrain.common.installation import install_command
from edgetrain.common.phases import track
from edgetrain.common.text.code_pages import TextEncoding, find_encoding
from edgetrain.common.text.decoding import choose_encoding
from edgetrain.common.text.folders import refuse_pipe
from edgetrain.errors import DataFileInvalid, ExtraMissing

# The form `X as X` re-exports these two names for the users of this module.
from edgetrain.inputs.tables.blocks import Row as Row
from edgetrain.inputs.tables.blocks import Rows as Rows
from edgetrain.inputs.tables.blocks import split_text
from edgetrain.inputs.tables.line_limits import PART_BYTES, TooWide, check_line_lengths, check_line_widths, read_parts
from edgetrain.inputs.tables.parquet import read_parquet_pieces, read_parquet_rows
from edgetrain.inputs.tables.parsed_files import recall
from edgetrain.inputs.tables.quotes import split_rows

SEPARATORS: Final = ",;\t| "
#: Excel's own first line, which names the separator.
SEPARATOR_LINE: Final = re.compile(r'"?sep=(.)"?[;,\t|]*\r?\n?', re.IGNORECASE)
#: Matches text whose second line begins with a quote.
QUOTES_FIRST: Final = re.compile(r'[^\r\n]*[\r\n]+"')
#: The first bytes of a ZIP file (.xlsx, .ods), and of an older .xls.
WORKBOOKS: Final = (b"PK\x03\x04", b"\xd0\xcf\x11\xe0")
PARQUET: Final = b"PAR1"
#: The characters at the beginning of a text that show its separators.
HEAD_CHARACTERS: Final = 2**20
#: Control characters. A file is binary if they are more than `BINARY_SHARE` of its first `BINARY_LINES` lines.
CONTROL: Final = re.compile(r"[\x00-\x08\x0e-\x1a]")
BINARY_SHARE: Final = 0.02
BINARY_LINES: Final = 100
#: A file is read in pieces of about this size. Python is faster than NumPy for fewer lines than `MIN_BLOCK_LINES`.
PIECE_CHARACTERS: Final = 2**22
MIN_BLOCK_LINES: Final = 256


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
    with _open_bytes(path, body) as opened:
        beginning = opened.read(PART_BYTES)
    signature = beginning[: len(PARQUET)]
    if body is not None and signature in (*WORKBOOKS, PARQUET):
        raise DataFileInvalid(f"{path} is a workbook or a Parquet file: expected CSV")
    if signature in WORKBOOKS:
        _require_reader(path, "python_calamine")
        return _workbook(path)
    if signature == PARQUET:
        _require_reader(path, "pyarrow")
        pieces = partial(read_parquet_pieces, path, min_rows=MIN_BLOCK_LINES, piece_bytes=PIECE_CHARACTERS)
        return [Sheet(path.name, partial(read_parquet_rows, path), pieces=pieces)]
    if not is_typed:
        _refuse_binary(path, beginning, encoding)
    longest_line = _check_line_lengths(path, body)
    text_encoding = _find_encoding(path, body, encoding, known)
    text = _Text(path, body, text_encoding, max_columns or limits.MAX_TABLE_COLUMNS)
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


def _refuse_binary(path: Path, beginning: bytes, encoding: str | None) -> None:
    """Raise `NoTable` if a file's first bytes are not text. Searching all of it for a code page would take long."""
    # `mark` is the length of the byte order mark.
    name, mark = choose_encoding(beginning, str(path), encoding)
    text = beginning[mark:].decode(name, "replace")
    if named := SEPARATOR_LINE.match(text):  # a separator may be a control character
        text = text.replace(named[1], "")
    # Only the first lines count. A power loss can leave zero bytes after the rows, and such a file is still a table.
    text = "".join(islice(io.StringIO(text, newline=None), BINARY_LINES))
    if len(CONTROL.findall(text)) > BINARY_SHARE * len(text):
        raise NoTable(f"{path} is not a table: expected text, a workbook or Parquet")


def _check_line_lengths(path: Path, body: bytes | None) -> int:
    """Return a length that no line exceeds. Raises `DataFileInvalid` if a line is too long."""

    def check() -> int:
        with _open_bytes(path, body) as opened:
            return check_line_lengths(read_parts(opened), str(path))

    if body is not None:
        return check()
    return recall(path, "the longest line", lambda _: check())


def _find_encoding(path: Path, body: bytes | None, encoding: str | None, known: Collection[str]) -> TextEncoding:
    def find() -> TextEncoding:
        with _open_bytes(path, body) as opened:
            return find_encoding(opened, str(path), encoding, known)

    if body is not None:
        return find()
    # Only words beyond ASCII can show a code page, so the others must not prevent reusing the answer.
    telling = frozenset(word for word in known if not word.isascii())
    return recall(path, (encoding, telling), lambda _: find())


def _open_bytes(path: Path, body: bytes | None) -> BinaryIO:
    return path.open("rb") if body is None else io.BytesIO(body)


def is_text(path: Path) -> bool:
    """Return whether a file is neither a workbook nor a Parquet file."""
    with path.open("rb") as opened:
        return opened.read(len(PARQUET)) not in (*WORKBOOKS, PARQUET)


def is_parquet(path: Path) -> bool:
    """Return whether a file begins as a Parquet file does."""
    with path.open("rb") as opened:
        return opened.read(len(PARQUET)) == PARQUET


@dataclass(frozen=True)
class _Text:
    """The text in a file, or in `body`."""

    path: Path
    body: bytes | None
    encoding: TextEncoding
    max_columns: int

    def open(self) -> "io.TextIOWrapper[BinaryIO]":
        """Open it. Its lines keep their ends, of any kind."""
        file = _open_bytes(self.path, self.body)
        file.seek(self.encoding.mark)
        return io.TextIOWrapper(file, self.encoding.name, "replace", newline="")

    def read_rows(self, separator: str) -> Iterator[Row]:
        """Yield all rows."""
        with self.open() as lines:
            yield from self._split_rows(lines, separator, 0)

    def read_pieces(self, separator: str, begin: int) -> Iterator[Rows]:
        """Yield the rows after line `begin`, as blocks where they are regular."""
        size = self.path.stat().st_size if self.body is None else len(self.body)
        with self.open() as file:
            # Consume the lines up to `begin`. A quote may continue the last of these rows beyond it, and the caller
            # then needs them.
            lines_read = 0
            if first := self._split_piece("".join(islice(file, begin)), file, separator, lines_read):
                lines_read = first[-1][0]
            if lines_read > begin:  # the first row has several lines
                yield first
            # Each text is completed to the end of its last line.
            texts = iter(lambda: file.read(PIECE_CHARACTERS) + file.readline(), "")
            for text in track(f"Reading {self.path.name}", texts, size, file.buffer.tell):
                lines = _count_line_ends(text)
                block = split_text(text, separator, lines_read + 1) if lines >= MIN_BLOCK_LINES else None
                if block is not None and len(block.columns) <= self.max_columns:
                    lines_read += lines
                    yield block
                else:
                    rows = self._split_piece(text, file, separator, lines_read)
                    lines_read = rows[-1][0]
                    yield rows

    def _split_piece(self, text: str, rest: Iterable[str], separator: str, lines_before: int) -> list[Row]:
        """Return the rows that begin in whole lines of text. The last one may go on in the `rest`."""
        lines = [*io.StringIO(text, newline="")]
        return [*self._split_rows(chain(lines, rest), separator, lines_before, len(lines))]

    def _split_rows(
        self, lines: Iterable[str], separator: str, lines_before: int, last_line: int | None = None
    ) -> Iterator[Row]:
        """Yield each row with the file's number of its last line. `lines_before` lines precede these `lines`.

        `last_line` counts within `lines`, and the row that includes this line is the last one.
        """
        line = lines_before
        try:
            for number, cells in split_rows(lines, separator, last_line):
                line = lines_before + number
                # The check in `read_sheets` misses rows that span several lines, and cells that spaces separate.
                if len(cells) > self.max_columns:
                    raise TooWide(f"{self.path}, line {line}", len(cells), self.max_columns)
                yield line, cells
        except csv.Error as error:
            raise DataFileInvalid(
                f"{self.path}, line {line + 1}: {error}: a quote may not be closed, or a text is too long for CSV"
            ) from error


def _count_line_ends(text: str) -> int:
    count = text.count("\n")
    if "\r" in text:
        count += text.count("\r") - text.count("\r\n")
    return count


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
