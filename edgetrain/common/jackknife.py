"""Compute confidence intervals over clients, by the jackknife.

One client's examples are not independent of each other, so an interval over examples would be too narrow. The jackknife
computes the score n times, each time without one of the n clients. With these scores s_i, the standard error is

    sqrt((n - 1) / n * sum_i (s_i - mean(s))^2)

and the interval uses Student's t with n - 1 degrees of freedom. That fits any metric, and needs no random numbers
(docs/adr/0061-examples-keep-their-sides.md).

Assessments of models, a detector's findings and a simulation's comparison with baselines use these intervals. A *row*
is one example, and a *mask* has a boolean for each row, which is true for the rows to be scored.
"""

import math
from collections.abc import Callable
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array

#: The normal distribution's quantile for 95 % confidence, and those of Student's t for 1 to 4 degrees of freedom.
Z: Final = 1.959964
FIRST_QUANTILES: Final = (12.7062, 4.3027, 3.1824, 2.7764)


def compute_client_interval(
    score: Callable[[Array], float], clients: Array, most: float = math.inf, max_groups: int = 100
) -> tuple[float, float]:
    """Return the lower and the upper end of a score's 95 % interval.

    Args:
        score: Takes a mask of rows, and returns the score on these rows.
        clients: The client of each row. There must be at least two different ones.
        most: The largest possible score. The interval is cut off there, and at 0.
        max_groups: With more clients than this, they are left out in groups, which bounds the calls of `score`.
    """
    whole = float(score(np.ones(len(clients), bool)))
    half = compute_margin(score, clients, max_groups)
    return max(0.0, whole - half), min(most, whole + half)


def compute_margin(score: Callable[[Array], float], clients: Array, max_groups: int = 100) -> float:
    """Return half the width of the 95 % interval, without bounds.

    The arguments are those of `compute_client_interval`. With more than `max_groups` clients, they are dealt out to
    that many groups, and each group takes the place of one client in the formula.
    """
    # Each row gets its client's number, counted from 0. Beyond `max_groups`, the numbers start again.
    groups = np.unique(clients, return_inverse=True)[1] % max_groups
    # The degrees of freedom, n - 1 for n groups.
    freedom = int(groups.max())
    others = [score(groups != group) for group in range(freedom + 1)]
    # `np.var` divides by n, so this root is the standard error in the module's docstring.
    return compute_t_quantile(freedom) * math.sqrt(freedom * np.var(others))


def compute_t_quantile(freedom: int) -> float:
    """Return the 97.5 % quantile of Student's t with `freedom` degrees of freedom, which must be at least 1.

    The relative error is at most about a thousandth.
    """
    if freedom <= len(FIRST_QUANTILES):
        return FIRST_QUANTILES[freedom - 1]
    # The Cornish-Fisher expansion around the normal quantile, in powers of 1 / freedom. It is too inexact for the few
    # degrees that the table covers.
    terms = Z, (Z**3 + Z) / 4, (5 * Z**5 + 16 * Z**3 + 3 * Z) / 96, (3 * Z**7 + 19 * Z**5 + 17 * Z**3 - 15 * Z) / 384
    return float(sum(term / freedom**power for power, term in enumerate(terms)))
