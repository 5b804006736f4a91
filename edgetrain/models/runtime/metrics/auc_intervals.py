"""The confidence interval of an AUC (E. R. DeLong et al., 1988), from answers or from histograms of their scores.

An example's *placement* is the share of the other class that it outranks, or that outranks it. The AUC is the mean
placement of either class, so it varies as these means do.
"""

import math
from collections.abc import Sequence

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.models.runtime.metrics.class_metrics import Answers
from edgetrain.models.scoring.intervals import Interval, Spread, count_effective


def estimate_from_answers(auc: float, answers: Answers, sources: Array, weights: Array | None) -> Interval | None:
    """Return the interval of the mean AUC of the counted labels. A single source gives none."""
    weights = np.ones(len(sources)) if weights is None else weights.astype(np.float64)
    codes = np.unique(sources, return_inverse=True)[1]
    count = count_effective(np.bincount(codes, weights))
    if not codes.any():
        return None
    influences = []
    for has, scores in zip(answers.truth.T[answers.counted], answers.log_chances.T[answers.counted], strict=True):
        if has.all() or not has.any():
            continue
        distinct, bins = np.unique(scores, return_inverse=True)
        side = (~has).astype(np.int64)
        histograms = np.bincount(side * len(distinct) + bins, weights, 2 * len(distinct)).reshape(2, -1)
        influence = weights * _centre_placements(histograms)[side, bins] / histograms.sum(1)[side]
        influence *= np.where(has, 1, -1)  # a higher score of an example without the label lowers the AUC
        if min(len(np.unique(codes[rows])) for rows in (has, ~has)) == 1:  # it cannot show how its class varies
            return Spread(auc, math.inf, count, count).estimate("share")
        influences.append(influence)
    totals = np.bincount(codes, np.mean(influences, 0))
    return Spread(auc, float(totals @ totals) * count / (count - 1), count, count_effective(weights)).estimate("share")


def estimate_from_histograms(auc: float, counted: Array, weighted: Array, effect: float, examples: float) -> Interval:
    """Return the interval of the mean AUC of several labels.

    Their errors are taken to add up, because the histograms do not show how they are related.

    Args:
        auc: the mean AUC.
        counted: [labels, 2, bins]: the examples that have each label, and the others.
        weighted: the same with the sample weights.
        effect: the number of examples for each independent one.
        examples: the number of independent ones.
    """
    errors = [_measure_error(*pair) for pair in zip(weighted, counted.sum(2).tolist(), strict=True) if all(pair[1])]
    return Spread(auc, float(np.mean(errors)) ** 2 * effect, examples, examples).estimate("share")


def _measure_error(histograms: Array, sizes: Sequence[int]) -> float:
    """Return the standard error of one AUC, for so many examples with and without the label."""
    if min(sizes) == 1:
        return math.inf
    variances = np.average(_centre_placements(histograms) ** 2, 1, histograms)
    return math.sqrt((variances / (np.array(sizes) - 1)).sum())


def _centre_placements(histograms: Array) -> Array:
    """Return for each class and bin the share of the other class in earlier bins, minus the class's mean of that."""
    shares = histograms / histograms.sum(1, keepdims=True)
    placements = (shares.cumsum(1) - shares / 2)[::-1]
    return np.asarray(placements - (shares * placements).sum(1, keepdims=True))
