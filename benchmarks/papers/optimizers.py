"""The clients' optimizers on two data sets with real clients, measured on validation data:
the basis of the generated tasks' settings.

WISDM v1.1 (Kwapisz, Weiss, Moore 2010) is the file `wisdm/WISDM_ar_v1.1_transformed.arff`
in the folder `EDGETRAIN_DATASETS`. A fifth of each person's rows is for validation.
Of FEMNIST's writers, only the training examples are read, and a tenth of them is for validation.
"""

import io
import re
from collections.abc import Callable, Mapping
from statistics import mean
from typing import Any, Final

import pandas as pd

import edgetrain
from benchmarks.papers.cells import DEVIATION, over_seeds
from benchmarks.papers.trials import Store, Trial, data_folder
from benchmarks.tables import markdown
from edgetrain.arguments.given import gather_arguments
from edgetrain.arguments.opening import task_and_data
from edgetrain.common.reporter import SILENT

SEEDS: Final = (1, 2, 3)
LAST: Final = 5
_PLAIN: Final = {"epochs": 5, "batch_size": 20, "weight_decay": 0, "schedule": {"name": "constant"}}
_ADAM: Final = {**_PLAIN, "optimizer": "adam", "optimizer_epsilon": 1e-8}
#: Row -> its title, and what it changes in the task's settings.
ROWS: Final[dict[str, tuple[str, Mapping[str, Any]]]] = {
    "generated": ("a generated table's `client`", {"optimizer": "adamw"}),
    "sgd": ("SGD 0.05", {**_PLAIN, "optimizer": "sgd", "learning_rate": 0.05}),
    "adam": ("Adam 0.003", {**_ADAM, "learning_rate": 0.003}),
    "slow_adam": ("Adam 0.001", {**_ADAM, "learning_rate": 0.001}),
}


def _people() -> dict[str, Any]:
    head, _, body = (data_folder("wisdm") / "WISDM_ar_v1.1_transformed.arff").read_text().partition("@data")
    names = re.findall(r'@attribute "?(\w+)', head)
    rows = pd.read_csv(io.StringIO(body), names=names, na_values="?").drop(columns="UNIQUE_ID")
    rows = rows.sample(frac=1, random_state=0)
    is_held_out = rows.groupby("user").cumcount() % 5 == 0
    train = rows[~is_held_out]
    validation = rows[is_held_out].drop(columns="user")
    columns = {"client_column": "user", "label_column": "class"}
    return {"task": "activities", "model": "network", "data": train, "test": validation, **columns}


def _writers() -> dict[str, Any]:
    with task_and_data(gather_arguments(task="femnist", data=data_folder("femnist")), SILENT) as (_, source):
        assert isinstance(source, edgetrain.ClientSource)
        train = {part.client: (part.x[:], part.y) for part in source if not part.held_out}
    return {"task": "femnist", "model": "small", "data": train}


#: Column -> its title, its data, its rounds and its rows.
COLUMNS: Final[dict[str, tuple[str, Callable[[], dict[str, Any]], int, tuple[str, ...]]]] = {
    "wisdm": ("WISDM", _people, 30, ("generated", "sgd", "adam")),
    "femnist": ("FEMNIST", _writers, 20, ("sgd", "adam", "slow_adam")),
}


def trials_of(column: str, row: str) -> list[Trial]:
    """Return a cell's run for each seed; none if the cell is not measured."""
    _, inputs, rounds, rows = COLUMNS[column]
    options = {"client": ROWS[row][1], "rounds": rounds}
    return [
        Trial(f"optimizers/{column}-{row}-{seed}", {**options, "seed": seed, "initial_seed": seed}, inputs)
        for seed in SEEDS
        if row in rows
    ]


TRIALS: Final = tuple(trial for column in COLUMNS for row in ROWS for trial in trials_of(column, row))


def table(store: Store) -> str:
    """Return each optimizer's mean accuracy over the last rounds, and its standard deviation over the seeds."""
    head = ["validation accuracy, %"]
    rows = {row: [title] for row, (title, _) in ROWS.items()}
    for column, (title, _, rounds, _) in COLUMNS.items():
        head += [f"{title}, {rounds} rounds", DEVIATION]
        for row, cells in rows.items():
            trials = trials_of(column, row)
            percents = [100 * mean(run.accuracy[-LAST:]) for run in store.finished(trials)]
            cells.extend(over_seeds(percents, len(SEEDS)) if trials else ("", ""))
    return markdown(head, rows.values())
