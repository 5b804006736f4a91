"""A validated state machine with compiled paths and templates."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any, Final

from localcloud.stepfunctions.intrinsics import Expression
from localcloud.stepfunctions.paths import Path
from localcloud.stepfunctions.templates import Template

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
    """An entry of `Catch`. With `result_path` None, the error is dropped and the input is passed on."""

    errors: tuple[str, ...]
    next: str
    result_path: Path | None


@dataclass(frozen=True, kw_only=True)
class State:
    """The common fields of all states. `next` None ends the flow. A path of None (`null`) gives an empty object."""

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

    `arn` is set for a function or an activity. `pattern` is "" (the response is the result), "sync", "sync:2" or
    "waitForTaskToken".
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
        """Return the prefix of the names of its events."""
        if self.arn is None:
            return "Task"
        return "Activity" if self.service == ACTIVITY else "LambdaFunction"

    @property
    def shown(self) -> str:
        """Return the resource as events show it next to the service."""
        return f"{self.action}.{self.pattern}" if self.pattern else self.action


@dataclass(frozen=True, kw_only=True)
class Task(Working):
    """Calls a service. Times in seconds are constants or paths."""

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
    """Runs its processor for each item. Numbers are constants or paths."""

    processor: Flow
    items_path: Path
    item_selector: Template | None
    # 0 means that the definition sets no limit.
    max_concurrency: int | Path


@dataclass(frozen=True, kw_only=True)
class DistributedMap(Map):
    """A map that runs each item as a separate execution. `label` is part of their state machine's name."""

    label: str
    reader: ItemReader | None
    batcher: ItemBatcher | None
    tolerated_count: int | Path | None
    tolerated_percentage: float | Path | None


@dataclass(frozen=True, kw_only=True)
class Machine:
    """A complete definition."""

    flow: Flow
    timeout: int | None
