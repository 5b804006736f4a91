"""`GET /runs`: search and sort the runs, and list them with their status in pages."""

from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any, Final

from edgetrain import limits
from edgetrain.contracts import CUSTOM_STRATEGY, STRATEGY_DEFAULTS, RowResult, RunRow, metric_of
from edgetrain.contracts.executions import Status
from edgetrain.server.api.callers import is_admin
from edgetrain.server.api.http import Request, Response, fresh, page_after, read_query
from edgetrain.server.api.queries import RunsQuery
from edgetrain.server.api.runs.messages import RunList
from edgetrain.server.api.runs.status import Runs, measured_rounds
from edgetrain.server.api.runs.watched_rounds import AT_ONCE, WatchedRounds

#: The words that find runs by their status: those of the console's list, and the API's own.
STATUS_WORDS: Final[Mapping[str, tuple[Status, ...]]] = {
    "running": ("RUNNING",),
    "finished": ("SUCCEEDED",),
    "succeeded": ("SUCCEEDED",),
    "stopped": ("ABORTED",),
    "aborted": ("ABORTED",),
    "failed": ("FAILED", "TIMED_OUT"),
    "timed_out": ("TIMED_OUT",),
}


def list_runs(runs: Runs, rounds: WatchedRounds, request: Request) -> Response:
    """Return one page of the runs that the query selects.

    The state table sorts rows by id and not by time, so all rows are read and sorted here: a thousand runs are half a megabyte, one
    request. The rows have what the search and the order need. All else is looked up only for the runs on the page.

    Raises:
        RequestRefused: a parameter is wrong.
    """
    query, admin = read_query(request, RunsQuery), is_admin(request)
    stored = runs.rows() if query.view is None else runs.list_recent_rows()
    rows, is_searched = _found(runs, rounds, [row for row in stored if _is_selected(row, query)], query.search)
    results = rounds.results(rows) if query.sort == "result" else {}
    rows.sort(key=_order(query.sort, results))
    page, following = page_after({row.run_id: row for row in rows}, query.next, limits.RUNS_PAGE)
    states = [runs.settled(row) for row in page]
    entries = [runs.entry(state, admin=admin) for state in states]
    with ThreadPoolExecutor(AT_ONCE) as pool:
        described = tuple(
            pool.map(partial(rounds.described, admin=admin), entries, (measured_rounds(state.row) for state in states))
        )
    recorded = [entry.run_id for entry in described if entry.strategy is not None]
    return fresh(
        RunList(
            runs=described,
            next=following,
            total=len(rows),
            is_complete=is_searched and (query.sort != "result" or len(results) == len(rows)),
            differences=() if query.ids is None else rounds.differences(recorded, admin=admin),
        )
    )


def _is_selected(row: RunRow, query: RunsQuery) -> bool:
    return query.task in (None, row.task) and (query.ids is None or row.run_id in query.ids.split(","))


def _found(runs: Runs, rounds: WatchedRounds, rows: list[RunRow], search: str | None) -> tuple[list[RunRow], bool]:
    """Return the rows that a search finds, and whether there was time to look at all of them.

    A status or a strategy has to be the whole word, so that a search for `run` does not find all that are running.
    """
    word = (search or "").lower()
    matches: Mapping[str, bool] = dict.fromkeys((row.run_id for row in rows), False)
    if word in STATUS_WORDS:
        matches = {run_id: status in STATUS_WORDS[word] for run_id, status in runs.statuses(rows).items()}
    elif word in (*STRATEGY_DEFAULTS, CUSTOM_STRATEGY):
        matches = {run_id: strategy == word for run_id, strategy in rounds.strategies(rows).items()}
    found = [row for row in rows if matches.get(row.run_id) or word in f"{row.run_id} {row.task}".lower()]
    return found, len(matches) == len(rows)


def _order(sort: str, results: Mapping[str, RowResult | None]) -> Callable[[RunRow], Any]:
    """Return the key by which rows are sorted. Equal ones stay newest first."""

    def by_result(row: RunRow) -> tuple[bool, str, str, float]:
        if (result := results.get(row.run_id)) is None or result.value is None:
            return True, "", "", 0
        return False, row.task, result.metric, result.value if metric_of(result.metric).is_error else -result.value

    orders: dict[str, Callable[[RunRow], Any]] = {
        "newest": lambda _: 0,
        "oldest": lambda row: (row.created_at, row.run_id),
        "name": lambda row: row.run_id.lower(),
        "task": lambda row: row.task.lower(),
        "rounds": lambda row: -row.rounds_done,
        "result": by_result,
    }
    return orders[sort]
