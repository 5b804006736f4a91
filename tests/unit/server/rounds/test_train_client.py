"""TrainClient: each client of a batch has its own receipt and its own failure, and each step may be repeated."""

import threading
from typing import Any

import numpy as np
import pytest

from edgetrain import keys, limits
from edgetrain.errors import TransientError, UpdateLate
from edgetrain.federated import headers, weights
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.server.rounds.train_client import ProgramCache
from tests.helpers.fakes.programs import SPEC
from tests.helpers.fakes.stores import MemorySessions, MemoryStore
from tests.helpers.rounds.federation import RUN, Federation


def test_every_client_gets_a_receipt_for_its_stored_update(started: Federation) -> None:
    clients = started.cohort()
    assert started.train(clients) == {"trained": 6, "refused": 0}
    for client in clients:
        receipt = started.state_table.receipt(RUN, 1, client)
        assert receipt is not None
        stored = started.runs.find(keys.update(RUN, 1, client))
        assert stored is not None
        assert (receipt.key, receipt.version_id, receipt.sha256, receipt.size) == (
            stored.key,
            stored.version_id,
            stored.sha256,
            stored.size,
        )
        assert receipt.num_examples == started.cohort_record().member(client).num_examples  # type: ignore[union-attr]
        assert receipt.loss is not None


def test_a_client_shuffles_by_the_runs_seed_the_round_and_its_name(
    federation: Federation, monkeypatch: pytest.MonkeyPatch
) -> None:
    train = federation.programs.program.train
    drawn = []

    def recording(base: Any, x: Any, y: Any, settings: Any, rng: np.random.Generator, **more: Any) -> Any:
        drawn.append(rng.random())
        return train(base, x, y, settings, rng, **more)

    monkeypatch.setattr(federation.programs.program, "train", recording)
    federation.start(seed=3, rounds=2)
    seeds = []
    for number in (1, 2):
        federation.play(number)
        seeds += [[3, number, int.from_bytes(client.encode())] for client in federation.cohort(number)]
    assert drawn == [np.random.default_rng(seed).random() for seed in seeds]


def test_a_duplicate_invocation_trains_no_client_again(started: Federation) -> None:
    clients = started.cohort()
    started.train(clients)
    before = dict(started.state_table.receipt_rows)
    assert started.train(clients) == {"trained": 6, "refused": 0}
    assert started.programs.program.calls == 6
    assert started.state_table.receipt_rows == before


def test_one_that_raises_leaves_the_others_their_receipts(started: Federation) -> None:
    def third_fails(call: int) -> None:
        if call == 2:
            raise MemoryError("no room")

    started.programs.program.fault = third_fails
    clients = started.cohort()
    with pytest.raises(TransientError, match=f"1 of 6 clients failed: {clients[2]}: MemoryError: no room"):
        started.train(clients)
    assert sorted(row.client for row in started.receipts()) == sorted(set(clients) - {clients[2]})
    assert started.refusals() == {clients[2]: "TrainingFailed"}
    # The retry trains only this client. A receipt takes precedence over the earlier refusal.
    assert started.train(clients) == {"trained": 6, "refused": 0}
    assert started.programs.program.calls == 7
    started.seal()
    assert [receipt.client for receipt in started.sealed().accepted] == list(clients)


def test_the_first_stored_update_stands(started: Federation) -> None:
    """The first attempt stored its update and ended before the receipt. The second one trains other bits."""
    client = started.cohort()[0]
    started.train([client])
    first = started.runs.get(keys.update(RUN, 1, client))
    (receipt,) = started.receipts()
    started.state_table.receipt_rows.clear()
    started.programs.program.noise = 0.01
    started.train([client])
    (again,) = started.receipts()
    assert started.runs.get(keys.update(RUN, 1, client)) == first
    assert (again.sha256, again.version_id, again.size) == (receipt.sha256, receipt.version_id, receipt.size)


def test_training_again_gives_the_same_bytes(started: Federation) -> None:
    client = started.cohort()[0]
    started.train([client])
    first = started.runs.objects.pop(keys.update(RUN, 1, client))
    started.state_table.receipt_rows.clear()
    started.train([client])
    assert started.runs.objects[keys.update(RUN, 1, client)] == first


