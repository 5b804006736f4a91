"""Read a table from any supported file: text with separators, JSON, a workbook, or Parquet. It may be compressed.

A row is left out only if the file's structure shows that it is not an example, and then the table's notes name it.
Parquet, JSON and typed CSV have a program's rows, among which no titles, units, remarks or totals are searched.

`read_table` takes these steps:

1. `find_layout` looks at the first rows for the sheet or the separator, the header, and rows of units.
2. `read_rows` yields the rest in pieces.
3. `join_pieces` drops remarks and empty rows (`select_rows`), and makes the columns of a `Table`.
4. The user's options are applied, and rows of totals are removed.

*Typed CSV* is a file in which a device has stored a program's rows, and which a tag in its name identifies
(`typed_csv.py`). A `Sheet` is a workbook's sheet, or a text split by one of its possible separators. Its `doubt` is a
remark about a guess, such as the encoding, for the end of error messages. A `Row` is a line's number and its cells. A
*piece* is either a list of rows, or a `Block`, which has an array for each column: of bytes (dtype "S"), of texts
("T"), of floats or of objects. A *gap* is a cell without a value.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import chain, islice, takewhile
from pathlib import Path
from typing import TYPE_CHECKING, Final, Self, cast

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.options import list_texts
from edgetrain.common.reading_options import ReadingOptions, check_choices
from edgetrain.common.spool import Spool
from edgetrain.common.text.decoding import describe_guess, is_unicode
from edgetrain.common.text.names import plain
from edgetrain.common.text.numbers import Mark
from edgetrain.common.text.option_words import option
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.answers import EVERY
from edgetrain.inputs.tables.blocks import SPACE, Block, encode_cells, view_bytes
from edgetrain.inputs.tables.cells import NO_NUMBER, is_gap, is_number, read_cell_text
from edgetrain.inputs.tables.headers import Header, choose_sheet, is_of_numbers, read_header, read_typed_header, recurs
from edgetrain.inputs.tables.merged_cells import fill_rows, join_header_rows
from edgetrain.inputs.tables.packed import Cells
from edgetrain.inputs.tables.packing import pack_columns
from edgetrain.inputs.tables.parsed_files import recall
from edgetrain.inputs.tables.quotes import JoinedCells
from edgetrain.inputs.tables.renaming import apply_renames
from edgetrain.inputs.tables.sheet_choice import choose_worksheet
from edgetrain.inputs.tables.sheets import Row, Rows, Sheet, is_parquet, make_json_sheet, read_sheets
from edgetrain.inputs.tables.table import Table, describe_rows
from edgetrain.inputs.tables.totals import Totals, without_totals
from edgetrain.inputs.tables.typed_csv import SEPARATOR_BY_MARK, TypedCsv, recognise_typed_csv

if TYPE_CHECKING:
    from edgetrain.inputs.tables.json_rows import JsonRows

#: The memory that a short cell takes in an array of text.
CELL_BYTES: Final = 16
#: Rows of units or descriptions that may be between the names and the first example.
DESCRIPTIONS: Final = 2
#: A unit in such a row.
UNIT: Final = re.compile(r"[^\s\d]\S{0,7}")
SEPARATORS: Final = re.compile(r"[;,\t|]")
STARTS_AS_NUMBER: Final = re.compile(r"\W*\d")
#: A number that ends before its first digit, or before that of its exponent.
UNFINISHED: Final = re.compile(r"[+-][.,]?|[+-]?\d[\d.,]*[eE][+-]?")
CUT_OFF: Final = "Skipped last lines that are cut off"
JOINED: Final = "Lines that quotes join into one row (if they are separate rows, remove the quotes)"
#: The words of the options -> their meaning.
DATE_ORDERS: Final[Mapping[str | None, bool]] = {"day-first": True, "month-first": False}
DECIMAL_MARKS: Final[Mapping[str | None, Mark]] = {"point": ".", "comma": ","}
#: The lines that a note is to name, by the remark about them. All but those of `JOINED` are left out of the table.
Skipped = dict[str, list[int]]


@dataclass(frozen=True)
class Reading:
    """How a file is read: what the user says about it, and what the task expects in it.

    `names` are expected names of columns, by which the header is found. `words` are other texts that the file should
    have, which show its code page.
    """

    names: Collection[str] = ()
    words: Collection[str] = ()
    # The user's options follow. None leaves the choice to the file's content. `header` says whether a row has the
    # names, and `totals` whether a last row that may be a total is skipped. `missing` are further texts that mean a
    # gap. `day_first` is the order in dates, and `decimal` the decimal mark.
    encoding: str | None = None
    header: bool | None = None
    totals: Totals | None = None
    missing: Collection[str] = ()
    day_first: bool | None = None
    decimal: Mark | None = None
    # New names of columns, by their old ones; and for a column, new values by their old ones (`renaming.py`).
    rename_columns: Mapping[str, str] = field(default_factory=dict)
    rename_values: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    #: The names of the task's columns of numbers if the file is read for a prediction, and otherwise None. In a
    #: prediction, no row is left out because of the other rows.
    measured: Collection[str] | None = None
    #: The names of the task's columns of free text.
    texts: Collection[str] = ()
    #: Whether the file is a log, whose last line may be cut off. The default is None, because any other value, even
    #: False, would become part of the ids of data sets and so change them.
    is_log: bool | None = None
    #: The user's choice among the sheets of a workbook.
    sheet: str | None = None
    #: The columns that are empty if the file lacks them, because other parts of its table have them.
    filled: tuple[str, ...] = ()

    @classmethod
    def from_options(cls, options: ReadingOptions) -> Self:
        """Return the meaning of the user's options, whether from a command, from Python or from a policy.

        An option that is not given has to become None or empty here. Any other value is part of a data set's id.

        Raises:
            UsageError: an option has a value that is not one of its choices.
        """
        check_choices(options)
        header = None  # a flag that is not typed is False, which leaves it to the file
        if options.no_header:
            header = False
        elif options.header:
            header = True
        return cls(
            encoding=options.encoding,
            header=header,
            totals=cast("Totals", str(options.totals)) if options.totals else None,
            missing=list_texts(options.missing),
            day_first=DATE_ORDERS.get(options.date_order),
            decimal=DECIMAL_MARKS.get(options.decimal_mark),
            sheet=options.sheet or None,
        )

    def apply(self, table: Table) -> Table:
        """Return the table with what the user says about its gaps, numbers and dates."""
        missing = {*table.missing, *(text.strip().lower() for text in self.missing)}
        decimal = self.decimal
        if table.is_typed_csv and decimal is not None and SEPARATOR_BY_MARK[decimal] != table.separator:
            # A typed file's separator shows its decimal mark, so the option must be for the folder's other files.
            decimal = None
        # `_read` caches the columns that were parsed as numbers, which the new options make invalid.
        return replace(table, missing=missing, decimal=decimal, day_first=self.day_first, _read={})

    def apply_to_typed_rows(self, table: Table) -> Table:
        """Return a program's rows with what the user says about their cells. Totals are left out only on request."""
        return without_totals(self.apply(table), self.totals or "keep")


