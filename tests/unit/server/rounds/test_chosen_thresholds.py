"""Versions with an operator's thresholds, and the runs that continue from them."""

from dataclasses import replace
from types import SimpleNamespace

import numpy as np
import pytest
from scipy.special import softmax

from edgetrain import keys
from edgetrain.cloud.registry import verify_model
from edgetrain.contracts import DataIndex, PublishModelRequest, RoundRequest, ServedPointer, TaskOrigin, TaskSpec
from edgetrain.contracts.drift import Reference
from edgetrain.contracts.versions import VersionAccess
from edgetrain.errors import InvalidRunInput, UsageError
from edgetrain.federated.weights import decode
from edgetrain.models.evaluation.comparison import warn_about
from edgetrain.models.evaluation.verdicts import CHOSEN_THRESHOLDS, UNMEASURED_THRESHOLDS, verdict_on
from edgetrain.runs.privacy.budgets import read_privacy
from edgetrain.sdk.models.choosing_thresholds import publish_thresholds
from edgetrain.server.history.reading import read_facts
from edgetrain.server.reports.page import report
from edgetrain.server.rounds.best_round import choose_best_round
from edgetrain.server.rounds.evaluate_model import evaluate_model
from edgetrain.server.rounds.publish_model import publish_model
from edgetrain.server.rounds.verification.verify_run import verify_run
from edgetrain.server.state.comparisons import read_comparison
from edgetrain.server.state.live_version import read_manifest
from edgetrain.server.state.run_context import StoredContext
from edgetrain.server.state.version_access import is_open
from edgetrain.server.validation.run import check_run
from edgetrain.simulation.federation import wrap_as_federation
from edgetrain.storage.base import read_record, write_record
from tests.helpers.fakes.programs import SPEC, ToyProgram, ToyPrograms
from tests.helpers.rounds.federation import RUN, Federation, put_data, put_program
from tests.helpers.rounds.privacy import published, with_origin

TASK = SPEC.with_thresholds((0.7, 0.3))
CHOICE = {"rounds": 0, "base_version": 1, "thresholds": {"yes": 0.8}, "publish": True}
PRIVACY = {"noise_multiplier": 2, "clip_norm": 1}


def make_world(source=None, **run):
    """Return a federation with version 1, which has the task's thresholds."""
    world = Federation(programs=ToyPrograms(ToyProgram(TASK)))
    put_data(world.stores, 10, source, test_examples=400)
    put_program(world.stores, made=TASK)
    with_origin(world, TaskOrigin(kind="public"))
    published(world, "first", **run)
    return world


def choose(world, name="choice", delay=1, **given):
    """Play a run without rounds, with each step twice, and return its version, which is dated `delay` seconds on."""
    world.start(name, **CHOICE | given)
    for _ in range(2):
        evaluate_model(world.stores, world.sessions, world.programs, RoundRequest(run_id=name, round=1, is_last=True))
        reply = publish_model(world.stores, PublishModelRequest(run_id=name), clock=lambda: world.clock() + delay)
    return read_manifest(world.stores.models, "toy", reply.version)


def read_file(world, version, name, kind):
    return read_record(world.stores.models, keys.model_file("toy", version, name), kind)


def compute_accuracy(world, version, threshold):
    model = decode(world.stores.models.get(keys.model_file("toy", version, keys.WEIGHTS_FILE)))
    test = decode(
        world.stores.data.get(read_record(world.stores.data, keys.dataset_index("toy", "d1"), DataIndex).test.key)
    )
    return np.mean((softmax(test["x"] @ model["kernel"] + model["bias"], 1)[:, 1] >= threshold) == test["label"])


def make_live(world, version):
    pointer = ServedPointer(task="toy", version=version, manifest_sha256="0" * 64, promoted_at="now")
    world.stores.models.put(keys.served_pointer("toy"), pointer.model_dump_json().encode())


def list_notes(world, **given):
    return " ".join(check_run(StoredContext(world.stores, None), {"task": "toy", **given}).notes)


