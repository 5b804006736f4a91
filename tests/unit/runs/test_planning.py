"""Compare a plan with the subsequent run."""

import json
from dataclasses import replace

import pytest

from edgetrain.cloud.federation import Federation as Deployed
from edgetrain.cloud.outputs import ALWAYS, Outputs
from edgetrain.errors import DataNotFound, InvalidRunInput
from edgetrain.importing.task_data import import_data
from edgetrain.importing.tasks.programs import upload_program
from edgetrain.runs.planning import check_budget, plan
from edgetrain.server.history.reading import read_facts
from edgetrain.server.reports import planning
from edgetrain.server.reports.costs import bytes_out_of_clients, cost_of
from edgetrain.server.validation.memory import RUNTIME_MB
from edgetrain.tasks.builtin.digits import Digits
from edgetrain.tasks.compiler.building import load_or_build
from edgetrain.tasks.partition import Split
from tests.helpers.fakes.federation import memory_federation
from tests.helpers.rounds.federation import RUN, put_data, put_program
from tests.helpers.rounds.planning import Ticking, deployed, play


@pytest.fixture
def world() -> Ticking:
    made = Ticking()
    put_data(made.stores, clients=10)
    put_program(made.stores)
    return made


def test_a_run_matches_its_plan(world: Ticking) -> None:
    play(world, rounds=3, clients=6)
    found = plan(deployed(world), {"task": "toy", "rounds": 3, "clients_per_round": 6})
    facts = read_facts(world.stores, RUN)
    cost = cost_of(facts)
    assert found.seconds == pytest.approx(facts.rounds[-1].ended_at - facts.rounds[0].started_at, rel=0.05)
    assert found.update_bytes == bytes_out_of_clients(facts.rounds)
    assert found.kept_bytes == cost.kept_bytes
    assert found.dollars == pytest.approx(cost.dollars, rel=0.01)
    assert (found.recorded_runs, found.is_measured) == ((RUN,), False)


@pytest.mark.parametrize("check", [plan, check_budget])
def test_a_plan_and_a_start_refuse_the_same_budget(world: Ticking, check) -> None:
    play(world, rounds=2, clients=4)
    wanted = {"task": "toy", "rounds": 10}
    dollars = plan(deployed(world), wanted).dollars
    check(deployed(world), wanted | {"budget_dollars": 1.01 * dollars})
    with pytest.raises(InvalidRunInput, match="a run of 10 rounds is estimated at"):
        check(deployed(world), wanted | {"budget_dollars": 0.99 * dollars})


def test_twice_the_rounds_are_twice_the_bytes(world: Ticking) -> None:
    play(world, rounds=2, clients=4)
    few, many = (plan(deployed(world), {"task": "toy", "rounds": rounds}) for rounds in (5, 10))
    assert few.clients_per_round == 10, "all that there are"
    assert (many.update_bytes, many.seconds) == (2 * few.update_bytes, pytest.approx(2 * few.seconds, rel=0.01))


@pytest.mark.tensorflow
def test_without_a_recorded_run_a_step_is_measured() -> None:
    federation = memory_federation()
    import_data(federation, Digits(), Split(clients=5, alpha=0.5, seed=3))
    built = load_or_build(Digits(), None)
    upload_program(federation.models, "digits", built.program_id, built.files)
    found = plan(federation, {"task": "digits", "client": {"epochs": 1}})
    assert (found.recorded_runs, found.is_measured, found.clients_per_round) == ((), True, 5)
    assert found.seconds > 0
    assert found.dollars > 0
    json.loads(found.model_dump_json())


