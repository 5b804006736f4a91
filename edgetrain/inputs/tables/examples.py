"""Convert a table's rows into a task's examples, alike in imports, on devices and for predictions.

`Form` is what all of them share: it says how a file is read for a task, and extracts the labels. The inputs are encoded
by `Form.columns` (`columns.py`).

A `Table` has a file's cells by column, and a `Reading` has the options and hints with which a file is read. A *place*
is a column's position in a table, from 0. In a file without a header, the columns are named by their numbers, from "1".
A *gap* is a missing value.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Self

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.names import listed
from edgetrain.common.text.option_words import option
from edgetrain.contracts import SAMPLE_WEIGHT, Kind, TaskSpec
from edgetrain.contracts.heads import Head
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.inputs.classes import Classes
from edgetrain.inputs.tables.columns import Category, Columns, Number, Text
from edgetrain.inputs.tables.events import EventColumn, with_signed_times
from edgetrain.inputs.tables.head_labels import extract_head_labels
from edgetrain.inputs.tables.labels import label_remedy, skip_new_classes, with_classes, with_numbers, with_tags
from edgetrain.inputs.tables.reading import Reading
from edgetrain.inputs.tables.table import Table
from edgetrain.inputs.tables.tags import skip_new_tags
from edgetrain.notes import Note


@dataclass(frozen=True)
class Form:
    """What a task expects of a table.

    Attributes:
        kind: what the task learns, such as classification.
        labels: the names of its classes, or of the labels or numbers that it predicts.
        learned: the names of the columns that have the labels.
        columns: the encoding of the inputs, or None if the task does not describe them.
        heads: the model's outputs, if it has several.
        event: for survival, the column of events. `learned` has that of the times, and then this one.
    """

    kind: Kind
    labels: tuple[str, ...]
    learned: tuple[str, ...]
    columns: Columns | None
    heads: tuple[Head, ...] = ()
    event: EventColumn | None = None

    @classmethod
    def create(
        cls,
        task: str,
        kind: Kind,
        labels: tuple[str, ...],
        label_column: str | None,
        columns: Columns | None,
        heads: tuple[Head, ...] = (),
        event: EventColumn | None = None,
    ) -> Self:
        """Return the form of the task named `task`.

        The labels are read from `label_column`. Without one, each of `labels` is the name of a column, as for a task
        that predicts several labels or numbers. Several labels in one column are tags.

        Raises:
            UsageError: the task predicts several columns, and `label_column` is given, too.
        """
        learned = labels if label_column is None else (label_column,)
        form = cls(kind, labels, learned if event is None else (*learned, event.name), columns, heads, event)
        if kind != "classification" and len(labels) > 1 and label_column is not None and not form.has_tags:
            names = [head.name for head in heads] or labels
            raise UsageError(
                f"task {task} predicts {len(names)} columns, {listed(names)}: "
                f"expected {option('label_column')} with all of them, or with none"
            )
        return form

    @property
    def has_tags(self) -> bool:
        """Whether one column lists the labels that apply to each row."""
        is_elsewhere = len(self.learned) == 1 and self.learned[0] not in self.labels
        return self.kind == "multilabel" and len(self.labels) > 1 and is_elsewhere and not self.heads

    @property
    def token_inputs(self) -> int:
        """How many of an example's last inputs are the ids of tokens."""
        return 0 if self.columns is None else self.columns.token_inputs

    @property
    def label_columns(self) -> tuple[str, ...]:
        """The names of the label columns as a user gives them. For heads, `learned` has a name for each number."""
        return tuple(head.name for head in self.heads if head.has_loss) or self.learned

    @classmethod
    def from_spec(cls, spec: TaskSpec) -> tuple[Self, Columns]:
        """Return the form of a program or a published version, and its columns.

        Raises:
            UsageError: its data were not tables.
        """
        if spec.input_spec.columns is None:
            raise UsageError(
                f"task {spec.task} has no columns: expected a model that was trained on tables, "
                "imported with this version"
            )
        columns = Columns.of_json(spec.input_spec.columns)
        # Without a label column, `create` takes the labels' own names as those of their columns.
        label = spec.input_spec.label_column or ("label" if spec.kind == "classification" else None)
        event = EventColumn.find(spec.input_spec)
        return cls.create(spec.task, spec.kind, spec.labels, label, columns, spec.heads, event), columns

    def adapt_reading(self, given: Reading) -> Reading:
        """Return the user's options `given`, with what this form expects in a file.

        The expected names of columns help to find the header, and the classes and categories (`words`) help to find the
        file's encoding.
        """
        names = (*self.label_columns, *(self.columns.names if self.columns else ()))
        # If all columns are named by numbers from 1, the training data had no header. The file is then read without
        # one, unless the user says otherwise.
        is_numbered = self.columns is not None and all(name.isdecimal() and int(name) for name in names)
        columns = self.columns.columns if self.columns else ()
        categories = [str(value) for column in columns if isinstance(column, Category) for value in column.values]
        return replace(
            given,
            names=(*given.names, *names),
            words=(*self.labels, *(label for head in self.heads for label in head.labels), *categories),
            texts=[column.name for column in columns if isinstance(column, Text)],
            header=False if given.header is None and is_numbered else given.header,
            missing=(*given.missing, *(self.columns.missing if self.columns else ())),
        )

    def request(self, given: Reading) -> Reading:
        """Return how to read a file for a prediction.

        This is as in `adapt_reading`, but no row is left out because of the other rows.
        """
        # Setting `measured` is what tells the reader that the rows want predictions.
        columns = self.columns.columns if self.columns else ()
        return replace(
            self.adapt_reading(given), measured=[column.name for column in columns if isinstance(column, Number)]
        )

    def extract_labels(self, table: Table) -> tuple[Table, Array, Array | None, list[int]]:
        """Read the labels of a table, and drop the rows that have none.

        Returns:
            The remaining table, its labels, its sample weights or None, and the positions of the columns that were
                read. The labels are class numbers [rows] for a classification without heads, and otherwise
                [rows, labels].

        Raises:
            DataFileInvalid: a column is missing, or a label or a weight is invalid.
        """
        if self.heads:
            table, y, places = extract_head_labels(table, self.heads, self.labels)
        elif self.event is not None:
            places = [table.place(self.learned[0], label_remedy()), self.event.locate(table)]
            table, y = with_signed_times(table, places[0], self.event)
        else:
            # `remedy` says in the error for a missing column what was expected.
            remedy = label_remedy() if len(self.learned) == 1 else "one for each label"
            places = [table.place(name, remedy) for name in self.learned]
            if self.kind == "classification":
                table, y = with_classes(table, places[0], Classes(self.labels))
            elif self.has_tags:
                table, y = with_tags(table, places[0], self.labels)
            else:
                table, y = with_numbers(table, places)
        # A column `sample_weight` has the examples' weights, unless the task takes it as an input.
        place = table.find(SAMPLE_WEIGHT)
        if place is None or (self.columns is not None and SAMPLE_WEIGHT in self.columns.names):
            return table, y, None, places
        weights = table.require_numbers(place).values
        # A gap is NaN, which fails the comparison, too.
        if not (good := weights >= 0).all():
            raise DataFileInvalid(f"{table.cell(int(good.argmin()), place)}: expected a number from 0")
        return table, y, weights, [*places, place]

    def locate_classes(self, table: Table) -> dict[int, Classes]:
        """Return the position of each of the table's label columns that names a class, with its classes."""
        if self.kind == "classification":
            named = {self.learned[0]: self.labels}
        else:
            named = {head.name: head.labels for head in self.heads if head.is_one_hot and head.has_loss}
        places = {table.find(name): classes for name, classes in named.items()}
        return {place: Classes(classes) for place, classes in places.items() if place is not None}

    def skip_new_labels(self, table: Table) -> tuple[Table, Counter[str]]:
        """Return the table without the rows of classes or tags that the task lacks, and the number of rows of each."""
        if self.has_tags and (place := table.find(self.learned[0])) is not None:
            return skip_new_tags(table, place, self.labels)
        skipped = Counter[str]()
        for place, classes in self.locate_classes(table).items():
            table, counts = skip_new_classes(table, place, classes)
            skipped.update(counts)
        return table, skipped

    def align_new_rows(self, table: Table) -> Table:
        """Return a table for a prediction, with the names of columns that the training data had.

        Columns without a header are called 1, 2, 3. If the label was column 1 and the new rows lack it, their columns
        have to be called 2, 3.
        """
        if (
            table.has_header
            or self.columns is None
            or not all(name.isdecimal() for name in (*self.label_columns, *self.columns.names))
        ):
            return table
        # `numbers` names the training data's columns up to the last one that is used, and `others` is that without the
        # labels' columns. The table is renamed only if it has exactly that many columns.
        numbers = [str(number + 1) for number in range(max(map(int, (*self.label_columns, *self.columns.names))))]
        others = tuple(number for number in numbers if number not in self.label_columns)
        return replace(table, names=others) if len(table.names) == len(others) else table


def describe_skipped(column: str) -> Note:
    """Return the remark on a column that is neither an input nor a label."""
    return Note(f"Skipped the column {column}, which the task does not use", "skipped_column", subject=column)


def note_unused(table: Table, used: Sequence[int | None]) -> None:
    """Add a note to the table for each column whose position is not in `used`.

    A column that has neither a name nor a value gets none.
    """
    for place in sorted(set(range(len(table.names))) - set(used)):
        if table.names[place] or not np.all(table.numbers(place).gaps):
            table.notes.append((describe_skipped(table.name_column(place)), table.name))