def test_a_choice_is_a_new_version_with_the_same_weights_and_its_own_results():
    world = make_world()
    models = world.stores.models
    first = read_manifest(world.stores.models, "toy", 1)
    write_record(models, keys.model_file("toy", 1, keys.ACCESS_FILE), VersionAccess(is_open=False, decided_at="now"))
    second = choose(world)
    changed = {one.name for one, old in zip(second.files, first.files, strict=True) if one.sha256 != old.sha256}
    assert (second.version, changed) == (2, {keys.SPEC_FILE, keys.REFERENCE_FILE})
    assert read_file(world, 2, keys.SPEC_FILE, TaskSpec) == TASK.with_thresholds((0.2, 0.8))
    assert second.metrics["accuracy"] == pytest.approx(compute_accuracy(world, 2, 0.8))
    assert first.metrics["accuracy"] == pytest.approx(compute_accuracy(world, 1, 0.3))
    assert first.metrics["accuracy"] != second.metrics["accuracy"]
    assert [getattr(second.lineage, name) for name in ("weights_of", "run_id", "measured_in")] == [1, "first", "choice"]
    subjects = [
        {one.subject for one in read_file(world, at, keys.REFERENCE_FILE, Reference).counts.histograms} for at in (1, 2)
    ]
    assert subjects[0] - subjects[1] == {"answer"}
    assert not is_open(second, models.get, world.runs.get)
    assert all(file.intact for file in verify_model(wrap_as_federation(world.stores), second))
    assert all(verify_run(world.runs, models, run).verified for run in ("first", "choice"))
    assert verdict_on(second).remarks[-1] == CHOSEN_THRESHOLDS
    assert "false alarms" in report(read_facts(world.stores, "choice"))


def test_without_publish_the_thresholds_are_only_measured():
    world = make_world()
    assert choose(world, publish=False).version == 1
    evaluation = read_facts(world.stores, "choice").evaluation
    assert evaluation.metrics["accuracy"] == pytest.approx(compute_accuracy(world, 1, 0.8))
    assert "When it was published" not in str(evaluation.verdict)


@pytest.mark.parametrize("threshold", [0.8, 0.5])
def test_later_runs_keep_them_until_the_tasks_change(threshold):
    world = make_world()
    choose(world, thresholds={"yes": threshold})
    assert "keeps the thresholds that an operator has chosen for version 2" in list_notes(world, base_version=2)
    for version in (3, 4):
        later = published(world, f"run-{version}", base_version=version - 1)
        assert later.metrics["accuracy"] == pytest.approx(compute_accuracy(world, version, threshold))
        assert read_file(world, version, keys.SPEC_FILE, TaskSpec).thresholds == {0.8: (0.2, 0.8), 0.5: None}[threshold]
        assert later.lineage.weights_of is None
    put_program(world.stores, "p2", made=SPEC.with_thresholds((0.6, 0.4)))
    assert "The task's thresholds have changed" in list_notes(world, base_version=4)
    assert published(world, "changed", base_version=4).lineage.thresholds == {"yes": 0.4, "no": 0.6}


@pytest.mark.parametrize("threshold", [0.8, 0.5])
def test_any_run_keeps_those_of_the_live_version_unless_it_names_others_or_the_tasks_change(threshold):
    world = make_world()
    choose(world, thresholds={"yes": threshold})
    make_live(world, 1)
    assert "thresholds" not in list_notes(world)
    make_live(world, 2)
    for version, given in enumerate(({}, {"base_version": 1}), 3):
        assert "keeps the thresholds that an operator has chosen for version 2" in list_notes(world, **given)
        later = published(world, f"run-{version}", **given)
        assert later.metrics["accuracy"] == pytest.approx(compute_accuracy(world, version, threshold))
        assert verdict_on(later).remarks[-1] == CHOSEN_THRESHOLDS
    assert published(world, "named", thresholds={"yes": 0.1}).lineage.thresholds["yes"] == 0.1
    assert published(world, "from-a-later-choice", base_version=5).lineage.thresholds["yes"] == 0.1
    put_program(world.stores, "p2", made=SPEC.with_thresholds((0.6, 0.4)))
    assert "The task's thresholds have changed" in list_notes(world)
    assert published(world, "changed").lineage.thresholds["yes"] == 0.4


def finish(world, position):
    """Play the remaining rounds of the run `RUN`, publish twice, and return its version."""
    while position.more_rounds:
        position = world.play(position.next_round)
    first, second = (publish_model(world.stores, PublishModelRequest(run_id=RUN)) for _ in range(2))
    assert first == second
    return read_manifest(world.stores.models, "toy", first.version)


