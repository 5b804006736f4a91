"""The summary of a task's fleet, and the read units that requests and ticks take from each partition key.

A partition delivers 3,000 units a second. A consistent read costs one for each 4 KB: of each item for a key, and of all
items together for a query, whose page ends at 1 MB.
"""

import copy
import json
import math
from collections import Counter

import pytest

from edgetrain import limits
from edgetrain.aws import row_keys
from edgetrain.contracts import Poller
from edgetrain.contracts.fleet_summary import DeviceGroup, VersionDevices
from edgetrain.federated.fleet.stage_plans import parse_stage_plan
from edgetrain.server.operations.watch_fleet import watch_fleet
from edgetrain.server.state.fleet.task_devices import IDLE_SECONDS_PER_DEVICE, SUMMARY_VALID_SECONDS, WITNESSES
from tests.helpers.api.console import Console
from tests.helpers.api.every_route import event_of
from tests.helpers.fakes.devices import START, MemoryTable
from tests.helpers.fakes.fleets import Fleet

DAY = 86_400
PARTITION_UNITS = 3_000
#: The most that one request may take from a key, so that four of the dearest fit into a second.
REQUEST_UNITS = PARTITION_UNITS // 4


@pytest.fixture
def units(monkeypatch):
    """Count the read units of all fake tables, by partition key."""
    counted = Counter()
    get_item = MemoryTable.get_item
    query = MemoryTable.query

    def get(table, **asked):
        reply = get_item(table, **asked)
        counted[asked["Key"]["PK"]["S"]] += math.ceil(len(json.dumps(reply)) / 4_096)
        return reply

    def read_page(table, **asked):
        reply = query(table, **asked)
        size = 0
        for number, item in enumerate(reply["Items"], 1):
            if (size := size + len(json.dumps(item))) >= 2**20:
                reply = {"Items": reply["Items"][:number], "LastEvaluatedKey": {}}
                break
        counted[asked["ExpressionAttributeValues"][":pk"]["S"]] += max(math.ceil(size / 4_096), 1)
        return reply

    def paginate(table, **asked):
        start = {"Limit": asked.get("PaginationConfig", {}).get("PageSize")}
        while "LastEvaluatedKey" in (page := read_page(table, **asked, **start)):
            yield page
            start["ExclusiveStartKey"] = page["Items"][-1]
        yield page

    for name, method in {"get_item": get, "query": read_page, "paginate": paginate}.items():
        monkeypatch.setattr(MemoryTable, name, method)
    return counted


def test_the_summary_of_a_small_fleet_is_current():
    fleet = Fleet()
    fleet.roll_out(1)
    fleet.report(fleet.enrol("silent"))
    fleet.now += 3 * DAY
    working = fleet.ask_for_work(fleet.report(fleet.enrol("working")))
    fleet.ask_for_work(fleet.report(fleet.enrol("new"), version=None))
    fleet.ask_for_work(fleet.enrol("refused"), set_aside_at="today")
    fleet.tick()
    summary = fleet.record.summary("objects", fleet.now)
    assert (summary.total, summary.training, summary.may_train, summary.suspended, summary.examples) == (4, 3, 2, 1, 18)
    assert summary.versions == (VersionDevices(version=1, devices=2), VersionDevices(version=None, devices=1))
    assert (summary.silent, summary.is_exact) == (DeviceGroup(count=1, names=("nsilent",)), True)
    fleet.devices.suspend(working, "today")
    summary = fleet.record.summary("objects", fleet.now)
    assert (summary.total, summary.may_train, summary.suspended, summary.examples) == (4, 1, 2, 9)


def test_a_large_fleet_is_summarised_by_the_tick_also_without_a_roll_out(units):
    fleet = Fleet()
    for number in range(300):
        fleet.ask_for_work(fleet.report(fleet.enrol(number)))
    assert fleet.record.summary("objects", fleet.now).total == pytest.approx(300, rel=0.3)
    fleet.devices.pollers.add(Poller(group="objects", client="a", draw=0, sampling=1, every=9, until=START + DAY))
    fleet.tick()
    units.clear()
    summary = fleet.record.summary("objects", fleet.now)
    assert (summary.total, summary.examples, summary.is_exact) == (300, 2_700, True)
    assert units[row_keys.DYNAMO_DEVICES] == WITNESSES
    fleet.report(fleet.enrol("late"))
    fleet.now += 300 * IDLE_SECONDS_PER_DEVICE
    fleet.tick()
    assert fleet.count().total == 301
    assert not fleet.record.summary("objects", fleet.now + SUMMARY_VALID_SECONDS).is_exact, "the ticks have stopped"


