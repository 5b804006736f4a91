"""EvaluateModel reads the test set once for all rounds, and never measures on one that is no longer stored."""

import hashlib

import pytest

from edgetrain import keys, limits
from edgetrain.contracts import FileEntry
from edgetrain.errors import DataInvalid, ObjectNotFound
from edgetrain.server.rounds.shared import read_test_set
from tests.helpers.fakes.stores import memory_stores
from tests.helpers.rounds.federation import Federation

KEY = keys.test_data("toy", "d1")


def reads_in_three_rounds(world: Federation, monkeypatch: pytest.MonkeyPatch) -> int:
    read = []
    get = world.stores.data.get
    monkeypatch.setattr(world.stores.data, "get", lambda key, **more: read.append(key) or get(key, **more))
    world.start(rounds=3)
    for number in (1, 2, 3):
        world.play(number)
    return read.count(KEY)


def test_it_is_read_once(federation: Federation, monkeypatch: pytest.MonkeyPatch) -> None:
    assert reads_in_three_rounds(federation, monkeypatch) == 1


def test_a_large_one_is_not_kept(federation: Federation, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "KEPT_TEST_BYTES", 100)
    assert reads_in_three_rounds(federation, monkeypatch) == 3 + 1  # and once for the verdict


def test_a_deleted_one_is_missed_and_leaves_the_memory(started: Federation) -> None:
    started.play(1)
    started.stores.data.delete(list(started.stores.data.versions(KEY)))
    with pytest.raises(ObjectNotFound, match=KEY):
        started.play(2)
    assert not started.stores.test_sets


def test_a_replaced_one_is_verified_again(started: Federation) -> None:
    started.play(1)
    started.stores.data.put(KEY, started.stores.data.get(KEY)[:-1] + b"\x07")
    with pytest.raises(DataInvalid, match="does not match the recorded SHA-256"):
        started.play(2)


def test_only_the_latest_is_kept_and_only_for_its_checksum() -> None:
    stores = memory_stores()
    entries = []
    for body in (b"one", b"two"):
        stores.data.put(body.decode(), body)
        entries.append(FileEntry(name="test", key=body.decode(), sha256=hashlib.sha256(body).hexdigest(), size=3))
        assert read_test_set(stores, entries[-1]) == body
    assert list(stores.test_sets.values()) == [b"two"]
    with pytest.raises(DataInvalid):
        read_test_set(stores, entries[1].model_copy(update={"sha256": entries[0].sha256}))
