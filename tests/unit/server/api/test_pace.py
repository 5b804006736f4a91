"""Simulated fleets poll the real routes by a fake clock, and together keep the promised rate."""

import heapq
import itertools
import random
from collections import Counter
from collections.abc import Callable
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial
from types import SimpleNamespace
from typing import Any

import pytest

from benchmarks.scale import fleet_price
from edgetrain import keys, limits
from edgetrain.contracts.schedules import Appointment
from edgetrain.errors import RequestRefused
from edgetrain.federated.fleet.pace import COUNTED_SECONDS, MIN_RATE, MODELS, SAMPLE, UNKNOWN_TASK, Census
from edgetrain.federated.fleet.sleep import compute_waking_seconds
from edgetrain.server.api.devices.get_device_model import get_device_model
from edgetrain.server.api.http import Request
from edgetrain.server.api.rounds.contributions import Rounds
from edgetrain.server.api.rounds.get_next_task import get_next_task
from edgetrain.server.api.rounds.pacing import Pace
from tests.helpers.api.contributing import BROWSER
from tests.helpers.fakes.contributions import Bucket, MemoryTasks
from tests.helpers.fakes.stores import MemoryTickets
from tests.helpers.rounds.invitations import START, opened

PROMISED = limits.CHECK_INS_A_SECOND
#: Makes a request, and returns the pause. Clients wait exactly that long, which is the worst case:
#: real devices add jitter.
Poll = Callable[[], float]


class Simulation:
    """Clients, and three processes of each function, which share only the state table."""

    def __init__(self, idle_seconds: int | None = None) -> None:
        self.now = START
        self.tickets = MemoryTickets()
        self.chance = random.Random(0)
        self.requests = Counter[str]()
        self.pauses = dict[str, float]()
        self._due: list[tuple[float, int, str, Poll]] = []
        self._numbers = itertools.count()
        self._reported = dict[str, float]()
        models = Bucket()
        tickets = self.tickets
        tickets.add_browser = lambda *_: 1  # type: ignore[attr-defined]
        for task in ("toy", "other"):
            models.put(keys.program_pointer(task), b"{}")
        self.functions = [
            Rounds(tickets, MemoryTasks(), models, Bucket(), lambda: self.now, idle_seconds=idle_seconds)
            for _ in range(3)
        ]  # type: ignore[arg-type]
        self.paces = [Pace(tickets.pollers, idle_seconds) for _ in range(3)]  # type: ignore[arg-type]

    def add(self, kind: str, count: int, poll: Callable[[str], float], within: float = 30) -> None:
        """Switch on clients at random moments."""
        for number in range(count):
            at = self.now + self.chance.uniform(0, within)
            heapq.heappush(self._due, (at, next(self._numbers), kind, partial(poll, f"{kind}-{number}")))

    def remove(self, kind: str) -> None:
        self._due = sorted(due for due in self._due if due[2] != kind)

    def run(self, seconds: float) -> float:
        """Let time pass, and return the requests a second."""
        end = self.now + seconds
        self.requests.clear()
        while self._due and self._due[0][0] < end:
            self.now, number, kind, poll = heapq.heappop(self._due)
            self.requests[kind] += 1
            self.pauses[kind] = poll()
            heapq.heappush(self._due, (self.now + self.pauses[kind], number, kind, poll))
        self.now = end
        return self.requests.total() / seconds

    def start_run(self, task: str = "toy") -> None:
        """Open a long round that has all its updates."""
        row = opened(seats=1, available=1, wait=86_400).model_copy(update={"task": task})
        self.tickets.open_rounds[task, row.run_id] = replace(self.tickets.open(row), received=row.goal)

    def work(self, name: str, task: str = "toy", more: str = "", **who: Any) -> float:
        request = Request(query=f"task={task}&examples=10{more}", **(who or {"caller": {"device": name}}))
        return int(get_next_task(self.chance.choice(self.functions), request).headers["Retry-After"])

    def browser(self, name: str) -> float:
        return self.work(name, more=f"&browser={BROWSER}", claims={"sub": name})

    def suspended(self, name: str) -> float:
        with pytest.raises(RequestRefused, match="suspended"):
            self.work(name, caller={"device": name, "suspended_at": "2026"})
        return 30

    def model(self, name: str, every: float = limits.DEVICE_POLL_SECONDS, *, is_earlier: bool = False) -> float:
        """Poll before the first roll-out, and report when that is due."""
        headers = {} if is_earlier else {"x-poll-seconds": str(every)}
        request = Request(headers=headers, path={"task": "objects"}, caller={"device": name})
        devices: Any = SimpleNamespace(rollout=lambda _: None)
        clock = partial(datetime.fromtimestamp, self.now, UTC)
        try:
            get_device_model(devices, self.chance.choice(self.paces), None, clock, request)  # type: ignore[arg-type]
        except RequestRefused as error:
            if error.code != "not_rolled_out":
                raise
            every = error.retry_after or every
        first = self.now - self.chance.uniform(0, limits.DEVICE_REPORT_SECONDS)
        if self.now - self._reported.setdefault(name, first) >= limits.DEVICE_REPORT_SECONDS:
            self._reported[name] = self.now
            self.requests["reports"] += 1
        return every


