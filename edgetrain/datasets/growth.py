"""Find the *growth* of data: the classes, categories and columns that they have and their task lacks.

`edgetrain tasks update` writes it into the task's file, by `task_editing.py` (ADR 65).

Names are compared in their *plain* form, which ignores letter case and extra spaces. A *gap* is a missing value. A
*survey* collects facts about a column's cells in all tables, and then proposes how to encode it. The user's options can
*keep* a column that would otherwise be left out, or declare it as free *text*.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.names import merge_spellings, plain
from edgetrain.common.text.option_words import option
from edgetrain.common.text.remarks import Remarks
from edgetrain.contracts import SAMPLE_WEIGHT
from edgetrain.contracts.learners import Trees
from edgetrain.datasets.holdout.ids import IdFinder
from edgetrain.datasets.tables.encoder import make_form
from edgetrain.datasets.tables.files import Tables
from edgetrain.datasets.tables.people import ColumnPeople, People, WordPeople
from edgetrain.datasets.tables.survey import IS_SOURCE, MIN_COPIED_ROWS, have_equal_cells
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.arrays.examples import name_labels
from edgetrain.inputs.classes import Classes
from edgetrain.inputs.tables.cells import distinct, is_number
from edgetrain.inputs.tables.columns import Category, Column
from edgetrain.inputs.tables.labels import label_remedy, number_classes
from edgetrain.inputs.tables.persons import Persons
from edgetrain.inputs.tables.survey import ColumnSurvey, choose_buckets, choose_max_categories
from edgetrain.inputs.tables.table import Table, count_words
from edgetrain.inputs.tables.tags import count_cells, count_tags
from edgetrain.inputs.tables.values import read_categories
from edgetrain.tasks.base import Task, columns_of


@dataclass(frozen=True)
class Growth:
    """What is new: `classes` with their numbers of examples, `categories` by column, and `columns`."""

    classes: Mapping[str, int] = field(default_factory=dict)
    categories: Mapping[str, list[str]] = field(default_factory=dict)
    columns: tuple[Column, ...] = ()
    #: New columns whose cells do not show what they are, each with the message of the error that says so.
    unclear: Mapping[str, str] = field(default_factory=dict)
    #: New columns that are not inputs, each with the reason.
    left_out: Mapping[str, str] = field(default_factory=dict)
    #: The task's columns that no table has, and those that only some have although all need them.
    gone: tuple[str, ...] = ()
    incomplete: tuple[str, ...] = ()
    #: The names of all columns of the tables.
    header: tuple[str, ...] = ()
    #: The number of examples of the task's own classes, by name.
    counts: Mapping[str, int] = field(default_factory=dict)
    #: The columns, old or new, with further categories that too few people have for a task to name them.
    with_rare: tuple[str, ...] = ()
    #: The new classes of a model with heads, by head.
    head_classes: Mapping[str, list[str]] = field(default_factory=dict)


def find_array_growth(task: Task, labels: Iterable[Array]) -> Growth:
    """Return the new classes in `labels`, which has one array for each client or file."""
    # Only a classifier with one class number for each example can gain classes.
    if task.kind != "classification" or any(one.shape for one in task.y):
        return compare_labels(task, {})
    counts = Counter[str]()
    alike = defaultdict[object, list[Array]](list)  # arrays that can be joined
    for y in labels:
        alike[y.dtype.kind, y.shape[1:]].append(np.atleast_1d(y))
    # `name_labels` reads numbers as classes only if 0 is among them, which may be true only of all clients together.
    for arrays in alike.values():
        counts.update(name_labels(np.concatenate(arrays), task.labels).tolist())
    return compare_labels(task, counts)


def compare_labels(task: Task, counts: Mapping[str, int]) -> Growth:
    """Sort the `counts` of examples by label into those of the task's classes, and those of new ones."""
    classes = Classes(task.labels)
    known = Counter[str]()
    for label, count in counts.items():
        if (number := classes.number_of(label)) is not None:
            known[task.labels[number]] += count
    return Growth(merge_counts({label: counts[label] for label in classes.find_new(counts)}), counts=known)


