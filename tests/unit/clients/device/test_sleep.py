"""What a device sends and is told while its fleet is idle."""

import os
from functools import partial
from unittest.mock import Mock

import pytest

from edgetrain import limits
from edgetrain.clients.device import http
from edgetrain.clients.device.running import Pauses, Runner
from edgetrain.contracts.devices import StagePlan
from edgetrain.server.api.devices.get_device_model import get_device_model
from edgetrain.server.api.rounds.pacing import Pace
from edgetrain.server.state.live_version import find_live_version
from tests.helpers.devices.station import Station
from tests.helpers.fakes.stores import MemoryStore


@pytest.fixture
def idle(cloud):
    pace = Pace(cloud.devices.pollers, limits.MAX_SLEEP_SECONDS)
    cloud.routes["GET /device/models/{task}"] = partial(
        get_device_model, cloud.devices, pace, cloud.versions, cloud.clock
    )
    return cloud


def count_requests(cloud, device, seconds, *, may_sleep=True):
    """Run a device without jitter, and return the numbers of its polls and reports."""
    pauses = Pauses(chance=lambda *_: 1, may_sleep=may_sleep)
    runner = Runner(device, None, pauses=pauses, tell=print, say=pytest.fail, clock=lambda: cloud.now)
    end = cloud.now + seconds
    cloud.asked.clear()
    while cloud.now < end:
        cloud.now += runner.turn()
    return cloud.asked.count("GET /device/models/objects"), cloud.asked.count("POST /device/reports")


def test_it_sleeps_except_in_the_day_after_a_rollout_or_with_its_own_interval(idle, machine):
    device = machine.start()
    assert count_requests(idle, device, 7_200) == (12, 2)
    idle.roll_out(1)
    assert count_requests(idle, device, 1_200) == (20, 2)
    idle.now += limits.AWAKE_SECONDS
    assert count_requests(idle, device, 7_200) == (12, 2)
    assert count_requests(idle, device, 1_200, may_sleep=False) == (20, 2)


def test_stages_keep_it_awake_and_their_version_is_not_live_yet(idle, machine):
    find_live = partial(find_live_version, MemoryStore(), idle.devices, "objects")
    assert find_live() is None
    idle.roll_out(1)
    idle.rollouts.roll_out(idle.publish(2), 100, plan=StagePlan(percents=(100,), wait_seconds=480))
    idle.now += 2 * limits.AWAKE_SECONDS
    assert (count_requests(idle, machine.start(), 480), find_live()) == ((8, 4), 1)
    idle.roll_out(3)
    assert find_live() == 3


def test_it_tells_when_its_examples_have_changed_unless_it_has_a_limit(client, monkeypatch):
    told = []
    request = client.cloud.request

    def record(method, url, headers, body):
        told.append(headers.get("X-Data-Changed"))
        return request(method, url, headers, body)

    monkeypatch.setattr(client.cloud, "request", record)
    Station(client).start().once()
    participant = Station(client).start()
    participant.once()
    file = next((client.folder / "data").iterdir())
    while file.stat().st_ctime < float(told[0]) + 0.002:
        os.utime(file, (1, 1))  # as a copy that keeps an old date
    participant.once()
    Station(client).start(max_epsilon=8).once()
    assert float(told[0]) == float(told[1]) < float(told[2])
    assert told[3] is None


def test_it_tells_which_tickets_it_has_refused_and_looks_at_a_resumed_round_again(client, monkeypatch):
    request = Mock(wraps=client.cloud.request)
    monkeypatch.setattr(client.cloud, "request", request)
    participant = Station(client).start(max_epsilon=8)
    refused = []
    for deadline in ("2026-01-01T00:01:00+00:00", "2026-01-01T00:09:00+00:00"):
        refused.append(f"{client.cloud.open_round(deadline=deadline).ticket} {deadline} noise")
        participant.once()
        participant.once()
        assert request.call_args.args[2]["X-Declined"] == ",".join(refused)


def test_no_connection_is_used_again_after_a_sleep():
    now = 0
    choose = partial(http.UrllibHttp(lambda: now)._choose_pool, "http://127.0.0.1/")
    first = choose()
    now += limits.DEVICE_POLL_SECONDS
    assert choose() is first
    now += limits.MAX_SLEEP_SECONDS
    assert choose() is not first
