"""Measure accuracy against the epsilon per example on real tables, and compare it with Opacus on the same work.

    python -m benchmarks.privacy.example_privacy FOLDER [--data heart]

benchmarks/README.md names the files that FOLDER has to contain. Learning rates are chosen on validation rows;
the table has the test rows.
"""

import argparse
import json
import subprocess
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import numpy as np
import pandas as pd

import edgetrain
from benchmarks import peers
from benchmarks.privacy.private_tables import TABLES

#: Inputs and labels.
Rows = tuple[Any, Any]
CLIP_NORM = 1.0
SAMPLING_RATE = 0.1
STEPS = 10
DELTA = 1e-5
HOSPITALS: Final = ("cleveland", "hungarian", "switzerland", "va")
#: The first ten columns with round bounds; most hospitals lack the other three. Then the label.
HEART: Final = {
    "age": (25, 80),
    "sex": (0, 1),
    "pain": (1, 4),
    "pressure": (80, 200),
    "cholesterol": (100, 400),
    "sugar": (0, 1),
    "ecg": (0, 2),
    "pulse": (60, 200),
    "angina": (0, 1),
    "depression": (-2, 4),
}
HEART_LABEL: Final = 13


@dataclass(frozen=True)
class Data:
    """The clients' training rows, and the rows for choosing settings and for the figures."""

    clients: list[Rows]
    validation: Rows
    test: Rows


@dataclass(frozen=True)
class Work:
    """A data set with its model and its run.
    Each learning rate is tried `tries` times, and the best one is measured `repeats` times.
    """

    read: Callable[[Path], Data]
    hidden: tuple[int, ...]
    rounds: int
    epsilons: tuple[float, ...]
    rates: tuple[float, ...]
    tries: int
    repeats: int


def scaled(table: pd.DataFrame, bounds: dict[str, Any]) -> Any:
    """Return these columns from -1 to 1, by their bounds. A gap is 0."""
    low, high = np.array([*bounds.values()]).T
    return np.nan_to_num((2 * (table[[*bounds]].to_numpy(float) - low) / (high - low) - 1).clip(-1, 1))


def rows_of(x: Any, y: Any, chosen: Any) -> Rows:
    """Return the chosen rows in the types that both sides train on."""
    return np.asarray(x, np.float32)[chosen], np.asarray(y, np.int64)[chosen]


def joined(parts: Sequence[Rows]) -> Rows:
    """Return all parts as one."""
    return np.concatenate([x for x, _ in parts]), np.concatenate([y for _, y in parts])


def heart(folder: Path) -> Data:
    """Return the four hospitals. Of each, a fifth of the patients are for validation, and a fifth for the test."""
    rng = np.random.default_rng(0)
    parts = []
    for hospital in HOSPITALS:
        table = pd.read_csv(folder / "heart" / f"processed.{hospital}.data", header=None, na_values="?")
        table = table.rename(columns=dict(enumerate(HEART))).replace({"cholesterol": {0: np.nan}})
        fifth = len(table) // 5
        thirds = np.split(rng.permutation(len(table)), [fifth, 2 * fifth])
        parts.append([rows_of(scaled(table, HEART), table[HEART_LABEL] > 0, chosen) for chosen in thirds])
    validation, test, clients = zip(*parts, strict=True)
    return Data(list(clients), joined(validation), joined(test))


