"""Measure what a run gains by going back after a decline, and how much the choice flatters its figures.

    python -m benchmarks.accuracy.going_back FOLDER [--seeds 2] [--write]

Each model trains on a few rows, and every round answers for all other rows, whose score counts as the truth. Test sets
are drawn from these rows, and choose a round as in a run. FOLDER is that of `unseen_tables`.
"""

import argparse
import contextlib
import tempfile
from collections import defaultdict
from collections.abc import Iterator, Mapping
from functools import cache
from itertools import product
from pathlib import Path
from typing import Any, Final, NamedTuple
from unittest.mock import patch

import numpy as np
import pandas as pd

import edgetrain
from benchmarks.accuracy.unseen_tables import TABLES
from benchmarks.tables import Table, add_write_option, say
from edgetrain.common.array_types import Array
from edgetrain.contracts import TaskSpec, metric_of
from edgetrain.contracts.assessment import Assessment
from edgetrain.models.evaluation.assessments import name_first_metric
from edgetrain.models.evaluation.declines import Measured, find_decline
from edgetrain.models.runtime.metrics.assessing import assess_answers
from edgetrain.models.runtime.metrics.evaluation import infer_answers
from edgetrain.models.runtime.metrics.tallies import metrics_on

NAMES: Final = ("headInjury", "nassCDS", "lending_club", "deliveries", "hotel_rates")
TRAINING_ROWS: Final = 800
OTHER_ROWS: Final = 6000
CLIENTS: Final = 4
TEST_SIZES: Final = (200, 1000)
DRAWS: Final = 30
#: A model overfits if its true loss ends this much above its lowest.
OVERFIT: Final = 1.03
#: The wide network leaves out columns with more categories.
MAX_CATEGORIES: Final = 30


class Curve(NamedTuple):
    """A run's answers [rounds, rows, n] for the rows that it has not trained on."""

    spec: TaskSpec
    answers: Array
    labels: Array

    def select(self, rows: Array) -> "Curve":
        """Return the answers for some of the rows."""
        return Curve(self.spec, self.answers[:, rows], self.labels[rows])

    def measure(self) -> tuple[Array, Array]:
        """Return each round's score and loss."""
        if self.spec.kind == "regression":
            errors = self.answers[..., 0] - self.labels.ravel()
            return np.abs(errors).mean(1), np.square(errors).mean(1)
        of_labels = self.answers[:, np.arange(len(self.labels)), self.labels]
        losses = (np.logaddexp.reduce(self.answers, -1) - of_labels).mean(1)
        hits = (self.answers - np.log(self.spec.thresholds or 1)).argmax(-1) == self.labels
        if self.spec.score == "accuracy":
            return hits.mean(1), losses
        return np.mean([hits[:, self.labels == label].mean(1) for label in np.unique(self.labels)], 0), losses


def make_wide_network(frame: pd.DataFrame, label: str, seed: int) -> tuple[Any, Array, Array]:
    """Return a Keras model without any regularisation, and the table as its inputs and labels."""
    import keras

    inputs = frame.drop(columns=label)
    is_used = [inputs[name].dtype.kind in "if" or inputs[name].nunique() <= MAX_CATEGORIES for name in inputs]
    x = pd.get_dummies(inputs.loc[:, is_used]).astype(float)
    x = ((x - x.mean()) / x.std()).fillna(0).clip(-5, 5)
    y = frame[label]
    has_numbers = y.dtype.kind == "f"
    keras.utils.set_random_seed(seed)
    hidden = [keras.layers.Dense(units, "relu") for units in (128, 64)]
    model = keras.Sequential([keras.Input([x.shape[1]]), *hidden, keras.layers.Dense(1 if has_numbers else 2)])
    if has_numbers:
        model.compile(keras.optimizers.Adam(0.003), "mse", metrics=["mae"])
        return model, x.to_numpy(np.float32), ((y - y.mean()) / y.std()).to_numpy(np.float32)[:, None]
    loss = keras.losses.SparseCategoricalCrossentropy(from_logits=True)
    model.compile(keras.optimizers.Adam(0.003), loss, metrics=["accuracy"])
    return model, x.to_numpy(np.float32), pd.factorize(y)[0]


