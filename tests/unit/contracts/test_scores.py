"""Which metric decides between models."""

import numpy as np
import pytest

from edgetrain.contracts import METRICS, Manifest
from edgetrain.contracts.metrics import choose_score, choose_shared_score, is_score, main_metric
from edgetrain.contracts.yardsticks import TrainingData
from edgetrain.models.evaluation.comparison import compare_metrics
from edgetrain.models.evaluation.declines import Measured
from edgetrain.models.evaluation.verdicts import add_history, verdict_of
from edgetrain.models.evaluation.yardsticks import find_shared_metric, make_yardstick
from edgetrain.models.runtime.frozen import measure_answers
from edgetrain.models.runtime.metrics.class_metrics import CLASS_METRICS
from edgetrain.models.runtime.metrics.task_metrics import measured
from edgetrain.server.comparison.facts import Scores
from tests.helpers.fakes.programs import SPEC
from tests.helpers.gate import decide_today

ALARMING = {"loss": 2.0, "recall": 1.0, "auc": 0.5}
USEFUL = {"loss": 0.3, "recall": 0.8, "auc": 0.9}
LIVE = Manifest(task="toy", version=1, created_at="now", files=(), metrics=USEFUL, lineage={})
WHY = (
    "Models are compared by their AUC, because the recall can be perfect for a model that nearly always gives "
    "the same answer"
)


@pytest.mark.parametrize("name", sorted(CLASS_METRICS.keys() & METRICS.keys()))
def test_no_constant_answer_makes_a_score_perfect(name):
    labels = np.array([0, 0, 0, 1])
    perfect, *constants = (
        measured("classification", [name], labels, 50 * np.eye(2)[answers])[name]
        for answers in (labels, 0 * labels, 0 * labels + 1)
    )
    # The precision is perfect after one right alarm.
    is_one_sided = pytest.approx(perfect) in constants or name.endswith("precision")
    assert is_score(name, classes=2) != is_one_sided


@pytest.mark.parametrize(
    ("metrics", "classes", "score"),
    [
        (["accuracy", "recall"], 2, "accuracy"),
        (["false_negatives", "precision", "auc", "accuracy"], 2, "auc"),
        (["false_negatives", "false_positives"], 2, "loss"),
        ([], 2, "loss"),
        (["top_k_categorical_accuracy", "accuracy"], 5, "accuracy"),
        ({"top_k_categorical_accuracy": 1.0, "accuracy": 0.5}, 6, "top_k_categorical_accuracy"),
        ({"top_k_categorical_accuracy": 1.0, "accuracy": 0.5}, None, "accuracy"),
        ({"top_k_categorical_accuracy": 0.9, "accuracy": 0.5}, None, "top_k_categorical_accuracy"),
        (["top3_share", "near_share"], 3, "near_share"),
        (["top3_share", "near_share"], 4, "top3_share"),
        (
            ["sensitivity_share", "fpr_error", "false_alarms_error", "average_precision_score"],
            2,
            "average_precision_score",
        ),
        (["recall_at_precision_score"], 2, "recall_at_precision_score"),
        (["stop_k_error"], 2, "stop_k_error"),
    ],
)
def test_the_first_score_decides_or_else_the_loss(metrics, classes, score):
    assert choose_score(metrics, classes) == score


def test_without_a_score_a_metric_is_shown_but_does_not_decide():
    assert main_metric({"recall": 1.0}) == "recall"
    assert choose_shared_score({"recall": 1.0, "loss": 1.0}, {"recall": 0.5}) is None
    decision = decide_today(Scores("loss", {"recall": 1.0, "loss": 1.0}, LIVE.version, {"recall": 0.5}))
    assert (decision.is_good_enough, decision.needs_person) == (False, True)
    assert "add a score such as" in decision.why
    assert compare_metrics(2, {"recall": 1.0}, 1, {"recall": 0.5}, is_same_data=True).metric is None


def test_a_model_that_always_alarms_is_worse_in_every_comparison():
    comparison = compare_metrics(2, ALARMING, 1, USEFUL, is_same_data=True)
    assert (comparison.metric, comparison.is_worse) == ("auc", True)
    assert WHY in comparison.summary
    spec = SPEC.model_copy(update={"metrics": ("recall", "auc")})
    decision = decide_today(Scores(spec.score, ALARMING, LIVE.version, USEFUL))
    assert not decision.is_good_enough
    assert WHY in decision.why
    assert find_shared_metric(*(make_yardstick(one, None, TrainingData()) for one in (ALARMING, USEFUL))) == "auc"


def test_the_verdict_names_its_score_and_recommends_no_round_for_its_recall():
    verdict = add_history(verdict_of(USEFUL, None, is_federated=True), [Measured(ALARMING), Measured(USEFUL)], {})
    assert verdict.summary.startswith("Its AUC is 0.900")
    assert verdict.remarks == (f"{WHY}.",)


def test_a_frozen_model_gets_its_loss_if_that_decides():
    logits = np.log([[0.5, 0.5], [0.2, 0.8]]).astype(np.float32)
    labels = np.array([0, 1])
    spec = SPEC.model_copy(update={"metrics": ("recall",)})
    assert measure_answers(spec, logits, labels).metrics == pytest.approx({"loss": -np.log(0.4) / 2, "recall": 1})
    assert measure_answers(SPEC, logits, labels).metrics.keys() == {"accuracy"}
