"""Read and write records: an existing record takes precedence, and is validated."""

import hashlib

import pytest

from edgetrain.contracts import RoundRequest, Tile
from edgetrain.errors import DataInvalid, ObjectNotFound
from edgetrain.federated.headers import MemorySource
from edgetrain.storage import base
from edgetrain.storage.base import read_record, sha256_of, write_record
from tests.helpers.fakes.stores import MemoryStore


def test_the_first_record_stands() -> None:
    store = MemoryStore()
    first = RoundRequest(run_id="r", round=1)
    second = RoundRequest(run_id="r", round=2)
    assert write_record(store, "k", first) == first
    assert write_record(store, "k", second) == first
    assert read_record(store, "k", RoundRequest) == first
    assert store.content_types["k"] == "application/json"


def test_an_invalid_record() -> None:
    store = MemoryStore()
    with pytest.raises(ObjectNotFound):
        read_record(store, "k", RoundRequest)
    write_record(store, "k", Tile(index=0, start=0, stop=1))
    with pytest.raises(DataInvalid, match="k: not a RoundRequest: run_id"):
        read_record(store, "k", RoundRequest)
    store.put("j", b"{")
    with pytest.raises(DataInvalid, match="j: not a RoundRequest"):
        read_record(store, "j", RoundRequest)


def test_a_record_of_a_newer_version_gives_a_remedy() -> None:
    store = MemoryStore()
    store.put("k", b'{"run_id": "r", "round": 1, "colour": "red"}')
    with pytest.raises(DataInvalid, match=r"k has the field colour, .* run `edgetrain up` or `cdk deploy` again"):
        read_record(store, "k", RoundRequest)


@pytest.mark.parametrize("size", [0, 1, 6, 7, 14, 15])
def test_a_digest_of_ranges(monkeypatch: pytest.MonkeyPatch, size: int) -> None:
    monkeypatch.setattr(base, "READ_BYTES", 7)
    body = bytes(range(size))
    assert sha256_of(MemorySource(body)) == hashlib.sha256(body).hexdigest()
