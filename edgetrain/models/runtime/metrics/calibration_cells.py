"""The cells of a score histogram (`score_histograms.py`) that show whether a classifier's probabilities are true.

Of two classes, the probability of the second is checked. Of more, that of the most likely class is. The *event* is that
an example has this class. Examples are grouped by their probability, and each group has three cells: the sum of the
*residuals*, event minus probability, and the examples, each divided between the group's lower and upper edge. The last
two give the group's size and its mean probability.
"""

import math
from typing import Final, Literal, NamedTuple

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Array, Float64
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.private_results import Calibration, ProbabilityGroup
from edgetrain.models.runtime.metrics.calibration import FALSE_ALARM_RATE, MIN_CLASS_FACTOR
from edgetrain.models.runtime.metrics.score_cells import MIN_VISIBLE
from edgetrain.models.scoring.intervals import Interval, Z

#: The edges of the groups. More groups would have fewer examples each, and the same noise.
EDGES: Final = np.array([0, 0.05, 0.2, 0.5, 0.8, 0.95, 1])
GROUPS: Final = len(EDGES) - 1
CALIBRATION_CELLS: Final = 3 * GROUPS
#: The weights of an example's residual and of its count. Their squares add up to 1.
RESIDUAL_WEIGHT: Final = math.sqrt(3 / 4)
EDGE_WEIGHT: Final = math.sqrt(1 / 4)
#: A share is close to a probability if their odds differ by less than `MIN_CLASS_FACTOR`, or they by less than this.
MAX_CLOSE_DIFFERENCE: Final = 0.02
#: Probabilities are true if they are shown to be close for at least this share of the examples.
MIN_CLOSE_SHARE: Final = 0.9


class _Group(NamedTuple):
    """A group's examples and their mean probability, with the standard deviations that noise gives two of the sums."""

    examples: float
    probability: float
    residuals: float
    probability_noise: float
    residuals_noise: float


def fill_calibration(logits: Float64, labels: Array) -> Float64:
    """Return a row with an L2 norm of at most 1 for each example. It is 0 if a logit is not finite."""
    rows = np.zeros((len(labels), GROUPS, 3))
    usable = np.flatnonzero(np.isfinite(logits).all(1))
    chances = np.exp(logits[usable] - np.logaddexp.reduce(logits[usable], axis=1, keepdims=True))
    checked = np.ones(len(usable), np.intp) if logits.shape[1] == 2 else chances.argmax(1)
    probabilities = chances[np.arange(len(usable)), checked].clip(0, 1)
    groups = np.searchsorted(EDGES[1:-1], probabilities)
    upper_part = (probabilities - EDGES[groups]) / np.diff(EDGES)[groups]
    rows[usable, groups, 0] = RESIDUAL_WEIGHT * ((labels[usable] == checked) - probabilities)
    rows[usable, groups, 1] = EDGE_WEIGHT * (1 - upper_part)
    rows[usable, groups, 2] = EDGE_WEIGHT * upper_part
    return rows.reshape(len(labels), CALIBRATION_CELLS)


def judge_calibration(spec: TaskSpec, sums: Float64, noise: float, examples: float) -> Calibration:
    """Return what the sum of these rows shows, if each cell has noise with the standard deviation `noise`.

    `examples` is the number of all examples, also of those in groups that are not shown.
    """
    groups = [_read_group(cells, low, high, noise) for cells, low, high in zip(sums.reshape(-1, 3), EDGES, EDGES[1:])]  # noqa: B905
    min_examples = max(limits.MIN_GROUP, MIN_VISIBLE * math.sqrt(2) * noise / EDGE_WEIGHT)
    # Truncation to whole units makes a count slightly too small.
    visible = [group for group in groups if round(group.examples) >= min_examples]
    shown = tuple(map(_describe_group, visible))
    close = 0.0
    is_in_doubt = False
    for group, described in zip(visible, shown, strict=True):
        low, high = described.interval
        lowest, highest = _find_close_shares(group.probability)
        if lowest <= low and high <= highest:
            close += group.examples
        is_in_doubt |= high < lowest or highest < low
    finding: Literal["true", "off", "unknown"] = "unknown"
    if any(group.is_off for group in shown):
        finding = "off"
    elif close >= MIN_CLOSE_SHARE * max(examples, 1) and not is_in_doubt:
        finding = "true"
    return Calibration(finding=finding, label=spec.labels[1] if len(spec.labels) == 2 else None, groups=shown)


def _read_group(cells: Float64, low: float, high: float, noise: float) -> _Group:
    examples = float(cells[1:].sum()) / EDGE_WEIGHT
    upper_part = min(max(cells[2] / EDGE_WEIGHT / max(examples, 1e-9), 0), 1)
    return _Group(
        examples=examples,
        probability=float(low + upper_part * (high - low)),
        residuals=float(cells[0]) / RESIDUAL_WEIGHT,
        probability_noise=float(high - low) * noise / EDGE_WEIGHT / max(examples, 1),
        residuals_noise=noise / RESIDUAL_WEIGHT,
    )


def _describe_group(group: _Group) -> ProbabilityGroup:
    share = min(max(group.probability + group.residuals / group.examples, 0), 1)
    lowest, highest = _scale_odds(group.probability)
    return ProbabilityGroup(
        probability=group.probability,
        share=share,
        interval=_estimate_share(group, share),
        is_off=not lowest < share < highest and _is_beyond_chance(group),
    )


def _estimate_share(group: _Group, share: float) -> Interval:
    """Return Wilson's interval, with the variance of the noise added to that of sampling."""
    # The residuals are divided by a noisy number of examples, whose noise is sqrt(6) times theirs.
    count_noise = math.sqrt(2) * group.residuals_noise * RESIDUAL_WEIGHT / EDGE_WEIGHT
    quotient_noise = math.hypot(group.residuals_noise, (share - group.probability) * count_noise) / group.examples
    variance = quotient_noise**2 + group.probability_noise**2
    pull = Z**2 / group.examples
    centre = share + pull / 2
    half = math.sqrt(pull * (share * (1 - share) + pull / 4) + (1 + pull) * Z**2 * variance)
    return max(0.0, (centre - half) / (1 + pull)), min(1.0, (centre + half) / (1 + pull))


def _is_beyond_chance(group: _Group) -> bool:
    """Return whether true probabilities would hardly give such residuals, by Bernstein's inequality.

    The allowed rate of false alarms is divided among the groups, each of which may be too high or too low.
    """
    spread = min(group.probability * (1 - group.probability) + group.probability_noise, 1 / 4)
    variance = group.examples * spread + group.residuals_noise**2
    return group.residuals**2 > 2 * (variance + abs(group.residuals) / 3) * math.log(2 * GROUPS / FALSE_ALARM_RATE)


def _scale_odds(probability: float) -> Interval:
    """Return the shares whose odds are `MIN_CLASS_FACTOR` times lower and higher than those of a probability."""
    lowest = probability / (probability + MIN_CLASS_FACTOR * (1 - probability))
    highest = probability / (probability + (1 - probability) / MIN_CLASS_FACTOR)
    return lowest, highest


def _find_close_shares(probability: float) -> Interval:
    lowest, highest = _scale_odds(probability)
    return min(lowest, probability - MAX_CLOSE_DIFFERENCE), max(highest, probability + MAX_CLOSE_DIFFERENCE)
