"""Measure accuracy by epsilon: private runs with 20, 100 and 1,000 clients, and Flower's with the same noise.

    python -m benchmarks.privacy [--task digits|writers] [--clients 20 100 1000] [--rounds 20] [--seeds 1] [--json]

Edgetrain runs are simulated. In Flower, clients in plain NumPy train
the same model from the same weights on the same data. Flower draws a fixed number of clients and has no accounting:
it gets the noise that Edgetrain computes for the epsilon. Each accuracy is the mean of the last three rounds.

With `--task writers`, each client is a generated writer.
Only their digits are used, at the size of those of the task `digits`, and with its model and settings.
"""

import argparse
import json
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import numpy as np
from PIL import Image
from rich.console import Console
from rich.table import Table

import edgetrain
from benchmarks.peers import PEERS, ROOT, python_of
from edgetrain import keys
from edgetrain.datasets.holdout.train_test_split import HoldOut
from edgetrain.datasets.owners import format_client_id
from edgetrain.datasets.sources import ClientPart, ClientSource
from edgetrain.datasets.synthetic.writers import GeneratedWriters
from edgetrain.federated.privacy.accounting import calibrate_noise
from edgetrain.federated.weights import decode
from edgetrain.tasks.builtin.digits import Digits
from edgetrain.tasks.builtin.femnist import Femnist
from edgetrain.tasks.compiler.building import load_or_build
from edgetrain.tasks.partition import dirichlet

#: Number of clients, and of those that train in a round.
COHORTS: Final = {20: 10, 100: 50, 1000: 100}
#: None: a run without privacy.
EPSILONS: Final = (None, 8.0, 2.0)
MODEL = "mlp"
ALPHA = 0.3
CLIP_NORM = 1.0
DELTA = 1e-5
#: From this number of clients on, each image is used in nine positions, because there are only 1,437 images.
MANY: Final = 500
LAST: Final = 3
#: Generated writers who do not train.
TESTERS: Final = 20


@dataclass(frozen=True)
class Setting:
    """One row of the table, for one seed."""

    clients: int
    drawn: int
    epsilon: float | None
    noise: float | None
    rounds: int
    seed: int


class Clients(ClientSource):
    """Clients' examples in memory."""

    kind = "benchmark"

    def __init__(self, parts: list[ClientPart]) -> None:
        self._parts = parts

    def description(self) -> dict[str, Any]:
        """See `ClientSource`."""
        return {"parts": len(self)}

    def __len__(self) -> int:
        return len(self._parts)

    def __iter__(self) -> Iterator[ClientPart]:
        return iter(self._parts)


def digits(clients: int, seed: int) -> list[ClientPart]:
    """Divide the digits, so that clients have few labels.

    For many clients, each image is also moved by one pixel in all directions.
    """
    images = Digits().load()
    x = images.x
    y = images.y
    if clients >= MANY:
        wide = np.pad(x, ((0, 0), (1, 1), (1, 1), (0, 0)))
        x = np.concatenate([wide[:, down : down + 8, right : right + 8] for down in range(3) for right in range(3)])
        y = np.tile(y, 9)
    parts = dirichlet(y, clients, ALPHA, seed)
    return [
        *(ClientPart(format_client_id(number), False, x[rows], y[rows]) for number, rows in enumerate(parts)),
        ClientPart("test", True, images.test_x, images.test_y),
    ]


def writers(clients: int, seed: int) -> list[ClientPart]:
    """Generate one writer for each client, and others for testing.

    Keep their digits, each scaled to fill 8x8 pixels.
    """
    source = GeneratedWriters(Femnist(), clients + TESTERS, seed, HoldOut())
    parts = []
    for number in range(clients + TESTERS):
        x, y = source.writer(number)
        inks = [Image.fromarray(np.rint(255 * (1 - image)).astype(np.uint8)) for image in x[y < 10]]
        small = np.array([np.asarray(ink.resize((8, 8), box=ink.getbbox())) for ink in inks], np.float32)
        parts.append(ClientPart(format_client_id(number), number >= clients, small[..., None] / 255, y[y < 10]))
    return parts


TASKS: Final = {"digits": digits, "writers": writers}


