"""The data classes of a validated state machine, with compiled paths and templates.

`reading_states.py` and the other modules `reading_...` build a `Machine` from a definition in the Amazon States
Language, and the rest of this package executes it. Each type of state in that language has a class of its name here.

A `Path` is a compiled JSONPath, which selects from a state's data or from the *context object* (`$$`), which describes
the execution. A `Template` is JSON with computed fields, and an `Expression` is a path or a call of an intrinsic
function. A field of a type such as `int | Path` is a constant, or a path that gives the value when the state runs, as
with TimeoutSeconds and TimeoutSecondsPath.

A state's data pass through `input_path`, `parameters`, the state's own work, `selector`, `result_path` and
`output_path`, as far as the state has them.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any, Final

from localcloud.stepfunctions.intrinsics import Expression
from localcloud.stepfunctions.paths import Path
from localcloud.stepfunctions.templates import Template

#: The `service` of a `Resource` that is an activity: work that an outside worker polls for.
ACTIVITY: Final = "activity"
#: Evaluates a choice's rule for a state's data and the context object.
Condition = Callable[[Any, Any], bool]


@dataclass(frozen=True, kw_only=True)
class Retrier:
    """An entry of `Retry`. Delays are in seconds, and `attempts` does not include the first attempt.

    The first delay is `interval`, and each further one is `rate` times longer, up to `longest`. With `jitter`, a random
    delay between zero and that value is used.
    """

    errors: tuple[str, ...]
    interval: float = 1
    rate: float = 2.0
    attempts: int = 3
    longest: float | None = None
    jitter: bool = False


@dataclass(frozen=True, kw_only=True)
class Catcher:
    """An entry of `Catch`: after one of these `errors`, the flow continues with the state `next`.

    The error is put into the state's input at `result_path`. With None, it is dropped and the input is passed on.
    """

    errors: tuple[str, ...]
    next: str
    result_path: Path | None


@dataclass(frozen=True, kw_only=True)
class State:
    """The common fields of all states.

    `kind` is the state's Type. `next` None ends the flow. A path of None stands for the definition's `null`, and gives
    an empty object. A path that the definition leaves out is `$`.
    """

    name: str
    kind: str
    next: str | None = None
    input_path: Path | None
    output_path: Path | None


@dataclass(frozen=True, kw_only=True)
class Succeed(State):
    """Ends its flow successfully."""


@dataclass(frozen=True, kw_only=True)
class Fail(State):
    """Ends its flow with an error, given by constants or computed."""

    error: str | Expression | None
    cause: str | Expression | None


@dataclass(frozen=True, kw_only=True)
class Wait(State):
    """Waits for `seconds`, or until `timestamp` (epoch seconds). Both are constants or paths."""

    seconds: int | Path | None = None
    timestamp: float | Path | None = None


@dataclass(frozen=True, kw_only=True)
class Choice(State):
    """Continues with the state of the first matching rule, else with `default`."""

    rules: tuple[tuple[Condition, str], ...]
    default: str | None


@dataclass(frozen=True, kw_only=True)
class Working(State):
    """A state with a result. With `result_path` None, the result is dropped and the input is passed on.

    `parameters` is the template Parameters, and `selector` the template ResultSelector.
    """

    result_path: Path | None
    parameters: Template | None = None
    selector: Template | None = None
    retriers: tuple[Retrier, ...] = ()
    catchers: tuple[Catcher, ...] = ()


@dataclass(frozen=True, kw_only=True)
class Pass(Working):
    """Passes on its input, or a constant (`result`, a one-tuple if present).

    The tuple distinguishes a constant `null` from a state without Result.
    """

    result: tuple[Any] | None


@dataclass(frozen=True)
class Resource:
    """The target of a task: a service action (`arn:aws:states:::dynamodb:putItem`), a function or an activity.

    `arn` is set for a function or an activity. `pattern` says when the state ends: "" with the call's response, "sync"
    and "sync:2" when the job or execution that it has started ends, and "waitForTaskToken" when its token comes back.
    """

    service: str
    action: str
    pattern: str = ""
    arn: str | None = None

    @property
    def answered(self) -> bool:
        """Return True if the result comes from SendTaskSuccess or SendTaskFailure."""
        return self.pattern == "waitForTaskToken" or self.service == ACTIVITY

    @property
    def events(self) -> str:
        """Return the prefix of the names of its events in an execution's history, as in `TaskScheduled`."""
        if self.arn is None:
            return "Task"
        return "Activity" if self.service == ACTIVITY else "LambdaFunction"

    @property
    def shown(self) -> str:
        """Return the resource as events show it next to the service."""
        return f"{self.action}.{self.pattern}" if self.pattern else self.action


@dataclass(frozen=True, kw_only=True)
class Task(Working):
    """Calls a service. `timeout` limits the whole call, and `heartbeat` the time between two heartbeats, in seconds."""

    resource: Resource
    timeout: int | Path | None
    heartbeat: int | Path | None = None


@dataclass(frozen=True, kw_only=True)
class Flow:
    """States and the first of them: a whole state machine, a branch, or the processor of a map."""

    start_at: str
    states: Mapping[str, State]


@dataclass(frozen=True, kw_only=True)
class Parallel(Working):
    """Runs its branches concurrently. The result is the array of their outputs."""

    branches: tuple[Flow, ...]


@dataclass(frozen=True, kw_only=True)
class ItemReader:
    """Reads a map's items from S3: from an object (`kind` JSON, JSONL or CSV), or a list of objects (OBJECTS).

    `most` limits their number (0: no limit). With `headers` None, a CSV file's first row has them.
    """

    kind: str
    parameters: Template
    most: int | Path
    headers: tuple[str, ...] | None = None
    delimiter: str = "COMMA"


@dataclass(frozen=True, kw_only=True)
class ItemBatcher:
    """Groups items into batches with a maximum number of items and bytes (None: no limit).

    `common` is the template BatchInput, whose result every batch gets.
    """

    most_items: int | Path | None
    most_bytes: int | Path | None
    common: Template | None


@dataclass(frozen=True, kw_only=True)
class Map(Working):
    """Runs its `processor` for each item of the array at `items_path`. The result is the array of their outputs.

    `item_selector` is the template that makes the processor's input for an item.
    """

    processor: Flow
    items_path: Path
    item_selector: Template | None
    # 0 means that the definition sets no limit.
    max_concurrency: int | Path


@dataclass(frozen=True, kw_only=True)
class DistributedMap(Map):
    """A map that runs each item, or each batch of items, as a separate execution.

    `label` is part of the name of their state machine. With a `reader`, the items come from S3. The two tolerances
    say how many items may fail before the map does.
    """

    label: str
    reader: ItemReader | None
    batcher: ItemBatcher | None
    tolerated_count: int | Path | None
    tolerated_percentage: float | Path | None


@dataclass(frozen=True, kw_only=True)
class Machine:
    """A complete definition. `timeout` limits a whole execution, in seconds."""

    flow: Flow
    timeout: int | None
