"""Time the clients of `benchmarks.speed.step` in turns.

Each runs in a worker: a process that lasts for the whole benchmark.

Requests and replies are lines of JSON. This module also runs in PyTorch's environment.
"""

import gc
import json
import os
import subprocess
import sys
import time
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any, Final

BATCH: Final = 20
RATE: Final = 0.05
SEED: Final = 3
#: Threads are at rest if they use less than a tenth of this many seconds. Linux counts their time at least every 10 ms.
REST: Final = 0.02
PATIENCE: Final = 10.0
#: Does a client's work once, and returns the elapsed seconds and the processor seconds.
Turn = Callable[[], Sequence[float]]


@dataclass(frozen=True)
class Work:
    """A network, its task file, the folder of its build, and the number of steps in a turn."""

    name: str
    file: str
    folder: str
    steps: int

    @property
    def examples(self) -> Path:
        """Return the file with `x` and `y`, which TensorFlow's worker writes."""
        return Path(self.folder, "examples.npz")

    @property
    def trained(self) -> Path:
        """Return the file with TensorFlow's weights after a turn.

        It exists only if training draws no random numbers.
        """
        return Path(self.folder, "trained.npz")


@dataclass(frozen=True)
class Loaded:
    """A worker's clients by name, which have trained once, and what it reports about the network.

    `digest` identifies the result of a turn, if all turns must have the same.
    """

    clients: Mapping[str, Callable[[], Any]]
    facts: Mapping[str, Any] = field(default_factory=dict)
    digest: Callable[[Any], str] | None = None


def timed(work: Callable[[], object]) -> tuple[float, float]:
    """Return the elapsed seconds and the processor seconds of `work` in this process, without garbage collection."""
    gc.disable()
    try:
        started = time.perf_counter()
        used = time.process_time()
        work()
        return time.perf_counter() - started, time.process_time() - used
    finally:
        gc.enable()


def alternately(turns: Mapping[str, Turn], rounds: int) -> dict[str, Any]:
    """Return each client's `seconds` and `cpu_seconds` in each round. Every other round has the reverse order."""
    seconds: dict[str, list[float]] = {name: [] for name in turns}
    cpu: dict[str, list[float]] = {name: [] for name in turns}
    for number in range(rounds):
        for name in sorted(turns, reverse=bool(number % 2)):
            elapsed, used = turns[name]()
            seconds[name].append(elapsed)
            cpu[name].append(used)
    return {"seconds": seconds, "cpu_seconds": cpu}


def serve(load: Callable[[Work], Loaded]) -> None:
    """Be a worker until the input ends. A request has the fields of a `Work`, or names a client whose turn it is."""
    loaded = Loaded({})
    _reply({})
    for line in sys.stdin:
        request = json.loads(line)
        if isinstance(request, str):
            _reply(_turn(loaded, request))
        else:
            loaded = load(Work(**request))
            _reply({"clients": list(loaded.clients), **loaded.facts})


def _turn(loaded: Loaded, client: str) -> dict[str, Any]:
    results = []
    times = timed(lambda: results.append(loaded.clients[client]()))
    return {"times": times, "digest": loaded.digest(results[0]) if loaded.digest else None}


def _reply(document: Mapping[str, Any]) -> None:
    """Reply when this process's threads have stopped spinning, so that they take nothing from the next turn.

    Raises:
        SystemExit: they do not stop.
    """
    deadline = time.monotonic() + PATIENCE
    used = REST
    while used > REST / 10:
        if time.monotonic() > deadline:
            raise SystemExit(f"threads still spin {PATIENCE:g} s after their work")
        before = time.process_time()
        time.sleep(REST)
        used = time.process_time() - before
    print(json.dumps(document), flush=True)


class Worker:
    """A process that runs `serve`. `digests` are those of its turns with the current network."""

    def __init__(self, name: str, process: "subprocess.Popen[str]") -> None:
        self.name = name
        self._process = process
        self.digests = set[str | None]()

    def load(self, work: Work) -> tuple[dict[str, Turn], dict[str, Any]]:
        """Return a turn for each of the worker's clients, named `WORKER/CLIENT`, and its facts about the network."""
        self.digests.clear()
        facts = self._ask(vars(work))
        return {f"{self.name}/{client}": partial(self._turn, client) for client in facts.pop("clients")}, facts

    def reply(self) -> Any:
        """Wait for the next reply.

        Raises:
            SystemExit: the process has ended.
        """
        assert self._process.stdout is not None
        if not (line := self._process.stdout.readline()):
            raise SystemExit(f"benchmarks: the worker for {self.name} ended with status {self._process.wait()}")
        return json.loads(line)

    def _turn(self, client: str) -> Any:
        reply = self._ask(client)
        self.digests.add(reply["digest"])
        return reply["times"]

    def _ask(self, request: object) -> Any:
        print(json.dumps(request), file=self._process.stdin, flush=True)
        return self.reply()


@contextmanager
def worker(name: str, command: Sequence[str | Path], cores: Collection[int]) -> Iterator[Worker]:
    """Start a worker on these cores, with their number as its last argument, and yield it when it is ready."""
    threads = str(len(cores))
    # On some processors TensorFlow does not enable oneDNN by default, and is then twice as slow.
    best = {"TF_ENABLE_ONEDNN_OPTS": "1", "OMP_NUM_THREADS": threads, "OPENBLAS_NUM_THREADS": "1"}
    with on_cores(cores):
        process = subprocess.Popen(
            [*command, threads],
            cwd=Path(__file__).parents[2],
            env={**os.environ, **best},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )
    with process:
        started = Worker(name, process)
        started.reply()
        yield started


@contextmanager
def on_cores(cores: Collection[int]) -> Iterator[None]:
    """Confine this thread, and the processes that it starts meanwhile, to these cores."""
    allowed = os.sched_getaffinity(0)
    os.sched_setaffinity(0, cores)
    try:
        yield
    finally:
        os.sched_setaffinity(0, allowed)
