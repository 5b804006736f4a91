"""Confidence intervals over clients, whose examples are not independent of each other (ADR 61)."""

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
    """Return the 95 % interval of a score from 0 to `most`, by leaving out one client after the other.

    There are at least two.

    `clients` has each row's client, and `score` gets a mask of rows.
    More clients than `max_groups` are left out in groups.
    """
    whole = float(score(np.ones(len(clients), bool)))
    half = compute_margin(score, clients, max_groups)
    return max(0.0, whole - half), min(most, whole + half)


def compute_margin(score: Callable[[Array], float], clients: Array, max_groups: int = 100) -> float:
    """Return half the width of that interval, for a score without bounds."""
    groups = np.unique(clients, return_inverse=True)[1] % max_groups
    freedom = int(groups.max())
    others = [score(groups != group) for group in range(freedom + 1)]
    return compute_t_quantile(freedom) * math.sqrt(freedom * np.var(others))


def compute_t_quantile(freedom: int) -> float:
    """Return the 97.5 % quantile of Student's t, to a thousandth of its size, by its series around the normal one."""
    if freedom <= len(FIRST_QUANTILES):
        return FIRST_QUANTILES[freedom - 1]
    terms = Z, (Z**3 + Z) / 4, (5 * Z**5 + 16 * Z**3 + 3 * Z) / 96, (3 * Z**7 + 19 * Z**5 + 17 * Z**3 - 15 * Z) / 384
    return float(sum(term / freedom**power for power, term in enumerate(terms)))
