"""Runs without rounds, on the imported test set."""

from dataclasses import replace

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.cloud.registry import describe_model, find_model
from edgetrain.contracts import (
    InputSpec,
    Manifest,
    PublishModelRequest,
    ReportedRound,
    RoundRequest,
    RunRecord,
    TaskOrigin,
)
from edgetrain.contracts.evaluations import OWN_TEST_SET
from edgetrain.errors import InvalidRunInput, ModelNotFound, RunInputDiffers
from edgetrain.federated import weights
from edgetrain.federated.weights import decode
from edgetrain.importing.tasks.programs import current_program
from edgetrain.inputs import Windows
from edgetrain.models.evaluation.evaluations import describe_run_evaluation, join_evaluations
from edgetrain.models.runtime.central import Point
from edgetrain.models.runtime.metrics.evaluation import evaluate
from edgetrain.runs.privacy.budgets import read_privacy
from edgetrain.runs.privacy.evaluations import check_evaluation
from edgetrain.server.history.reading import read_facts
from edgetrain.server.reports.page import report
from edgetrain.server.rounds.evaluate_model import evaluate_model
from edgetrain.server.rounds.publish_model import publish_model
from edgetrain.server.rounds.verification.verify_run import verify_run
from edgetrain.server.state.evaluation_plans import plan_evaluation
from edgetrain.server.state.run_history import read_run_record
from edgetrain.simulation import comparing
from edgetrain.simulation.federation import wrap_as_federation
from edgetrain.storage.base import read_record
from tests.helpers.fakes.devices import Deployment
from tests.helpers.fakes.federation import MemoryExecutions
from tests.helpers.fakes.programs import SPEC, ToyProgram
from tests.helpers.rounds.federation import RUN, Federation, put_data, put_live_pointer, put_program
from tests.helpers.rounds.privacy import published, with_origin

MEASURE = {"rounds": 0, "base_version": 1}


@pytest.fixture
def trained(federation):
    """Return a federation whose run has published version 1."""
    federation.start(rounds=1)
    federation.play()
    publish_model(federation.stores, PublishModelRequest(run_id=RUN))
    return federation


def test_it_gives_the_metrics_of_the_version_publishes_nothing_and_may_be_repeated(trained):
    before = set(trained.stores.models.keys(""))
    position = trained.start("measure", **MEASURE)
    assert (position.more_rounds, position.last_evaluation.round) == (False, 1)
    for _ in range(2):
        request = RoundRequest(run_id="measure", round=1, is_last=True)
        evaluate_model(trained.stores, trained.sessions, trained.programs, request)
        reply = publish_model(trained.stores, PublishModelRequest(run_id="measure"))
    facts = read_facts(trained.stores, "measure")
    of_run = read_facts(trained.stores, RUN)
    assert (facts.status, facts.row.model_version, facts.rounds, reply.version) == ("SUCCEEDED", None, (), 1)
    assert set(trained.stores.models.keys("")) == before
    assert facts.evaluation.metrics == of_run.last.metrics
    assert facts.verdict.summary == of_run.verdict.summary
    assert (facts.row.result.metric, facts.row.result.value) == ("accuracy", of_run.last.metrics["accuracy"])
    assert read_record(trained.stores.runs, keys.reported_round("measure", 1), ReportedRound).assessment.worst == (), (
        "every caller of the API may read it"
    )
    assert facts.verdict.assessment.worst == of_run.verdict.assessment.worst
    assert "edgetrain evaluate toy --version 1<" in report(facts)
    with pytest.raises(RunInputDiffers, match="rounds was 0, now 3"):
        trained.start("longer", run_id="measure", rounds=3, base_version=1)


@pytest.mark.parametrize(
    ("given", "named"),
    [
        ({"base_version": None}, "rounds is 0: expected 1 or more; or base_version"),
        ({"client": {"epochs": 2}}, "client: expected none"),
        ({"strategy": {"name": "fedadam"}}, "strategy: expected none"),
        ({"promote": True}, "promote: expected none"),
        ({"example_privacy": {"epsilon": 3}}, "example_privacy: expected none"),
        ({"secure_aggregation": True}, "secure_aggregation: expected none"),
        ({"cohort": {"lambda": 1, "device": 2}, "clients_per_round": 3}, "cohort.lambda: expected 0"),
    ],
)
def test_what_it_would_not_use_is_refused_by_name(trained, given, named):
    with pytest.raises(InvalidRunInput, match=named):
        trained.start("measure", **MEASURE | given)