@dataclass(frozen=True)
class Layout:
    """Where a file has its table.

    Attributes:
        sheet: the sheet, or the text with its separator.
        header: the names of the columns.
        begin: the last line before the rows.
        units: each column's unit, if a row below the names has them.
        notes: what was skipped before the rows, as pairs of a remark and its place.
        is_typed: whether a program has written the rows, so that each one with the header's width is an example.
    """

    sheet: Sheet
    header: Header
    begin: int
    units: tuple[str, ...]
    notes: tuple[tuple[str, str], ...]
    is_typed: bool = False


def read_table(path: Path, reading: Reading, body: bytes | None = None, *, max_columns: int | None = None) -> Table:
    """Read a file's table.

    Args:
        path: the file, or only a name for messages if there is a `body`.
        reading: the user's options, and what the task expects.
        body: the text of a request or a pipe.
        max_columns: a lower limit on the columns of text than the usual one.

    Raises:
        NoTable: it has none.
        TooWide: text has more than `max_columns`.
        DataFileInvalid: it is damaged, a row has another width, or it is ambiguous; the message names the remedy.
    """
    layout = find_layout(path, reading, body, max_columns=max_columns)

    def parse(spool: Spool) -> Table:
        skipped = Skipped()
        return join_pieces(path, reading, layout, read_rows(reading, layout, skipped), skipped, spool)

    # An import asks for the same file several times, so the parsed table is remembered by everything that has decided
    # how it is split. The copy below keeps later notes out of the remembered one.
    if body is None and reading.measured is None and (sheet := layout.sheet).pieces is not None:
        question = sheet.encoding, sheet.separator, sheet.doubt, layout.header, layout.begin, reading.is_log
        table = recall(path, (question, sheet.json and sheet.json.dates), parse)
    else:
        table = parse(Spool())
    table = reading.apply(replace(table, notes=[*table.notes]))
    if reading.sheet is not None and layout.sheet.worksheet is None:
        # This is not refused, because the option may be for the workbooks in the same folder.
        table.notes.append((f"{option('sheet')} applies only to workbooks", table.name))
    totals = reading.totals
    if table.is_typed_csv and totals == "skip":
        # This is only noted, and not refused, because a device's policy may need the option for the owner's
        # spreadsheets in the same folder.
        remark = f"{option('totals', 'skip')} does not apply to the rows that a device has stored"
        table.notes.append((remark, table.name))
        totals = "keep"
    # A program's rows have no totals, and a prediction drops no row because of the others.
    elif totals is None and (layout.is_typed or reading.measured is not None):
        totals = "keep"
    return apply_renames(without_totals(table, totals), reading.rename_columns, reading.rename_values)