def test_without_a_recorded_run_aws_has_its_own_overhead(world: Ticking, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(planning, "_measured", lambda *_: 0.0)
    monkeypatch.setattr(planning, "usable_cores", lambda: 4)  # one for each client, as on AWS
    here = deployed(world)
    wanted = {"task": "toy", "rounds": 2, "clients_per_round": 4}
    aws = replace(here, is_local=False)
    assert plan(aws, wanted).seconds_per_round - plan(here, wanted).seconds_per_round == pytest.approx(9.5, abs=0.02)
    play(world, rounds=2, clients=4)
    assert plan(aws, wanted).seconds_per_round == pytest.approx(plan(here, wanted).seconds_per_round, rel=0.05)


def test_a_run_on_arm64_and_its_plan_have_its_prices(world: Ticking) -> None:
    world.stores = replace(world.stores, architecture="arm64")
    play(world, rounds=3, clients=6)
    facts = read_facts(world.stores, RUN)
    cost = cost_of(facts)
    assert (cost.lines[0].what, cost.lines[0].price.dollars) == ("Lambda, time of TrainClient on arm64", 0.0000133334)
    x86 = deployed(world)
    wanted = {"task": "toy", "rounds": 3, "clients_per_round": 6}
    outputs = Outputs.parse(dict.fromkeys(ALWAYS, "x") | {"Architecture": "arm64"})
    planned = plan(replace(x86, outputs=outputs), wanted).dollars
    assert planned == pytest.approx(cost.dollars, rel=0.01)
    assert planned < plan(x86, wanted).dollars
    moved = replace(facts, rounds=(replace(facts.rounds[0], architecture="x86_64"), *facts.rounds[1:]))
    amounts = {line.what: line.amount for line in cost_of(moved).lines}
    assert amounts["Lambda, time of TrainClient"] + amounts[cost.lines[0].what] == pytest.approx(cost.lines[0].amount)
    assert cost_of(moved).dollars > cost.dollars


@pytest.mark.parametrize(("clients", "at_once", "is_warned"), [(700, 100, True), (700, 60, False), (600, 600, False)])
def test_a_plan_warns_of_more_sessions_than_sts_gives(
    monkeypatch: pytest.MonkeyPatch, clients: int, at_once: int, is_warned: bool
) -> None:
    monkeypatch.setattr(planning, "_measured", lambda *_: 0.0)
    world = Ticking()
    put_data(world.stores, clients=700)
    put_program(world.stores)
    found = plan(deployed(world), {"task": "toy", "clients_per_round": clients, "max_concurrency": at_once})
    assert ["use max_concurrency 60 or less" in warning for warning in found.warnings] == [True] * is_warned


def test_a_model_that_the_deployed_functions_cannot_hold_is_not_planned(world: Ticking) -> None:
    def with_memory(megabytes: int) -> Deployed:
        sizes = {"ClientMemorySize": str(megabytes), "ServerMemorySize": "1769"}
        return replace(deployed(world), outputs=Outputs.parse(dict.fromkeys(ALWAYS, "x") | sizes))

    play(world, 2, 6)
    assert plan(with_memory(RUNTIME_MB + 1), {"task": "toy"}).rounds
    with pytest.raises(InvalidRunInput, match=f"client_memory_size is {RUNTIME_MB}: "):
        plan(with_memory(RUNTIME_MB), {"task": "toy"})


def test_what_cannot_be_planned(world: Ticking) -> None:
    with pytest.raises(DataNotFound, match="edgetrain data import --task digits"):
        plan(deployed(world), {"task": "digits"})


def test_a_plan_of_devices_alone_has_their_bytes_and_no_training(world: Ticking) -> None:
    three, six = (plan(deployed(world), {"task": "toy", "cohort": {"device": count}}) for count in (3, 6))
    assert (three.clients_per_round, three.is_measured) == (3, False)
    assert six.update_bytes == 2 * three.update_bytes > 0
    assert 0 < three.dollars < six.dollars
    assert "leaves out the time in which devices and browsers train" in three.warnings[0]


def test_a_plan_says_that_it_leaves_out_devices(monkeypatch: pytest.MonkeyPatch, world: Ticking) -> None:
    monkeypatch.setattr(planning, "_measured", lambda *_: 0.0)
    wanted = {"task": "toy", "cohort": {"lambda": 2, "device": 3}, "device_wait_seconds": 90}
    assert plan(deployed(world), wanted).warnings == (
        "The estimate leaves out devices and browsers. Each round may wait up to 90 seconds for them.",
    )


def test_a_plan_names_a_setting_without_an_effect(monkeypatch: pytest.MonkeyPatch, world: Ticking) -> None:
    monkeypatch.setattr(planning, "_measured", lambda *_: 0.0)
    (warning,) = plan(deployed(world), {"task": "toy", "device_wait_seconds": 90}).warnings
    assert warning.startswith("device_wait_seconds (--device-wait) has no effect")