def test_a_version_that_is_missing_or_reads_its_inputs_differently_is_refused(trained):
    with pytest.raises(ModelNotFound):
        trained.start("measure", rounds=0, base_version=2)
    named = SPEC.model_copy(update={"input_spec": InputSpec(names=["a", "b", "c"])})
    trained.stores.models.put(keys.model_file("toy", 1, keys.SPEC_FILE), named.model_dump_json().encode())
    put_program(trained.stores, "p2", made=named.model_copy(update={"input_spec": InputSpec(names=["b", "a", "d"])}))
    with pytest.raises(InvalidRunInput, match=r"column c was removed.*--data"):
        trained.start("measure", **MEASURE)


def test_data_with_a_privacy_budget_are_not_measured_without_noise(trained):
    trained.state_table.change_privacy_budget("toy", lambda budget: budget.model_copy(update={"epsilon": 4.0}))
    with pytest.raises(InvalidRunInput, match=r"have a privacy budget.*edgetrain evaluate --data"):
        trained.start("measure", **MEASURE)


@pytest.mark.parametrize("is_public", [False, True])
def test_an_evaluation_on_clients_examples_is_a_use_without_privacy(is_public):
    world = Federation()
    put_data(world.stores, 10, {"kind": "csv"} | ({"test_sha256": "0" * 64} if is_public else {}))
    put_program(world.stores)
    with_origin(world, TaskOrigin(kind="public"))
    published(world, "private", privacy={"noise_multiplier": 2, "clip_norm": 1})
    deployed = wrap_as_federation(world.stores)
    given = {"task": "toy", **MEASURE}
    assert bool(check_evaluation(deployed, given | {"force": True})) is not is_public
    with pytest.raises(InvalidRunInput, match="--force"):
        check_evaluation(deployed, given | {"cohort": {"device": 3}})
    world.start("measure", **MEASURE, force=not is_public)
    assert read_privacy(deployed, "toy").without_privacy == (), "nothing is measured yet"
    evaluate_model(world.stores, world.sessions, world.programs, RoundRequest(run_id="measure", round=1, is_last=True))
    uses = [(use.kind, use.id) for use in read_privacy(deployed, "toy").without_privacy]
    assert uses == ([] if is_public else [("evaluation", "measure")])


def test_so_is_the_comparison_of_a_private_run_with_central_training_even_if_it_is_interrupted(federation, monkeypatch):
    def interrupt(*_):
        raise KeyboardInterrupt

    published(federation, "private", privacy={"noise_multiplier": 2, "clip_norm": 1})
    deployed = replace(wrap_as_federation(federation.stores), executions=MemoryExecutions())
    monkeypatch.setattr(comparing, "TrainingProgram", lambda _body, spec: ToyProgram(spec))
    monkeypatch.setattr(comparing, "evaluate", interrupt)
    with pytest.raises(InvalidRunInput, match=r"is private.*--force"):
        comparing.compare(deployed, "private", comparing.Settings(), print)
    assert "epsilon" in describe_model(deployed, find_model(deployed, "toy")).lineage
    with pytest.raises(KeyboardInterrupt):
        comparing.compare(deployed, "private", comparing.Settings(force=True), print)
    assert "epsilon" not in describe_model(deployed, find_model(deployed, "toy")).lineage
    assert [(use.kind, use.id) for use in read_privacy(deployed, "toy").without_privacy] == [("comparison", "private")]


