"""Read rows of cells from text with separators, workbooks and Parquet files. The first bytes decide, not the file's name."""

import csv
import io
import re
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from edgetrain.common.installation import install_command
from edgetrain.common.text.code_pages import decode_known
from edgetrain.common.text.numbers import Cell
from edgetrain.errors import DataFileInvalid, ExtraMissing

if TYPE_CHECKING:
    from _csv import Reader

    from pyarrow.parquet import ParquetFile

SEPARATORS: Final = ",;\t| "
#: Excel's own first line, which names the separator.
SEPARATOR_LINE: Final = re.compile(r'"?sep=(.)"?[;,\t|]*\r?\n?', re.IGNORECASE)
QUOTES_FIRST: Final = re.compile(r'[^\r\n]*[\r\n]+"')
WORKBOOKS: Final = (b"PK\x03\x04", b"\xd0\xcf\x11\xe0")
PARQUET: Final = b"PAR1"
#: Fewest characters that are split into lines at a time.
PART: Final = 1 << 16
#: Rows that are read from a Parquet file at a time.
PARQUET_ROWS: Final = 1_000

Row = tuple[int, Sequence[Cell]]


class TooWide(DataFileInvalid):
    """A row has more cells than a request may have."""

    def __init__(self, where: str, cells: int, max_columns: int) -> None:
        super().__init__(
            f"{where} has {cells:,} columns: expected at most {max_columns:,}; send only those of the task"
        )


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


def read_sheets(
    path: Path,
    encoding: str | None,
    known: Collection[str],
    body: bytes | None = None,
    *,
    max_columns: int | None = None,
) -> list[Sheet]:
    """Return a file's sheets. Text gives one sheet for each possible separator.

    `known` are words that the text must contain; they identify its code page. With `body`, which has to be text, `path` is only a name.

    Raises:
        TooWide: text has more than `max_columns`.
        DataFileInvalid: the file is damaged, or is not a table.
    """
    with path.open("rb") if body is None else io.BytesIO(body) as opened:
        beginning = opened.read(4)
    if body is not None and beginning in (*WORKBOOKS, PARQUET):
        raise DataFileInvalid(f"{path} is a workbook or a Parquet file: expected CSV")
    reader = "python_calamine" if beginning in WORKBOOKS else "pyarrow" if beginning == PARQUET else "csv"
    if find_spec(reader) is None:
        raise ExtraMissing(
            f"reading {path} needs {reader}, which is not installed: {install_command()}, or save it as CSV"
        )
    if beginning in WORKBOOKS:
        return _workbook(path)
    if beginning == PARQUET:
        return [Sheet(path.name, lambda: _parquet_rows(path))]
    text, doubt = decode_known(path.read_bytes() if body is None else body, str(path), encoding, known)
    if max_columns is not None:
        _check_width(path, text, max_columns)
    named = SEPARATOR_LINE.match(text)
    separators = dict.fromkeys([*(named.groups() if named else ()), ",", *(one for one in SEPARATORS if one in text)])
    return [
        Sheet(
            path.name,
            make_text_rows(path, lambda: _lines(text), one, max_columns),
            one,
            doubt,
            "line",
            QUOTES_FIRST.match(text) is not None,
        )
        for one in separators
    ]


def is_text(path: Path) -> bool:
    """Return whether a file is neither a workbook nor a Parquet file."""
    with path.open("rb") as opened:
        return opened.read(len(PARQUET)) not in (*WORKBOOKS, PARQUET)


def split_cells(lines: Iterable[str], separator: str) -> "Reader":
    """Return a reader of the cells in lines of text, which have their line ends."""
    return csv.reader(lines, delimiter=separator, skipinitialspace=True)


def _check_width(path: Path, text: str, max_columns: int) -> None:
    """Refuse a line with too many separators outside quotes, before any cell is read."""
    for number, line in enumerate(_lines(text), 1):
        if len(line) < max_columns:
            continue
        unquoted = re.sub(r'"[^"]*"', "", line)
        if (count := max(map(unquoted.count, SEPARATORS.strip(" ")))) >= max_columns:
            raise TooWide(f"{path}, line {number}", count + 1, max_columns)


def make_text_rows(
    path: Path, read_lines: Callable[[], Iterable[str]], separator: str, max_columns: int | None = None
) -> Callable[[], Iterator[Row]]:
    """Return a function that yields the numbered rows of a text, from its lines with their ends."""

    def rows() -> Iterator[Row]:
        lines = split_cells(read_lines(), separator)
        try:
            for cells in lines:
                if max_columns is not None and len(cells) > max_columns:  # over several lines, or between spaces
                    raise TooWide(f"{path}, line {lines.line_num}", len(cells), max_columns)
                yield lines.line_num, cells
        except csv.Error as error:
            raise DataFileInvalid(
                f"{path}, line {lines.line_num}: {error}: an earlier quote may not be closed, or a text is too long for CSV"
            ) from error

    return rows


def _lines(text: str) -> Iterator[str]:
    """Yield lines with any kind of line end. (A `StringIO` with all of a large text would take four times its memory.)"""
    begin = 0
    while begin < len(text):
        end = text.find("\n", begin + PART) + 1 or len(text)
        yield from io.StringIO(text[begin:end], newline="")
        begin = end


def _workbook(path: Path) -> list[Sheet]:
    from python_calamine import CalamineError, load_workbook

    try:
        book = load_workbook(path)
        sheets = [(name, book.get_sheet_by_name(name).to_python(skip_empty_area=False)) for name in book.sheet_names]
    except CalamineError as error:
        raise DataFileInvalid(f"{path} is not a valid workbook ({error}): expected one that Excel can open") from error
    return [
        Sheet(name, lambda rows=rows: enumerate(rows, 1))  # type: ignore[misc]
        for name, rows in sheets
    ]


def _parquet_rows(path: Path) -> Iterator[Row]:
    from pyarrow import ArrowException

    file = _parquet(path)
    yield 0, [*file.schema_arrow.names]
    number = 0
    try:
        for batch in file.iter_batches(PARQUET_ROWS):
            for cells in zip(*(_convert_column(column) for column in batch.columns), strict=True):
                number += 1
                yield number, cells
    except (ArrowException, OSError) as error:
        raise DataFileInvalid(f"{path}, after row {number}: {error}: the file is damaged") from error


def _convert_column(column: Any) -> list[Cell]:
    """Return a column's values. Lists and records become text."""
    return [str(cell) if isinstance(cell, list | dict) else cell for cell in column.to_pylist()]


def _parquet(path: Path) -> "ParquetFile":
    from pyarrow import ArrowException
    from pyarrow.parquet import ParquetFile

    try:
        return ParquetFile(path)
    except (ArrowException, OSError) as error:
        raise DataFileInvalid(f"{path} is not a valid Parquet file: {error}") from error
