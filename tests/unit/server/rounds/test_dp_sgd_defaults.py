"""Which runs get a task's `dp_sgd`, and which private runs are refused before they spend anything."""

import json
import re

import pytest

from edgetrain import keys
from edgetrain.contracts import ClientSettings, DpSgd, InputSpec, LabelScale, RunRecord, TaskSpec, TensorSpec
from edgetrain.contracts.learners import Linear, RescaledLinear, Trees
from edgetrain.errors import InvalidRunInput, RunInputDiffers
from edgetrain.federated.learners.registry import add_learner
from edgetrain.federated.protocol.features import list_required_features
from edgetrain.federated.protocol.terms import make_round_terms
from edgetrain.inputs import Sound, Windows
from edgetrain.server.reports.reproduce import nested, stated_fields
from edgetrain.server.state.run_context import StoredContext
from edgetrain.server.validation.run import check_run
from edgetrain.tables import Columns, Number
from tests.helpers.fakes.programs import SPEC
from tests.helpers.rounds.federation import RUN, put_program, put_version
from tests.helpers.scaling import WITH_DP_SGD, make_table_spec

PRIVATE = {"example_privacy": {"epsilon": 3}}
NETWORK = SPEC.model_copy(update={"run_defaults": WITH_DP_SGD})
LINEAR = add_learner(SPEC, Linear())
NUMBERS = SPEC.model_copy(
    update={
        "kind": "regression",
        "loss": "mean_squared_error",
        "metrics": ("mean_absolute_error",),
        "y": (TensorSpec(name="label", shape=(2,)),),
    }
)
RAW_COLUMNS = InputSpec(columns=Columns(*map(Number, "abc")).to_json())


def check(federation, spec, **given):
    put_program(federation.stores, "own", made=spec)
    return check_run(StoredContext(federation.stores, None, is_simulated=True), {"task": "toy", **given})


def with_input(spec, settings):
    return spec.model_copy(update={"input_spec": InputSpec(kind=settings.to_json())})


@pytest.mark.parametrize(
    ("spec", "given", "expected"),
    [
        (NETWORK, {}, (60, 3, 0.05, 2, 2.0)),
        (NETWORK, {"rounds": 15}, (15, 3, 0.1, 2, 2.0)),
        (NETWORK, {"rounds": 6}, (6, 1, 0.158, 2, 2.0)),
        (NETWORK, {"strategy": {"server_learning_rate": 0.3}, "client": {"steps": 5}}, (60, 3, 0.3, 5, 2.0)),
        (NETWORK, {"client": {"epochs": 3}}, (60, 3, 0.05, 3, 2.0)),
        (NETWORK, {"example_privacy": {"epsilon": 3, "clip_norm": 0.5, "scaling_rounds": 7}}, (60, 7, 0.05, 2, 0.5)),
        (LINEAR, {}, (50, 5, 0.02, 2, 1.0)),
        (LINEAR, {"rounds": 2}, (2, 1, 0.1, 2, 1.0)),
    ],
)
def test_each_given_setting_replaces_its_default_and_a_report_reproduces_the_run(federation, spec, given, expected):
    run = check(federation, spec, **PRIVATE | given)
    wanted = run.input
    client = run.client
    rate = wanted.strategy.server_learning_rate
    assert (wanted.rounds, client.scaling.rounds, rate, client.steps, client.example_privacy.clip_norm) == expected
    assert (wanted.strategy.name, wanted.clients_per_round, client.example_privacy.sampling_rate) == ("fedadam", 10, 1)
    assert any("does not learn in the first" in note for note in run.notes)
    again = check(federation, spec, **nested(stated_fields(wanted, names_strategy=True)))
    assert (again.input.model_dump(), again.client) == (wanted.model_dump(), client)


def with_classes(count):
    defaults = WITH_DP_SGD.model_copy(update={"dp_sgd": DpSgd.for_columns(count)})
    return SPEC.model_copy(update={"run_defaults": defaults})


@pytest.mark.parametrize(
    ("spec", "given", "first"),
    [
        (with_classes(2), {}, 1),
        (with_classes(3), {}, 31),
        (with_classes(3), {"rounds": 10}, 6),
        (with_classes(3), {"example_privacy": {"epsilon": 3, "label_free_from": 50}}, 50),
        (LINEAR, {}, 36),
        (LINEAR, {"rounds": 2}, 2),
        (NETWORK, {}, None),
        (SPEC, {"example_privacy": {"epsilon": 3, "label_free_from": 1}}, 1),
    ],
)
def test_label_free_rounds_keep_their_share_of_a_run_and_need_clients_that_know_them(federation, spec, given, first):
    put_program(federation.stores, "own", made=spec)
    federation.start(**PRIVATE | given)
    federation.select()
    terms = make_round_terms(federation.record(keys.run_record(RUN), RunRecord), federation.cohort_record())
    assert terms.settings.label_free_from == first
    assert ("label_free_from" in list_required_features(terms)) == (first is not None)


@pytest.mark.parametrize("given", [{}, {"privacy": {"epsilon": 8}}])
def test_other_runs_do_not_get_it(federation, given):
    without = SPEC.model_copy(update={"run_defaults": WITH_DP_SGD.model_copy(update={"dp_sgd": None})})
    expected = check(federation, without, **given)
    federation.stores.models.delete(list(federation.stores.models.versions("programs/toy/own/")))
    run = check(federation, NETWORK, **given)
    assert (run.input, run.client, run.notes) == (expected.input, expected.client, ())