def find_layout(path: Path, reading: Reading, body: bytes | None = None, *, max_columns: int | None = None) -> Layout:
    """Find the table in a file, by its first rows. Raises as `read_table` does."""
    # An old name that is a number stands for a column without a name, and so is not searched for in the header.
    names = (*reading.names, *(name for name in reading.rename_columns if not name.isdigit()))
    words = (*reading.words, *(old for changes in reading.rename_values.values() for old in changes))
    if body is None and (typed := recognise_typed_csv(path)) is not None:
        return _find_typed_csv_layout(path, typed, names)
    sheets = read_sheets(path, reading.encoding, {*names, *words}, body, max_columns=max_columns, sheet=reading.sheet)
    if sheets and (json := sheets[0].json) is not None:
        return _find_json_layout(path, json, sheets[0].encoding, reading, names)
    if body is None and is_parquet(path):
        return _make_typed_layout(path, sheets[0], names, has_names=reading.header is not False)
    if reading.texts and sheets and sheets[0].separator and _has_only_text(sheets[0], reading):
        # The file is one column of free text, whose spaces and semicolons separate nothing. So no other separator is
        # tried.
        sheets = sheets[:1]
    # `top` are the first rows of the chosen sheet, and `others` the names of the workbook's sheets that are skipped.
    others: list[str] = []
    if sheets and sheets[0].separator:
        sheet, top = choose_sheet(str(path), sheets, names)
    else:
        sheet, top, others = choose_worksheet(str(path), sheets, names, is_prediction=reading.measured is not None)
    header = read_header(str(path), sheet, top, names, has_names=reading.header)
    # Without a header, `header.line` is the last line before the rows, and so is one of those above the table.
    first_line = header.line + (not header.is_written)
    if (worksheet := sheet.worksheet) is not None and worksheet.merged:
        if header.is_written:
            header, first_line = join_header_rows(worksheet, header, names)
        sheet = replace(sheet, rows=partial(enumerate, fill_rows(worksheet, header), 1))
    if others:
        sheet = replace(sheet, doubt=f" (the sheet {sheet.name} is read; {option('sheet')} chooses another)")
    # `is_written` is False if the file has no header, in which case no row can describe the columns.
    below = [row for row in top if row[0] > header.line and header.is_written]
    described = _descriptions(below) if reading.measured is None else _units(below, header, reading)
    skipped = {
        "Skipped lines above the table": [line for line, _ in top if line < first_line],
        "Skipped lines that describe the columns": [line for line, _ in described],
    }
    for line, cells in top:
        if line <= header.line and isinstance(cells, JoinedCells):
            _report_joined_lines(path, line, cells, skipped)
    is_guessed = reading.encoding is None and sheet.encoding and not is_unicode(sheet.encoding)
    guess = [(describe_guess(sheet.encoding), path.name)] if is_guessed else []
    units = next((cells for _, cells in described if len(cells) == len(header.names)), ())
    return Layout(
        sheet,
        header,
        max([header.line, *(line for line, _ in described)]),
        tuple(text if UNIT.fullmatch(text) else "" for text in map(read_cell_text, units)),
        (*guess, *_notes(path, sheet, skipped), *(("Skipped sheets", f"{path.name}, {name}") for name in others)),
    )


