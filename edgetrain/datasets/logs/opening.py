"""Open a folder as logs, for an existing task or for a new one.

A *log* is a table of readings in time. Opening decides three things, mostly from the first rows of each file:

1. Which files make one log. Several sensors may have a file each, and *side files* such as a README are left out.
2. Which columns have a role: the clock, the sensor's name, and the names of a long table's series.
3. Where the labels are: in a column, or one class for each log in its path or in a table that lists the logs.

The result is `Logs`, which reads the whole files later.

A *channel* is a column that the model reads. A *long table* has several *series* one below the other, such as one for
each shop. A file's *head* is its header and first rows. An *owner* is set if a site or a device reads its own data,
which then all belong to one client. The option `ahead` makes a new task a forecast. `USUAL` has the usual names of a
label column, and `plain` gives the form in which names are compared.

A `Reading` says how to parse a table: its `names` are expected columns, by which the header is found, and its `words`
are expected texts, which show the encoding. `Sensors.shared` are the columns that belong to no sensor. `Remarks`
collect notes for the user.
"""

from collections.abc import Collection, Mapping, Sequence
from copy import deepcopy
from dataclasses import replace
from pathlib import Path
from typing import Final

import numpy as np

from edgetrain import limits
from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.option_words import option
from edgetrain.common.text.remarks import Remarks
from edgetrain.contracts import SAMPLE_WEIGHT
from edgetrain.datasets.arrays.client_files import list_client_files
from edgetrain.datasets.arrays.copies import SKIPPED_COPIES, find_copies
from edgetrain.datasets.class_layout import ClassFiles, Layout, sort_files
from edgetrain.datasets.clock_finder import find_log_clock
from edgetrain.datasets.labels.choosing import DIGITS, advise_forecast, advise_label_places
from edgetrain.datasets.logs.files import Log, Logs
from edgetrain.datasets.logs.label_columns import is_axis, may_have_classes
from edgetrain.datasets.logs.sensors import find_sensor_column, find_sensor_files, parse_sensors
from edgetrain.datasets.logs.series import find_further_series
from edgetrain.datasets.logs.unread_times import list_unread_times
from edgetrain.datasets.opening import Folder
from edgetrain.datasets.splits import Split
from edgetrain.datasets.tables.files import Tables
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.inputs.classes import Classes
from edgetrain.inputs.declarations import require_settings
from edgetrain.inputs.logs.files import SIDE_FILES, LogFiles, LogFolder
from edgetrain.inputs.logs.reader import make_reading
from edgetrain.inputs.logs.sensors import Sensors
from edgetrain.inputs.logs.series import list_present
from edgetrain.inputs.logs.spec import Windows
from edgetrain.inputs.logs.split_clocks import list_clock_columns
from edgetrain.inputs.logs.times import list_named_clocks
from edgetrain.inputs.tables.cells import is_number
from edgetrain.inputs.tables.endings import ENDINGS
from edgetrain.inputs.tables.labels import USUAL, find_usual_column
from edgetrain.inputs.tables.partitions import is_partition
from edgetrain.inputs.tables.reading import Reading
from edgetrain.inputs.tables.table import Table
from edgetrain.inputs.tables.warehouses import read_stored_table
from edgetrain.tasks.base import Task, advise_generating

LOG_FILES: Final = ClassFiles(noun="logs", example="log.csv", endings=ENDINGS, are_logs=True)
#: The columns of a history that Home Assistant exports, and the states that it writes for a sensor without a reading.
HISTORY_COLUMNS: Final = ("entity_id", "state", "last_changed")
HISTORY_GAPS: Final = ("unavailable", "unknown")