@pytest.mark.parametrize(
    ("given", "cause"),
    [
        ({"strategy": {"name": "median"}}, "--strategy"),
        ({"local_layers": ["bias"]}, "--local-layers"),
        ({"max_update_norm": 5}, "--max-update-norm"),
    ],
)
def test_a_network_falls_back_on_its_client_settings_and_says_why(federation, given, cause):
    run = check(federation, NETWORK, **PRIVATE, **given)
    assert (run.input.rounds, run.client.scaling, run.client.learning_rate) == (30, None, SPEC.client.learning_rate)
    assert re.match(f"Because of {cause}, the run uses the task's `client`", run.notes[0])


def test_a_private_run_of_linear_has_no_learner_and_leaves_out_earlier_clients(federation):
    put_program(federation.stores, "own", made=LINEAR)
    federation.start(**PRIVATE)
    federation.select()
    record = federation.record(keys.run_record(RUN), RunRecord)
    terms = make_round_terms(record, federation.cohort_record())
    assert (terms.learner, record.masks) == (None, None)
    assert "scaling" in list_required_features(terms)


def test_a_private_run_of_linear_may_continue_a_version_with_shorter_steps(federation):
    put_version(federation.stores)
    assert check(federation, LINEAR, base_version=1, **PRIVATE).input.strategy.server_learning_rate == 0.01


@pytest.mark.parametrize("spec", [NETWORK, LINEAR])
def test_a_run_is_resumed_by_its_given_input_and_by_its_stored_one(federation, spec):
    put_program(federation.stores, "own", made=spec)
    given = {"rounds": 12, "client": {"epochs": 2}, "example_privacy": {"noise_multiplier": 5}}
    federation.start(**given)
    record = federation.record(keys.run_record(RUN), RunRecord)
    federation.start("stored", **record.input.model_dump(mode="json", exclude={"task"}))
    federation.start("longer", run_id=RUN, **given | {"rounds": 40})
    assert federation.state_table.run(RUN).rounds == 40
    with pytest.raises(RunInputDiffers, match="server_learning_rate"):
        federation.start("other", run_id=RUN, strategy={"server_learning_rate": 0.5}, **given)


def with_client(spec, **settings):
    return spec.model_copy(update={"client": ClientSettings(steps=2, **settings)})


@pytest.mark.parametrize(
    ("spec", "given", "message"),
    [
        (with_client(NUMBERS, optimizer="adamw", optimizer_epsilon=8e10), {}, r"is 8e\+10.*would not move.*Delete"),
        (with_client(NUMBERS, learning_rate=1.5), {}, "labels are not standardised.*Nothing was spent.*rate 1.5"),
        (with_client(SPEC, label_free_from=1), {}, "has label_free_from in its client settings: remove it there"),
        (add_learner(NUMBERS, Linear()), {}, "size of its labels is unknown: add `label_scale"),
        (LINEAR.model_copy(update={"input_spec": RAW_COLUMNS}), {}, "columns in their own units"),
        (LINEAR, {"rounds": 1}, "rounds is 1: expected more than the 1 .* without --rounds it takes 50"),
        (LINEAR, {"example_privacy": {"epsilon": 3, "scaling_rounds": 0}}, "expected at least 1"),
        (LINEAR, {"strategy": {"name": "median"}}, "centres and scales .* not possible with median"),
        (LINEAR, {"example_privacy": None, "privacy": {"epsilon": 3}}, "`--example-epsilon 3`.*--model small"),
        (SPEC, {"example_privacy": {"epsilon": 3, "scaling_rounds": 2}}, "has no `dp_sgd`"),
        (add_learner(SPEC, Trees()), {}, "`edgetrain tasks new toy_private .*`--task toy_private.py --example-eps"),
        (with_input(SPEC, Windows(channels=("a",), rate=4, length=8, hop=3)), {}, "up to 3 of them.*set hop=8 in"),
        (with_input(SPEC, Sound(hop=8000)), {}, "set hop=16000 and copies=0 .* import the data again"),
        (with_input(SPEC, Sound(hop=16_000, copies=1)), {}, "set hop=16000 and copies=0"),
    ],
)
def test_a_run_that_cannot_learn_or_protect_is_refused_before_it_exists(federation, spec, given, message):
    put_program(federation.stores, "own", made=spec)
    with pytest.raises(InvalidRunInput, match=message):
        federation.start(**PRIVATE | given)
    assert federation.runs.find(keys.run_record(RUN)) is None


@pytest.mark.parametrize(
    ("spec", "given"),
    [
        (with_client(NUMBERS, optimizer="adamw", learning_rate=0.01), {}),
        (with_client(NUMBERS, learning_rate=1.5), {"client": {"learning_rate": 1.5}}),
        (with_client(SPEC, learning_rate=1.5), {}),
        (add_learner(NUMBERS, RescaledLinear(scale=30, offset=100)), {}),
        (add_learner(NUMBERS.model_copy(update={"label_scale": LabelScale()}), Linear()), {}),
    ],
)
def test_tasks_that_can_learn_start(federation, spec, given):
    assert check(federation, spec, **PRIVATE, **given).client.example_privacy is not None


def test_earlier_devices_find_no_new_field_in_the_task():
    spec = make_table_spec(run_defaults=with_classes(0).run_defaults, format=1)
    written = json.loads(spec.model_dump_json())
    assert TaskSpec.model_validate_json(json.dumps(written)) == spec
    assert written["preprocessing"].pop("edgetrain_label_scale") == {"mean": 2e6, "deviation": 1e6}
    assert written["preprocessing"].pop("edgetrain_label_free_from") == 31
    assert written["preprocessing"].pop("edgetrain_dp_sgd").keys() == DpSgd().model_dump().keys()
    plain = make_table_spec(label_scale=None, run_defaults=WITH_DP_SGD.model_copy(update={"dp_sgd": None}), format=1)
    assert written == json.loads(plain.model_dump_json())
