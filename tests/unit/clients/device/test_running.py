"""The loops of a device: cameras, pauses, and one complete run."""

import os
from pathlib import Path

import pytest

from edgetrain import limits
from edgetrain.clients.device.folders import IMAGE_ENDINGS, Files
from edgetrain.clients.device.identity import check_api_url
from edgetrain.clients.device.running import Pauses, Runner
from edgetrain.errors import UsageError
from edgetrain.federated.fleet.pace import MODELS
from edgetrain.server.api.rounds.pacing import Pace
from tests.helpers.fakes.devices import Deployment, FakeFinder
from tests.helpers.fakes.images import jpeg


def test_a_folder_is_looked_at_by_name_and_each_image_once(tmp_path: Path):
    for name in ("b.jpg", "a.PNG", "notes.txt"):
        (tmp_path / name).write_bytes(name.encode())
    camera = Files(tmp_path, IMAGE_ENDINGS)
    notice, *images = camera.read(FakeFinder("good"))
    assert notice.text == "notes.txt is skipped, like all files that end in .txt"
    assert [(one.name, one.image.body) for one in images] == [("a.PNG", b"a.PNG"), ("b.jpg", b"b.jpg")]
    assert list(camera.read(FakeFinder("good"))) == []
    (tmp_path / "b.jpg").write_bytes(b"new")
    os.utime(tmp_path / "b.jpg", (1, 1))
    assert [(one.name, one.image.body) for one in camera.read(FakeFinder("good"))] == [("b.jpg", b"new")]


def test_pauses_grow_without_an_answer():
    pauses = Pauses(60, chance=lambda _least, most: most)
    assert pauses.after(answered=True) == 75
    assert [pauses.after(answered=False) for _ in range(5)] == [120, 240, 480, 900, 900]
    assert pauses.after(answered=True) == 75
    urgent = Pauses(1, 5, chance=lambda _least, most: most)
    assert [urgent.after(answered=False) for _ in range(4)] == [2, 4, 5, 5]


def test_no_outage_and_no_request_makes_a_pause_endless():
    pauses = Pauses(60.0, chance=lambda least, _most: least)
    assert max(pauses.after(answered=False) for _ in range(2_000)) == 450
    assert pauses.follow_request(float("9" * 400)) == 86_400


@pytest.mark.parametrize(
    "url", ["http://api.example/api", "https://", "api.example", "https://api.example/?x=1", "https://[x"]
)
def test_an_invalid_or_insecure_url(url: str):
    with pytest.raises(UsageError, match="starts with https"):
        check_api_url(url)


@pytest.mark.parametrize("url", ["https://api.example/api/", "http://127.0.0.1:4566/api", "http://x.localhost:1/api"])
def test_an_address(url: str):
    assert check_api_url(url) == url.rstrip("/")


def test_one_run_updates_detects_and_sends_its_images(machine, cloud: Deployment, tmp_path: Path):
    cloud.roll_out(1)
    images = tmp_path / "pictures"
    images.mkdir()
    (images / "a.jpg").write_bytes(jpeg())
    (images / "b.jpg").write_bytes(b"no picture")
    messages: list[tuple[str, int]] = []
    device = machine.start()
    runner = Runner(
        device,
        Files(images),
        pauses=Pauses(),
        tell=lambda line: messages.append((line["picture"], line["version"])),
        say=machine.messages.append,
    )
    runner.once()
    assert messages == [("a.jpg", 1)]
    assert machine.messages[0] == "version 1 runs"
    assert machine.messages[1].startswith("b.jpg: ")
    assert cloud.asked[-1] == "POST /device/feedback"
    assert len(device.queue) == 0


@pytest.mark.parametrize("is_rolled_out", [True, False])
def test_a_device_polls_at_the_pace_of_a_large_fleet(machine, cloud: Deployment, is_rolled_out: bool):
    if is_rolled_out:
        cloud.roll_out(1)
    pace = Pace(cloud.devices.pollers)
    for number in range(20_000):
        pace.count(MODELS, f"other-{number}", cloud.now, pause=3_600, every=60)
    pause = Pace(cloud.devices.pollers).pause(MODELS, cloud.now)
    device = machine.start()
    pauses = Pauses(chance=lambda least, _most: least)
    runner = Runner(device, None, pauses=pauses, tell=print, say=machine.messages.append, clock=lambda: cloud.now)
    began = cloud.now
    cloud.now += runner.turn()
    cloud.asked.clear()
    device.look(jpeg())
    while cloud.now < began + pause:
        cloud.now += runner.turn()
    assert pause > limits.DEVICE_REPORT_SECONDS
    assert cloud.asked == (["POST /device/feedback"] if is_rolled_out else []), "images do not wait"
    assert cloud.now == began + pause
    runner.turn()
    assert cloud.asked[-2:] == ["GET /device/models/objects", "POST /device/reports"]


def test_it_stops_on_request(machine, cloud: Deployment, tmp_path: Path):
    cloud.roll_out(1)
    machine.start().sync()
    (tmp_path / "a.jpg").write_bytes(jpeg())
    cloud.away = True
    device = machine.start()
    runner = Runner(
        device,
        Files(tmp_path),
        pauses=Pauses(),
        tell=lambda *_: runner.stop(),
        say=machine.messages.append,
    )
    runner.run()
    assert len(device.queue) == 1, "the network was away"
