"""Find the table in a file: its separator, and the row with the names of its columns.

Files that people save have titles and comments, and may have no names at all. `reading.find_layout` first calls
`choose_sheet`, or for a workbook `sheet_choice.py`, and then `read_header`. Text counts as one sheet for each possible
separator. Both look only at the first rows (`top`), and rely most on the names that a task or the user
expects (`known`). If the rows do not decide, they ask for an option instead of guessing (ADR 54).

A `Row` is a pair: its line number in the file, and its cells. A *place* is a column's position, from 0. A *gap* is a
cell without a value, such as an empty one. *Free text*, or *sentences*, is a column whose cells mostly have several
words. Names are compared in their `plain` form, which ignores case and spacing. `where` names the file in messages.
"""

import re
from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from itertools import islice, pairwise
from typing import Final

from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.numbers import Cell, number_in
from edgetrain.common.text.option_words import option
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.tables.cells import is_gap, is_number, read_cell_text
from edgetrain.inputs.tables.quotes import TAB
from edgetrain.inputs.tables.sheets import NoTable, Row, Sheet
from edgetrain.inputs.tables.words import are_sentences

#: The header is searched among this many rows, because a title, comments, or names of groups may precede it.
TOP: Final = 100
#: A letter of any alphabet.
LETTER: Final = re.compile(r"[^\W\d_]")
#: pandas' name for an index without a name.
INDEX: Final = re.compile(r"__index_level_\d+__|Unnamed: \d+(\.\d+)*")


@dataclass(frozen=True)
class Header:
    """The names of the columns, and the number of the line that has them.

    If the file has no header, `is_written` is False, the names are "1", "2" and so on, and `line` is the line before
    the first row. Either way, the examples follow `line`.
    """

    line: int
    names: tuple[str, ...]
    is_written: bool = True


def read_top_rows(sheet: Sheet) -> list[Row]:
    """Return the first rows that are not empty."""
    return [*islice(((line, cells) for line, cells in sheet.rows() if any(map(read_cell_text, cells))), TOP)]


def choose_sheet(where: str, sheets: Sequence[Sheet], known: Collection[str]) -> tuple[Sheet, list[Row]]:
    """Return the sheet that splits a text at its separator, and its first rows.

    A sheet with some of the `known` names of columns is preferred, and then the one with the most rows of equal width.

    Raises:
        NoTable: no sheet has rows.
    """
    candidates = [(sheet, top) for sheet in sheets if (top := _top_if_readable(sheet, sheets))]
    # A space is a separator only if it gives columns, because any prose has spaces.
    candidates = [(sheet, top) for sheet, top in candidates if sheet.separator != " " or _is_aligned(top)]
    if any(_has_free_text(top) for sheet, top in candidates if sheet.separator != " "):
        # Another separator gives a table with free text. If that text were split at its spaces, a word such as "class"
        # would be taken for the name of a column. So the space remains only if it gives all rows the same width.
        candidates = [(sheet, top) for sheet, top in candidates if sheet.separator != " " or _has_one_width(top)]

    def rank(candidate: tuple[Sheet, list[Row]]) -> tuple[int, ...]:
        """Return the criteria for a sheet, the most important first. The sheet with the largest tuple wins."""
        sheet, top = candidate
        # The commonest number of cells in a row, and how many rows have it.
        width, rows = Counter(len(cells) for _, cells in top).most_common(1)[0]
        has_known_name = find_row_of_names(top, known) is not None
        has_clear_columns = width > 1 and sheet.separator != " "
        regular_rows = rows if width > 1 else 0
        # In a tie the comma loses, because it may be the decimal mark between other separators.
        return has_known_name, has_clear_columns, regular_rows, sheet.separator != ",", width

    if not candidates:
        raise NoTable(f"{where} has no rows: expected a table")
    return max(candidates, key=rank)


def read_header(
    where: str, sheet: Sheet, top: Sequence[Row], known: Collection[str], *, has_names: bool | None
) -> Header:
    """Return the names of the columns, or their numbers if the table has no header.

    Args:
        where: names the file in messages.
        sheet: the sheet that is the table.
        top: its first rows that are not empty.
        known: names that some columns are expected to have.
        has_names: whether the user says that there is a header. With None, the rows have to show it.

    Raises:
        DataFileInvalid: it is unclear whether the first row has names or is an example.
    """
    # First choose the row that may be the header, and then decide whether it has names or is an example.
    known_row = None if has_names is False else find_row_of_names(top, known)
    filled = [_count_filled(cells) for _, cells in top]
    width = max(filled)
    # Titles and comments fill at most half of the width. `full` has the positions in `top` of all other rows.
    full = [row for row, count in enumerate(filled) if 2 * count > width]
    first_with_number = next((row for row in full if any(map(is_number, top[row][1]))), len(top))
    if known_row is not None:
        row_index = known_row
    else:
        # The candidate is the fullest row above the first one with a number, or else that row itself.
        above_numbers = (row for row in full if row < first_with_number)
        row_index = max(above_numbers, key=filled.__getitem__, default=first_with_number)
    # The header of a pandas Series fills only one of two cells, so it has just been taken for a title. If the candidate
    # is the first row with a number, the row before it may be such a header.
    if (
        has_names is not False
        and known_row is None
        and row_index == first_with_number > 0
        and _names_a_series(top[row_index - 1][1], top[row_index][1])
    ):
        row_index -= 1
    line, cells = top[row_index]
    # Repetitions of the header are left out, or its names would seem to recur as values.
    below = [later for _, later in top[row_index + 1 :] if later != cells]
    if has_names is None:
        # Line 0 exists only in Parquet, where it has the names.
        has_names = known_row is not None or not line or _are_names(f"{where}, {sheet.unit} {line}", cells, below)
    if not has_names:
        line, cells = top[full[0]]
        return Header(line - 1, number_columns(len(cells)), is_written=False)
    names = _names(cells)
    # If the rows begin with a name for which the header has no cell, that column gets the empty name.
    return Header(line, ("", *names) if _has_row_names(sheet, len(names), below) else names)


