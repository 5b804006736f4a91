"""A run with `promote` and no import. Its evaluations pass the real StartRun, and then end as a test says."""

from contextlib import nullcontext
from dataclasses import replace
from functools import partial

import pytest

from edgetrain import keys
from edgetrain.common.p256 import new_key
from edgetrain.contracts import Lineage, PromoteResultRequest
from edgetrain.contracts.assessment import Assessment
from edgetrain.contracts.learners import Trees
from edgetrain.errors import InvalidRunInput
from edgetrain.federated.learners.registry import add_learner
from edgetrain.federated.masking.keeper import Keeper, MemoryAnswers
from edgetrain.server.comparison.measuring import measure_pair, pair_versions
from edgetrain.server.rounds import promote_result as step
from edgetrain.server.state.central.promotions import Promotions
from edgetrain.server.state.comparisons import read_comparison
from edgetrain.server.state.live_version import read_manifest
from edgetrain.server.state.run_history import read_run_record
from tests.helpers.fakes.sagemaker import Bucket
from tests.helpers.fakes.schedules import DEVICES, SERVED_SPEC, Scheduled
from tests.helpers.rounds.federation import Federation

PRIVATE = {"privacy": {"noise_multiplier": 2, "clip_norm": 1}}


@pytest.fixture
def has_learner():
    return False


@pytest.fixture
def cloud(monkeypatch, has_learner):
    if has_learner:
        monkeypatch.setattr("tests.helpers.fakes.schedules.SERVED_SPEC", add_learner(SERVED_SPEC, Trees()))
    monkeypatch.setattr(step, "load_tested", lambda *_: None)
    cloud = Scheduled()
    cloud.stores = replace(cloud.stores, keeper=Keeper(new_key(), MemoryAnswers()))
    cloud.data.delete([*cloud.data.versions("datasets/")])
    return cloud


def start(cloud, name, given, **ending):
    Federation(cloud.stores).start(name, **{"clients_per_round": None, **given})
    cloud.state_table.change_run(name, lambda row: row.model_copy(update=ending))
    return read_run_record(cloud.runs, name)


def train(cloud, **given):
    version = cloud.publish(run_id="run").version
    return start(cloud, "run", {"promote": True, **given}, model_version=version, rounds_done=1)


def promote(cloud, *accuracies, **fields):
    """Answer the step's evaluations with these results. Return its decision, and their inputs."""
    promotions = Promotions(Bucket(cloud.models), "models", sleep=lambda _: None)
    request = PromoteResultRequest(run_id="run", version=len(cloud.versions), **fields)
    asked = []
    while given := step.promote_result(cloud.stores, promotions, request).evaluation:
        asked.append(start(cloud, given["run_id"], given, status="SUCCEEDED").input)
        cloud.report(given["run_id"], accuracies[len(asked) - 1])
    return cloud.state_table.run("run").promotion, asked


def serve_nothing(cloud):
    cloud.models.delete([*cloud.models.versions(keys.served_pointer("toy"))])


@pytest.mark.parametrize(("accuracy", "served"), [(0.8, 2), (0.79, 1)])
def test_the_same_devices_measure_both_versions_with_the_masks_of_the_run(cloud, accuracy, served):
    train(cloud, **DEVICES, secure_aggregation=True)
    _, (new, live) = promote(cloud, accuracy, 0.8)
    assert (new.base_version, live.base_version, live.same_devices_as) == (2, 1, new.run_id)
    assert (new.secure_aggregation, live.secure_aggregation, cloud.served) == (True, True, served)


@pytest.mark.parametrize("has_learner", [True])
def test_a_comparison_of_trees_goes_without_masks_only_if_their_run_has_declined_them(cloud):
    run = train(cloud, cohort={"device": 1}, secure_aggregation=False)
    _, asked = promote(cloud, 0.9, 0.8)
    assert [one.secure_aggregation for one in asked] == [False, False]

    undecided = run.model_copy(update={"input": run.input.model_copy(update={"secure_aggregation": None})})
    pair = pair_versions(undecided, cloud.versions[-1], 2, "devices")
    with pytest.raises(InvalidRunInput, match="sums cannot be masked"):
        start(cloud, "again", measure_pair(cloud.stores, pair, lambda _: None).input)


@pytest.mark.parametrize(("has_learner", "was_masked"), [(True, False), (False, True), (False, False)])
def test_devices_measure_a_version_of_a_learner_or_of_a_masked_run_with_masks(cloud, has_learner, was_masked):
    train(cloud, **DEVICES, secure_aggregation=was_masked)
    given = {"rounds": 0, "base_version": len(cloud.versions)}
    needs_masks = has_learner or was_masked
    assert (start(cloud, "two", given | DEVICES).masks is not None) == needs_masks
    alone = given | {"cohort": {"device": 1}}
    with pytest.raises(InvalidRunInput, match="--no-secure-aggregation") if needs_masks else nullcontext():
        start(cloud, "one", alone)
    assert start(cloud, "declined", alone | {"secure_aggregation": False}).masks is None


