"""Encode labelled tables as a task's examples, and check that each fits the task and the first table.

`TableSource` in `rows.py` passes each table of an import through one `TableEncoder`. The first table with examples
settles what the task leaves open: the input columns, their units, and whether rows have sample weights.

A *place* is a column's position in a table. A task may describe its inputs in `columns`, which say how each column
becomes numbers. A task without them takes plain numbers. A `Form` is what the task expects of a table: those `columns`,
its classes (`labels`), and the names of the columns with the labels (`learned`). A *gap* is a missing value. A table's
`notes` are pairs of a sentence for the user and the table's name.
"""

import shlex
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.option_words import option
from edgetrain.common.text.remarks import Remarks
from edgetrain.contracts import SAMPLE_WEIGHT
from edgetrain.datasets.client_parts import Examples
from edgetrain.datasets.named_inputs import choose_columns
from edgetrain.datasets.tables.client_cells import WITHOUT_CLIENT, find_clientless
from edgetrain.datasets.tables.files import TableOptions, Tables
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.inputs.arrays.examples import expected_number, first_outside
from edgetrain.inputs.tables.cells import clip_to_float32, is_within
from edgetrain.inputs.tables.clocks import IS_CLOCK, has_clock_name, is_clock
from edgetrain.inputs.tables.columns import Columns, Date, Number
from edgetrain.inputs.tables.events import EventColumn
from edgetrain.inputs.tables.examples import Form, note_unused
from edgetrain.inputs.tables.inputs import EXACT, plain_inputs
from edgetrain.inputs.tables.persons import Persons, person_keys
from edgetrain.inputs.tables.table import Table
from edgetrain.tasks.base import Task, advise_generating, columns_of


class InputColumns(NamedTuple):
    """The encoding of a table's inputs.

    Columns are usually found by their names, and `places` is None. It has their positions if a name is empty or
    repeated.
    """

    columns: Columns
    places: list[int] | None = None


@dataclass(frozen=True)
class EncodedTable:
    """A table with its examples.

    Attributes:
        table: its rows that are examples, and the notes about it.
        skipped: the number of rows of each class that the task lacks.
        examples: the inputs, the labels, and the sample weights or None. It is None itself if no row is left.
        client_place: the position of the column that names each row's client, if there is one.
        persons: a number for each row, which the rows of one person share; None unless a column names people.
        unused: the names of the columns that are neither inputs nor labels, and name no client.
    """

    table: Table
    skipped: Counter[str]
    examples: Examples | None = None
    client_place: int | None = None
    persons: Persons | None = None
    unused: tuple[str, ...] = ()


def make_form(task: Task, options: TableOptions) -> Form:
    """Return what a task expects of tables that are read with these options.

    Raises:
        UsageError: they name several label columns, which are not the task's.
    """
    own = None
    if task.kind == "classification":
        own = task.label_column
    elif task.kind == "multilabel":
        own = task.input_spec.label_column
    label = options.label_column or own
    event = _choose_event(task, options)
    form = Form.create(task.name, task.kind, task.labels, label, columns_of(task), task.output_heads, event)
    named = sorted(map(plain, options.label_columns))
    if named and named not in (sorted(map(plain, form.learned)), sorted(map(plain, form.label_columns))):
        advice = f". {advise_generating(task)}" if options.owner is None else ""
        raise UsageError(
            f"{option('label_column')} names {listed(options.label_columns)}, but task {task.name} predicts "
            f"{listed(form.label_columns)}: expected the same, or none{advice}"
        )
    return form


def _choose_event(task: Task, options: TableOptions) -> EventColumn | None:
    """Return the task's column of events, or the one that the options name in its place."""
    own = EventColumn.find(task.input_spec)
    if options.event_column is None or (own is not None and plain(own.name) == plain(options.event_column)):
        return own
    if own is None:
        advice = f". {advise_generating(task)}" if options.owner is None else ""
        raise UsageError(f"{option('event_column')} is for survival, and task {task.name} has no events{advice}")
    return EventColumn.parse(options.event_column)


