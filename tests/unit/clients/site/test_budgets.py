"""Runs at sites with a privacy budget: what the start chooses, what the ledgers charge, and metrics with noise."""

import math
from typing import Any

import dp_accounting
import numpy as np
import pytest

from edgetrain import keys
from edgetrain.cli.display import scores
from edgetrain.contracts import ClientSettings, ReportedRound, RunDefaults, RunRecord, program_hash
from edgetrain.contracts.listed.results import shown_of
from edgetrain.errors import DataInvalid, InvalidRunInput, PrivacyBudgetSpent, RunInputDiffers, SiteInvalid
from edgetrain.federated.privacy.examples import compute_rdp_epsilon
from edgetrain.federated.privacy.site_budgets import get_metrics_noise
from edgetrain.models.runtime.metrics import noisy_tallies, score_histograms, tallies
from edgetrain.server.history.rounds import RunHistory
from edgetrain.server.state.run_history import read_run_record
from edgetrain.storage.base import read_record
from tests.helpers.fakes.programs import SPEC, ToyProgram
from tests.helpers.rounds.federation import RUN, put_program
from tests.helpers.sites.operator import Operator, PlayedSite, examples_of

WEIGHTS = {"kernel": np.float32([[0, 1]] * 3), "bias": np.zeros(2, np.float32)}


def with_budgets(operator: Operator, **budgets: float) -> None:
    """Give these sites the policy of `site new --epsilon`, and let them declare it."""
    for name, epsilon in budgets.items():
        site = operator.sites[name]
        site.allow({"max_example_epsilon": epsilon}, shares=["noisy_metrics"], mask_keeper=operator.stores.keeper.key())
        site.run()


def begun(operator: Operator, name: str = RUN, **given: Any) -> RunRecord:
    operator.begin(name, **{"rounds": 2, **given})
    return read_run_record(operator.stores.runs, name)


def play_all(operator: Operator) -> ReportedRound:
    operator.play(1)
    operator.play(2)
    operator.collect(2)
    return read_record(operator.stores.runs, keys.reported_round(RUN, 2), ReportedRound)


def spent_by(site: PlayedSite) -> float:
    return compute_rdp_epsilon(site.records()[-1].spent.example_steps, site.policy.delta)


def recomputed(site: PlayedSite) -> float:
    """Return the epsilon of all that has left a site, by Google's accountant and from the log's records,
    not from its totals.
    """
    accountant = dp_accounting.pld.PLDAccountant(value_discretization_interval=1e-3)
    for record in site.records("sent"):
        if record.output.update is not None:
            settings = record.about.training.settings
            noise = dp_accounting.GaussianDpEvent(settings.example_privacy.noise_multiplier)
            accountant.compose(
                dp_accounting.PoissonSampledDpEvent(settings.example_privacy.sampling_rate, noise), settings.steps
            )
        if record.output.result.tally is not None:
            accountant.compose(dp_accounting.GaussianDpEvent(get_metrics_noise(site.policy, "toy")))
    return float(accountant.get_epsilon(site.policy.delta))


def test_a_run_without_options_spends_what_it_has_said_and_no_ledger_is_below_another_accountant(
    operator: Operator,
) -> None:
    with_budgets(operator, north=8, south=4)  # west is a plain site
    run = begun(operator)
    assert run.masks is not None
    assert (run.site_needs.masks_for, run.site_needs.noisy) == (("north", "south"),) * 2
    reported = play_all(operator)
    assert (reported.sites, list(reported.metrics)) == (("north", "south", "west"), ["accuracy"])
    assert reported.deviation > 0
    noise = f"(noise ± {100 * reported.deviation:.1f} points)"
    summary = (
        RunHistory(operator.stores.runs, operator.stores.state_table, operator.stores.tickets).evaluated(RUN, 2).summary
    )
    assert scores.shown("accuracy", 0.5, summary.metrics_deviation) == f"50.0 % {noise}"
    assert shown_of(summary.metrics, summary.metrics_deviation).title == f"Accuracy {noise}"
    first = read_record(operator.stores.runs, keys.reported_round(RUN, 1), ReportedRound)
    assert (first.metrics, first.why) == ({}, "sites with a privacy budget measure only the last model")
    for use in run.site_needs.budgets:
        site = operator.sites[use.site]
        assert [record.about.work for record in site.records("sent") if record.output.result.tally] == ["evaluate"]
        assert (use.before, use.after) == (0, pytest.approx(spent_by(site)))
        assert recomputed(site) <= spent_by(site) < 1.2 * recomputed(site)
    assert 0.6 * 4 < spent_by(operator.sites["south"]) < 0.8 * 4
    second = begun(operator, "second").site_needs
    assert [use.before for use in second.budgets] == [pytest.approx(use.after) for use in run.site_needs.budgets]
    assert second.example_privacy.epsilon < run.site_needs.example_privacy.epsilon
    assert all(use.after < use.budget and use.lacks is None for use in second.budgets)


