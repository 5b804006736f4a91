"""Read the labels of a table's rows, and find their column if the user names none.

A row without a label is skipped with a note. A label that is not one of the task's classes is refused.

A *place* is a column's position in the table. A *gap* is a cell without a value, and a *word* is one that is neither a
gap nor a number. A class's *number* is its position among the task's `Classes`. A table's `doubt` is a remark for the
end of error messages if its encoding was guessed, and is otherwise empty.
"""

from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.option_words import option
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.answers import same_answers
from edgetrain.inputs.classes import Classes
from edgetrain.inputs.tables.cells import TOO_LARGE_NUMBER, distinct, find_too_large, read_cell_text
from edgetrain.inputs.tables.table import Table, count_words, index_words
from edgetrain.inputs.tables.tags import index_texts, split_tags
from edgetrain.notes import Note

#: Usual names of the column, the most likely first.
USUAL: Final = ("label", "labels", "class", "target", "outcome")
WITHOUT_LABEL: Final = Note("Skipped rows without a label", "without_label")


def label_remedy() -> str:
    """Return what is expected of a table without the label column.

    It completes the message "there is no column ...: expected ...".
    """
    return f"one, or another name with {option('label_column')}"


def with_classes(table: Table, place: int, classes: Classes) -> tuple[Table, Array]:
    """Return the rows that have a label, and their classes.

    Raises:
        DataFileInvalid: a label is not a class.
    """
    numbers, wrong = number_classes(table, place, classes)
    if wrong.any():
        row = int(wrong.argmax())
        label = read_cell_text(table.columns[place][row : row + 1].tolist()[0])
        refusal = classes.refusal(label)
        if len(tags := split_tags(label)) > 1 and {*map(plain, tags)} <= {*map(plain, classes.names)}:
            refusal += "; several in one cell need a new task, with --learn tags"
        raise DataFileInvalid(f"{table.where}, {table.unit} {table.lines[row]} {refusal}{table.doubt}")
    return table.drop_rows(numbers < 0, WITHOUT_LABEL), numbers[numbers >= 0]


def number_classes(table: Table, place: int, classes: Classes) -> tuple[Array, Array]:
    """Return each row's class or -1, and which rows have a label that is not a class."""
    # Each different cell is looked up once. `codes` has each row's position among `cells`, and also among `texts`.
    cells, codes = distinct(table.columns[place])
    numbers = np.array(
        [-1 if (number := classes.number_of(read_cell_text(cell))) is None else number for cell in cells], np.int64
    )[codes]
    gaps = table.numbers(place).gaps
    if (unknown := (numbers < 0) & ~gaps).any():
        # Yes and no have many spellings, so `true` may still be the class `yes`.
        texts = index_words(table, place)[0]
        same = same_answers(classes.names, [texts[code] for code in np.unique(codes[~gaps])])
        numbers = np.where(unknown, np.array([same.get(text, -1) for text in texts], np.int64)[codes], numbers)
        # The class with the number 0 may be `yes`, so the user could expect the opposite.
        if same.get("1") == 0 or same.get("0") == 1:
            table.notes.append(("The labels 1 and 0 are read as yes and no, not as numbers of classes", table.name))
    return numbers, (numbers < 0) & ~gaps


def skip_new_classes(table: Table, place: int, classes: Classes) -> tuple[Table, Counter[str]]:
    """Return the table without the rows of classes that the task lacks, and the number of rows of each.

    If such a label looks like a mistake instead, the table stays whole, so that `with_classes` refuses it.
    """
    # The copy discards the notes, which `with_classes` adds later.
    numbers, unknown = number_classes(replace(table, notes=[]), place, classes)
    counts = count_words(table, place, unknown)
    known = [classes.names[number] for number in np.unique(numbers[numbers >= 0])]
    # If the encoding was guessed (`doubt`), a label beyond ASCII may be a known class that was decoded wrongly.
    is_garbled = bool(table.doubt) and not all(map(str.isascii, counts))
    # `find_new` returns the labels that look like further classes. If it leaves one out, that is a mistake.
    if not counts or is_garbled or len(classes.find_new([*known, *counts])) < len(counts):
        return table, Counter()
    return table.rows(~unknown), counts


