"""Compare boosted trees from sums with scikit-learn's HistGradientBoosting on the pooled rows:
scores, sizes, time and memory.

    python -m benchmarks.accuracy.boosted_trees FOLDER [--parts clients tables speed] [--splits 3] [--write]

Tables are read and divided as by an import, and the learner's two sides are called directly.
benchmarks/README.md names FOLDER's files.
"""

import argparse
import contextlib
import tempfile
import time
import tracemalloc
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Final

import numpy as np
from sklearn.ensemble import HistGradientBoostingClassifier, HistGradientBoostingRegressor
from sklearn.metrics import accuracy_score, balanced_accuracy_score, r2_score
from threadpoolctl import threadpool_limits

import edgetrain
from benchmarks.accuracy.public_tables import REAL_CLIENTS, TABLES, PublicTable
from benchmarks.tables import Table, add_write_option
from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.contracts import ClientSettings, TaskSpec, TensorSpec
from edgetrain.datasets.from_options import choose_hold_out, open_named_tables
from edgetrain.datasets.tables.rows import TableSource
from edgetrain.federated.learners.base import Batch, Model, Step
from edgetrain.federated.learners.trees.features import encode_features
from edgetrain.federated.learners.trees.learner import TreesLearner
from edgetrain.importing.tasks.proposals import open_or_generate_task
from edgetrain.models.runtime.native.trees import NativeKernels
from edgetrain.tasks.compiler.specs import task_spec

#: The tables that are shown round by round.
SHOWN_TABLES: Final = ("houses", "voices", "wisdm")
SHOWN_ROUNDS: Final = (2, 5, 10, 60)
MISSING: Final = 0.3
COLUMNS: Final = 20


@dataclass(frozen=True)
class Split:
    """A table's learner, its clients' training rows, and its test rows."""

    learner: TreesLearner
    clients: Sequence[Batch]
    test: Batch

    def score(self, model: Model) -> float:
        """Return a forest's score on the test rows."""
        answers = self.learner.infer(model, self.test.x)
        return self._score(answers if self.learner.objective.has_numbers else answers.argmax(1))

    def score_reference(self, seed: int) -> float:
        """Return the score of HistGradientBoosting with its defaults, and the same gaps,
        categories and class weights.
        """
        features = self.learner.features
        pooled = pool(self.clients)
        kind = HistGradientBoostingRegressor if self.learner.objective.has_numbers else HistGradientBoostingClassifier
        reference = kind(random_state=seed, categorical_features=[one.categories > 0 for one in features])
        reference.fit(encode_features(features, pooled.x), pooled.y.ravel(), pooled.weights)
        return self._score(reference.predict(encode_features(features, self.test.x)))

    def _score(self, answers: Array) -> float:
        accuracy = accuracy_score if self.test.weights is None else balanced_accuracy_score
        return float((r2_score if self.learner.objective.has_numbers else accuracy)(self.test.y, answers))


def make_learner(spec: TaskSpec) -> TreesLearner:
    """Return trees with the settings of a generated task."""
    learner = TreesLearner(spec, {"version": 3})
    learner.kernels = NativeKernels
    return learner


def pool(batches: Sequence[Batch]) -> Batch:
    """Return all rows as one batch."""
    weights = [one.weights for one in batches if one.weights is not None]
    x = np.concatenate([one.x for one in batches])
    y = np.concatenate([one.y for one in batches])
    return Batch(x, y, np.concatenate(weights) if weights else None)


def read_split(folder: Path, table: PublicTable, seed: int) -> Split:
    """Read a table with the columns of its generated network, so that the rows are those of `public_tables`."""
    options = edgetrain.DataOptions(csv=(folder / table.path).absolute(), **table.options)
    with (
        tempfile.TemporaryDirectory() as scratch,
        contextlib.chdir(scratch),
        open_or_generate_task("public", options, seed=seed, model="network") as task,
    ):
        spec = task_spec(task, "trees", ())
        clients = list[Batch]()
        tests = list[Batch]()
        for part in TableSource(task, open_named_tables(options), choose_hold_out(options, seed)):
            weights = None if spec.class_weight is None else np.array(spec.class_weight, np.float32)[part.y.astype(int)]
            (tests if part.held_out else clients).append(Batch(part.x[:], part.y.astype(np.float32), weights))
    return Split(make_learner(spec), clients, pool(tests))


def train(
    learner: TreesLearner, clients: Sequence[Batch], seed: int, *, missing: float = 0, keeps_cache: bool = True
) -> Iterator[Model]:
    """Yield the model after each round, from each of which another share of the clients is `missing`."""
    model = learner.make_initial_model()
    random = np.random.default_rng(seed)
    for step in (Step(number + 1, seed) for number in range(learner.rounds)):
        present = clients
        total = np.zeros(learner.sums, np.int64)
        if missing:
            present = [pool([clients[at] for at in random.permutation(len(clients))[round(missing * len(clients)) :]])]
        for batch in present:
            total += learner.compute_sums(model, batch if keeps_cache else replace(batch, cache={}), step).sums
        model = learner.compute_next_model(model, total, step)
        yield model


