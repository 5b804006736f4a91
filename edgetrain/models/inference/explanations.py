"""Explain the answers of trees and regressions: each column's contribution, measured from a reference row.

`Explainer` chooses the reference and the scale, and `federated/learners/trees/shapley.py` computes the values. The
reference is made only of what a version publishes, so it is no person's row, and every stored model has one.
"""

import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import compress
from typing import Any, Final, Literal

import numpy as np

from edgetrain import keys
from edgetrain.common.array_types import Array, Float64
from edgetrain.common.text.option_words import as_flag, option
from edgetrain.contracts import DetectorSpec, TaskSpec
from edgetrain.contracts.columns import column_entries
from edgetrain.errors import UsageError
from edgetrain.federated.learners.base import Model
from edgetrain.federated.learners.registry import create_learner
from edgetrain.federated.learners.regression.fit import State
from edgetrain.federated.learners.regression.learner import RegressionLearner
from edgetrain.federated.learners.trees.objective import Objective
from edgetrain.federated.learners.trees.serving import ForestLearner
from edgetrain.federated.learners.trees.shapley import ShapleyValues
from edgetrain.federated.weights import decode
from edgetrain.inputs.encoders import EncodedInputs, InputEncoder

Scale = Literal["log_odds", "logit", "value", "log_rate", "log_hazard_ratio"]
#: How far a flag's variance may be from p (1 - p), as a share. A task's means and deviations are rounded.
FLAG_TOLERANCE: Final = 0.05


@dataclass(frozen=True, eq=False)
class Explanation:
    """Each column's contribution to each answer: its Shapley value, measured from the `reference` row.

    Attributes:
        columns: The model's columns.
        labels: What is explained: the second of two classes, or else each class, label or number.
        scale: The unit of all figures. `log_odds` is for two classes, and for several labels. With more classes, a
            `logit` is the logarithm of a class's probability, minus its mean over the classes. `value` is the label's
            own unit, `log_rate` is for Poisson's regression, and `log_hazard_ratio` for Cox's.
        reference: The row with which each row is compared, by column.
        base: The model's answer for the reference, [labels], before any clipping.
        contributions: [rows, columns, labels].
        clipping: If the task is `non_negative`: what was added to raise a negative answer to 0, [rows, labels].
    """

    columns: tuple[str, ...]
    labels: tuple[str, ...]
    scale: Scale
    reference: dict[str, str | float | None]
    base: Float64
    contributions: Float64 = field(repr=False)
    clipping: Float64 | None = field(default=None, repr=False)

    @property
    def totals(self) -> Float64:
        """The answers on the `scale`, [rows, labels]: the sum of the base, the contributions and the clipping."""
        totals = self.base + self.contributions.sum(1)
        return totals if self.clipping is None else totals + self.clipping


class Explainer:
    """Explains the answers of one version."""

    def __init__(
        self, spec: TaskSpec | DetectorSpec | None, encoder: InputEncoder, read_file: Callable[[str], bytes]
    ) -> None:
        """Prepare the version that `spec` describes. `read_file` returns one of its files by name.

        Raises:
            UsageError: it has neither trees nor a regression.
            DataInvalid: its weights do not fit.
        """
        interface = encoder.interface
        learner = create_learner(spec) if isinstance(spec, TaskSpec) and spec.is_standalone else None
        if not isinstance(spec, TaskSpec) or not isinstance(learner, ForestLearner):
            raise UsageError(
                f"{option('explain')} is for trees and regressions, "
                f"and task {interface.task} has another kind of model: leave it out, or train a new task on a table "
                f"with `{option('model', 'trees')}` or `{option('model', 'regression')}`"
            )
        self._encode = learner.encode_as_exported
        model = decode(read_file(keys.WEIGHTS_FILE))
        self._reference, x = _make_reference(spec, encoder, learner, model)
        places = {name: place for place, name in enumerate(self._reference)}
        column_of = np.array([places[feature.column] for feature in learner.features])
        self._shapley = ShapleyValues(learner.read_forest(model), column_of, len(places), self._encode(x))
        objective = learner.objective
        labels = interface.labels or tuple(map(str, range(objective.outputs)))
        self._labels = labels[1:] if objective.is_binary else labels
        self._scale = _find_scale(spec, objective)
        self._is_clipped = spec.non_negative and self._scale == "value"

    def explain(self, examples: EncodedInputs) -> Explanation:
        """Return the explanation of a batch from the encoder."""
        base = self._shapley.base
        contributions = self._shapley.compute(self._encode(np.asarray(examples.x)))
        if self._scale == "logit":
            # Adding one number to all logits changes no probability. Without centring, nothing would contribute to the
            # class that a regression holds at 0.
            base = base - base.mean()
            contributions -= contributions.mean(2, keepdims=True)
        found = Explanation((*self._reference,), self._labels, self._scale, self._reference, base, contributions)
        return replace(found, clipping=np.maximum(-found.totals, 0) + 0.0) if self._is_clipped else found


def join_explanations(batches: Sequence[Explanation]) -> Explanation:
    """Return the explanations of an input's batches as one."""
    clippings = [batch.clipping for batch in batches if batch.clipping is not None]
    return replace(
        batches[0],
        contributions=np.concatenate([batch.contributions for batch in batches]),
        clipping=np.concatenate(clippings) if clippings else None,
    )


def _find_scale(spec: TaskSpec, objective: Objective) -> Scale:
    if spec.kind == "survival":
        return "log_hazard_ratio"
    if objective.is_exponential:
        return "log_rate"
    if objective.has_numbers:
        return "value"
    return "logit" if objective.has_classes and not objective.is_binary else "log_odds"


def _make_reference(
    spec: TaskSpec, encoder: InputEncoder, learner: ForestLearner, model: Model
) -> tuple[dict[str, str | float | None], Array]:
    """Return the reference row by column, and as a batch of one example."""
    if spec.input_spec.columns is None:
        return {feature.column: 0.0 for feature in learner.features}, np.zeros((1, spec.x.size), np.float32)
    # The interface's sample row has each column's first category, and the middle of its mean month.
    row = dict(encoder.interface.example or {})
    entries = column_entries(spec.input_spec.columns)
    row |= {entry["name"]: "" for entry in entries if entry["kind"] == "text"}
    row |= {entry["name"]: _choose_number(entry) for entry in entries if entry["kind"] == "number"}
    if isinstance(learner, RegressionLearner):
        # A category has the level with which the table of coefficients compares, unless that is no word of the task.
        words = {(entry["name"], word) for entry in entries for word in entry.get("values", ())}
        is_reference = (learner.read_fit(model).state == State.REFERENCE).any(1)
        terms = compress(learner.design.terms, is_reference)
        row |= {term.column: term.level for term in terms if (term.column, term.level) in words}
    # It is encoded like any row, so the base is the answer that a user gets for it.
    (batch,) = encoder.encode(encoder.parse_objects([row], "the reference", 0, "row"), as_flag)
    return row, np.asarray(batch.x)


def _choose_number(entry: Mapping[str, Any]) -> float:
    """Return a column's mean, or the more frequent value of a flag such as 0 and 1, whose mean nobody has."""
    mean = float(entry.get("mean") or 0)
    # Whole numbers have this variance only if they take just the two values next to their mean.
    variance = (mean % 1) * (1 - mean % 1)
    is_flag = math.isclose(entry.get("deviation", 1.0) ** 2, variance, rel_tol=FLAG_TOLERANCE)
    return float(round(mean)) if is_flag else mean