def read_typed_header(where: str, sheet: Sheet, known: Collection[str], *, has_names: bool) -> Header:
    """Return the names of the columns of Parquet, JSON or a typed CSV file, which has nothing above its first row.

    A *typed* CSV file is one that Edgetrain itself has written from a program's rows (`typed_csv.py`).

    Raises:
        NoTable: it has no columns.
    """
    line, cells = next(sheet.rows(), (0, ()))
    if not cells:
        raise NoTable(f"{where} has no rows: expected a table")
    if not has_names:
        # The rows of both formats count from 1, because Parquet's names are row 0.
        return Header(0, number_columns(len(cells)), is_written=False)
    # A task from a DataFrame may have a column such as `#id`, which a task from a file calls `id`.
    wanted = {plain(name) for name in known}
    # So a name stays as it is written if it is known in that form, and is otherwise cleaned by `_names`.
    pairs = zip(map(read_cell_text, cells), _names(cells), strict=True)
    return Header(line, tuple(written if plain(written) in wanted else usual for written, usual in pairs))


def number_columns(count: int) -> tuple[str, ...]:
    """Return the names of the columns of a table without a header."""
    return tuple(str(place + 1) for place in range(count))


def is_of_numbers(rows: Sequence[Sequence[Cell]], place: int) -> bool:
    """Return whether most values of a column are numbers in these rows."""
    values = [cells[place] for cells in rows if place < len(cells) and not is_gap(cells[place])]
    return 2 * sum(map(is_number, values)) > len(values)


def recurs(cell: Cell, rows: Sequence[Sequence[Cell]], place: int) -> bool:
    """Return whether a cell's text is in the same column of one of these rows."""
    return any(read_cell_text(cells[place]) == read_cell_text(cell) for cells in rows if place < len(cells))


def _names_a_series(cells: Sequence[Cell], below: Sequence[Cell]) -> bool:
    """Return whether a row is the header that pandas writes for a Series.

    That is an empty cell and one name, above an index that is not a number.
    """
    if not len(cells) == len(below) == len(("index", "values")):
        return False
    return not read_cell_text(cells[0]) and not is_number(below[0]) and not (is_gap(cells[1]) or is_number(cells[1]))


def _top_if_readable(sheet: Sheet, sheets: Sequence[Sheet]) -> list[Row]:
    """Return a sheet's first rows, or none if they cannot be read with its separator.

    With a wrong separator, a quote may seem open. So only the first separator's error is raised, and only if tabs do
    not fit the file either.
    """
    try:
        return read_top_rows(sheet)
    except DataFileInvalid:
        if sheet is sheets[0] and not any(map(_has_tabs_in_each_row, sheets)):
            raise
        return []


def _has_tabs_in_each_row(sheet: Sheet) -> bool:
    """Return whether this is the sheet that splits at tabs, and each of its first rows has several cells."""
    return sheet.separator == TAB and all(len(cells) > 1 for _, cells in read_top_rows(sheet))


