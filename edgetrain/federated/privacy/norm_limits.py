"""The sensitivity of a round's sum: the largest norm that it accepts, and the noise that hides it.

This module does not import NumPy.
"""

from math import sqrt
from typing import Final

from edgetrain.contracts import Cohort, NumberFormat, RunInput

#: The adaptive clip norm of the first round.
INITIAL_CLIP_NORM: Final = 0.1


def get_norm_limit(run_input: RunInput, cohort: Cohort) -> float | None:
    """Return the largest norm of an update that the aggregator accepts, or None.

    An update with its own noise exceeds the clip norm.
    """
    if cohort.privacy is None or cohort.privacy.where == "client":
        return run_input.max_update_norm
    return min(cohort.privacy.clip_norm, run_input.max_update_norm or cohort.privacy.clip_norm)


def compute_noise_deviation(
    clip_norm: float, noise_multiplier: float, number_format: NumberFormat, parameters: int
) -> float:
    """Return the standard deviation of the noise on each element of a sum, in fixed-point steps.

    It is the multiplier times the sensitivity. That is the clip norm, plus half a step of rounding in each parameter.
    """
    sensitivity = clip_norm * 2.0**number_format.fraction_bits + sqrt(parameters) / 2  # with the rounding
    return noise_multiplier * sensitivity
