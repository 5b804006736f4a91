"""The journal of executions, histories and map runs in SQLite. Used by the engine's loop thread only.

Rows are collected and written in batches. `flush` is called before a read, before the response to a start, at the end
of an execution, and shortly after any other change. A flushed row survives the end of the process (write-ahead log).
With `synchronous=NORMAL`, a power failure can lose the most recent rows.

The journal has everything that an execution needs to continue: its definition, its input, the positions of its flows
(`places.Place`), and the results of map items. Executions that were RUNNING when the process ended continue after the
journal is opened again. An event and the position that belongs to it are always written together.

A *flow* is a sequence of states within an execution, such as a branch of a Parallel state, and is identified by a path.
An execution's `key` is its number in the journal. To *redrive* is to continue a failed execution.
"""

import hashlib
import sqlite3
from collections.abc import Callable
from dataclasses import fields
from pathlib import Path
from typing import Any, Final

from localcloud.stepfunctions.failures import JournalUnreadable
from localcloud.stepfunctions.places import Place
from localcloud.stepfunctions.tables import ACTIVITIES, SCHEMA, VERSION, ActivityRow, ExecutionRow, MapRunRow

_INSERTS: Final = {
    "executions": f"insert into executions values ({', '.join('?' * len(fields(ExecutionRow)))})",  # noqa: S608 - no value in it
    "events": "insert into events values (?, ?, ?, ?, ?, ?)",
    "map_runs": f"insert into map_runs values ({', '.join('?' * len(fields(MapRunRow)))})",  # noqa: S608 - no value in it
}
_ENDS_EXECUTION: Final = "update executions set status = ?, stopped = ?, output = ?, error = ?, cause = ? where key = ?"
_ENDS_MAP_RUN: Final = "update map_runs set status = ?, stopped = ? where arn = ?"
_REDRIVES_EXECUTION: Final = (
    "update executions set status = 'RUNNING', stopped = null, error = null, cause = null, "
    "redrives = redrives + 1, redriven = ? where key = ?"
)
_REDRIVES_MAP_RUN: Final = (
    "update map_runs set status = 'RUNNING', stopped = null, redrives = redrives + 1, redriven = ? where arn = ?"
)
_FORGETS_PLACES: Final = "delete from places where execution = ? and substr(path, 1, ?) = ?"
_KEEPS_PLACE: Final = "insert or replace into places values (?, ?, ?, ?, ?, ?, ?)"
_SIZES_MAP_RUN: Final = "update map_runs set items = ?, executions = ? where arn = ?"
_KEEPS_ITEMS: Final = "insert or replace into map_items values (?, ?)"
_FORGETS_ITEMS: Final = "delete from map_items where map_run = ?"
#: Number of collected rows that triggers a write.
_BATCH: Final = 5_000


def _nothing(_now: bool) -> None:
    """Ignore the notification."""


