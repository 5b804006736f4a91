"""McMahan et al. 2017, table 1: rounds until the 2NN has 97 % on MNIST, with 10 of 100 clients,
one epoch and batches of 10.

The learning rate is not tuned here.
"""

from functools import partial
from typing import Any, Final, Literal

import edgetrain
from benchmarks.papers.cells import MISSING, first_round
from benchmarks.papers.trials import TASKS, Store, Trial
from benchmarks.tables import markdown

Split = Literal["iid", "shards"]
TARGET: Final = 0.97
RATE: Final = 0.1
#: Split -> its title, the published number of rounds, and the rounds of a run here.
SPLITS: Final[dict[Split, tuple[str, int, int]]] = {"iid": ("IID", 87, 120), "shards": ("two shards", 664, 664)}


def _inputs(split: Split) -> dict[str, Any]:
    data = edgetrain.datasets.load("mnist", clients=1)
    ((x, y),) = data.clients.values()
    test_x, test_y = data.test
    parts = edgetrain.partition(x.reshape(len(x), -1), y, 100, split)
    return {"task": TASKS / "two_nn.py", "data": parts, "test": (test_x.reshape(len(test_x), -1), test_y)}


def _trial(split: Split) -> Trial:
    client = {"optimizer": "sgd", "learning_rate": RATE, "epochs": 1, "batch_size": 10}
    options = {"rounds": SPLITS[split][2], "clients_per_round": 10, "client": client}
    return Trial(f"mcmahan/{split}-{RATE}", options, partial(_inputs, split))


TRIALS: Final = tuple(map(_trial, SPLITS))


def table(store: Store) -> str:
    """Return the rounds until 97 %, and the best accuracy within the published number of rounds."""
    rows = []
    for trial, (title, published, _) in zip(TRIALS, SPLITS.values(), strict=True):
        own = [MISSING, ""]
        if (curves := store.read(trial)) is not None:
            accuracy = curves.accuracy
            lacking = f" (only {len(accuracy)} rounds run)" if len(accuracy) < published else ""
            reached = first_round(accuracy, TARGET) or f"more than {len(accuracy)}"
            own = [str(reached), f"{100 * max(accuracy[:published]):.1f} %{lacking}"]
        rows.append([title, published, *own])
    return markdown(["rounds to 97 %", "published", "Edgetrain", "best accuracy by the published round"], rows)
