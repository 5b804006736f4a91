"""Import labelled logs: each window is an example.

`LogSource` reads one file at a time, divides it by client, person and series, and cuts each piece with `labelled.py`.
The windows wait in a spool, so that they need not all be in memory. Each client's are then divided into a training and
a test part. `forecast_source.py` has the subclass for forecasts.

A window's *side* is whether it trains or tests, and it keeps it in later imports (ADR 61). If the task's window or hop
has changed, the earlier windows no longer exist. So the log is also cut with the earlier settings, which *traces* the
side of each row, and a new window takes the side of its rows.

`has_owners` is true if the logs name their clients, and false if `--clients` divides the windows among made-up ones.
`options.owner` is something else: the name of a site or a device that reads its own data, and to which all logs belong.
"""

import math
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import asdict, replace
from functools import cached_property
from itertools import groupby
from pathlib import Path
from typing import Any, ClassVar, Final, NamedTuple

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.common.memory import usable_memory
from edgetrain.common.spool import JoinedRows, Spool, SpooledArray
from edgetrain.common.text.durations import describe_duration
from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.option_words import option
from edgetrain.common.text.remarks import Remarks
from edgetrain.contracts import SAMPLE_WEIGHT
from edgetrain.datasets.client_parts import repeat_files, take_rows
from edgetrain.datasets.holdout.known_sides import UNKNOWN
from edgetrain.datasets.holdout.new_clients import MIN_CLIENTS, ClientClasses, RecordingSource
from edgetrain.datasets.holdout.sides import Sides
from edgetrain.datasets.holdout.sources import NO_SOURCES, name_sources
from edgetrain.datasets.holdout.stretches import find_long
from edgetrain.datasets.holdout.train_test_split import HoldOut, ImportHoldOut
from edgetrain.datasets.holdout.whole_clients import ClientChoice
from edgetrain.datasets.labels.choosing import advise_label_places
from edgetrain.datasets.logs.comparing import LogComparison
from edgetrain.datasets.logs.files import Logs
from edgetrain.datasets.logs.labelled import (
    LabelledWindows,
    choose_last,
    cut_labelled,
    estimate_windows,
    find_block_starts,
    find_overlapping,
    share_labels,
)
from edgetrain.datasets.logs.window_sides import ClientWindows, WindowSides, find_id_column, name_given_sides
from edgetrain.datasets.owners import client_id, client_ids, divide_rows
from edgetrain.datasets.source_counts import SourceCounts
from edgetrain.datasets.sources import ClientPart, checked_examples
from edgetrain.datasets.tables.client_cells import WITHOUT_CLIENT, find_clientless
from edgetrain.datasets.tables.contradictions import check_columns
from edgetrain.datasets.tables.rows import group_rows
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.inputs.classes import Classes, note_other_classes
from edgetrain.inputs.declarations import require_settings
from edgetrain.inputs.logs.date_order import DateEvidence, check_date_order
from edgetrain.inputs.logs.ordering import COPIES, ClockStandsStill
from edgetrain.inputs.logs.places import Places
from edgetrain.inputs.logs.reader import explain_no_window
from edgetrain.inputs.logs.rows import RowParser, choose_series_columns
from edgetrain.inputs.logs.series import split_series
from edgetrain.inputs.logs.spec import Windows
from edgetrain.inputs.logs.units import parse_length, parse_rate
from edgetrain.inputs.tables.columns import Columns, Number
from edgetrain.inputs.tables.examples import Form, note_unused
from edgetrain.inputs.tables.labels import WITHOUT_LABEL, label_remedy, skip_new_classes
from edgetrain.inputs.tables.persons import NO_PERSON, person_keys
from edgetrain.inputs.tables.table import Table
from edgetrain.notes import Note, has_code
from edgetrain.tasks.base import Task, advise_generating
from edgetrain.tasks.example_identity import hash_rows

BESIDE_TEST: Final = "Skipped windows that share rows with a test window"
WITHOUT_WINDOW: Final = Note("Skipped, because they have no whole window with a label", "without_window")
WITH_ONE_LABEL: Final = ", with one label; or a task with a shorter window"


