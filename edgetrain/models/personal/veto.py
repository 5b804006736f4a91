"""Refuse a personal model that the task's own score calls worse than the shared one, or that loses a class.

Candidates are compared by a loss that needs few examples (`losses.py`). It can favour a model that is surer of a
client's commonest class, and finds less of the others. So the winner is checked by what its user will measure.
"""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

import numpy as np

from edgetrain.contracts import TaskSpec
from edgetrain.contracts.metrics import main_metric, metric_of
from edgetrain.errors import ModelDiverged
from edgetrain.federated.auxiliary_tensors import Tensors
from edgetrain.models.personal.classes import count_found, loses_class
from edgetrain.models.personal.examples import Examples
from edgetrain.models.runtime.metrics.tallies import metrics_of, tally_of
from edgetrain.models.runtime.training_program import TrainingProgram


class Scores(NamedTuple):
    """The task's deciding `metric`, and its values for the two models on the same examples."""

    metric: str
    personal: float
    shared: float

    @property
    def is_worse(self) -> bool:
        """Whether the personal model's value is the worse one."""
        return not metric_of(self.metric).is_reached(self.personal, self.shared)


def pair_scores(spec: TaskSpec, personal: Mapping[str, float], shared: Mapping[str, float]) -> Scores | None:
    """Return the first of the task's scores that is defined for both models, or None if they share no metric."""
    common = [name for name in personal if name in shared]
    if not common:
        return None
    metric = main_metric(common, len(spec.labels))
    return Scores(metric, personal[metric], shared[metric])


def is_vetoed(program: TrainingProgram, shared: Tensors, tests: Sequence[tuple[Tensors, Examples]]) -> bool:
    """Return whether models, each on its own examples, together score worse than the shared one or lose a class."""
    of_shared = [(shared, examples) for _, examples in tests]
    try:
        scores = pair_scores(program.spec, _measure(program, tests), _measure(program, of_shared))
    except ModelDiverged:  # a model without a score cannot be shown to be as good
        return True
    if scores is not None and scores.is_worse:
        return True
    found, by_shared = (np.sum([count_found(program, *one) for one in part], 0) for part in (tests, of_shared))
    return loses_class(found, by_shared)


def _measure(program: TrainingProgram, tests: Sequence[tuple[Tensors, Examples]]) -> Mapping[str, float]:
    """Return the defined metrics of all tests together."""
    tally = np.sum([tally_of(program, weights, *examples) for weights, examples in tests], 0)
    return metrics_of(program.spec, tally, only_defined=True)