def _find_typed_csv_layout(path: Path, typed: TypedCsv, known: Collection[str]) -> Layout:
    """Return the layout of a typed CSV file.

    Options for the encoding and the header describe only the folder's other files.
    """
    separators = typed.separators or (",",)
    sheets = [sheet for sheet in read_sheets(path, None, known, is_typed=True) if sheet.separator in separators]
    sheet = sheets[0] if len(sheets) == 1 else choose_sheet(str(path), sheets, known)[0]
    return _make_typed_layout(path, sheet, known, has_names=typed.has_names)


def _find_json_layout(path: Path, rows: "JsonRows", encoding: str, reading: Reading, known: Collection[str]) -> Layout:
    if reading.measured is not None:
        rows = rows.number_from_zero()
    # A log's clock is read by the rules for logs.
    elif not reading.is_log:
        rows = rows.with_dates(known)
    sheet = make_json_sheet(path, rows, encoding)
    layout = _make_typed_layout(path, sheet, known, has_names=reading.header is not False)
    remarks = (f"Skipped the column {name}, because {reason}" for name, reason in rows.left_out.items())
    return replace(layout, notes=tuple((remark, path.name) for remark in remarks))


def _make_typed_layout(path: Path, sheet: Sheet, known: Collection[str], *, has_names: bool) -> Layout:
    header = read_typed_header(str(path), sheet, known, has_names=has_names)
    return Layout(sheet, header, header.line, units=(), notes=(), is_typed=True)


def read_rows(reading: Reading, layout: Layout, skipped: Skipped) -> Iterator[Rows]:
    """Yield a file's rows in pieces. If a log's last line is cut off, it is added to `skipped` instead."""
    sheet = layout.sheet
    pieces = [[*sheet.rows()]] if sheet.pieces is None else sheet.pieces(layout.begin)
    if layout.is_typed or not (reading.is_log and sheet.separator):
        yield from pieces
        return
    # Each piece is held back until the next one comes, because only then is it known not to have the last line.
    held: Rows = []
    last: list[Row] = []
    for piece in pieces:
        rows = piece if isinstance(piece, Block) else [row for row in piece if row[1]]
        if len(rows):
            if len(held):
                yield held
            held = rows
            # The last two rows so far, which may be from different pieces.
            last = [*last, *_list_rows(rows[-2:])][-2:]
    if len(last) > 1 and last[0][0] > layout.begin and _is_cut_off(last[1], last[0], layout.header):
        skipped[CUT_OFF] = [last[1][0]]
        held = held[:-1]
    yield held


