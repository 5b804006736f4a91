"""A task's `fedsgd` applies as a whole, or leaves the run as it is without it."""

import json

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.contracts import STRATEGY_DEFAULTS, ClientData, DataIndex, FedSgd, RunDefaults, RunRecord, TaskSpec
from edgetrain.errors import RunInputDiffers
from edgetrain.models.runtime.optimizers import optimizer_of
from edgetrain.models.runtime.steps import Rule
from edgetrain.server.reports.reproduce import nested, stated_fields
from edgetrain.server.validation.inputs import parse_input
from edgetrain.server.validation.task_defaults import choose_defaults
from tests.helpers.fakes.programs import SPEC
from tests.helpers.rounds.federation import RUN, put_program

FEDSGD = FedSgd(rounds=80, server_learning_rate=0.2, weight_decay=0.01)
WITHOUT = SPEC.model_copy(update={"run_defaults": RunDefaults(rounds=30, momentum=0.5)})
WITH = SPEC.model_copy(update={"run_defaults": RunDefaults(rounds=30, momentum=0.5, fedsgd=FEDSGD)})
MUON = {"strategy": {"name": "fedmuon"}}


def fit(given, spec=WITH, clients=40, base_run=None, *, has_site_budgets=False):
    """Return the input with the task's defaults, and the notes."""
    member = ClientData(client="a", key="a", num_examples=50, sha256="0" * 64)
    index = DataIndex.without_data(spec.task).model_copy(update={"clients": (member,) * clients})
    wanted = parse_input({"task": spec.task, **given})
    defaults, notes = choose_defaults(wanted, spec, index, base_run, has_site_budgets=has_site_budgets)
    return wanted.fitted_to(clients, defaults), " ".join(notes)


@pytest.mark.parametrize(
    ("given", "clients", "expected"),
    [
        ({}, 40, (80, 40, 0.2)),
        ({}, 5_000, (80, 100, 0.2)),
        ({"rounds": 20, "secure_aggregation": True}, 3, (20, 3, 0.2)),
        ({"update_format": "int8", "strategy": {"weighting": "uniform"}}, 40, (80, 40, 0.2)),
        ({"clients_per_round": 2}, 40, (80, 2, 0.04)),
        ({"cohort": {"lambda": 8}}, 40, (80, 8, 0.08)),
        ({"base_version": 1}, 40, (80, 40, 0.06)),
        ({"rounds": 5, **MUON}, 40, (5, 40, 0.2)),
        ({"sites": ["a", "b"], **MUON}, 0, (80, 2, 0.2)),
        ({"cohort": {"device": 8}, **MUON}, 0, (80, 8, 0.08)),
    ],
)
def test_it_applies_as_a_whole_and_a_report_reproduces_it(given, clients, expected):
    found, note = fit(given, clients=clients)
    assert (found.rounds, found.clients_per_round, found.strategy.server_learning_rate) == expected
    assert (found.strategy.name, found.client.full_batch, found.client.weight_decay) == ("fedmuon", True, 0.0001)
    assert found.strategy.weighting == given.get("strategy", {}).get("weighting", "examples")
    assert note.startswith("The run uses the task's `fedsgd`")
    again, note = fit(nested(stated_fields(found, names_strategy=True)), clients=clients)
    assert (again.model_dump(), note) == (found.model_dump(), "")


@pytest.mark.parametrize(
    ("given", "cause"),
    [
        ({"rounds": 19}, "--rounds below 20"),
        ({"client": {"epochs": 2}, **MUON}, "--epochs"),
        ({"client": {"batch_size": 8}}, "--batch-size"),
        ({"client": {"learning_rate": 1e-9}, "base_version": 1}, "--learning-rate"),
        ({"client": {"full_batch": False}}, "client.full_batch"),
        ({"strategy": {"server_learning_rate": 1.0}}, "--server-learning-rate"),
        ({"strategy": {"name": "fedmuon", "server_learning_rate": 0.01}}, "--server-learning-rate"),
        *(({"strategy": {"name": name}}, "--strategy") for name in STRATEGY_DEFAULTS if name != "fedmuon"),
        ({"privacy": {"epsilon": 8}, **MUON}, "differential privacy"),
        ({"example_privacy": {"epsilon": 8}}, "differential privacy"),
        ({"local_layers": ["dense"]}, "--local-layers"),
        ({"rounds": 1, "clients_per_round": 1, "cohorts": [["a"]]}, "cohorts"),
        ({"sites": ["a", "b"]}, "--sites"),
        ({"cohort": {"lambda": 2, "device": 2}}, "--devices"),
    ],
)
def test_it_gives_way_and_says_why(given, cause):
    found, note = fit(given)
    assert (found, "") == fit(given, WITHOUT)
    assert note.startswith(f"Because of {cause},")


def test_it_gives_way_to_the_noise_that_a_site_may_require():
    found, note = fit({"sites": ["a", "b"], **MUON}, has_site_budgets=True)
    assert not found.client.full_batch
    assert "budget" in note


@pytest.mark.parametrize(("rounds", "applies"), [(5, False), (25, True)])
def test_a_run_keeps_its_choice_when_it_is_resumed_or_continued(federation, rounds, applies):
    put_program(federation.stores, "own", made=WITH)
    federation.start(rounds=rounds)
    record = federation.record(keys.run_record(RUN), RunRecord)
    assert record.client.full_batch == applies
    federation.start("stored", **record.input.model_dump(mode="json", exclude={"task"}))
    federation.start("longer", run_id=RUN, rounds=50)
    assert federation.state_table.run(RUN).rounds == 50
    for other in ({"client": {"epochs": 2}}, {"strategy": {"name": "fedadam"}}):
        with pytest.raises(RunInputDiffers):
            federation.start("other", run_id=RUN, rounds=50, **other)
    assert bool(fit({"rounds": 2, "base_version": 1}, base_run=record)[0].client.full_batch) == applies


def test_earlier_devices_find_no_new_field_in_the_task():
    stored, plain = (spec.model_copy(update={"format": 1}) for spec in (WITH, WITHOUT))
    written = json.loads(stored.model_dump_json())
    assert TaskSpec.model_validate_json(json.dumps(written)) == stored
    del written["preprocessing"]["edgetrain_fedsgd"]
    assert written == json.loads(plain.model_dump_json())


@pytest.mark.parametrize(("deviation", "unit"), [(None, 1), (3e5, 1.8e11), (1e-3, 2e-6)])
def test_an_update_is_proportional_to_the_gradient_in_any_unit_and_bounded(deviation, unit):
    client = SPEC.client.changed(FedSgd(weight_decay=0.01, label_deviation=deviation).make_client_settings())
    gradient = np.float32([0, 0.01, -2, 1e5])
    weights = np.ones(4, np.float32)
    rule = Rule([0], optimizer_of([(4,)], client), client.weight_decay)
    rule.apply(lambda _: weights, [gradient * np.float32(unit)], client.learning_rate)
    np.testing.assert_allclose(1 - weights, [*(0.04 * (gradient[:3] + 0.01)), 4], rtol=0.03)
