"""Sites send score histograms: with any masks, beside exact sites, and beside sites of earlier releases."""

import numpy as np
import pytest
from sklearn.metrics import balanced_accuracy_score, mean_absolute_error

from edgetrain import keys
from edgetrain.contracts import ReportedRound, TensorSpec
from edgetrain.federated.weights import decode
from edgetrain.models.runtime.metrics.score_histograms import count_examples
from edgetrain.server.history.rounds import RunHistory
from edgetrain.storage.base import read_record
from tests.helpers.devices.features import leave_out
from tests.helpers.fakes.programs import SPEC, ToyProgram
from tests.helpers.rounds.federation import RUN, put_program, put_version
from tests.helpers.sites.operator import SITES, Operator, examples_of
from tests.helpers.sites.peers import pin_all

BALANCED = SPEC.model_copy(update={"metrics": ("balanced_accuracy", "accuracy")})


@pytest.fixture
def tested(monkeypatch) -> list[np.ndarray]:
    """Return the inputs and the labels of all examples that the sites have counted, as it grows."""
    rows = []

    def count(program, weights, x, labels):
        rows[:] = map(np.concatenate, zip(rows, (x, labels), strict=True)) if rows else (x, labels)
        return count_examples(program, weights, x, labels)

    monkeypatch.setattr("edgetrain.clients.shared.turn.count_examples", count)
    return rows


def prepare(operator: Operator, spec, noisy=("north", "south"), label=lambda x, y: y) -> None:
    """Give the sites this task, and more examples."""
    put_program(operator.stores, "p2", made=spec)
    for name, site in operator.sites.items():
        x, y = examples_of(name, 2000)
        np.savez(site.folder / "patients.npz", x=x, y=label(x, y))
        site.program.spec = spec
        budget, share = ({"max_example_epsilon": 8}, "noisy_metrics") if name in noisy else ({}, "metrics")
        site.allow(budget, shares=[share], read={}, programs=[operator.hash_of("p2")])
        site.run()
    operator.programs.program.spec = spec


def train(operator: Operator, **given) -> dict[str, np.ndarray]:
    operator.begin(rounds=1, example_privacy={"epsilon": 1}, **given)
    operator.play()
    return decode(operator.stores.runs.get(keys.global_model(RUN, 1)))


def collect(operator: Operator) -> ReportedRound:
    operator.collect(1)
    return read_record(operator.stores.runs, keys.reported_round(RUN, 1), ReportedRound)


@pytest.mark.parametrize("masks", ["none", "keeper", "peers"])
def test_the_sum_gives_the_score_that_decides_and_the_calibration(operator: Operator, tested, masks):
    prepare(operator, BALANCED)
    if masks == "peers":
        pin_all(operator)
    model = train(operator, secure_aggregation=masks != "none")
    reported = collect(operator)
    x, y = tested
    exact = balanced_accuracy_score(y, ToyProgram().infer(model, x).argmax(1))
    assert [*reported.metrics] == ["balanced_accuracy", "accuracy"]
    assert 0 < reported.deviation < 0.01
    assert reported.metrics["balanced_accuracy"] == pytest.approx(exact, abs=6 * reported.deviation)
    assert reported.private_results.calibration.groups
    history = RunHistory(operator.stores.runs, operator.stores.state_table, operator.stores.tickets)
    assert history.evaluated(RUN, 1).summary.private_results == reported.private_results
    for name in ("north", "south"):  # one kind of step for the training, and one measurement
        assert [count for _, count in operator.rows.site(name).declared.budget.spent][1:] == [1]


@pytest.mark.parametrize("is_masked", [False, True])
def test_sites_without_noise_keep_their_exact_metrics_and_add_the_calibration(operator: Operator, tested, is_masked):
    prepare(operator, BALANCED, noisy=())
    model = train(operator, secure_aggregation=is_masked)
    reported = collect(operator)
    x, y = tested
    exact = balanced_accuracy_score(y, ToyProgram().infer(model, x).argmax(1))
    assert (reported.metrics["balanced_accuracy"], reported.deviation) == (pytest.approx(exact), None)
    assert reported.private_results.calibration.groups


def test_a_run_without_privacy_gets_no_histogram(operator: Operator):
    operator.begin(rounds=1)
    operator.play()
    assert collect(operator).private_results is None
    assert {operator.outcome(name).result.tally.histogram for name in SITES} == {None}


def forget_histograms(operator: Operator, name: str, monkeypatch) -> None:
    """Let a site ask for its work as those of release 0.8 do."""
    run = operator.sites[name].run

    def run_as_earlier():
        with monkeypatch.context() as patch:
            leave_out(patch, "histogram")
            run()

    monkeypatch.setattr(operator.sites[name], "run", run_as_earlier)


@pytest.mark.parametrize("is_masked", [False, True])
def test_an_earlier_site_takes_part_and_is_named_as_the_cause_of_a_mere_accuracy(
    operator, tested, monkeypatch, is_masked
):
    prepare(operator, BALANCED)
    forget_histograms(operator, "south", monkeypatch)
    model = train(operator, secure_aggregation=is_masked)
    reported = collect(operator)
    x, y = tested
    exact = np.mean(ToyProgram().infer(model, x).argmax(1) == y)
    assert reported.metrics == {"accuracy": pytest.approx(exact, abs=6 * reported.deviation)}
    assert (reported.sites, reported.private_results.calibration) == (tuple(SITES), None)
    assert reported.private_results.sites_without_histogram == ("south",)


def test_numbers_get_their_error_and_a_site_that_sends_none_pays_nothing(operator: Operator, tested, monkeypatch):
    numbers = {
        "kind": "regression",
        "labels": ("a", "b"),
        "metrics": ("mae",),
        "y": (TensorSpec(name="label", shape=(2,)),),
    }
    spec = SPEC.model_copy(update=numbers)
    prepare(operator, spec, noisy=SITES, label=lambda x, _: 50 * x[:, :2])
    forget_histograms(operator, "west", monkeypatch)
    put_version(operator.stores, "p2")
    operator.begin(rounds=0, base_version=1, secure_aggregation=False)
    reported = collect(operator)
    x, y = tested
    answers = ToyProgram().infer(decode(operator.stores.runs.get(keys.global_model(RUN, 0))), x)
    exact = mean_absolute_error(y, answers)
    assert reported.metrics == {"mae": pytest.approx(exact, abs=6 * reported.deviation)}
    assert reported.deviation < 0.1 * exact
    assert [len(operator.rows.site(name).declared.budget.spent) for name in SITES] == [1, 1, 0]
