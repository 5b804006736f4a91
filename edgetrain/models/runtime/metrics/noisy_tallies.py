"""Tallies with differential privacy, from which a classifier's accuracy follows.

A tally is a vector of counts that the sites add up (`tallies.py`). Here a site counts only its right and its wrong
answers, and adds Gaussian noise to both. A site without noise sends the same two counts into such a sum, and nothing
else: any other entry would come from that site alone, and so reveal its value.

In place of its number of rows, such a tally has the variance of its noise, as a large negative number. Variances add
up, so a sum itself shows how much noise it has.
"""

import math
import secrets
from collections.abc import Mapping
from typing import Any, Final, NamedTuple

import numpy as np
import numpy.typing as npt

from edgetrain.common.decisions import decide_classes
from edgetrain.contracts import TaskSpec
from edgetrain.federated.privacy.noise import discrete_gaussian
from edgetrain.federated.privacy.site_budgets import find_noisy_metric
from edgetrain.models.runtime.metrics.tallies import EXAMPLES, MAX_EXAMPLES, ROWS, Tally, mean_in, tally_size, with_sum
from edgetrain.models.runtime.metrics.task_metrics import complete_logits
from edgetrain.models.runtime.training_program import TrainingProgram

#: A variance is stored in steps of 1 / FRACTION. Each step counts as -UNIT rows, which outweighs the rows of all
#: exact tallies.
FRACTION: Final = 16
UNIT: Final = MAX_EXAMPLES


class NoisyAccuracy(NamedTuple):
    """A metric with the standard deviation of its noise."""

    metrics: dict[str, float]
    deviation: float


def noisy_tally_of(
    program: TrainingProgram,
    weights: Mapping[str, npt.NDArray[np.float32]],
    x: npt.NDArray[Any],
    labels: npt.NDArray[Any],
    noise: float,
) -> Tally:
    """Return a classifier's tally with noise of this standard deviation.

    An answer that is not finite is wrong, and not an error.
    """
    spec = program.spec
    right = 0
    if len(x):
        answers = program.infer(weights, x).reshape(len(x), -1)
        with np.errstate(invalid="ignore"):
            chosen = decide_classes(complete_logits(answers), spec.thresholds, are_logits=True)
        right = int((np.isfinite(answers).all(1) & (chosen == labels.reshape(-1))).sum())
    counts = np.array([right, len(x) - right])
    if noise:
        # Two numbers of noise, from position 0 of a new secret seed.
        counts += discrete_gaussian(secrets.token_bytes(32), 0, 2, noise)
    tally = np.zeros(tally_size(spec), np.int64)
    tally[EXAMPLES] = counts.sum()
    tally[ROWS] = -math.ceil(noise**2 * FRACTION) * UNIT
    return with_sum(spec, tally, find_noisy_metric(spec) or "", int(counts[0]))


def has_noise(spec: TaskSpec, tally: Tally) -> bool:
    """Return whether a tally has noise, or a sum has a tally with noise.

    Without its noisy sites, such a sum has no rows.
    """
    # Noise makes the rows negative. A tally of this kind with a noise of 0 has examples but no rows, which no ordinary
    # tally has.
    is_marked = tally[ROWS] < 0 or (tally[ROWS] == 0 and tally[EXAMPLES] > 0)
    return find_noisy_metric(spec) is not None and bool(is_marked) and abs(int(tally[EXAMPLES])) <= MAX_EXAMPLES


def noisy_accuracy_of(spec: TaskSpec, total: Tally) -> NoisyAccuracy | None:
    """Return the accuracy of a sum that has noise; None if it has no examples or no number."""
    name = find_noisy_metric(spec) or ""
    examples = int(total[EXAMPLES])
    if examples < 1 or not math.isfinite(share := mean_in(spec, total, name, examples)):
        return None
    share = min(max(share, 0.0), 1.0)
    # Rounding down drops the rows that exact tallies have added, which are fewer than one `UNIT`.
    variance = -(int(total[ROWS]) // UNIT) / FRACTION
    # The accuracy is right / (right + wrong). Its deviation is the first-order effect of the noise on both counts.
    return NoisyAccuracy({name: share}, math.sqrt(variance * (share**2 + (1 - share) ** 2)) / examples)
