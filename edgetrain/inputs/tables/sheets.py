"""Read rows of cells from text with separators, JSON, workbooks and Parquet files.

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
from typing import TYPE_CHECKING, Final

from edgetrain import limits
from edgetrain.common.installation import install_command
from edgetrain.common.text.folders import refuse_pipe
from edgetrain.errors import DataFileInvalid, ExtraMissing

# The form `X as X` re-exports these two names for the users of this module.
from edgetrain.inputs.tables.blocks import Row as Row
from edgetrain.inputs.tables.blocks import Rows as Rows
from edgetrain.inputs.tables.endings import ENDINGS, JSON_ENDINGS, find_table_ending
from edgetrain.inputs.tables.file_bytes import Content, measure_longest_line, read_beginning, unpack
from edgetrain.inputs.tables.line_limits import JSON_LINES, JSON_LIST, PART_BYTES, check_line_widths, decode_beginning
from edgetrain.inputs.tables.parquet import open_parquet
from edgetrain.inputs.tables.parsed_files import recall
from edgetrain.inputs.tables.text_encoding import SEPARATOR_LINE, find_table_encoding, is_binary
from edgetrain.inputs.tables.text_rows import TextFile
from edgetrain.inputs.tables.workbooks import Worksheet, load_worksheets

if TYPE_CHECKING:
    from edgetrain.inputs.tables.json_rows import JsonRows

SEPARATORS: Final = ",;\t| "
#: Matches text whose second line begins with a quote.
QUOTES_FIRST: Final = re.compile(r'[^\r\n]*[\r\n]+"')
#: The beginning of a JSON object, perhaps in a list.
JSON_OBJECT: Final = re.compile(r'\s*(\[\s*)?\{\s*"')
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
    #: What the rows come from, if that is a workbook or JSON.
    worksheet: Worksheet | None = None
    json: "JsonRows | None" = None
    #: The text of a compressed file, which stays unpacked while the sheet holds it.
    content: Content | None = None

    @property
    def is_hidden(self) -> bool:
        """Whether it is a hidden sheet of a workbook."""
        return self.worksheet is not None and self.worksheet.is_hidden


def read_sheets(
    path: Path,
    encoding: str | None,
    known: Collection[str],
    body: bytes | None = None,
    *,
    max_columns: int | None = None,
    is_typed: bool = False,
    sheet: str | None = None,
) -> list[Sheet]:
    """Return a file's sheets. Text gives one sheet for each possible separator.

    `known` are words that the text must contain; they identify its code page.
    With `body`, which has to be text, `path` is only a name.
    A file that `is_typed` was written by Edgetrain (`typed_csv.py`), and so is known to be text, whichever characters
    its cells have.
    `sheet` chooses one of a workbook.

    Raises:
        TooWide: text has more than `max_columns`, or than any table may have.
        NoTable: the file is binary.
        DataFileInvalid: the file is damaged, or has a line that is too long.
    """
    if body is None:
        refuse_pipe(path)
    beginning = read_beginning(path) if body is None else body[:PART_BYTES]
    signature = beginning[: len(PARQUET)]
    if body is not None and signature in (*WORKBOOKS, PARQUET):
        raise DataFileInvalid(f"{path} is a workbook or a Parquet file: expected CSV")
    if signature in WORKBOOKS:
        _require_reader(path, "python_calamine")
        worksheets = load_worksheets(path, sheet)
        return [Sheet(one.name, partial(enumerate, one.rows, 1), worksheet=one) for one in worksheets]
    if signature == PARQUET and not is_parquet(path):
        raise DataFileInvalid(f"{path} is a Parquet file that was compressed again: unpack it first")
    if signature == PARQUET:
        _require_reader(path, "pyarrow")
        rows = open_parquet(path)
        return [Sheet(path.name, partial(rows.read_rows, known), pieces=partial(rows.read_pieces, known))]
    if not is_typed and is_binary(beginning, encoding):
        raise NoTable(f"{path} is not a table: expected text, a workbook or Parquet")
    content = unpack(path) if body is None else None
    longest_line = measure_longest_line(path, body)
    text_encoding = find_table_encoding(path, body, encoding, known)
    text = TextFile(path, body, text_encoding, max_columns or limits.MAX_TABLE_COLUMNS)
    if body is None and not is_typed and _is_json(path, start := decode_beginning(beginning)):
        return [_read_json(text, start)]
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
            content=content,
        )
        for separator in separators
    ]


def _require_reader(path: Path, module: str) -> None:
    """Raise `ExtraMissing` if the module that reads a file is not installed."""
    if find_spec(module) is None:
        raise ExtraMissing(
            f"reading {path} needs {module}, which is not installed: {install_command()}, or save it as CSV"
        )


def is_text(path: Path) -> bool:
    """Return whether a file is neither a workbook nor a Parquet file. Raises as `read_beginning` does."""
    return read_beginning(path, len(PARQUET)) not in (*WORKBOOKS, PARQUET)


def is_parquet(path: Path) -> bool:
    """Return whether a file begins as a Parquet file does."""
    with path.open("rb") as opened:
        return opened.read(len(PARQUET)) == PARQUET


def _is_json(path: Path, beginning: str) -> bool:
    """Return whether a text is JSON. Athena's compressed files have no ending that would show it."""
    ending = find_table_ending(path)
    if ending in JSON_ENDINGS or JSON_LINES.match(beginning):
        return True
    return ending not in ENDINGS and JSON_OBJECT.match(beginning) is not None


def _read_json(text: TextFile, beginning: str) -> Sheet:
    from edgetrain.inputs.tables.json_rows import parse_json_rows

    parse = partial(parse_json_rows, text, is_list=JSON_LIST.match(beginning) is not None)
    return make_json_sheet(text.path, recall(text.path, ("its JSON", text.encoding.name), parse), text.encoding.name)


def make_json_sheet(path: Path, rows: "JsonRows", encoding: str) -> Sheet:
    """Return the rows of a JSON file as a sheet."""
    return Sheet(path.name, rows.read_rows, unit=rows.unit, encoding=encoding, pieces=rows.read_blocks, json=rows)
