"""The reference work as a federation in an embedded cloud: its task, its data, and its runs."""

import os
import re
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, Final

import numpy as np
import numpy.typing as npt

from benchmarks.networks import resnet8
from benchmarks.peers import ROOT
from benchmarks.round.reference_work import (
    BATCH,
    CLASSES,
    CLIENTS,
    IMAGES,
    LEARNING_RATE,
    RESNET8,
    SIDE,
    Work,
    digest_of,
    network_of,
    weights_of,
)
from edgetrain.cli.cloud import deploy_application, start_cloud, stop_cloud
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.federation import Federation, connect
from edgetrain.contracts import ClientSettings, TensorSpec
from edgetrain.datasets.owners import format_client_id
from edgetrain.datasets.sources import ClientPart, ClientSource
from edgetrain.deployment.assembly import source_hash
from edgetrain.importing.client_data import import_clients
from edgetrain.importing.tasks.programs import upload_program
from edgetrain.runs.records import failure, read_run
from edgetrain.server.state.starting import StartedRun, start_or_resume
from edgetrain.tasks.base import Examples, Task

if TYPE_CHECKING:
    import keras

STACKS: Final = ("EdgetrainFederated",)
#: Two functions train concurrently, in as many processes as the other projects use.
AT_ONCE: Final = 2
LOOK_SECONDS: Final = 0.25
#: The first state of a round, and the one that completes its model. Evaluation is not counted.
FIRST = "SelectClients"
LAST = "CloseRound"


class ReferenceTask(Task):
    """The network of the reference work, with the file's initial weights."""

    name: ClassVar[str] = "reference"
    title: ClassVar[str] = "Digits, 28x28, moved (reference work of the benchmarks)"
    x: ClassVar[TensorSpec] = TensorSpec(name="x", shape=(SIDE, SIDE, 1))
    labels: ClassVar[tuple[str, ...]] = tuple("0123456789")
    client: ClassVar[ClientSettings] = ClientSettings(
        epochs=1, batch_size=BATCH, learning_rate=LEARNING_RATE, shuffle=False
    )
    preprocessing: ClassVar[Mapping[str, Any]] = {}
    program_batch: ClassVar[int] = BATCH

    def __init__(self, file: Path) -> None:
        self._file = file

    def models(self) -> "Mapping[str, Callable[[], keras.Model]]":
        """Return the only model."""
        return {"cnn": self._cnn}

    def load(self) -> Examples:
        """Return all clients' examples, in the file's order."""
        work = Work.read(self._file)
        return Examples(work.x, work.y, work.x_test, work.y_test)

    def _cnn(self) -> "keras.Model":
        from keras import Sequential, layers

        convolution = {"kernel_size": 5, "padding": "same", "activation": "relu"}
        model = Sequential(
            [
                layers.Input(self.x.shape),
                layers.Conv2D(32, **convolution),
                layers.MaxPooling2D(),
                layers.Conv2D(64, **convolution),
                layers.MaxPooling2D(),
                layers.Flatten(),
                layers.Dense(512, activation="relu"),
                layers.Dense(CLASSES),
            ],
            name="reference_cnn",
        )
        model.set_weights(weights_of(self._file))
        return model


class ResNetTask(ReferenceTask):
    """ResNet-8 on the same clients, with the file's initial weights."""

    name: ClassVar[str] = "reference-resnet8"
    title: ClassVar[str] = "Digits, 32x32x3, moved (work of the benchmarks)"
    x: ClassVar[TensorSpec] = TensorSpec(name="x", shape=IMAGES[RESNET8])

    def models(self) -> "Mapping[str, Callable[[], keras.Model]]":
        """Return the only model."""
        return {RESNET8: self._resnet8}

    def _resnet8(self) -> "keras.Model":
        model = resnet8.model()
        model.set_weights(weights_of(self._file))
        return model


def task_of(file: Path) -> ReferenceTask:
    """Return the task of the work in a file."""
    return ResNetTask(file) if network_of(file) == RESNET8 else ReferenceTask(file)


class ReferenceClients(ClientSource):
    """The clients of the work in a file, with the test set as an additional client."""

    kind: ClassVar[str] = "reference work"

    def __init__(self, file: Path) -> None:
        self._file = file

    def description(self) -> Mapping[str, Any]:
        """Return the file's hash."""
        return {"kind": self.kind, "sha256": digest_of(self._file)}

    def __len__(self) -> int:
        return CLIENTS + 1

    def __iter__(self) -> Iterator[ClientPart]:
        work = Work.read(self._file)
        for index in range(CLIENTS):
            yield ClientPart(format_client_id(index), False, *work.client(index))
        yield ClientPart("test", True, work.x_test, work.y_test)


