"""Images that wait on disk: limited in size, oldest first, and complete."""

from itertools import count
from pathlib import Path

import pytest

from edgetrain.clients.device.choice import Choice
from edgetrain.clients.device.queue import Queue, Sighting
from edgetrain.errors import UsageError
from tests.helpers.fakes.devices import FOUND
from tests.helpers.fakes.disks import full_disk, killed_at
from tests.helpers.fakes.images import jpeg


def sighting(name: str) -> Sighting:
    return Sighting(id=name, task="objects", version=1, objects=Sighting.rows((FOUND,)), seen_at="now")


def queue_in(folder: Path, **limits: int) -> Queue:
    return Queue(folder, clock=count(1).__next__, **limits)


def names(queue: Queue) -> list[str]:
    return [entry.id for _, entry, _ in queue.read_images()]


def test_what_is_added_is_there_after_a_restart_in_its_order(tmp_path: Path):
    queue = queue_in(tmp_path)
    for name in "bca":
        queue.add(sighting(name), name.encode() + b"\n\0")
    again = queue_in(tmp_path)
    found = list(again.read_images())
    assert [(entry.id, body) for _, entry, body in found] == [(name, name.encode() + b"\n\0") for name in "bca"]
    assert found[0][1].objects == ((0, 0.1, 0.1, 0.5, 0.5),)
    again.remove(found[0][0])
    assert names(again) == ["c", "a"]


def test_an_image_may_be_sent_while_another_is_added(tmp_path: Path, monkeypatch):
    queue = queue_in(tmp_path, images=1)
    queue.add(sighting("a"), b"")
    listed = queue._list_files()
    queue.remove(listed[0])
    with monkeypatch.context() as patched:
        patched.setattr(queue, "_list_files", lambda: listed)
        queue.add(sighting("b"), b"")
    assert (names(queue), queue.dropped) == (["b"], 0)


def test_a_clock_that_is_set_back_does_not_stop_the_queue(machine, cloud):
    cloud.roll_out(1)
    (device := machine.start()).sync()
    for _ in range(2):
        device.look(jpeg())
        cloud.now -= 86_400
    assert len(device.queue) == 2


def test_the_oldest_make_room(tmp_path: Path):
    queue = queue_in(tmp_path, images=3)
    for name in "abcde":
        queue.add(sighting(name), b"x")
    assert names(queue) == ["c", "d", "e"]
    assert queue.dropped == 2


def test_so_they_do_for_bytes(tmp_path: Path):
    queue = queue_in(tmp_path, size=25_000)
    for name in "abc":
        queue.add(sighting(name), bytes(10_000))
    assert names(queue) == ["b", "c"]


def test_on_a_full_disk_the_oldest_make_room_and_then_the_image_is_dropped(tmp_path: Path):
    queue_in(tmp_path).add(sighting("old"), b"x")
    queue = queue_in(tmp_path)
    with full_disk():
        queue.add(sighting("new"), b"x")
    assert names(queue) == []
    assert queue.dropped == 2
    assert list(tmp_path.iterdir()) == []


def test_killed_at_each_step_of_adding(tmp_path: Path):
    for step in range(20):
        folder = tmp_path / str(step)
        queue_in(folder).add(sighting("first"), b"x")
        queue = Queue(folder, clock=lambda: 2)
        if not killed_at(step, lambda queue=queue: queue.add(sighting("second"), b"y" * 100)):
            break
        again = queue_in(folder)
        assert names(again) in (["first"], ["first", "second"])
        assert again.dropped == 0, "none is there in part"
        assert len(list(folder.iterdir())) == len(again)
    assert step > 3


def test_a_damaged_image_is_passed_over(tmp_path: Path):
    queue = queue_in(tmp_path)
    for name in "ab":
        queue.add(sighting(name), b"x")
    min(tmp_path.iterdir()).write_bytes(b"\0\0")
    assert names(queue) == ["b"]
    assert len(queue) == 1


@pytest.mark.parametrize(
    ("text", "sent"), [("all", [1, 2, 3, 4]), ("none", []), ("2", [2, 4]), ("doubtful", [3]), ("1", [1, 2, 3, 4])]
)
def test_which_images_are_sent(text: str, sent: list[int]):
    doubtful = {1: (), 2: (), 3: (FOUND,), 4: ()}
    assert [number for number, found in doubtful.items() if Choice.parse(text).takes(number, found)] == sent


@pytest.mark.parametrize("text", ["", "0", "-1", "some", "1.5"])
def test_a_choice_that_cannot_be(text: str):
    with pytest.raises(UsageError, match="expected doubtful, all, none"):
        Choice.parse(text)
