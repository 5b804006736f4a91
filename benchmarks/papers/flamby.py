"""FLamby's Fed-Heart-Disease (Ogier du Terrail et al. 2022): the mean accuracy of four hospitals' test sets,
over five seeds.

Settings and published figures are from `flamby/config_heart_disease.json` and
`flamby/results/results_benchmark_fed_heart_disease/` in github.com/owkin/FLamby, commit edacf54.

The model is a logistic regression, trained for 15 rounds of 100 steps in batches of 4.
Each run begins with the weights that PyTorch draws for its seed: FedAvg has not converged after 15 rounds,
and other initial weights move it by several points.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache, partial
from pathlib import Path
from statistics import mean
from typing import Any, Final

import numpy as np
import numpy.typing as npt

import edgetrain
from benchmarks.papers.cells import DEVIATION, difference, over_seeds
from benchmarks.papers.trials import TASKS, Store, Trial
from benchmarks.tables import markdown
from edgetrain.common.reporter import choose_reporter
from edgetrain.datasets.public.files import HEART
from edgetrain.datasets.public.loading import Division, fetch_and_read
from edgetrain.datasets.public.readers import Owned, read_heart
from edgetrain.datasets.public.source import PublicSource

SEEDS: Final = range(42, 47)
ROUNDS: Final = 15
HOSPITALS: Final = ("cleveland", "hungarian", "switzerland", "va")
#: A fifth client with the training rows of all hospitals. Other rows must not have it:
#: SCAFFOLD averages over idle clients, too.
POOLED: Final = "pooled"


@dataclass(frozen=True)
class Method:
    """A row of the table: the published mean and deviation in percent, and the run's options."""

    title: str
    mean: float
    deviation: float
    options: Mapping[str, Any]


def _alone(client: str) -> dict[str, Any]:
    settings = {"optimizer": "adam", "learning_rate": 0.001, "epochs": 50, "batch_size": 4}
    return {"rounds": 1, "clients_per_round": 1, "cohorts": [[client]], "client": settings}


def _together(name: str, rate: float, **strategy: float) -> dict[str, Any]:
    settings = {"optimizer": "sgd", "learning_rate": rate, "steps": 100, "batch_size": 4}
    cohorts = {"rounds": ROUNDS, "clients_per_round": len(HOSPITALS), "cohorts": [HOSPITALS] * ROUNDS}
    return {**cohorts, "client": settings, "strategy": {"name": name, **strategy}}


def _adaptive(name: str, rate: float, server_rate: float, **strategy: float) -> dict[str, Any]:
    return _together(name, rate, server_learning_rate=server_rate, beta_1=0.9, tau=1e-8, **strategy)


METHODS: Final = {
    POOLED: Method("pooled", 73.5, 0.3, _alone(POOLED)),
    "cleveland": Method("only Cleveland", 72.2, 2.1, _alone("cleveland")),
    "hungarian": Method("only Hungary", 62.9, 1.7, _alone("hungarian")),
    "switzerland": Method("only Switzerland", 56.7, 5.8, _alone("switzerland")),
    "va": Method("only Long Beach VA", 63.7, 3.9, _alone("va")),
    "fedavg": Method("FedAvg", 68.5, 2.8, _together("fedavg", 0.001)),
    "fedprox": Method("FedProx", 68.5, 2.8, _together("fedprox", 0.001)),
    "scaffold": Method("SCAFFOLD", 68.4, 2.8, _together("scaffold", 0.001)),
    "fedadagrad": Method("FedAdagrad", 73.1, 1.3, _adaptive("fedadagrad", 0.003162, 0.316228)),
    "fedyogi": Method("FedYogi", 73.1, 1.3, _adaptive("fedyogi", 0.003162, 0.01, beta_2=0.999)),
    "fedadam": Method("FedAdam", 72.6, 1.4, _adaptive("fedadam", 0.01, 0.01, beta_2=0.999)),
}


def _with_pooled(files: Sequence[Path]) -> Owned:
    """Read the hospitals, and add the pooled client.

    FLamby scales its rows all together, so each hospital's scaling is undone first.
    """
    read = read_heart(files)
    rows = []
    for file, (x, _), (test_x, _) in zip(files, read.train.values(), read.test.values(), strict=True):
        table = np.genfromtxt(file, delimiter=",")[:, :10]
        table = table[~np.isnan(table).any(axis=1)]
        raw = np.column_stack([table[:, [0, 1, 3, 4, 5, 7, 8, 9]], table[:, [2]] == [2, 3, 4], table[:, [6]] == [1, 2]])
        scaled = np.concatenate([x, test_x])
        rows.append(_standardised(x, scaled) * raw.std(0, ddof=1) + raw.mean(0))
    x = np.concatenate(rows)
    y = np.concatenate([y for _, y in read.train.values()])
    return Owned({**read.train, POOLED: (_standardised(x, x).astype(np.float32), y)}, read.test)


def _standardised(x: npt.NDArray[Any], by: npt.NDArray[Any]) -> npt.NDArray[np.float64]:
    return np.asarray((x - by.mean(0, np.float64)) / (by.std(0, np.float64, ddof=1) + 1e-9))


@cache
def _inputs(*, is_pooled: bool) -> dict[str, Any]:
    task = edgetrain.get_task(str(TASKS / "heart_regression.py"))
    shown = choose_reporter(progress=True)
    files = replace(HEART, read=_with_pooled) if is_pooled else HEART
    data = fetch_and_read(files, Division(None, None, 0), shown.note, shown.counting)
    return {"task": task, "data": PublicSource(task, data)}


def trials_of(method: str) -> list[Trial]:
    """Return a method's run for each seed."""
    options = {**METHODS[method].options, "evaluation_clients": len(HOSPITALS)}
    inputs = partial(_inputs, is_pooled=method == POOLED)
    return [Trial(f"flamby/{method}-{seed}", {**options, "seed": seed, "initial_seed": seed}, inputs) for seed in SEEDS]


TRIALS: Final = tuple(trial for method in METHODS for trial in trials_of(method))


def percents_of(store: Store, method: str) -> list[float]:
    """Return the final accuracy of each finished seed."""
    return [100 * curves.figures["clients' accuracy"][-1] for curves in store.finished(trials_of(method))]


def table(store: Store) -> str:
    """Return each method's mean and deviation."""
    rows = []
    for name, method in METHODS.items():
        own = percents_of(store, name)
        distance = difference(mean(own), method.mean) if len(own) == len(SEEDS) else ""
        rows.append(
            [method.title, f"{method.mean:.1f}", f"{method.deviation:.1f}", *over_seeds(own, len(SEEDS)), distance]
        )
    return markdown(["accuracy, %", "published", DEVIATION, "Edgetrain", DEVIATION, "difference"], rows)
