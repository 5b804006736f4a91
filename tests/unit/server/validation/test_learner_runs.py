"""A learner's run uses or refuses each field of its input, and masks its owners' sums unless it declines."""

import json
from dataclasses import replace
from types import SimpleNamespace

import pytest
from botocore.exceptions import ClientError

from edgetrain import keys
from edgetrain.common.p256 import new_key
from edgetrain.contracts import ClientOverrides, RunInput, StrategySettings, TrainingInput
from edgetrain.contracts.learners import Trees
from edgetrain.errors import InvalidRunInput, RunInputDiffers
from edgetrain.federated.learners.registry import add_learner
from edgetrain.federated.masking.keeper import Keeper, MemoryAnswers
from edgetrain.runs.inputs import compose
from edgetrain.runs.planning import describe_masks, plan
from edgetrain.runs.starting import complete_input
from edgetrain.server.central.start_training import _of_program
from edgetrain.server.reports.reproduce import federate_command, nested
from edgetrain.server.state.current_task import read_index
from edgetrain.server.state.run_history import read_run_record
from edgetrain.server.state.starting import resume_run
from edgetrain.server.validation.resuming import check_resumable
from edgetrain.simulation.federation import wrap_as_federation
from tests.helpers.fakes.programs import SPEC
from tests.helpers.rounds.federation import RUN, put_data, put_program
from tests.helpers.rounds.privacy import world

#: The fields that choose clients, rounds, limits and the result, as in any run.
USED = {"task", "run_id", "seed", "rounds", "target", "budget_dollars", "base_version", "keep", "promote"}
USED |= {
    "clients_per_round",
    "cohort",
    "cohorts",
    "sites",
    "min_clients",
    "min_devices",
    "device_goal",
    "same_devices_as",
    "compared_with",
    "by",
    "over_select",
}
USED |= {"device_wait_seconds", "round_timeout_seconds", "max_concurrency", "updates_per_tile", "rounds_per_execution"}
USED |= {"max_examples", "max_device_examples", "evaluation_clients", "device_metrics", "secure_aggregation"}
USED |= {"accept_interface_change", "thresholds", "publish", "force", "patience", "personal"}
SCHEDULE = {"name": "cosine", "final": 0.5}
OF_CLIENT = dict.fromkeys(ClientOverrides.model_fields, 0.5) | dict.fromkeys(("epochs", "steps", "batch_size"), 1)
OF_CLIENT |= dict.fromkeys(("full_batch", "shuffle", "mirror", "views", "shared_moments", "nesterov"), False)
OF_CLIENT |= {"optimizer": "sgd", "schedule": SCHEDULE, "tunable": {"depth": 3}}
OF_STRATEGY = dict.fromkeys(StrategySettings.model_fields, 0.25) | {"name": "fedprox", "schedule": SCHEDULE}
OF_STRATEGY |= {"weighting": "uniform", "population": 20, "rule": "weigh", "code": "0" * 64, "settings": {}}
REFUSED = {
    "privacy.epsilon": 8,
    "example_privacy.epsilon": 8,
    "local_layers": ["bias"],
    "norm_statistics": "local",
    "update_format": "int8",
    "max_abs_delta": 16,
    "max_update_norm": 1,
    "initial_seed": 0,
    **{f"client.{name}": value for name, value in OF_CLIENT.items()},
    **{f"strategy.{name}": value for name, value in OF_STRATEGY.items()},
}


def prepare(**stores):
    made = world()
    made.stores = replace(made.stores, **stores)
    put_data(made.stores, clients=12)
    put_program(made.stores, made=add_learner(SPEC, Trees()))
    return made


def test_each_field_is_used_or_refused_by_name():
    made = prepare()
    assert sorted([*USED, *{name.split(".")[0] for name in REFUSED}]) == sorted(RunInput.model_fields)
    for name, value in REFUSED.items():
        of_another_strategy = rf"^strategy.*{name.split('.')[-1]} .*not for fedavg"
        with pytest.raises(InvalidRunInput, match=rf"^{name} .*the learner trees .*: \w|{of_another_strategy}"):
            made.start(**nested({name: value}))
    made.start(strategy={"name": "fedavg"}, client={}, max_abs_delta=8)
    with pytest.raises(InvalidRunInput, match="central training does not run: `edgetrain federate --task toy`"):
        _of_program(made.stores, read_index(made.stores.data, "toy"), TrainingInput(task="toy"))


@pytest.mark.parametrize(
    ("stores", "given", "cause"),
    [
        ({}, {}, None),
        ({}, {"cohort": {"device": 2}}, None),
        ({}, {"secure_aggregation": False}, "--no-secure-aggregation"),
        ({}, {"clients_per_round": 1}, "clients_per_round is 1"),
        ({}, {"min_clients": 1}, "min_clients is 1"),
        ({"keeper": None}, {"cohort": {"device": 1}, "secure_aggregation": False}, "--no-secure-aggregation"),
        ({"keeper": None}, {}, "no mask keeper"),
        ({"keeper": Keeper(new_key(), MemoryAnswers(), 13)}, {}, "masks need 13"),
    ],
)
def test_masks_are_the_default_where_they_can_be_and_the_run_resumes(stores, given, cause):
    made = prepare(**stores)
    is_masked = cause is None
    made.start(**{"clients_per_round": None, **given})
    record = read_run_record(made.runs, RUN)
    assert (record.masks is not None, "not masked" not in record.masks_note) == (is_masked, is_masked)
    assert (cause or "are masked") in record.masks_note
    assert ("--no-secure" in federate_command(record.input)) == ("secure_aggregation" in given)
    assert bool(check_resumable(record, record.input.model_dump(mode="json")).secure_aggregation) == is_masked
    with pytest.raises((RunInputDiffers, InvalidRunInput), match="secure_aggregation"):
        check_resumable(record, {"task": "toy", **given, "secure_aggregation": not is_masked})


