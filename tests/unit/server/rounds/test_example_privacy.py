"""Runs that protect single examples, executed step by step with the toy task."""

from dataclasses import replace

import pytest

from edgetrain import keys
from edgetrain.cli.commands.plan import show as show_plan
from edgetrain.cli.display.run_result import closing_words
from edgetrain.contracts import ClientSettings, ExamplePrivacy, InputSpec, RunRecord, TaskOrigin
from edgetrain.errors import InvalidRunInput, PrivacyBudgetSpent
from edgetrain.federated.privacy.conditions import list_caveats, list_version_conditions
from edgetrain.federated.privacy.examples import compute_tight_epsilon
from edgetrain.federated.protocol.terms import make_round_terms
from edgetrain.inputs import Windows
from edgetrain.runs.inputs import compose
from edgetrain.runs.planning import plan
from edgetrain.runs.privacy.budgets import read_privacy, set_budget
from edgetrain.runs.records import read_run
from edgetrain.server.history.reading import read_facts
from edgetrain.server.reports.page import report
from tests.helpers.fakes.programs import CENTRED, SPEC
from tests.helpers.rounds.federation import RUN, put_program
from tests.helpers.rounds.planning import deployed
from tests.helpers.rounds.privacy import published, with_origin

NOISY = {"noise_multiplier": 2.0}
#: The toy task's two epochs at the default sampling rate.
STEPS = 20
STEP = ExamplePrivacy(clip_norm=1, noise_multiplier=2, sampling_rate=0.1)


def test_the_options_are_fields_of_the_input():
    options = {"example_epsilon": 3, "example_clip_norm": 0.5, "sampling_rate": 0.2}
    assert compose("digits", options).input["example_privacy"] == {"epsilon": 3, "clip_norm": 0.5, "sampling_rate": 0.2}
    assert compose("digits", {"example_noise_multiplier": 2}).input["example_privacy"] == NOISY


@pytest.mark.parametrize(("client", "steps"), [({}, 8), ({"epochs": 3}, 12), ({"steps": 5}, 5)])
def test_a_rounds_terms_have_its_steps_and_the_noise_for_all_rounds(federation, client, steps):
    federation.start(rounds=7, client=client, example_privacy={"epsilon": 3, "sampling_rate": 0.25, "clip_norm": 0.5})
    federation.select()
    settings = make_round_terms(federation.record(keys.run_record(RUN), RunRecord), federation.cohort_record()).settings
    privacy = settings.example_privacy
    assert (settings.steps, privacy.sampling_rate, privacy.clip_norm) == (steps, 0.25, 0.5)
    assert 2.99 < compute_tight_epsilon([(privacy, 7 * steps)], 1e-5) <= 3


@pytest.mark.parametrize(
    ("given", "message"),
    [
        ({"example_privacy": {"sampling_rate": 0.5}}, "expected either epsilon .--example-epsilon. or noise_mult"),
        ({"example_privacy": {"epsilon": 1, **NOISY}}, "expected either epsilon"),
        ({"example_privacy": {"epsilon": 0.001}}, "example_privacy.epsilon is 0.001: 200 steps cannot reach it"),
        ({"example_privacy": {**NOISY, "sampling_rate": 1e-6}}, "makes 2,000,000 steps in a round"),
        ({"privacy": {"epsilon": 1}}, "privacy and example_privacy: expected one of them"),
        ({"client": {"batch_size": 4}}, "client.batch_size: expected none with example_privacy"),
        ({"client": {"shuffle": False}}, "client.shuffle: expected none with example_privacy"),
        ({"client": {"full_batch": True}}, "client.full_batch is true: expected steps or epochs"),
    ],
)
def test_an_input_that_cannot_be_used_is_refused(federation, given, message):
    with pytest.raises(InvalidRunInput, match=message):
        federation.start(**{"example_privacy": NOISY, **given})
    assert federation.runs.find(keys.run_record(RUN)) is None


@pytest.mark.parametrize(
    ("spec", "message"),
    [
        (CENTRED, "mean is computed from whole batches"),
        (SPEC.model_copy(update={"class_weight": "balanced"}), "class_weight 'balanced'"),
        (SPEC.model_copy(update={"client": ClientSettings(steps=1, example_privacy=STEP)}), "give it to the run"),
    ],
)
def test_a_task_that_the_noise_cannot_cover_is_refused(federation, spec, message):
    put_program(federation.stores, "p2", made=spec)
    with pytest.raises(InvalidRunInput, match=message):
        federation.start(example_privacy=NOISY)


def test_a_task_from_the_clients_data_is_refused(federation):
    with_origin(federation, TaskOrigin(kind="clients"))
    with pytest.raises(InvalidRunInput, match="computed from the clients' data without noise"):
        federation.start(example_privacy=NOISY)


