"""Simulate runs with increasing numbers of clients: `python -m benchmarks.scale.simulation_scale [--peer flower]`.

Each client has twenty rows of eight numbers (`benchmarks.scale.small_clients`), so that training takes almost no time,
and the overhead of a run is measured. Neither the time of a round nor memory should depend on the total number of
clients. Memory is the peak of the program's whole tree of processes.
"""

import argparse
import json
import sys
import time
from collections.abc import Iterator, Mapping
from typing import Any, ClassVar, Final

import edgetrain
from benchmarks.peers import python_of
from benchmarks.scale.small_clients import CLASSES, HIDDEN, LEARNING_RATE, NUMBERS, rows_of
from benchmarks.trees import run_watched
from edgetrain.contracts import ClientSettings, TensorSpec
from edgetrain.datasets.sources import ClientPart, ClientSource
from edgetrain.errors import UsageError
from edgetrain.tasks.base import Examples, Task

#: Clients with test rows.
TESTERS: Final = 50
#: Number of clients in total, of clients a round, and of rounds.
SIZES: Final = ((1_000, 100, 5), (10_000, 100, 5), (10_000, 1_000, 2), (100_000, 100, 5))
#: Above this, a peer that starts something for every client takes more than an hour.
MAX_OF_PEERS: Final = 10_000


class Rows(Task):
    """Predict which of four corners a row is close to."""

    name = "rows"
    title = "Rows"
    x = TensorSpec(name="x", shape=(NUMBERS,))
    labels = tuple("abcd")
    client = ClientSettings(epochs=1, batch_size=20, learning_rate=LEARNING_RATE)
    preprocessing: ClassVar[dict[str, Any]] = {}

    def models(self) -> Mapping[str, Any]:
        """Return a network with one hidden layer."""

        def small() -> Any:
            from keras import Sequential, layers

            hidden = layers.Dense(HIDDEN, activation="relu")
            return Sequential([layers.Input((NUMBERS,)), hidden, layers.Dense(CLASSES)])

        return {"small": small}

    def load(self) -> Examples:
        """Raise `UsageError`: the clients have their own rows."""
        raise UsageError("task rows brings no data: its clients have their own")


class Owners(ClientSource):
    """`count` clients with their own rows."""

    kind = "generated rows"

    def __init__(self, count: int) -> None:
        self._count = count

    def description(self) -> Mapping[str, Any]:
        """See `ClientSource`."""
        return {"clients": self._count}

    def __len__(self) -> int:
        return self._count + TESTERS

    def __iter__(self) -> Iterator[ClientPart]:
        for number in range(self._count):
            x, y = rows_of(number)
            yield ClientPart(f"c{number:06d}", held_out=False, x=x, y=y)
            if number < TESTERS:
                yield ClientPart(f"c{number:06d}", held_out=True, x=x[::-1] + x.dtype.type(0.1), y=y[::-1])


def measure(clients: int, cohort: int, rounds: int) -> dict[str, float]:
    """Simulate one run in this process. Return its durations."""
    began = time.perf_counter()
    ends = list[float]()
    simulation = edgetrain.simulate(
        Rows(),
        data=Owners(clients),
        rounds=rounds,
        clients_per_round=cohort,
        on_round=lambda _: ends.append(time.perf_counter()),
    )
    seconds = (ends[-1] - ends[0]) / (rounds - 1)
    return {
        "clients": clients,
        "clients_per_round": cohort,
        "seconds_before_rounds": round(ends[0] - seconds - began, 1),
        "seconds_per_round": round(seconds, 2),
        "ms_per_client": round(1000 * seconds / cohort, 2),
        "accuracy": round(simulation.history["accuracy"][-1], 3),
    }


def main() -> int:
    """Print a row for each size."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--sizes", type=int, default=len(SIZES), help="how many of the sizes, from the smallest on")
    parser.add_argument("--peer", choices=["flower"], help="measure it, too, with at most 10,000 clients")
    parser.add_argument("--one", nargs=3, type=int, metavar=("CLIENTS", "OF_A_ROUND", "ROUNDS"), help="one run, here")
    parser.add_argument("--json", action="store_true", help="one JSON document")
    arguments = parser.parse_args()
    if arguments.one:
        sys.stdout.write(json.dumps(measure(*arguments.one)) + "\n")
        return 0
    rows = []
    for size in SIZES[: arguments.sizes]:
        words = [str(number) for number in size]
        commands = {"edgetrain": [sys.executable, "-m", "benchmarks.scale.simulation_scale", "--one", *words]}
        if arguments.peer and size[0] <= MAX_OF_PEERS:
            commands[arguments.peer] = [
                str(python_of(arguments.peer)),
                "-m",
                f"benchmarks.scale.scale_{arguments.peer}",
                *words,
            ]
        for program, command in commands.items():
            row = {"program": program, **run_watched(command)}
            row |= {name: round(row[name], 1) for name in ("wall_seconds", "cpu_seconds", "peak_mb")}
            rows.append(row)
            if not arguments.json:
                sys.stdout.write(", ".join(f"{name} {value}" for name, value in row.items()) + "\n")
                sys.stdout.flush()
    if arguments.json:
        sys.stdout.write(json.dumps(rows, indent=2) + "\n")
    return 0


if __name__ == "__main__":
    sys.exit(main())