def test_an_update_has_its_metadata(started: Federation) -> None:
    client = started.cohort()[0]
    started.train([client])
    header = headers.read_header(
        started.runs.open(keys.update(RUN, 1, client), version_id="0", size=started_size(started, client))
    )
    assert header.metadata == started.metadata(client)
    assert [tensor.name for tensor in header.tensors] == ["kernel", "bias"]


def started_size(started: Federation, client: str) -> int:
    return len(started.runs.get(keys.update(RUN, 1, client)))


@pytest.mark.parametrize(("noise", "error"), [(float("nan"), "UpdateNotFinite"), (9.0, "UpdateOutOfBounds")])
def test_a_client_does_not_send_an_invalid_update(started: Federation, noise: float, error: str) -> None:
    started.programs.program.noise = noise
    client = started.cohort()[0]
    assert started.train([client]) == {"trained": 0, "refused": 1}
    assert started.refusals() == {client: error}
    assert keys.update(RUN, 1, client) not in started.runs


def test_an_update_is_stored_while_the_next_client_trains(started: Federation, monkeypatch: pytest.MonkeyPatch) -> None:
    """The first put returns when the second client trains. If they ran one after the other, neither would finish."""
    first, second = started.cohort()[:2]
    trains = threading.Event()
    put_once = started.runs.put_once

    def wait(key: str, body: bytes, **more: Any) -> Any:
        assert key != keys.update(RUN, 1, first) or trains.wait(30), "nobody trains while an update is stored"
        return put_once(key, body, **more)

    started.programs.program.fault = lambda call: trains.set() if call == 1 else None
    monkeypatch.setattr(started.runs, "put_once", wait)
    assert started.train([first, second]) == {"trained": 2, "refused": 0}


def test_a_large_update_is_stored_before_the_next_client_trains(
    started: Federation, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "OVERLAPPED_UPDATE_BYTES", SPEC.model_bytes - 1)
    put_once = started.runs.put_once
    threads = set()
    receipts = []

    def put(key: str, body: bytes, **more: Any) -> Any:
        threads.add(threading.current_thread())
        return put_once(key, body, **more)

    started.programs.program.fault = lambda _: receipts.append(len(started.receipts()))
    monkeypatch.setattr(started.runs, "put_once", put)
    assert started.train(started.cohort()) == {"trained": 6, "refused": 0}
    assert (receipts, threads) == ([0, 1, 2, 3, 4, 5], {threading.current_thread()})


def test_an_update_that_cannot_be_stored_is_the_failure_of_its_client(
    started: Federation, monkeypatch: pytest.MonkeyPatch
) -> None:
    clients = started.cohort()
    put_once = started.runs.put_once

    def fail(key: str, body: bytes, **more: Any) -> Any:
        if key in {keys.update(RUN, 1, clients[1]), keys.update(RUN, 1, clients[-1])}:
            raise TransientError("S3 is busy")
        return put_once(key, body, **more)

    monkeypatch.setattr(started.runs, "put_once", fail)
    with pytest.raises(TransientError, match=f"2 of 6 clients failed: {clients[1]}: .*; {clients[-1]}: "):
        started.train(clients)
    assert sorted(row.client for row in started.receipts()) == sorted(set(clients) - {clients[1], clients[-1]})


def test_a_client_without_a_session_does_not_stop_the_others(started: Federation) -> None:
    first, odd, *others = started.cohort()
    assert isinstance(started.sessions, MemorySessions)
    started.sessions.refused[odd] = PermissionError("no session")
    with pytest.raises(TransientError, match=f"1 of 6 clients failed: {odd}: PermissionError: no session"):
        started.train([first, odd, *others])
    assert sorted(row.client for row in started.receipts()) == sorted([first, *others])
    assert started.refusals() == {}


def test_a_clients_objects_are_accessed_only_in_its_session(started: Federation) -> None:
    """`MemorySessions` refuses access to other clients' data, so training with the wrong session fails."""
    assert isinstance(started.sessions, MemorySessions)
    clients = started.cohort()
    started.train(clients)
    assert started.sessions.asked == [(RUN, clients[0]), *((RUN, client) for client in clients)]
    with pytest.raises(PermissionError, match="may not touch"):
        started.sessions.open_stores(RUN, clients[0]).state_table.receipt(RUN, 1, clients[1])