def ours(parts: list[ClientPart], setting: Setting) -> float:
    """Simulate a run and return its accuracy."""
    privacy = {"clip_norm": CLIP_NORM, "noise_multiplier": setting.noise, "delta": DELTA}
    tested = [part for part in parts if part.held_out]
    run = edgetrain.simulate(
        Digits(),
        model=MODEL,
        data=Clients([part for part in parts if not part.held_out]),
        test=(np.concatenate([part.x[:] for part in tested]), np.concatenate([part.y for part in tested])),
        seed=setting.seed,
        rounds=setting.rounds,
        clients_per_round=setting.drawn,
        privacy=None if setting.noise is None else privacy,
    )
    return float(run.history["accuracy"][-LAST:].mean())


def theirs(parts: list[ClientPart], settings: list[Setting]) -> list[float]:
    """Play the same runs, all with the same clients, in Flower's environment. Returns their accuracies."""
    built = load_or_build(Digits(), MODEL)
    weights = decode(built.files[keys.WEIGHTS_FILE])
    client = built.spec.client
    trained, tested = ([part for part in parts if part.held_out is held_out] for held_out in (False, True))
    played = [
        {
            "noise": setting.noise,
            "clip_norm": CLIP_NORM,
            "clients_per_round": setting.drawn,
            "rounds": setting.rounds,
            "seed": setting.seed,
            "epochs": client.epochs,
            "batch_size": client.batch_size,
            "learning_rate": client.learning_rate,
        }
        for setting in settings
    ]
    work: dict[str, Any] = {
        "x": np.concatenate([part.x[:] for part in trained]).reshape(-1, 64),
        "y": np.concatenate([part.y for part in trained]),
        "starts": np.cumsum([0, *(len(part.y) for part in trained)]),
        "x_test": np.concatenate([part.x[:] for part in tested]).reshape(-1, 64),
        "y_test": np.concatenate([part.y for part in tested]),
        "settings": np.array(json.dumps(played)),
        **{f"weight_{number}": weights[spec.name] for number, spec in enumerate(built.spec.weights)},
    }
    with tempfile.TemporaryDirectory(prefix="edgetrain-privacy-") as folder:
        file = Path(folder, "work.npz")
        np.savez(file, **work)
        command = [str(python_of("flower")), "-m", "benchmarks.privacy.privacy_flower", str(file)]
        lines = subprocess.run(command, cwd=ROOT, check=True, stdout=subprocess.PIPE, text=True).stdout.splitlines()
    return [float(np.mean(json.loads(line)[-LAST:])) for line in lines]


def measure(task: str, cohorts: Sequence[int], rounds: int, seeds: Sequence[int]) -> list[dict[str, Any]]:
    """Return a row for each number of clients, epsilon and seed."""
    rows = []
    for clients in cohorts:
        drawn = COHORTS[clients]
        noises = {
            epsilon: None if epsilon is None else calibrate_noise(epsilon, DELTA, drawn / clients, rounds)
            for epsilon in EPSILONS
        }
        for seed in seeds:
            parts = TASKS[task](clients, seed)
            settings = [Setting(clients, drawn, epsilon, noise, rounds, seed) for epsilon, noise in noises.items()]
            for setting, other in zip(settings, theirs(parts, settings), strict=True):
                row = {"task": task, **vars(setting), "edgetrain": ours(parts, setting), "flower": other}
                print(json.dumps(row), file=sys.stderr, flush=True)
                rows.append(row)
    return rows


def main() -> None:
    """Read the arguments, measure and print."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--task", default="digits", choices=TASKS)
    parser.add_argument("--clients", type=int, nargs="+", default=list(COHORTS), choices=COHORTS)
    parser.add_argument("--rounds", type=int, default=20)
    parser.add_argument("--seeds", type=int, nargs="+", default=[1])
    parser.add_argument("--json", action="store_true", help="one JSON document on standard output")
    arguments = parser.parse_args()
    rows = measure(arguments.task, arguments.clients, arguments.rounds, arguments.seeds)
    if arguments.json:
        print(json.dumps({"benchmark": "privacy", "flower": PEERS["flower"][0], "results": rows}, indent=2))
        return
    table = Table("clients", "a round", "epsilon", "noise", "Edgetrain", "Flower")
    for clients in arguments.clients:
        for epsilon in EPSILONS:
            alike = [row for row in rows if (row["clients"], row["epsilon"]) == (clients, epsilon)]
            accuracies = (f"{np.mean([row[name] for row in alike]):.1%}" for name in ("edgetrain", "flower"))
            noise = "-" if epsilon is None else f"{alike[0]['noise']:.2f}"
            table.add_row(
                str(clients), str(COHORTS[clients]), "-" if epsilon is None else f"{epsilon:g}", noise, *accuracies
            )
    Console().print(table)


if __name__ == "__main__":
    main()
