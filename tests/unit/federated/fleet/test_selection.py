"""Which devices a share of a roll-out has, and that the default stages reach a fleet that shares nothing."""

import hashlib

import pytest

from edgetrain.contracts.drift import Watch, WatchRow
from edgetrain.federated.fleet.rollouts import version_for
from edgetrain.federated.fleet.selection import count_share
from edgetrain.federated.fleet.stage_plans import parse_stage_plan
from tests.helpers.fakes.fleets import Fleet

HOUR = 3_600


class Started(Fleet):
    """Devices that run version 1, share no counts and get no input."""

    def start(self, size):
        self.ids = []
        self.roll_out(1)
        self.second = self.publish(2)
        self.add(size)
        return self

    def add(self, number):
        self.ids += [self.report(self.enrol(len(self.ids) + one), answered=0) for one in range(number)]

    @property
    def row(self):
        return self.devices.rollout("objects")

    def list_chosen(self):
        row = self.row
        return {device for device in self.ids if version_for(row, device) == 2}

    def give(self, percent=100, stages=None):
        self.rollouts.roll_out(self.second, percent, plan=stages and parse_stage_plan(stages, "1h"))
        return self.list_chosen()

    def play(self, seconds, off=()):
        """Let the time pass, in which the devices report their versions."""
        self.now += seconds
        for device in {*self.ids} - {*off}:
            self.report(device, version=version_for(self.row, device), answered=0)
        self.tick()

    def share(self, device):
        row = WatchRow(source=device, watch=Watch(version=1), updated_at=self.clock().isoformat())
        self.devices.monitoring.change_watch("objects", 1, device, lambda _: row)


@pytest.mark.parametrize(
    ("total", "percent", "share"),
    [(3, 30, 1), (2, 50, 1), (3, 50, 2), (3, 1, 1), (3, 99, 2), (3, 100, 3), (1, 10, 1), (0, 10, 0), (80, 50, 40)],
)
def test_a_share_is_the_nearest_number_but_neither_none_nor_all(total, percent, share):
    assert count_share(total, percent) == share


@pytest.mark.parametrize("size", [1, 2, 3, 10, 100, 101, 300])
def test_each_share_is_exact_and_includes_the_smaller_ones(size):
    for offset in range(3):  # the time decides the order of the devices
        fleet = Started().start(size)
        fleet.now += offset
        before = set()
        for percent in (1, 30, 50, 99, 100):
            chosen = fleet.give(percent)
            assert (len(chosen), fleet.row.chosen) == (count_share(size, percent),) * 2
            assert before <= chosen
            before = chosen


@pytest.mark.parametrize("size", [10, 200])
def test_a_smaller_share_takes_the_version_from_some_devices_and_gives_it_to_no_other(size):
    fleet = Started().start(size)
    more = fleet.give(60)
    assert (fewer := fleet.give(20)) < more
    assert len(fewer) == size // 5


def test_devices_that_come_later_keep_the_share():
    fleet = Started().start(0)
    before = fleet.give(30)
    assert (fleet.row.waiting.code, fleet.row.waiting.needs_person) == ("devices", True)
    for added, share in ((3, 1), (7, 3), (190, 60)):
        fleet.add(added)
        assert fleet.list_chosen() == before, "no newcomer gets it by chance"
        fleet.tick()
        assert before <= (before := fleet.list_chosen())
        assert len(before) == share
    fleet.add(1_000)
    assert len(fleet.list_chosen()) == pytest.approx(360, rel=0.35)


def test_a_revoked_device_is_replaced():
    fleet = Started().start(3)
    (first,) = fleet.give(30)
    fleet.devices.revoke(first, "today")
    fleet.tick()
    assert len(fleet.list_chosen() - {first}) == 1


def test_a_stored_roll_out_keeps_its_devices_also_when_it_grows():
    fleet = Started().start(20)
    fleet.give(40)
    fleet.devices.change_rollout("objects", lambda row: row.model_copy(update={"selection": None}))
    hashes = {one: hashlib.sha256(f"objects/{fleet.row.ordered.sequence}/{one}".encode()).digest() for one in fleet.ids}
    earlier = {device for device, digest in hashes.items() if int.from_bytes(digest[:8]) % 10_000 < 4_000}
    fleet.tick()
    assert fleet.list_chosen() == earlier
    assert earlier <= fleet.give(41)


@pytest.mark.parametrize("size", [9, 150])
def test_the_first_stage_has_the_device_that_shares_counts(size):
    for number in range(3):
        fleet = Started().start(size)
        fleet.share(fleet.ids[number])
        fleet.tick()
        assert fleet.give(stages="1,100") >= {fleet.ids[number]}
        assert fleet.row.chosen == count_share(size, 1)


@pytest.mark.parametrize(("size", "shares"), [(1, [1, 1, 1]), (2, [1, 1, 2]), (3, [1, 2, 3]), (20, [2, 10, 20])])
def test_the_default_stages_reach_devices_that_share_nothing_and_answer_nothing(size, shares):
    fleet = Started().start(size)
    fleet.give(stages="10,50,100")
    for share in shares:
        assert (len(fleet.list_chosen()), fleet.row.waiting.code) == (share, "time")
        fleet.play(HOUR)
    assert (fleet.row.is_settled, fleet.row.waiting) == (True, None)


def test_a_device_that_was_switched_off_is_chosen_last_and_does_not_halt_the_stages():
    fleet = Started().start(3)
    off = fleet.ids[:1]
    fleet.play(5 * HOUR, off)
    assert fleet.give(stages="50,100") == {*fleet.ids[1:]}
    for _ in range(6):
        fleet.play(HOUR, off)
    assert fleet.row.waiting.sentence == "It waits: 2 of its 3 devices reported running it in this stage."
    for _ in range(3):
        fleet.play(24 * HOUR, off)
    assert fleet.row.is_settled


def test_a_device_that_falls_silent_with_the_version_halts_the_stages():
    fleet = Started().start(3)
    off = fleet.give(stages="30,100")
    for _ in range(4):
        fleet.play(24 * HOUR, off)
    assert (fleet.row.state, fleet.row.stages.index) == ("HALTED", 0)


def test_a_stage_begins_with_its_first_device():
    fleet = Started().start(0)
    fleet.give(stages="30,100")
    fleet.play(30 * HOUR)
    fleet.add(3)
    fleet.tick()
    assert (fleet.row.chosen, fleet.row.stages.began_at) == (1, fleet.clock().isoformat())