def adult(folder: Path) -> Data:
    """Return the census as 20 random clients.

    A fifth of its training file is for validation, and its test file for the test.
    """
    about = TABLES["Adult, accuracy"]

    def encoded(name: str) -> Rows:
        table = pd.read_csv(folder / "adult" / name, **about.reading)
        words = [table[column] == word for column in ("family", "sex") for word in about.categories[column]]
        return np.column_stack([scaled(table, about.bounds), *words]), table[about.label].str.startswith(">")

    x, y = encoded("adult-train.csv")
    validation, train = np.split(np.random.default_rng(0).permutation(len(x)), [len(x) // 5])
    clients = [rows_of(x, y, chosen) for chosen in np.array_split(train, 20)]
    return Data(clients, rows_of(x, y, validation), rows_of(*encoded("adult-test.csv"), slice(None)))


WORKS: Final = {
    "heart": Work(heart, hidden=(), rounds=5, epsilons=(0.5, 1, 8), rates=(0.1, 0.3, 1.0), tries=4, repeats=10),
    "adult": Work(adult, hidden=(32,), rounds=5, epsilons=(0.5, 3), rates=(0.3, 1.0, 3.0), tries=1, repeats=3),
}


def model_of(work: Work, data: Data) -> Any:
    """Return dense layers with ReLU between them, always with the same first weights."""
    import keras

    keras.utils.set_random_seed(0)
    hidden = [keras.layers.Dense(width, activation="relu") for width in work.hidden]
    return keras.Sequential([keras.Input(data.test[0].shape[1:]), *hidden, keras.layers.Dense(2)])


def accuracy_of(weights: Sequence[Any], rows: Rows) -> float:
    """Return the accuracy of such layers. Both sides' models are scored by this function."""
    values, labels = rows
    for kernel, bias in zip(weights[::2], weights[1::2], strict=True):
        logits = values @ np.array(kernel) + np.array(bias)
        values = np.maximum(logits, 0)
    return float(np.mean(logits.argmax(1) == labels))


def simulated(work: Work, data: Data, model: Any, epsilon: float | None, rate: float, seed: int) -> edgetrain.Result:
    """Run the federation. Without an epsilon, batches have the size that private ones have on average."""
    options: Any = {"example_epsilon": epsilon, "example_clip_norm": CLIP_NORM, "sampling_rate": SAMPLING_RATE}
    if epsilon is None:
        options = {"batch_size": round(SAMPLING_RATE * np.mean([len(x) for x, _ in data.clients]))}
    return edgetrain.simulate(
        model,
        data=data.clients,
        test=data.validation,
        rounds=work.rounds,
        clients_per_round=len(data.clients),
        strategy="fedavg",
        optimizer="sgd",
        learning_rate=rate,
        steps=STEPS,
        seed=seed,
        processes=1,
        progress=False,
        **options,
    )


def best_rate(work: Work, data: Data, model: Any, epsilon: float | None) -> float:
    """Return the learning rate with the highest accuracy on the validation rows."""

    def validated(rate: float) -> float:
        results = (simulated(work, data, model, epsilon, rate, seed) for seed in range(work.tries))
        return float(np.mean([result.history["accuracy"][-1] for result in results]))

    return max(work.rates, key=validated)


def by_opacus(work: Work, data: Data, model: Any, rates: dict[float, float]) -> list[dict[str, Any]]:
    """Return Opacus's noise multiplier, models and seconds for each epsilon, with its learning rate."""
    asked = {
        "clients": [(x.tolist(), y.tolist()) for x, y in data.clients],
        "weights": [array.tolist() for array in model.get_weights()],
        "runs": list(rates.items()),
        "rounds": work.rounds,
        "repeats": work.repeats,
        "steps": STEPS,
        "clip_norm": CLIP_NORM,
        "sampling_rate": SAMPLING_RATE,
        "delta": DELTA,
    }
    command = [str(peers.python_of("opacus")), "-m", "benchmarks.privacy.example_privacy_opacus"]
    done = subprocess.run(
        command, input=json.dumps(asked), stdout=subprocess.PIPE, text=True, check=True, cwd=peers.ROOT
    )
    results: list[dict[str, Any]] = json.loads(done.stdout)
    return results


def scores_of(models: Sequence[Sequence[Any]], data: Data) -> tuple[str, str]:
    """Return the mean and the standard deviation of the models' accuracies on the test rows."""
    scores = [100 * accuracy_of(weights, data.test) for weights in models]
    return f"{np.mean(scores):.1f} %", f"{np.std(scores, ddof=1):.1f}"


def measure(name: str, folder: Path) -> None:
    """Print the rows of one data set."""
    work = WORKS[name]
    data = work.read(folder)
    model = model_of(work, data)
    rates = {epsilon: best_rate(work, data, model, epsilon) for epsilon in work.epsilons}
    others = dict(zip(work.epsilons, by_opacus(work, data, model, rates), strict=True))
    for epsilon, rate in (*rates.items(), (None, best_rate(work, data, model, None))):
        began = time.process_time()
        results = [simulated(work, data, model, epsilon, rate, seed) for seed in range(work.repeats)]
        seconds = (time.process_time() - began) / work.repeats
        privacy = results[0].run.client.example_privacy
        own = scores_of([[*result.weights.values()] for result in results], data)
        cells = ["none", *own, "", "", f"{rate:g}", "", "", f"{seconds:.1f}", ""]
        if epsilon is not None and privacy is not None:
            other = others[epsilon]
            noise = f"{privacy.noise_multiplier:.3f}", f"{other['noise']:.3f}"
            times = f"{seconds:.1f}", f"{other['seconds']:.1f}"
            cells = [f"{epsilon:g}", *own, *scores_of(other["models"], data), f"{rate:g}", *noise, *times]
        print(f"| {name} | {' | '.join(cells)} |", flush=True)
    share = float(np.mean(data.test[1]))
    print(f"| {name} | the commoner class | {100 * max(share, 1 - share):.1f} % | | | | | | | | |", flush=True)


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--data", choices=WORKS, action="append")
    arguments = parser.parse_args()
    print(
        "| data | epsilon | Edgetrain | SD | Opacus | SD | learning rate | noise | Opacus's noise | seconds | "
        "Opacus's seconds |"
    )
    print("| --- |" + " ---: |" * 10)
    for name in arguments.data or WORKS:
        measure(name, arguments.folder)


if __name__ == "__main__":
    main()