@pytest.fixture
def fleet() -> Simulation:
    """Return a fleet that never sleeps."""
    return Simulation(limits.IDLE_PAUSE_SECONDS)


def assert_paced(rate: float) -> None:
    assert 0.65 * PROMISED < rate <= PROMISED


@pytest.mark.parametrize("has_run", [False, True])
def test_before_and_between_runs(fleet: Simulation, has_run: bool) -> None:
    if has_run:
        fleet.tickets.open(opened(seats=1, available=1, wait=0))
        fleet.now += limits.LIVE_SECONDS
    fleet.add("device", 3_000, fleet.work)
    fleet.run(100)
    assert_paced(fleet.run(140))


def test_clients_that_wait_for_power_or_a_network_and_browsers_count(fleet: Simulation) -> None:
    fleet.start_run()
    fleet.add("power", 700, partial(fleet.work, more="&battery=0.1&charging=false"))
    fleet.add("network", 700, partial(fleet.work, more="&unmetered=false"))
    fleet.add("browser", 700, fleet.browser)
    fleet.run(80)
    assert_paced(fleet.run(100))


def test_devices_that_arrive_during_a_round_count_and_those_that_leave_do_not(fleet: Simulation) -> None:
    fleet.start_run()
    fleet.add("first", 2, fleet.work, within=1)
    fleet.run(10)
    assert fleet.pauses["first"] == limits.LIVE_PAUSE_SECONDS
    fleet.add("late", 2_000, fleet.work)
    fleet.run(80)
    assert_paced(fleet.run(100))
    fleet.remove("late")
    fleet.run(COUNTED_SECONDS + 200)
    assert fleet.pauses["first"] == limits.LIVE_PAUSE_SECONDS


def test_tasks_and_detectors_share_one_rate(fleet: Simulation) -> None:
    fleet.start_run()
    fleet.add("toy", 1_000, fleet.work)
    fleet.add("other", 1_000, partial(fleet.work, task="other"))
    fleet.add("detector", 2_000, fleet.model, within=60)
    fleet.run(200)
    assert_paced(fleet.run(160))


def test_devices_that_only_run_a_model(fleet: Simulation) -> None:
    fleet.add("detector", 6_000, fleet.model, within=60)
    fleet.run(300)
    assert_paced(fleet.run(600))
    assert fleet.requests["reports"] > 4_000


@pytest.mark.parametrize("kind", ["earlier", "suspended"])
def test_the_others_make_room_for_devices_that_follow_no_pause(fleet: Simulation, kind: str) -> None:
    if kind == "earlier":
        fleet.add(kind, 400, partial(fleet.model, every=20, is_earlier=True))
    else:
        fleet.add(kind, 600, fleet.suspended)
    fleet.run(300)
    fleet.add("device", 1_500, fleet.work)
    fleet.run(80)
    assert_paced(fleet.run(120))


def test_too_many_earlier_devices_do_not_stop_the_others(fleet: Simulation) -> None:
    fleet.add("earlier", 4_000, partial(fleet.model, is_earlier=True), within=60)
    fleet.run(300)
    fleet.start_run()
    fleet.add("device", 100, fleet.work, within=5)
    fleet.run(30)
    assert fleet.pauses["device"] == 100 / MIN_RATE


def test_a_small_fleet_is_not_slowed_down(fleet: Simulation) -> None:
    fleet.add("device", 40, fleet.work)
    fleet.add("detector", 300, fleet.model)
    fleet.run(120)
    assert fleet.pauses == {"device": limits.IDLE_PAUSE_SECONDS, "detector": limits.DEVICE_POLL_SECONDS}
    fleet.start_run()
    fleet.run(60)
    assert fleet.pauses == {"device": limits.LIVE_PAUSE_SECONDS, "detector": limits.DEVICE_POLL_SECONDS}
    assert len(fleet.tickets.pollers.rows) < 1.1 * 340, "most polls write nothing"


def test_a_small_task_is_not_slowed_down_by_a_large_fleet(fleet: Simulation) -> None:
    fleet.start_run()
    fleet.add("device", 10, fleet.work)
    fleet.add("detector", 5_000, fleet.model, within=60)
    fleet.run(120)
    assert fleet.pauses["device"] == limits.LIVE_PAUSE_SECONDS
    assert fleet.pauses["detector"] > 2 * limits.DEVICE_POLL_SECONDS


