"""The engine: the thread-safe interface through which the cloud starts, stops and queries executions.

All executions run as tasks of one asyncio loop in its own thread, and only that thread touches their state and the
journal, so they need no locks. Each public method passes its work to that thread, and waits for the result. Blocking
calls into the cloud, such as a Lambda invocation, run in worker threads (`calls`).

This is the core of the embedded cloud's Step Functions: `api.py` translates AWS's requests into calls of an `Engine`.
The terms:

- A `StateMachine` has a definition as JSON text, and a `Machine` is that definition once it is parsed.
- The `Journal` is the SQLite file with all executions, from which they continue after a restart. An execution is an
  `ExecutionRow` there, and a `Run` in memory. `Live` keeps the running ones, and to *play* a run is to run its states.
- A `Document` is a JSON value with its text.
- To *redrive* is to restart a failed execution from the steps that did not succeed.
- A *map run* is one run of a Distributed Map state, whose items are executions too.
- A Task state may hand out a *token*, and then waits until a caller sends a result with it. An *activity* is a queue of
  such tasks, for which external workers poll.
- `Refused` is an error response of the API, with AWS's code.
"""

import asyncio
import random
import re
import threading
import time
from collections.abc import Callable, Coroutine
from pathlib import Path
from typing import Any, Final

from localcloud import limits
from localcloud.json_api import Refused, invalid
from localcloud.stepfunctions import fan_out, map_run, tasks  # noqa: F401 - they register their states
from localcloud.stepfunctions.activities import Activities, ActivityTask
from localcloud.stepfunctions.calls import Calls, until
from localcloud.stepfunctions.definition import Machine
from localcloud.stepfunctions.documents import Document, from_text, oversized
from localcloud.stepfunctions.identities import execution_arn, new_id
from localcloud.stepfunctions.journal import Journal
from localcloud.stepfunctions.live import Live
from localcloud.stepfunctions.ports import Integrations, StateMachine
from localcloud.stepfunctions.queries import EventPage, ExecutionPage, Queries
from localcloud.stepfunctions.reading_states import read_definition
from localcloud.stepfunctions.redriving import check_redrivable, redriven
from localcloud.stepfunctions.resuming import take_up
from localcloud.stepfunctions.run import Run, Surroundings, Wait, run_of_row
from localcloud.stepfunctions.tables import ExecutionRow
from localcloud.stepfunctions.tokens import Tokens

#: The journal collects changes, and writes them at most this many seconds later.
_FLUSH_SECONDS: Final = 0.05
#: Characters that names must not contain: white space, brackets, wildcards, special and control characters.
_NOT_IN_NAMES: Final = re.compile(r"[\s<>{}\[\]?*\"#%\\^|~`$&,;:/\x00-\x1f\x7f-\x9f\ud800-\udfff\ufffe\uffff]")


def check_definition(definition: str) -> None:
    """Validate a definition (JSON text), and reject unsupported features.

    Raises:
        InvalidDefinition: with AWS's code, a message, and the location, which names the state.
    """
    read_definition(definition)


