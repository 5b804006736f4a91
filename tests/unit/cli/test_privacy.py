"""`edgetrain privacy`."""

import pytest

from edgetrain.contracts import RunShare
from edgetrain.sdk.privacy_documents import PrivacyDocument
from edgetrain.sdk.run_documents import PrivacyPlan


@pytest.fixture
def spent(federation):
    share = RunShare(run_id="first", rounds=4, noise_multiplier=1.0, sampling_probability=0.5)
    federation.ledger.change_privacy_budget("digits", lambda budget: budget.model_copy(update={"runs": (share,)}))


def test_a_plan_needs_no_cloud(edgetrain_):
    given = ("privacy", "plan", "--clients", "100", "--clients-per-round", "20", "--epsilon", "8")
    plan = PrivacyPlan.model_validate(edgetrain_(*given, "--json").document)
    assert 7.8 < plan.epsilon <= 8
    shown = edgetrain_(*given).stdout
    assert f"noise of {plan.noise_multiplier:.3g} times the clip norm" in " ".join(shown.split())


@pytest.mark.usefixtures("spent")
def test_what_is_spent_and_the_budget(edgetrain_):
    shown = edgetrain_("privacy", "show", "digits").stdout
    assert "no budget" in shown
    assert "first" in shown
    found = PrivacyDocument.model_validate(
        edgetrain_("privacy", "budget", "digits", "--epsilon", "9", "--json").document
    )
    assert (found.budget, [run.run_id for run in found.runs]) == (9, ["first"])
    assert found.epsilon == found.runs[0].epsilon > 0
    assert "budget 9" in edgetrain_("privacy", "show", "digits").stdout
    assert "no budget" in edgetrain_("privacy", "budget", "digits", "--lift").stdout


@pytest.mark.parametrize(
    ("options", "sentence"),
    [
        ((), "expected --epsilon with a number, or --lift"),
        (("--lift", "--epsilon", "1"), "expected --epsilon with a number, or --lift"),
        (("--epsilon", "0"), "--epsilon is 0: expected a number above 0"),
        (("--epsilon", "inf"), "--epsilon is inf: expected a number above 0"),
        (("--epsilon", "nan"), "--epsilon is nan: expected a number above 0"),
        (("--epsilon", "1", "--delta", "1"), "--delta is 1: expected a number above 0 and below 1"),
    ],
)
def test_a_budget_that_is_refused(edgetrain_, federation, options, sentence):
    outcome = edgetrain_("privacy", "budget", "digits", *options)
    assert (outcome.code, outcome.sentence) == (2, sentence)
    assert federation.ledger.privacy_budget("digits").epsilon is None
