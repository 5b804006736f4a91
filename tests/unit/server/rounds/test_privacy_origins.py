"""What a private run publishes: each part is public, has noise, or is left out."""

import json

import dp_accounting
import numpy as np
import pytest
from sklearn.metrics import roc_auc_score

from edgetrain import keys
from edgetrain.contracts import DataIndex, EvaluatedRound, Lineage, ReservedRound, RunRecord, TaskOrigin
from edgetrain.errors import DataInvalid, InvalidRunInput, QuorumNotReached, TrainingFailed
from edgetrain.federated.privacy.conditions import list_version_conditions
from edgetrain.federated.privacy.origins import redact_lineage
from edgetrain.federated.weights import decode
from edgetrain.models.evaluation.comparison import compare_versions
from edgetrain.models.evaluation.verdicts import verdict_on
from edgetrain.server.comparison.gate import decide_choice
from edgetrain.server.history.reading import read_facts
from edgetrain.server.rounds.shared import read_spec
from edgetrain.storage.base import read_record
from tests.helpers.fakes.programs import CENTRED, SPEC, ToyProgram
from tests.helpers.rounds.federation import RUN, Federation, put_data, put_program
from tests.helpers.rounds.privacy import published, with_origin

PRIVATE = {"clip_norm": 0.5, "noise_multiplier": 2.0}
HELD_OUT = {"kind": "npz"}


def with_data(clients=10, source=HELD_OUT, spec=SPEC):
    world = Federation()
    put_data(world.stores, clients, source)
    put_program(world.stores, made=spec)
    return world


def gaussian(*noises):
    return dp_accounting.get_epsilon_gaussian(sum(noise**-2 for noise in noises) ** -0.5, 1e-5)


def states(manifest, index=None):
    return {condition.name: condition.state for condition in list_version_conditions(manifest, index)}


# --- base versions


def test_epsilon_is_composed_along_the_base_versions_with_the_task_once(federation):
    with_origin(federation, TaskOrigin(kind="noise", release="once", noise_multiplier=3))
    for count, base in enumerate((None, 1, 2), 1):
        manifest = published(federation, f"run-{count}", privacy=PRIVATE, base_version=base)
        assert manifest.lineage.epsilon == pytest.approx(gaussian(3, *[2] * 2 * count), abs=2e-3)
    assert set(states(manifest).values()) == {"holds"}
    assert manifest.lineage.dataset_id is None


def test_no_descendant_of_a_plain_version_has_an_epsilon(federation):
    assert list_version_conditions(published(federation, "plain")) == ()
    for base in (1, 2):
        manifest = published(federation, f"from-{base}", privacy=PRIVATE, base_version=base)
        assert not {"epsilon", "cohort_epsilon"} & manifest.lineage.model_dump().keys()
        (broken,) = [condition for condition in list_version_conditions(manifest) if condition.state != "holds"]
        assert broken.why == "The model has no epsilon: it descends from version 1, which was trained without privacy."


def test_a_run_of_an_earlier_version_ends_as_it_began_and_shows_what_is_broken():
    world = with_data(source={"kind": "csv"})
    with_origin(world, TaskOrigin(kind="public"))
    world.start(privacy=PRIVATE, rounds=2, clients_per_round=10)
    record = json.loads(world.runs.get(keys.run_record(RUN)))
    for name in ("format", "origins", "count_sensitivity", "counts_device_rounds"):
        del record[name]
    world.runs.put(keys.run_record(RUN), json.dumps(record).encode())
    manifest = published(world, RUN, privacy=PRIVATE)
    assert manifest.lineage.epsilon == pytest.approx(gaussian(2, 2), abs=2e-3)
    assert states(manifest) == {"task": "unknown", "metrics": "unknown", "base": "holds", "counts": "broken"}
    index = read_record(world.stores.data, keys.dataset_index("toy", "d1"), DataIndex)
    assert states(manifest, index)["metrics"] == "broken"
    assert published(world, "later", privacy=PRIVATE, base_version=1).lineage.epsilon is None


