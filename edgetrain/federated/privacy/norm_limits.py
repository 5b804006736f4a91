"""The largest norm that a round accepts, and the noise that hides it. This module does not import NumPy."""

from math import sqrt
from typing import Final

from edgetrain.contracts import Cohort, NumberFormat, RunInput

#: The adaptive clip norm of the first round.
FIRST_NORM: Final = 0.1


def norm_limit(run_input: RunInput, cohort: Cohort) -> float | None:
    """Return the bound on an update's norm that the reader can check, or None if clients add noise."""
    if cohort.privacy is None or cohort.privacy.where == "client":
        return run_input.max_update_norm
    return min(cohort.privacy.clip_norm, run_input.max_update_norm or cohort.privacy.clip_norm)


def sigma_of(clip_norm: float, noise_multiplier: float, number_format: NumberFormat, parameters: int) -> float:
    """Return the standard deviation of the noise on each number of a sum, in the sum's steps."""
    return noise_multiplier * (clip_norm * 2.0**number_format.fraction_bits + sqrt(parameters) / 2)