@pytest.mark.parametrize("threshold", [0.8, 0.5])
@pytest.mark.parametrize("given", [{}, {"thresholds": {"yes": 0.1}}])
def test_added_rounds_keep_a_choice_that_is_live(threshold, given):
    world = make_world()
    own = finish(world, world.start(rounds=2, **given))
    make_live(world, choose(world, base_version=own.version, thresholds={"yes": threshold}).version)
    later = finish(world, world.start("again", run_id=RUN, rounds=4, **given))
    assert read_file(world, 4, keys.SPEC_FILE, TaskSpec).thresholds == {0.8: (0.2, 0.8), 0.5: None}[threshold]
    assert later.metrics["accuracy"] == pytest.approx(compute_accuracy(world, 4, threshold))
    assert verdict_on(later).remarks[-1] == CHOSEN_THRESHOLDS
    verdict = read_facts(world.stores, RUN).verdict
    assert verdict.summary == verdict_on(later).summary
    assert "Before round 3, the run measured with other thresholds: an operator has changed them." in verdict.remarks
    assert verify_run(world.runs, world.stores.models, RUN).verified
    # The choice also lasts once the version that has inherited it is live.
    make_live(world, 4)
    last = finish(world, world.start("more", run_id=RUN, rounds=5, **given))
    assert (last.lineage.thresholds, last.lineage.thresholds_since) == (later.lineage.thresholds, 3)


def test_a_run_follows_a_choice_and_its_rollback_from_the_next_round_on():
    world = make_world()
    choose(world, thresholds={"yes": 0.99})
    world.start(rounds=3)
    world.play(1)
    make_live(world, 2)
    chosen = finish(world, world.play(2))
    assert chosen.metrics["accuracy"] == pytest.approx(compute_accuracy(world, 3, 0.99))
    facts = read_facts(world.stores, RUN)
    better = (replace(facts.rounds[0], metrics={"accuracy": 1.0}), *facts.rounds[1:])
    assert "was better" not in str(replace(facts, rounds=better).verdict)
    assert "Round 1 was better" in str(replace(facts, rounds=better, thresholds_since=None).verdict)
    make_live(world, 1)
    undone = finish(world, world.start("again", run_id=RUN, rounds=4))
    assert undone.metrics["accuracy"] == pytest.approx(compute_accuracy(world, 4, 0.3))
    assert undone.lineage.task_thresholds is None


def test_a_run_keeps_the_thresholds_that_it_names_against_an_earlier_choice():
    world = make_world()
    make_live(world, choose(world, delay=-60).version)
    named = finish(world, world.start(rounds=2, thresholds={"yes": 0.1}))
    assert (named.lineage.thresholds["yes"], named.lineage.thresholds_since) == (0.1, None)


def test_a_best_round_from_before_a_choice_is_measured_again(monkeypatch):
    compared = []

    def keep_first(earlier, run, number, validation, classes, is_constant):
        compared.append(earlier)
        return earlier or choose_best_round(earlier, run, number, validation, classes, is_constant=is_constant)

    monkeypatch.setattr("edgetrain.server.rounds.evaluate_model.choose_best_round", keep_first)
    world = make_world()
    own = finish(world, world.start(rounds=2, keep="best"))
    make_live(world, choose(world, base_version=own.version).version)
    later = finish(world, world.start("again", run_id=RUN, rounds=4, keep="best"))
    assert (own.lineage.round, later.lineage.round, later.lineage.thresholds["yes"]) == (1, 1, 0.8)
    # The two halves of the test set have the same size.
    for version, best, threshold in ((own, compared[1], 0.3), (later, compared[3], 0.8)):
        both = (version.metrics["accuracy"] + best.value) / 2
        assert both == pytest.approx(compute_accuracy(world, version.version, threshold))
    facts = read_facts(world.stores, RUN)
    assert facts.last.metrics == later.metrics != own.metrics
    assert facts.verdict.summary == verdict_on(later).summary != verdict_on(own).summary
    assert facts.quality.quality.thresholds["yes"] == 0.8
    references = [read_file(world, one.version, keys.REFERENCE_FILE, Reference) for one in (own, later)]
    assert references[0] != references[1]


def test_a_choice_after_the_last_round_gives_an_unmeasured_copy():
    world = make_world()
    choose(world)
    world.start(rounds=1)
    position = world.play(1)
    make_live(world, 2)
    copy = finish(world, position)
    assert (copy.version, copy.lineage.weights_of, world.state_table.run(RUN).model_version) == (4, 3, 4)
    assert read_file(world, 4, keys.SPEC_FILE, TaskSpec).thresholds == (0.2, 0.8)
    assert "accuracy" not in copy.metrics
    assert verify_run(world.runs, world.stores.models, RUN).verified