def open_logs(folder: Folder, task: Task) -> Logs:
    """Return the logs for a task. Those without its label column get the classes of their paths, or of a table.

    Raises:
        UsageError: they do not fit the task or the options.
    """
    settings = require_settings(task, Windows)
    has_classes = task.kind == "classification"
    given = folder.options.tables.label_column
    # A regression's `labels` are the names of the columns that it predicts.
    label = given or (task.label_column if has_classes else task.labels[0])
    # An owner's labels are by default in the same column as those of the operator's data.
    if given is None and folder.options.owner is not None:
        label = task.input_spec.label_column or label
    named = parse_sensors(folder.options.input_options.get("sensors"))
    if named is not None and {*map(plain, named)} != {*map(plain, settings.sensors)}:
        task_sensors = listed(settings.sensors) or "none"
        raise UsageError(
            f"{option('sensors')} is for a new task: task {task.name} has {task_sensors}. {advise_generating(task)}"
        )
    if not has_classes and folder.options.labels.labels_from is not None:
        raise UsageError(f"{option('labels_from')} gives classes, and task {task.name} predicts numbers: leave it out")
    reading = make_reading(settings, replace(folder.options.tables.reading, words=task.labels))
    opener = _Opener(
        folder, replace(reading, names=(*reading.names, label), header=folder.options.tables.reading.header)
    )
    opener.find_logs(Sensors.from_settings(settings, label, *(() if has_classes else task.labels)), settings.channels)
    if has_classes and (logs := opener.try_file_labels(label, task.labels)) is not None:
        return logs
    # A regression of several columns has no single label column, unless the user names one.
    return opener.label_by_column(label if has_classes or len(task.labels) == 1 else given)


def open_new_logs(folder: Folder) -> Logs:
    """Return the logs from which a task is generated. Their options name the label column.

    Raises:
        UsageError: they do not show their sensors or their labels; the message names the options that do.
    """
    table_options = folder.options.tables
    opener = _Opener(
        folder, replace(table_options.reading, names=(*USUAL, *filter(None, [table_options.label_column])), is_log=True)
    )
    first = opener.find_sensors()
    if "ahead" in folder.options.input_options:
        return opener.label_by_column(
            table_options.label_column or _find_series(first, opener.list_free_columns(first))
        )
    if table_options.label_column is not None or folder.options.labels.labels_from is not None:
        # If the classes come from paths or a table, they are put into a new column, which is named `USUAL[0]` by
        # default.
        label = table_options.label_column or USUAL[0]
        logs = opener.try_file_labels(label, folder.options.classes)
        return opener.label_by_column(label) if logs is None else logs
    places = opener.list_free_columns(first)
    if (usual := find_usual_column(first.names, places)) is not None:
        return opener.label_by_column(first.names[usual])
    with_classes = [first.names[at] for at in places if may_have_classes(first, at)]
    last = first.names[places[-1]] if places else ""
    # No column has a usual name for labels. Only the last one is taken without being named by the user.
    if with_classes == [last]:
        return opener.label_by_column(last)
    remedy = option("label_column")
    if opener.may_have_file_labels:
        remedy += f", or {advise_label_places()}"
    if with_classes:
        raise DataFileInvalid(f"{first.where}: the labels may be in {listed(with_classes)}: expected {remedy}")
    # No column looks like classes. The last one may still be a number to learn, unless it is a sensor's axis, or the
    # logs are in subfolders and have no header. If both it and the paths could be the labels, the user has to say.
    may_be_label = len(places) > 1 and not is_axis(first, places[-1])
    if not first.has_header and opener.has_only_subfolders:
        may_be_label = False
    if opener.may_have_file_labels and not may_be_label:
        return opener.label_by_files(USUAL[0], folder.options.classes)
    if may_be_label and first.has_header and not opener.names_may_be_classes:
        return opener.label_by_column(last)
    raise DataFileInvalid(
        f"{first.where} has only measurements, and no column of classes: expected {remedy}; or {advise_forecast()}"
    )


def _find_series(log: Table, places: Sequence[int]) -> str:
    """Return the name of the only column with numbers among these, or raise `DataFileInvalid`."""
    names = [log.names[at] for at in places if np.isfinite(log.numbers(at).values).any()]
    if len(names) != 1:
        raise DataFileInvalid(
            f"{log.where} has numbers in {listed(names) or 'no column'}: "
            f"expected {option('label_column')} with the one to forecast"
        )
    return names[0]


def open_without_task(folder: Folder) -> Tables:
    """Return an owner's tables before the task is known.

    They are logs if they have a clock, or a setting that only logs have.

    Raises:
        DataFileInvalid: see `ClientFolder`.
    """
    options = folder.options
    opener = _Opener(folder, replace(options.tables.reading, names=USUAL))
    opener.find_logs(Sensors())
    if options.input_options or opener.has_clock():
        return opener.label_by_column(options.tables.label_column)
    return folder.tables


