"""Import tables: each row is an example."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import asdict, replace
from functools import cached_property
from itertools import groupby, islice
from pathlib import Path
from typing import Any, ClassVar

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.classes import Classes, note_other_classes
from edgetrain.common.text.names import plain
from edgetrain.common.text.remarks import Remarks
from edgetrain.contracts import SAMPLE_WEIGHT
from edgetrain.datasets.arrays.copies import Beginnings
from edgetrain.datasets.client_parts import Examples, join_parts, make_parts, repeat_files
from edgetrain.datasets.holdout.neighbours import Neighbours
from edgetrain.datasets.holdout.sides import Sides
from edgetrain.datasets.holdout.train_test_split import HoldOut
from edgetrain.datasets.named_inputs import choose_columns
from edgetrain.datasets.owners import client_ids, divide_rows
from edgetrain.datasets.sources import ClientPart, ClientSource
from edgetrain.datasets.tables.contradictions import check_columns, check_label_column
from edgetrain.datasets.tables.differences import Differences
from edgetrain.datasets.tables.files import Tables
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.arrays.examples import expected_number, first_outside
from edgetrain.inputs.tables.cells import distinct, read_cell_text
from edgetrain.inputs.tables.clocks import IS_CLOCK, is_clock
from edgetrain.inputs.tables.columns import Columns, Date, Number
from edgetrain.inputs.tables.examples import Form, note_unused
from edgetrain.inputs.tables.inputs import EXACT, plain_inputs
from edgetrain.inputs.tables.labels import skip_new_classes
from edgetrain.inputs.tables.persons import Persons, person_keys
from edgetrain.inputs.tables.reading import read_table
from edgetrain.inputs.tables.table import Table
from edgetrain.tasks.base import Task, columns_of


class TableSource(ClientSource):
    """Tables with a column of labels, or one for each label or number that is learned.

    The task's `columns` encode the inputs. Without them, the inputs are the other columns of numbers, in the order of `choose_columns`.
    """

    kind: ClassVar[str] = "csv"

    def __init__(self, task: Task, tables: Tables, hold_out: HoldOut, *, skips_new_classes: bool = False) -> None:
        self._skips_new_classes = skips_new_classes and task.kind == "classification"
        options, own = tables.options, columns_of(task)
        label = options.label_column or (task.label_column if task.kind == "classification" else None)
        self._task, self._tables, self._hold_out = task, tables, hold_out
        self._form = Form.create(task.name, task.kind, task.labels, label, own)
        self.reading = self._form.adapt_reading(options.reading)
        self._clients, self.has_owners = options.clients or len(tables), options.clients is None
        taken = {plain(name) for name in (*self._form.learned, *(own.names if own else ()))}
        check_columns(task, self._form, options)
        if options.owner is None and options.label_column is not None:
            for _, table in islice(tables.read(self.reading, Remarks()), 1):
                check_label_column(task, table, options.label_column)
        self.weighted = (
            self._first is not None and self._first[0].find(SAMPLE_WEIGHT) is not None and SAMPLE_WEIGHT not in taken
        )

    def description(self) -> Mapping[str, Any]:
        """Return the tables by hash, and the options that were given."""
        options = {**asdict(self._tables.options.reading), **asdict(self._tables.options), "reading": None}
        columns = self._form.columns.columns if self._form.columns else ()
        if all(column.day_first == options["day_first"] for column in columns if isinstance(column, Date)):
            del options["day_first"]  # it changes nothing
        given = {name: value for name, value in options.items() if value not in (None, (), {})}
        label = {"label_column": self._form.learned[0]} if len(self._form.learned) == 1 else {}
        order = {"columns": [*self.inputs[0].names]} if self._first and not self._form.columns else {}
        return {
            "kind": self.kind,
            "files": self._tables.hashes(),
            "hold_out": asdict(self._hold_out),
            **given,
            **label,
            **order,
        }

    def __len__(self) -> int:
        """Return the number of parts: two for each client, as far as the clients are known."""
        return 2 * self._clients

    def __iter__(self) -> Iterator[ClientPart]:
        """Yield the parts, client by client."""
        remarks, options = self._tables.remarks(), self._tables.options
        persons: list[Persons] = []  # only an owner names them, whose pieces are all read before its parts
        files: list[tuple[Path | None, int]] = []
        sides, neighbours = Sides(self.earlier_sides), Neighbours(self._hold_out)
        pieces: Any = self._pieces(remarks, persons, files, sides, neighbours)
        is_by_file = (options.client_column, options.clients, options.owner) == (None, None, None)
        pieces = _by_client(pieces) if is_by_file else self._gather_clients(pieces, remarks, sides)
        parts = (
            part
            for client, where, examples in pieces
            for part in make_parts(
                self._task,
                client,
                where,
                examples,
                replace(self._hold_out, clients=self._clients),
                sides,
                np.concatenate(persons) if persons else None,
                repeat_files(files) if files else None,
            )
        )
        columns = None if self._first is None else self.inputs[0]
        differences = Differences(self._task, columns, self._form.learned, are_owners=options.clients is None)
        yield from parts if options.owner else differences.watch(parts)
        self.notes = [*remarks.sentences(), *differences.sentences(), *sides.describe_copies()]
        self.caveats = (
            []
            if persons
            else neighbours.list_caveats(is_divided=options.clients is not None, is_one_owner=bool(options.owner))
        )

    def read(self, file: Path) -> Table:
        """Read a further table as the clients' tables are read."""
        return read_table(file, self.reading)

    def encode_table(self, table: Table) -> tuple[Array, Array]:
        """Return the examples and labels of a further table, such as a test set."""
        table, y, *_ = self._form.extract_labels(self._adapt(table, Counter()))
        return self.inputs[0].encode(table), y

    def _adapt(self, table: Table, skipped: Counter[str]) -> Table:
        """Return a table that is older or newer than the task as the task takes it, and count the rows that are `skipped`."""
        if self._skips_new_classes and (place := table.find(self._form.learned[0])) is not None:
            table, counts = skip_new_classes(table, place, Classes(self._form.labels))
            skipped.update(counts)
        return table if self._form.columns is None else self._form.columns.fill_added(table)

    @cached_property
    def _first(self) -> tuple[Table, list[int]] | None:
        """Return the first table with examples, and the positions of its labels and weights."""
        for _, read in self._tables.read(self.reading, Remarks()):
            table, _, _, learned = self._form.extract_labels(self._adapt(read, Counter()))
            if len(table):
                return table, learned
        return None

    @property
    def inputs(self) -> tuple[Columns, list[int] | None]:
        """Return the encoding of the inputs, and their positions if not all have a name of their own."""
        if self._form.columns is not None:
            return self._form.columns, None
        if self._first is None:
            raise DataFileInvalid(f"task {self._task.name}: the tables have no rows with labels: expected at least one")
        table, learned = self._first
        client, ignored, kept = self._tables.places(table)
        others = [place for place in range(len(table.names)) if place not in (*learned, client, *ignored)]
        places = plain_inputs(table, others, self._task.x.size, self._task.name, kept)
        names = [table.names[place] for place in places]
        if not all(names) or len(set(names)) < len(names):
            return Columns(*map(Number, names)), places
        return choose_columns(self._task, table.where, names, self.earlier_columns), None

    def _pieces(
        self,
        remarks: Remarks,
        persons: list[Persons],
        files: list[tuple[Path | None, int]],
        sides: Sides,
        neighbours: Neighbours,
    ) -> Iterator[tuple[str, str, Examples]]:
        """Yield the examples of each table with its client and its name, or with `client_column` those of each client in it.

        With `person_column`, the persons of each table's examples are appended to `persons`. An owner's `files` get their numbers of rows.
        """
        if self._first is not None:
            columns, fixed = self.inputs
            self.columns = () if self._form.columns else columns.names
        self.origins, skipped = {"train": []}, Counter[str]()
        beginnings, person = Beginnings(), self._tables.options.person_column
        for client, read in self._tables.read(self.reading, remarks):
            owner = self._tables.places(read)[0]
            owned = read if owner is None else read.drop_rows(read.numbers(owner).gaps, "Skipped rows without a client")
            table, y, weights, learned = self._form.extract_labels(self._adapt(owned, skipped))
            if len(table):
                if self.weighted != (weights is not None):
                    raise DataFileInvalid(
                        f"{table.where}: expected the column {SAMPLE_WEIGHT} in all tables, or in none"
                    )
                places = fixed or [
                    table.place(name, f"the columns of {'the task' if self._form.columns else 'the first table'}")
                    for name in columns.names
                ]
                x = self._check_ranges(table, columns.encode(table, places), places)
                self._check_clocks(table, places)
                _recognise_rows(table, x, columns, sides, remarks)
                persons += [] if person is None else [person_keys(table, person)]
                note_unused(table, [*places, *learned, owner, None if person is None else table.find(person)])
                if owner is None and self._tables.options.owner:
                    self.origins["train"].append((self._tables.find_origin(table), len(y)))
                    files.append((self._tables.last_file, len(y)))
                beginnings.note_repeat(table.name, x, y, remarks)
                for name, rows in [(client, slice(None))] if owner is None else group_rows(table, owner):
                    neighbours.add_examples(x[rows], y[rows])
                    yield name, table.where, (x[rows], y[rows], None if weights is None else weights[rows])
            for remark, what in table.notes:
                remarks.name(remark, what)
        note_other_classes(skipped, remarks)
        if self.columns:
            remarks.name("Input columns", ", ".join(name or "(without a name)" for name in self.columns))

    def _check_ranges(self, table: Table, x: Array, places: list[int]) -> Array:
        """Check that columns have the units of the first table and the task's range, and note whole numbers that float32 rounds."""
        first = table if self._first is None else self._first[0]
        for place in places if table.units and first.units else ():
            unit, wanted = table.units[place], first.units[first.find(table.names[place]) or 0]
            if unit and wanted and plain(unit) != plain(wanted):
                raise DataFileInvalid(
                    f"{table.where}: {table.describe_column(place)} is in {unit}: expected {wanted}, as in {first.where}"
                )
        if self._form.columns is None and (wrong := first_outside(x, self._task.x_range)) is not None:
            raise DataFileInvalid(
                f"{table.cell(wrong[0], places[wrong[1]])}: expected {expected_number(self._task.x_range)}"
            )
        for place in places:
            values = table.numbers(place).values
            large = values[np.abs(values) > EXACT]
            if (large % 1 == 0).all() and (large.astype(np.float32) != large).any():
                table.notes.append(
                    (
                        f"Whole numbers of {table.describe_column(place)} above {EXACT:,} are rounded to float32",
                        table.name,
                    )
                )
        return x

    def _check_clocks(self, table: Table, places: list[int]) -> None:
        """Refuse a clock among the inputs. It is only noted if the task names it, or if the reader cannot change the task."""
        kept = self._tables.places(table)[2]
        for place in places:
            name = table.names[place]
            if place in kept or not is_clock(name, table.numbers(place).values, is_strict=True):
                continue
            if name and self._form.columns is None and self._tables.options.owner is None:
                raise DataFileInvalid(
                    f"{table.where}: {name} would be an input, but {IS_CLOCK}: expected {len(places)} columns besides it, or "
                    f"--keep-column {name}"
                )
            table.notes.append(
                (f"The task takes {table.describe_column(place)} as an input, but {IS_CLOCK}", table.name)
            )

    def _gather_clients(
        self, pieces: Iterator[tuple[str, str, Examples]], remarks: Remarks, sides: Sides
    ) -> Iterator[tuple[str, str, Examples]]:
        """Join the pieces of each client; or join all, and divide them among the clients."""
        options, by_name = self._tables.options, defaultdict[str, list[Examples]](list)
        for name, _, examples in pieces:
            by_name[name if options.clients is None else ""].append(examples)
        whole = {name: join_parts(parts) for name, parts in by_name.items()}
        if options.clients is not None and whole:
            x, y, weights = whole.pop("")
            sides.pooled = len(y)
            kinds = y if self._task.kind == "regression" else y.astype(np.int64)
            for name, rows in divide_rows(kinds, options.clients, options.alpha, self._hold_out).items():
                whole[name] = x[rows], y[rows], None if weights is None else weights[rows]
        ids, self._clients = client_ids(whole, remarks), len(whole)
        for name in sorted(whole, key=ids.__getitem__):
            yield ids[name], f"client {name}", whole.pop(name)


