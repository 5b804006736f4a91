"""Divide a client's labelled windows by their sources (ADR 61).

A window's *recording* is its log, or the value of a column of ids. A recording is tested as a whole. One that is too
long for that is tested on its later windows, and its stretches of time are the sources (`holdout/stretches.py`).
"""

from collections.abc import Collection
from typing import NamedTuple

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.option_words import option
from edgetrain.datasets.holdout.id_names import Naming, judge_name
from edgetrain.datasets.holdout.ids import choose_by_name
from edgetrain.datasets.holdout.known_sides import UNKNOWN
from edgetrain.datasets.holdout.sides import Sides
from edgetrain.datasets.holdout.sources import NO_SOURCES, STRETCHES, Sources, draw_sources, note_sources
from edgetrain.datasets.holdout.stretches import (
    cut_equal_stretches,
    find_long,
    find_run_starts,
    name_starts,
    split_rows,
)
from edgetrain.datasets.holdout.train_test_split import HoldOut, ImportHoldOut
from edgetrain.datasets.logs.labelled import choose_last
from edgetrain.inputs.logs.series import number_values
from edgetrain.inputs.tables.table import Table
from edgetrain.notes import Note
from edgetrain.tasks.example_identity import Keys, Mask


class ClientWindows(NamedTuple):
    """A client's windows, each log's in the order of time.

    Attributes:
        keys: each window's hash.
        recordings: the key of its recording.
        classes: its class, or 0 if the task learns numbers.
        overlaps: how many of the windows just before it share rows with it.
        earlier: its side in earlier imports, or `UNKNOWN`.
    """

    keys: Keys
    recordings: Sources
    classes: Array
    overlaps: Array
    earlier: Array


def find_id_column(log: Table, taken: Collection[int | None], length: int) -> str | None:
    """Return a column that is named like an id, is not among the `taken` places, and lasts for `length` rows at least.

    One that changes more often counts rows, and would part neighbouring windows.
    """
    free = [at for at, name in enumerate(log.names) if at not in taken and judge_name(name) > Naming.UNKNOWN]
    lasting = [at for at in free if np.count_nonzero(np.diff(number_values(log, at))) * length < len(log)]
    return choose_by_name([log.names[at] for at in lasting])


def list_id_columns(log: Table, taken: Collection[str]) -> list[str]:
    """Return the columns that must not become a new task's inputs, because they name people or recordings.

    A word for a thing is not enough, since `battery` may be a measurement.
    """
    free = [name for name in log.names if log.find(name) not in {*map(log.find, taken)}]
    return [
        name
        for name in free
        if judge_name(name) > Naming.THING or (judge_name(name) == Naming.THING and name.lower().endswith("id"))
    ]


class WindowSides:
    """The choices during one reading of labelled logs, client by client."""

    def __init__(self, sides: Sides, hold_out: HoldOut) -> None:
        self._sides = sides
        self._hold_out = hold_out
        self._whole = set[int]()
        self._stretches = 0

    def divide(
        self, client: str, windows: ClientWindows, share: float, end: float, owner: str | None
    ) -> tuple[Mask, Sources]:
        """Return which windows are tested, and their sources.

        `share` and `end` are those of `choose_last`. With an `owner`, only that client's earlier sources count.
        """
        hold_out = self._hold_out
        recordings = windows.recordings
        classes = windows.classes
        # A recording that an earlier import has cut into stretches stays so. Its first stretch has its name.
        distinct = np.unique(recordings)
        was_cut = self._sides.known.find(name_starts(distinct).view(np.uint64), owner=owner)["side"] != UNKNOWN
        is_long = find_long(recordings, classes) | np.isin(recordings, distinct[was_cut])
        whole = ~is_long
        tested = np.zeros(len(classes), np.bool_)
        if isinstance(hold_out, ImportHoldOut):
            earlier = windows.earlier[whole]
            tested[whole] = self._sides.choose_sources(hold_out, client, recordings[whole], earlier, classes[whole])
        else:
            tested[whole] = draw_sources(recordings[whole], hold_out.seed) < share
        if is_long.any():
            of_long: list[Array] = [values[is_long] for values in windows]
            tested[is_long] = _choose_later(ClientWindows(*of_long), share, end)
        sources = _cut_stretches(windows, is_long, tested)
        self._whole.update(np.unique(sources[whole]).tolist())
        self._stretches += len(np.unique(sources[is_long]))
        return tested, sources

    @property
    def tests_latest(self) -> bool:
        """Whether a recording is tested on its later windows."""
        return self._stretches > 0

    def describe(self, id_column: str | None) -> list[Note]:
        """Return the line that says what `divide` has done, if it was called."""
        together = f"Windows with the same {id_column}" if id_column else "Windows of one log"
        said = f"{together} stay together: {len(self._whole) + self._stretches:,} sources"
        kind = f"values of {id_column}" if id_column else "logs"
        if not self._whole:
            kind = STRETCHES
            said = f"Later windows of each class are tested: {self._stretches:,} sources, each a stretch of time"
        elif self._stretches:
            kind += f", and {STRETCHES}"
            said += ", and logs with most of a class are tested on their later windows"
        return [note_sources(said, kind, option("sources", NO_SOURCES))] if self._whole or self._stretches else []


def name_given_sides(windows: ClientWindows, tested: Mask) -> Sources:
    """Return the sources of windows whose sides are decided. A recording is cut if its side has too few others."""
    is_long = np.zeros(len(tested), np.bool_)
    for rows in split_rows(tested):
        is_long[rows] = find_long(windows.recordings[rows], np.zeros(len(rows)))
    return _cut_stretches(windows, is_long, tested)


def _choose_later(windows: ClientWindows, share: float, end: float) -> Mask:
    """Return the windows of `choose_last`, with the rest of their runs as far as these are new."""
    tested = choose_last(windows.classes, windows.overlaps, share, windows.earlier, end)
    runs = find_run_starts(windows.classes)
    return np.asarray(tested | (np.isin(runs, runs[tested]) & ~np.isin(runs, runs[windows.earlier != UNKNOWN])))


def _cut_stretches(windows: ClientWindows, is_long: Mask, tested: Mask) -> Sources:
    sources = windows.recordings.copy()
    for rows in split_rows(windows.recordings, is_long):
        # Equal windows, such as those of a sensor at rest, must not give two stretches one name.
        keys = windows.keys[rows].view(np.int64) ^ sources[rows] ^ np.arange(len(rows))
        keys[0] = sources[rows[0]]
        sources[rows] = cut_equal_stretches(keys, windows.classes[rows], tested[rows])
    return sources
