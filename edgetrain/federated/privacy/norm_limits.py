"""The sensitivity of a round's sum: the largest norm that it accepts, and the noise that hides it.

In a run with differential privacy, each client scales its update down to the *clip norm*, a Euclidean norm. That bounds
the *sensitivity*: how far one client can move the sum. Noise is then added either to the sum or by each client. The
`cohort` is the record of a round's clients and of its privacy settings, which are None in a run that is not private.

This module does not import NumPy.
"""

from math import sqrt
from typing import Final

from edgetrain.contracts import Cohort, NumberFormat, RunInput

#: The clip norm of the first round, if the run adapts it from round to round.
INITIAL_CLIP_NORM: Final = 0.1


def get_norm_limit(run_input: RunInput, cohort: Cohort) -> float | None:
    """Return the largest norm of an update that the aggregator accepts, or None if there is no limit.

    The run's own `max_update_norm` always applies. The clip norm applies only if the noise is added to the sum, because
    an update to which its client has added noise exceeds it.
    """
    if cohort.privacy is None or cohort.privacy.where == "client":
        return run_input.max_update_norm
    return min(cohort.privacy.clip_norm, run_input.max_update_norm or cohort.privacy.clip_norm)


def compute_noise_deviation(
    clip_norm: float, noise_multiplier: float, number_format: NumberFormat, parameters: int
) -> float:
    """Return the standard deviation of the noise on each element of a sum, in fixed-point steps.

    A step is 2^-fraction_bits. The result is the multiplier times the sensitivity. That is the clip norm, plus the
    rounding to whole steps: half a step in each parameter has the norm sqrt(parameters) / 2.
    """
    sensitivity = clip_norm * 2.0**number_format.fraction_bits + sqrt(parameters) / 2
    return noise_multiplier * sensitivity