def test_a_budget_without_room_refuses_before_the_start_until_its_owner_raises_it(operator: Operator) -> None:
    with_budgets(operator, north=8, south=4)
    with pytest.raises(
        PrivacyBudgetSpent, match=r"sites: south \(budget: epsilon 0 of 4 is spent, and .* raise that to 4\.99"
    ):
        begun(operator, example_privacy={"epsilon": 5})
    assert [use.lacks for use in begun(operator, example_privacy={"epsilon": 4}).site_needs.budgets] == [
        None,
        "metrics",
    ]
    assert play_all(operator).metrics == {}
    assert operator.outcome("south").result.refusal == "budget"
    with pytest.raises(
        PrivacyBudgetSpent, match=r"sites: south \(budget: epsilon 4 of 4 is spent, which leaves no room"
    ):
        begun(operator, "second")
    assert [use.lacks for use in begun(operator, "third", min_clients=2).site_needs.budgets] == [None, "all rounds"]
    with_budgets(operator, south=6)
    assert begun(operator, "second").site_needs.budgets[1].after < 6


def test_the_same_input_resumes_the_run_after_its_sites_have_spent_more(operator: Operator) -> None:
    with_budgets(operator, north=8)
    run = begun(operator)
    operator.play(1)
    assert begun(operator, run_id=RUN) == run
    with pytest.raises(RunInputDiffers, match=r"example_privacy\.epsilon was"):
        begun(operator, run_id=RUN, example_privacy={"epsilon": 1})
    with pytest.raises(PrivacyBudgetSpent, match="3 rounds would bring"):
        begun(operator, run_id=RUN, rounds=3)


def test_nothing_is_chosen_for_a_run_that_has_its_quorum_or_against_the_input(operator: Operator) -> None:
    assert begun(operator, "plain").site_needs is None
    with_budgets(operator, north=8)
    most = begun(operator, "most", min_clients=2).input
    assert (most.secure_aggregation, most.example_privacy) == (None, None)
    assert begun(operator, "unmasked", secure_aggregation=False).masks is None


@pytest.mark.parametrize(
    ("given", "sentence"),
    [
        (
            {"client": {"batch_size": 8}},
            r"client\.batch_size: expected none .* example_privacy is required by north, south\)",
        ),
        ({"sites": ["north"]}, r"sites: north would refuse \(masks: .* expected at least 2 sites"),
        ({"update_format": "int8"}, r"update_format .* \(masks: secure_aggregation is required by north, south"),
        (
            {"target": {"metric": "accuracy", "value": 0.9}},
            "target: expected none, because these sites measure only the last",
        ),
    ],
)
def test_what_does_not_fit_the_choices_is_refused_with_their_reason(
    operator: Operator, given: dict, sentence: str
) -> None:
    with_budgets(operator, north=8, south=8)
    with pytest.raises(InvalidRunInput, match=sentence):
        begun(operator, **{"sites": ["north", "south"], **given})


@pytest.mark.parametrize(
    ("site", "shares", "sentence"),
    [({}, ["noisy_metrics"], "set that"), ({"max_example_epsilon": 8}, ["metrics", "noisy_metrics"], "one of them")],
)
def test_noisy_metrics_need_a_budget_and_exclude_exact_ones(
    operator: Operator, site: dict, shares: list, sentence: str
) -> None:
    with pytest.raises(SiteInvalid, match=sentence):
        operator.sites["north"].allow(site, shares=shares)


def test_a_task_without_a_noisy_score_gets_no_metrics_and_pays_for_none(operator: Operator) -> None:
    put_program(operator.stores, "p2", made=(spec := SPEC.model_copy(update={"metrics": ("hinge",)})))
    files = (
        operator.stores.models.find(keys.program_file("toy", "p2", name))
        for name in (keys.PROGRAM_FILE, keys.SPEC_FILE)
    )
    north = operator.sites["north"]
    north.program.spec = spec
    north.allow(
        {"max_example_epsilon": 8}, shares=["noisy_metrics"], programs=[program_hash(*(one.sha256 for one in files))]
    )
    north.run()
    needs = begun(operator, sites=["north"]).site_needs
    assert (play_all(operator).metrics, needs.noisy, len(north.records()[-1].spent.example_steps)) == ({}, (), 1)
    assert needs.budgets[0].after == pytest.approx(spent_by(north))


