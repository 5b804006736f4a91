"""Find out whether several sensors make the logs from which a task is generated.

Sensors may have a file each, such as `anna_acc.csv` and `anna_gyro.csv`, or share a file in which a column names each
row's sensor. Known words such as `gyro` decide. If other names may be sensors, the error asks the user, because they
could also be separate logs. `edgetrain/inputs/logs/sensors.py` joins the sensors' rows.

A file's *head* is a table of its first rows. Its *clock* gives the time of each row, and its *channels* are the columns
with measurements. Values *take turns* if they change from nearly every row to the next, as the names of interleaved
sensors do.
"""

import re
import shlex
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Sequence
from itertools import compress
from pathlib import PurePosixPath
from typing import Final

import numpy as np

from edgetrain import limits
from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.option_words import option
from edgetrain.datasets.arrays.copies import COPY
from edgetrain.datasets.clock_finder import find_log_clock
from edgetrain.datasets.public_values import parse_names
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.inputs.logs.files import LogFolder, list_measurements, split_sensor
from edgetrain.inputs.logs.sensors import Sensors
from edgetrain.inputs.logs.times import Notation
from edgetrain.inputs.tables.cells import distinct, read_cell_text
from edgetrain.inputs.tables.clocks import are_unix_times
from edgetrain.inputs.tables.dates import day_orders
from edgetrain.inputs.tables.endings import strip_table_ending
from edgetrain.inputs.tables.table import Table

#: The value of `--sensors` for logs that are not joined.
NONE: Final = "none"
#: Kinds of sensors, as files and cells call them.
KIND: Final = re.compile(
    r"(?<![a-z])(?:acc(?:el(?:erometer|eration)?)?|gyr(?:o(?:scope)?)?|mag(?:n|netometer|netic)?|gravity|orientation"
    r"|baro(?:meter)?|pressure|temp(?:erature)?|humidity|heart[ _]?rate|hr|pulse|ecg|emg|eda|ppg|bvp)(?![a-z])",
    re.IGNORECASE,
)
#: The names of a column that says which sensor has written a row.
COLUMN: Final = re.compile(r"sensor([ _-]?(type|name|id))?")
#: Weekdays and months, which take turns in daily and monthly logs.
CALENDAR_WORD: Final = re.compile(
    r"(mon|tue|wed|thu|fri|sat|sun|jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*"
)
#: A column's words take turns if they change in this share of the rows.
MIN_CHANGES: Final = 0.9
#: The fewest rows of a sensor in the first log.
MIN_ROWS: Final = 3


def parse_sensors(given: str | Sequence[str] | None) -> tuple[str, ...] | None:
    """Return the names of `--sensors`, if it is given, or raise `UsageError`."""
    if given is None:
        return None
    return () if plain(str(given)) == NONE else parse_names(option("sensors"), given)


def find_sensor_files(folder: LogFolder, given: Sequence[str] | None) -> tuple[str, ...]:
    """Return the sensors that have a file each.

    They are the `given` ones of `--sensors`, or else known kinds of sensors in paths that are otherwise equal.

    Raises:
        DataFileInvalid: files with other names may be the sensors of one log.
    """
    kinds = {plain(kind): kind for name in folder.files for kind in KIND.findall(name)}
    by_log = defaultdict[str, set[str]](set)
    for name, path in folder.files.items():
        found = split_sensor(name, kinds.values() if given is None else given)
        if found and _has_measurements(folder.read_head(path)):
            sensor, log = found
            by_log[log].add(sensor)
    # If no log has a file for each of the given sensors, the caller looks for them in a column.
    if given is not None:
        return tuple(given) if {*given} in by_log.values() else ()
    # The most frequent combination of sensors counts. `most_common(1)` is a list with one pair of it and its count.
    if groups := Counter(tuple(sorted(sensors)) for sensors in by_log.values() if len(sensors) > 1):
        return groups.most_common(1)[0][0]
    _refuse_simultaneous_files(folder)
    return ()


