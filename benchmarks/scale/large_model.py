"""Measure the memory of each function in a deployed run with a large model.

    python -m benchmarks.scale.large_model [--millions 100] [--json]

A network of three dense layers trains with SGD for two rounds in a new embedded cloud,
with two clients one after the other in one function, and is promoted. A second run trains on,
and compares its version with the first. The figures are the largest `Max Memory Used` in each function's REPORT lines.
The embedded cloud ends a function that exceeds its memory or its /tmp.
100 million parameters take 10 GB of disk space while it runs.
"""

import argparse
import json
import re
import sys
import tempfile
import time
from collections.abc import Callable, Mapping
from math import isqrt
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, Final

import numpy as np

from benchmarks.round.federation import deployed_cloud, reports, wait_for
from benchmarks.tables import Table, add_write_option
from edgetrain import limits
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.federation import connect
from edgetrain.cloud.logs import log_groups
from edgetrain.contracts import ClientSettings, TensorSpec
from edgetrain.importing.task_data import import_data
from edgetrain.importing.tasks.programs import upload_program
from edgetrain.server.state.starting import start_or_resume
from edgetrain.tasks.base import Examples, Task
from edgetrain.tasks.compiler.building import build_program
from edgetrain.tasks.partition import Split

if TYPE_CHECKING:
    import keras

INPUTS = 64
CLASSES = 10
EXAMPLES = 100
LOG_SECONDS: Final = 30
MEMORY: Final = re.compile(r"Memory Size: (\d+) MB\s+Max Memory Used: (\d+) MB")
#: The states that handle the model's numbers.
STATES: Final = (
    "StartRun",
    "TrainClient",
    "AggregateTile",
    "CloseRound",
    "EvaluateModel",
    "PublishModel",
    "PromoteResult",
)


class LargeTask(Task):
    """Two hidden layers of equal width, and random examples."""

    name: ClassVar[str] = "large"
    title: ClassVar[str] = "A large dense network (benchmark)"
    x: ClassVar[TensorSpec] = TensorSpec(name="x", shape=(INPUTS,))
    labels: ClassVar[tuple[str, ...]] = tuple(map(str, range(CLASSES)))
    client: ClassVar[ClientSettings] = ClientSettings(learning_rate=0.01)
    preprocessing: ClassVar[Mapping[str, Any]] = {}

    def __init__(self, width: int) -> None:
        self._width = width

    def models(self) -> "Mapping[str, Callable[[], keras.Model]]":
        """Return the only model."""
        return {"dense": self._dense}

    def load(self) -> Examples:
        """Return random examples, which are the test set, too."""
        x = np.random.default_rng(0).random((EXAMPLES, INPUTS), np.float32)
        y = np.arange(EXAMPLES, dtype=np.int32) % CLASSES
        return Examples(x, y, x, y)

    def _dense(self) -> "keras.Model":
        from keras import Sequential, layers

        hidden = [layers.Dense(self._width, "relu") for _ in range(2)]
        return Sequential([layers.Input(self.x.shape), *hidden, layers.Dense(CLASSES)])


def measure(millions: int) -> dict[str, Any]:
    """Train and promote twice, and return the model's size with each function's memory and its peak."""
    task = LargeTask(isqrt(millions * 10**6))
    built = build_program(task)
    with tempfile.TemporaryDirectory(prefix="edgetrain-") as folder, deployed_cloud(Path(folder)) as (_, connection):
        federation = connect(connection)
        upload_program(federation.models, built.task, built.program_id, built.files)
        import_data(federation, task, Split(clients=2, alpha=10.0, seed=0))
        run_input = {"task": task.name, "promote": True, "clients_per_round": 2, "min_clients": 2, "max_concurrency": 1}
        for run_id, settings in (("first", {"rounds": 2}), ("second", {"rounds": 1, "base_version": 1})):
            wait_for(federation, start_or_resume(federation, {**run_input, **settings, "run_id": run_id}))
        promotion = federation.state_table.run("second").promotion
        if promotion is None or "failed" in promotion.why:
            raise SystemExit(f"the two versions were not compared: {promotion}")
        groups = log_groups(connection)
        functions = {state: _memory_of(connection, groups[state]) for state in STATES}
    return {
        "parameters": built.spec.parameters,
        "model_mb": built.spec.model_bytes / limits.MIB,
        "functions": functions,
    }


def _memory_of(connection: Connection, log_group: str) -> dict[str, int]:
    """Return a function's memory and its peak. The lines of the run's last function arrive after the run has ended."""
    for _ in range(LOG_SECONDS):
        if found := [match for line in reports(connection, log_group) if (match := MEMORY.search(line))]:
            return {"memory_mb": int(found[0][1]), "peak_mb": max(int(match[2]) for match in found)}
        time.sleep(1)
    raise SystemExit(f"{log_group} has no REPORT line after {LOG_SECONDS} seconds")


def main() -> None:
    """Measure and print."""
    parser = argparse.ArgumentParser(description="The functions' memory in a deployed run with a large model.")
    parser.add_argument("--millions", type=int, default=100, help="millions of parameters")
    parser.add_argument("--json", action="store_true")
    add_write_option(parser, "benchmarks/README.md")
    arguments = parser.parse_args()
    measured = measure(arguments.millions)
    if arguments.json:
        sys.stdout.write(json.dumps(measured) + "\n")
        return
    model = f"{measured['parameters']:,} parameters, {measured['model_mb']:,.0f} MB"
    table = Table("large_model", model, "peak MB", "times the model", "the function's MB")
    for state, row in measured["functions"].items():
        table.add_row(
            state, f"{row['peak_mb']:,}", f"{row['peak_mb'] / measured['model_mb']:.1f}", f"{row['memory_mb']:,}"
        )
    table.show(arguments.write)


if __name__ == "__main__":
    main()
