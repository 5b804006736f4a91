"""Which runs publish `reference.json`, and what it counts."""

from collections import Counter
from unittest.mock import Mock

import pytest

from edgetrain import keys
from edgetrain.contracts import EvaluatedRound, InputSpec, Manifest, PublishModelRequest, RunRecord
from edgetrain.contracts.drift import EMPTY_REFERENCE, Reference
from edgetrain.federated.weights import decode
from edgetrain.inputs.tables.columns import Columns, Number
from edgetrain.server.history.monitoring import read_monitoring
from edgetrain.server.rounds.publish_model import publish_model
from edgetrain.server.rounds.run_reference import record_reference
from edgetrain.server.rounds.shared import read_spec
from edgetrain.storage.base import read_record
from tests.helpers.fakes.programs import SPEC
from tests.helpers.rounds.federation import RUN, put_data, put_program

PRIVATE = {"privacy": {"noise_multiplier": 1.0}, "clients_per_round": 10}
PUBLIC = {"split": "iid"}
OF_CLIENTS = {"kind": "leaf"}


def publish(world, source, test_examples=200, **given):
    put_data(world.stores, 10, source, test_examples)
    world.start(rounds=1, **given)
    if "privacy" in given:
        world.reserve()
    world.play()
    key = publish_model(world.stores, PublishModelRequest(run_id=RUN)).manifest_key
    return {one.name: world.stores.models.get(one.key) for one in read_record(world.stores.models, key, Manifest).files}


def test_it_counts_the_published_models_answers(federation):
    files = publish(federation, OF_CLIENTS)
    stores = federation.stores
    program = federation.programs.get(stores, "toy", federation.record(keys.run_record(RUN), RunRecord).program_id)
    logits = program.infer(decode(files[keys.WEIGHTS_FILE]), decode(stores.data.get(keys.test_data("toy", "d1")))["x"])
    reference = Reference.model_validate_json(files[keys.REFERENCE_FILE])
    assert reference.counts.histograms[0].categories == Counter(program.spec.labels[at] for at in logits.argmax(1))
    assert [*reference.ranges] == ["input 0", "input 1", "input 2"]


@pytest.mark.parametrize(
    ("source", "examples", "given", "expected"),
    [(PUBLIC, 50, PRIVATE, True), (OF_CLIENTS, 50, PRIVATE, False), (PUBLIC, 49, {}, False)],
)
def test_it_needs_enough_examples_that_no_epsilon_protects(federation, source, examples, given, expected):
    assert (keys.REFERENCE_FILE in publish(federation, source, examples, **given)) is expected
    assert (federation.runs.find(keys.round_reference(RUN, 1)) is not None) is expected


@pytest.mark.parametrize("source", [PUBLIC, OF_CLIENTS])
def test_a_run_that_protects_examples_describes_only_public_ones(federation, source):
    put_data(federation.stores, 10, source, 50)
    federation.start()
    federation.play()
    last = federation.record(keys.evaluated_round(RUN, 1), EvaluatedRound)
    run = federation.record(keys.run_record(RUN), RunRecord)
    run = run.model_copy(update={"input": run.input.model_copy(update={"example_privacy": {"epsilon": 3}})})
    record_reference(federation.stores, None, read_spec(federation.stores, "toy", run.program_id), run, last)
    assert (federation.runs.find(keys.round_reference(RUN, 1)) is not None) is (source is PUBLIC)


def test_a_resumed_run_leaves_a_reference_that_an_upgrade_has_replaced(federation):
    publish(federation, OF_CLIENTS)
    models = federation.stores.models
    key = keys.model_file("toy", 1, keys.REFERENCE_FILE)
    models.put(key, b"replaced")
    assert publish_model(federation.stores, PublishModelRequest(run_id=RUN)).version == 1
    assert models.get(key) == b"replaced"


@pytest.mark.parametrize("given", [{}, PRIVATE])
def test_a_table_that_owners_have_trained_on_gets_an_empty_one(federation, monkeypatch, given):
    monkeypatch.setattr(RunRecord, "trains_at_owners", True)
    table = InputSpec(columns=Columns(*(Number(name, 5, 2) for name in "abc")).to_json())
    put_program(federation.stores, "p2", made=SPEC.model_copy(update={"input_spec": table}))
    assert publish(federation, PUBLIC, 49, **given)[keys.REFERENCE_FILE] == EMPTY_REFERENCE
    manifest = read_record(federation.stores.models, keys.model_file("toy", 1, keys.MANIFEST_FILE), Manifest)
    unwatched = Mock(list_drift=lambda *_: [], list_evaluations=lambda *_: [])
    assert not read_monitoring(unwatched, manifest).has_reference