def find_sensor_column(
    log: Table, taken: Collection[str], given: Sequence[str] | None, *, may_ask: bool = True
) -> Sensors:
    """Return the sensors that a column names. The result has no names if there is no such column.

    Args:
        log: The first log.
        taken: The columns that have another role.
        given: The names of `--sensors`. They are empty for `none`, and None if the option is not given.
        may_ask: Whether a column that may name sensors or clients is an error. Otherwise it is passed over.

    Raises:
        UsageError: no column has the `given` sensors, or a column is ambiguous.
    """
    others = {*map(log.find, taken)}
    top = log.rows(slice(limits.MAX_WINDOW_SAMPLES))
    candidates = log.names if given is None or given else ()  # `--sensors none` leaves no candidates
    for place, name in enumerate(candidates):
        if not name or place in others or len(distinct(top.columns[place])[0]) > limits.MAX_LOG_CHANNELS:
            continue
        # `detect` returns None for a column that has no times, and `Notation()` for one of plain numbers.
        if not given and Notation.detect(top, place) not in (None, Notation()):  # hours and dates take turns, too
            continue
        # `cells` are the distinct values, and `codes` has each row's position among them.
        cells, codes = distinct(log.columns[place])
        # A word in only a few rows is a damaged line or an event.
        texts = map(read_cell_text, compress(cells, np.bincount(codes) >= MIN_ROWS))
        values = sorted({plain(text): text for text in texts if text}.values())
        if given:
            if {*map(plain, given)} <= {*map(plain, values)}:
                return Sensors(tuple(given), name)
        elif 1 < len(values) <= limits.MAX_LOG_CHANNELS:
            if sum(bool(KIND.search(value)) for value in values) > 1:
                return Sensors(tuple(values), name)
            takes_turns = np.count_nonzero(np.diff(codes)) >= MIN_CHANGES * len(log)
            are_words = log.numbers(place).words.all() and not all(map(CALENDAR_WORD.fullmatch, map(plain, values)))
            if may_ask and (COLUMN.fullmatch(plain(name)) or (takes_turns and are_words)):
                raise DataFileInvalid(
                    f"{log.where}: the column {name} may name sensors ({listed(values)}): "
                    f"expected {_advise(values)} if they make one log, "
                    f"{option('client_column', shlex.quote(name))} if each has its own, or {option('sensors', NONE)}"
                )
    if given:
        raise UsageError(
            f"{option('sensors')} is {listed(given)}: expected words in the paths of a log's files, "
            f"or in a column of {log.where}"
        )
    return Sensors()


def _advise(sensors: Iterable[str]) -> str:
    return option("sensors", shlex.quote(",".join(sensors)))


def _has_measurements(head: Table | None) -> bool:
    return head is not None and bool(list_measurements(head))


def _refuse_simultaneous_files(folder: LogFolder) -> None:
    """Refuse the files of the first subfolder if they share no channel, or if their first rows overlap in time."""
    parent = next((PurePosixPath(name).parent for name in folder.files if "/" in name.rstrip("/")), None)
    heads = {
        strip_table_ending(PurePosixPath(name).name): head
        for name in folder.files
        if PurePosixPath(name).parent == parent
        # A file with a name such as `log (1).csv` is taken for a copy, and not for a sensor.
        and not COPY.search(name)
        and (head := folder.read_head(folder.files[name])) is not None
        and len(head) >= limits.MIN_WINDOW_SAMPLES
        and _has_measurements(head)
        and find_log_clock(head) is not None
    }
    if not 1 < len(heads) <= limits.MAX_LOG_CHANNELS:
        return
    channels = Counter(plain(name) for head in heads.values() for name in list_measurements(head))
    starts, ends = np.array([*map(_measure_dates, heads.values())]).T
    # Either no two files share a channel, or their first rows overlap in time. With NaN, the second test is false.
    if len(channels) == channels.total() or starts.max() < ends.min():
        raise DataFileInvalid(
            f"{parent}: {listed([*heads])} may be the sensors of one log: expected {_advise(heads)}, or "
            f"{option('sensors', NONE)} if each is a log of its own"
        )


def _measure_dates(head: Table) -> tuple[float, float]:
    """Return the first and the last time of some rows, if their clock has dates or counts from 1970; otherwise NaN."""
    if (clock := find_log_clock(head)) is None:
        return np.nan, np.nan
    head, place = clock.join(head)
    if (notation := Notation.detect(head, place)) is None:
        return np.nan, np.nan
    times = head.numbers(place).values
    if notation.form == "date":
        # The first rows may not show the order of day and month. Either one tells whether two files overlap.
        day_first = False not in day_orders(head.columns[place])
        times = notation.read_seconds(head, place, day_first, alone=False)
    elif not are_unix_times(times):
        return np.nan, np.nan
    return np.nanmin(times), np.nanmax(times)
