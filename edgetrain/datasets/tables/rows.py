"""Import tables, in which each row is an example.

An import encodes the tables one by one, joins the rows of each client,
finds their sources, and splits them into a training and a test part. The options say who the clients are:

- by default, each file or folder is one;
- `client_column` names each row's client;
- `clients` is a number of made-up clients, among which all rows are divided;
- `owner` is the name of a site or a device that reads its own tables, and is the only client.

A *piece* is the examples of one client in one table, and a *part* is a client's training or test examples. An example's
*side* is training or test, and it keeps that side in later imports. `HoldOut` has the settings of the test set; with
`last`, each client's latest rows are tested. A *place* is a column's index, except in remarks and messages. The
attributes `earlier_columns` and `earlier_sides` come from `ClientSource`, and describe the task's previous data.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from itertools import groupby, islice
from pathlib import Path
from typing import Any, ClassVar, Final, cast

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.common.spool import Spool
from edgetrain.common.text.names import plain
from edgetrain.common.text.remarks import Remarks
from edgetrain.contracts.columns import TOKENIZER, TOKENIZER_FILE, without_tokenizer_file
from edgetrain.datasets.arrays.copies import Beginnings
from edgetrain.datasets.arrays.in_memory import WithTestSet
from edgetrain.datasets.client_parts import Examples, repeat_files
from edgetrain.datasets.holdout.recurrences import Recurrences
from edgetrain.datasets.holdout.row_sources import ClientRows, RowSources, join_rows
from edgetrain.datasets.holdout.sides import Sides
from edgetrain.datasets.holdout.train_test_split import HoldOut
from edgetrain.datasets.owners import client_ids, divide_rows
from edgetrain.datasets.source_counts import SourceCounts
from edgetrain.datasets.sources import NO_CLIENT, ClientPart, ClientSource
from edgetrain.datasets.tables.contradictions import check_columns, check_event_column, check_label_column
from edgetrain.datasets.tables.differences import Differences
from edgetrain.datasets.tables.encoder import EncodedTable, InputColumns, TableEncoder
from edgetrain.datasets.tables.event_counts import EventCounts
from edgetrain.datasets.tables.files import Tables
from edgetrain.datasets.tables.row_ids import TableIds
from edgetrain.datasets.tables.row_times import RowClocks, order_by_time
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.classes import note_other_classes
from edgetrain.inputs.tables.cells import distinct, read_cell_text
from edgetrain.inputs.tables.columns import Column, Columns, Date, Number
from edgetrain.inputs.tables.examples import describe_skipped
from edgetrain.inputs.tables.group_rows import read_group_cells
from edgetrain.inputs.tables.table import Table
from edgetrain.inputs.tables.values import describe_unknown_categories
from edgetrain.inputs.tables.warehouses import read_stored_table
from edgetrain.tasks.base import Task

ARTIFICIAL_STRATA: Final = (
    "Each of the made-up clients has its own baseline hazard, so the result differs a little from Cox's model of the "
    "whole table. For that one, leave out --clients"
)


@dataclass
class _Findings:
    """What one pass over the tables collects besides the examples.

    Attributes:
        remarks: what was skipped or changed, for the user.
        sides: which examples are for training and which for testing, also in earlier imports.
        sources: which rows belong together.
        clocks: the columns that have each client's times.
        recurrences: the inputs that readings at different times share.
        beginnings: the first rows of each table, by which a copy of a file is noticed.
        files: each table's file, with its number of examples. Only a site or a device has this and the next.
        origins: the same, with the file or folder at the top to which each table belongs.
    """

    remarks: Remarks
    sides: Sides
    sources: RowSources
    clocks: RowClocks
    recurrences: Recurrences = field(default_factory=Recurrences)
    beginnings: Beginnings = field(default_factory=Beginnings)
    files: list[tuple[Path | None, int]] = field(default_factory=list)
    origins: list[tuple[str, int]] = field(default_factory=list)

    def add_table(self, encoded: EncodedTable, examples: Examples, columns: Columns, tables: Tables) -> None:
        """Record the table that `tables` has read last."""
        x, y, _ = examples
        self._recognise_rows(encoded.table, x, columns)
        self.beginnings.note_repeat(encoded.table.name, x, y, self.remarks)
        if encoded.client_place is None and tables.options.owner:
            self.files.append((tables.last_file, len(y)))
            self.origins.append((tables.find_origin(encoded.table), len(y)))

    def _recognise_rows(self, table: Table, x: Array, columns: Columns) -> None:
        """Find a table's rows among those that the task had with other columns, by encoding them as it did then."""
        present = columns.to_json()
        for stored in self.sides.known.columns:
            if stored == without_tokenizer_file(present):
                continue
            # The history has no tokenizer's file, so only the present one can give a row its earlier tokens.
            if TOKENIZER in stored:
                if stored[TOKENIZER]["sha256"] != present.get(TOKENIZER, {}).get("sha256"):
                    self.remarks.name("Rows may change sides, because an earlier version had other tokens", table.name)
                    continue
                earlier = Columns.of_json({**stored, TOKENIZER_FILE: present[TOKENIZER_FILE]})
            else:
                earlier = Columns.of_json(stored)
            try:
                completed = earlier.fill_added(replace(table, notes=[]))
                self.sides.recognise(x, _allow_gaps(earlier).encode(completed))
            except DataFileInvalid:
                self.remarks.name(
                    "Rows may change sides, because they lack the columns of an earlier version", table.name
                )


