"""Survey one label column of the tables for a new task, and decide whether it has classes, numbers or tags.

`survey.py` keeps a `LabelSurvey` for each label column, and explains the terms.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, Literal

import numpy as np

from edgetrain.common.text.names import plain
from edgetrain.common.text.option_words import option
from edgetrain.datasets.tables.people import ColumnPeople, People
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.answers import answers_among, in_order, one_spelling
from edgetrain.inputs.tables.cells import distinct, is_number, read_cell_text
from edgetrain.inputs.tables.persons import Persons
from edgetrain.inputs.tables.survey import REMEMBERED, ColumnSurvey, Spread
from edgetrain.inputs.tables.table import Table, index_words
from edgetrain.inputs.tables.tags import are_tags, split_tags

Learned = Literal["classes", "numbers", "tags"]
#: Whole numbers are classes if there are at most this many different ones.
MAX_WHOLE: Final = 20
#: If all labels are capitals of at most this length, such as codes of countries, then `NA` is a class and not a gap.
CODE: Final = 3


@dataclass(frozen=True)
class LabelColumn:
    """A column that is learned: its `classes` with their `counts` of rows, or else its `numbers`, and `why`."""

    name: str
    classes: tuple[str, ...]
    why: str
    numbers: Spread = field(default_factory=Spread)
    counts: tuple[int, ...] = ()

    @property
    def is_flag(self) -> bool:
        """Whether it has nothing but yes and no, in any spelling."""
        return bool(self.classes) and len(answers_among(self.classes)) == len(self.classes)


class LabelSurvey:
    """Collects the cells of one label column, over all tables."""

    def __init__(self, name: str, people: People) -> None:
        self.cells = ColumnSurvey(name)
        self.people = ColumnPeople(self.cells, people)
        self._counts = Counter[str]()
        self._gap_texts = set[str]()

    def add(self, table: Table, place: int, persons: Persons) -> None:
        """Add the cells of the column at `place`."""
        self.cells.add(table, place)
        self.people.add(table, place, persons)
        # Labels are counted only while they are few enough to be classes. A text that the survey has not kept, such as
        # a gap, adds 0.
        if len(self.cells.texts) <= REMEMBERED:
            texts, codes = index_words(table, place)
            for text, count in zip(texts, np.bincount(codes, minlength=len(texts)).tolist(), strict=True):
                self._counts[text] += count * (plain(text) in self.cells.texts)
        # `NA` usually marks a gap, but may be a class. `infer_classes` decides that when all labels are known.
        gap_cells = table.columns[place][table.numbers(place).gaps]
        self._gap_texts.update(map(read_cell_text, distinct(gap_cells)[0]))

    def has_tags(self, learned: Learned | None, named: Sequence[str] = ()) -> bool:
        """Return whether the cells list tags: as the user says (`learned`), or else as they show.

        If the user has `named` the labels, one cell that lists several of them is enough.
        """
        if learned is not None:
            return learned == "tags"
        texts = self.cells.texts.values() if self.cells.word else ()
        if known := {*map(plain, named)}:
            cells = ({*map(plain, split_tags(text, known))} for text in texts if not is_number(text))
            return any(len(tags) > 1 and tags <= known for tags in cells)
        return are_tags({text: self._counts[text] or 1 for text in texts})

    def conclude(self, learned: Learned | None, min_classes: int) -> LabelColumn:
        """Return the column's classes or numbers. The arguments are those of `infer_classes`."""
        classes, why = infer_classes(self.cells, self._gap_texts, learned, min_classes)
        if classes:
            return LabelColumn(self.cells.name, classes, why, counts=count_classes(classes, self._counts))
        self.cells.check_sizes()
        return LabelColumn(self.cells.name, (), why, self.people.measure())


def count_classes(classes: Sequence[str], counts: Mapping[str, int]) -> tuple[int, ...]:
    """Return the rows of each class, from the `counts` of the labels' texts. Yes and no may have several spellings."""
    spellings = one_spelling([*classes, *counts])
    rows = Counter[str]()
    for text, count in counts.items():
        rows[plain(spellings[text])] += count
    return tuple(rows[plain(spellings[name])] for name in classes)


def infer_classes(
    labels: ColumnSurvey, gaps: set[str], learned: Learned | None, min_classes: int = 2
) -> tuple[tuple[str, ...], str]:
    """Return the classes in order, or none if numbers are learned, and the reason for that choice.

    Words are classes, and so are a few whole numbers.

    Args:
        labels: the survey of the label's column.
        gaps: the texts of its cells that were read as gaps. Among short codes in capitals, `NA` becomes a class.
        learned: the user's choice, if there is one.
        min_classes: the fewest classes that are accepted.
    """
    texts = labels.words
    has_words = labels.numbers.count < labels.values
    are_whole = not has_words and all(float(text).is_integer() for text in texts)
    # The table's own type, such as a categorical of pandas, says that these are classes. Only the reason differs.
    if learned is None and labels.is_categorical:
        return infer_classes(labels, gaps, "classes", min_classes)[0], "its type says so"
    count = f"{len(texts):,}" if len(texts) <= REMEMBERED else f"over {REMEMBERED:,}"
    if learned:
        why = option("learn", learned)
    elif has_words:
        why = "it has words"
    elif are_whole:
        comparison = "at most" if len(texts) <= MAX_WHOLE else "more than"
        why = f"it has {count} different whole numbers, {comparison} {MAX_WHOLE}"
    else:
        why = "it has fractions"
    # A few words among many different numbers are more likely typos or gaps than classes.
    is_mostly_numbers = sum(map(is_number, texts)) > MAX_WHOLE
    if has_words and (learned == "numbers" or (learned is None and is_mostly_numbers)):
        raise DataFileInvalid(
            f"{labels.word}: expected a number, or {option('missing')} with this text if it stands for a gap, "
            f"or {option('learn', 'classes')}"
        )
    if learned == "numbers" or (learned is None and not has_words and not (are_whole and len(texts) <= MAX_WHOLE)):
        return (), why
    if has_words and "NA" in gaps and all(text.isupper() and len(text) <= CODE for text in texts):
        texts.append("NA")
    if not min_classes <= len(texts) <= REMEMBERED:
        noun = "classes" if len(texts) > 1 else "class"
        raise DataFileInvalid(
            f"{labels.name} has {count} {noun}: "
            f"expected 2 to {REMEMBERED:,}, or another column with {option('label_column')}"
        )
    return tuple(in_order(texts) if has_words else sorted(texts, key=float)), why