class Journal:
    """The rows, and queries on them."""

    def __init__(self, path: Path) -> None:
        """Open `path`, or create it.

        Raises:
            JournalUnreadable: another version of this program wrote it.
        """
        path.parent.mkdir(parents=True, exist_ok=True)
        # The engine opens and closes the file in another thread than the loop's. Transactions are begun explicitly.
        self._database = sqlite3.connect(path, check_same_thread=False, isolation_level=None)
        self._database.execute("pragma journal_mode = wal")
        self._database.execute("pragma synchronous = normal")
        version = self._database.execute("pragma user_version").fetchone()[0]
        # A new file has version 0.
        if version not in (0, VERSION):
            self._database.close()
            raise JournalUnreadable(f"{path} has version {version} of the journal's tables, expected {VERSION}")
        if version == 0:
            self._database.executescript(f"begin; {SCHEMA} pragma user_version = {VERSION}; commit;")
        self._database.executescript(ACTIVITIES)
        self._rows: dict[str, list[tuple[Any, ...]]] = {name: [] for name in _INSERTS}
        # In write order: an execution may end and be redriven within one batch.
        self._updates: dict[str, list[tuple[Any, ...]]] = {
            _REDRIVES_EXECUTION: [],
            _REDRIVES_MAP_RUN: [],
            _ENDS_EXECUTION: [],
            _SIZES_MAP_RUN: [],
            _ENDS_MAP_RUN: [],
            _KEEPS_ITEMS: [],
            _FORGETS_ITEMS: [],
            _FORGETS_PLACES: [],
        }
        #: Positions that changed since the last write, and the executions that have saved positions.
        self._moved: dict[int, dict[str, Place]] = {}
        self._placed: set[int] = {row[0] for row in self._database.execute("select distinct execution from places")}
        #: Called when there are rows to write, and when there are many (True).
        #: The receiver calls `flush` soon, or immediately for True, but not within this call,
        #: because rows that belong together are collected one after the other.
        self.on_waiting: Callable[[bool], None] = _nothing
        self._waiting = 0
        self._frozen = False
        self._definitions: set[str] = {row[0] for row in self._database.execute("select id from definitions")}
        self._last_key: int = self._database.execute("select coalesce(max(key), 0) from executions").fetchone()[0]

    def close(self) -> None:
        """Write the remaining rows, and close the file."""
        self.flush()
        self._database.close()

    # --- writing

    def new_key(self) -> int:
        """Return the key of the next execution. Keys increase in order of start."""
        self._last_key += 1
        return self._last_key

    def keep_definition(self, definition: str) -> str:
        """Save a definition, and return its id."""
        identity = hashlib.sha256(definition.encode()).hexdigest()
        if identity not in self._definitions:
            self._database.execute("insert into definitions values (?, ?)", (identity, definition))
            self._definitions.add(identity)
        return identity

    def add_activity(self, row: ActivityRow) -> None:
        """Add an activity, immediately and permanently."""
        self._database.execute("insert into activities values (?, ?)", (row.arn, row.created))

    def delete_activity(self, arn: str) -> None:
        """Delete an activity."""
        self._database.execute("delete from activities where arn = ?", (arn,))

    def add_execution(self, row: ExecutionRow) -> None:
        """Add a started execution."""
        # Values are inserted by position, so the row's fields must be in the order of the table's columns.
        self._gather(self._rows["executions"], tuple(vars(row).values()))

    def add_event(self, execution: int, event: int, previous: int, at: float, kind: str, details: str) -> None:
        """Add an event of an execution."""
        self._gather(self._rows["events"], (execution, event, previous, at, kind, details))

    def end_execution(
        self, key: int, status: str, at: float, output: str | None, error: str | None, cause: str | None
    ) -> None:
        """Record the end of an execution."""
        self._gather(self._updates[_ENDS_EXECUTION], (status, at, output, error, cause, key))

    def add_map_run(self, row: MapRunRow) -> None:
        """Add a started map run."""
        self._gather(self._rows["map_runs"], tuple(vars(row).values()))

    def end_map_run(self, arn: str, status: str, at: float) -> None:
        """Record the end of a map run."""
        self._gather(self._updates[_ENDS_MAP_RUN], (status, at, arn))
        if status == "SUCCEEDED":
            self._gather(self._updates[_FORGETS_ITEMS], (arn,))

    def size_map_run(self, arn: str, items: int, executions: int) -> None:
        """Record the number of items and executions of a map run."""
        self._gather(self._updates[_SIZES_MAP_RUN], (items, executions, arn))

    def keep_items(self, arn: str, items: str) -> None:
        """Save the items (JSON text) of a map run until it has succeeded."""
        self._gather(self._updates[_KEEPS_ITEMS], (arn, items))

    def redrive_execution(self, key: int, at: float) -> None:
        """Record that a failed execution runs again."""
        self.flush()  # its end must be written first
        self._gather(self._updates[_REDRIVES_EXECUTION], (at, key))

    def redrive_map_run(self, arn: str, at: float) -> None:
        """Record that a failed map run runs again."""
        # A batch writes redrives before ends, so the earlier end must be written first.
        self.flush()
        self._gather(self._updates[_REDRIVES_MAP_RUN], (at, arn))

    def keep_place(self, place: Place) -> None:
        """Record that a flow has moved. The position is read when it is written, so it may still change."""
        self._moved.setdefault(place.execution, {})[place.path] = place
        self._count_pending()

    def forget_places(self, execution: int, within: str = "") -> None:
        """Remove the positions of flows whose paths begin with `within`."""
        moved = self._moved.get(execution, {})
        for path in [path for path in moved if path.startswith(within)]:
            del moved[path]
        # An execution whose positions were never written needs no delete statement.
        if execution in self._placed:
            self._gather(self._updates[_FORGETS_PLACES], (execution, len(within), within))

    def _gather(self, rows: list[tuple[Any, ...]], row: tuple[Any, ...]) -> None:
        if not self._frozen:
            rows.append(row)
            self._count_pending()

    def _count_pending(self) -> None:
        """Count a collected change, and ask for a flush: soon after the first, and at once after each full batch."""
        self._waiting += 1
        if self._waiting == 1 or self._waiting % _BATCH == 0:
            self.on_waiting(self._waiting > 1)

    def flush(self) -> None:
        """Write all collected rows in one transaction."""
        if not self._waiting or self._frozen:
            return
        places = [place.row() for moved in self._moved.values() for place in moved.values()]
        self._placed.update(execution for execution, moved in self._moved.items() if moved)
        # Positions come last, so that one that was removed and then set again within a batch remains.
        pending = [
            *((_INSERTS[name], rows) for name, rows in self._rows.items()),
            *self._updates.items(),
            (_KEEPS_PLACE, places),
        ]
        with self._database:
            self._database.execute("begin")
            for statement, rows in pending:
                if rows:
                    self._database.executemany(statement, rows)
        for _, rows in pending:
            rows.clear()
        self._moved.clear()
        self._waiting = 0

    @property
    def frozen(self) -> bool:
        """Return True after `freeze`."""
        return self._frozen

    def freeze(self) -> None:
        """Write all collected rows, and ignore any later change, so that the next engine continues from this state."""
        self.flush()
        self._frozen = True

    # --- reading

    def select(self, statement: str, *values: Any) -> list[tuple[Any, ...]]:
        """Run a query on written and collected rows."""
        self.flush()
        return self._database.execute(statement, values).fetchall()

    def activity(self, arn: str) -> ActivityRow | None:
        """Return the activity with this ARN, or None."""
        return next(iter(self.activities("arn = ?", arn)), None)

    def activities(self, condition: str, *values: Any) -> list[ActivityRow]:
        """Return the activities that match a condition."""
        rows = self.select(f"select arn, created from activities where {condition}", *values)  # noqa: S608 - our own text
        return [ActivityRow(arn=arn, created=created) for arn, created in rows]

    def execution(self, arn: str) -> ExecutionRow | None:
        """Return the execution with this ARN, or None."""
        return next(iter(self.executions("arn = ?", arn)), None)

    def executions(self, condition: str, *values: Any) -> list[ExecutionRow]:
        """Return the executions that match a condition (SQL, optionally with further clauses)."""
        names = list(ExecutionRow.__dataclass_fields__)
        rows = self.select(f"select {', '.join(names)} from executions where {condition}", *values)  # noqa: S608 - our own text
        return [ExecutionRow(**dict(zip(names, row, strict=True))) for row in rows]

    def last_event(self, execution: int) -> int:
        """Return the number of an execution's last event, which is also the number of its events."""
        return int(self.select("select coalesce(max(id), 0) from events where execution = ?", execution)[0][0])

    def map_runs(self, condition: str, *values: Any) -> list[MapRunRow]:
        """Return the map runs that match a condition."""
        names = list(MapRunRow.__dataclass_fields__)
        rows = self.select(f"select {', '.join(names)} from map_runs where {condition}", *values)  # noqa: S608 - our own text
        return [MapRunRow(**dict(zip(names, row, strict=True))) for row in rows]

    def definition(self, identity: str) -> str:
        """Return the text of a definition."""
        return str(self.select("select definition from definitions where id = ?", identity)[0][0])

    def places(self, execution: int) -> tuple[Place, ...]:
        """Return the positions of an execution's flows."""
        return tuple(map(Place.of_row, self.select("select * from places where execution = ?", execution)))

    def items(self, map_run: str) -> str | None:
        """Return the items of a map run as JSON text, or None if they were not read yet."""
        rows = self.select("select items from map_items where map_run = ?", map_run)
        return str(rows[0][0]) if rows else None
