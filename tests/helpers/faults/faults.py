"""Define the faults and their locations."""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum
from typing import Any, NamedTuple

from edgetrain.contracts import STARTED_BY
from edgetrain.server.api.routes import ROUTES
from edgetrain.server.api.routes.functions import FUNCTIONS

#: Number of repetitions of a permanent fault.
ALWAYS = 1_000_000
#: Number of attempts of the functions' AWS clients (`PATIENT` in edgetrain/deployment/handlers/lambda_runtime.py).
CLIENT_ATTEMPTS = 5


class Kind(Enum):
    """Kinds of faults, with their names in the table."""

    # For a request of a function.
    ERROR_500 = "error 500"
    UNAVAILABLE = "error 503"
    CONFLICT = "error 409 (ConditionalRequestConflict), transaction conflict"
    THROTTLED = "ProvisionedThroughputExceededException"
    RATE = "ThrottlingException, Throttling"
    SLOW = "answered after a second"
    RESET = "connection closed, request not done"
    CUT_SHORT = "connection closed in the middle of an object"
    LOST_ANSWER = "connection closed, request done: its answer is lost"
    KILLED_BEFORE = "killed before its k-th request is done"
    KILLED_AFTER = "killed after its k-th request, a write, is done"
    # For an invocation.
    KILLED_AT_START = "killed before it starts"
    KILLED_BEFORE_ANSWER = "killed after its last request, before its answer"
    AWAY = "Lambda away (ServiceException), function not run"
    NO_CAPACITY = "Lambda without capacity (TooManyRequestsException)"
    ANSWER_LOST_BY_LAMBDA = "Lambda away (ServiceException), function run: its answer is lost"
    TWICE = "invoked twice at once"
    AGAIN_LATER = "invoked once more while the next state runs"
    AGAIN_AT_END = "invoked once more after the run's end"
    # For an execution.
    STOPPED = "execution stopped as the state begins, the run started again"
    # For SageMaker's jobs and containers.
    NO_INSTANCE_FREE = "ResourceLimitExceeded, all instances in use"
    NO_INSTANCE_ALLOWED = "ResourceLimitExceeded, the account's limit is 0"
    JOB_KILLED_AT_START = "the job's process killed as it starts"
    JOB_KILLED = "the job's process is killed while it saves its model, and continues from its checkpoint"
    # For the whole cloud.
    CLOUD_KILLED = "the cloud's process killed"


WRITES = frozenset(
    {
        *("PutObject", "DeleteObject", "PutItem", "TransactWriteItems"),
    }
)
#: Faults that are injected into a request.
OF_REQUESTS = frozenset(list(Kind)[: list(Kind).index(Kind.KILLED_AT_START)])


class Where(NamedTuple):
    """An invocation in a run: the state, its round and its item (0 if it has none).

    Batches and tiles are items. For StartRun, so is the execution that continues a run after a hand-over.
    """

    state: str
    round: int = 0
    item: int = 0

    def __str__(self) -> str:
        parts = [self.state, *([f"round {self.round}"] if self.round else []), f"item {self.item}"]
        return ", ".join(parts if self.state in {"TrainClient", "AggregateTile"} else parts[:-1])


#: The part of a central training that is not a function: SageMaker's job.
TRAIN_MODEL = Where("TrainModel")


class Operation(NamedTuple):
    """A request of a function, with the service's own names: `s3`, `PutObject`."""

    service: str
    name: str

    @property
    def reads_object(self) -> bool:
        return self.name == "GetObject"

    @property
    def writes(self) -> bool:
        return self.name in WRITES

    @property
    def is_conditional(self) -> bool:
        """Return True for a write that can conflict with another one."""
        return self.writes and self.service != "sagemaker"


@dataclass(frozen=True)
class Fault:
    """A fault of `kind` at `where`.

    For requests: the function's `at`-th request of operation `to` (from 1), or every write that can conflict.

    It affects `times` such requests, in the first invocation there or in every one.
    """

    kind: Kind
    where: Where
    at: int = 0
    to: Operation | None = None
    times: int = 1
    every_invocation: bool = False

    def hits(self, number: int, operation: Operation) -> bool:
        """Return whether the fault applies to an invocation's `number`-th request of this operation."""
        return operation.is_conditional if self.to is None else self.to == operation and number >= self.at


def state_of(function: str) -> str:
    """Return the state of a function, given its name or ARN, or an empty string."""
    found = re.search(r"-(\w+?)Function", function)
    return found.group(1) if found else ""


def where_of(state: str, event: Mapping[str, Any]) -> Where:
    if state in FUNCTIONS and is_asked_by_a_device(event):  # its route stands for a function of the API
        state = next(name for name, route in ROUTES.items() if route.key == event["routeKey"]).removesuffix("ByDevice")
    items = {
        "TrainClient": lambda: event["batch"]["index"],
        "AggregateTile": lambda: event["tile"],
        "StartRun": lambda: int(STARTED_BY in event["input"]),
    }
    return Where(state, _round_of(event), items.get(state, lambda: 0)())


def is_asked_by_a_device(event: Mapping[str, Any]) -> bool:
    """Return whether API Gateway invokes the function or its authorizer. Such events do not name their run."""
    return "routeKey" in event


def _round_of(event: Mapping[str, Any]) -> int:
    """Return the round of a request, whose number is at the end of the id in the path."""
    asked_for = (event.get("pathParameters") or {}).get("id", "")
    return int(event.get("round") or re.search(r"\d*$", asked_for)[0] or 0)  # type: ignore[index]


def played_by(event: Mapping[str, Any]) -> str:
    """Return the id of the run or training to which an invocation belongs."""
    given = event.get("input") or {}
    return next(
        (str(document[name]) for document in (event, given) for name in ("run_id", "training_id") if name in document),
        "",
    )
