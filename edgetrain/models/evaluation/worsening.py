"""Judge whether an evaluation shows that a version has become worse (ADR 86).

A published version can be measured again on fresh examples (`server/rounds/evaluate_version.py`). The result is
alarming if it is worse than expected by a fixed margin plus what chance and privacy noise may explain, or if the
version no longer beats the constant answer: always the commonest class, or always the same number.

A margin has two meanings in `is_worse`. For an error in the unit of what is predicted, such as the RMSE, it is a
fraction of the expected value. For any other metric it is a plain difference.
"""

import math
from typing import Final

from edgetrain.contracts import metric_of
from edgetrain.contracts.evaluations import Evaluation
from edgetrain.contracts.results import find_effective
from edgetrain.models.evaluation.chance import estimate_chance, scale_deviation
from edgetrain.models.evaluation.comparison import is_worse
from edgetrain.models.scoring.metric_words import format_metric, name_metric

#: The margins on very many examples: the difference for most metrics, and the fraction for an error with a unit.
SCORE_MARGIN: Final = 0.05
ERROR_MARGIN: Final = 0.15
PLACES: Final = {"sites": "at sites", "devices": "on devices"}


def compute_margin(metric: str, examples: float, deviation: float = 0) -> float:
    """Return the margin for `is_worse` beyond which a result on so many independent examples is clearly worse.

    `deviation` is that of any noise, by `scale_deviation`.
    """
    facts = metric_of(metric)
    # `is_error` means that lower values are better, and `is_share` that they are from 0 to 1.
    margin = ERROR_MARGIN if facts.is_error and not facts.is_share else SCORE_MARGIN
    return margin + estimate_chance(examples, deviation)


def judge_worsening(
    evaluation: Evaluation, metric: str, expected: float | None, expected_deviation: float = 0
) -> tuple[bool, str]:
    """Return whether a result is alarming, and a sentence about it.

    Args:
        evaluation: the new results.
        metric: the score that is judged.
        expected: the value that it should have, if one is known.
        expected_deviation: the standard deviation of any privacy noise in `expected`.
    """
    value = evaluation.metrics[metric]
    facts = metric_of(metric)
    constant = evaluation.baseline.get(metric)
    # The noise of the two results is independent, so their variances add.
    deviation = math.hypot(evaluation.metrics_deviation or 0, expected_deviation)
    effective = find_effective(evaluation.verdict.quality or evaluation.verdict.assessment)
    margin = compute_margin(metric, effective or evaluation.examples, scale_deviation(metric, expected or 0, deviation))
    place = PLACES.get(evaluation.tested_by, "in the cloud")
    result = f"The {name_metric(metric)} is {format_metric(metric, value)} on {evaluation.examples:,} examples {place}"
    if expected is not None and is_worse(metric, value, expected, margin):
        return True, f"{result}, clearly worse than the expected {format_metric(metric, expected)}."
    # If all examples have one label, the constant answer is perfect, and says nothing about the model.
    perfect = 0 if facts.is_error else 1
    if (
        constant is not None
        and constant != perfect
        # The evaluation's own verdict must agree that the model is poor. It may have judged by another metric.
        and evaluation.verdict.is_poor
        # The constant answer is at least as good as the model.
        and facts.is_reached(constant, value)
    ):
        return True, f"{result}, no better than a constant answer's {format_metric(metric, constant)}."
    if expected is None:
        return False, f"{result}."
    return False, f"{result}; {format_metric(metric, expected)} was expected."