def test_later_roll_outs_show_that_comparison_in_both_directions(cloud):
    train(cloud, **DEVICES)
    promote(cloud, 0.7, 0.8)
    first, second = (read_manifest(cloud.models, "toy", version) for version in (1, 2))
    cloud.rollouts.roll_out(first, 100)
    assert cloud.rollouts.roll_out(second, 10).warning.startswith(
        "Warning: version 2 is worse than version 1: its accuracy is 70.0 %, "
        "compared with 80.0 % on the same test examples. "
        "Both were measured on the devices, with 100 examples."
    )
    back = read_comparison(cloud.models.get, first, second)
    assert (back.value, back.other_value, back.is_same_data, back.is_worse) == (0.8, 0.7, True, False)


@pytest.mark.parametrize(("published", "verb"), [(0.81, "seems"), (0.83, "is")])
def test_a_lead_that_may_be_chance_is_called_so_once_and_still_goes_live(cloud, monkeypatch, published, verb):
    found = Assessment(metric="accuracy", examples=100, intervals={"accuracy": (0.72, 0.87)})
    monkeypatch.setattr(cloud, "report", partial(cloud.report, assessment=found))
    train(cloud, **DEVICES)
    promote(cloud, 0.81, 0.8)
    first, second = (read_manifest(cloud.models, "toy", version) for version in (1, 2))
    second = second.model_copy(update={"metrics": {"accuracy": published}, "lineage": Lineage().with_results(found)})
    summary = read_comparison(cloud.models.get, second, first).summary
    assert summary.startswith(f"Version 2 {verb} better than version 1")
    assert (summary.count("The difference may be chance"), cloud.served) == (1, 2)
    assert read_comparison(cloud.models.get, first, second).summary.count("may be chance") == 1


@pytest.mark.parametrize(("effective", "served"), [(19.5, 1), (20, 2)])
def test_many_examples_of_few_sources_leave_the_decision_to_a_person(cloud, monkeypatch, effective, served):
    found = Assessment(metric="accuracy", examples=5000, effective_examples=effective)
    monkeypatch.setattr(cloud, "report", partial(cloud.report, assessment=found, examples=5000))
    train(cloud, **DEVICES)
    promotion, _ = promote(cloud, 0.9, 0.8)
    assert cloud.served == served
    assert ("5,000 examples that are worth only 19 independent ones" in promotion.why) == (served == 1)
    first, second = (read_manifest(cloud.models, "toy", version) for version in (1, 2))
    summary = read_comparison(cloud.models.get, second, first).summary
    assert summary.startswith("Version 2 seems better" if served == 2 else "Version 2 cannot be compared")


def test_a_winner_far_below_the_figure_of_the_rolled_out_version_needs_a_person(cloud):
    serve_nothing(cloud)
    cloud.rollouts.roll_out(cloud.publish(metrics={"accuracy": 0.95}), 100)
    train(cloud, **DEVICES)
    decided, _ = promote(cloud, 0.6, 0.5)
    assert (decided.obstacle, cloud.served) == ("needs_person", None)
    assert "that version 2 had when published" in decided.why


def test_only_the_cause_of_a_failed_evaluation_names_a_site(cloud):
    cloud.join("north")
    train(cloud, sites=["north"])
    decided, _ = promote(cloud, failed_evaluation={"Error": "QuorumNotReached", "Cause": "north is paused"})
    assert (decided.obstacle, decided.cause, cloud.served) == ("needs_person", "north is paused", 1)
    assert "north" not in decided.why


def test_a_private_run_promotes_only_a_first_version(cloud):
    with pytest.raises(InvalidRunInput, match="live version 1, because no epsilon would cover"):
        train(cloud, **DEVICES, **PRIVATE)
    serve_nothing(cloud)
    train(cloud, **DEVICES, **PRIVATE)
    assert promote(cloud)[0].is_promoted


def test_a_version_that_went_live_during_a_private_run_stays(cloud):
    serve_nothing(cloud)
    train(cloud, **DEVICES, **PRIVATE)
    cloud.serve(1)
    assert (promote(cloud)[0].obstacle, cloud.served) == ("needs_person", 1)


def test_budgets_pay_for_one_more_measurement(cloud):
    cloud.join("north", {"tasks": {"toy": {"metrics_noise": 2}}, "budget": {"epsilon": 8, "delta": 1e-5}})
    given = {"sites": ["north"], "rounds": 1, "example_privacy": {"epsilon": 1}}
    (alone,) = start(cloud, "other", given).site_needs.budgets
    (compared,) = train(cloud, **given).site_needs.budgets
    assert compared.after > alone.after
    cloud.report("run", 0.9, deviation=0.01)
    _, (live,) = promote(cloud, 0.8)
    assert (live.base_version, cloud.served) == (1, 2)
