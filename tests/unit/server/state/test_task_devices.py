"""The record of a task's devices, and that no tick or request reads more of a larger fleet."""

from collections import Counter

import pytest

from edgetrain.contracts import (
    PrivacyBudget,
    RunShare,
    VersionFailure,
)
from edgetrain.federated.fleet.selection import make_selector
from edgetrain.federated.fleet.stage_plans import parse_stage_plan
from edgetrain.server.operations import advance_stages, health_sweep
from edgetrain.server.operations.allowance import Allowance
from edgetrain.server.operations.watch_fleet import watch_fleet
from edgetrain.server.state.fleet.removals import revoke_device
from edgetrain.server.state.fleet.task_devices import DeviceCount
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.server.state.privacy_budgets import charged_devices
from tests.helpers.fakes.fleets import Fleet
from tests.helpers.fakes.migration import migrate

DAY = 86_400


@pytest.fixture
def fleet():
    return Fleet()


def test_devices_count_once_and_by_what_they_do(fleet):
    both = fleet.ask_for_work(fleet.report(fleet.report(fleet.enrol("both"))))
    fleet.report(fleet.enrol("answers"))
    fleet.ask_for_work(fleet.enrol("trains"))
    fleet.ask_for_work(fleet.enrol("refused"), set_aside_at="today")
    fleet.ask_for_work("b-person-browser", "browser")
    fleet.report(fleet.enrol("site", is_site=True))
    other = fleet.report(fleet.enrol("other"), "lifts")
    _ = fleet.enrol("new")
    assert fleet.count() == DeviceCount(total=4, training=3, may_train=2, is_exact=True)
    assert [len(fleet.record.find("objects", [device], fleet.now)) for device in (both, other)] == [1, 0]
    fleet.devices.suspend(both, "today")
    assert fleet.count() == DeviceCount(total=4, training=3, may_train=1, is_exact=True)
    fleet.devices.revoke(both, "today")
    assert fleet.count() == DeviceCount(total=3, training=2, may_train=1, is_exact=True)


def test_a_device_leaves_after_a_month_and_returns_with_its_next_report(fleet):
    device = fleet.ask_for_work(fleet.report(fleet.enrol("one")))
    began = fleet.now
    fleet.now += 29 * DAY
    assert [one.seen_at for one in fleet.record.find("objects", [device], fleet.now)] == [began]
    fleet.now += 2 * DAY
    assert fleet.count().total == 0
    fleet.report(device)
    assert fleet.count() == DeviceCount(total=1, training=0, may_train=0, is_exact=True)
    assert float(fleet.table.rows["REPORTERS#objects"][device]["expires_at"]["N"]) > fleet.now + 30 * DAY


@pytest.mark.parametrize("limit", [1, 4, 100])
def test_pages_have_each_device_once_also_among_many_browsers(fleet, limit):
    own = [fleet.report(fleet.enrol(number)) for number in range(12)]
    own += [fleet.ask_for_work(fleet.enrol(number)) for number in range(8, 30)]
    for number in range(20):
        fleet.ask_for_work(f"b-person-{number}", "browser")
    assert fleet.read_pages(limit) == sorted({*own})


def test_the_migration_adds_the_devices_of_an_earlier_release(fleet):
    own = sorted(fleet.report(fleet.enrol(number), is_earlier=True) for number in range(6))
    fleet.report(fleet.enrol("other"), "lifts", is_earlier=True)
    migrate(fleet.table)
    assert (fleet.count().total, fleet.read_pages(2)) == (6, own)
    assert sorted(fleet.table.rows["REPORTERS#objects"]) == own


def test_a_revoked_fleet_leaves_the_sample_to_its_successors(fleet):
    for number in range(20):
        revoke_device(fleet.devices, fleet.devices.device(fleet.report(fleet.enrol(number))), fleet.now)
    fleet.report(fleet.enrol("new"))
    assert fleet.record.sample("objects", fleet.now, size=2).count == DeviceCount(1, 0, 0, is_exact=True)


def measure_reads(size):
    """Return the rows that each job reads in a fleet of which every fourth device trains, and check what they find."""
    fleet = Fleet()
    reads = Counter()
    migrate(fleet.table)
    ids = [fleet.report(fleet.enrol(number), version=2) for number in range(size)]
    for device in ids[::4]:
        fleet.ask_for_work(device)
    fleet.record.renew_summary("objects", fleet.now)
    count = fleet.count()
    assert (count.total, count.training) == pytest.approx((size, size / 4), rel=0.1)
    assert not count.is_exact
    fleet.roll_out(1)
    plan = parse_stage_plan("10,100", needs_counts=False)
    manifest = fleet.publish(2)
    reads["roll-out"] = fleet.count_reads(lambda: fleet.rollouts.roll_out(manifest, 100, plan=plan))
    rollout = fleet.devices.rollout("objects")
    assert rollout.chosen == pytest.approx(sum(map(make_selector(rollout), ids)), rel=0.2)
    fleet.now += DAY
    reads["tick"] = fleet.count_reads(lambda: watch_fleet(fleet.devices, fleet.versions, fleet.measures, fleet.clock()))
    assert fleet.devices.rollout("objects").percent == 100
    failure = VersionFailure(version=2, sequence=1, reason="no")
    for device in ids[: size // 20]:
        fleet.devices.fail("objects", device, failure)
    reads["failure"] = fleet.count_reads(lambda: fleet.devices.fail("objects", ids[-1], failure))
    reads["rollback"] = fleet.count_reads(lambda: fleet.rollouts.roll_back("objects"))
    reads["page"] = fleet.count_reads(lambda: fleet.record.page("objects", fleet.now, limit=10))
    fleet.devices.names.add(fleet.devices.device(ids[1]))
    reads["name"] = fleet.count_reads(lambda: fleet.devices.names.named("n1"))
    for device in ids:
        fleet.ask_for_work(device)
    tickets = TicketStore(fleet.table, "table")
    busy = tickets.check_in("objects", max(ids), lambda row: row.charged("run", 1).charged("run", 2))
    tickets.private_rounds.add("objects", [busy.rounds_by_run])
    share = RunShare(run_id="run", rounds=9, noise_multiplier=1, sampling_probability=1, clients="devices")
    budget = PrivacyBudget(task="objects", runs=(share,))
    assert charged_devices(tickets, budget) == [{"run": 2}]
    reads["privacy"] = fleet.count_reads(lambda: charged_devices(tickets, budget))
    return reads


def test_no_job_reads_more_rows_of_a_larger_fleet(monkeypatch):
    """The fake table returns a query without a limit whole, so the searches that end early get pages,
    as DynamoDB gives them.
    """

    def paginate(table, **asked):
        start = {}
        while "LastEvaluatedKey" in (page := table.query(**asked, **start, Limit=100)):
            yield page
            start = {"ExclusiveStartKey": page["Items"][-1]}
        yield page

    monkeypatch.setattr("tests.helpers.fakes.devices.MemoryTable.paginate", paginate)
    monkeypatch.setattr(health_sweep, "ALLOWANCE", Allowance(0, 60))
    monkeypatch.setattr(advance_stages, "SEARCHED_IDS", 2_000)
    small = measure_reads(4_000)
    large = measure_reads(12_000)
    assert {job: large[job] / small[job] for job in small} == pytest.approx(dict.fromkeys(small, 1), abs=0.2)
