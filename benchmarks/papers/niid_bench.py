"""NIID-Bench (Li, Diao, Chen, He 2022): Fashion-MNIST over ten clients by Dirichlet 0.5,
the best test accuracy of 50 rounds.

Settings and published figures are those of `baselines/niid_bench` in github.com/flwrlabs/flower, commit 77068b8.

Taking the best round, as the source does, is slightly optimistic.
The clients' shares and the initial weights are drawn here, and FedProx has `proximal_mu` 0.01, which the source tunes.
"""

from functools import cache
from typing import Any, Final

import numpy as np
import numpy.typing as npt

import edgetrain
from benchmarks.papers.cells import DEVIATION, MISSING, difference
from benchmarks.papers.trials import TASKS, Store, Trial
from benchmarks.tables import markdown

CLIENTS: Final = 10
ROUNDS: Final = 50
SEED: Final = 42
#: PyTorch adds its decay of 1e-5 to the gradient, where a momentum of 0.9 multiplies it by ten.
#: Ours is applied to the weights.
CLIENT: Final = {
    "optimizer": "sgd",
    "learning_rate": 0.01,
    "momentum": 0.9,
    "weight_decay": 1e-4,
    "epochs": 10,
    "batch_size": 64,
}
#: Strategy -> its title, and the published mean and deviation in percent.
PUBLISHED: Final = {
    "fedavg": ("FedAvg", 88.09, 0.29),
    "fedprox": ("FedProx", 88.15, 0.42),
    "scaffold": ("SCAFFOLD", 88.44, 0.25),
    "fednova": ("FedNova", 88.22, 0.12),
}


def divided(labels: npt.NDArray[Any], clients: int, alpha: float, seed: int) -> list[npt.NDArray[np.int64]]:
    """Return each client's rows.

    Unlike in `edgetrain.partition`, a client with its even share gets nothing of the remaining classes.
    """
    rng = np.random.default_rng(seed)
    owners = np.full(len(labels), clients)
    for label in np.unique(labels):
        rows = rng.permutation(np.flatnonzero(labels == label))
        has_room = np.bincount(owners, minlength=clients)[:clients] < len(labels) / clients
        shares = np.cumsum(rng.dirichlet(np.full(clients, alpha)) * has_room)
        owners[rows] = np.searchsorted(shares / shares[-1], (np.arange(len(rows)) + 0.5) / len(rows))
    return [np.flatnonzero(owners == client) for client in range(clients)]


@cache
def _inputs() -> dict[str, Any]:
    data = edgetrain.datasets.load("fashion-mnist", clients=1)
    ((x, y),) = data.clients.values()
    parts = [(x[rows], y[rows]) for rows in divided(y, CLIENTS, 0.5, SEED)]
    return {"task": TASKS / "fashion_cnn.py", "data": parts, "test": data.test}


def _trial(strategy: str) -> Trial:
    everyone = {"clients_per_round": CLIENTS, "min_clients": CLIENTS, "round_timeout_seconds": 870}
    options = {"strategy": strategy, "rounds": ROUNDS, "client": CLIENT, "seed": SEED, **everyone}
    return Trial(f"niid-bench/{strategy}", options, _inputs)


TRIALS: Final = tuple(map(_trial, PUBLISHED))


def table(store: Store) -> str:
    """Return each strategy's best accuracy. A run that has not ended counts with the rounds that it had."""
    rows = []
    fedavg = store.finished(TRIALS[:1])
    for trial, (title, mean, deviation) in zip(TRIALS, PUBLISHED.values(), strict=True):
        own = [MISSING, "", "", ""]
        if (curves := store.read(trial)) is not None:
            best = 100 * max(curves.accuracy)
            rounds = len(curves.accuracy)
            same = f"{100 * max(fedavg[0].accuracy[:rounds]):.2f}" if fedavg and rounds < ROUNDS else ""
            own = [f"{best:.2f}", difference(best, mean, 2), str(rounds), same]
        rows.append([title, f"{mean:.2f}", f"{deviation:.2f}", *own])
    head = [
        "best accuracy, %",
        "published",
        DEVIATION,
        "Edgetrain",
        "difference",
        f"rounds run, of {ROUNDS}",
        "FedAvg by that round",
    ]
    return markdown(head, rows)
