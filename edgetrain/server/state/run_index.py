"""The index of runs: their numbers within a task, and their order by time.

The step StartRun adds each run, and lists of runs read the index through the state table's `run_index`. A run's *place*
(`RunPlace`) has its task, its time and its number. A *comparison* is a run without rounds that measures a version after
a training. It gets no number, and is listed under the run that *caused* it (`run_numbers.py`).

The runs' own rows are sorted by id, so a page of the newest runs needs all rows. `ComputedRunIndex` does read them
all, and serves the state table in memory. `StoredRunIndex` avoids that with its own rows in the partition `INDEX`:

- each run's place under three sort keys: by task and number, by time, and by id. The first two sort newest first;
- each task's number of runs.
"""

from collections.abc import Callable, Iterable
from datetime import datetime
from typing import Final, NamedTuple, Protocol

from edgetrain.aws import row_keys
from edgetrain.aws.row_keys import DYNAMO_RUN_INDEX as INDEX
from edgetrain.contracts import Contract, RunRow
from edgetrain.errors import RunNotFound
from edgetrain.server.state.run_numbers import (
    RunPlace,
    add_comparison,
    find_cause,
    find_cause_beginning,
    number_runs,
    place_run,
)
from edgetrain.storage.rows import BODY, TableRows

#: A repeated StartRun looks among this many of its task's newest numbers for one that it has claimed already.
RECENT_NUMBERS: Final = 100


class RunPage(NamedTuple):
    """One page of runs, newest first and without comparisons. `total` counts the runs on all pages."""

    run_ids: list[str]
    has_more: bool
    total: int


class RunIndex(Protocol):
    """The numbers and the order of all runs."""

    def add(self, row: RunRow) -> None:
        """Give a run its place, unless it has one."""
        ...

    def find_places(self, run_ids: Iterable[str]) -> dict[str, RunPlace]:
        """Return the places of runs by id. One that is being started may have none yet."""
        ...

    def page(self, task: str | None, *, after: str | None, limit: int) -> RunPage:
        """Return at most `limit` runs of a task, or of all tasks if `task` is None, newest first.

        `after` is the id of the last run on the previous page, or None for the first page.

        Raises:
            RunNotFound: the list has no run `after`.
        """
        ...

    def list_newest(self, limit: int) -> dict[str, list[str]]:
        """Return what the first `page` of each task has, by task."""
        ...


class ComputedRunIndex:
    """An index that stores nothing, and is computed from all rows."""

    def __init__(self, list_rows: Callable[[], list[RunRow]]) -> None:
        self._list_rows = list_rows

    def add(self, row: RunRow) -> None:
        """Do nothing, because the run's own row gives it its place."""

    def find_places(self, run_ids: Iterable[str]) -> dict[str, RunPlace]:
        """See `RunIndex`."""
        places = number_runs(self._list_rows())
        return {run_id: places[run_id] for run_id in run_ids if run_id in places}

    def page(self, task: str | None, *, after: str | None, limit: int) -> RunPage:
        """See `RunIndex`."""
        places = reversed(number_runs(self._list_rows()).values())
        run_ids = [place.run_id for place in places if _is_listed(place, task)]
        if after is not None and after not in run_ids:
            raise _not_listed(after)
        start = 0 if after is None else run_ids.index(after) + 1
        return RunPage(run_ids[start : start + limit], start + limit < len(run_ids), len(run_ids))

    def list_newest(self, limit: int) -> dict[str, list[str]]:
        """See `RunIndex`."""
        return _group_by_task(reversed(number_runs(self._list_rows()).values()), limit)


class RunCount(Contract):
    """How many runs a task has."""

    runs: int