def test_a_new_part_of_a_version_needs_an_origin(federation):
    published(federation, RUN, privacy=PRIVATE)
    origins = federation.record(keys.run_record(RUN), RunRecord).origins
    model = federation.closed(2).privacy.model
    for lineage, files in ((Lineage(doubt_score=0.4), []), (Lineage(), ["doubt_score"])):
        with pytest.raises(DataInvalid, match="doubt_score has no known origin"):
            redact_lineage(lineage, files, origins, model)


# --- the task


@pytest.mark.parametrize(
    ("origin", "source", "remedy"),
    [
        (TaskOrigin(kind="clients"), {"kind": "csv"}, "--bounds and --categories"),
        (None, {"kind": "csv"}, "--task FILE, or import the data again"),
    ],
)
def test_a_task_that_may_have_the_clients_values_is_refused(origin, source, remedy):
    world = with_data(source=source)
    with_origin(world, origin)
    with pytest.raises(InvalidRunInput, match=remedy):
        world.start(privacy=PRIVATE)
    assert world.start("plain").more_rounds


@pytest.mark.parametrize(
    ("source", "is_refused"),
    [
        ({"kind": "voc"}, True),
        ({"kind": "voc", "public_classes": True}, False),
        ({"kind": "voc", "dataset": "bccd"}, False),
    ],
)
def test_classes_from_annotations_have_to_be_named(source, is_refused):
    world = with_data(source=source)
    key = keys.dataset_index("toy", "d1")
    index = read_record(world.stores.data, key, DataIndex).model_copy(update={"labels": SPEC.labels or ("a", "b")})
    world.stores.data.put(key, index.model_dump_json().encode())
    if is_refused:
        with pytest.raises(InvalidRunInput, match="again with --classes"):
            world.start(privacy=PRIVATE)
    else:
        assert world.start(privacy=PRIVATE).is_private


# --- a test set that belongs to the clients


def test_only_the_last_model_is_measured_with_noise_that_is_charged():
    world = with_data(clients=200)
    exact = published(
        world, "plain", rounds=1, clients_per_round=200, evaluation_clients=199, client={"learning_rate": 1e-9}
    )
    truth = world.record(keys.evaluated_round("plain", 1), EvaluatedRound).spread["accuracy"].mean
    world.stores.data.objects.pop(keys.test_data("toy", "d1"))
    manifest = published(world, RUN, clients_per_round=200, privacy={"clip_norm": 1e-6, "noise_multiplier": 1.0})
    assert world.record(keys.evaluated_round(RUN, 1), EvaluatedRound).metrics == {}
    assert [*manifest.metrics] == ["accuracy"] != [*exact.metrics]
    (share,) = world.state_table.privacy_budget("toy").runs
    assert 0 < abs(manifest.metrics["accuracy"] - truth) < 6 * share.metric_noise / 200
    assert manifest.lineage.epsilon == pytest.approx(gaussian(1, 1, share.metric_noise), abs=2e-3)


def test_clients_give_the_score_that_decides_and_the_calibration_for_the_price_of_one_measurement():
    world = with_data(clients=200, spec=SPEC.model_copy(update={"metrics": ("recall", "auc", "accuracy")}))
    world.programs.program.spec = read_spec(world.stores, "toy", "p1")
    manifest = published(world, RUN, rounds=1, clients_per_round=200, privacy={"clip_norm": 1, "noise_multiplier": 1.0})
    index = read_record(world.stores.data, keys.dataset_index("toy", "d1"), DataIndex)
    tests = [decode(world.stores.data.get(one.key)) for one in index.client_tests]
    x, y = (np.concatenate([test[name] for test in tests]) for name in ("x", "label"))
    each_client_once = np.concatenate([np.full(len(test["x"]), 1 / len(test["x"])) for test in tests])
    logits = ToyProgram().infer(decode(world.stores.models.get(keys.model_file("toy", 1, keys.WEIGHTS_FILE))), x)
    exact = roc_auc_score(y, logits[:, 1] - logits[:, 0], sample_weight=each_client_once)
    deviation = manifest.lineage.metrics_deviation
    assert [*manifest.metrics] == ["auc", "accuracy"]
    assert manifest.metrics["auc"] == pytest.approx(exact, abs=6 * deviation)
    (share,) = world.state_table.privacy_budget("toy").runs
    assert manifest.lineage.epsilon == pytest.approx(gaussian(1, share.metric_noise), abs=2e-3)
    for verdict in (verdict_on(manifest), read_facts(world.stores, RUN).verdict):
        assert (verdict.calibration.label, "noise ±" in verdict.summary) == ("yes", True)
        assert not any("sites" in remark for remark in verdict.remarks)