def _are_names(where: str, cells: Sequence[Cell], below: Sequence[Sequence[Cell]]) -> bool:
    """Return whether a row has names: words above numbers, or words that its columns do not repeat.

    `cells` is the row, and `below` are the rows after it. A *word* here is any cell that is neither a gap nor a number.

    Raises:
        DataFileInvalid: the rows do not decide it, so the user has to.
    """
    words = [place for place, cell in enumerate(cells) if not is_gap(cell) and not is_number(cell)]
    numbers = [value for cell in cells if (value := number_in(cell, ".")) is not None]
    # A word that its column does not repeat, above numbers, is a name.
    unrepeated = [place for place in words if not recurs(cells[place], below, place)]
    if any(is_of_numbers(below, place) for place in unrepeated):
        return True
    # In a row of only words, names are mostly new to their columns, whereas an example's categories recur.
    if not any(map(is_number, cells)):
        if 2 * len(unrepeated) < len(words):
            return False
        if len(unrepeated) == len(words) or not all(_is_of_sentences(below, place) for place in unrepeated):
            return True
        # Some words recur, and all new ones are above free text, which is new in every example, too. If they are
        # sentences themselves, the row is an example.
        if are_sentences([read_cell_text(cells[place]) for place in unrepeated]):
            return False
        raise _ask_for_header(where, cells)
    # The row has numbers, and so is usually an example. But whole numbers that rise evenly, such as 2020, 2021, 2022,
    # may be names. That doubt needs three such numbers, or two and a word that its column does not repeat.
    steps = [later - earlier for earlier, later in pairwise(numbers)]
    if (
        steps
        and min(steps) > 0
        and len(set(steps)) == 1
        and (unrepeated or len(steps) > 1)
        and all(value.is_integer() for value in numbers)
    ):
        raise _ask_for_header(where, cells)
    return False


def _is_of_sentences(rows: Sequence[Sequence[Cell]], place: int) -> bool:
    """Return whether the column at `place` has free text in these rows."""
    return are_sentences([read_cell_text(cells[place]) for cells in rows if place < len(cells)])


def _ask_for_header(where: str, cells: Sequence[Cell]) -> DataFileInvalid:
    """Return the error that asks the user to say with an option whether this row is a header."""
    return DataFileInvalid(
        f"{where}: {listed([*map(read_cell_text, cells)])} may be names or an example: "
        f"expected {option('header')} or {option('no_header')}"
    )


def find_row_of_names(top: Sequence[Row], known: Collection[str]) -> int | None:
    """Return the position in `top` of the row with the most known names, or None if no row has any.

    A number counts as a name only if the whole row is 0, 1, 2 and so on, as pandas names columns by default.
    """
    wanted = {plain(name) for name in known}
    needs_letters = all(map(LETTER.search, wanted))
    ranks = []
    for _, cells in top:
        # If every known name has a letter, a row without letters cannot match. This saves time with thousands of logs.
        if needs_letters and not LETTER.search("".join(map(str, cells))):
            ranks.append((0, 0))
            continue
        names = _names(cells)
        counts_from_zero = names == tuple(map(str, range(len(names))))
        matches = sum(plain(name) in wanted and (counts_from_zero or not is_number(name)) for name in names)
        ranks.append((matches, _count_filled(cells)))
    # A rank is the number of known names, and then that of filled cells. Of equal rows, the first wins.
    best = max(ranks)
    return ranks.index(best) if best[0] else None


def _names(cells: Sequence[Cell]) -> tuple[str, ...]:
    """Return a row's cells as names of columns. The name that pandas gives to an unnamed index becomes empty."""
    # The first cell loses a byte order mark and a leading `#`, because NumPy's savetxt writes the names as a comment.
    return tuple(
        INDEX.sub("", read_cell_text(cell).lstrip("# \ufeff" if not place else "")) for place, cell in enumerate(cells)
    )


def _count_filled(cells: Sequence[Cell]) -> int:
    return sum(map(bool, map(read_cell_text, cells)))


def _has_one_width(top: Sequence[Row]) -> bool:
    return len({len(cells) for _, cells in top}) == 1


def _has_free_text(top: Sequence[Row]) -> bool:
    """Return whether all rows have the same number of columns, at least two, and some column has sentences."""
    rows = [cells for _, cells in top]
    width = len(rows[0])
    return width > 1 and _has_one_width(top) and any(_is_of_sentences(rows, place) for place in range(width))


def _is_aligned(top: Sequence[Row]) -> bool:
    """Return whether text that is split at spaces has columns, and so is not prose.

    The evidence is two consecutive rows with the same number of filled cells, at least two, and a number in the second.
    """
    return any(
        _count_filled(upper) == _count_filled(lower) > 1 and any(map(is_number, lower))
        for (_, upper), (_, lower) in pairwise(top)
    )


def _has_row_names(sheet: Sheet, names: int, rows: Sequence[Sequence[Cell]]) -> bool:
    """Return whether each row begins with its own name, for which R's `write.table` writes no column name.

    `names` is the number of names in the header. Each row must have one cell more, and a first cell that is unique.
    If commas separate the cells, the extra cell may come from a number with a decimal comma. The rows' names then also
    have to be quoted, or be 1, 2, 3 and so on.
    """
    firsts = [read_cell_text(cells[0]) for cells in rows]
    if (
        # Two rows are needed as evidence, or one if the second line begins with a quote.
        len(rows) < 2 - sheet.quotes_first
        or any(len(cells) != names + 1 for cells in rows)
        # If the last cells are all empty, the extra cell comes from a separator at the end of each line.
        or not any(read_cell_text(cells[-1]) for cells in rows)
    ):
        return False
    counts_rows = firsts == [str(number + 1) for number in range(len(rows))]
    return len(set(firsts)) == len(firsts) and (sheet.separator != "," or sheet.quotes_first or counts_rows)
