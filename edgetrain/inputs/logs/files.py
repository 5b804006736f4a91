"""Group a folder's tables into logs.

Usually each file is a log. If the task has several sensors, their files make one log together, such as `anna_acc.csv`
and `anna_gyro.csv`. *Side files*, such as a README or a logger's metadata, are left out. The decision needs only each
file's *head*: its header and its first rows.

A *log* is a table of readings over time. Its measured columns are *channels*, and its column of times is the *clock*.
The readers in `datasets/logs/` use this module for training data, and `encode.py` for predictions:
`LogFolder.find_logs` groups the files, and `read_log` reads one group.

A `Reading` says how the tables are written, such as their encoding. `Sensors.names` is empty unless the task has
several sensors. `Remarks` collects notes for the user. Names of columns are compared in their `plain` form, which
ignores letter case and extra spaces.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping
from dataclasses import replace
from pathlib import Path, PurePosixPath
from typing import Final

import numpy as np

from edgetrain import limits
from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.remarks import Remarks
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.logs.sensors import Sensors
from edgetrain.inputs.logs.times import list_named_clocks
from edgetrain.inputs.tables.endings import find_table_ending, strip_table_ending
from edgetrain.inputs.tables.reading import Reading
from edgetrain.inputs.tables.table import Table
from edgetrain.inputs.tables.warehouses import read_head, read_stored_table

#: The remark that names the side files.
SIDE_FILES: Final = "Skipped side files, which lack the channels"
#: A rate in a file's name, which may differ between the sensors of one recording.
RATE: Final = re.compile(r"[ _-]*[0-9]+(\.[0-9]+)? ?hz", re.IGNORECASE)
#: The key in `LogFiles`, in place of a sensor's name, of a file that has the whole log.
WHOLE: Final = ""

#: The files of one log, by sensor.
LogFiles = Mapping[str, Path]


class LogFolder:
    """The tables in a folder, and a cache of their heads.

    `files` maps each file's *name*, its path within the folder, to the path from which it is read.
    """

    def __init__(self, files: Mapping[str, Path], reading: Reading) -> None:
        self.files = files
        self._reading = reading
        self._heads: dict[Path, Table | None] = {}

    def read_head(self, path: Path) -> Table | None:
        """Return a file's first rows; None if it cannot be read, which `read_log` then explains."""
        if path not in self._heads:
            self._heads[path] = _read_head(path, self._reading)
        return self._heads[path]

    def find_logs(self, sensors: Sensors, channels: Collection[str], remarks: Remarks) -> dict[str, LogFiles]:
        """Return the logs by their paths, and add the other files to the remarks.

        `channels` are the names of the task's channels, and are empty if there is no task yet.

        Raises:
            DataFileInvalid: a log has two files of one sensor.
        """
        if sensors.names:
            logs = self._group_sensors(sensors, remarks)
        else:
            side_files = self._find_side_files(channels)
            logs = {name: {WHOLE: path} for name, path in self.files.items() if name not in side_files}
            for name in sorted(side_files):
                remarks.name(SIDE_FILES, name)
        # If no file fits, reading the first one says why.
        return logs or {name: {WHOLE: path} for name, path in self.files.items()}

    def _group_sensors(self, sensors: Sensors, remarks: Remarks) -> dict[str, LogFiles]:
        """Return the logs of a task with several sensors.

        A log is either one file that has all sensors, or a file for each sensor, with the sensor in its path. A group
        that lacks a sensor is skipped with a remark.
        """
        logs: dict[str, LogFiles] = {}
        # A log's path -> a sensor -> the name of its file.
        groups = defaultdict[str, dict[str, str]](dict)
        for name, path in self.files.items():
            head = self.read_head(path)
            if head is not None and sensors.are_all_in(head):
                logs[name] = {WHOLE: path}
            elif path.stat().st_size and (found := split_sensor(name, sensors.names)):
                sensor, log = found
                if (other := groups[log].setdefault(sensor, name)) != name:
                    raise DataFileInvalid(f"{other} and {name} are both the {sensor} of one log: remove one")
            else:
                remarks.name(SIDE_FILES, name)
        for log, names in groups.items():
            if lacking := [sensor for sensor in sensors.names if sensor not in names]:
                for name in names.values():
                    remarks.name(f"Skipped, because their logs have no file for {listed(lacking)}", name)
            elif log in logs:
                raise DataFileInvalid(f"{log} and {listed([*names.values()])} are the same log: remove one of them")
            else:
                logs[log] = {sensor: self.files[names[sensor]] for sensor in sensors.names}
        return dict(sorted(logs.items()))

    def _find_side_files(self, channels: Collection[str]) -> set[str]:
        """Return the names of the files that are clearly not logs.

        These are empty files, a README that is not a table, and tables that are unlike the usual ones. A log that only
        lacks a column, or is damaged, is not among them: it is refused when it is read.
        """
        if len(self.files) == 1:
            # A single file is always taken as a log, so that reading it says what is wrong.
            return set()
        heads = {name: head for name, path in self.files.items() if (head := self.read_head(path)) is not None}
        side_files = {name for name, path in self.files.items() if not path.stat().st_size}
        side_files |= {name for name in self.files if name not in heads and _is_readme(name)}
        if (usual := _find_usual_head(heads.values(), channels)) is None:
            return side_files
        wanted = {*map(plain, channels or list_measurements(usual))}
        for name, head in heads.items():
            if head.names == usual.names:
                continue
            # A file with other columns than the usual ones is still a log if it names one of the channels, or if it has
            # as many columns, and enough of them have readings.
            has_channels = head.has_header and not wanted.isdisjoint(map(plain, head.names))
            is_alike = _has_readings(head) and len(list_measurements(head)) >= len(wanted)
            if not has_channels and not (is_alike and len(head.names) == len(usual.names)):
                side_files.add(name)
        return side_files