def test_a_client_counts_once_however_it_asks(fleet: Simulation) -> None:
    for number in range(200):
        fleet.now += 0.01
        fleet.work("eager", task=f"invented-{number}")
    assert {(row.group, row.client) for row in fleet.tickets.pollers.rows} == {(UNKNOWN_TASK, "eager")}


def test_a_large_fleet_needs_only_a_small_sample(fleet: Simulation) -> None:
    fleet.add("detector", 30_000, fleet.model, within=150)
    fleet.run(1_800)
    pollers = fleet.tickets.pollers
    written = len(pollers.rows)
    read = pollers.read
    assert_paced(fleet.run(2_700))
    assert Census(pollers.current(fleet.now)).group(MODELS).size == pytest.approx(30_000, rel=0.15)
    assert len(pollers.current(fleet.now)) < 2 * SAMPLE
    assert len(pollers.rows) - written < 0.02 * fleet.requests["detector"]
    assert pollers.read - read < 4 * fleet.requests["detector"]


@pytest.mark.parametrize("every", [0, 86_401, "nan", "often"])
def test_an_invalid_interval_is_refused(fleet: Simulation, every: Any) -> None:
    with pytest.raises(RequestRefused, match=r"X-Poll-Seconds is .*: expected a number from 1 to 86400"):
        fleet.model("device", every)


def find_waking_seconds(fleet: Simulation, task: str = "toy") -> int:
    return compute_waking_seconds(Census(fleet.tickets.pollers.current(fleet.now)), task)


@pytest.mark.parametrize(("devices", "pause", "waking"), [(50, 30, 0), (100, 60, 75)])
def test_the_idle_pause_grows_with_the_fleet_and_a_device_counts_once(devices: int, pause: int, waking: int) -> None:
    fleet = Simulation()
    fleet.add("device", devices, lambda name: fleet.model(name) and fleet.work(name))
    fleet.run(150)
    assert (fleet.pauses["device"], find_waking_seconds(fleet), find_waking_seconds(fleet, "other")) == (
        pause,
        waking,
        0,
    )


def test_devices_are_awake_during_a_run_and_the_day_after_it() -> None:
    fleet = Simulation(600)
    assert (fleet.work("a"), fleet.browser("b"), find_waking_seconds(fleet)) == (600, 30, 750)
    fleet.start_run()
    fleet.now += 600
    assert (fleet.work("a"), find_waking_seconds(fleet), fleet.work("c", task="other")) == (1, 0, 600)
    fleet.now = fleet.tickets.openings("toy")[0].round.deadline + limits.AWAKE_SECONDS - 10
    assert fleet.work("a") == 30
    fleet.now += 30
    assert (fleet.work("a"), find_waking_seconds(fleet)) == (600, 750)


def test_a_run_waits_for_devices_that_asked_before_its_task_existed() -> None:
    fleet = Simulation(600)
    assert (fleet.work("a", task="new"), find_waking_seconds(fleet, "new")) == (600, 750)


@pytest.mark.parametrize(("every", "waking"), [(5, 0), (120, 150), (86_400, 750)])
def test_an_explicit_interval_holds_and_delays_runs_only_within_a_bound(every: int, waking: int) -> None:
    fleet = Simulation(600)
    assert fleet.work("a", caller={"device": "a"}, headers={"x-poll-seconds": str(every)}) == every
    assert (fleet.model("a", every), find_waking_seconds(fleet)) == (every, waking)


def test_devices_come_to_an_appointment() -> None:
    fleet = Simulation(600)
    fleet.tickets.pollers.appointments.append(Appointment(task="toy", begins_at=START + 2_000, ends_at=START + 2_200))
    fleet.add("device", 20, lambda name: 1.25 * fleet.work(name), within=600)
    fleet.run(2_001)
    assert (find_waking_seconds(fleet), fleet.pauses["device"], fleet.work("b", task="other")) == (0, 37.5, 600)
    fleet.run(300)
    assert fleet.pauses["device"] == 750


def test_the_price_covers_what_a_thousand_sleeping_devices_use() -> None:
    fleet = Simulation()
    seconds = 4_000
    fleet.add("device", 1_000, lambda name: fleet.work(name) * fleet.chance.uniform(1, 1.25), within=600)
    fleet.run(2_500)
    pollers = fleet.tickets.pollers
    written = len(pollers.rows)
    read = pollers.read
    priced = fleet_price.estimate_polls(1_000, fleet_price.WORK, fleet_price.compute_pause(1_000, fleet_price.WORK))
    assert fleet.run(seconds) == pytest.approx(priced["API Gateway: requests"], rel=0.05)
    assert (len(pollers.rows) - written) / seconds == pytest.approx(priced["the sample: writes"], rel=0.1)
    assert (pollers.read - read) / seconds / fleet_price.ROWS_IN_UNIT / 2 <= priced["the sample: reads"]
