"""`edgetrain privacy`."""

import pytest

from edgetrain import keys
from edgetrain.contracts import RunShare, TrainingInput, TrainingRecord
from edgetrain.contracts.estimates import PrivacyPlan
from edgetrain.documents.privacy import PrivacyDocument
from edgetrain.errors import InvalidRunInput, UsageError
from edgetrain.simulation.comparing import Settings, compare
from edgetrain.storage.base import write_record
from tests.helpers.fakes.federation import ARN, CREATED, PlayedRun, play


@pytest.fixture
def spent(federation):
    share = RunShare(run_id="first", rounds=4, noise_multiplier=1.0, sampling_probability=0.5, clients="unknown")
    federation.state_table.change_privacy_budget("digits", lambda budget: budget.model_copy(update={"runs": (share,)}))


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
    assert federation.state_table.privacy_budget("digits").epsilon is None


@pytest.mark.usefixtures("spent")
def test_uses_without_privacy_are_listed_and_void_the_epsilon(edgetrain_, federation):
    play(federation, ARN + "plain", {"task": "digits"}, publishes=False)
    play(federation, ARN + "elsewhere", {"task": "femnist"}, publishes=False)
    PlayedRun.begin(federation, ARN + "never-trained", {"task": "digits"})
    training = TrainingRecord(
        training_id="central",
        task="digits",
        input=TrainingInput(task="digits"),
        dataset_id="d",
        job_name="central",
        execution_arn=ARN,
        created_at=CREATED,
        code_version="0",
    )
    write_record(federation.runs, keys.training_file("central", keys.TRAINING_FILE), training)
    found = PrivacyDocument.model_validate(edgetrain_("privacy", "show", "digits", "--json").document)
    assert [(use.kind, use.id) for use in found.without_privacy] == [("run", "plain"), ("training", "central")]
    assert found.cohort_epsilon > found.epsilon
    shown = edgetrain_("privacy", "show", "digits")
    assert shown.stdout.startswith("digits: no epsilon holds, because the data were used without privacy")
    assert "first published more than epsilon covers" in shown.stderr


def test_a_comparison_with_central_training_is_refused_under_a_budget(edgetrain_, federation):
    play(federation, ARN + "plain", {"task": "digits"}, publishes=False)
    edgetrain_("privacy", "budget", "digits", "--epsilon", "1")
    with pytest.raises(InvalidRunInput, match="have a privacy budget"):
        compare(federation, "plain", Settings(), lambda *_: None)


def test_a_comparison_with_central_training_is_refused_if_the_server_made_the_steps(federation):
    play(federation, ARN + "plain", {"task": "digits", "strategy": {"name": "fedmuon"}}, publishes=False)
    with pytest.raises(UsageError, match="train --optimizer muon"):
        compare(federation, "plain", Settings(), lambda *_: None)