def read_log(files: LogFiles, reading: Reading, sensors: Sensors) -> Table:
    """Return a log as one table with a column for each channel, or raise `DataFileInvalid`."""
    if WHOLE in files:
        return sensors.spread_rows(read_stored_table(files[WHOLE], reading))
    return sensors.join_tables({sensor: read_stored_table(path, reading) for sensor, path in files.items()})


def split_sensor(name: str, sensors: Iterable[str]) -> tuple[str, str] | None:
    """Return the sensor that a file's path names and the path of its log, or None if it names no sensor.

    The log of both `anna_gyro.csv` and `gyro/anna.csv` is `anna.csv`. The log of `anna/gyro.csv` is named after its
    folder: `anna/anna.csv`.
    """
    stem = strip_table_ending(name)
    # The longest name is tried first, in case it contains that of another sensor.
    for sensor in sorted(sensors, key=len, reverse=True):
        # `[^\W\d_]` is a letter, and `[^\W_]` a letter or a digit. The pattern also removes the separators before it.
        longer = r"[^\W_]" if sensor[-1].isdigit() else r"[^\W\d_]"
        pattern = rf"[ ._-]*(?<![^\W\d_]){re.escape(sensor)}(?!{longer})"
        rest, count = re.subn(pattern, "", stem, flags=re.IGNORECASE)
        if count:
            parts = [part.strip(" ._-") for part in RATE.sub("", rest).split("/")]
            kept = [*filter(None, parts)]
            # The file was named only after its sensor, so it takes the name of its folder.
            if not parts[-1]:
                kept.append(kept[-1] if kept else "log")
            return sensor, "/".join(kept) + find_table_ending(PurePosixPath(name))
    return None


def list_measurements(head: Table) -> list[str]:
    """Return the names of the columns that have more numbers than words, and are not named like a clock."""
    clocks = list_named_clocks(head, ())
    return [
        name
        for at, name in enumerate(head.names)
        if name and at not in clocks and np.isfinite(head.numbers(at).values).sum() > head.numbers(at).words.sum()
    ]


def _has_readings(head: Table) -> bool:
    """Return whether a table could be a log: it has a measured column, and enough rows for the shortest window."""
    return len(head) >= limits.MIN_WINDOW_SAMPLES and bool(list_measurements(head))


def _is_readme(name: str) -> bool:
    return strip_table_ending(PurePosixPath(name).name).lower() == "readme"


def _find_usual_head(heads: Collection[Table], channels: Collection[str]) -> Table | None:
    """Return a head with the columns that most logs have, or None if no head has readings.

    A head that has all of the task's `channels` is preferred to a more frequent one that does not.
    """
    counts = Counter(head.names for head in heads)
    # For each set of columns, the longest head comes last, and so stays.
    examples = {head.names: head for head in sorted(heads, key=len)}

    def rank(head: Table) -> tuple[int, ...]:
        has_channels = {*map(plain, channels)} <= {*map(plain, head.names)}
        return has_channels, counts[head.names], len(head), bool(list_named_clocks(head, ())), len(head.names)

    return max(filter(_has_readings, examples.values()), key=rank, default=None)


def _read_head(path: Path, reading: Reading) -> Table | None:
    """Return a file's first rows, with columns renamed as the user has asked. Return None if it cannot be read."""
    try:
        head = read_head(path, reading)
    except DataFileInvalid:
        return None
    new_names = {plain(old): new for old, new in reading.rename_columns.items()}
    return replace(head, names=tuple(new_names.get(plain(name), name) for name in head.names))