def _recognise_rows(table: Table, x: Array, columns: Columns, sides: Sides, remarks: Remarks) -> None:
    """Find a table's rows among those that the task had with other columns, by encoding them as it did then."""
    for earlier in (Columns.of_json(one) for one in sides.known.columns if one != columns.to_json()):
        filled = (replace(one, mean=one.mean or 0.0) if isinstance(one, Number) else one for one in earlier.columns)
        try:
            sides.recognise(x, Columns(*filled).encode(earlier.fill_added(replace(table, notes=[]))))
        except DataFileInvalid:
            remarks.name("Rows may change sides, because they lack the columns of an earlier version", table.name)


def _by_client(pieces: Iterator[tuple[str, str, Examples]]) -> Iterator[tuple[str, str, Examples]]:
    """Join the tables of each client's folder, which follow each other."""
    for client, group in groupby(pieces, key=lambda piece: piece[0]):
        _, places, parts = zip(*group, strict=True)
        yield client, places[0] if len(places) == 1 else f"client {client}", join_parts(parts)


def group_rows(table: Table, place: int) -> list[tuple[str, Any]]:
    cells, codes = distinct(table.columns[place])
    names, merged = np.unique([*map(read_cell_text, cells)], return_inverse=True)
    owners = merged[codes]
    return [
        *zip(
            names.tolist(), np.split(np.argsort(owners, kind="stable"), np.bincount(owners).cumsum()[:-1]), strict=True
        )
    ]
