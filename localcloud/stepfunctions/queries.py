"""Read executions, their histories and map runs for the Step Functions API of the embedded cloud.

They are in the *journal*, an SQLite database. An execution's `key` is its number there. A *map run* is one run of a
distributed Map state, and each of its executions handles one item or a batch of items.

Each query fetches one row more than its limit, to learn whether there is a next page. A page's token has the sort key
of its last row. `read_token` returns that key as a list of the given length, which is empty for the first page.
"""

from dataclasses import dataclass
from typing import Any, Final

from localcloud import limits
from localcloud.json_api import Refused
from localcloud.stepfunctions.journal import Journal
from localcloud.stepfunctions.paging import read_token, write_token
from localcloud.stepfunctions.tables import ExecutionRow, MapRunRow


@dataclass(frozen=True)
class Event:
    """An event of an execution's history.

    `previous` is the `id` of the event that led to it, `at` is in seconds since 1970, and `kind` is its type in the
    API. `details` is JSON text with the members that the API adds to these common fields.
    """

    id: int
    previous: int
    at: float
    kind: str
    details: str


#: Rows, and the token of the next page or None.
ExecutionPage = tuple[list[ExecutionRow], str | None]
EventPage = tuple[list[Event], str | None]
MapRunPage = tuple[list[MapRunRow], str | None]
#: Sort key: running executions by their start, ended ones by their end, the latest first.
_MOMENT = "coalesce(stopped, started)"


class Queries:
    """Read-only queries. Only the thread of the engine's event loop may call them, because it owns the journal.

    A page has at most `limit` rows, and a token for the next page or None.
    """

    def __init__(self, journal: Journal) -> None:
        self._journal = journal

    def execution(self, arn: str) -> ExecutionRow:
        """Return an execution.

        Raises:
            Refused: ExecutionDoesNotExist.
        """
        row = self._journal.execution(arn)
        if row is None:
            raise Refused("ExecutionDoesNotExist", f"Execution Does Not Exist: '{arn}'")
        return row

    def known_and_running(self) -> tuple[int, int]:
        """Return the number of executions, except those inside map runs, and how many of them are running."""
        query = "select count(*), coalesce(sum(status = 'RUNNING'), 0) from executions where map_run_arn is null"
        known, running = self._journal.select(query)[0]
        return int(known), int(running)

    def last_event(self, row: ExecutionRow) -> int:
        """Return the number of an execution's last event, which is also the number of its events."""
        return self._journal.last_event(row.key)

    def definition(self, row: ExecutionRow) -> str:
        """Return the definition with which an execution was started."""
        return self._journal.definition(row.definition_id)

    def executions(
        self,
        arn: str,
        *,
        status: str | None = None,
        redriven: bool | None = None,
        limit: int = limits.DEFAULT_EXECUTIONS_PAGE,
        token: str | None = None,
    ) -> ExecutionPage:
        """Return the executions of a state machine or a map run, the latest first.

        `redriven` selects those that were, or were not, redriven.

        Raises:
            Refused: InvalidToken; ResourceNotFound, if the map run does not exist.
        """
        owner = "machine_arn"
        if ":mapRun:" in arn:
            owner = "map_run_arn"
            # This raises if the map run does not exist.
            self.map_run(arn)
        # A token is valid only for the query that this text describes.
        query = f"executions {arn} {status} {redriven}"
        condition = f"{owner} = ?"
        values = [arn]
        if status is not None:
            condition += " and status = ?"
            values.append(status)
        if redriven is not None:
            condition += " and redrives > 0" if redriven else " and redrives = 0"
        position: list[Any] = read_token(token, query, 2)
        if position:
            condition += f" and ({_MOMENT}, key) < (?, ?)"
        condition += f" order by {_MOMENT} desc, key desc limit ?"
        rows = self._journal.executions(condition, *values, *position, limit + 1)
        if len(rows) <= limit:
            return rows, None
        last = rows[limit - 1]
        moment = last.started if last.stopped is None else last.stopped
        return rows[:limit], write_token(query, [moment, last.key])

    def events(
        self,
        arn: str,
        *,
        backwards: bool = False,
        limit: int = limits.DEFAULT_EXECUTIONS_PAGE,
        token: str | None = None,
    ) -> EventPage:
        """Return the events of an execution, in order or (`backwards`) in reverse order.

        Raises:
            Refused: ExecutionDoesNotExist, InvalidToken.
        """
        row = self.execution(arn)
        query = f"events {arn} {backwards}"
        position: list[Any] = read_token(token, query, 1)
        condition = "execution = ?"
        if position:
            condition += " and id < ?" if backwards else " and id > ?"
        order = "desc" if backwards else "asc"
        rows = self._journal.select(
            f"select id, previous, at, type, details from events where {condition} order by id {order} limit ?",  # noqa: S608 - our own text
            row.key,
            *position,
            limit + 1,
        )
        events = [Event(*row) for row in rows]
        if len(events) <= limit:
            return events, None
        return events[:limit], write_token(query, [events[limit - 1].id])

    def map_run(self, arn: str) -> MapRunRow:
        """Return a map run.

        Raises:
            Refused: ResourceNotFound.
        """
        rows = self._journal.map_runs("arn = ?", arn)
        if not rows:
            raise Refused("ResourceNotFound", f"Resource not found: '{arn}'")
        return rows[0]

    def map_runs(
        self, arn: str, *, limit: int = limits.DEFAULT_EXECUTIONS_PAGE, token: str | None = None
    ) -> MapRunPage:
        """Return the map runs of an execution, the latest first.

        Raises:
            Refused: ExecutionDoesNotExist, InvalidToken.
        """
        # This raises if the execution does not exist.
        self.execution(arn)
        query = f"map runs {arn}"
        position: list[Any] = read_token(token, query, 2)
        condition = "execution_arn = ?" + (" and (started, arn) < (?, ?)" if position else "")
        rows = self._journal.map_runs(f"{condition} order by started desc, arn desc limit ?", arn, *position, limit + 1)
        if len(rows) <= limit:
            return rows, None
        return rows[:limit], write_token(query, [rows[limit - 1].started, rows[limit - 1].arn])

    def counts(self, map_run: MapRunRow) -> tuple[dict[str, int], dict[str, int]]:
        """Return the numbers of a map run's items, and of its executions, by status (`total`, `pending`, ...)."""
        rows = self._journal.select(
            "select status, coalesce(sum(items), 0), count(*) from executions where map_run_arn = ? group by status",
            map_run.arn,
        )
        items = {status: item_count for status, item_count, _ in rows}
        executions = {status: execution_count for status, _, execution_count in rows}
        return _counted(items, map_run.items), _counted(executions, map_run.executions)


_COUNTS: Final = {
    "running": "RUNNING",
    "succeeded": "SUCCEEDED",
    "failed": "FAILED",
    "timedOut": "TIMED_OUT",
    "aborted": "ABORTED",
}


def _counted(counted: dict[str, int], total: int) -> dict[str, int]:
    """Convert counts by the journal's status into the fields that DescribeMapRun returns."""
    shown = {name: counted.get(status, 0) for name, status in _COUNTS.items()}
    # An item that has not started has no row, so the pending ones are the rest of the total.
    return {**shown, "total": total, "pending": max(total - sum(shown.values()), 0)}
