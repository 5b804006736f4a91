"""Compare a simulated round of a small dense network with a plain NumPy loop.

    python -m benchmarks.round.dense [--rounds 30] [--passes 3] [--json]

The work is that of McMahan et al. 2017: MNIST as float32 among 100 clients, 10 of them a round, the
2NN (199,210 parameters), one epoch of SGD in batches of 10. A round includes the accuracy on the 10,000 test images.
It is measured in processor time: that of all processes of `edgetrain.simulate`, and that of a loop with one thread,
which checks and stores nothing. The two take turns; the first two rounds of a pass are left out.
"""

import argparse
import json
import os
import statistics
import sys
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

os.environ["OPENBLAS_NUM_THREADS"] = "1"  # waiting threads would count as processor time
import numpy as np
import numpy.typing as npt
import psutil

import edgetrain
from benchmarks.round.reports import DROPPED
from benchmarks.tables import Table, add_write_option
from edgetrain.common.array_types import Float32
from edgetrain.documents.runs import RoundDocument

Examples = tuple[Float32, npt.NDArray[Any]]

TASK: Final = Path(__file__).parents[1] / "papers" / "tasks" / "two_nn.py"
CLIENTS = 100
COHORT = 10
BATCH = 10
RATE = 0.1
LAYERS: Final = ((784, 200), (200, 200), (200, 10))
PIXEL: Final = np.float32(1 / 255)


@dataclass(frozen=True)
class Pass:
    """Processor seconds of a round, and the accuracy after the last."""

    seconds: float
    accuracy: float


def simulated(clients: Sequence[Examples], test: Examples, rounds: int) -> Pass:
    """Run the rounds in `edgetrain.simulate`."""
    used: list[float] = []

    def on_round(played: RoundDocument) -> None:
        if played.round in (DROPPED, rounds):
            workers = sum(sum(child.cpu_times()[:2]) for child in psutil.Process().children(recursive=True))
            used.append(time.process_time() + workers)

    result = edgetrain.simulate(
        TASK,
        data=list(clients),
        test=test,
        rounds=rounds,
        clients_per_round=COHORT,
        client={"optimizer": "sgd", "learning_rate": RATE, "epochs": 1, "batch_size": BATCH},
        on_round=on_round,
        progress=False,
    )
    return Pass((used[1] - used[0]) / (rounds - DROPPED), float(result.history["accuracy"][-1]))


def plain(clients: Sequence[Examples], test: Examples, rounds: int) -> Pass:
    """Run the rounds in NumPy. The pixels are scaled beforehand."""
    scaled = [(x * PIXEL, y) for x, y in clients]
    test_x = test[0] * PIXEL
    rng = np.random.default_rng(0)
    model: list[Float32] = []
    for rows, columns in LAYERS:  # Glorot and Bengio 2010, uniform
        bound = (6 / (rows + columns)) ** 0.5
        model += [rng.uniform(-bound, bound, (rows, columns)).astype(np.float32), np.zeros(columns, np.float32)]
    used = []
    accuracy = 0.0
    for _ in range(rounds):
        trained = [_trained(model, scaled[client], rng) for client in rng.choice(len(scaled), COHORT, replace=False)]
        model = [np.mean(tensors, axis=0) for tensors in zip(*trained, strict=True)]
        accuracy = float(np.mean(_forward(model, test_x)[-1].argmax(1) == test[1]))
        used.append(time.process_time())
    return Pass((used[-1] - used[DROPPED - 1]) / (rounds - DROPPED), accuracy)


def _forward(model: Sequence[Float32], x: Float32) -> tuple[Float32, Float32, Float32]:
    first = np.maximum(x @ model[0] + model[1], 0)
    second = np.maximum(first @ model[2] + model[3], 0)
    return first, second, second @ model[4] + model[5]


def _trained(base: Sequence[Float32], examples: Examples, rng: np.random.Generator) -> list[Float32]:
    """Return the weights after one epoch. The number of examples is a multiple of the batch's."""
    model = [tensor.copy() for tensor in base]
    x, y = examples
    for rows in rng.permutation(len(x)).reshape(-1, BATCH):
        batch = x[rows]
        first, second, logits = _forward(model, batch)
        of_logits = np.exp(logits - logits.max(1, keepdims=True))
        of_logits /= of_logits.sum(1, keepdims=True)
        of_logits[np.arange(BATCH), y[rows]] -= 1
        of_logits *= np.float32(RATE / BATCH)
        of_second = (of_logits @ model[4].T) * (second > 0)
        of_first = (of_second @ model[2].T) * (first > 0)
        for layer, (inputs, gradient) in enumerate(((batch, of_first), (first, of_second), (second, of_logits))):
            model[2 * layer] -= inputs.T @ gradient
            model[2 * layer + 1] -= gradient.sum(0)
    return model


def measure(rounds: int, passes: int) -> dict[str, Any]:
    """Return the medians of both programs, and the ratio of each pass."""
    data = edgetrain.datasets.load("mnist", clients=1)
    ((x, y),) = data.clients.values()
    test_x, test_y = data.test
    x = x.reshape(len(x), -1).astype(np.float32)
    test = (test_x.reshape(len(test_x), -1).astype(np.float32), test_y)
    clients = [(x[rows], y[rows]) for rows in np.random.default_rng(0).permutation(len(x)).reshape(CLIENTS, -1)]
    theirs, ours = zip(
        *[(plain(clients, test, rounds), simulated(clients, test, rounds)) for _ in range(passes)], strict=True
    )
    ratios = [round(own.seconds / other.seconds, 3) for own, other in zip(ours, theirs, strict=True)]
    medians = {
        name: {
            "seconds_per_round": round(statistics.median(one.seconds for one in done), 4),
            "accuracy": done[0].accuracy,
        }
        for name, done in (("numpy", theirs), ("simulated", ours))
    }
    return {**medians, "ratio": statistics.median(ratios), "ratios": ratios}


def main() -> None:
    """Measure and print."""
    parser = argparse.ArgumentParser(description="A round of a small dense network, compared with a NumPy loop.")
    parser.add_argument("--rounds", type=int, default=30)
    parser.add_argument("--passes", type=int, default=3)
    parser.add_argument("--json", action="store_true")
    add_write_option(parser, "benchmarks/README.md")
    arguments = parser.parse_args()
    if arguments.rounds <= DROPPED or arguments.passes < 1:
        parser.error(f"expected more than {DROPPED} rounds, and at least one pass")
    measured = measure(arguments.rounds, arguments.passes)
    if arguments.json:
        sys.stdout.write(json.dumps(measured) + "\n")
        return
    table = Table("round_dense", "", "processor ms/round", "ratio", "accuracy")
    for title, name, ratio in (
        ("a plain NumPy loop", "numpy", 1),
        ("`edgetrain.simulate`", "simulated", measured["ratio"]),
    ):
        row = measured[name]
        table.add_row(title, f"{1000 * row['seconds_per_round']:.0f}", f"{ratio:.2f}", f"{row['accuracy']:.3f}")
    table.show(arguments.write)
    print(f"ratios of the passes: {', '.join(map(str, measured['ratios']))}")


if __name__ == "__main__":
    main()