@pytest.mark.parametrize(("keep", "test_examples"), [("last", 40), ("best", 20)])
def test_central_training_is_measured_on_the_test_examples_of_the_run(federation, monkeypatch, keep, test_examples):
    """With `keep="best"`, half of the test set chooses the round, and the run reports the other half."""
    manifest = published(federation, "plain", keep=keep)
    final = weights.decode(federation.stores.models.get(keys.model_file("toy", manifest.version, keys.WEIGHTS_FILE)))

    def reach_the_runs_model(program, _initial, _train, test, *_):
        yield Point(1.0, 1.0, evaluate(program, final, *test))

    monkeypatch.setattr(comparing, "TrainingProgram", lambda _body, spec: ToyProgram(spec))
    monkeypatch.setattr(comparing, "train_centrally", reach_the_runs_model)
    deployed = replace(wrap_as_federation(federation.stores), executions=MemoryExecutions())
    compared = comparing.compare(deployed, "plain", comparing.Settings(), print)
    assert (compared.test_examples, compared.ways[0].loss) == (test_examples, manifest.metrics["loss"])
    stored = (federation.stores.data.get(member.key) for member in read_facts(deployed, "plain").data.clients)
    assert compared.ways[0].bytes_from_owners == sum(map(len, stored))


def test_devices_get_the_weights_in_the_new_order_or_else_the_versions_own_program(trained):
    def describe(columns):
        return SPEC.model_copy(update={"input_spec": InputSpec(names=[*columns])})

    def start(columns):
        put_program(trained.stores, columns, made=describe(columns))
        trained.start(columns, cohort={"lambda": 0, "device": 1}, clients_per_round=1, **MEASURE)
        weights = decode(trained.stores.runs.get(keys.global_model(columns, 0)))
        return read_run_record(trained.stores.runs, columns), weights[SPEC.weights[0].name]

    trained.stores.models.put(keys.model_file("toy", 1, keys.SPEC_FILE), describe("abc").model_dump_json().encode())
    removed, own = start("abd")
    reordered, moved = start("bac")
    assert removed.program_id == read_run_record(trained.stores.runs, RUN).program_id
    assert removed.measured_as.caveats == (OWN_TEST_SET,)
    reworded = removed.measured_as.model_copy(update={"caveats": ("Its test set is another one.",)})
    reported = ReportedRound(round=1, metrics={"accuracy": 0.5}, examples=40, sites=(), clients=(), spread={})
    own_test = describe_run_evaluation(removed.model_copy(update={"measured_as": reworded}), SPEC, reported)
    usual_test = describe_run_evaluation(reordered, SPEC, reported)
    assert join_evaluations(usual_test, usual_test).comparison.is_same_data
    assert not join_evaluations(usual_test, own_test).comparison.is_same_data
    assert reordered.program_id == "bac"
    assert np.array_equal(moved, own[[1, 0, 2]])


@pytest.mark.parametrize(("own", "expected"), [((0.7, 0.3), (0.7, 0.3)), (None, (0.5, 0.5)), ((0.1, 0.9), None)])
def test_a_version_is_measured_by_its_own_thresholds_in_the_current_program(trained, own, expected):
    put_program(trained.stores, "p2", made=SPEC.with_thresholds((0.1, 0.9)))
    body = SPEC.with_thresholds(own).model_dump_json().encode()
    trained.stores.models.put(keys.model_file("toy", 1, keys.SPEC_FILE), body)
    trained.start("measure", **MEASURE)
    record = read_run_record(trained.stores.runs, "measure")
    assert (record.program_id, record.thresholds) == ("p2", expected)


def test_a_version_is_measured_with_its_own_decoding_or_else_with_a_caveat(trained):
    averaging = SPEC.model_copy(update={"averages_boxes": True})
    put_program(trained.stores, "averaging", made=averaging)

    def start(name):
        trained.start(name, cohort={"lambda": 0, "device": 1}, clients_per_round=1, **MEASURE)
        return read_run_record(trained.stores.runs, name)

    assert start("own").program_id == read_run_record(trained.stores.runs, RUN).program_id
    manifest = read_record(trained.stores.models, key := keys.model_file("toy", 1, keys.MANIFEST_FILE), Manifest)
    manifest = manifest.model_copy(update={"lineage": manifest.lineage.model_copy(update={"program_id": None})})
    trained.stores.models.put(key, manifest.model_dump_json().encode())
    assert "serves slightly different boxes" in start("central").measured_as.caveats[0]


