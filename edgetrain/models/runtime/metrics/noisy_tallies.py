"""The tallies that go with score histograms (`score_histograms.py`) at sites that add noise.

A tally is a vector of counts that the sites add up (`tallies.py`). A noisy one has only the numbers of examples and of
right answers, which follow from the site's noisy histogram, and so reveal nothing more. These two counts give the
accuracy if the histograms have no sum. A site without noise sends the same counts into such a sum, and no others: any
other entry would come from that site alone, and so reveal its value.

In place of its number of rows, such a tally has the variance of its noise, as a large negative number. Variances add
up, so a sum itself shows how much noise it has.

`clients/shared/turn.py` calls `noisy_tally_of` at the site. `server/rounds/reported_metrics.py` calls the other two
functions for the sites' tallies and their sum. `EXAMPLES` and `ROWS` are positions in a tally. In an ordinary one,
*rows* are what was measured: the examples, or their steps if each step has a label.
"""

import math
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Int64
from edgetrain.contracts import TaskSpec
from edgetrain.federated.privacy.noisy_scores import find_accuracy, find_noisy_score
from edgetrain.models.runtime.metrics.score_histograms import count_answers
from edgetrain.models.runtime.metrics.tallies import MAX_EXAMPLES, Tally, mean_in, tally_size, with_sum
from edgetrain.models.runtime.metrics.tally_layout import EXAMPLES, ROWS

#: A variance is rounded up to a multiple of 1 / FRACTION, and each such step is stored as -UNIT rows. One UNIT is more
#: than the rows of all exact tallies together, so these cannot hide or change the variance.
FRACTION: Final = 16
UNIT: Final = MAX_EXAMPLES


class NoisyAccuracy(NamedTuple):
    """The accuracy under the task's name for it, and the standard deviation that the noise gives it."""

    metrics: dict[str, float]
    deviation: float


def noisy_tally_of(spec: TaskSpec, histogram: Int64) -> Tally:
    """Return the tally that follows from a site's score histogram, whose noise may be 0."""
    counts = count_answers(spec, histogram)
    tally = np.zeros(tally_size(spec), np.int64)
    tally[EXAMPLES] = counts.examples
    tally[ROWS] = -math.ceil(counts.variance * FRACTION) * UNIT
    # The accuracy's place in the tally gets the right answers. The wrong ones are the rest of `EXAMPLES`.
    accuracy = find_accuracy(spec)
    return tally if accuracy is None else with_sum(spec, tally, accuracy, counts.right)


def has_noise(spec: TaskSpec, tally: Tally) -> bool:
    """Return whether a tally is from `noisy_tally_of`, or a sum of tallies includes one with noise.

    It is also True for a sum of such tallies that all have a noise of 0, as when the sites with noise have not
    answered.
    """
    # Noise makes the rows negative. A tally of this kind with a noise of 0 has examples but no rows, which no ordinary
    # tally has.
    is_marked = tally[ROWS] < 0 or (tally[ROWS] == 0 and tally[EXAMPLES] > 0)
    return find_noisy_score(spec) is not None and bool(is_marked) and abs(int(tally[EXAMPLES])) <= MAX_EXAMPLES


def noisy_accuracy_of(spec: TaskSpec, total: Tally) -> NoisyAccuracy | None:
    """Return the accuracy from a sum of tallies for which `has_noise` is True.

    The result is None if the task has none, if the noisy number of examples is below 1, or if it is not finite.
    """
    name = find_accuracy(spec)
    examples = int(total[EXAMPLES])
    if name is None or examples < 1 or not math.isfinite(share := mean_in(spec, total, name, examples)):
        return None
    # The noise may have moved the quotient outside the range from 0 to 1.
    share = min(max(share, 0.0), 1.0)
    # Rounding down drops the rows that exact tallies have added, which are fewer than one `UNIT`.
    variance = -(int(total[ROWS]) // UNIT) / FRACTION
    # The accuracy is right / (right + wrong). Its deviation is the first-order effect of the noise on both counts.
    return NoisyAccuracy({name: share}, math.sqrt(variance * (share**2 + (1 - share) ** 2)) / examples)