def test_a_private_run_follows_a_choice():
    world = make_world({"kind": "csv"}, privacy=PRIVACY)
    session = SimpleNamespace(federation=wrap_as_federation(world.stores), reporter=SimpleNamespace(note=[].append))
    first = read_manifest(world.stores.models, "toy", 1)
    make_live(world, publish_thresholds(session, first, "10%", {}).version)
    world.start("again", run_id="first", rounds=3, clients_per_round=10, privacy=PRIVACY)
    later = published(world, "first", rounds=3, privacy=PRIVACY)
    assert (later.lineage.thresholds["yes"], later.lineage.thresholds_since) == (0.1, 3)


def test_the_same_weights_with_other_thresholds_are_a_trade_and_not_worse():
    world = make_world()
    first = read_manifest(world.stores.models, "toy", 1)
    second = choose(world, thresholds={"yes": 0.99})
    assert second.metrics["accuracy"] < first.metrics["accuracy"]
    comparison = read_comparison(world.stores.models.get, second, first)
    assert not comparison.is_worse
    assert comparison.summary.startswith("Version 2 has the weights of version 1, with other thresholds. Of ")
    now, before = (verdict_on(one).assessment.classes["yes"] for one in (second, first))
    assert f"it finds {now.right} of {now.examples} with {now.answers - now.right} false" in comparison.summary
    assert (
        f"instead of {before.right} of {before.examples} with {before.answers - before.right} false"
        in comparison.summary
    )
    assert comparison.summary.endswith(comparison.threshold_change)
    assert warn_about(second, comparison).endswith(comparison.threshold_change)
    assert "worse than version" not in warn_about(second, comparison)


@pytest.mark.parametrize(
    ("given", "named"),
    [
        ({"thresholds": None}, "publish: expected none"),
        ({"rounds": 1}, "publish: expected none"),
        ({"thresholds": {"maybe": 0.1}}, "class 'maybe'"),
        ({"thresholds": {"yes": 0.6, "no": 0.6}}, "add up to 1.2 for all classes"),
        ({"thresholds": {"yes": 10}}, "thresholds.yes"),
    ],
)
def test_what_does_not_fit_is_refused_by_name(given, named):
    with pytest.raises(InvalidRunInput, match=named):
        make_world().start("choice", **CHOICE | given)


def test_a_private_version_gets_other_thresholds_without_a_look_at_its_clients_examples():
    world = make_world({"kind": "csv"}, privacy=PRIVACY)
    deployed = wrap_as_federation(world.stores)
    first = read_manifest(world.stores.models, "toy", 1)
    notes = []
    assert not (
        first.lineage.assessment and (first.lineage.assessment.trades or first.lineage.assessment.miscalibration)
    )
    with pytest.raises(InvalidRunInput, match="version 1 is private"):
        world.start("choice", **CHOICE)
    before = read_privacy(deployed, "toy")
    session = SimpleNamespace(federation=deployed, reporter=SimpleNamespace(note=notes.append))
    second = publish_thresholds(session, first, "10%", {})
    assert "would not cover results" in notes[0]
    assert read_file(world, 2, keys.SPEC_FILE, TaskSpec).thresholds == (0.9, 0.1)
    assert (second.metrics, second.lineage.privacy) == ({}, first.lineage.privacy)
    assert verdict_on(second).summary == f'It answers "yes" from a probability of 0.1 on. {UNMEASURED_THRESHOLDS}'
    assert read_privacy(deployed, "toy") == before
    assert published(world, "later", base_version=2, privacy=PRIVACY).lineage.thresholds["yes"] == 0.1
    with pytest.raises(UsageError, match="has these thresholds already"):
        publish_thresholds(session, second, 0.1, {})


def test_a_public_test_set_measures_them_for_a_private_version():
    world = make_world({"kind": "csv", "test_sha256": "0" * 64}, privacy=PRIVACY)
    second = choose(world)
    assert verdict_on(second).assessment.trades
    assert (second.lineage.dataset_id, second.lineage.test_dataset_id) == (None, None)
    assert read_privacy(wrap_as_federation(world.stores), "toy").without_privacy == ()