def test_the_chosen_noise_is_for_the_tasks_sampling_rate(operator: Operator) -> None:
    task = {"client": ClientSettings(batch_size=10_000), "run_defaults": RunDefaults(rounds=2)}
    put_program(operator.stores, "p2", made=(spec := SPEC.model_copy(update=task)))
    files = [
        operator.stores.models.find(keys.program_file("toy", "p2", name))
        for name in (keys.PROGRAM_FILE, keys.SPEC_FILE)
    ]
    north = operator.sites["north"]
    north.program.spec = spec
    north.allow(
        {"max_example_epsilon": 8}, shares=[], min_steps=1, programs=[program_hash(*(one.sha256 for one in files))]
    )
    north.run()
    client = begun(operator, sites=["north"]).client
    assert (client.example_privacy.sampling_rate, client.steps) == (1, 1)
    assert compute_rdp_epsilon([(client.example_privacy, 2 * 2)], north.policy.delta) == pytest.approx(8, rel=0.01)


def noisy_tally_of(program: ToyProgram, weights: dict, x: np.ndarray, y: np.ndarray, noise: float) -> np.ndarray:
    histogram = score_histograms.count_examples(program, weights, x, y)
    return noisy_tallies.noisy_tally_of(SPEC, score_histograms.add_noise(histogram, noise))


def test_a_sum_of_noisy_and_exact_tallies_has_the_noise_that_it_states() -> None:
    x, y = examples_of("north", 400)
    exact = tallies.tally_of(ToyProgram(), WEIGHTS, x[:200], {"label": y[:200]})
    found = [
        noisy_tallies.noisy_accuracy_of(
            SPEC,
            exact
            + noisy_tally_of(ToyProgram(), WEIGHTS, x[200:300], y[200:300], 3)
            + noisy_tally_of(ToyProgram(), WEIGHTS, x[300:], y[300:], 4),
        )
        for _ in range(150)
    ]
    true = float(np.mean((x.sum(1) > 0) == y))
    values = [one.metrics["accuracy"] for one in found]
    deviation = 5 / score_histograms.SCORE_WEIGHT * math.hypot(true, 1 - true) / 400
    assert np.mean([one.deviation for one in found]) == pytest.approx(deviation, rel=0.02)
    # Both bounds are six standard errors.
    assert np.mean(values) == pytest.approx(true, abs=6 * deviation / math.sqrt(150))
    assert np.std(values) == pytest.approx(deviation, rel=6 / math.sqrt(300))


def test_an_example_that_the_model_cannot_take_counts_as_wrong_but_other_faults_are_raised() -> None:
    class WithKnownIds(ToyProgram):
        def infer(self, weights, x):
            if not weights or (x == 999).any():
                raise DataInvalid("it does not fit")
            return super().infer(weights, x)

    x, y = examples_of("north", 21)
    x[[0, 13], 0] = 999
    tally = noisy_tally_of(WithKnownIds(), WEIGHTS, x, y, 0)
    right = np.delete((x.sum(1) > 0) == y, [0, 13]).sum()
    assert noisy_tallies.noisy_accuracy_of(SPEC, tally).metrics == {"accuracy": pytest.approx(right / 21)}
    with pytest.raises(DataInvalid, match="does not fit"):
        noisy_tally_of(WithKnownIds(), {}, x, y, 0)


def test_only_the_noisy_counts_depend_on_the_examples_and_an_earlier_deployment_rejects_them(monkeypatch) -> None:
    noise = np.zeros(score_histograms.histogram_size(SPEC) - 1, np.int64)
    noise[:2] = np.array([5, -2]) * score_histograms.SCORE_WEIGHT * score_histograms.UNIT
    monkeypatch.setattr(score_histograms, "discrete_gaussian", lambda *_: noise)
    x, y = examples_of("north", 3)
    x[0] = np.inf
    with np.errstate(invalid="ignore"):
        tally = noisy_tally_of(ToyProgram(), WEIGHTS, x, y, 3)
    right = int(((x.sum(1) > 0) == y)[1:].sum())
    empty = noisy_tally_of(ToyProgram(), WEIGHTS, x[:0], y[:0], 3)
    assert (tallies.examples_of(tally), tallies.examples_of(empty)) == (6, 3)
    assert tallies.mean_in(SPEC, tally, "accuracy", 1) == right - 2
    assert np.array_equal(tallies.with_sum(SPEC, tally, "accuracy", -2)[1:], empty[1:])
    assert noisy_tallies.noisy_accuracy_of(SPEC, empty).metrics == {"accuracy": 0}
    assert tallies.contradiction_in(SPEC, tally) is not None
