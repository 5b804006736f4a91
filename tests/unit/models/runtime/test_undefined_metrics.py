"""Metrics that are undefined for a client, and pooled ones."""

import numpy as np
import pytest
from sklearn import metrics

from edgetrain.contracts import ClientEvaluation
from edgetrain.models.runtime.metrics.evaluation import spread_of
from edgetrain.models.runtime.metrics.task_metrics import measured

NAMES = ("accuracy", "auc", "recall", "precision", "f1_score", "pr_auc")
NO = [1.0, 0.0]
YES = [0.0, 1.0]


@pytest.mark.parametrize(
    ("labels", "answers", "defined"),
    [
        ([0, 0], [NO, NO], {"accuracy": 1}),
        ([0, 0], [NO, YES], {"accuracy": 0.5, "precision": 0, "f1_score": 0}),
        ([1, 1], [NO, NO], {"accuracy": 0, "recall": 0, "f1_score": 0, "pr_auc": 1}),
    ],
)
def test_a_metric_that_would_divide_by_0_is_left_out(labels, answers, defined):
    assert measured("classification", NAMES, np.array(labels), np.array(answers), only_defined=True) == defined


def test_a_class_that_a_client_lacks_is_not_in_its_recall_and_equal_numbers_have_no_r2():
    assert measured("classification", ["recall"], np.array([0, 0]), np.eye(3)[:2], only_defined=True) == {"recall": 0.5}
    assert measured("regression", ["r2", "mae"], np.ones((2, 1)), np.zeros((2, 1)), only_defined=True) == {"mae": 1}


def test_the_clients_without_a_metric_are_counted():
    own = [{"loss": 1.0}, {"loss": 2.0, "auc": 0.9}, {"loss": 3.0, "auc": 0.7}]
    spread = spread_of([ClientEvaluation(client=f"c{at}", examples=5, metrics=one) for at, one in enumerate(own)])
    assert (spread["auc"].mean, spread["auc"].clients, spread["auc"].undefined, spread["auc"].worst_client) == (
        0.8,
        2,
        1,
        "c2",
    )
    assert (spread["loss"].clients, spread["loss"].undefined) == (3, 0)


def test_pooled_metrics_equal_scikit_learns():
    rng = np.random.default_rng(0)
    logits = rng.normal(size=(200, 3)).round(1)
    labels = (logits + rng.normal(size=(200, 3)) > [0, 1, -1]).astype(int)
    wanted = {
        "pr_auc": metrics.average_precision_score(labels, logits, average="micro"),
        "micro_auc": metrics.roc_auc_score(labels, logits, average="micro"),
        "micro_f1_score": metrics.f1_score(labels, logits > 0, average="micro"),
        "false_negatives": metrics.confusion_matrix(labels.ravel(), logits.ravel() > 0)[1, 0],
    }
    assert measured("multilabel", wanted, labels, logits) == pytest.approx(wanted)
