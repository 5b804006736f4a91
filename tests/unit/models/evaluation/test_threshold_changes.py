"""What a promotion or a roll-out says about the thresholds that it changes."""

import re
import shlex

import pytest

from edgetrain.contracts import Manifest
from edgetrain.contracts.probabilities import name_thresholds, normalize_thresholds
from edgetrain.models.evaluation.comparison import compare_versions, warn_about
from edgetrain.models.evaluation.threshold_changes import add_threshold_change, describe_threshold_change
from edgetrain.models.scoring.chosen_thresholds import choose_thresholds
from tests.helpers.fakes.programs import SPEC


def make_version(number, thresholds, accuracy=0.9):
    lineage = {"thresholds": thresholds} if thresholds else {}
    return Manifest(
        task="toy", version=number, created_at="now", files=(), metrics={"accuracy": accuracy}, lineage=lineage
    )


@pytest.mark.parametrize(
    ("labels", "before", "after", "said"),
    [
        (("NO", "YES"), (0.7, 0.3), (0.93, 0.07), '"YES" from 0.3 to 0.07.'),
        (("NO", "YES"), None, (0.93, 0.07), '"YES" from 0.5 to 0.07.'),
        (("-1", "1"), (0.3, 0.7), None, '"-1" from 0.3 to 0.5.'),
        (("a b", "it's", "c"), None, (0.1, 0.5, 0.4), '"a b" from 0.333 to 0.1, "it\'s" from 0.333 to 0.5, "c" from'),
    ],
)
def test_both_values_are_named_and_the_command_restores_the_earlier_ones(labels, before, after, said):
    old = make_version(2, name_thresholds(labels, before))
    change = describe_threshold_change(name_thresholds(labels, after), 3, old, None)
    assert change.startswith(f"This changes the thresholds of version 2: {said}")
    words = shlex.split(re.search("`edgetrain models choose-thresholds toy (.*)`", change)[1])
    pairs = [word for word in words if "=" in word]
    assert words == (["--version", "3", "--", *pairs] if labels[0] == "-1" else [*pairs, "--version", "3"])
    restored = choose_thresholds(SPEC.model_copy(update={"labels": labels, "thresholds": after}), pairs)
    assert restored == pytest.approx(normalize_thresholds(before, len(labels)))
    assert describe_threshold_change(name_thresholds(labels, restored), 4, old, None) is None


def test_other_classes_get_both_lists():
    change = describe_threshold_change(
        {"c": 0.1, "a": 0.2, "b": 0.7}, None, make_version(2, {"a": 0.3, "b": 0.7}), None
    )
    assert 'from (0.3 for "a", 0.7 for "b") in version 2 to (0.1 for "c", 0.2 for "a", 0.7 for "b")' in change
    assert "choose-thresholds toy CLASS=P`" in change


@pytest.mark.parametrize("accuracy", [0.8, 0.95])
def test_other_weights_are_still_judged_and_the_warning_has_the_change_once(accuracy):
    new = make_version(3, {"yes": 0.07, "no": 0.93}, accuracy)
    old = make_version(2, {"yes": 0.3, "no": 0.7})
    comparison = add_threshold_change(compare_versions(new, old), new, old)
    assert comparison.is_worse == (accuracy == 0.8)
    assert warn_about(new, comparison).count('"yes" from 0.3 to 0.07') == 1