class _Opener:
    """The steps of opening a folder, or DataFrames, as logs.

    First call `find_logs` if the sensors are known, or else `find_sensors`. One of the methods `label_by_column`,
    `label_by_files` and `try_file_labels` then returns the `Logs`. `reading` is how the files' headers are found.
    """

    def __init__(self, folder: Folder, reading: Reading) -> None:
        given = folder.options
        tables = given.tables
        self._folder = folder
        self._top = folder.path.parent if folder.path.is_file() else folder.path
        self._options = replace(
            tables,
            reading=replace(tables.reading, is_log=True),
            clients=given.clients,
            owner=given.owner,
            sources=given.hold_out.sources,
        )
        time_column = given.input_options.get("time_column")
        roles = tables.label_column, tables.client_column, self._options.source_column, time_column
        #: The columns that the options give a role, and then those of a new task's clock.
        self._taken: tuple[str, ...] = (*filter(None, roles), *tables.ignored)
        self._reading = replace(reading, names=(*reading.names, *self._taken))
        self._remarks = Remarks()
        self._files = self._list_files(joins_parts=True)
        self._sensors = Sensors()
        self._logs: dict[str, LogFiles] = {}

    def _list_files(self, *, joins_parts: bool) -> LogFolder:
        folder = self._folder
        if folder.frames:
            return LogFolder({}, self._reading)
        self._remarks = Remarks()
        files = list_client_files(
            folder.path,
            ENDINGS,
            folder.options.owner,
            self._remarks,
            names_clients=folder.options.names_clients,
            joins_parts=joins_parts,
        )
        return LogFolder(files, self._reading)

    def _separate_parts(self) -> None:
        """Take each part of a warehouse for a log of its own, as the files in the folder of a class are."""
        if any(path.is_dir() for path in self._files.files.values()):
            self._files = self._list_files(joins_parts=False)
            self._logs = self._files.find_logs(self._sensors, (), self._remarks)

    @property
    def may_have_file_labels(self) -> bool:
        """Whether there are several logs in files, so that each could have a class."""
        return len(self._logs) > 1

    @property
    def names_may_be_classes(self) -> bool:
        """Whether the logs' paths may name classes. Those of `pump1.csv` and `pump2.csv` at the top do not."""
        are_numbered = len({DIGITS.sub("", name) for name in self._files.files}) == 1 and not self.has_only_subfolders
        return self.may_have_file_labels and not are_numbered

    @property
    def has_only_subfolders(self) -> bool:
        """Whether no log is at the top of the folder."""
        return all("/" in name for name in self._logs)

    def has_clock(self) -> bool:
        """Return whether the first log has a clock with a name. Tables of examples often have an index of dates."""
        head = self._files.read_head(_get_first(next(iter(self._logs.values()))))
        if head is None or len(head) < limits.MIN_WINDOW_SAMPLES:
            return False
        clock = find_log_clock(head)
        return clock is not None and bool(head.names[clock.places[0]])

    def find_logs(self, sensors: Sensors, channels: Collection[str] = ()) -> None:
        """Sort the files into the logs of these sensors."""
        self._sensors = replace(sensors, shared=(*sensors.shared, *self._taken))
        self._logs = self._files.find_logs(self._sensors, channels, self._remarks)
        heads = [self._files.read_head(path) for files in self._logs.values() for path in files.values()]
        # None stands for a head that could not be read, as when its first row, such as 31, 41, 51, may be names or
        # readings. If no readable log has a header, all are then read without one.
        if {None if head is None else head.has_header for head in heads} == {None, False}:
            self._options = replace(self._options, reading=replace(self._options.reading, header=False))

    def find_sensors(self) -> Table:
        """Find the clock and the sensors of a new task, and its logs. Return the first table as it is written."""
        given = parse_sensors(self._folder.options.input_options.get("sensors"))
        sensors = Sensors(find_sensor_files(self._files, given))
        first = self._read_first(self._files.find_logs(sensors, (), Remarks()))
        if all(first.find(name) is not None for name in HISTORY_COLUMNS):
            first = self._add_gaps(HISTORY_GAPS).apply(first)
        self._reserve_clock(first)
        label = self._options.label_column
        # A forecast of several sensors names its channel, such as `out.temp`, which is no column of the table.
        has_series = "ahead" in self._folder.options.input_options and (label is None or first.find(label) is not None)
        if has_series and given is None and not sensors.names:
            self._reserve_series(first)
        if not sensors.names:
            # A column of unreadable times, such as names of months, alternates between a few words as a column of
            # sensors does. It is excluded here, and is refused later, when the clock is examined.
            unread = list_unread_times(first) if given is None else ()
            sensors = find_sensor_column(first, (*self._taken, *USUAL, *unread), given, may_ask=not has_series)
        self.find_logs(sensors)
        return first

    def _add_gaps(self, texts: Sequence[str]) -> Reading:
        """Let further texts stand for a missing value, and return the new way of reading."""
        missing = tuple(dict.fromkeys([*self._reading.missing, *texts]))
        self._options = replace(self._options, reading=replace(self._options.reading, missing=missing))
        self._reading = replace(self._reading, missing=missing)
        return self._reading

    def _reserve_clock(self, first: Table) -> None:
        """Find the clock before anything else, so that its columns are not taken for sensors, series or labels."""
        given = self._folder.options.input_options.get("time_column")
        self._taken = (*self._taken, *list_clock_columns(first, given))
        if (found := find_log_clock(first, self._taken)) is not None:
            self._taken = (*self._taken, *found.names)

    def _reserve_series(self, first: Table) -> None:
        """Find the columns that name a forecast's series, so that they are not taken for sensors or labels."""
        options = self._options
        clients = list_present(first, filter(None, [options.client_column]))
        # `ignored` and `kept` are the columns of `--ignore-column` and `--keep-column`.
        taken = [*filter(None, [options.label_column]), *options.ignored, *options.kept]
        time_column = self._folder.options.input_options.get("time_column")
        self._taken = (*self._taken, *find_further_series(first, clients, taken, time_column, is_forecast=True))

    def list_free_columns(self, table: Table) -> list[int]:
        """Return the positions of the named columns that have no role yet."""
        roles = [*self._sensors.shared, SAMPLE_WEIGHT]
        if self._sensors.names:
            roles.append(self._sensors.column)
        taken = {*map(table.find, roles), *list_named_clocks(table, ())}
        return [at for at, name in enumerate(table.names) if name and at not in taken]

    def label_by_column(self, column: str | None) -> Logs:
        """Return the logs, whose labels are in a column. Each file and each folder at the top is a client."""
        options = replace(self._options, label_column=column)
        sensors = replace(self._sensors, shared=(*self._sensors.shared, *filter(None, [column])))
        if self._folder.frames:
            return Logs(self._folder.frames, options, sensors)
        by_first = {_get_first(files): files for files in self._logs.values()}
        # Each log is represented by its first file, so that the rules for clients' files apply to whole logs.
        listing = dict(zip(self._logs, by_first, strict=True)), self._remarks
        found = self._folder.find_client_files(ENDINGS, listing)
        found.check_clients([*filter(None, [column])])
        logs = [Log(key, by_first[path], found.clients[key], found.origins[path]) for key, path in found.files.items()]
        logs = [self._name_by_path(log) if len(log.files) > 1 else log for log in logs]
        return Logs(logs, options, sensors, found.remarks(are_clients=options.names_clients))

    def try_file_labels(self, column: str, classes: Sequence[str]) -> Logs | None:
        """Return the logs with one class for each, or None if their labels are expected in the `column`.

        They get one class each if the user asks for that, if a side file has the column, or if the logs lack it and
        their paths show some of the `classes`.
        """
        if self._folder.options.labels.labels_from is not None:
            if self._folder.frames:
                raise UsageError(f"{option('labels_from')} is for files: expected a column of labels in each DataFrame")
            return self.label_by_files(column, classes)
        # Classes such as `label=walk` are the whole names of folders, and not the values of a column.
        if any(name in path.parts for name in filter(is_partition, classes) for path in self._folder.files):
            return self.label_by_files(column, classes)
        with_column = {name for name, files in self._logs.items() if self._has_column(files, column)}
        # Usually one log with the column decides for all. But an owner's folder may mix both kinds, because the
        # examples that a device stores have the column, while the owner's may be sorted into folders.
        if len(with_column) == len(self._logs) or (with_column and self._options.owner is None):
            return None
        heads = (self._files.read_head(path) for path in self._list_side_files())
        if any(head is not None and head.find(column) is not None for head in heads):
            return self.label_by_files(column, classes, with_column)
        if self._options.label_column is not None:
            return None
        try:
            layout = self._sort(classes, with_column)
        except DataFileInvalid:  # reading the logs then reports the missing column, with both ways to give labels
            return None
        # Clients are often numbered, so a number in a path shows no class. One in a table of labels does.
        words = {plain(name) for name in classes if layout.tables or not is_number(name)}
        if words.isdisjoint(plain(one.label) for one in layout.files):
            return None
        return self.label_by_files(column, classes, with_column)

    def label_by_files(self, column: str, classes: Sequence[str], with_column: Collection[str] = ()) -> Logs:
        """Return the logs, each with the class that its path or a table gives it.

        Args:
            column: The name of the new column in which the rows get that class.
            classes: The task's or the user's classes, if they are known.
            with_column: The logs that have the column already, and keep their own labels.
        """
        layout = self._sort(classes, with_column)
        owner = self._options.owner
        clients = self._options.clients
        logs = [Log(name, self._logs[name], owner or "", name) for name in sorted(with_column)]
        names = {self._top / name: name for name in self._logs}
        for file in layout.files:
            name = names[file.path]
            client = file.client if layout.has_owners else owner or "all"
            logs.append(
                Log(name, self._logs[name], client, file.origin, file.label, file.split is Split.TEST, file.source)
            )
        client_column = self._find_client_column()
        # Without real clients, all logs belong to `all`, and `LogSource` later divides their windows among `clients`.
        if owner is None and client_column is None and not layout.has_owners:
            # By default there are as many as `sort_files` has made up, and at least two.
            clients = clients or max(2, len({file.client for file in layout.files if file.split is not Split.TEST}))
        remarks = deepcopy(self._remarks)
        for name, path in self._files.files.items():
            # A table of labels was noted as a skipped side file, but is used after all.
            if path in layout.tables:
                remarks.drop(SIDE_FILES, name)
        copies = find_copies({log.key: log.describe() for log in logs})
        for name in sorted(copies):
            remarks.name(SKIPPED_COPIES, name)
        logs = [log for log in logs if log.key not in copies]
        for sentence in layout.remarks.sentences():
            remarks.state(sentence)
        options = replace(self._options, label_column=column, client_column=client_column, clients=clients)
        if any(log.source for log in logs):
            options = replace(options, sources=None)
        sensors = replace(self._sensors, shared=(*self._sensors.shared, column))
        return Logs(
            sorted(map(self._name_by_path, logs), key=lambda log: log.client), options, sensors, remarks, layout.reason
        )

    def _name_by_path(self, log: Log) -> Log:
        """Return the log with the path of its first file as its name in notes, because file names may repeat."""
        return replace(log, name=_get_first(log.files).relative_to(self._top).as_posix())

    def _sort(self, classes: Sequence[str], with_column: Collection[str]) -> Layout:
        """Return the class, client and split of each log that is not in `with_column`, from paths or side files."""
        if not with_column:
            self._separate_parts()
        options = self._folder.options.labels
        # `sort_files` would look for this column in a table that lists the logs, but it is in the logs themselves.
        if self._find_client_column() is not None:
            options = replace(options, client_column=None)
        return sort_files(
            self._top,
            [self._top / name for name in self._logs if name not in with_column],
            self._list_side_files(),
            LOG_FILES,
            clients=self._options.clients,
            owner=self._options.owner,
            classes=Classes(classes) if classes else None,
            options=options,
        )

    def _find_client_column(self) -> str | None:
        """Return the column of the clients if it is one of the logs, and not of a table that lists them."""
        column = self._options.client_column
        return column if column and any(self._has_column(files, column) for files in self._logs.values()) else None

    def _list_side_files(self) -> list[Path]:
        used = {path for files in self._logs.values() for path in files.values()}
        return [path for path in self._files.files.values() if path not in used]

    def _has_column(self, files: LogFiles, column: str) -> bool:
        return any(
            head is not None and head.find(column) is not None for head in map(self._files.read_head, files.values())
        )

    def _choose_main_file(self, files: LogFiles) -> Path:
        """Return the sensor's file that has a usual label column, or else the largest."""

        def rank(path: Path) -> tuple[bool, int]:
            head = self._files.read_head(path)
            return head is not None and not {*USUAL}.isdisjoint(map(plain, head.names)), path.stat().st_size

        return max(files.values(), key=rank)

    def _read_first(self, logs: Mapping[str, LogFiles]) -> Table:
        """Return the first table with rows. A file that cannot be read is tried last, so that it raises only then."""
        paths = sorted(map(self._choose_main_file, logs.values()), key=lambda path: self._files.read_head(path) is None)
        tables = (read_stored_table(path, self._reading) for path in paths)
        if self._folder.frames:
            tables = (table for _, table in Tables(self._folder.frames, self._options).read(self._reading, Remarks()))
        if (first := next(filter(len, tables), None)) is None:
            raise DataFileInvalid(f"{self._folder.path} has no rows: expected at least one whole window")
        return first


def _get_first(files: LogFiles) -> Path:
    return next(iter(files.values()))
