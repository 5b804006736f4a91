"""Keep the values of fewer than ten people out of a task that is generated from tables (ADR 69).

A task goes to every client, and is part of each saved model. So it names only the categories that enough people have,
and scales a column of numbers only if enough people have one. The rule is that of `federated/small_groups.py`.

A survey reads one table after the other. `People` says whose each row is, and a `ColumnPeople` collects who has which
value. Its `protect` then corrects the encoding that the column's `ColumnSurvey` has proposed.

A *rare* category is one of too few people. The task leaves it out, so it sets none of the column's inputs.
"""

from collections import defaultdict
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field, replace
from typing import Final

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.option_words import option
from edgetrain.datasets.holdout.id_names import Naming, judge_name
from edgetrain.datasets.holdout.ids import find_person_column
from edgetrain.datasets.tables.scales import GroupSpread
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.tables.columns import TREND, Category, Column, Date, Number, Text, without_unit
from edgetrain.inputs.tables.dates import YEAR
from edgetrain.inputs.tables.persons import Persons, person_keys
from edgetrain.inputs.tables.spellings import find_codes
from edgetrain.inputs.tables.survey import MAX_CATEGORIES, REMEMBERED, ColumnSurvey, Spread
from edgetrain.inputs.tables.table import Table, index_words
from edgetrain.inputs.tables.values import DateRule, read_seconds
from edgetrain.notes import Note

#: The rows that are counted at once. Later ones are skipped if there are enough people by then.
BLOCK_ROWS: Final = 4096


@dataclass
class People:
    """Gives each row of some tables the number of its person.

    Without a `column` of people, each example counts as one. It has `example_rows`, which are several in a log.
    The caller may set `column` to that of the sources, which counts unless it is named like a thing's id.
    `min_group` is the fewest people whose value a task may have. It is 1 for data that are public.
    """

    min_group: int = limits.MIN_GROUP
    example_rows: int = 1
    column: str | None = None
    _rows: int = 0
    _first: set[int] = field(default_factory=set)

    @property
    def are_few(self) -> bool:
        """Whether all tables together have too few people for a group."""
        return len(self._first) < self.min_group

    @property
    def has_begun(self) -> bool:
        """Whether the first table was seen."""
        return self._rows > 0

    @property
    def too_few(self) -> str:
        """The words for too few people, with the column by which they are counted."""
        return f"fewer than {self.min_group} people" + (f" (by {self.column})" if self.column else "")

    def has_missed(self, ids: str | None) -> bool:
        """Return whether rows were counted, although the column of `ids` may name people."""
        return self.min_group > 1 and self.column is None and ids is not None and judge_name(ids) != Naming.THING

    def identify(self, table: Table) -> Persons:
        """Return the person of each row of a further table. The first table decides which column names them."""
        if not self.has_begun:
            sources = None if self.column is None or judge_name(self.column) == Naming.THING else self.column
            self.column = (find_person_column(table) or sources) if self.min_group > 1 else None
        persons = self._rows + np.arange(len(table)) // self.example_rows
        self._rows += len(table)
        if self.column is not None and (place := table.find(self.column)) is not None:
            numbers = table.numbers(place)
            # The bits of a number serve as its key, which is much faster than a hash of its text.
            persons = person_keys(table, self.column) if numbers.words.any() else numbers.values.view(np.int64)
        for part in (persons[:BLOCK_ROWS], persons[BLOCK_ROWS:]):
            if self.are_few:
                self._first.update(np.unique(part)[: self.min_group].tolist())
        return persons


class WordPeople:
    """Collects who has each text of a column, until a text has enough people."""

    def __init__(self, people: People) -> None:
        self._min_group = people.min_group
        self._persons = defaultdict[str, set[int]](set)

    def add(self, table: Table, place: int, persons: Persons, counted: Array) -> None:
        """Add the cells of the column at `place` for which the mask `counted` is True."""
        if not counted.any():
            return
        texts, codes = index_words(table, place)
        owners = [self._persons[plain(text)] for text in texts]
        is_open = np.array([len(one) < self._min_group for one in owners])
        for begin in range(0, len(codes), BLOCK_ROWS):
            if not is_open.any():
                break
            block = slice(begin, begin + BLOCK_ROWS)
            needed = begin + np.flatnonzero(is_open[codes[block]] & counted[block])
            for code, person in set(zip(codes[needed].tolist(), persons[needed].tolist(), strict=True)):
                if is_open[code]:
                    owners[code].add(person)
                    is_open[code] = len(owners[code]) < self._min_group

    def select_frequent(self, categories: Sequence[str]) -> list[str]:
        """Return the categories that enough people have, in any spelling that a task reads as that category."""
        by_code = defaultdict[int, set[int]](set)
        texts = [text for text, persons in self._persons.items() if persons]
        for text, code in zip(texts, find_codes(texts, categories, ()), strict=True):
            by_code[code] |= self._persons[text]
        return [name for code, name in enumerate(categories, 1) if len(by_code[code]) >= self._min_group]