@pytest.mark.parametrize(("value", "is_promoted"), [(0.78, True), (0.7, False)])
def test_the_gate_holds_back_a_private_version_only_if_noise_cannot_explain_its_loss(value, is_promoted):
    made = published(with_data(clients=200), RUN, rounds=1, clients_per_round=200, privacy=PRIVATE)
    lineage = made.lineage.model_copy(update={"metrics_deviation": 0.02})
    live, new = (
        made.model_copy(update={"version": version, "metrics": {"auc": auc, "accuracy": 1 - auc}, "lineage": lineage})
        for version, auc in ((1, 0.8), (2, value))
    )
    assert decide_choice(new.metrics, compare_versions(new, live)).is_good_enough == is_promoted


def test_a_run_that_gets_more_rounds_is_charged_for_each_of_its_measurements():
    world = with_data(clients=200)
    given = {"run_id": RUN, "clients_per_round": 200, "privacy": {"clip_norm": 1, "noise_multiplier": 4.0}}
    for rounds in (1, 2):
        world.start(f"of-{rounds}", rounds=rounds, **given)
        world.reserve(rounds)
        world.state_table.run_rows[RUN] = world.state_table.run(RUN).model_copy(update={"status": "SUCCEEDED"})
    (share,) = world.state_table.privacy_budget("toy").runs
    epsilon = world.record(keys.round_privacy(RUN, 2), ReservedRound).privacy.epsilon
    assert share.measurements == 2
    assert epsilon == pytest.approx(gaussian(4, 4, share.metric_noise, share.metric_noise), abs=2e-3)


def test_with_few_clients_the_metrics_are_left_out_and_the_version_says_so():
    manifest = published(with_data(), RUN, privacy=PRIVATE)
    assert manifest.metrics == {}
    assert manifest.lineage.epsilon == pytest.approx(gaussian(2, 2), abs=2e-3)
    assert any("There are no metrics" in condition.why for condition in list_version_conditions(manifest))


@pytest.mark.parametrize(
    ("spec", "given", "sentence"),
    [
        (CENTRED, {}, "would publish its means and variances .* --public-test"),
        (SPEC, {"target": {"metric": "accuracy", "value": 0.9}}, "target: .* --public-test"),
        (SPEC, {"privacy": {**PRIVATE, "max_error": 3}}, "max_error: expected none"),
        (SPEC, {"privacy": {**PRIVATE, "device_rounds": 3}}, "device_rounds: expected none"),
    ],
)
def test_what_cannot_be_left_out_is_refused(spec, given, sentence):
    with pytest.raises(InvalidRunInput, match=sentence):
        with_data(spec=spec).start(**{"privacy": PRIVATE, **given})


# --- refusals


@pytest.mark.parametrize("is_caused_by_data", [True, False])
def test_clients_whose_training_diverges_do_not_end_the_run(federation, is_caused_by_data):
    def diverge(call):
        if call < 3:
            raise TrainingFailed("the loss is nan")

    federation.start(privacy=PRIVATE, clients_per_round=10)
    federation.reserve()
    federation.select()
    if is_caused_by_data:
        federation.programs.program.fault = diverge
        federation.train(federation.cohort())
        assert federation.seal() == (0,)
    else:
        federation.train(federation.cohort()[3:])
        with pytest.raises(QuorumNotReached):
            federation.seal()
