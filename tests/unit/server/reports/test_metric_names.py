"""How reports name the metrics of a model with several heads."""

from edgetrain.models.scoring.metric_words import spell_metric
from edgetrain.server.reports.numbers import metrics_in


def test_the_total_loss_is_shown_only_if_it_differs_from_the_loss():
    metrics = {"total_loss": 0.49, "bill_mean_absolute_error": 0.06, "loss": 0.490001}
    assert metrics_in([metrics, {}]) == ["loss", "bill_mean_absolute_error"]
    assert metrics_in([metrics | {"loss": 0.6}]) == [*metrics]


def test_an_ending_that_only_tells_the_direction_is_left_out():
    names = ("churn_binary_accuracy_share", "churn_auc_score", "f1_score", "balanced_accuracy")
    assert [*map(spell_metric, names)] == ["churn binary accuracy", "churn auc", "f1 score", "balanced accuracy"]