def _list_rows(rows: Rows) -> list[Row]:
    return rows.list_rows() if isinstance(rows, Block) else rows


def _is_cut_off(row: Row, before: Row, header: Header) -> bool:
    """Return whether a line lacks cells, or ends within a number, or within the word or the date above it."""
    texts = [*map(read_cell_text, row[1])]
    above = read_cell_text(before[1][-1])
    is_open = any("\n" in text or "\r" in text for text in texts)  # a quote has taken all further lines
    if is_open or not any(texts) or len(texts) > len(header.names) or _is_remark(texts, len(header.names), len(texts)):
        return False
    end = texts[-1]
    # The last cell is only the beginning of the text above it, as `2024-05` is of `2024-05-17`.
    is_part = end not in ("", above) and above.startswith(end) and not is_number(above)
    return any(header.names[len(texts) :]) or is_part or (is_number(above) and UNFINISHED.fullmatch(end) is not None)


def build_table(path: Path, reading: Reading, layout: Layout, rows: Iterable[Row]) -> Table:
    """Return these rows of a file as a table, or raise `DataFileInvalid` if one has another width."""
    return reading.apply(join_pieces(path, reading, layout, [[*rows]], Skipped(), Spool()))


def join_pieces(
    path: Path, reading: Reading, layout: Layout, pieces: Iterable[Rows], skipped: Skipped, spool: Spool
) -> Table:
    """Return pieces of a file as a table, to which `reading` is yet to be applied. Raises as `build_table` does."""
    sheet = layout.sheet
    header = layout.header
    width = len(header.names)
    selected = (_select_piece(path, reading, layout, piece, skipped) for piece in pieces)
    # Look ahead at two pieces: `second` is empty if the table has only one.
    first, *second = [*islice(selected, 2)] or [[]]
    columns: Sequence[Cells]
    # A small table becomes plain arrays. Any other is packed as bytes, which the `spool` moves to the disk once its
    # allowance of memory is used up.
    if isinstance(first, list) and not second and spool.reserve(CELL_BYTES * width * len(first)):
        lines = np.array([line for line, _ in first], np.int64)
        columns = [
            np.array([cells[place] for _, cells in first], "T" if sheet.separator else object) for place in range(width)
        ]
    else:
        blocks = (_make_block(piece, sheet) for piece in chain([first], second, selected) if len(piece))
        lines, columns = pack_columns(blocks, width, spool)
    # A text in JSON is read like a cell between commas, as in a request.
    separator = "," if sheet.json else sheet.separator
    return Table(
        str(path), path.name, header.names, columns, lines, sheet.unit, header.is_written, separator,
        units=layout.units, notes=[*layout.notes, *_notes(path, sheet, skipped)], doubt=sheet.doubt,
        is_typed_csv=layout.is_typed and bool(sheet.separator), left_out=sheet.json.left_out if sheet.json else {},
    )  # fmt: skip


def _make_block(rows: Rows, sheet: Sheet) -> Block:
    """Return a piece by column. The cells of a text file become arrays of text, and other cells keep their types."""
    if isinstance(rows, Block):
        return rows
    lines, cells = zip(*rows, strict=True)
    columns = zip(*cells, strict=True)
    return Block(np.array(lines), [encode_cells(one) if sheet.separator else np.array(one, object) for one in columns])


def _select_piece(path: Path, reading: Reading, layout: Layout, piece: Rows, skipped: Skipped) -> Rows:
    """Apply `select_rows` to a piece. Of a block, it sees only the rows that it might leave out."""
    if isinstance(piece, list) or len(piece.columns) != len(layout.header.names):
        return [*select_rows(path, reading, layout, _list_rows(piece), skipped)]
    if layout.is_typed:
        return piece
    is_doubtful = _find_doubtful_rows(piece, layout.header)
    if not is_doubtful.any():
        return piece
    kept = [line for line, _ in select_rows(path, reading, layout, piece[is_doubtful].list_rows(), skipped)]
    return piece[~is_doubtful | np.isin(piece.lines, kept)]