class TableSource(ClientSource):
    """Tables with a column of labels, or one for each label or number that is learned."""

    kind: ClassVar[str] = "csv"

    def __init__(self, task: Task, tables: Tables, hold_out: HoldOut, *, skips_new_classes: bool = False) -> None:
        options = tables.options
        self._task = task
        self._tables = tables
        self._hold_out = hold_out
        self._encoder = TableEncoder(task, tables, skips_new_classes=skips_new_classes)
        #: Which columns are labels (`learned`), and the encoding of the inputs if the task declares one (`columns`).
        self._form = self._encoder.form
        self._clients = options.clients or len(tables)
        self.reading = self._encoder.reading
        self.has_owners = options.clients is None  # the clients are real, and not made up
        self._ids = TableIds(options, self._form, hold_out)
        check_columns(task, self._form, options)
        tables.check_clients(self._form.learned)
        if options.owner is None and options.label_column is not None:
            for _, table in islice(tables.read(self.reading, Remarks()), 1):
                check_label_column(task, table, options.label_column)
        if options.owner is None and options.event_column is not None and self._form.event is not None:
            for _, table in islice(tables.read(self.reading, Remarks()), 1):
                check_event_column(task, table, self._form.event)
        self.weighted = self._encoder.is_weighted

    @property
    def inputs(self) -> InputColumns:
        """The encoding of the inputs."""
        return self._encoder.choose_inputs(self.earlier_columns)

    def description(self) -> Mapping[str, Any]:
        """Return the tables by hash, and the options that were given."""
        options = asdict(self._tables.options)
        options = options.pop("reading") | options
        declared = self._form.columns.columns if self._form.columns else ()
        dates = [column for column in declared if isinstance(column, Date)]
        del options["sources"]  # the hold-out has it
        del options["label_columns"]  # they only repeat the task's
        if all(date.day_first == options["day_first"] for date in dates):
            del options["day_first"]  # it changes nothing, so it must not change the data set's id
        description: dict[str, Any] = {
            "kind": self.kind,
            "files": self._tables.hashes(),
            "hold_out": asdict(self._hold_out),
        }
        description |= {name: value for name, value in options.items() if value not in (None, (), {})}
        if self._form.columns and self._form.columns.sources:
            description["sources"] = self._form.columns.sources
        if self._form.columns and self._form.columns.quick_draws:
            description["quick_draws"] = True
        if self._hold_out.last:
            description["order"] = "time"  # imports in the order of the files have another id
        if self._form.event is not None:
            description |= {"label_column": self._form.learned[0], "event_column": asdict(self._form.event)}
        if len(self._form.learned) == 1:
            description["label_column"] = self._form.learned[0]
        if self._encoder.has_examples and not self._form.columns:
            description["columns"] = [*self.inputs.columns.names]
        return description

    def __len__(self) -> int:
        """Return the number of parts: two for each client, as far as the clients are known."""
        return 2 * self._clients

    def __iter__(self) -> Iterator[ClientPart]:
        """Yield the parts, client by client. The notes are complete after the last one."""
        options = self._tables.options
        inputs = self.inputs if self._encoder.has_examples else None
        columns = None if inputs is None else inputs.columns
        if columns is not None and not self._form.columns:
            self.columns = columns.names  # the data set remembers the order that the first table has decided
        clocks = RowClocks(columns, (*self._form.learned, *self._form.label_columns))
        are_files = options.client_column is None and options.clients is None
        sources = RowSources(replace(self._hold_out, clients=len(self._tables) if are_files else 1), self._task)
        findings = _Findings(self._tables.remarks(), Sides(self.earlier_sides), sources, clocks)
        self.origins = {"train": findings.origins}
        differences = Differences(self._task, columns, self._form.learned, are_owners=self.has_owners)

        # These are chained generators: tables become pieces, pieces whole clients, and clients parts.
        pieces = self._read_pieces(inputs, findings)
        if options.clients is None:
            clients = sources.mark(self._order(rows, findings) for rows in self._join_clients(pieces, findings))
        else:
            clients = self._pool_and_divide(pieces, options.clients, findings)
        parts = (
            part
            for rows in clients
            for part in rows.split(self._task, replace(self._hold_out, clients=self._clients), findings.sides)
        )
        yield from parts if options.owner else differences.watch(parts)

        self.recurring_inputs = findings.recurrences.list_inputs()
        copies = findings.sides.describe_copies(self.recurring_inputs)
        self.id_column = sources.id_column
        self.tests_latest = sources.tests_latest
        if sources.has_ids:
            findings.remarks.drop(describe_skipped(sources.column))
        for name in self._encoder.list_first_names() if options.group_column else ():
            if plain(name) == plain(options.group_column or ""):
                findings.remarks.drop(describe_skipped(name))
        self.notes = [*findings.remarks.sentences(), *sources.describe(), *differences.sentences(), *copies]

    def list_columns(self) -> Sequence[str]:
        """Return the columns of the first table that are not learned."""
        learned = {*map(plain, (*self._form.learned, *self._form.label_columns))}
        return [name for name in self._encoder.list_first_names() if plain(name) not in learned]

    def read(self, file: Path) -> Table:
        """Read a further table as the clients' tables are read."""
        return read_stored_table(file, self.reading)

    def read_frame(self, name: str, frame: Any) -> Table:
        """Read a further DataFrame, or a dict of columns, as the clients' tables are read."""
        return self._tables.read_frame(name, frame, self.reading)

    def add_test_table(self, table: Table) -> WithTestSet:
        """Return these data with a further table as their test set."""
        encoded = self._encoder.encode_further(table, self.inputs)
        x, y, weights = cast("Examples", encoded.examples)
        test = (x, y) if weights is None else (x, y, weights)
        return WithTestSet(self._task, self, test, self._hold_out.sources, lambda: self._ids.read(encoded))

    def _read_pieces(self, inputs: InputColumns | None, findings: _Findings) -> Iterator[ClientRows]:
        """Yield the examples of each table, or with a column of clients those of each client in it."""
        for encoded, rows in self._ids.mark(self._encode_tables(inputs, findings), findings.sources):
            if encoded.client_place is None:
                yield rows
            else:
                for name, places in group_rows(encoded.table, encoded.client_place):
                    yield replace(rows.select(places), client=name)

    def _encode_tables(
        self, inputs: InputColumns | None, findings: _Findings
    ) -> Iterator[tuple[EncodedTable, ClientRows]]:
        """Yield each table that has examples, with these."""
        self._counts = counts = SourceCounts()
        rare_words = defaultdict[str, Counter[str]](Counter)
        events = None if self._form.event is None else EventCounts(self._form.event)
        for client, table in self._tables.read(self.reading, findings.remarks):
            # The encoding fills this set with the lines that have a category which the task lacks.
            unknown_lines = set[int]()
            encoded = self._encoder.encode(replace(table, unknown_lines=unknown_lines, rare_words=rare_words), inputs)
            counts.add(len(encoded.table), encoded.skipped)
            counts.unlabelled += len(table) - len(encoded.table) - encoded.skipped.total()
            counts.unknown_categories += len(unknown_lines)
            if inputs is not None and encoded.examples is not None:
                findings.add_table(encoded, encoded.examples, inputs.columns, self._tables)
                if events is not None:
                    events.add(encoded.table, encoded.examples[1])
                times = self._read_times(encoded, encoded.examples, client, findings)
                files = repeat_files(findings.files[-1:]) if findings.files else None
                if files is not None and table.parts:
                    files = encoded.table.find_parts()
                where = encoded.table.where
                rows = ClientRows(client, where, encoded.examples, times, persons=encoded.persons, files=files)
                if (by := self._tables.options.group_column) is not None:
                    rows = replace(rows, group_cells=read_group_cells(encoded.table, by, self._form.columns))
                yield encoded, rows if files is None else replace(rows, lines=encoded.table.lines)
            for remark, place in encoded.table.notes:
                findings.remarks.name(remark, place)
        # Only all tables together show whether a category is rare, or is one that the task should get.
        for column, words in rare_words.items():
            if frequent := {word: rows for word, rows in words.items() if rows >= limits.MIN_GROUP}:
                counts.unknown_categories += sum(frequent.values())
                findings.remarks.state(describe_unknown_categories(column, [*frequent]))
        note_other_classes(counts.other, findings.remarks)
        if events is not None:
            events.note(findings.remarks)
        if self.columns:
            findings.remarks.name("Input columns", ", ".join(name or "(without a name)" for name in self.columns))

    def _read_times(self, encoded: EncodedTable, examples: Examples, client: str, findings: _Findings) -> Array | None:
        """Add a table's readings to the findings, and return their times."""
        table = encoded.table
        places = findings.clocks.find_places(client, table, encoded.client_place)
        findings.clocks.check_input(table, places, findings.remarks)
        # An import also uses the times to tell copies from new readings.
        if places and self._tables.options.owner is None:
            findings.recurrences.add_rows(*examples[:2], [table.columns[place] for place in places])
            if self._task.kind == "regression":
                findings.clocks.suggest_forecast(examples[1], findings.remarks)
        if self._hold_out.last:
            return findings.clocks.read_times(table, places, findings.remarks)
        if self._hold_out.sources is not None or self._ids.is_named:
            return None
        return findings.clocks.read_times(table, places, Remarks())

    def _join_clients(self, pieces: Iterator[ClientRows], findings: _Findings) -> Iterator[ClientRows]:
        """Yield all examples of each client. Unless each has its own file or folder, this first reads all tables."""
        options = self._tables.options
        if options.client_column is None and options.owner is None:
            for client, group in groupby(pieces, key=lambda piece: piece.client):
                own = [*group]
                yield join_rows(own, client, own[0].where if len(own) == 1 else f"client {client}")
            return
        # Any table may add to any client, so all pieces wait until the last is read.
        by_name = defaultdict[str, list[ClientRows]](list)
        spool = Spool()
        for piece in pieces:
            by_name[piece.client].append(_put_aside(piece, spool))
        self._clients = len(by_name)
        ids = client_ids(by_name, findings.remarks)
        for name in sorted(by_name, key=ids.__getitem__):
            yield join_rows(by_name.pop(name), ids[name], f"client {name}")

    def _pool_and_divide(self, pieces: Iterator[ClientRows], clients: int, findings: _Findings) -> Iterator[ClientRows]:
        """Yield the examples of all tables, divided among this number of made-up clients."""
        of_tables = [*pieces]
        if not of_tables:
            return
        pooled = self._order(join_rows(of_tables, NO_CLIENT, ""), findings)
        # The pieces are copied into `pooled`, so their memory is freed.
        of_tables.clear()
        # The user's last rows are those of each client's own stretch of the table, so its sources are found later.
        if not self._hold_out.last:
            (pooled,) = findings.sources.mark([pooled])
        labels = pooled.examples[1]
        # Given the total, the choice of sides does not depend on how the rows are divided among the clients.
        findings.sides.pooled = len(labels)
        if self._task.kind == "survival" and clients > 1:
            findings.remarks.state(ARTIFICIAL_STRATA)
        if self._task.kind not in ("regression", "survival"):
            labels = labels.astype(np.int64)
        ids = pooled.sources if findings.sources.has_ids else None
        divided = divide_rows(labels, clients, self._tables.options.alpha, self._hold_out, ids)
        self._clients = len(divided)
        spool = Spool()
        waiting = {name: _put_aside(pooled.select(rows), spool) for name, rows in divided.items()}
        has_keys = pooled.has_keys
        del pooled
        joined = (
            replace(join_rows([waiting.pop(name)], name, f"client {name}"), has_keys=has_keys)
            for name in sorted(divided)
        )
        yield from findings.sources.mark(joined) if self._hold_out.last else joined

    def _order(self, rows: ClientRows, findings: _Findings) -> ClientRows:
        """Return rows with the order of their times. If the user tests on the last ones, they are put into it."""
        order = order_by_time(rows.times, findings.remarks if self._hold_out.last else Remarks())
        if order is None:
            return replace(rows, times=None)
        if (np.diff(order) == 1).all():
            return rows
        return rows.select(order) if self._hold_out.last else replace(rows, order=order)


