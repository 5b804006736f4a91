"""Compare `Linear` with scikit-learn's logistic regression on the same features:
accuracy, calibration error and log loss.

The folders are those of benchmarks.accuracy.image_classes and benchmarks.accuracy.public_tables.
The learner's two sides are called directly.
"""

import argparse
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import numpy as np
from sklearn.linear_model import LogisticRegressionCV
from sklearn.metrics import log_loss
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import StandardScaler
from sklearn.utils.extmath import softmax

from benchmarks.accuracy.boosted_trees import pool, read_split
from benchmarks.accuracy.image_classes import compute_features
from benchmarks.accuracy.public_tables import REAL_CLIENTS, TABLES
from benchmarks.tables import add_write_option, markdown, show
from edgetrain.common.array_types import Array
from edgetrain.contracts import ClientSettings, TaskSpec, TensorSpec
from edgetrain.federated.learners.base import Batch, Step
from edgetrain.federated.learners.linear.refining import make_linear_learner

#: No rule was chosen on the last two.
MEASURED_TABLES: Final = ("wisdm", "pendigits", "magic")
BINS: Final = 10


def read_sets(images: list[Path], tables: Path | None, table_names: list[str]) -> Iterator[tuple[str, Batch, Batch]]:
    """Yield each set's name, training examples and test examples."""
    for folder in images:
        x, names, tested = compute_features(folder)
        y = np.unique(names, return_inverse=True)[1].astype(np.float32)
        for step in (1, 8):
            yield folder.name, Batch(x[~tested][::step], y[~tested][::step]), Batch(x[tested], y[tested])
    if tables is not None:
        for name in table_names:
            split = read_split(tables, (TABLES | REAL_CLIENTS)[name], 0)
            yield name, pool(split.clients), split.test


def compute_logits(train: Batch, x: Array, *, refine: bool) -> Array:
    """Solve a layer, and return its outputs for `x`."""
    features = x.shape[1]
    classes = int(train.y.max()) + 1
    spec = TaskSpec(
        task="layer",
        title="Layer",
        model="model",
        program_batch=1,
        x=TensorSpec(name="x", shape=(features,)),
        y=(TensorSpec(name="y", shape=()),),
        weights=(TensorSpec(name="kernel", shape=(features, classes)), TensorSpec(name="bias", shape=(classes,))),
        labels=tuple(map(str, range(classes))),
        loss="softmax_cross_entropy",
        client=ClientSettings(),
    )
    learner = make_linear_learner(spec, {"refine": refine})
    layer: dict[str, Array] = {}
    for step in (Step(number + 1, 0) for number in range(learner.rounds)):
        layer = learner.compute_next_model(layer, learner.compute_sums(layer, train, step).sums, step)
        if learner.has_finished(layer, step):
            break
    return np.asarray(x @ layer["kernel"] + layer["bias"], np.float64)


def score(probabilities: Array, y: Array) -> tuple[str, str, str]:
    """Return the accuracy, the expected calibration error of the likeliest class, and the log loss."""
    confidence = probabilities.max(1)
    is_right = probabilities.argmax(1) == y
    error = np.abs(np.bincount(np.ceil(confidence * BINS).astype(int), confidence - is_right)).sum() / len(y)
    return f"{100 * is_right.mean():.1f}", f"{100 * error:.1f}", f"{log_loss(y, probabilities):.2f}"


def main() -> None:
    parser = argparse.ArgumentParser("python -m benchmarks.accuracy.linear_layer", description=__doc__)
    parser.add_argument("--images", type=Path, nargs="+", default=[], metavar="FOLDER")
    parser.add_argument("--tables", type=Path, metavar="FOLDER")
    parser.add_argument("--names", nargs="+", choices=MEASURED_TABLES, default=MEASURED_TABLES, help="of the tables")
    parser.add_argument("--refine", action="store_true", help="measure Linear(refine=True), and not one round")
    add_write_option(parser, "benchmarks/README.md")
    options = parser.parse_args()
    rows = []
    if options.refine and options.write:
        parser.error("--write is for the table of one round: leave out --refine")
    if not (options.images or options.tables):
        parser.error("expected --images or --tables")
    for name, train, test in read_sets(options.images, options.tables, options.names):
        search = LogisticRegressionCV(Cs=np.logspace(-3, 2, 6), scoring="neg_log_loss", max_iter=1000)
        reference = make_pipeline(StandardScaler(), search).fit(train.x, train.y).predict_proba(test.x)
        logits = compute_logits(train, test.x, refine=options.refine)
        pairs = zip(score(softmax(logits), test.y), score(reference, test.y), strict=True)
        rows.append([f"`{name}`", *(f"{size:,}" for size in train.x.shape), *(cell for pair in pairs for cell in pair)])
    head = ["data", "examples", "features"]
    for figure in ("accuracy, %", "calibration error, %", "log loss"):
        head += [figure, f"peer's {figure}"]
    show(markdown(head, rows), "linear layer", options.write)


if __name__ == "__main__":
    main()