class ColumnPeople:
    """Collects how many people have the values of the column that `survey` examines."""

    def __init__(self, survey: ColumnSurvey, people: People) -> None:
        self._survey = survey
        self._people = people
        self._words = WordPeople(people)
        self._numbers = GroupSpread()
        # The persons of each table in `survey.dates`.
        self._dated = list[Persons]()
        #: Set by `protect`: whether it has left out categories, and whether too few people have a number for a scale.
        self.has_rare = False
        self.lacks_scale = False

    def add(self, table: Table, place: int, persons: Persons) -> None:
        """Add the cells of the column at `place`, which its survey has just seen."""
        survey = self._survey
        if survey.is_text:
            return
        if len(survey.texts) <= (REMEMBERED if survey.word or survey.is_categorical else MAX_CATEGORIES):
            self._words.add(table, place, persons, ~table.numbers(place).gaps)
        if len(survey.dates) > len(self._dated):
            self._dated.append(persons)
        elif not survey.word or survey.units:
            bare = without_unit(table, place, next(iter(survey.units), ""))
            self._numbers.add(bare.numbers(place).values, persons)

    def protect(self, proposal: Column | str) -> Column | str:
        """Return the survey's proposal without the values of too few people, or why the column is left out for that.

        Raises:
            DataFileInvalid: the user wants to keep a column whose categories are all rare.
        """
        if isinstance(proposal, str | Text):
            return proposal
        if isinstance(proposal, Category):
            return self._protect_categories(proposal)
        if isinstance(proposal, Date):
            if TREND not in proposal.parts:
                return proposal
            rule = DateRule(proposal.day_first, proposal.zone)
            for (table, _), persons in zip(self._survey.dates, self._dated, strict=True):
                self._numbers.add(read_seconds(table, 0, rule) / YEAR, persons)
        return self._protect_scale(proposal)

    def measure(self) -> Spread:
        """Return the statistics of the column's numbers. Those of too few people have the mean 0 and no deviation."""
        people = self._people
        if people.column is None and people.example_rows > 1:  # a log may be short, and is still a series of readings
            spread = self._numbers.measure(people.min_group, or_else="rows")
        else:
            # The mean of a few people's changing readings is nobody's value, whereas that of their ages shows these.
            spread = self._numbers.measure(people.min_group, or_else="readings" if people.are_few else None)
        self.lacks_scale = spread is None
        return spread or replace(self._survey.numbers, count=1, mean=0.0, squares=0.0)

    def _protect_categories(self, column: Category) -> Category | str:
        frequent = self._words.select_frequent(column.values)
        self.has_rare = 0 < len(frequent) < len(column.values)
        if frequent:
            return replace(column, values=frequent)
        reason = f"each of its values is one of {self._people.too_few}"
        remedy = f"name those that are public with {option('categories')}"
        if self._survey.is_kept:
            raise DataFileInvalid(
                f"{column.name} cannot be kept, because {reason}: {remedy}, in place of {option('keep_column')}"
            )
        # An import takes --categories only for all columns together.
        where = "" if self._survey.is_sample else " in `edgetrain tasks update`"
        return Note(f"{reason}: {remedy}{where}", "unusable_column")

    def _protect_scale(self, column: Number | Date) -> Column | str:
        spread = self.measure()
        # The owners' data have the numbers that a sample lacks, and tables of a few rows would have no input left.
        if not (self._survey.is_kept or self._survey.is_sample or self._people.are_few):
            if self.lacks_scale:
                return f"{self._people.too_few} have a value in it"
            # Without a scale, the few other numbers would be too large for a network. Those of a flag are not.
            if spread.is_constant and spread.high - spread.low > 1:
                return f"{self._people.too_few} differ from the others in it"
        mean, deviation = spread.scale
        return replace(column, mean=mean, deviation=deviation)


def explain_small_groups(rare: Collection[str], unscaled: Collection[str], too_few: str) -> list[str]:
    """Return sentences on the columns with `rare` categories, and on those whose numbers have no scale."""
    reasons = []
    if rare:
        reasons.append(f"Categories of {too_few} stay unnamed, and count as one: in {listed([*rare])}.")
    if unscaled:
        reasons.append(f"The task has no mean and deviation of {listed([*unscaled])}, which {too_few} have.")
    return reasons