@pytest.fixture(scope="module")
def large_rows():
    """Return the ids and the rows of 1,200 devices that run one task's model, and train it and another task."""
    fleet = Fleet()
    ids = [fleet.ask_for_work(fleet.report(fleet.report(fleet.enrol(number)), "toy")) for number in range(1_200)]
    rows = fleet.table.rows
    rows[row_keys.dynamo_check_ins("toy")] = copy.deepcopy(rows[row_keys.dynamo_check_ins("objects")])
    for item in rows[row_keys.dynamo_check_ins("toy")].values():
        item["PK"] = {"S": row_keys.dynamo_check_ins("toy")}
    return ids, rows


@pytest.mark.parametrize("has_ticked", [False, True])
def test_no_request_takes_much_of_a_partition(units, large_rows, has_ticked):
    console = Console()
    cloud = console.cloud
    cloud.table.rows |= {partition: {**rows} for partition, rows in large_rows[1].items()}
    console.for_golden_events()
    if has_ticked:
        watch_fleet(cloud.devices, cloud.versions, cloud.measures, cloud.clock())
    events = [event_of(key) for key in console.routes()]
    searches = ("health=troubled", "health=unhealthy", f"task=objects&limit={limits.FLEET_PAGE}")
    events += [event_of("GET /devices", rawQueryString=search) for search in searches]
    events += [event_of(key) for key in cloud.routes if key != "POST /device/enrolment"]
    dear = {}
    for event in events:
        units.clear()
        (cloud.play if event["routeKey"] in cloud.routes else console.play)(event)
        dear |= {(event["routeKey"], key): count for key, count in units.items() if count > REQUEST_UNITS}
    assert dear == {}


@pytest.mark.parametrize("has_ticked", [False, True])
def test_the_reports_that_halt_a_roll_out_fit_into_one_second(units, large_rows, has_ticked):
    fleet = Fleet()
    ids, rows = large_rows
    fleet.table.rows |= {partition: {**items} for partition, items in rows.items()}
    fleet.roll_out(1)
    fleet.roll_out(2)
    if has_ticked:
        fleet.tick()
    units.clear()
    for number, device in enumerate(ids[: limits.ROLLOUT_FAILED_DEVICES]):
        assert fleet.devices.rollout("objects").state == "ROLLING", number
        event = event_of("POST /device/reports")
        event["requestContext"]["authorizer"]["lambda"]["device"] = device
        failure = {"version": 2, "sequence": START + 1, "reason": "it finds nothing"}
        fleet.play(event | {"body": json.dumps(json.loads(event["body"]) | {"task": "objects", "failure": failure})})
    assert fleet.devices.rollout("objects").state == "HALTED"
    assert max(units.values()) < REQUEST_UNITS


def test_a_tick_with_many_large_tasks_stays_within_a_partition_and_serves_each_in_turn(units, monkeypatch):
    """The numbers of devices and of units are a tenth of the real ones."""
    monkeypatch.setattr(limits, "SAMPLED_DEVICES", 100)
    monkeypatch.setattr(limits, "SMALL_FLEET_DEVICES", 10)
    fleet = Fleet()
    tasks = [f"task{number}" for number in range(6)]
    plan = parse_stage_plan("50,100", needs_counts=False)
    for task in tasks:
        for number in range(110):
            fleet.report(fleet.enrol(f"{task}{number}"), task)
        fleet.rollouts.roll_out(fleet.publish(1, task=task), 100, plan=plan)
    fleet.now += DAY
    for _ in tasks:
        units.clear()
        fleet.tick()
        assert units[row_keys.DYNAMO_DEVICES] <= PARTITION_UNITS / 10
    assert [fleet.devices.rollout(task).percent for task in tasks] == [100] * len(tasks)
    stored = fleet.table.rows[row_keys.DYNAMO_FLEET_SUMMARIES]
    assert all(row_keys.dynamo_fleet_summary(task)[1] in stored for task in tasks)