@dataclass(frozen=True)
class Played:
    """A finished run with its execution's history.

    `seconds` has the duration of each round, `metrics` those of its model on the test set.
    """

    run_id: str
    history: Sequence[Mapping[str, Any]]
    seconds: list[float]
    metrics: list[Mapping[str, float]]


@contextmanager
def deployed_cloud(folder: Path) -> Iterator[tuple[str, Connection]]:
    """Start an embedded cloud on `folder`, and yield its endpoint.

    The application is deployed if it is missing or has changed.
    """
    running = start_cloud(folder, 0)
    try:
        connection = Connection.embedded(running.endpoint)
        deployed = folder / "deployed.txt"
        sources = source_hash()
        if not deployed.exists() or deployed.read_text() != sources:
            deploy_application(running.endpoint, only=STACKS, progress=_say)
            deployed.write_text(sources)
        yield running.endpoint, connection
    finally:
        stop_cloud(folder)


@contextmanager
def reference_cloud(folder: Path, file: Path) -> Iterator[tuple[Connection, Federation]]:
    """Start such a cloud with the work's program and data.

    The program is built again whenever the sources have changed.
    """
    with deployed_cloud(folder) as (endpoint, connection):
        federation = connect(connection)
        task = task_of(file)
        built = folder / "built.txt"
        sources = source_hash()
        if not built.exists() or built.read_text() != sources:
            _build_apart(endpoint, file)
            built.write_text(sources)
        import_clients(federation, task, ReferenceClients(file))
        yield connection, federation


def play(connection: Connection, federation: Federation, cohorts: npt.NDArray[np.int64], task: Task) -> Played:
    """Run a round with each of these cohorts ([rounds, clients], numbers of clients)."""
    names = [[format_client_id(index) for index in cohort] for cohort in cohorts.tolist()]
    started = start_or_resume(
        federation,
        {
            "task": task.name,
            "rounds": len(names),
            "clients_per_round": len(names[0]),
            "min_clients": len(names[0]),
            "cohorts": names,
            "max_concurrency": AT_ONCE,
            "round_timeout_seconds": 600,  # one batch for each function
        },
    )
    wait_for(federation, started)
    pages = connection.client("stepfunctions").get_paginator("get_execution_history")
    history = [event for page in pages.paginate(executionArn=started.execution_arn) for event in page["events"]]
    document = read_run(federation, started.run_id)
    return Played(started.run_id, history, _seconds(history), [round_.metrics for round_ in document.rounds])


def _seconds(history: Sequence[Mapping[str, Any]]) -> list[float]:
    durations = []
    began = 0.0
    for event in history:
        entered = event.get("stateEnteredEventDetails", {})
        left = event.get("stateExitedEventDetails", {})
        if entered.get("name") == FIRST:
            began = event["timestamp"].timestamp()
        elif left.get("name") == LAST:
            durations.append(event["timestamp"].timestamp() - began)
    return durations


def wait_for(federation: Federation, started: StartedRun) -> None:
    """Wait for the run to end.

    Following it would read each round's records, which would add load to the measured cloud.
    """
    while True:
        execution = federation.executions.describe(started.execution_arn)
        if execution is None or execution.status != "RUNNING":
            break
        time.sleep(LOOK_SECONDS)
    if execution is None or execution.status != "SUCCEEDED":
        raise failure(*((execution.error, execution.cause) if execution else (None, None)))


def _build_apart(endpoint: str, file: Path) -> None:
    """Build the program in a separate process, which releases TensorFlow's memory."""
    command = [sys.executable, "-m", "benchmarks.round.federation", endpoint, str(file)]
    subprocess.run(command, check=True, cwd=ROOT, stdout=sys.stderr, env={**os.environ, "TF_CPP_MIN_LOG_LEVEL": "3"})


def _build(endpoint: str, file: Path) -> None:
    from edgetrain.tasks.compiler.building import build_program

    built = build_program(task_of(file), progress=_say)
    upload_program(connect(Connection.embedded(endpoint)).models, built.task, built.program_id, built.files)


def reports(connection: Connection, log_group: str) -> Iterator[str]:
    """Return the REPORT lines of a function, one for each invocation, in order."""
    pages = connection.client("logs").get_paginator("filter_log_events").paginate(logGroupName=log_group)
    events = sorted((event for page in pages for event in page["events"]), key=lambda event: event["timestamp"])
    return (event["message"] for event in events if event["message"].startswith("REPORT RequestId: "))


def init_seconds(connection: Connection, log_group: str) -> float | None:
    """Return the time from the start of a function's first process to its first event (imports);
    None if no start was cold.
    """
    for line in reports(connection, log_group):
        if match := re.search(r"Init Duration: ([\d.]+) ms", line):
            return float(match[1]) / 1000
    return None


def _say(text: str) -> None:
    print(f"benchmarks: {text}", file=sys.stderr)


if __name__ == "__main__":
    _build(sys.argv[1], Path(sys.argv[2]))