def with_tags(table: Table, place: int, labels: Sequence[str]) -> tuple[Table, Array]:
    """Return the rows that have a label, and a 1 or a 0 for each of their `labels`, [rows, labels].

    Raises:
        DataFileInvalid: a tag is not among the `labels`.
    """
    texts, codes = index_texts(table, place)
    numbers = {plain(label): number for number, label in enumerate(labels)}
    flags = np.zeros((len(texts), len(labels)), np.float32)
    for code, text in enumerate(texts):
        for tag in split_tags(text or "", numbers):
            if (number := numbers.get(plain(tag))) is None:
                cell = table.cell(int((codes == code).argmax()), place)
                raise DataFileInvalid(f"{cell}: expected tags among {listed(labels)}{table.doubt}")
            flags[code, number] = 1
    unlabelled = np.array([text is None for text in texts], bool)[codes]
    return table.drop_rows(unlabelled, WITHOUT_LABEL), flags[codes[~unlabelled]]


def with_numbers(table: Table, places: Sequence[int]) -> tuple[Table, Array]:
    """Return the rows that have all their labels, and these, [rows, columns].

    Raises:
        DataFileInvalid: a label is not a number.
    """
    # A column of words for yes and no is read as 1 and 0. Any other column has to have numbers.
    values = np.stack([(table.flags(place) or table.require_numbers(place)).values for place in places], 1)
    # The loop runs at most once, for the first such cell.
    for row, column in np.argwhere(find_too_large(values))[:1]:
        raise DataFileInvalid(f"{table.cell(row, places[column])}: {TOO_LARGE_NUMBER}")
    unlabelled = np.asarray(np.isnan(values).any(1))
    return table.drop_rows(unlabelled, WITHOUT_LABEL), values[~unlabelled]


def label_column(table: Table, places: Sequence[int]) -> tuple[int, str]:
    """Return the one of these columns that has the labels if the user names none, and the reason.

    Raises:
        DataFileInvalid: the table does not show it.
    """
    named = [place for place in places if table.names[place]]

    def has_words(position: int) -> bool:
        # Classes repeat, unlike names or ids: on average each value has to occur at least twice.
        is_repeated = 2 * len(distinct(table.columns[named[position]])[0]) <= len(table)
        return table.has_header and bool(table.numbers(named[position]).words.any()) and is_repeated

    position, why = choose_label(table.where, [table.names[place] for place in named], has_words)
    return named[position], why


def find_usual_column(names: Sequence[str], places: Sequence[int]) -> int | None:
    """Return the one of these `places` whose name is the most usual one for labels, or None."""
    return next((place for usual in USUAL for place in places if plain(names[place]) == usual), None)


def choose_label(where: str, names: Sequence[str], has_words: Callable[[int], bool]) -> tuple[int, str]:
    """Return the position of the labels among the names of columns, and the reason.

    A usual name decides. Otherwise it is the last column, unless an earlier one has words and may be meant.

    Args:
        where: names the table in messages.
        names: the candidates.
        has_words: returns whether the column at a position has repeated words.
    """
    # A table needs at least one input and one label.
    if len(names) < 2:
        raise DataFileInvalid(f"{where}: expected at least two columns, one of them with labels")
    if (usual := find_usual_column(names, range(len(names)))) is not None:
        return usual, "by its name"
    if (words := next((name for position, name in enumerate(names[:-1]) if has_words(position)), None)) is not None:
        raise DataFileInvalid(
            f"{where}: the labels may be in the last column, {names[-1]}, or in one with words, such as {words}: "
            f"expected {option('label_column')}"
        )
    return len(names) - 1, "the last column"