def merge_counts(counts: Mapping[str, int]) -> dict[str, int]:
    """Add up the counts of names that differ only in spelling.

    Names that are numbers come first, because they may be positions of classes. They are sorted by length and then as
    text. That is the numerical order for positions (`2` before `10`), but not for all numbers (`10` before `1.5`).
    """
    totals = Counter[str]()
    for name, count in counts.items():
        totals[plain(name)] += count
    # The sort is stable, so numbers of the same length keep the order as text that `merge_spellings` gives them.
    names = sorted(merge_spellings(counts), key=lambda name: (0, len(name)) if is_number(name) else (1, 0))
    return {name: totals[plain(name)] for name in names}


def find_table_growth(task: Task, tables: Tables, known_columns: Collection[str] = ()) -> Growth:
    """Return the classes, categories and columns that tables have and a task lacks, and its columns that they lack.

    Args:
        task: The task. If it has no `columns`, only classes can be new.
        tables: The tables, with the user's options.
        known_columns: Columns that the task leaves out on purpose. They are new only if the options keep them.
    """
    options = tables.options
    task_columns = columns_of(task)
    # The form says what the task expects of a table. `form.learned` has the names of the columns with labels.
    form = make_form(task, options)
    inputs = task_columns.columns if task_columns else ()
    source_column = options.source_column or (task_columns.sources if task_columns else None)
    roles = (*form.learned, *form.label_columns, *(one.name for one in inputs), *options.ignored, SAMPLE_WEIGHT)
    roles += options.client_column or "", options.source_column or ""
    kept = {*map(plain, (*options.kept, *options.texts))}
    texts = {*map(plain, options.texts)}
    # A column is not new if it has no name, has a role, or is left out on purpose.
    not_new = {"", *map(plain, roles)} | ({*map(plain, known_columns)} - kept)
    people = People(column=source_column)
    ids = IdFinder() if task_columns and options.sources is None else None
    new_columns = _NewColumns(not_new, kept, texts, people)
    labels = Counter[str]()
    tag_cells = Counter[str]()
    head_labels = defaultdict[str, Counter[str]](Counter)
    present = Counter[str]()  # the task's columns -> the rows of the tables that have them
    categories = defaultdict[str, Counter[str]](Counter)
    category_people = defaultdict[str, WordPeople](lambda: WordPeople(people))
    header = dict[str, None]()  # a set that keeps its order
    rows = 0
    for client, table in tables.read(form.adapt_reading(options.reading), Remarks()):
        rows += len(table)
        persons = people.identify(table)
        places = [place for place in map(table.find, (*form.learned, *form.label_columns)) if place is not None]
        places = places or [table.place(form.label_columns[0], label_remedy())]
        header |= dict.fromkeys(table.names)
        if task.kind == "classification":
            labels.update(_count_labels(task.labels, table, places[0]))
        elif form.has_tags:
            tag_cells.update(count_cells(table, places[0]))
        for head in form.heads:
            if head.is_one_hot and (at := table.find(head.name)) is not None:
                head_labels[head.name].update(_count_labels(head.labels, table, at))
        for column in inputs:
            if (at := table.find(column.name)) is not None:
                present[column.name] += len(table)
                if isinstance(column, Category):
                    # `chosen` is negative for a cell that is not one of the column's categories. Unless it is a gap, it
                    # is new. With `alone=False`, the other cells help to decide whether one such as `F` or `1` means
                    # yes or no.
                    chosen, gaps = read_categories(table, at, [*map(str, column.values)], alone=False)
                    is_new = (chosen < 0) & ~gaps
                    categories[column.name].update(count_words(table, at, is_new))
                    category_people[column.name].add(table, at, persons, is_new)
        # A task that does not describe its columns cannot gain any.
        if task_columns is not None:
            new_columns.add(table, {*places}, options.client_column, persons)
        if ids is not None and new_columns.has_any:
            client_place = None if options.client_column is None else table.find(options.client_column)
            ids.add(table, "" if options.clients else client, client_place)
    if not rows or (inputs and not present):
        raise DataFileInvalid(f"no table has rows with a column of task {task.name}: expected data of this task")
    growth = compare_labels(task, labels)
    if form.has_tags:
        tags = count_tags(tag_cells, task.labels)
        growth = Growth(merge_counts({tag: count for tag, count in tags.items() if tag not in task.labels}))
    new_classes = {head.name: Classes(head.labels).find_new(head_labels[head.name]) for head in form.heads}
    growth = replace(growth, head_classes={name: [*merge_spellings(new)] for name, new in new_classes.items() if new})
    growth = new_columns.propose(growth, rows, has_trees=isinstance(task.learner, Trees))
    free = [one.name for one in growth.columns if plain(one.name) not in kept]
    if ids is not None and (new_id := ids.find(form.learned[0], (), free)) is not None:
        others = tuple(one for one in growth.columns if one.name != new_id)
        growth = replace(growth, columns=others, left_out={**growth.left_out, new_id: IS_SOURCE})
    found = {name: [*merge_counts(counts)] for name, counts in categories.items() if counts}
    frequent = {name: category_people[name].select_frequent(values) for name, values in found.items()}
    return replace(
        growth,
        categories={name: values for name, values in frequent.items() if values},
        with_rare=(*(name for name in found if frequent[name] != found[name]), *growth.with_rare),
        gone=tuple(one.name for one in inputs if one.name not in present),
        # Columns that an earlier update has `added` may be missing from some tables.
        incomplete=tuple(
            name for name, count in present.items() if count < rows and task_columns and name not in task_columns.added
        ),
        header=tuple(header),
    )


