"""Task tokens, and the tasks that wait for an external response.

A task state can hand out a *token*, and then waits until a caller sends a result or an error with it. The task's
`Place` is its position in the execution, and the place's *notes* are a JSON object with the task's progress.
`History.keep` queues a place for the `Journal`, the SQLite file from which executions continue after a restart. An
execution's *key* is its number in that file.
"""

import asyncio
import base64
import json
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, Final

from localcloud.json_api import Refused
from localcloud.stepfunctions.history import History
from localcloud.stepfunctions.identities import new_id
from localcloud.stepfunctions.journal import Journal
from localcloud.stepfunctions.places import Place

#: The keys, in a place's notes, of the waiting task's token and of the response to it.
TOKEN: Final = "token"  # noqa: S105 - a name
ANSWER: Final = "answer"


@dataclass
class Waiting:
    """A waiting task. `beat` is the time of its last heartbeat (epoch seconds)."""

    place: Place
    history: History
    beat: float
    answered: "asyncio.Future[None]" = field(default_factory=lambda: asyncio.get_running_loop().create_future())

    @property
    def open(self) -> bool:
        """Return True if a response is still accepted."""
        return not self.answered.done() and not self.history.closed

    @property
    def answer(self) -> dict[str, Any] | None:
        """Return `{"output": text}`, or `{"error": ..., "cause": ...}` with values that may be None."""
        answer: dict[str, Any] | None = self.place.notes.get(ANSWER)
        return answer


class Tokens:
    """The waiting tasks by token. Used in the loop's thread only."""

    def __init__(self, journal: Journal, clock: Callable[[], float]) -> None:
        self._journal = journal
        self._clock = clock
        self._waiting: dict[str, Waiting] = {}

    def new(self, execution: int) -> str:
        """Return a new token for a task of an execution (by its key).

        The token contains the key, so that one whose task no longer waits can be told from an unknown one.
        """
        return base64.b64encode(json.dumps([execution, new_id()]).encode()).decode()

    def wait(self, place: Place, history: History) -> Waiting:
        """Wait at `place`, whose notes have the token. Returns the existing task if it already waits there."""
        token = place.notes[TOKEN]
        waiting = self._waiting.get(token)
        if waiting is None:
            waiting = self._waiting[token] = Waiting(place, history, self._clock())
            if waiting.answer is not None:
                # The response arrived before a restart, and was saved in the notes.
                waiting.answered.set_result(None)
        return waiting

    def close(self, token: str) -> None:
        """Invalidate a token."""
        self._waiting.pop(token, None)

    def succeed(self, token: str, output: str) -> None:
        """Complete the task with an output (validated JSON text). Raises as `beat`."""
        self._answer(token, {"output": output})

    def fail(self, token: str, error: str | None, cause: str | None) -> None:
        """Fail the task. Raises as `beat`."""
        self._answer(token, {"error": error, "cause": cause})

    def beat(self, token: str) -> None:
        """Record a heartbeat.

        Raises:
            Refused: InvalidToken for a malformed token, TaskDoesNotExist for an unknown one,
                TaskTimedOut if the task no longer waits.
        """
        self._find_waiting(token).beat = self._clock()

    def machine_of(self, token: str) -> str | None:
        """Return the ARN of the state machine whose execution issued the token, or None."""
        try:
            rows = self._journal.select("select machine_arn from executions where key = ?", _execution(token))
        except Refused:
            return None
        return str(rows[0][0]) if rows else None

    def _answer(self, token: str, answer: dict[str, Any]) -> None:
        waiting = self._find_waiting(token)
        waiting.place.notes = {**waiting.place.notes, ANSWER: answer}
        waiting.history.keep(waiting.place)
        self._journal.flush()  # an acknowledged response must survive a crash
        waiting.answered.set_result(None)

    def _find_waiting(self, token: str) -> Waiting:
        waiting = self._waiting.get(token)
        if waiting is not None and waiting.open:
            return waiting
        if not self._journal.select("select 1 from executions where key = ?", _execution(token)):
            raise Refused("TaskDoesNotExist", f"Task does not exist: '{token}'")
        raise Refused("TaskTimedOut", "Task Timed Out: 'Provided task does not exist anymore'")


def _execution(token: str) -> int:
    try:
        content = json.loads(base64.b64decode(token, validate=True))
    except ValueError:
        content = None
    # The upper bound keeps the key within SQLite's 64-bit integers, beyond which the query would raise.
    if not isinstance(content, list) or len(content) != 2 or type(content[0]) is not int or content[0] > 2**62:
        raise Refused("InvalidToken", "Invalid Token: 'Invalid token'")
    return content[0]