def train(frame: pd.DataFrame, label: str, model: str, seed: int) -> Curve:
    """Simulate a run on the first rows, and return each round's answers for the others."""
    parts = {f"c{client}": slice(client, TRAINING_ROWS, CLIENTS) for client in range(CLIENTS)}
    others = slice(TRAINING_ROWS, TRAINING_ROWS + OTHER_ROWS)
    given: dict[str, Any]
    if model == "wide":
        task, x, y = make_wide_network(frame, label, seed)
        given = {"data": {name: (x[rows], y[rows]) for name, rows in parts.items()}, "test": (x[others], y[others])}
        given["rounds"] = 50
    else:
        task = "table"
        given = {"data": {name: frame[rows] for name, rows in parts.items()}, "test": frame[others]}
        given |= {"label_column": label, "model": model}
    rounds = []

    def measure(program: Any, weights: Any, x: Array, y: Mapping[str, Array]) -> dict[str, float]:
        rounds.append(Curve(program.spec, infer_answers(program, weights, x), y[program.spec.y[0].name].copy()))
        return metrics_on(program, weights, x, y)

    with (
        tempfile.TemporaryDirectory() as folder,
        contextlib.chdir(folder),
        patch("edgetrain.server.rounds.evaluate_model.metrics_on", measure),
    ):
        result = edgetrain.simulate(task, seed=seed, baselines=False, processes=1, progress=False, **given)
    curve = rounds[0]._replace(answers=np.stack([one.answers for one in rounds]))
    np.testing.assert_allclose(curve.measure()[0], result.history[curve.spec.score], rtol=1e-3)
    return curve


def choose(test: Curve, truth: Array, losses: Array) -> Iterator[float]:
    """Yield the table's figures for one test set, given each round's true score and loss."""
    score = test.spec.score
    values, test_losses = test.measure()
    metrics = [{"loss": loss, score: value} for value, loss in zip(values.tolist(), test_losses.tolist(), strict=True)]

    @cache
    def assess(index: int) -> Assessment:
        return assess_answers(test.spec, metrics[index], test.labels, test.answers[index])

    decline = find_decline(dict(enumerate(map(Measured, metrics), 1)), score, lambda: assess(-1))
    kept = -1 if decline is None else decline.round - 1
    worsening = metric_of(score).worsening
    yield decline is not None
    yield -worsening(truth[kept], truth[-1])
    yield 1 - losses[kept] / losses[-1]
    yield worsening(truth[kept], values[kept]) - worsening(truth[-1], values[-1])
    for index in (kept, -1):
        low, high = assess(index).intervals[name_first_metric(assess(index))]
        yield low <= truth[index] <= high


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--seeds", type=int, default=2)
    add_write_option(parser, "benchmarks/README.md")
    arguments = parser.parse_args()
    found = defaultdict(list)
    for name, seed, is_null in product(NAMES, range(arguments.seeds), (False, True)):
        say(f"measuring {name}")
        source = TABLES[name]
        rng = np.random.default_rng(seed)
        frame = pd.read_csv(arguments.folder / name / f"{name}.csv").drop(columns=[*source.dropped])
        frame = frame.sample(frac=1, random_state=seed, ignore_index=True)
        labels = frame[source.label].astype(str if source.has_classes else float)
        frame[source.label] = rng.permutation(labels) if is_null else labels
        for model in ("trees", "network", "wide"):
            curve = train(frame, source.label, model, seed)
            truth, losses = curve.measure()
            case = "overfits" if losses[-1] > OVERFIT * losses.min() else "does not overfit"
            for size, _ in product(TEST_SIZES, range(DRAWS)):
                test = curve.select(rng.integers(len(curve.labels), size=size))
                found["shuffled labels" if is_null else case, size].append([*choose(test, truth, losses)])
    head = ("goes back", "better score", "lower loss", "flattered by", "coverage", "that of the last round")
    table = Table("going-back", "model", "runs", "test examples", *head)
    for (case, size), figures in sorted(found.items()):
        means = (f"{100 * mean:.1f}" for mean in np.mean(figures, 0))
        table.add_row(case, str(len(figures) // DRAWS), f"{size:,}", *means)
    table.show(arguments.write)


if __name__ == "__main__":
    main()