def test_a_worse_result_is_charted_and_needs_attention_while_the_version_is_in_use(trained):
    cloud = Deployment()
    key = keys.model_file("toy", 1, keys.MANIFEST_FILE)
    stores = replace(trained.stores, devices=cloud.devices)
    monitoring = cloud.devices.monitoring
    manifest = read_record(stores.models, key, Manifest)
    accuracy = manifest.metrics["accuracy"]

    def measure(run_id, loss):
        stores.models.put(
            key, manifest.model_copy(update={"metrics": {"accuracy": accuracy + loss}}).model_dump_json().encode()
        )
        trained.start(run_id, **MEASURE)
        stores.measures.take()
        for _ in range(2):
            evaluate_model(
                stores, trained.sessions, trained.programs, RoundRequest(run_id=run_id, round=1, is_last=True)
            )
        assert [(one.name, one.value) for one in stores.measures.take()] == [
            ("EvaluateModelWorsening", pytest.approx(100 * loss))
        ]
        assert publish_model(stores, PublishModelRequest(run_id=run_id)).metrics["accuracy"] == accuracy
        return [one.kind for one in monitoring.list_attention()]

    assert measure("a", 0.5) == []
    cloud.rollouts.roll_out(cloud.publish(1, task="toy"), 100)
    assert measure("b", 0.5) == ["evaluation"]
    assert measure("c", 0.01) == []
    assert [one.is_alarming for one in monitoring.list_evaluations("toy", 1)] == [True, True, False]


@pytest.mark.parametrize("rounds", [0, 2])
def test_the_live_version_is_resolved_once(trained, rounds):
    with pytest.raises(ModelNotFound, match="has no live version: promote one"):
        trained.start("next", rounds=rounds, base_version="live")
    for version in (1, 2):
        put_live_pointer(trained.stores, "toy", version)
        trained.start("next", rounds=rounds, base_version="live")
        assert trained.record(keys.run_record("next"), RunRecord).input.base_version == 1


@pytest.mark.parametrize("version", [0, -1, True, "1", "newest"])
def test_another_word_or_number_is_no_version(federation, version):
    with pytest.raises(InvalidRunInput, match=r"base_version.*1 or more, or live"):
        federation.start(base_version=version)


def test_after_another_hop_owners_measure_a_version_on_its_own_test_windows(trained):
    kinds = (Windows(channels=("a",), rate=4, length=8, hop=hop) for hop in (8, 4))
    old, new = (SPEC.model_copy(update={"input_spec": InputSpec(kind=kind.to_json())}) for kind in kinds)
    models = trained.stores.models
    models.put(keys.model_file("toy", 1, keys.SPEC_FILE), old.model_dump_json().encode())
    put_program(trained.stores, "p2", made=new)
    version = read_record(models, keys.model_file("toy", 1, keys.MANIFEST_FILE), Manifest)
    for is_remote, program_id in ((True, "p1"), (False, "p2")):
        plan = plan_evaluation(models, version, current_program(models, "toy"), new, is_remote=is_remote)
        assert plan.program.program_id == program_id


def test_a_programs_notices_become_the_versions_licence(federation):
    federation.stores.models.put(keys.program_file("toy", "p1", keys.NOTICES_FILE), b"all notices")
    federation.start(rounds=1)
    federation.play()
    publish_model(federation.stores, PublishModelRequest(run_id=RUN))
    assert federation.stores.models.get(keys.model_file("toy", 1, keys.LICENSE_FILE)) == b"all notices"


def test_runs_and_versions_go_on_after_a_build_that_averages_boxes(trained):
    stores = trained.stores
    put_program(stores, "averaging", made=SPEC.model_copy(update={"averages_boxes": True}))
    trained.start("next", base_version=1)
    following = read_run_record(stores.runs, "next")
    weights = stores.models.find(keys.model_file("toy", 1, keys.WEIGHTS_FILE))
    assert (following.program_id, following.initial_sha256) == ("averaging", weights.sha256)
    trained.start("longer", run_id=RUN, rounds=2)
    trained.play(2)
    verdict = verify_run(stores.runs, stores.models, RUN)
    assert (read_run_record(stores.runs, RUN).program_id, verdict.findings, len(verdict.rounds)) == ("p1", (), 2)
