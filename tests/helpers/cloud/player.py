"""Data and programs in the cloud, and complete runs of the deployed state machine."""

import json
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

import pytest

from edgetrain import keys
from edgetrain.cloud.federation import Federation
from edgetrain.contracts import Cohort, DataIndex
from edgetrain.documents.runs import RunDocument
from edgetrain.importing.task_data import import_data
from edgetrain.importing.tasks.programs import upload_program
from edgetrain.runs.records import read_run
from edgetrain.storage.base import read_record
from edgetrain.tasks.compiler.building import load_or_build
from edgetrain.tasks.partition import Split
from edgetrain.tasks.registry import get_task
from localcloud.tests.helpers.waiting import eventually
from tests.helpers.cloud.session import Cloud, folder_of
from tests.helpers.cloud.target import MAX_CLIENTS, BeyondAllowance, in_an_account, session_allowance

TASK = "digits"
#: The smaller model of the task, because these tests are about rounds.
MODEL = "mlp"
#: Timeouts in seconds, far above the duration of any run: on this machine, and in an account,
#: where functions have cold starts.
PATIENCE_SECONDS = 180
PATIENCE_ELSEWHERE = 1_200
#: Seconds between polls.
PAUSE = 0.2
PAUSE_ELSEWHERE = 2.0


@dataclass(frozen=True)
class Ended:
    """An execution that has ended."""

    arn: str
    status: str
    error: str | None
    cause: str | None
    output: dict[str, Any] | None


@dataclass(frozen=True)
class Player:
    """Starts runs through boto3, and waits for their end."""

    cloud: Cloud

    @classmethod
    def with_program(cls, cloud: Cloud) -> "Player":
        """Return a player for the cloud, with the task's program."""
        built = load_or_build(get_task(TASK), MODEL)
        upload_program(cloud.federation.models, TASK, built.program_id, built.files)
        return cls(cloud)

    @property
    def federation(self) -> Federation:
        return self.cloud.federation

    @cached_property
    def steps(self) -> Any:
        return self.cloud.connection.client("stepfunctions")

    def data(self, clients: int, seed: int) -> DataIndex:
        """Make a split of `clients` clients the task's current data."""
        if in_an_account():
            if clients > MAX_CLIENTS:
                raise BeyondAllowance(f"{clients} clients: expected at most {MAX_CLIENTS} in an account")
            session_allowance().clients = clients
        return import_data(self.federation, get_task(TASK), Split(clients=clients, alpha=0.5, seed=seed))

    def start(self, name: str | None = None, /, **run_input: Any) -> str:
        if in_an_account():
            session_allowance().take({"task": TASK, **run_input})
        document = json.dumps({"task": TASK, **run_input})
        given = {} if name is None else {"name": name}
        machine = self.federation.outputs.state_machine_arn
        return self.steps.start_execution(stateMachineArn=machine, input=document, **given)["executionArn"]

    def wait(self, arn: str) -> Ended:
        local = self.federation.is_local
        deadline = time.monotonic() + (PATIENCE_SECONDS if local else PATIENCE_ELSEWHERE)
        while (reply := self.steps.describe_execution(executionArn=arn))["status"] == "RUNNING":
            assert time.monotonic() < deadline, f"{arn} is still running"
            time.sleep(PAUSE if local else PAUSE_ELSEWHERE)
        output = reply.get("output")
        return Ended(
            arn, reply["status"], reply.get("error"), reply.get("cause"), None if output is None else json.loads(output)
        )

    def ended(self, arn: str) -> bool:
        """Return whether an execution has ended."""
        return self.steps.describe_execution(executionArn=arn)["status"] != "RUNNING"

    def play(self, name: str | None = None, /, **run_input: Any) -> Ended:
        return self.wait(self.start(name, **run_input))

    def document(self, run_id: str) -> RunDocument:
        return read_run(self.federation, run_id)

    def cohort(self, run_id: str, number: int = 1) -> list[str]:
        """Return the clients of a round."""
        cohort = read_record(self.federation.runs, keys.cohort(run_id, number), Cohort)
        return [member.client for member in cohort.clients]

    def invoke(self, state: str, event: Mapping[str, Any]) -> dict[str, Any]:
        """Invoke a state's function directly. Any error fails the test."""
        reply = self.cloud.connection.client("lambda").invoke(
            FunctionName=self.cloud.function_name(state), Payload=json.dumps(event)
        )
        answer = json.loads(reply["Payload"].read())
        assert "FunctionError" not in reply, answer
        return answer

    @contextmanager
    def faulty(self, state: str, fault: str) -> Iterator[None]:
        """Run the deployed handler with a fault: `fault` defines `before(event)`, which may raise, sleep or exit."""
        wrapped = (
            f"import real_handler\n\n{fault}\n\n"
            "def handler(event, context):\n    before(event)\n    return real_handler.handler(event, context)\n"
        )
        real = (folder_of(state) / "handler.py").read_text()
        self.cloud.put_code(state, {"handler.py": wrapped, "real_handler.py": real})
        try:
            yield
        finally:
            self.cloud.put_back(state)

    @contextmanager
    def throttle(self, state: str) -> Iterator[None]:
        """Let Lambda refuse a state's function during the block. Unlike `hold`, this also works in an account."""
        functions = self.cloud.connection.client("lambda")
        name = self.cloud.function_name(state)
        functions.put_function_concurrency(FunctionName=name, ReservedConcurrentExecutions=0)
        try:
            yield
        finally:
            functions.delete_function_concurrency(FunctionName=name)

    def held(self, number: int, folder: Path) -> AbstractContextManager[Callable[[], object]]:
        """Hold runs at the start of a round, as `hold` does."""
        return self.hold("SelectClients", f"event['round'] == {number}", folder)

    @contextmanager
    def hold(self, state: str, condition: str, folder: Path) -> Iterator[Callable[[], object]]:
        """Hold a state's events that meet `condition` during the block, so that a test can stop a run there,
        however fast the machine is.

        Yields a function that waits until a run is held.
        The function and the test signal each other by files in `folder`.
        """
        arrived = folder / "arrived"
        released = folder / "released"
        fault = (
            "import pathlib, time\n"
            f"def before(event):\n    while {condition} and not pathlib.Path({str(released)!r}).exists():\n"
            f"        pathlib.Path({str(arrived)!r}).touch()\n        time.sleep(0.05)\n"
        )
        with self.faulty(state, fault):
            try:
                yield lambda: eventually(arrived.exists, f"a run comes to {state} with {condition}", PATIENCE_SECONDS)
            finally:
                released.touch()


@pytest.fixture(scope="session")
def player(cloud: Cloud) -> Player:
    return Player.with_program(cloud)
