"""Plans, budgets and reports price the functions that are deployed."""

import json
from dataclasses import replace

import pytest

from edgetrain import keys
from edgetrain.aws.function_memory import FunctionMemory
from edgetrain.cloud.federation import Federation as Deployed
from edgetrain.contracts import EvaluatedRound, RunRecord
from edgetrain.runs.planning import plan
from edgetrain.server.history.reading import read_facts
from edgetrain.server.reports import planning
from edgetrain.server.reports.costs import CostLine, cost_of
from edgetrain.server.rounds.budget import compute_running_cost
from tests.helpers.rounds.federation import RUN, Federation, put_data, put_program
from tests.helpers.rounds.planning import Ticking, deployed, play

LARGE = FunctionMemory(client_mb=10_240, server_mb=4_096)


def world_with(memory: FunctionMemory | None = None) -> Ticking:
    world = Ticking()
    put_data(world.stores, clients=10)
    put_program(world.stores)
    deploy(world, memory=memory)
    return world


def deploy(world: Federation, **changes: object) -> None:
    world.stores = replace(world.stores, **changes)


def on_aws(world: Federation, memory: FunctionMemory) -> Deployed:
    here = deployed(world)
    return replace(here, outputs=replace(here.outputs, memory=memory), is_local=False)


def lines(world: Federation, function: str) -> list[CostLine]:
    return [line for line in cost_of(read_facts(world.stores, RUN)).lines if line.what.endswith(function)]


def last_cost(world: Federation, number: int) -> float:
    return world.record(keys.evaluated_round(RUN, number), EvaluatedRound).cost.round_dollars


def test_a_report_keeps_the_memory_of_each_round() -> None:
    world = world_with(LARGE)
    play(world, rounds=1, clients=6)
    deploy(world, memory=FunctionMemory())
    world.start("resumed", run_id=RUN, rounds=2)
    world.play(2)
    for function, megabytes in (("TrainClient", 10_240), ("EvaluateModel", 4_096)):
        large, usual = lines(world, function)
        assert (large.arithmetic.split()[0], usual.arithmetic.split()[0]) == (f"{megabytes:,}", "1,769")
        assert large.dollars / usual.dollars == pytest.approx(megabytes / 1_769)


def test_a_round_of_an_earlier_version_is_priced_at_the_default() -> None:
    world = world_with(FunctionMemory())
    play(world, rounds=1, clients=6)
    stored = json.loads(world.runs.get(keys.sealed_round(RUN, 1)))
    assert stored.keys() == {"run_id", "round", "accepted", "refused", "tiles", "sealed_at", "tickets"}
    deploy(world, memory=LARGE)
    assert lines(world, "TrainClient")[0].arithmetic.startswith("1,769 MB")


def test_a_plan_has_the_price_of_the_report() -> None:
    world = world_with(LARGE)
    wanted = {"task": "toy", "rounds": 3, "clients_per_round": 6}
    play(world, rounds=3, clients=6)
    reported = cost_of(read_facts(world.stores, RUN)).dollars
    assert plan(on_aws(world, LARGE), wanted).dollars == pytest.approx(reported, rel=0.01)
    assert plan(on_aws(world, FunctionMemory()), wanted).dollars < 0.95 * reported


def test_a_function_with_half_a_processor_trains_twice_as_long(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(planning, "_measured", lambda *_: 10.0)
    world = world_with(FunctionMemory(client_mb=885))
    half = FunctionMemory(client_mb=885)
    whole, small = (plan(on_aws(world, memory), {"task": "toy"}) for memory in (FunctionMemory(), half))
    assert (small.seconds, small.dollars) == pytest.approx((2 * whole.seconds, whole.dollars), rel=0.1)
    play(world, rounds=3, clients=6)
    again = plan(on_aws(world, half), {"task": "toy", "rounds": 3, "clients_per_round": 6})
    facts = read_facts(world.stores, RUN)
    assert again.seconds == pytest.approx(facts.rounds[-1].ended_at - facts.rounds[0].started_at, rel=0.05)


def test_a_budget_counts_the_deployed_memory() -> None:
    usual = world_with()
    large = world_with(LARGE)
    for world in (usual, large):
        world.start(rounds=9, budget_dollars=1.0)
        world.play(1)
    reported = [cost_of(read_facts(world.stores, RUN)).dollars for world in (usual, large)]
    assert last_cost(large, 1) - last_cost(usual, 1) == pytest.approx(reported[1] - reported[0])
    assert last_cost(large, 1) > last_cost(usual, 1)


@pytest.mark.parametrize(
    ("before", "after", "continues"),
    [
        ({}, {}, True),
        ({"memory": LARGE}, {}, True),
        ({"memory": LARGE}, {"memory": FunctionMemory()}, True),
        ({}, {"memory": FunctionMemory(client_mb=3_008)}, False),
        ({}, {"memory": FunctionMemory(server_mb=3_008)}, False),
        ({"architecture": "arm64"}, {"architecture": "x86_64"}, False),
    ],
)
def test_a_budget_holds_when_a_run_is_resumed_after_a_deployment(before: dict, after: dict, continues: bool) -> None:
    trial = world_with()
    world = world_with()
    deploy(trial, **before)
    deploy(world, **before)
    trial.start(rounds=9, budget_dollars=1.0)
    trial.play(1)
    given = {"run_id": RUN, "rounds": 9, "budget_dollars": 2.1 * last_cost(trial, 1)}
    world.start(**given)
    assert world.play(1).more_rounds
    deploy(world, **after)
    assert world.start("resumed", **given).more_rounds is continues
    world.state_table.change_run(RUN, lambda row: row.model_copy(update={"status": "SUCCEEDED"}))
    deploy(world, memory=FunctionMemory(), architecture="arm64")
    assert not world.start("later", **given).more_rounds, "a cheaper deployment does not reopen a finished run"


def test_the_training_time_of_a_device_is_not_priced() -> None:
    world = world_with()
    play(world, rounds=1, clients=6)
    sealed = world.sealed()
    run = world.record(keys.run_record(RUN), RunRecord)
    found = []
    for seconds in (0.0, 5_000.0):
        device = sealed.accepted[0].model_copy(update={"kind": "device", "seconds": seconds})
        changed = sealed.model_copy(update={"accepted": (device, *sealed.accepted[1:])})
        world.runs.put(keys.sealed_round(RUN, 1), changed.model_dump_json().encode())
        budgeted = compute_running_cost(world.stores, run, world.closed(), world.now).round_dollars
        found.append((lines(world, "TrainClient")[0].dollars, budgeted))
    assert found[1] == pytest.approx(found[0])
    assert min(found[0]) > 0