class Engine:
    """Runs executions. All methods are thread-safe."""

    def __init__(
        self,
        journal: Path,
        integrations: Integrations,
        *,
        clock: Callable[[], float] = time.time,
        wait: Wait = until,
        random: random.Random = random.Random(),  # noqa: B008, S311 - one source of jitter, no secret
        calls: int = 128,
        resume: bool = True,
        changed: Callable[[ExecutionRow], None] = lambda _: None,
    ) -> None:
        """Open or create the journal, and start the loop's thread.

        Args:
            journal: The path of the SQLite file.
            integrations: The services that states call.
            clock: Returns the time in epoch seconds.
            wait: Waits for a future or a timeout.
            random: The source of the jitter of retries.
            calls: The maximum number of concurrent calls into the cloud.
            resume: Whether interrupted executions continue at once. Otherwise, call `resume()` when the services that
                they need are available.
            changed: Called in the loop's thread for each execution that starts, ends or is redriven, except for items
                of map runs.

        Raises:
            JournalUnreadable: another version of this program wrote the journal.
        """
        self._journal = Journal(journal)
        self._calls = Calls(calls)
        self._loop = asyncio.new_event_loop()
        self._changed = changed
        self._live = Live(self._loop, self._journal, changed)
        # These are the objects that all executions share.
        self._around = Surroundings(
            journal=self._journal,
            integrations=integrations,
            calls=self._calls,
            clock=clock,
            wait=wait,
            random=random,
            executions=self._live,
            tokens=Tokens(self._journal, clock),
            activities=Activities(self._journal, clock, wait),
        )
        self._halted = self._resumed = False
        self._queries = Queries(self._journal)
        self._journal.on_waiting = self._flush_soon
        self._thread = threading.Thread(target=self._loop.run_forever, name="stepfunctions-loop", daemon=True)
        self._thread.start()
        if resume:
            self.resume()

    # --- operations for callers

    def start(
        self,
        machine: StateMachine,
        *,
        name: str | None,
        input: str,  # noqa: A002 - the API's own word
        trace_header: str | None = None,
    ) -> tuple[str, float]:
        """Start an execution of the current version of `machine`. Return its ARN and its start in epoch seconds.

        With `name` None, a name is generated. If an execution with the same name and input is still running,
        it is returned.

        Raises:
            Refused: InvalidName, InvalidExecutionInput, ValidationException (too long), ExecutionAlreadyExists.
            InvalidDefinition: the definition was not validated when it was created.
        """
        program = read_definition(machine.definition)
        name = new_id() if name is None else name
        check_name(name)
        _check_json("input", input, "InvalidExecutionInput", "Invalid State Machine Execution Input")
        document = Document.of_text(input)
        return self._on_loop(lambda: self._start(machine, program, name, document, trace_header))

    def stop(self, arn: str, *, error: str | None = None, cause: str | None = None) -> float:
        """Abort an execution, and return its end in epoch seconds. If it has already ended, nothing changes.

        Raises:
            Refused: ExecutionDoesNotExist; ValidationException for an item of a map run,
                which only its map run can stop.
        """
        return self._on_loop(lambda: self._stop(arn, error, cause))

    def now(self) -> float:
        """Return the engine's time in epoch seconds."""
        return self._around.clock()

    def ask[Answer](self, question: Callable[[Queries], Answer]) -> Answer:
        """Answer a query from the journal.

        Raises:
            Refused: the query cannot be answered.
        """
        return self._on_loop(lambda: question(self._queries))

    def describe(self, arn: str) -> ExecutionRow:
        """Return an execution's row. Raises `Refused` if there is no such execution."""
        return self.ask(lambda queries: queries.execution(arn))

    def list(self, arn: str, **choices: Any) -> ExecutionPage:
        """Return executions of a state machine or a map run, and a token for the next page.

        `choices` are the arguments `status`, `redriven`, `limit` and `token` of `Queries.executions`.
        """
        return self.ask(lambda queries: queries.executions(arn, **choices))

    def history(self, arn: str, **choices: Any) -> EventPage:
        """Return events of an execution, and a token for the next page.

        `choices` are the arguments `backwards`, `limit` and `token` of `Queries.events`.
        """
        return self.ask(lambda queries: queries.events(arn, **choices))

    def resume(self) -> None:
        """Resume the interrupted executions. Further calls have no effect.

        A running function is called again with the same payload and a new timeout.
        A Wait state ends at its original time. A task with a token continues to wait, with a new heartbeat timeout.
        Completed items of map runs are not repeated.
        """
        self._on_loop(self._resume)

    def redrive(self, arn: str) -> float:
        """Redrive a failed execution from its unsuccessful steps. Return the time in epoch seconds.

        Raises:
            Refused: ExecutionDoesNotExist, ExecutionNotRedrivable.
        """
        return self._on_loop(lambda: self._redrive(arn))

    def task_success(self, token: str, output: str) -> None:
        """Complete the task that waits for `token` with an output (JSON text).

        Raises as `task_heartbeat` does, and `Refused` for an output that is not JSON or is too long.
        """
        _check_json("output", output, "InvalidOutput", "Invalid Output")
        self._on_loop(lambda: self._around.tokens.succeed(token, output))

    def task_failure(self, token: str, error: str | None, cause: str | None) -> None:
        """Fail the task that waits for `token`. Raises as `task_heartbeat` does."""
        self._on_loop(lambda: self._around.tokens.fail(token, error, cause))

    def task_heartbeat(self, token: str) -> None:
        """Record a heartbeat of the task that waits for `token`.

        Raises:
            Refused: InvalidToken, TaskDoesNotExist, or TaskTimedOut if the task no longer waits.
        """
        self._on_loop(lambda: self._around.tokens.beat(token))

    def machine_of_token(self, token: str) -> str | None:
        """Return the ARN of the state machine whose execution issued a task token, or None."""
        return self._on_loop(lambda: self._around.tokens.machine_of(token))

    def activities[Answer](self, question: Callable[[Activities], Answer]) -> Answer:
        """Call a method of the activities in the loop's thread. Raises as that method."""
        return self._on_loop(lambda: question(self._around.activities))

    def activity_task(self, arn: str, worker: str | None) -> ActivityTask | None:
        """Return the next task of an activity for a worker, or None after a minute. Raises as `Activities.ask`."""
        return self._unless_halted(lambda: self._around.activities.ask(arn, worker))

    def halt(self) -> None:
        """Accept no more work, and leave running executions to the next engine. Does not wait for current calls."""
        self._await(self._halt)

    def close(self) -> None:
        """Halt, wait for current calls, and end all threads. The cloud must end its functions before or meanwhile."""
        if not self._thread.is_alive():
            return
        self.halt()
        self._calls.close()
        self._await(self._live.settle)
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()
        self._journal.close()

    # --- methods for the loop's thread

    def _flush_soon(self, now: bool) -> None:
        """Schedule a write of the journal, which calls this when it has unwritten rows, and with `now` if it has many.

        Even then the write waits for the loop's next turn, so that rows that belong together are written together.
        """
        self._loop.call_later(0 if now else _FLUSH_SECONDS, self._journal.flush)

    def _start(
        self, machine: StateMachine, program: Machine, name: str, document: Document, trace_header: str | None
    ) -> tuple[str, float]:
        """Create an execution and begin to run it. `program` is the parsed definition, and `document` the input."""
        arn = execution_arn(machine.arn, name)
        existing = self._journal.execution(arn)
        if existing is not None:
            # As on AWS, repeating a start is harmless while the execution runs and the input's text is the same.
            if existing.status == "RUNNING" and existing.input == document.text:
                return existing.arn, existing.started
            raise Refused("ExecutionAlreadyExists", f"Execution Already Exists: '{arn}'")
        row = ExecutionRow(
            key=self._journal.new_key(),
            arn=arn,
            machine_arn=machine.arn,
            name=name,
            role_arn=machine.role_arn,
            definition_id=self._journal.keep_definition(machine.definition),
            input=document.text,
            status="RUNNING",
            started=self._around.clock(),
            trace_header=trace_header,
        )
        run = Run(around=self._around, row=row, input=document)
        self._live.play(run, run.begin(), program)
        self._changed(row)
        return arn, row.started

    def _resume(self) -> None:
        if not self._resumed:
            self._resumed = True
            # `take_up` returns the executions that the journal has as running, and `play_on` continues one.
            for run in take_up(self._around):
                self._live.play_on(run)

    def _redrive(self, arn: str) -> float:
        row = self._queries.execution(arn)
        check_redrivable(row, self._queries.last_event(row), self._around.clock())
        run = redriven(self._around, row)
        self._live.play_on(run)
        self._changed(run.row)
        # The time of the redrive is always set here. The default only satisfies the type checker.
        return run.row.redriven or 0.0

    def _stop(self, arn: str, error: str | None, cause: str | None) -> float:
        existing = self._queries.execution(arn)
        if existing.stopped is not None:
            return existing.stopped
        if existing.map_run_arn is not None:
            raise invalid(f"'{arn}' belongs to a map run: stop the execution that started it")
        stopped = self._live.stop(arn, error, cause)
        # An execution of an earlier engine does not run in this one until `resume`. Its end is then recorded directly.
        if stopped is None:
            stopped = run_of_row(self._around, existing).end("ABORTED", error=error, cause=cause)
            self._journal.flush()
        return stopped

    async def _halt(self) -> None:
        self._halted = True
        self._around.activities.close()
        await self._live.halt()

    # --- switching threads

    def _on_loop[Answer](self, ask: Callable[[], Answer]) -> Answer:
        """Call `ask` in the loop's thread, and return its result."""

        async def answer() -> Answer:
            return ask()

        return self._unless_halted(answer)

    def _unless_halted[Answer](self, work: Callable[[], Coroutine[Any, Any, Answer]]) -> Answer:
        """Run a coroutine in the loop's thread and return its result, or raise `Refused` after `halt`."""

        async def answer() -> Answer:
            if self._halted:
                raise Refused("ServiceUnavailable", "The embedded cloud is stopping.", 503)
            return await work()

        return self._await(answer)

    def _await[Answer](self, work: Callable[[], Coroutine[Any, Any, Answer]]) -> Answer:
        """Run a coroutine in the loop's thread, also after `halt`, and block until it has a result.

        The loop's own thread must not call this, or any public method that does, because it would wait for itself.
        """
        if not self._thread.is_alive():
            raise Refused("ServiceUnavailable", "The embedded cloud has stopped.", 503)
        return asyncio.run_coroutine_threadsafe(work(), self._loop).result()


def check_name(name: str) -> None:
    """Validate the name of an execution or an activity. Raises Refused InvalidName."""
    if _NOT_IN_NAMES.search(name):
        raise Refused("InvalidName", f"Invalid Name: '{name}'")


def _check_json(field: str, text: str, code: str, message: str) -> None:
    """Raise `Refused` for invalid JSON, and for a text above the maximum size of a payload.

    `field` is the name of the request's parameter. `code` and `message` are AWS's for invalid JSON in that parameter.
    """
    try:
        # Encoding raises a `ValueError` for lone surrogates, which are thus refused as invalid.
        text.encode()
        is_large = oversized(text)
        if not is_large:
            from_text(text)
    except ValueError as error:
        raise Refused(code, f"{message}: '{error}'") from None
    if is_large:
        raise invalid(
            f"1 validation error detected: Value at '{field}' failed to satisfy constraint: "
            f"Member must have size less than or equal to {limits.STATE_PAYLOAD_BYTES} bytes in UTF-8 encoding"
        )
