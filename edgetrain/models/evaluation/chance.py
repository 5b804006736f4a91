"""How far chance may move a result, or the difference of two, if the models' single answers are not at hand.

Examples that share a source, such as a person, are worth fewer independent ones: their *effective* number (ADR 53).
"""

import math
from collections.abc import Mapping
from typing import Final

from edgetrain.contracts import metric_of
from edgetrain.contracts.assessment import Assessment
from edgetrain.contracts.metrics import choose_shared_score
from edgetrain.contracts.quality import Findings, Quality
from edgetrain.contracts.results import ModelResults, find_effective

#: A smaller difference, in standard deviations of its noise, decides nothing.
MIN_NOISY_DIFFERENCE: Final = 2


def is_hidden_by_noise(value: float, other: float, deviation: float) -> bool:
    """Return whether noise with this standard deviation may explain the difference between two scores."""
    return abs(value - other) < MIN_NOISY_DIFFERENCE * deviation


def estimate_chance(examples: float, deviation: float = 0) -> float:
    """Return how far chance may move a result on this many independent examples, with noise of this deviation."""
    # A share has a standard error of at most 0.5 / sqrt(examples), so both terms are two standard deviations.
    return 1 / math.sqrt(max(examples, 1)) + 2 * deviation


def scale_deviation(metric: str, value: float, deviation: float) -> float:
    """Return the standard deviation of a value's noise in the unit of margins: for most errors, as a fraction of it."""
    facts = metric_of(metric)
    return deviation / abs(value) if facts.is_error and not facts.is_share and value else deviation


def estimate_margin(
    results: ModelResults | Findings | None, metrics: Mapping[str, float], other_metrics: Mapping[str, float]
) -> float | None:
    """Return the largest difference from another model's score that chance explains, in the unit of that score.

    `results` and `metrics` are those of one model. The result is None unless its examples have sources or weights.
    """
    metric = choose_shared_score(metrics, other_metrics)
    effective = find_effective(results)
    if results is None or metric is None or effective is None:
        return None
    value = metrics[metric]
    facts = metric_of(metric)
    if (interval := _find_interval(results, metric)) is not None:
        low, high = interval
        own = high - value if other_metrics[metric] > value else value - low
    elif facts.is_error and not facts.is_share:
        own = estimate_chance(effective) * max(abs(value), abs(other_metrics[metric]))
    else:
        own = estimate_chance(effective)
    # The other score is as uncertain, and the two models may fail on different sources.
    return math.sqrt(2) * max(own, 0)


def _find_interval(results: ModelResults | Findings, metric: str) -> tuple[float, float] | None:
    if isinstance(results, Assessment):
        return results.intervals.get(metric)
    findings = results.test if isinstance(results, Quality) else results
    return findings.interval if metric == "ap50" else None
