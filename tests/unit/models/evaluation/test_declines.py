"""The rule by which a model has declined, and the round that replaces it."""

import numpy as np
import pytest

from edgetrain.contracts.assessment import Assessment
from edgetrain.models.evaluation.declines import Measured, find_decline, list_candidates

WIDE = Assessment(metric="accuracy", examples=100, intervals={"accuracy": (0.6, 0.9)})


def make_rounds(accuracies, losses, testers=None):
    owners = testers or [""] * len(accuracies)
    return {
        number: Measured({"loss": float(loss), "accuracy": float(accuracy)}, frozenset(names))
        for number, (accuracy, loss, names) in enumerate(zip(accuracies, losses, owners, strict=True), 1)
    }


def decide(rounds, results=WIDE, **options):
    decline = find_decline(rounds, "accuracy", lambda: results, **options)
    return decline and (decline.round, decline.metric, decline.is_steady)


def test_the_lowest_loss_chooses_among_the_rounds_that_are_nearer_to_the_best_score_than_to_the_last():
    rounds = make_rounds([0.8, 0.93, 0.96, 0.75], [0.1, 0.2, 0.3, 0.6])
    assert decide(rounds) == (2, "accuracy", False)


def test_a_rising_loss_goes_back_only_to_a_round_whose_score_is_no_worse():
    rounds = make_rounds([0.7, *[0.8] * 19], np.linspace(0.4, 0.9, 20))
    assert decide(rounds) == (2, "loss", True)
    assert decide(rounds, trusts_trends=False) is None
    assert decide(make_rounds(np.linspace(0.7, 0.8, 20), np.linspace(0.4, 0.9, 20))) is None


def test_one_round_of_other_owners_is_not_clearly_better_but_a_trend_counts():
    assert decide(make_rounds([0.95, 0.75], [0.2, 0.5], ["ab", "ab"])) == (1, "accuracy", False)
    assert decide(make_rounds([0.95, 0.75], [0.2, 0.5], ["ab", "cd"])) is None
    trend = make_rounds(np.linspace(0.85, 0.75, 13), np.ones(13), list("abcdefghijklm"))
    assert decide(trend) == (1, "accuracy", True)


@pytest.mark.parametrize(("best", "is_clear"), [(9.0, False), (7.9, True)])
def test_a_score_with_a_short_name_is_compared_with_its_interval(best, is_clear):
    results = Assessment(metric="mae", examples=100, intervals={"mean_absolute_error": (8, 12)})
    rounds = {1: Measured({"mae": best}), 2: Measured({"mae": 10.0})}
    assert (find_decline(rounds, "mae", lambda: results) is not None) == is_clear


def test_a_tiny_decline_is_none_and_costs_no_measurement():
    rounds = make_rounds([0.904, 0.9], [0.2, 0.3])
    assert find_decline(rounds, "accuracy", lambda: pytest.fail("it was measured again")) is None


def test_the_candidates_of_each_round_include_whatever_is_chosen_later():
    rng = np.random.default_rng(0)
    chosen = set()
    for _ in range(100):
        accuracies = np.round(0.8 + np.cumsum(rng.normal(-0.003, 0.02, 30)), 2)
        rounds = make_rounds(accuracies, np.round(1 + np.cumsum(rng.normal(0.01, 0.03, 30)), 2))
        kept = {}
        for number, one in rounds.items():
            kept[number] = one
            kept = {candidate: kept[candidate] for candidate in list_candidates(kept, "accuracy")}
        assert len(kept) < 20
        if (decline := decide(rounds, None)) is not None:
            assert decline[0] in kept
            assert accuracies[decline[0] - 1] >= accuracies[-1]
            chosen.add(decline[1:])
    assert len(chosen) == 3
