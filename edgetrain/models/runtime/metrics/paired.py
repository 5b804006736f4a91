"""Find how far chance may move the difference between two models' scores on the same examples (ADR 53).

Both models often fail on the same sources, which then cancel out. So this margin is usually smaller than the one that
follows from each score's own interval.
"""

import math
from collections.abc import Mapping
from functools import partial
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts import SAMPLE_WEIGHT, TaskSpec, metric_of
from edgetrain.contracts.metrics import choose_shared_score
from edgetrain.models.runtime.metrics.evaluation import Measure, scores_of
from edgetrain.models.runtime.stored_examples import Beside
from edgetrain.models.scoring.intervals import estimate_difference

#: The sources are left out in at most so many groups, for each of which both scores are computed again.
MAX_GROUPS: Final = 40


class SourcedAnswers(NamedTuple):
    """A model's `metrics` with the arguments of `scores_of` that gave them, and each example's source."""

    metrics: Mapping[str, float]
    spec: TaskSpec
    answers: Array
    labels: Array
    own: Measure | None
    beside: Beside
    sources: Array

    def score(self, metric: str, rows: Array) -> float:
        """Return a metric on some of the examples, or NaN if it is undefined on them."""
        beside = {name: values[rows] for name, values in self.beside.items()}
        scores = scores_of(self.spec, self.answers[rows], self.labels[rows], self.own, only_defined=True, beside=beside)
        return scores.get(metric, math.nan)


def measure_margin(first: SourcedAnswers | None, second: SourcedAnswers | None) -> float | None:
    """Return half the 95 % interval of the difference between two models' scores, or None if that is unknown."""
    if first is None or second is None or not np.array_equal(first.sources, second.sources):
        return None
    metric = choose_shared_score(first.metrics, second.metrics)
    if metric is None:
        return None
    interval = estimate_difference(
        partial(first.score, metric),
        partial(second.score, metric),
        first.sources,
        "share" if metric_of(metric).is_share else "any",
        first.beside.get(SAMPLE_WEIGHT),
        MAX_GROUPS,
    )
    return None if interval is None else (interval[1] - interval[0]) / 2