class TableEncoder:
    """Encodes all tables of an import alike.

    The task's `columns` encode the inputs. Without them, the inputs are the first table's other columns of numbers.
    """

    def __init__(self, task: Task, tables: Tables, *, skips_new_classes: bool) -> None:
        """Prepare to encode `tables`, which has the files and the user's options.

        With `skips_new_classes`, rows of classes that the task lacks are skipped and counted, and not refused.
        """
        self._task = task
        self._tables = tables
        self._skips_new_classes = skips_new_classes
        self.form = make_form(task, tables.options)
        # The options for reading the files, with the names and words that the task expects in them.
        self.reading = self.form.adapt_reading(tables.options.reading)

    @cached_property
    def _first(self) -> tuple[Table, list[int]] | None:
        """The first table with examples, and the positions of its labels and weights."""
        # The remarks and the counts of skipped rows are dropped here, because the import reads this table again.
        for _, read in self._tables.read(self.reading, Remarks()):
            table, _, _, label_places = self.form.extract_labels(self._adapt(read, Counter()))
            if len(table):
                return table, label_places
        return None

    @property
    def has_examples(self) -> bool:
        """Whether any table has a row with a label."""
        return self._first is not None

    def list_first_names(self) -> Sequence[str]:
        """Return the columns of the first table with examples."""
        return () if self._first is None else self._first[0].names

    @cached_property
    def is_weighted(self) -> bool:
        """Whether the first table has a column of sample weights that is neither an input nor a label."""
        # `_first` is the table and the positions of its labels.
        if self._first is None or self._first[0].find(SAMPLE_WEIGHT) is None:
            return False
        inputs = self.form.columns.names if self.form.columns else ()
        return SAMPLE_WEIGHT not in map(plain, (*self.form.learned, *inputs))

    def choose_inputs(self, earlier_columns: Sequence[str]) -> InputColumns:
        """Return the encoding of the inputs.

        `earlier_columns` are those of the task's last import, whose order is kept.

        Raises:
            DataFileInvalid: the task has no `columns`, and the tables have no examples or do not fit its input.
        """
        if self.form.columns is not None:
            return InputColumns(self.form.columns)
        if self._first is None:
            raise DataFileInvalid(f"task {self._task.name}: the tables have no rows with labels: expected at least one")
        table, label_places = self._first
        # These are the places of the column of clients, of the ignored columns, and of those of `--keep-column`.
        client, ignored, kept = self._tables.places(table)
        others = [place for place in range(len(table.names)) if place not in (*label_places, client, *ignored)]
        # This chooses as many columns as the model has inputs, and leaves out words and ids if there are too many.
        places = plain_inputs(table, others, self._task.x.size, self._task.name, kept)
        names = [table.names[place] for place in places]
        if not all(names) or len(set(names)) < len(names):
            return InputColumns(Columns(*map(Number, names)), places)
        return InputColumns(choose_columns(self._task, table.where, names, earlier_columns))

    def encode(self, table: Table, inputs: InputColumns | None) -> EncodedTable:
        """Return a table's examples. `inputs` is the result of `choose_inputs`, or None if no table has examples.

        Raises:
            DataFileInvalid: a column is missing, or a value does not fit the task or the first table.
        """
        # The first result of `places` is the position of the column of clients, or None.
        client_place = self._tables.places(table)[0]
        if client_place is not None:
            table = table.drop_rows(find_clientless(table, client_place), WITHOUT_CLIENT)
        skipped = Counter[str]()
        table, y, weights, label_places = self.form.extract_labels(self._adapt(table, skipped))
        if inputs is None or not len(table):
            return EncodedTable(table, skipped)
        if self.is_weighted != (weights is not None):
            raise DataFileInvalid(f"{table.where}: expected the column {SAMPLE_WEIGHT} in all tables, or in none")
        origin = "the task" if self.form.columns else "the first table"
        # `place` raises if a column is missing. Its second argument is what that message expects.
        places = inputs.places or [table.place(name, f"the columns of {origin}") for name in inputs.columns.names]
        x = self._encode_inputs(table, inputs.columns, places)
        used = [*places, *label_places, client_place]
        persons = None
        if (person_column := self._tables.options.person_column) is not None:
            persons = person_keys(table, person_column)
            used.append(table.find(person_column))
        note_unused(table, used)
        unused = tuple(table.names[place] for place in sorted({*range(len(table.names))} - {*used}))
        return EncodedTable(table, skipped, (x, y, weights), client_place, persons, tuple(filter(None, unused)))

    def encode_further(self, table: Table, inputs: InputColumns) -> EncodedTable:
        """Return the examples of a table that belongs to no client, such as a test set."""
        table, y, weights, _ = self.form.extract_labels(self._adapt(table, Counter()))
        return EncodedTable(table, Counter(), (inputs.columns.encode(table), y, weights))

    def _adapt(self, table: Table, skipped: Counter[str]) -> Table:
        """Return a table that fits the task, although it may be older or newer than the task.

        With `skips_new_classes`, rows of classes that the task lacks are dropped, and counted in `skipped`. Columns
        that were added to the task later, and that the table lacks, are filled with gaps.
        """
        if self._skips_new_classes:
            table, counts = self.form.skip_new_labels(table)
            skipped.update(counts)
        if self.form.columns is None:
            return table
        return self.form.columns.fill_added(table)

    def _encode_inputs(self, table: Table, columns: Columns, places: list[int]) -> Array:
        """Return the model's inputs from the columns at `places`, or raise `DataFileInvalid` if values do not fit."""
        x = columns.encode(table, places)
        if self._first is not None:
            _check_units(table, places, self._first[0])
        # Plain numbers have to be finite, and within the task's range. `outside` is the row and the input of the first
        # one that is not.
        if self.form.columns is None and (outside := first_outside(x, self._task.x_range)) is not None:
            cell = table.cell(outside[0], places[outside[1]])
            raise DataFileInvalid(f"{cell}: expected {expected_number(self._task.x_range)}")
        # A date may be a number of milliseconds, which is not rounded.
        declared = self.form.columns.columns if self.form.columns else ()
        dates = {table.find(column.name) for column in declared if isinstance(column, Date)}
        # Small numbers are neither rounded nor Unix times, which spares reading their columns again.
        small = set[int]()
        if is_within(x, EXACT - 1):
            small = {place for place, column in zip(places, columns.columns, strict=True) if isinstance(column, Number)}
        _note_rounding(table, [place for place in places if place not in dates and place not in small])
        suspects = [place for place in places if place not in small or has_clock_name(table.names[place])]
        self._check_clocks(table, suspects, len(places))
        return x

    def _check_clocks(self, table: Table, places: list[int], inputs: int) -> None:
        """Refuse a clock at these places, because a model could learn a log's labels from the time alone (ADR 61).

        A *clock* is a column of numbers that only tell the time, such as Unix times. `--keep-column` allows one. There
        is a note in place of the error if the task's `columns` have the clock, if the column has no name for that
        option, or if a site or a device (an `owner`) reads the table, because it cannot change the task.
        `inputs` is the number of all input columns.
        """
        # The third result of `places` has the columns of `--keep-column`.
        kept = self._tables.places(table)[2]
        for place in places:
            name = table.names[place]
            if place in kept or not is_clock(name, table.numbers(place).values, is_strict=True):
                continue
            if name and self.form.columns is None and self._tables.options.owner is None:
                raise DataFileInvalid(
                    f"{table.where}: {name} would be an input, but {IS_CLOCK}: "
                    f"expected {inputs} columns besides it, or {option('keep_column', shlex.quote(name))}"
                )
            table.notes.append(
                (f"The task takes {table.describe_column(place)} as an input, but {IS_CLOCK}", table.name)
            )


def _check_units(table: Table, places: list[int], first: Table) -> None:
    """Refuse a column whose header has another unit than in the first table."""
    if not table.units or not first.units:
        return
    for place in places:
        unit = table.units[place]
        # If the first table has no column of this name, the unit of its first column is compared.
        expected = first.units[first.find(table.names[place]) or 0]
        if unit and expected and plain(unit) != plain(expected):
            raise DataFileInvalid(
                f"{table.where}: {table.describe_column(place)} is in {unit}: expected {expected}, as in {first.where}"
            )


def _note_rounding(table: Table, places: list[int]) -> None:
    """Add a note to the table for each column with whole numbers that float32 cannot hold."""
    for place in places:
        values = table.numbers(place).values
        # float32 holds all whole numbers up to `EXACT`, so only larger ones can change.
        if is_within(values, EXACT):
            continue
        large = clip_to_float32(values[np.abs(values) > EXACT])
        if (large % 1 == 0).all() and (large.astype(np.float32) != large).any():
            note = f"Whole numbers of {table.describe_column(place)} above {EXACT:,} are rounded to float32"
            table.notes.append((note, table.name))
