"""Interface for anything that is tested with faults: federated runs (`runs`) and central trainings (`trainings`)."""

import hashlib
import time
from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any, TypeVar

from edgetrain import errors
from edgetrain.storage.executions import Execution, Executions

#: Timeout in seconds, far above the duration of any case with all its retries.
PATIENCE_SECONDS = 600.0
LOOK_SECONDS = 0.2
#: Prefixes of error names outside `edgetrain.errors`: those of Lambda, Step Functions and SageMaker.
FOREIGN_ERRORS = ("Lambda.", "States.", "Runtime.", "SageMaker.")

#: The stored result, which must not depend on faults.
Left = TypeVar("Left")


class Broken(Exception):
    """A run or training violated a requirement."""


class Playing[Left](ABC):
    """Starts executions of a state machine, and reads their results.

    `name` is that of the execution, `play_id` that of the run or training.
    """

    def __init__(self, executions: Executions) -> None:
        self.executions = executions

    @contextmanager
    def place(self, changes: Mapping[str, Any]) -> Iterator[Mapping[str, Any]]:
        """Reserve resources for a case that must not share them, and return the changes of its input."""
        yield changes

    @abstractmethod
    def start(self, play_id: str, name: str, changes: Mapping[str, Any]) -> str:
        """Start an execution whose input differs from the default in `changes`, and return its ARN."""

    @abstractmethod
    def start_again(self, play_id: str, changes: Mapping[str, Any]) -> tuple[str, str]:
        """Repeat a failed or stopped execution as a user would. Return the new id and the execution's ARN."""

    @abstractmethod
    def left_of(self, play_id: str) -> Left:
        """Return the stored result. Hashes are recomputed."""

    @abstractmethod
    def everything(self, play_id: str) -> object:
        """Return everything that must not change after the end: `left_of`, and the records about it."""

    @abstractmethod
    def check_records(self, play_id: str) -> None:
        """Check that the records of a successful run or training agree with its result."""

    @abstractmethod
    def visible_failure(self, play_id: str, ended: Execution) -> str:
        """Return the typed error and its message in the execution and the records."""

    def rejection(self, play_id: str, expected: Left) -> str:
        """Return the reason why a result was wrongly rejected, or an empty string."""
        return ""

    def losses(self, play_id: str, at_most: int, made: Left, expected: Left) -> str:
        """Return which clients were lost if the remaining result is consistent,
        or an empty string if there are none.
        """
        return ""

    def stop(self, name: str) -> None:
        execution = self.executions.named(name)
        if execution is None:
            raise Broken(f"there is no execution named {name}")
        self.executions.stop(execution.arn, "by the fault harness")

    def wait(self, arn: str) -> Execution:
        """Wait for the end of an execution, and return it."""
        deadline = time.monotonic() + PATIENCE_SECONDS
        while (found := self.executions.describe(arn)) is None or found.status == "RUNNING":
            require(time.monotonic() < deadline, f"{arn} is still running")
            time.sleep(LOOK_SECONDS)
        return found

    def _start(self, name: str, given: str) -> str:
        arn = self.executions.start(name, given)
        if arn is None:
            raise Broken(f"there is an execution named {name} already")
        return arn


def require(holds: bool, explanation: str) -> None:
    if not holds:
        raise Broken(explanation)


def is_typed(error: str | None) -> bool:
    """Return whether an error is one of this project's classes or documented by AWS."""
    if error is None:
        return False
    kind = getattr(errors, error, None)
    return isinstance(kind, type) or error.startswith(FOREIGN_ERRORS)


def sha256(body: bytes) -> str:
    return hashlib.sha256(body).hexdigest()
