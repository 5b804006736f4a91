"""A budget below one run is refused when it is asked for, and a schedule says what it waits for."""

import re
from datetime import timedelta
from functools import partial

import pytest

from edgetrain.contracts.devices import StagePlan
from edgetrain.server.api.runs.launch_run import launch_run
from tests.helpers.api.console import Console
from tests.helpers.api.every_route import event_of
from tests.helpers.api.gateway import Answer
from tests.helpers.api.serving import serve_route
from tests.helpers.fakes.api import FakeContext
from tests.helpers.fakes.schedules import Scheduled

DAY = timedelta(days=1)


def read_amounts(message):
    return [float(amount) for amount in re.findall(r"\$([\d.]*\d)", message)]


@pytest.mark.parametrize("run", [{"rounds": 10}, {"rounds": 10, "cohort": {"lambda": 2, "device": 3}}])
def test_a_schedule_needs_the_budget_of_one_attempt(run):
    console = Console()

    def ask(dollars):
        return console.ask("POST", "/schedules/toy", {"every": "1d", "monthly_dollars": dollars, "input": run})

    refused = ask(0.00001)
    budget, needed = read_amounts(refused.json["error"]["message"])
    assert (refused.error, budget, console.cloud.devices.schedules.schedules()) == ("schedule_invalid", 0.00001, [])
    assert (ask(0.9 * needed).status, ask(1.1 * needed).status) == (400, 200)


def test_a_plan_refuses_a_budget_below_its_estimate(monkeypatch):
    monkeypatch.setattr("edgetrain.server.reports.planning._measured", lambda *_: 0.001)
    console = Console()

    def plan(**fields):
        return console.ask("POST", "/plans", {"task": "toy", "rounds": 10, **fields}).json

    dollars = plan()["estimate"]["dollars"]
    refusal = plan(budget_dollars=dollars / 2)["refusal"]
    assert read_amounts(refusal) == pytest.approx([dollars / 2, dollars], rel=0.05)
    assert plan(budget_dollars=dollars * 1.01).get("refusal") is None
    open_ended = {"target": {"metric": "accuracy", "value": 0.9}}
    assert plan(budget_dollars=dollars / 2, **open_ended).get("refusal") is None
    assert "one round is estimated" in plan(budget_dollars=dollars / 20, **open_ended)["refusal"]


def test_a_run_is_not_started_with_a_budget_that_cannot_pay_for_it():
    cloud = Scheduled()
    event = event_of("POST /runs", b'{"task": "toy", "rounds": 10, "budget_dollars": 0.00001}')
    reply = serve_route(partial(launch_run, cloud))(event, FakeContext())
    answer = Answer(reply["statusCode"], reply["headers"], reply["body"])
    assert cloud.executions.known == {}
    budget, needed = read_amounts(answer.json["error"]["message"])
    assert (answer.error, budget) == ("run_input_invalid", 0.00001)
    assert needed > budget


def find_waiting(cloud):
    waiting = cloud.schedules.entries(cloud.now)[0].waiting
    return waiting and (waiting.code, waiting.needs_person)


def test_a_schedule_waits_for_the_next_month_or_for_a_larger_budget():
    cloud = Scheduled()
    cloud.set()
    cloud.tick()
    assert find_waiting(cloud) is None
    cloud.finish(dollars=5, done=1)
    assert cloud.tick(DAY).outcome == "budget_spent"
    assert find_waiting(cloud) == ("dollars", False)
    cloud.now += DAY
    cloud.set(monthly_dollars=9)
    assert find_waiting(cloud) is None


@pytest.mark.parametrize(
    ("given", "fields", "waiting"),
    [
        ({}, {"monthly_dollars": 1e-6}, ("dollars", True)),
        ({"privacy": {"epsilon": 2}}, {"total_epsilon": 1}, ("epsilon", True)),
        ({}, {"is_paused": True, "is_paused_by_operator": True}, ("pause", True)),
        ({"cohort": {"device": 2}}, {}, ("devices", False)),
        ({"sites": ["north"]}, {}, ("sites", False)),
    ],
)
def test_a_schedule_says_what_it_waits_for(given, fields, waiting):
    cloud = Scheduled()
    cloud.join("north")
    cloud.set(given, **fields)
    cloud.tick()
    assert find_waiting(cloud) == waiting


def test_a_schedule_waits_for_the_stages_of_its_version():
    cloud = Scheduled()
    cloud.set(rollout=StagePlan(percents=(50, 100), wait_seconds=60))
    cloud.tick()
    assert (cloud.finish().outcome, find_waiting(cloud)) == ("in_stages", ("stages", False))
