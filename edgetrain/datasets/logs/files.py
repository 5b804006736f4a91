"""The logs of an import, each as one table with a column for every channel and one for its labels.

A log is a recording over time, and a *channel* is one measured quantity. A log with several sensors comes as one file
for each, or as one table in which a column names each row's sensor. `Sensors` turns both into the same form.
"""

from collections.abc import Iterator, Mapping, Sequence
from copy import deepcopy
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Final

from edgetrain.common.text.remarks import Remarks
from edgetrain.datasets.arrays.client_files import hash_file
from edgetrain.datasets.tables.files import TableOptions, Tables
from edgetrain.inputs.logs.files import LogFiles, read_log
from edgetrain.inputs.logs.sensors import Sensors
from edgetrain.inputs.tables.reading import Reading
from edgetrain.inputs.tables.stacking import set_column
from edgetrain.inputs.tables.table import Table

#: Several surveys read all logs of a new task, so the first logs stay in memory up to this many cells.
MAX_KEPT_CELLS: Final = 1_000_000


@dataclass(frozen=True)
class Log:
    """A log in a folder.

    Attributes:
        key: its name in the description of the data set.
        files: one, or one for each sensor.
        client: its client's id.
        origin: the file or folder of its client, also if all logs are read for one owner.
        label: the class of all its rows, unless a column has their labels.
        is_test: whether it is in the data's own test set.
        source: its source, if a table of the logs names that.
        name: the path of its first file, for notes, where the names of files repeat.
    """

    key: str
    files: LogFiles
    client: str
    origin: str
    label: str | None = None
    is_test: bool = False
    source: str = ""
    name: str = ""

    def describe(self) -> str:
        """Return the hashes of its files. If the whole log has one class, add that, its client and its split."""
        parts = [*map(hash_file, self.files.values())]
        if self.label is not None:
            parts += [self.label, self.client, "test" if self.is_test else "train", *filter(None, [self.source])]
        return " ".join(parts)


class Logs(Tables):
    """Logs in files or in DataFrames. `label_reason` says where the classes are, unless they are in a column."""

    def __init__(
        self,
        given: Sequence[Log] | Mapping[str, Any],
        options: TableOptions,
        sensors: Sensors,
        remarks: Remarks | None = None,
        label_reason: str = "",
    ) -> None:
        """`remarks` name the files that are left out."""
        super().__init__(given if isinstance(given, Mapping) else {}, options)
        self._logs = () if isinstance(given, Mapping) else given
        self._remarks = remarks
        self._last_log: Log | None = None
        self._kept: dict[str, tuple[Reading, Table]] = {}
        self.sensors = sensors
        self.label_reason = label_reason
        #: For a new task: the columns that name the series of a long table, and a client's mean number of them.
        self.series_columns: tuple[str, ...] = ()
        self.series_per_client = 1.0
        #: Whether the data have their own test set.
        self.has_test = any(log.is_test for log in self._logs)

    def __len__(self) -> int:
        """Return the number of clients that the logs are named after."""
        # For DataFrames there are no `_logs`, and the base class answers, here and in `hashes`.
        return len({log.client for log in self._logs}) or super().__len__()

    def hashes(self) -> Mapping[str, str]:
        """Return what identifies each log."""
        return {log.key: log.describe() for log in self._logs} or super().hashes()

    def remarks(self) -> Remarks:
        """Return new remarks, which name the files that are left out."""
        return super().remarks() if self._remarks is None else deepcopy(self._remarks)

    def find_origin(self, table: Table) -> str:
        """Return the file or folder of the client to which the log that was read last belongs."""
        return table.name if self._last_log is None else self._last_log.origin

    @property
    def last_file(self) -> Path | None:
        """The first file of the log that was read last."""
        return None if self._last_log is None else next(iter(self._last_log.files.values()))

    @property
    def last_source(self) -> str:
        """The source that a table of the logs gives the current one, or an empty text."""
        return "" if self._last_log is None else self._last_log.source

    @property
    def is_last_a_test(self) -> bool:
        """Whether the current log belongs to the test split."""
        return self._last_log is not None and self._last_log.is_test

    def _read_all(self, reading: Reading, remarks: Remarks) -> Iterator[tuple[str, Table]]:
        """Yield each log with its client: first those in DataFrames, and then those in files."""
        for client, table in super()._read_all(reading, remarks):
            yield client, self.sensors.spread_rows(table)
        cells = 0
        for log in self._logs:
            self._last_log = log
            kept = self._kept.get(log.key)
            table = kept[1] if kept is not None and kept[0] == reading else read_log(log.files, reading, self.sensors)
            if (cells := cells + len(table) * len(table.names)) <= MAX_KEPT_CELLS:
                self._kept.setdefault(log.key, (reading, table))
            # Callers add notes, which must not reach the kept table.
            table = replace(table, name=log.name or table.name, notes=[*table.notes])
            if log.label is not None and (column := self.options.label_column):
                if table.find(column) is not None:
                    remarks.name(f"Skipped the column {column}, because the whole log has one class", table.name)
                table = set_column(table, column, log.label)
            yield log.client, table
