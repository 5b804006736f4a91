"""The SQLite tables of the embedded cloud's Step Functions, and the classes of their rows.

The *journal* (`journal.py`) is the database from which executions are listed, and continued after a restart. It creates
these tables. Times are seconds since 1970.

- `definitions`: the JSON of each state machine that was executed, by its SHA-256.
- `executions`: one `ExecutionRow` each. Other tables refer to its `key` in their column `execution`.
- `events`: the executions' histories. `previous` is the id of the event that led to this one.
- `map_runs`: one `MapRunRow` each. A *map run* is one attempt of a Distributed Map state, which runs its items as child
  executions.
- `map_items`: a map run's items as JSON, until it has succeeded.
- `places`: the current state and data of each branch of an execution. `places.Place` explains the columns.
- `activities`: one `ActivityRow` each.

To *redrive* is to continue a failed execution from where it has failed.
"""

from dataclasses import dataclass
from typing import Final

from localcloud.stepfunctions.ports import MachineRole

#: Version of the tables. A journal of another version is left untouched.
VERSION: Final = 2
SCHEMA: Final = """
create table definitions (id text primary key, definition text not null) without rowid;
create table executions (
  key integer primary key,
  arn text not null unique,
  machine_arn text not null,
  name text not null,
  role_arn text not null,
  definition_id text not null references definitions (id),
  input text not null,
  status text not null,
  started real not null,
  stopped real,
  output text,
  error text,
  cause text,
  trace_header text,
  map_run_arn text,
  item integer,
  items integer,
  redrives integer not null,
  redriven real
);
create index executions_of_machine on executions (machine_arn, started);
create index executions_of_map_run on executions (map_run_arn, status) where map_run_arn is not null;
create index executions_running on executions (status) where status = 'RUNNING';
create table events (
  execution integer not null,
  id integer not null,
  previous integer not null,
  at real not null,
  type text not null,
  details text not null,
  primary key (execution, id)
) without rowid;
create table map_runs (
  arn text primary key,
  execution_arn text not null,
  machine_arn text not null,
  label text not null,
  state text not null,
  status text not null,
  started real not null,
  stopped real,
  items integer not null,
  executions integer not null,
  max_concurrency integer not null,
  tolerated_count integer not null,
  tolerated_percentage real not null,
  redrives integer not null,
  redriven real
) without rowid;
create table map_items (map_run text primary key, items text not null) without rowid;
create table places (
  execution integer not null,
  path text not null,
  state text,
  data text not null,
  entered integer not null,
  last integer not null,
  notes text not null,
  primary key (execution, path)
) without rowid;
create index map_runs_of_execution on map_runs (execution_arn);
"""
#: This table is created whenever a journal is opened, unless it exists.
ACTIVITIES: Final = """
create table if not exists activities (arn text primary key, created real not null) without rowid;
"""


@dataclass(frozen=True, kw_only=True)
class ActivityRow:
    """An activity, which is a queue of tasks that outside workers poll. It was created at `created`."""

    arn: str
    created: float

    @property
    def name(self) -> str:
        return self.arn.rsplit(":", 1)[1]


@dataclass(frozen=True, kw_only=True)
class ExecutionRow:
    """A row for an execution.

    For a child execution of a map run, `item` is its index, and `items` is its number of items, which exceeds one only
    if the state batches them. Its `machine_arn` is the state machine's, followed by `/` and the Map state's label.
    `redrives` counts the redrives, and `redriven` is the time of the last one.

    `Journal` inserts the fields by position, so they are in the order of the table's columns.
    """

    key: int
    arn: str
    machine_arn: str
    name: str
    role_arn: str
    definition_id: str
    input: str
    status: str
    started: float
    stopped: float | None = None
    output: str | None = None
    error: str | None = None
    cause: str | None = None
    trace_header: str | None = None
    map_run_arn: str | None = None
    item: int | None = None
    items: int | None = None
    redrives: int = 0
    redriven: float | None = None

    @property
    def role(self) -> MachineRole:
        """Return the role for calling services. Executions of a map run use that of the same state machine."""
        # Cutting off the label gives the ARN of the state machine itself.
        return MachineRole(self.role_arn, self.machine_arn.partition("/")[0])


@dataclass(frozen=True, kw_only=True)
class MapRunRow:
    """A row for a map run. Its fields are in the order of the table's columns, too.

    `execution_arn` is the parent execution, and `state` is the name of its Map state. `machine_arn` is that of the
    child executions. `items` counts all items, and `executions` the child executions, which are fewer if items are
    batched.
    `tolerated_count` and `tolerated_percentage` limit the items that may fail without failing the map run.
    """

    arn: str
    execution_arn: str
    machine_arn: str
    label: str
    state: str
    status: str
    started: float
    stopped: float | None = None
    items: int
    executions: int
    max_concurrency: int
    tolerated_count: int
    tolerated_percentage: float
    redrives: int = 0
    redriven: float | None = None