def test_after_the_deadline_no_client_trains(started: Federation) -> None:
    clients = started.cohort()
    assert started.train(clients, deadline=started.now - 1) == {"trained": 0, "refused": 6}
    assert set(started.refusals().values()) == {"UpdateLate"}
    assert started.programs.program.calls == 0
    # A resumed run has another deadline.
    assert started.train(clients) == {"trained": 6, "refused": 0}


def test_a_deadline_that_comes_while_training_is_kept(started: Federation) -> None:
    def slow(_: int) -> None:
        started.now += 61

    started.programs.program.fault = slow
    client = started.cohort()[0]
    assert started.train([client]) == {"trained": 0, "refused": 1}
    assert started.refusals() == {client: "UpdateLate"}


def test_a_receipt_after_the_seal_is_late(started: Federation) -> None:
    *early, late = started.cohort()
    started.train(early)
    started.seal()
    assert started.train([late]) == {"trained": 0, "refused": 1}
    assert started.refusals() == {late: "UpdateLate"}
    assert started.state_table.receipt(RUN, 1, late) is None


def test_a_late_client_that_has_its_receipt_is_not_late(started: Federation) -> None:
    clients = started.cohort()
    started.train(clients)
    started.seal()
    assert started.train(clients) == {"trained": 6, "refused": 0}
    assert started.refusals() == {}


def test_who_is_not_in_the_cohort_does_not_train(started: Federation) -> None:
    outside = sorted({f"client-{i:02d}" for i in range(10)} - set(started.cohort()))[0]
    assert started.train([outside]) == {"trained": 0, "refused": 1}
    assert started.refusals() == {outside: "TrainingFailed"}


@pytest.mark.parametrize("fault", ["gone", "other bytes", "other tensors", "fewer examples"])
def test_data_that_differ_from_the_index(started: Federation, fault: str) -> None:
    client, healthy, *_ = started.cohort()
    member = started.cohort_record().member(client)
    assert member is not None
    data = started.stores.data
    assert isinstance(data, MemoryStore)
    if fault == "gone":
        del data.objects[member.key]
    elif fault == "other bytes":
        data.put(member.key, b"nonsense")
    else:
        tensors = weights.decode(data.get(member.key))
        if fault == "other tensors":
            tensors["labels"] = tensors.pop("label")
        else:
            tensors = {name: array[:-1] for name, array in tensors.items()}
        body = weights.encode(tensors)
        stored = data.put(member.key, body)
        changed = member.model_copy(update={"sha256": stored.sha256})
        cohort = started.cohort_record()
        members = tuple(changed if member.client == client else member for member in cohort.clients)
        record = cohort.model_copy(update={"clients": members})
        started.runs.objects[keys.cohort(RUN, 1)] = [record.model_dump_json().encode()]
    assert started.train([client, healthy]) == {"trained": 1, "refused": 1}
    assert started.refusals() == {client: "TrainingFailed"}
    (row,) = started.state_table.refusal_rows.values()
    assert "DataInvalid" in row.message
    assert member.key in row.message


def test_a_foreign_object_without_a_checksum_is_refused(started: Federation, monkeypatch: pytest.MonkeyPatch) -> None:
    client = started.cohort()[0]
    started.runs.put(keys.update(RUN, 1, client), b"written in parts by somebody")
    started.runs.without_checksum.add(keys.update(RUN, 1, client))
    assert started.train([client]) == {"trained": 0, "refused": 1}
    assert started.refusals() == {client: "UpdateChecksumDiffers"}


def test_a_long_message_is_cut(started: Federation) -> None:
    def fault(_: int) -> None:
        raise UpdateLate("x" * 5000)

    started.programs.program.fault = fault
    started.train([started.cohort()[0]])
    (row,) = started.state_table.refusal_rows.values()
    assert len(row.message) == 1000


def test_a_program_is_loaded_once(started: Federation, monkeypatch: pytest.MonkeyPatch) -> None:
    loaded = []
    monkeypatch.setattr(TrainingProgram, "__init__", lambda _, body, spec: loaded.append((body, spec.task)))
    monkeypatch.setattr(TrainingProgram, "use_threads", lambda *_: None)
    programs = ProgramCache()
    assert programs.get(started.stores, "toy", "p1") is programs.get(started.stores, "toy", "p1")
    assert loaded == [(b"program", "toy")]