class WindowBatch(NamedTuple):
    """Consecutive windows of a client's log.

    Attributes:
        client: The client's name, which is not yet its id.
        person: A number for the person, or 0 if the logs name none.
        file: The log's first file, or None for a DataFrame.
        x: The windows.
        y: Their labels.
        overlaps: For labelled logs: how many of the windows just before each share rows with it.
        sides: For labelled logs: the side that each window's rows had with earlier input settings, or UNKNOWN.
        is_test: Whether the log is in the data's own test set.
        recordings: For labelled logs: [windows, 2] with the keys of each window's id, and of its log.
        times: For forecasts: the second at which each window ends.
        lines: For an owner: an array for each window, with the lines that it is cut from or forecasts.
    """

    client: str
    person: int
    file: Path | None
    x: Array | SpooledArray
    y: Array
    overlaps: Array = np.empty(0)
    sides: Array = np.empty(0)
    is_test: bool = False
    recordings: Array = np.empty(0)
    times: Array = np.empty(0)
    lines: Array = np.empty(0, object)


class LogSource(RecordingSource):
    """Labelled logs. A file is one log, or one for each client or person that it names."""

    kind: ClassVar[str] = "csv"

    def __init__(
        self,
        task: Task,
        tables: Logs,
        hold_out: HoldOut,
        given: Mapping[str, str],
        *,
        skips_new_classes: bool = False,
    ) -> None:
        """Check the task and the options. No log is read yet.

        Args:
            task: The task, whose input is `Windows`.
            tables: The logs.
            hold_out: The rule for the test set.
            given: The user's options for logs, such as `rate`, by their names in Python.
            skips_new_classes: Whether rows of classes that the task lacks are skipped, instead of refused.

        Raises:
            UsageError: the options contradict the task.
        """
        settings = require_settings(task, Windows)
        options = tables.options
        self._task = task
        self._tables = tables
        self._hold_out = hold_out
        self._settings = settings
        self._rate = parse_rate(given.get("rate"))
        self._time_column = given.get("time_column")
        self._has_classes = task.kind == "classification"
        self._skips_new_classes = skips_new_classes and self._has_classes
        label = options.label_column or (task.label_column if self._has_classes else None)
        # `Form` describes the columns of any table. Here it serves to find and read the labels.
        channels = Columns(*map(Number, settings.channels), missing=settings.missing)
        self._form = Form.create(task.name, task.kind, task.labels, label, channels)
        self._clients = options.clients or len(tables)
        self.has_owners = options.clients is None
        self.has_own_test = tables.has_test
        #: The columns that divide the log that was read last.
        self._series_columns: list[str] = []
        #: The column of ids that the logs have, if any.
        self._id_column: str | None = None
        #: The windows that `_collect_classes` has cut, so that `__iter__` need not cut them again.
        self._kept: tuple[list[WindowBatch], Remarks] | None = None
        if settings.is_forecast:
            _check_forecast(task, settings, label)
            if options.person_column is None and options.source_column is not None:
                raise UsageError(
                    f"{option('sources')} names a column, but a forecast is tested on its latest period: leave it out"
                )
        # A forecast's label is also its first input, which the check would otherwise refuse.
        check_columns(task, replace(self._form, learned=()) if settings.is_forecast else self._form, options)
        if task.kind == "multilabel":
            raise UsageError(f"task {task.name} has several labels for a window: expected one class, or numbers")
        for name, samples in (("window", settings.length), ("hop", settings.hop), ("ahead", settings.ahead)):
            if name in given and parse_length(given[name], name).count_samples(settings.calendar) != samples:
                in_task = describe_duration(samples / settings.rate, "") if samples else "none"
                if settings.steps and samples:
                    in_task = settings.describe_samples(samples)
                raise UsageError(
                    f"{option(name)} is {given[name]}, and task {task.name} has {in_task}. {advise_generating(task)}"
                )

    def description(self) -> Mapping[str, Any]:
        """Return the logs by hash, and all that decides their windows."""
        # The reading options are listed flat. The entries that are set to None are dropped below, like all that are
        # empty.
        options = {
            **asdict(self._tables.options.reading),
            **asdict(self._tables.options),
            "reading": None,
            "is_log": None,
        }
        options |= {"label_column": [*self._form.learned], "rate": self._rate, "time_column": self._time_column}
        return {
            "kind": self.kind,
            "files": self._tables.hashes(),
            "hold_out": asdict(self._hold_out),
            "windows": self._settings.to_json(),
            **{name: value for name, value in options.items() if value not in (None, (), {})},
        }

    def list_classes(self) -> ClientClasses:
        """Return each client's classes; no client if the data have their own test set, or too few clients."""
        if self._tables.has_test or (self._tables.options.client_column is None and self._clients < MIN_CLIENTS):
            return {}
        return self._collect_classes()

    def list_clients(self) -> set[str]:
        """Return the clients that have windows. This cuts all logs."""
        return {*self._collect_classes()}

    def _collect_classes(self) -> ClientClasses:
        """Return each client's classes, and keep the windows for the parts."""
        remarks = self._tables.remarks()
        self._kept = [*self._cut_logs(remarks)], remarks
        classes = defaultdict[str, set[int]](set)
        for batch in self._kept[0]:
            classes[batch.client].update(batch.y.tolist() if self._has_classes else ())
        ids = client_ids(classes)
        return {ids[name]: numbers for name, numbers in classes.items()}

    def __len__(self) -> int:
        """Return the number of parts: two for each client, as far as the clients are known."""
        return 2 * self._clients

    def __iter__(self) -> Iterator[ClientPart]:
        """Yield the parts, client by client."""
        options = self._tables.options
        remarks = self._tables.remarks()
        # `_cut_logs` is a generator, so nothing is cut if the kept windows replace it. With earlier settings the logs
        # are always cut anew, which traces their rows' sides.
        batches: Iterable[WindowBatch] = self._cut_logs(remarks)
        if self._kept is not None and not self.earlier_settings:
            batches, remarks = self._kept
        self._kept = None
        is_by_file = options.client_column is None and options.clients is None
        comparison = LogComparison(self._task, self._form)
        self._window_sides = WindowSides(Sides(self.earlier_sides), self._hold_out)
        # If files are clients, a client is complete when the next one begins. Otherwise any file may have more of its
        # windows, and the constant key makes one group of all batches.
        for _, together in groupby(batches, lambda one: is_by_file and one.client):
            by_name = defaultdict[str, list[WindowBatch]](list)
            for batch in together:
                by_name[batch.client if self.has_owners else "all"].append(batch)
            ids = client_ids(by_name, remarks)
            self._clients = max(self._clients, len(ids))
            for name in sorted(by_name, key=ids.__getitem__):
                if self.has_owners and options.owner is None and not self._settings.is_forecast:
                    comparison.add(ids[name], [(one.file, one.x) for one in by_name[name]])
                yield from self._make_parts(ids[name], by_name.pop(name), remarks)
        self.notes = [*comparison.list_sentences(), *remarks.sentences(), *self._window_sides.describe(self._id_column)]
        self.tests_latest |= self._window_sides.tests_latest
        # Wherever a recording is cut, its stretches are the sources in place of its id.
        is_drawn = bool(self._hold_out.share) and not (self._hold_out.last or self.has_own_test)
        self.id_column = self._id_column if is_drawn and not self.tests_latest else None

    def _cut_logs(self, remarks: Remarks) -> Iterator[WindowBatch]:
        """Yield the windows of all logs, and add what was skipped or irregular to the remarks.

        Raises:
            DataFileInvalid: a log is invalid or too large, or no log has a window.
        """
        spool = Spool()
        windows_by_client = Counter[str]()
        first_files: dict[str, str] = {}
        settings = self._settings
        row_counts = SourceCounts()
        total = 0
        no_window_message = ""
        self._counts = row_counts
        self.origins = {"train": [], "test": []}
        # `_earlier` has the other settings of the task's earlier data, and `_untraced` those with which no window has
        # been recognised yet. Tracing counts as complete only if there are such settings, and all have today's texts
        # for gaps.
        self._earlier = self.restore_settings(settings)
        self._untraced = [*self._earlier]
        self.has_traced_sides = {one.missing for one in self._earlier} == {settings.missing}
        # For each series: read its labels, order its rows by time, find their earlier sides, check its size, and cut
        # it.
        for client, table in self._read_tables(remarks):
            counts = Counter[str]()
            total_before = total
            places = Places()
            for name, person, series, log in self._split_series(client, table):
                parser = RowParser(settings, counts, self._rate, self._time_column)
                skipped = Counter[str]()
                labels, learned = self._read_labels(log, skipped)
                # `rows` are positions in the table, in the order of time, and `seconds` their times. `labels` [rows, n]
                # keeps the table's order.
                seconds, rows = parser.order_whole(log)
                places.add_series(parser.places, series)
                if self._has_classes:
                    share_labels(labels, rows, parser.sensors.group_rows(log).values())
                    unlabelled = int(np.isnan(labels).sum()) - skipped.total()
                    counts[WITHOUT_LABEL] += unlabelled
                    row_counts.unlabelled += unlabelled
                row_counts.add(int((~np.isnan(labels).any(1)).sum()), skipped, is_test=self._tables.is_last_a_test)
                recordings = self._find_recordings(f"{name}/{table.name}/{series}", log, learned)[rows]
                self._note_unused(log, parser, learned)
                row_sides, copies = self._trace_rows(name, log, labels, has_clock=bool(parser.find_clock_columns(log)))
                earlier_copies = counts[COPIES]
                lines = log.lines[rows]
                expected = estimate_windows(settings, seconds, labels[rows, 0], are_classes=self._has_classes)
                self._check_size(name, expected + (windows_by_client[name] if self.has_owners else total))
                # `spans` [windows, 2] has each window's first row and the one after its last, in the order of time.
                for x, y, overlaps, spans in self._cut_log(parser, log, seconds, rows, labels):
                    total += len(x)
                    windows_by_client[name] += len(x)
                    x, y = checked_examples(
                        self._task, f"client {name}", x, y[:, 0].astype(np.int64) if self._has_classes else y
                    )
                    earlier_sides = np.full(len(x), UNKNOWN)
                    if self._earlier:
                        # A window takes the lowest side of its rows: training wins over test, and test over unknown.
                        earlier_sides[:] = [row_sides[begin:end].min(initial=UNKNOWN) for begin, end in spans]
                    yield WindowBatch(
                        name,
                        person,
                        self._tables.last_file,
                        spool.put(x),
                        y,
                        overlaps,
                        earlier_sides,
                        self._tables.is_last_a_test,
                        recordings[np.minimum(spans.sum(axis=1) // 2, len(rows) - 1)],
                        lines=_list_lines(lines, spans if self._tables.options.owner else spans[:0]),
                    )
                no_window_message = no_window_message or explain_no_window(
                    log.where, settings, seconds, counts, WITH_ONE_LABEL
                )
                if copies - {counts[COPIES] - earlier_copies}:  # other channels have numbered the rows otherwise
                    self.has_traced_sides = False
            if total == total_before:
                remarks.name(WITHOUT_WINDOW, table.name)
            elif self._tables.options.owner:
                split = "test" if self._tables.is_last_a_test else "train"
                self.origins[split].append((self._tables.find_origin(table), total - total_before))
            self._add_remarks(table, counts, places, first_files, remarks)
        self.has_traced_sides &= not self._untraced
        note_other_classes(row_counts.other, remarks)
        if no_window_message and not total and not row_counts.other:
            raise DataFileInvalid(no_window_message)

    def _find_recordings(self, name: str, log: Table, learned: Iterable[int]) -> Array:
        """Return for each row [rows, 2] the key of its id, and that of its part of the log with this `name`."""
        options = self._tables.options
        own = np.repeat(name_sources([name]), len(log))
        if source := self._tables.last_source:
            return np.stack([np.repeat(name_sources([source]), len(log)), own], axis=1)
        column = options.source_column
        if column is None and self._hold_out.sources is None:
            others = (*self._settings.list_columns(), *filter(None, [options.client_column]))
            column = find_id_column(log, {*learned, *map(log.find, others)}, self._settings.length)
        if column is None:
            return np.stack([own, own], axis=1)
        self._id_column = column
        ids = person_keys(log, column)
        return np.stack([np.where(ids == NO_PERSON, own, ids), own ^ ids], axis=1)

    def _note_unused(self, log: Table, parser: RowParser, learned: Iterable[int]) -> None:
        """Note the columns of a log that have no role. `learned` are the positions of its labels."""
        options = self._tables.options
        roles = (*self._series_columns, options.client_column, options.person_column, self._id_column)
        named = filter(None, (*self._settings.list_columns(), *roles))
        note_unused(log, [*learned, *parser.find_clock_columns(log), *map(log.find, named)])

    @staticmethod
    def _add_remarks(
        table: Table, counts: Counter[str], places: Places, first_files: dict[str, str], remarks: Remarks
    ) -> None:
        """Add a table's irregularities and notes.

        A skipped column is named with its first file, which `first_files` records.
        """
        for remark, count in (+counts).items():
            remarks.add(remark, ", ".join(filter(None, [table.name, places.describe(remark)])), count)
        for remark, what in table.notes:
            is_repeated = has_code(remark, "skipped_column") and first_files.setdefault(remark, what) != what
            remarks.name(remark, "and further logs" if is_repeated else what)

    def _check_size(self, name: str, windows: int) -> None:
        """Refuse more windows than a client can have in memory while it trains."""
        # A window's bytes as float32. A client may fill half of the memory, and with `--clients` the windows are
        # divided among that many.
        size = 4 * math.prod(self._settings.shape)
        most = min(limits.MAX_WINDOWS_BYTES, self._memory // 2) // size * (self._tables.options.clients or 1)
        if windows > most:
            raise DataFileInvalid(
                f"the logs of {name} give too many windows, about {windows:,}: expected at most {most:,} on this "
                "machine; use a longer hop, a lower rate, or fewer logs for each client"
            )

    @cached_property
    def _memory(self) -> int:
        return usable_memory()

    def _cut_log(
        self, parser: RowParser, log: Table, seconds: Array, rows: Array, labels: Array
    ) -> Iterator[LabelledWindows]:
        """Yield the windows of a log whose `seconds` and `rows` are those of the parser's `order_whole`."""
        pieces = ((seconds[place], values, labels[rows[place]]) for place, values in parser.read_values(log, rows))
        try:
            yield from cut_labelled(parser.settings, pieces, parser.counts, are_classes=self._has_classes)
        except ClockStandsStill as error:
            raise DataFileInvalid(f"{log.where}: {error}") from None

    def _trace_rows(self, name: str, log: Table, labels: Array, *, has_clock: bool) -> tuple[Array, set[int]]:
        """Cut a client's log with each of the earlier settings, to find the sides that its rows had.

        Returns:
            The side of each row in the order of time, and the different numbers of repeated rows that these cuts have
                skipped. If the current settings skip another number, the rows' positions do not match.
        """
        sides = np.full(len(log), UNKNOWN, np.uint8)
        copies = set[int]()
        rate = None if has_clock else self._rate
        for settings in self._earlier:
            counts = Counter[str]()
            owner = self._choose_owner(client_id(name))
            try:
                parser = RowParser(settings, counts, rate, self._time_column)
                for windows in self._cut_log(parser, log, *parser.order_whole(log), labels):
                    found = self.earlier_sides.find(hash_rows(windows.x), owner=owner)["side"]
                    for (begin, end), side in zip(windows.rows, found, strict=True):
                        # Training has the lowest number, so a row that was in any training window counts as trained on.
                        sides[begin:end] = np.minimum(sides[begin:end], side)
                    if (found != UNKNOWN).any() and settings in self._untraced:
                        self._untraced.remove(settings)
            except DataFileInvalid:  # as when it has lost a channel; the import then warns
                self.has_traced_sides = False
            copies.add(counts[COPIES])
        return sides, copies

    def _choose_owner(self, client: str) -> str | None:
        """Return the client if only its own earlier examples may decide its sides."""
        is_apart = isinstance(self._hold_out, ImportHoldOut) and self._hold_out.is_apart
        return client if is_apart and self.has_owners else None

    def _read_tables(self, remarks: Remarks) -> Iterator[tuple[str, Table]]:
        """Yield each table with its client, after checking the order of day and month.

        A logger may begin a file each day, so the dates of a client's files are also checked together, at the end.
        """
        settings = self._settings
        by_client = defaultdict[str, DateEvidence](lambda: DateEvidence.from_settings(settings))
        for client, table in self._tables.read(self._form.adapt_reading(self._tables.options.reading), remarks):
            clock = RowParser(settings, Counter(), self._rate, self._time_column).find_clock_columns(table)
            check_date_order(DateEvidence.from_settings(settings), table, clock)
            by_client[client].add(table, clock)
            yield client, table
        for evidence in by_client.values():
            for remark, cell in evidence.check():
                remarks.name(remark, cell)

    def _split_series(self, client: str, table: Table) -> Iterator[tuple[str, int, str | None, Table]]:
        """Yield the client, the person, the name and the rows of each series in a table.

        The name is None unless a client may have several series.
        """
        client_column = plain(self._tables.options.client_column or "")
        for name, person, log in self._split_logs(client, table):
            columns = choose_series_columns(
                self._settings, log, self._rate, self._time_column, self._tables.options.ignored
            )
            self._series_columns = columns
            for series, rows in split_series(log, [one for one in columns if plain(one) != client_column]):
                yield name, person, series, rows

    def _split_logs(self, client: str, table: Table) -> Iterator[tuple[str, int, Table]]:
        """Yield the logs in a table, each with its client and its person."""
        # The first result of `places` is the position of the column of clients, or None.
        if (place := self._tables.places(table)[0]) is not None:
            table = table.drop_rows(find_clientless(table, place), WITHOUT_CLIENT)
            groups = dict(group_rows(table, place))
            for name, log in zip(groups, table.split([*groups.values()]), strict=True):
                yield name, 0, log
        elif (column := self._tables.options.person_column) is not None:
            keys = person_keys(table, column)
            order = np.argsort(keys, kind="stable")
            of_persons = np.split(order, np.flatnonzero(np.diff(keys[order])) + 1)
            for rows, log in zip(of_persons, table.split(of_persons), strict=True):
                yield client, int(keys[rows[0]]), log
        else:
            yield client, 0, table

    def _read_labels(self, log: Table, skipped: Counter[str]) -> tuple[Array, list[int]]:
        """Return each row's labels or NaN, and the positions of their columns.

        Rows of new classes may be added to `skipped`.
        """
        if self._has_classes:
            # This only raises if the column is missing, with advice that also names the other places of labels.
            log.place(self._form.learned[0], f"{label_remedy()}; or {advise_label_places()}")
        # The files of several sensors have the same line numbers, so a further column tells their rows apart.
        known = replace(log, names=(*log.names, ""), columns=[*log.columns, np.arange(len(log))], notes=[])
        if self._skips_new_classes and (place := log.find(self._form.learned[0])) is not None:
            known, others = skip_new_classes(known, place, Classes(self._form.labels))
            skipped.update(others)
        labelled, y, weights, places = self._form.extract_labels(known)
        if weights is not None:
            raise DataFileInvalid(f"{log.where} has the column {SAMPLE_WEIGHT}, but windows take no weights: rename it")
        log.notes.extend(note for note in known.notes if not has_code(note[0], "without_label"))
        labels = np.full((len(log), len(places)), np.nan)
        # The added last column has the original position of each row that is left.
        labels[np.asarray(labelled.columns[-1])] = y.reshape(-1, len(places))
        return labels, places

    def _make_parts(self, client: str, batches: list[WindowBatch], remarks: Remarks) -> Iterator[ClientPart]:
        """Yield a client's training and test part. With `--clients`, divide the windows among that many first."""
        options = self._tables.options
        x = JoinedRows([one.x for one in batches])
        sizes = [len(one.x) for one in batches]
        y = np.concatenate([one.y for one in batches])
        files = repeat_files([(one.file, len(one.x)) for one in batches])
        persons = None if options.person_column is None else np.repeat([one.person for one in batches], sizes)
        trained, tested, sources = self._choose_sides(client, batches, x, persons, remarks)
        lines = np.concatenate([one.lines for one in batches]) if options.owner else None
        shares = {client: np.arange(len(y))}
        if options.clients is not None:
            shares = divide_rows(y, options.clients, options.alpha, replace(self._hold_out, last=False))
        for name, rows in shares.items():
            for is_test, chosen in ((False, rows[trained[rows]]), (True, rows[tested[rows]])):
                if len(chosen):
                    yield ClientPart(
                        name,
                        is_test,
                        x.select(chosen),
                        y[chosen],
                        persons=take_rows(persons, chosen),
                        files=files[chosen],
                        sources=take_rows(sources, chosen),
                        lines=take_rows(lines, chosen),
                    )

    def _choose_sides(
        self, client: str, batches: list[WindowBatch], x: JoinedRows, persons: Array | None, remarks: Remarks
    ) -> tuple[Array, Array, Array | None]:
        """Return which of a client's windows train, which test, and their sources."""
        y = np.concatenate([one.y for one in batches])
        classes = y if self._has_classes else np.zeros(len(y), np.int64)
        ids, logs = np.concatenate([one.recordings for one in batches]).T
        keys = hash_rows(x)
        known = self.earlier_sides.find(keys, owner=self._choose_owner(client))["side"]
        windows = ClientWindows(
            keys,
            # An id with most of a class, such as the only device's, leaves it to the logs.
            np.asarray(np.where(find_long(ids, classes), logs, ids)),
            classes,
            np.concatenate([one.overlaps for one in batches]),
            # The windows' rows may have had sides with other settings.
            np.minimum(known, np.concatenate([one.sides for one in batches])),
        )
        hold_out = self._hold_out
        if self._tables.has_test:
            tested = np.repeat([one.is_test for one in batches], [len(one.x) for one in batches])
            sources = name_given_sides(windows, tested)
        elif hold_out.last or not hold_out.share or persons is not None:
            tested = hold_out.mark_tests(client, x, persons)
            sources = name_given_sides(windows, tested)
        else:
            tested, sources = self._choose_tested(client, x, windows)
        trained = ~find_overlapping(tested, windows.overlaps)
        if lost := int((~trained & ~tested).sum()):
            remarks.add(BESIDE_TEST, client, lost)
        return trained, tested, persons if persons is not None or hold_out.sources == NO_SOURCES else sources

    def _choose_tested(self, client: str, x: JoinedRows, windows: ClientWindows) -> tuple[Array, Array]:
        """Return which of a client's windows are test windows, and their sources."""
        hold_out = self._hold_out
        share = hold_out.share
        # The fraction of each class's windows at which its test windows end. With 1, the last ones test.
        end = 1.0
        if isinstance(hold_out, ImportHoldOut):
            # The share depends on the size of all data, which is estimated from this client's.
            share = hold_out.choose_share(len(x) * (self._clients if self.has_owners else 1))
            has_last_numbers = self._settings.label_at == "end" and not self._has_classes
            if has_last_numbers and self.has_owners and self._clients >= MIN_CLIENTS:
                # If every machine's last windows tested, the model would never learn what precedes a failure.
                end = ClientChoice(seed=hold_out.seed).draw(client)
        if hold_out.sources != NO_SOURCES:
            return self._window_sides.divide(client, windows, share, end, self._choose_owner(client))
        if isinstance(hold_out, ImportHoldOut):
            return choose_last(windows.classes, windows.overlaps, share, windows.earlier, end), windows.recordings
        # Each window follows the draw of its block's first one, so that few windows are lost next to test windows.
        return hold_out.mark_tests(client, x)[find_block_starts(windows.overlaps)], windows.recordings


def _list_lines(lines: Array, spans: Array) -> Array:
    """Return an array that has an array of each window's lines. `lines` are in the order of time."""
    return np.fromiter((lines[begin:end] for begin, end in spans), object, len(spans))


def _check_forecast(task: Task, settings: Windows, label: str | None) -> None:
    """Raise `UsageError` unless the task, and the user's label column, name the channel that is forecast."""
    channel = settings.channels[0]
    if task.kind != "regression" or [*map(plain, task.labels)] != [plain(channel)]:
        raise UsageError(
            f"task {task.name} has `ahead`, and the labels {listed(task.labels)}: "
            f"expected a regression of its first channel, {channel}"
        )
    if label is not None and plain(label) != plain(channel):
        raise UsageError(
            f"{option('label_column')} is {label}, and task {task.name} forecasts {channel}. {advise_generating(task)}"
        )