def test_more_rounds_do_not_exceed_the_epsilon(federation):
    given = {"run_id": RUN, "example_privacy": {"epsilon": 2}}
    federation.start(rounds=2, **given)
    federation.play()
    with pytest.raises(PrivacyBudgetSpent, match=r"3 rounds would bring run 'run-1' to epsilon 2\.42 per example"):
        federation.start("longer", rounds=3, **given)
    assert federation.state_table.run(RUN).rounds == 2
    assert federation.start("resumed", rounds=2, **given).next_round == 2


def test_with_a_noise_multiplier_more_rounds_have_a_larger_epsilon(federation):
    federation.start(rounds=1, run_id=RUN, example_privacy=NOISY)
    federation.play()
    federation.start("longer", rounds=2, run_id=RUN, example_privacy=NOISY)
    federation.play(2)
    epsilons = [one.example_epsilon for one in read_run(deployed(federation), RUN).rounds]
    assert epsilons == [compute_tight_epsilon([(STEP, steps)], 1e-5) for steps in (STEPS, 2 * STEPS)]


def test_the_epsilon_is_shown_under_its_own_name(federation, capsys):
    lineage = published(federation, RUN, example_privacy=NOISY).lineage
    epsilon = compute_tight_epsilon([(STEP, 2 * STEPS)], 1e-5)
    assert (lineage.example_epsilon, lineage.example_delta) == (epsilon, 1e-5)
    assert not {"epsilon", "dataset_id"} & lineage.model_dump().keys()
    words = f"epsilon {epsilon:.3g} per example at delta 1e-05"
    document = read_run(deployed(federation), RUN)
    assert closing_words(document).endswith(words)
    page = report(read_facts(federation.stores, RUN))
    metrics, counts = list_caveats(document.privacy)
    assert "Test examples are not protected" in metrics
    assert "how many examples each has, is not protected" in counts
    assert words in page
    assert counts in page
    show_plan(plan(deployed(federation), {"task": "toy", "rounds": 2, "example_privacy": NOISY}), is_on_aws=False)
    assert f"{words}, with noise of 2 times the clip norm in 20 steps a round" in capsys.readouterr().out


def test_epsilon_is_composed_along_the_base_versions_with_the_task_once(federation):
    with_origin(federation, TaskOrigin(kind="noise", release="once", noise_multiplier=8))
    statistics = ExamplePrivacy(clip_norm=1, noise_multiplier=4, sampling_rate=1)
    for count, base in enumerate((None, 1, 2), 1):
        manifest = published(federation, f"run-{count}", example_privacy=NOISY, base_version=base)
        wanted = compute_tight_epsilon([(statistics, 1), (STEP, count * 2 * STEPS)], 1e-5)
        assert manifest.lineage.example_epsilon == wanted
    assert {condition.state for condition in list_version_conditions(manifest)} == {"holds"}


def test_no_descendant_of_a_plain_version_has_an_epsilon(federation):
    published(federation, "plain")
    for base in (1, 2):
        manifest = published(federation, f"from-{base}", example_privacy=NOISY, base_version=base)
        assert manifest.lineage.example_epsilon is None
        assert (
            "it descends from version 1, which was trained without"
            in list_caveats(list_version_conditions(manifest))[1]
        )
        assert closing_words(read_run(deployed(federation), f"from-{base}")).endswith("no epsilon per example")


def test_statistics_with_too_little_noise_leave_no_epsilon(federation):
    with_origin(federation, TaskOrigin(kind="noise", release="once", noise_multiplier=0.5))
    assert published(federation, RUN, example_privacy=NOISY).lineage.example_epsilon is None


def test_for_whole_clients_it_is_a_run_without_privacy(federation):
    published(federation, RUN, example_privacy=NOISY)
    assert [use.id for use in read_privacy(deployed(federation), "toy").without_privacy] == [RUN]
    private = published(federation, "private", privacy={"clip_norm": 1, "noise_multiplier": 2}, base_version=1)
    assert not {"epsilon", "example_epsilon"} & private.lineage.model_dump().keys()
    set_budget(deployed(federation), "toy", 50, None)
    with pytest.raises(InvalidRunInput, match="budget"):
        federation.start("later", example_privacy=NOISY)


def test_the_report_says_that_one_window_is_protected(federation):
    published(federation, RUN, example_privacy=NOISY)
    facts = read_facts(federation.stores, RUN)
    windows = Windows(channels=("a",), rate=4, length=8, hop=8)
    of_logs = replace(facts, spec=SPEC.model_copy(update={"input_spec": InputSpec(kind=windows.to_json())}))
    assert "one window of 2 s, not a person" in report(of_logs)
    assert "One protected example" not in report(facts)
