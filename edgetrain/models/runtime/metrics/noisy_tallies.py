"""Tallies with differential privacy, from which a classifier's accuracy follows.

A tally is a vector of counts that the sites add up (`tallies.py`). Here a site counts only its right and its wrong
answers, and adds Gaussian noise to both. A site without noise sends the same two counts into such a sum, and nothing
else: any other entry would come from that site alone, and so reveal its value.

In place of its number of rows, such a tally has the variance of its noise, as a large negative number. Variances add
up, so a sum itself shows how much noise it has.

`clients/shared/turn.py` calls `noisy_tally_of` at the site. `server/rounds/reported_metrics.py` calls the other two
functions for the sites' tallies and their sum. `EXAMPLES` and `ROWS` are positions in a tally. In an ordinary one,
*rows* are what was measured: the examples, or their steps if each step has a label. `find_noisy_metric` returns the
task's name for its accuracy, or None if the task has no accuracy that can be measured in this way.
"""

import math
import secrets
from collections.abc import Mapping
from typing import Any, Final, NamedTuple

import numpy as np
import numpy.typing as npt

from edgetrain.common.decisions import decide_classes
from edgetrain.contracts import TaskSpec
from edgetrain.errors import DataInvalid
from edgetrain.federated.privacy.noise import discrete_gaussian
from edgetrain.federated.privacy.site_budgets import find_noisy_metric
from edgetrain.models.runtime.metrics.tallies import MAX_EXAMPLES, Tally, mean_in, tally_size, with_sum
from edgetrain.models.runtime.metrics.tally_layout import EXAMPLES, ROWS
from edgetrain.models.runtime.metrics.task_metrics import complete_logits
from edgetrain.models.runtime.training_program import TrainingProgram

#: A variance is rounded up to a multiple of 1 / FRACTION, and each such step is stored as -UNIT rows. One UNIT is more
#: than the rows of all exact tallies together, so these cannot hide or change the variance.
FRACTION: Final = 16
UNIT: Final = MAX_EXAMPLES


class NoisyAccuracy(NamedTuple):
    """The accuracy under the task's name for it, and the standard deviation that the noise gives it."""

    metrics: dict[str, float]
    deviation: float


def noisy_tally_of(
    program: TrainingProgram,
    weights: Mapping[str, npt.NDArray[np.float32]],
    x: npt.NDArray[Any],
    labels: npt.NDArray[Any],
    noise: float,
) -> Tally:
    """Return the tally of a classifier with these `weights` on the examples `x`, whose class numbers are `labels`.

    `noise` is the standard deviation of the noise on each of the two counts, and may be 0. An example that the model
    cannot take, or whose output is not finite, counts as a wrong answer. An error would reveal it without noise.
    """
    spec = program.spec
    right = _count_right_answers(program, weights, x, labels) if len(x) else 0
    counts = np.array([right, len(x) - right])
    if noise:
        # Two numbers of noise, from position 0 of a new secret seed.
        counts += discrete_gaussian(secrets.token_bytes(32), 0, 2, noise)
    tally = np.zeros(tally_size(spec), np.int64)
    tally[EXAMPLES] = counts.sum()
    tally[ROWS] = -math.ceil(noise**2 * FRACTION) * UNIT
    # The accuracy's place in the tally gets the right answers. The wrong ones are the rest of `EXAMPLES`.
    return with_sum(spec, tally, find_noisy_metric(spec) or "", int(counts[0]))


def _count_right_answers(
    program: TrainingProgram,
    weights: Mapping[str, npt.NDArray[np.float32]],
    x: npt.NDArray[Any],
    labels: npt.NDArray[Any],
) -> int:
    """Return how many of at least one example get their own class."""
    try:
        answers = program.infer(weights, x).reshape(len(x), -1)
    except DataInvalid:
        # One example, such as one with an id that an embedding lacks, fails its whole batch. Halving finds it.
        if len(x) > 1:
            halves = (slice(len(x) // 2), slice(len(x) // 2, None))
            return sum(_count_right_answers(program, weights, x[half], labels[half]) for half in halves)
        # If zeros fail too, the fault is in the weights or the task. It says nothing about the examples, and is raised.
        program.infer(weights, np.zeros_like(x))
        return 0
    with np.errstate(invalid="ignore"):
        # `complete_logits` turns the single logit of a binary classifier into one for each class.
        chosen = decide_classes(complete_logits(answers), program.spec.thresholds, are_logits=True)
    return int((np.isfinite(answers).all(1) & (chosen == labels.reshape(-1))).sum())


def has_noise(spec: TaskSpec, tally: Tally) -> bool:
    """Return whether a tally is from `noisy_tally_of`, or a sum of tallies includes one with noise.

    It is also True for a sum of such tallies that all have a noise of 0, as when the sites with noise have not
    answered.
    """
    # Noise makes the rows negative. A tally of this kind with a noise of 0 has examples but no rows, which no ordinary
    # tally has.
    is_marked = tally[ROWS] < 0 or (tally[ROWS] == 0 and tally[EXAMPLES] > 0)
    return find_noisy_metric(spec) is not None and bool(is_marked) and abs(int(tally[EXAMPLES])) <= MAX_EXAMPLES


def noisy_accuracy_of(spec: TaskSpec, total: Tally) -> NoisyAccuracy | None:
    """Return the accuracy from a sum of tallies for which `has_noise` is True.

    The result is None if the noisy number of examples is below 1, or if the accuracy is not a finite number.
    """
    name = find_noisy_metric(spec) or ""
    examples = int(total[EXAMPLES])
    if examples < 1 or not math.isfinite(share := mean_in(spec, total, name, examples)):
        return None
    # The noise may have moved the quotient outside the range from 0 to 1.
    share = min(max(share, 0.0), 1.0)
    # Rounding down drops the rows that exact tallies have added, which are fewer than one `UNIT`.
    variance = -(int(total[ROWS]) // UNIT) / FRACTION
    # The accuracy is right / (right + wrong). Its deviation is the first-order effect of the noise on both counts.
    return NoisyAccuracy({name: share}, math.sqrt(variance * (share**2 + (1 - share) ** 2)) / examples)
