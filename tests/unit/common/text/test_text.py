import pytest

from edgetrain.models.scoring.metric_words import name_metric


@pytest.mark.parametrize(
    ("metric", "words"),
    [
        ("false_negatives", "number of false negatives"),
        ("acc_share", "accuracy"),
        ("priority_binary_accuracy_share", "priority binary accuracy"),
        ("near_share", "near share"),
    ],
)
def test_a_metric_is_named_as_the_subject_of_a_sentence(metric, words):
    assert name_metric(metric) == words
