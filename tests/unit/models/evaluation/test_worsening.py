"""When an evaluation's result is alarming."""

import pytest

from edgetrain.contracts.evaluations import Evaluation
from edgetrain.contracts.verdicts import Verdict
from edgetrain.models.evaluation.worsening import judge_worsening

POOR = {"verdict": Verdict(is_poor=True, summary="")}


@pytest.mark.parametrize(
    ("metric", "value", "expected", "more", "is_alarming"),
    [
        ("accuracy", 0.77, 0.88, {}, True),
        ("accuracy", 0.79, 0.88, {}, False),
        ("accuracy", 0.77, 0.88, {"examples": 100}, False),
        ("accuracy", 0.77, 0.88, {"metrics_deviation": 0.01}, False),
        ("mean_absolute_error", 121, 100, {}, True),
        ("mean_absolute_error", 119, 100, {}, False),
        ("accuracy", 0.337, None, {"baseline": {"accuracy": 0.34}, **POOR}, True),
        ("accuracy", 0.4, None, {"baseline": {"accuracy": 0.34}, **POOR}, False),
        ("accuracy", 0.98, 0.88, {"baseline": {"accuracy": 1}, **POOR}, False),
    ],
)
def test_the_margin_allows_for_few_examples_and_noise(metric, value, expected, more, is_alarming):
    fields = {"examples": 400, "baseline": {}, "verdict": Verdict(is_poor=False, summary="")} | more
    evaluation = Evaluation(task="pumps", version=1, tested_by="devices", metrics={metric: value}, classes={}, **fields)
    assert judge_worsening(evaluation, metric, expected)[0] is is_alarming
