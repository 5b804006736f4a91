"""`GET /runs`: search and sort the runs, and list them with their status in pages.

The console's default list (`view=nested`, newest first) comes from the index of runs, so that it reads only one page.
Every other query reads the rows of the runs, and filters and sorts them in memory. In the nested view, a run that only
compares another run's version with the live one is listed under the run that caused it.

A run's *row* in the state table has its task, status and progress. Its *record* in RunsBucket has its whole input, and
takes another request: `runs` reads rows and the index, and `rounds` reads records and results. The view `brief` leaves
out all that `rounds` would add to an entry. The view `overview` looks only at the newest runs and a limited number of
others. A query with `ids` also returns the *differences*, the settings in which these runs differ, unless its view is
`nested` or `brief`.
"""

from collections.abc import Callable, Mapping
from typing import Any, Final, NamedTuple

from edgetrain import limits
from edgetrain.common.at_once import map_at_once
from edgetrain.contracts import CUSTOM_STRATEGY, STRATEGY_DEFAULTS, RowResult, RunRow, metric_of
from edgetrain.contracts.executions import Status
from edgetrain.errors import RunNotFound
from edgetrain.server.api.callers import is_admin
from edgetrain.server.api.http import Request, Response, fresh, page_after, read_query, refuse_next
from edgetrain.server.api.queries import RunsQuery
from edgetrain.server.api.runs.messages import RunEntry, RunList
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


class _Page(NamedTuple):
    """The rows of one page, with the fields of `RunList` that describe all pages."""

    rows: list[RunRow]
    next: str | None
    total: int
    is_complete: bool = True


def list_runs(runs: Runs, rounds: WatchedRounds, request: Request) -> Response:
    """Return one page of the runs that the query selects. Their records are read only for the runs on the page.

    Raises:
        RequestRefused: a parameter is wrong.
    """
    query = read_query(request, RunsQuery)
    admin = is_admin(request)
    is_nested = query.view == "nested"
    is_in_index = is_nested and query.sort == "newest" and query.search is None and query.ids is None
    page = _read_page(runs, query) if is_in_index else _search_rows(runs, rounds, query)
    # A run's *place* is its entry in the index: its number, and the ids of the comparisons that it has caused.
    places = runs.index.find_places(row.run_id for row in page.rows)

    def describe(row: RunRow) -> RunEntry:
        # If the row says that the run is running, the status of its execution decides.
        state = runs.settled(row)
        entry = runs.entry(state, places.get(row.run_id), admin=admin)
        if query.view == "brief":
            return rounds.redact(entry, admin=admin)
        return rounds.described(entry, measured_rounds(state.row), admin=admin)

    caused = [run_id for place in places.values() for run_id in place.comparisons] if is_nested else []
    if caused:
        places |= runs.index.find_places(caused)
    entries = tuple(map_at_once(describe, page.rows, AT_ONCE))
    comparisons = tuple(map_at_once(describe, runs.find_rows(caused), AT_ONCE))
    # A run has a strategy once its record exists, from which the differences are read.
    recorded = [entry.run_id for entry in entries if entry.strategy is not None]
    has_differences = query.ids is not None and query.view not in ("nested", "brief")
    # `fresh` makes a response with status 200 that must not be cached.
    return fresh(
        RunList(
            runs=entries,
            next=page.next,
            total=page.total,
            is_complete=page.is_complete,
            comparisons=comparisons,
            differences=rounds.differences(recorded, admin=admin) if has_differences else (),
        )
    )


def _read_page(runs: Runs, query: RunsQuery) -> _Page:
    """Read only the rows of one page of the index."""
    try:
        page = runs.index.page(query.task, after=query.next, limit=limits.RUNS_PAGE)
    except RunNotFound as error:
        # The run that `next` names is not in the index, so the parameter is wrong.
        raise refuse_next(str(query.next)) from error
    return _Page(runs.find_rows(page.run_ids), page.run_ids[-1] if page.has_more else None, page.total)


def _search_rows(runs: Runs, rounds: WatchedRounds, query: RunsQuery) -> _Page:
    """Return one page of the rows that match the query, in its order.

    The state table orders rows only by id, so they are searched and sorted here. That is affordable: a thousand rows
    are half a megabyte, which one request reads.
    """
    rows = [row for row in _read_rows(runs, query) if query.task in (None, row.task)]
    search = query.search
    if query.view == "nested":
        places = runs.index.find_places(row.run_id for row in rows)
        caused = {run_id for place in places.values() for run_id in place.comparisons}
        rows = [row for row in rows if row.run_id not in caused]
        # Digits are matched with a run's number or its whole id. As a part of an id, they would match most runs.
        if search is not None and search.isdecimal():
            numbered = {run_id for run_id, place in places.items() if place.number == int(search)}
            rows = [row for row in rows if row.run_id in numbered or row.run_id == search]
            search = None
    rows, is_searched = _filter_by_search(runs, rounds, rows, search)
    results = rounds.results(rows) if query.sort == "result" else {}
    rows.sort(key=_make_sort_key(query.sort, results))
    # `results` lacks the runs that there was no time to read, and the page is then marked as incomplete.
    page, following = page_after({row.run_id: row for row in rows}, query.next, limits.RUNS_PAGE)
    return _Page(page, following, len(rows), is_searched and (query.sort != "result" or len(results) == len(rows)))


def _read_rows(runs: Runs, query: RunsQuery) -> list[RunRow]:
    """Return the rows in which a query searches, newest first."""
    if query.ids is not None:
        return sorted(runs.find_rows(query.ids.split(",")), key=lambda row: (row.created_at, row.run_id), reverse=True)
    return runs.list_recent_rows() if query.view == "overview" else runs.rows()


def _filter_by_search(
    runs: Runs, rounds: WatchedRounds, rows: list[RunRow], search: str | None
) -> tuple[list[RunRow], bool]:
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


def _make_sort_key(sort: str, results: Mapping[str, RowResult | None]) -> Callable[[RunRow], Any]:
    """Return the key by which rows are sorted. Equal ones stay newest first."""

    def by_result(row: RunRow) -> tuple[bool, str, str, float]:
        if (result := results.get(row.run_id)) is None or result.value is None:
            return True, "", "", 0
        # Only results of one task and one metric are comparable. The best comes first, and runs without one last.
        best_first = result.value if metric_of(result.metric).is_error else -result.value
        return False, row.task, result.metric, best_first

    orders: dict[str, Callable[[RunRow], Any]] = {
        "newest": lambda _: 0,
        "oldest": lambda row: (row.created_at, row.run_id),
        "name": lambda row: row.run_id.lower(),
        "task": lambda row: row.task.lower(),
        "rounds": lambda row: -row.rounds_done,
        "result": by_result,
    }
    return orders[sort]
