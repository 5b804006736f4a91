"""Divide a site's budget per example between DP-SGD and noisy metrics. This module does not import NumPy.

A noisy metric is the Gaussian mechanism on a score histogram
(`edgetrain.models.runtime.metrics.score_histograms`).

- Neighbouring relation: a site's test set with one example added or removed;
  one person, if the policy names a person column.
- Sensitivity: 1, because no example's vector is longer.
- Sampling: none.
- Accountant: the Renyi filter of `edgetrain.federated.privacy.examples`,
  as one step of DP-SGD with the sampling rate 1.
- Test: `tests/unit/clients/site/test_budgets.py`.
"""

from collections.abc import Sequence
from functools import lru_cache
from typing import Final

from edgetrain.contracts import (
    MAX_EXAMPLE_NOISE,
    DeclaredBudget,
    ExamplePrivacy,
    SitePolicy,
    TaskSpec,
)
from edgetrain.federated.privacy.examples import calibrate_example_noise, compute_rdp_epsilon
from edgetrain.federated.privacy.noisy_scores import find_noisy_score

#: The noise of a site's metrics is such that this many measurements would use up its whole budget.
MEASUREMENTS: Final = 10
#: A run that names no epsilon gets so much noise that this many such runs would fit into what is left.
RUNS: Final = 2
#: Kinds of steps, each with their number.
Steps = Sequence[tuple[ExamplePrivacy, int]]


def get_metrics_noise(policy: SitePolicy, task: str) -> float | None:
    """Return the standard deviation of the noise in each count that a site shares for a task, if it shares any."""
    if policy.max_example_epsilon is None or "noisy_metrics" not in policy.tasks[task].shares:
        return None
    return _calibrate_metrics_noise(policy.max_example_epsilon, policy.delta)


def list_measurement_steps(noise: float | None, spec: TaskSpec) -> Steps:
    """Return the DP-SGD steps that cost as much as one noisy measurement; none if the task has no such metric."""
    if noise is None or find_noisy_score(spec) is None:
        return ()
    return ((ExamplePrivacy(clip_norm=1, noise_multiplier=noise, sampling_rate=1), 1),)


def compute_site_epsilon(budget: DeclaredBudget, more: Steps = ()) -> float:
    """Return the epsilon that a site will have spent after these steps."""
    return compute_rdp_epsilon([*budget.spent, *more], budget.delta)


def calibrate_default_noise(budget: DeclaredBudget, measuring: Steps, sampling_rate: float, steps: int) -> float | None:
    """Return the noise multiplier with which `RUNS` runs of `steps` steps fit into the remaining budget.

    `budget` has the site's limit and the steps that it has `spent`. The `measuring` steps, for noisy metrics, count as
    spent too. Returns None if no allowed noise is enough.
    """
    try:
        return calibrate_example_noise(
            budget.epsilon, budget.delta, sampling_rate, RUNS * steps, [*budget.spent, *measuring]
        )
    except ValueError:
        return None


@lru_cache(maxsize=8)
def _calibrate_metrics_noise(epsilon: float, delta: float) -> float:
    """Return the noise multiplier with which `MEASUREMENTS` measurements use up this budget."""
    try:
        return calibrate_example_noise(epsilon, delta, 1, MEASUREMENTS)
    except ValueError:  # a measurement then takes more than its part of so small a budget
        return MAX_EXAMPLE_NOISE