class StoredRunIndex:
    """The index in the state table.

    `rows.add` writes a row only if it is missing, `rows.put` always, and `rows.change` applies a function to it.
    """

    def __init__(self, rows: TableRows) -> None:
        self._rows = rows

    def add(self, row: RunRow) -> None:
        """See `RunIndex`. The row by id is written last, so that a retry completes an attempt that was interrupted."""
        if self._find_place(row.run_id) is not None:
            return
        # A run with a cause is a comparison. It gets no number, and is listed in the place of the run that caused it.
        cause = self._find_cause(row)
        if cause is None:
            place = self._claim_number(row)
            self._rows.put(INDEX, _key_by_time(place), place)
            self._raise_count(place)
        else:
            place = place_run(row, cause.number, cause)
            key = row_keys.dynamo_run_place(cause.run_id)
            self._rows.change(INDEX, key, RunPlace, lambda stored: add_comparison(stored or cause, row.run_id))
        self._rows.add(INDEX, row_keys.dynamo_run_place(row.run_id), place)

    def remove_only_run(self, run_id: str) -> None:
        """Remove a task's only run, and the task's count. `edgetrain doctor` cleans up its trial run with this."""
        if (place := self._find_place(run_id)) is not None:
            for key in (row_keys.dynamo_run_count(place.task), *list_keys(place)):
                self._rows.delete(INDEX, key)

    def find_places(self, run_ids: Iterable[str]) -> dict[str, RunPlace]:
        """See `RunIndex`."""
        return read_places(self._rows, run_ids)

    def page(self, task: str | None, *, after: str | None, limit: int) -> RunPage:
        """See `RunIndex`."""
        start = None
        if after is not None:
            last = self._find_place(after)
            if last is None or not _is_listed(last, task):
                raise _not_listed(after)
            start = _key_by_time(last) if task is None else row_keys.dynamo_run_number(task, last.number)
        prefix = row_keys.DYNAMO_RUN_TIME if task is None else row_keys.dynamo_run_numbers(task)
        places, following = self._rows.page(INDEX, RunPlace, limit=limit, prefix=prefix, after=start)
        counts = self._rows.all(INDEX, RunCount, row_keys.dynamo_run_count(task))
        return RunPage([place.run_id for place in places], following is not None, sum(count.runs for count in counts))

    def list_newest(self, limit: int) -> dict[str, list[str]]:
        """See `RunIndex`. A task's count is its highest number, so all tasks' places are read together."""
        prefix = row_keys.dynamo_run_count(None)
        wanted = []
        for item in self._rows.items(INDEX, prefix):
            task = item["SK"]["S"].removeprefix(prefix).removesuffix("#")
            numbers = range(RunCount.model_validate_json(item[BODY]["S"]).runs, 0, -1)[:limit]
            wanted += [(INDEX, row_keys.dynamo_run_number(task, number)) for number in numbers]
        return _group_by_task(self._rows.get_many(wanted, RunPlace), limit)

    def _find_place(self, run_id: str) -> RunPlace | None:
        return self._rows.get(INDEX, row_keys.dynamo_run_place(run_id), RunPlace)

    def _find_cause(self, row: RunRow) -> RunPlace | None:
        """Return the place of the run that caused this one, or None if this one is not a comparison.

        A comparison's id shows only how the id of its cause begins, so all places with that beginning are read.
        """
        if (beginning := find_cause_beginning(row)) is None:
            return None
        places = self._rows.all(INDEX, RunPlace, row_keys.dynamo_run_place(beginning))
        return find_cause(row, {place.run_id: place for place in places})

    def _claim_number(self, row: RunRow) -> RunPlace:
        """Give a run its task's next number, or return the one that it has claimed in an earlier attempt.

        If two runs start at the same time, one gets the number, and the other tries again.
        """
        prefix = row_keys.dynamo_run_numbers(row.task)
        while True:
            recent, _ = self._rows.page(INDEX, RunPlace, limit=RECENT_NUMBERS, prefix=prefix)
            if (claimed := next((place for place in recent if place.run_id == row.run_id), None)) is not None:
                return claimed
            # The index has the highest number first.
            place = place_run(row, recent[0].number + 1 if recent else 1)
            if self._rows.add(INDEX, row_keys.dynamo_run_number(row.task, place.number), place):
                return place

    def _raise_count(self, place: RunPlace) -> None:
        """Raise the task's count to this run's number. Taking the maximum makes retries and any order harmless."""

        def raise_count(stored: RunCount | None) -> RunCount:
            return RunCount(runs=max(place.number, 0 if stored is None else stored.runs))

        self._rows.change(INDEX, row_keys.dynamo_run_count(place.task), RunCount, raise_count)


def _is_listed(place: RunPlace, task: str | None) -> bool:
    """Return whether a run is in the list of `task`, or of all tasks for None. A comparison is in no list."""
    return place.caused_by is None and task in (None, place.task)


def _group_by_task(newest_first: Iterable[RunPlace], limit: int) -> dict[str, list[str]]:
    """Return the ids of each task's first `limit` runs, without comparisons."""
    by_task: dict[str, list[str]] = {}
    for place in newest_first:
        if place.caused_by is None:
            by_task.setdefault(place.task, []).append(place.run_id)
    return {task: run_ids[:limit] for task, run_ids in by_task.items()}


def _not_listed(run_id: str) -> RunNotFound:
    return RunNotFound(f"the list has no run {run_id!r}")


def _key_by_time(place: RunPlace) -> str:
    return row_keys.dynamo_run_time(datetime.fromisoformat(place.created_at).timestamp(), place.run_id)


def list_keys(place: RunPlace) -> list[str]:
    """Return the sort keys under which a run is stored, the one by id last. A comparison has only that one."""
    by_id = row_keys.dynamo_run_place(place.run_id)
    if place.caused_by is not None:
        return [by_id]
    return [row_keys.dynamo_run_number(place.task, place.number), _key_by_time(place), by_id]


def read_places(rows: TableRows, run_ids: Iterable[str]) -> dict[str, RunPlace]:
    """Return the places of those of these runs that are in the index, by id."""
    wanted = [(INDEX, row_keys.dynamo_run_place(run_id)) for run_id in dict.fromkeys(run_ids)]
    return {place.run_id: place for place in rows.get_many(wanted, RunPlace)}