def _find_doubtful_rows(block: Block, header: Header) -> Array:
    """Return which rows may be empty, a remark, or the names again."""
    # Only the last named column is looked at first, as in `select_rows`. If all columns have names, an empty cell there
    # is an ordinary gap as long as two other cells are filled.
    last = max((place for place, name in enumerate(header.names) if name), default=0)
    cells = block.columns[last][:]
    name = header.names[last]
    is_doubtful = ~_find_filled(cells)
    if is_doubtful.any() and all(header.names):
        is_empty = cells == b"" if cells.dtype.kind == "S" else is_doubtful
        is_doubtful = is_empty & (np.sum([_find_filled(column[:]) for column in block.columns], 0) < 2)
    if cells.dtype.kind != "f":
        is_doubtful |= cells == (name.encode() if cells.dtype.kind == "S" else name)
    return is_doubtful


def _find_filled(cells: Array) -> Array:
    """Return which cells certainly have more than spaces."""
    if cells.dtype.kind == "S":
        return np.asarray(view_bytes(cells)[:, 0].view(np.int8) > SPACE)  # bytes beyond ASCII are negative
    if cells.dtype.kind == "f":
        return np.asarray(~np.isnan(cells))
    return np.array([bool(read_cell_text(cell)) for cell in cells.tolist()], np.bool_)


def select_rows(path: Path, reading: Reading, layout: Layout, rows: Iterable[Row], skipped: Skipped) -> Iterator[Row]:
    """Yield the table's rows with a cell for each column, and add the lines of the others to `skipped`.

    Raises:
        DataFileInvalid: a row has another width, or a quote that is not closed.
    """
    sheet = layout.sheet
    header = layout.header
    width = len(header.names)
    names = [name for name in header.names if name]
    last = max((place for place, name in enumerate(header.names) if name), default=0)
    for line, cells in rows:
        if line <= layout.begin:
            continue
        # Only an owner's edit gives a typed file an open quote or another width.
        if isinstance(cells, JoinedCells) and (cells.is_unclosed or not layout.is_typed):
            _report_joined_lines(path, line, cells, skipped)
        if layout.is_typed and len(cells) == width:
            yield line, cells
            continue
        # The usual row is recognised by one cell: its last named column is filled, and does not repeat the name.
        if (
            len(cells) == width
            and cells[last] not in ("", None)
            and (cells[last] != header.names[last] or not header.is_written)
        ):
            yield line, cells
            continue
        texts = [text for text in map(read_cell_text, cells) if text]
        # A whole row reaches the last named column. Empty cells after that may be missing or surplus.
        is_whole = len(cells) > last
        if not texts:
            # An empty line is dropped silently. In a prediction, a row of empty cells is noted, because it gets no
            # answer.
            if reading.measured is not None and cells and is_whole:
                skipped.setdefault("Skipped lines without a value", []).append(line)
        elif texts == names and header.is_written:
            skipped.setdefault("Skipped lines that repeat the names", []).append(line)
        elif _is_remark(texts, width, len(cells)) and not _may_be_asked(texts[0], reading, is_whole=is_whole):
            skipped.setdefault("Skipped lines with only a remark", []).append(line)
        elif is_whole and not any(map(read_cell_text, cells[width:])):
            yield line, [*cells, *[""] * width][:width]
        else:
            hint = ""
            if any("\n" in text for text in texts):
                hint = " (is a quote open?)"
            elif len(cells) == 1 and SEPARATORS.search(texts[0]):
                hint = " (its separator may differ from that of the names)"
            raise DataFileInvalid(
                f"{path}, {sheet.unit} {line} has {len(cells)} cells: expected {width}{hint}{sheet.doubt}"
            )