def _count_labels(classes: Sequence[str], table: Table, place: int) -> Counter[str]:
    """Count the rows of each label in the column at `place`. The task's classes are spelt as the task has them."""
    numbers, unknown = number_classes(table, place, Classes(classes))
    known = np.bincount(numbers[numbers >= 0])
    counts = Counter({classes[number]: int(count) for number, count in enumerate(known) if count})
    counts.update(count_words(table, place, unknown))
    return counts


class _NewColumns:
    """Surveys the columns whose plain names are not `known`. Any table may lack any of them."""

    def __init__(self, known: Collection[str], kept: Collection[str], texts: Collection[str], people: People) -> None:
        self._known = known
        self._kept = kept
        self._texts = texts
        self._people = people
        self._surveys = dict[str, ColumnSurvey]()
        self._column_people = dict[str, ColumnPeople]()
        # The columns that are not copies of the label: they differ from it in some table, or the user keeps them.
        self._unlike_label = set[str]()

    @property
    def has_any(self) -> bool:
        """Whether a table so far has had a new column."""
        return bool(self._surveys)

    def add(self, table: Table, labels: Collection[int], client_column: str | None, persons: Persons) -> None:
        """Survey the new columns of one more table, whose labels are in the columns at `labels`."""
        owner = None if client_column is None else table.place(client_column, f"one for {option('client_column')}")
        # The second result of `distinct` numbers each row's client.
        clients = None if owner is None else distinct(table.columns[owner])[1]
        for at, name in enumerate(table.names):
            key = plain(name)
            if key in self._known:
                continue
            survey = self._surveys.setdefault(key, ColumnSurvey(name, key in self._kept, key in self._texts))
            survey.add(table, at, clients)
            self._column_people.setdefault(key, ColumnPeople(survey, self._people)).add(table, at, persons)
            # A copy of the label would give the answer away, so it becomes an input only if the user keeps it.
            if key in self._kept or not any(have_equal_cells(table, at, label) for label in labels):
                self._unlike_label.add(key)

    def propose(self, growth: Growth, rows: int, *, has_trees: bool) -> Growth:
        """Return the growth with these columns, for tables with this many rows in all."""
        columns = list[Column]()
        unclear = dict[str, str]()
        left_out = dict[str, str]()
        # The words of a text column are hashed into `buckets` inputs. With many cells of text there are fewer buckets.
        buckets = choose_buckets(rows * len(self._texts))
        max_categories = choose_max_categories(self._surveys.values(), rows, has_trees=has_trees)
        for key, survey in self._surveys.items():
            # A few cells may equal the label by chance, so a copy needs `MIN_COPIED_ROWS` values.
            is_copy = survey.values >= MIN_COPIED_ROWS and key not in self._unlike_label
            try:
                proposal = "it is a copy of the label" if is_copy else survey.proposal(buckets, max_categories)
                proposal = self._column_people[key].protect(proposal)
            except DataFileInvalid as error:
                unclear[survey.name] = str(error)
                continue
            if not isinstance(proposal, str):  # a string is the reason why the column is left out
                columns.append(replace(proposal, gaps=survey.values < rows))
            elif survey.values:
                left_out[survey.name] = proposal
        with_rare = tuple(one.name for key, one in self._surveys.items() if self._column_people[key].has_rare)
        return replace(growth, columns=tuple(columns), unclear=unclear, left_out=left_out, with_rare=with_rare)
