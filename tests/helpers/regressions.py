"""Fit regressions by calling the learner's two sides, and compare them with those of statsmodels.

`regression_results.tsv` has the results of statsmodels 0.15 on the pooled rows of `make_patients`. Its Cox model has no
weights and treats ties in robust errors otherwise, so those two come from numerical derivatives of Efron's likelihood.
"""

import csv
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import pandas as pd

from edgetrain import Regression
from edgetrain.contracts import TaskSpec
from edgetrain.federated.learners.base import Batch, Model, Step
from edgetrain.federated.learners.registry import add_learner
from edgetrain.federated.learners.regression.fit import Fit, State
from edgetrain.federated.learners.regression.learner import RegressionLearner
from edgetrain.federated.learners.trees.arithmetic import draw_uniform
from edgetrain.inputs.tables.columns import Category, Columns, Number
from tests.helpers.boosting import make_spec

PATIENTS = Columns(
    Number("age", 60, 12, gaps=True), Number("dose", 1, 1, gaps=True), Category("ward", [*"abc"], gaps=True)
)
#: The kind of task, its number of labels, and the learner's settings.
FAMILIES: dict[str, tuple[str, int, dict[str, Any]]] = {
    "least_squares": ("regression", 1, {}),
    "logistic": ("classification", 2, {}),
    "classes": ("classification", 3, {}),
    "poisson": ("regression", 1, {"counts": True}),
    "cox": ("survival", 1, {}),
}
VISITS: dict[str, Any] = {"label_column": "outcome"}
with Path(__file__).with_name("regression_results.tsv").open() as file:
    EXPECTED = {(family, rows, figure): values for family, rows, figure, values in csv.reader(file, delimiter="\t")}


def read_expected(family: str, rows: str = "plain") -> np.ndarray:
    """Return the estimates and the standard errors for `plain` rows, or with their `sources` or `weights`."""
    return np.array([EXPECTED[family, rows, figure].split() for figure in ("estimates", "errors")], float)


class Rows(NamedTuple):
    """Rows for `PATIENTS`. Each `source` has three of them, and belongs to one `client`."""

    x: np.ndarray
    y: np.ndarray
    weights: np.ndarray
    source: np.ndarray
    client: np.ndarray

    def divide(self, *, has_weights: bool = False, has_sources: bool = False) -> list[Batch]:
        return [
            Batch(
                self.x[own].astype(np.float32),
                self.y[own].astype(np.float32),
                self.weights[own].astype(np.float32) if has_weights else None,
                sources=self.source[own] if has_sources else None,
            )
            for own in (self.client == client for client in np.unique(self.client))
        ]


def make_patients(family: str, rows: int = 900) -> Rows:
    """Return rows with the same values on every machine. Survival times have many ties."""
    age, dose, ward, chance, censoring, weights = draw_uniform(Step(0, 0), "patients", 6, rows)
    source = np.arange(rows) % (rows // 3)
    age, dose, ward = np.floor(40 + 40 * age), np.floor(32 * dose * dose) / 8, np.floor(3 * ward)
    none = np.zeros(rows)
    x = np.column_stack([age, none, dose, none, ward[:, None] == np.arange(4)])
    # The rows of a source have something in common that no column shows.
    level = (age - 40) / 40 - dose / 4 + (ward == 1) / 2 + source % 7 / 5 + 2 * chance
    time = np.floor(40 / (1.5 + level))
    y = {
        "least_squares": np.floor(64 * level) / 64,
        "logistic": level > 2.2,
        "classes": (level > 1.5) * 1 + (level > 2.4),
        "poisson": np.floor(np.maximum(level, 0) ** 2),
        "cox": np.where(censoring < 0.3, -time, time),
    }[family]
    return Rows(x, y * 1.0, np.ceil(weights * 4) / 2, source, source % 3)


def make_visits(family: str) -> dict[str, pd.DataFrame]:
    """Return the rows of `make_patients` as each client's table, with a `patient_id`."""
    rows = make_patients(family)
    columns = {"age": rows.x[:, 0], "dose": rows.x[:, 2], "ward": np.array([*"abc"])[rows.x[:, 4:].argmax(1)]}
    table = pd.DataFrame({"patient_id": rows.source, **columns, "outcome": rows.y})
    return {f"c{client}": own for client, own in table.groupby(rows.client)}


def read_results(result: Any) -> np.ndarray:
    """Return the estimates and the standard errors of a run's result."""
    return result.coefficients.to_frame()[["estimate", "std_error"]].to_numpy().T


def make_regression_spec(family: str, columns: Columns | int = PATIENTS, **settings: Any) -> TaskSpec:
    kind, labels, own = FAMILIES[family]
    return add_learner(make_spec(columns, kind, labels), Regression(**own | settings))


class Fitted(NamedTuple):
    learner: RegressionLearner
    model: Model
    fit: Fit

    def get_states(self, score: int = -1) -> dict[str, str]:
        """Return the name of each term's state, except for terms without rows."""
        states = zip(self.learner.design.terms, self.fit.state[:, score], strict=True)
        return {term.name: State(state).name for term, state in states if state != State.ABSENT}

    def get_results(self) -> np.ndarray:
        """Return the estimates and the standard errors, class by class."""
        is_estimated = (self.fit.state == State.ESTIMATED).T
        return np.array([self.fit.estimate.T[is_estimated], self.fit.error.T[is_estimated]])


def fit_regression(spec: TaskSpec, clients: Sequence[Batch] | Callable[[int], Sequence[Batch]]) -> Fitted:
    """Run rounds until the learner has finished. `clients` may be a function of the round's number."""
    assert spec.learner is not None
    learner = RegressionLearner(spec, spec.learner.settings)
    model: Model = learner.make_initial_model()
    for step in (Step(number + 1, 3) for number in range(learner.rounds)):
        present = clients(step.round) if callable(clients) else clients
        total = np.sum([learner.compute_sums(model, batch, step).sums for batch in present], axis=0)
        model = learner.compute_next_model(model, total, step)
        if learner.has_finished(model, step):
            break
    return Fitted(learner, model, learner.read_fit(model))