def _report_joined_lines(path: Path, last_line: int, cells: JoinedCells, skipped: Skipped) -> None:
    """Add the lines of a row that may hide others to `skipped`, or raise `DataFileInvalid` if it certainly does."""
    first_line = last_line - cells.line_count + 1
    if cells.is_unclosed:
        raise DataFileInvalid(
            f"{path}, line {first_line} has a quote that is not closed: remove it, or close it at the end of its cell"
        )
    skipped.setdefault(JOINED, []).extend(range(first_line, last_line + 1))


def _has_only_text(sheet: Sheet, reading: Reading) -> bool:
    """Return whether the first row is nothing but the name of a column of free text."""
    cells = next((cells for _, cells in sheet.rows() if cells), ())
    return len(cells) == 1 and plain(read_cell_text(cells[0])) in map(plain, reading.texts)


def _notes(path: Path, sheet: Sheet, skipped: Skipped) -> list[tuple[str, str]]:
    """Return a pair of the remark and the place, such as a file's lines, for each kind of skipped lines."""
    return [(remark, describe_rows(path.name, sheet.unit, lines)) for remark, lines in skipped.items() if lines]


def _descriptions(rows: Sequence[Row]) -> list[Row]:
    """Return the rows directly below the header that describe the columns, such as a row of units.

    Such a row has no number, has a word above a column of numbers, and has nothing that its columns repeat.
    """
    for count, (_, cells) in enumerate(rows[: DESCRIPTIONS + 1]):
        below = [row for _, row in rows[count + 1 :]]
        words = [place for place, cell in enumerate(cells) if not is_gap(cell)]
        is_new = not any(
            is_number(cells[place]) or recurs(cells[place], below, place) or "\n" in read_cell_text(cells[place])
            for place in words
        )
        if count == DESCRIPTIONS or not is_new or not any(is_of_numbers(below, place) for place in words):
            return [*rows[:count]]
    return []


def _units(rows: Sequence[Row], header: Header, reading: Reading) -> list[Row]:
    """Return the rows of units directly below the header of a table for a prediction.

    Unlike `_descriptions`, this judges each row alone: at least two of the task's columns of numbers have a word, and
    none has a number, a yes or a no.
    """
    measured = {*map(plain, reading.measured or ())}
    places = [place for place, name in enumerate(header.names) if plain(name) in measured]

    def describes(row: Row) -> bool:
        cells = [cell for place in places if place < len(row[1]) and not is_gap(cell := row[1][place], reading.missing)]
        # `EVERY` has the spellings of yes and no, and `NO_NUMBER` the words for a gap among numbers.
        words = [word for cell in cells if (word := plain(read_cell_text(cell))) not in (*EVERY, *NO_NUMBER)]
        return len(words) == len(cells) > 1 and not any(STARTS_AS_NUMBER.match(word) for word in words)

    return [*takewhile(describes, rows[:DESCRIPTIONS])]


def _may_be_asked(text: str, reading: Reading, *, is_whole: bool) -> bool:
    """Return whether a row with only this text wants a prediction, and so is not a remark.

    That is so if it has the table's width, or a word that the task knows.
    """
    is_comment = text.startswith("#") and not reading.texts
    return reading.measured is not None and (text in reading.words or (is_whole and not is_comment))


def _is_remark(texts: Sequence[str], width: int, cells: int) -> bool:
    """Return whether a row is a comment, or a single text that is not a row with other separators.

    `texts` are the row's cells that are not empty, `cells` is the number of all its cells, and `width` that of the
    table's columns.
    """
    if texts[0].startswith("#") and cells != width:
        return True
    parts = SEPARATORS.split(texts[0])
    is_row = "\n" in texts[0] or (len(parts) >= width and any(map(is_number, parts)))
    # With two columns, two cells of which one is empty may be an input without its label.
    min_width = 2 if cells == 1 else 3
    return len(texts) == 1 and width >= min_width and not is_number(texts[0]) and not is_row