def _allow_gaps(encoding: Columns) -> Columns:
    """Return an encoding in which each column of numbers has a mean for its empty cells."""
    columns: list[Column] = []
    for column in encoding.columns:
        if isinstance(column, Number):
            columns.append(replace(column, mean=column.mean or 0.0))
        else:
            columns.append(column)
    return Columns(*columns, tokenizer=encoding.tokenizer)


def _put_aside(rows: ClientRows, spool: Spool) -> ClientRows:
    """Hand the inputs to the spool, which keeps large amounts out of memory. The other arrays are small, and stay."""
    x, y, weights = rows.examples
    return replace(rows, examples=(cast("Array", spool.put(x)), y, weights))


def group_rows(table: Table, place: int) -> list[tuple[str, Any]]:
    """Return each text of the column at `place`, in sorted order, with the numbers of the rows that have it."""
    cells, cell_of_row = distinct(table.columns[place])
    # Different cells may have the same text, so they are numbered again. Sorting the rows by that number puts each
    # group together.
    names, name_of_cell = np.unique([*map(read_cell_text, cells)], return_inverse=True)
    name_of_row = name_of_cell.astype(np.min_scalar_type(len(names)))[cell_of_row]  # small types are sorted faster
    ends = np.bincount(name_of_row).cumsum()
    groups = np.split(np.argsort(name_of_row, kind="stable"), ends[:-1])
    return list(zip(names.tolist(), groups, strict=True))