def deny():
    raise ClientError({"Error": {"Code": "AccessDeniedException"}}, "Invoke")


@pytest.mark.parametrize(
    ("stores", "given", "cause"),
    [
        ({"keeper": None}, {"cohort": {"device": 2}}, "no mask keeper is deployed: deploy one"),
        ({"keeper": None}, {"cohort": {"lambda": 5, "device": 2}}, "no mask keeper"),
        ({}, {"cohort": {"device": 1}}, "masks need 2 clients, and there would be 1"),
        ({}, {"cohort": {"lambda": 5, "device": 1}}, "imported clients do not hide a single device"),
        ({}, {"cohort": {"device": 2}, "device_goal": 1}, "device_goal"),
        ({}, {"cohort": {"device": 2}, "min_clients": 1}, "min_clients is 1"),
        ({}, {"cohort": {"device": 1}, "secure_aggregation": None}, "masks need 2"),
        ({"keeper": Keeper(new_key(), MemoryAnswers(), 13)}, {"cohort": {"device": 12}}, "masks need 13"),
    ],
)
def test_devices_sums_that_cannot_be_masked_need_an_explicit_decline(stores, given, cause):
    made = prepare(**stores)
    refusal = f"^the devices' sums cannot be masked, because .*{cause}.*--no-secure-aggregation"
    with pytest.raises(InvalidRunInput, match=refusal):
        made.start(clients_per_round=None, **given)
    with pytest.raises(InvalidRunInput, match=refusal):
        plan(replace(wrap_as_federation(made.stores), keeper=made.stores.keeper), {"task": "toy", **given})
    assert made.runs.find(keys.run_record(RUN)) is None
    made.start(clients_per_round=None, **given | {"secure_aggregation": False})
    made.start(clients_per_round=None, **given)  # the run remembers that it has declined
    record = read_run_record(made.runs, RUN)
    assert (record.masks, record.input.secure_aggregation) == (None, False)


def test_a_stored_run_that_never_declined_masks_continues_only_with_a_decline():
    made = prepare(keeper=None)
    given = {"clients_per_round": None, "cohort": {"device": 1}}
    made.start(**given, secure_aggregation=False)
    record = json.loads(made.runs.get(keys.run_record(RUN)))
    del record["input"]["secure_aggregation"]
    made.runs.put(keys.run_record(RUN), json.dumps(record).encode())
    for more in ({}, {"rounds": record["input"]["rounds"] + 1}):
        with pytest.raises(InvalidRunInput, match=r"began without masks.*--no-secure-aggregation"):
            made.start(**given, **more)
    made.start(**given, secure_aggregation=False)

    started = []
    executions = SimpleNamespace(start=lambda _, document: started.append(json.loads(document)) or "arn")
    access = SimpleNamespace(runs=made.runs, state_table=world().stores.state_table, executions=executions)
    resume_run(access, RUN)
    resume_run(access, RUN, secure_aggregation=False)
    assert [document.get("secure_aggregation") for document in started] == [None, False]
    with pytest.raises((RunInputDiffers, InvalidRunInput), match="secure_aggregation"):
        resume_run(access, RUN, secure_aggregation=True)


def with_fleet(enrolled, *, may_ask_keeper=True):
    stores = prepare().stores
    row = SimpleNamespace(device="d", is_site=False, revoked_at=None, suspended_at=None)
    keeper = stores.keeper if may_ask_keeper else SimpleNamespace(terms=deny)
    tickets = SimpleNamespace(checked_in=lambda *_: None, pollers=SimpleNamespace(current=lambda _: []))
    return replace(wrap_as_federation(stores), keeper=keeper, tickets=tickets, enrolled=lambda: [row] * enrolled)


@pytest.mark.parametrize("may_ask_keeper", [True, False])
def test_a_fleet_of_one_trains_only_if_the_run_declines_masks(may_ask_keeper):
    given = {"task": "toy", "cohort": {"device": 3}}
    alone = with_fleet(1, may_ask_keeper=may_ask_keeper)
    for enter in (describe_masks, plan):
        with pytest.raises(InvalidRunInput, match=r"needs 2 devices, but the fleet has 1.*--no-secure-aggregation"):
            enter(alone, given)
    assert "not masked" in describe_masks(alone, given | {"secure_aggregation": False})[0]
    for enrolled in (0, 2):
        (note,) = describe_masks(with_fleet(enrolled, may_ask_keeper=may_ask_keeper), given)
        assert "not masked" not in note


def test_all_imported_clients_train_beside_devices():
    run_input = complete_input(wrap_as_federation(prepare().stores), compose("toy", {"devices": 2}), None)
    assert run_input["cohort"] == {"lambda": 12, "device": 2}


def test_a_quorum_is_compared_with_the_tasks_own_size_of_a_round():
    made = prepare()
    network = world()
    put_data(network.stores, clients=12)
    put_program(network.stores)
    with pytest.raises(InvalidRunInput, match=r"at most clients_per_round \(10\); or give a larger"):
        network.start(clients_per_round=None, min_clients=11)
    with pytest.raises(InvalidRunInput, match="at most 12, the number of clients"):
        made.start(clients_per_round=None, min_clients=13)
    made.start(clients_per_round=None, min_clients=11)
    stored = read_run_record(made.runs, RUN).input
    assert (stored.quorum, stored.clients_per_round) == (11, 12)