def compare_clients(folder: Path, splits: int, leads: list[float]) -> Table:
    """Measure the tables with real clients, and add their leads in points to `leads`."""
    rounds = (f"{number} rounds" for number in SHOWN_ROUNDS)
    shown = Table(
        "trees-clients", "table", *rounds, "lead over scikit-learn", "30 % missing", "bytes as pooled", "update"
    )
    for name in SHOWN_TABLES:
        table = REAL_CLIENTS[name]
        rows = list[list[float]]()
        is_same = False
        for seed in range(splits):
            split = read_split(folder, table, seed)
            models = [*train(split.learner, [pool(split.clients)], seed)]
            *_, partial = train(split.learner, split.clients, seed, missing=MISSING)
            rows.append(
                [
                    *(split.score(models[at - 1]) for at in SHOWN_ROUNDS),
                    split.score_reference(seed),
                    split.score(partial),
                ]
            )
            if seed == 0:
                *_, divided = train(split.learner, split.clients, seed)
                is_same = all(one.tobytes() == models[-1][key].tobytes() for key, one in divided.items())
        *own, reference, missing = np.mean(rows, axis=0)
        leads.append(100 * (own[-1] - reference))
        changes = (f"{leads[-1]:+.1f}", f"{100 * (missing - own[-1]):+.1f}")
        size = f"≤ {8e-6 * split.learner.sums:.2f} MB"
        shown.add_row(name, *(f"{score:.3f}" for score in own), *changes, "yes" if is_same else "NO", size)
    return shown


def compare_tables(folder: Path, splits: int, leads: list[float]) -> Table:
    """Measure the other public tables, and add their leads to `leads`."""
    shown = Table("trees-tables", "table", "Edgetrain", "scikit-learn", "lead")
    for name, table in (TABLES | REAL_CLIENTS).items():
        if name in SHOWN_TABLES:
            continue
        rows = []
        for seed in range(splits):
            split = read_split(folder, table, seed)
            *_, model = train(split.learner, [pool(split.clients)], seed)
            rows.append([split.score(model), split.score_reference(seed)])
        own, reference = np.mean(rows, axis=0)
        leads.append(100 * (own - reference))
        shown.add_row(name, f"{own:.3f}", f"{reference:.3f}", f"{leads[-1]:+.1f}")
    return shown


def measure_speed(rows: int) -> list[str]:
    """Return the cells for a generated table with two classes: processor times of both sides,
    and a client's memory besides its rows.
    """
    random = np.random.default_rng(0)
    x = random.standard_normal((rows, COLUMNS), np.float32)
    y = (np.sin(2 * x[:, :10]).sum(1) + x[:, 10] * x[:, 11] + random.normal(size=rows) > 0).astype(np.float32)
    fields: dict[str, Any] = {"x": TensorSpec(name="x", shape=(COLUMNS,)), "y": (TensorSpec(name="y", shape=()),)}
    fields |= {
        "labels": ("no", "yes"),
        "loss": "softmax_cross_entropy",
        "client": ClientSettings(epochs=1, batch_size=1, learning_rate=1),
    }
    learner = make_learner(TaskSpec(task="speed", title="Speed", model="trees", program_batch=1, weights=(), **fields))
    size = limits.LEARNER_BATCH_BYTES // x[0].nbytes
    seconds = []
    batches = [Batch(x[begin : begin + size], y[begin : begin + size]) for begin in range(0, rows, size)]
    for keeps_cache in (True, False):
        began = time.process_time()
        *_, model = train(learner, batches, 0, keeps_cache=keeps_cache)
        seconds.append(time.process_time() - began)
    forest = learner.read_forest(model)
    began = time.process_time()
    trees = int((forest.left[forest.roots] != forest.roots).sum())
    HistGradientBoostingClassifier(max_iter=trees, early_stopping=False).fit(x, y)
    reference = time.process_time() - began
    tracemalloc.start()
    for batch in batches:
        batch.cache.clear()
        learner.compute_sums(model, batch, Step(learner.rounds + 1, 0))
    peak = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()
    return [
        f"{rows:,}",
        f"{reference:.1f} s",
        *(f"{one:.1f} s, {one / reference:.1f} times" for one in seconds),
        f"{peak / 1e6:.0f} MB",
    ]


def main() -> None:
    """Print the tables."""
    parser = argparse.ArgumentParser(description=__doc__)
    parts = ("clients", "tables", "speed")
    parser.add_argument("folder", type=Path)
    parser.add_argument("--parts", nargs="+", choices=parts, default=parts)
    parser.add_argument("--splits", type=int, default=3)
    parser.add_argument("--rows", type=int, nargs="+", default=[250_000, 1_000_000])
    add_write_option(parser, "benchmarks/README.md")
    arguments = parser.parse_args()
    leads = list[float]()
    threadpool_limits(1)
    if "clients" in arguments.parts:
        compare_clients(arguments.folder, arguments.splits, leads).show(arguments.write)
    if "tables" in arguments.parts:
        compare_tables(arguments.folder, arguments.splits, leads).show(None)
    if leads:
        print(
            f"Lead on {len(leads)} tables: mean {np.mean(leads):+.1f}, median {np.median(leads):+.1f}, "
            f"least {min(leads):+.1f}\n"
        )
    if "speed" in arguments.parts:
        shown = Table(
            "trees-speed", "rows", "scikit-learn", "clients keep their scores", "clients keep nothing", "memory"
        )
        for rows in arguments.rows:
            shown.add_row(*measure_speed(rows))
        shown.show(arguments.write)


if __name__ == "__main__":
    main()
