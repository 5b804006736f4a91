"""A round on a device: despite network errors, an update is counted once, late or rejected,
and the program continues.
"""

import threading
from collections.abc import Callable
from typing import Any

import pytest

from edgetrain import keys
from edgetrain.common.p256 import new_key
from edgetrain.contracts import Availability, Masks, NumberFormat, Ticket
from edgetrain.errors import ApiRefused, ApiUnavailable, DataFileInvalid, DeviceRefused
from edgetrain.federated import weights
from edgetrain.federated.masking.seeds import encode_public_key
from tests.helpers.devices.machines import Client
from tests.helpers.fakes.rounds import refusal, spec_of
from tests.helpers.rounds.federation import RUN, Federation, put_data, put_program

AWAY = ApiUnavailable("nothing answers")


def test_an_update_is_offered_uploaded_and_counts(client: Client):
    ticket = client.cloud.open_round(3)
    done = client.start().take_part(ticket)
    (update,) = client.cloud.counted
    assert (done.state, done.reason, done.run_id, done.round) == ("counted", "", "run", 3)
    assert (done.num_examples, done.sent) == (9, len(update))
    assert [(offer.num_examples, offer.loss) for offer in client.cloud.offers] == [(9, done.loss)] * 2


def test_a_repeated_request_does_not_exclude_a_device(client: Client):
    """A copy of the request arrived first. With a new token, the device learns that it still has its place."""
    ticket = client.cloud.open_round()
    client.cloud.faults["POST updates"] = [refusal(409, "token_used"), None, refusal(409, "token_used")]
    assert client.start().take_part(ticket).state == "counted"
    assert len(client.cloud.counted) == 1


def test_the_same_ticket_and_data_give_the_bytes_that_a_function_would_send(client: Client):
    federation = Federation()
    put_data(federation.stores, clients=10)
    put_program(federation.stores)
    federation.start(seed=5)
    federation.select()
    name, *_ = federation.cohort()
    federation.train([name])
    cohort = federation.cohort_record()
    run = federation.start(seed=5)
    member = cohort.member(name)
    tensors = weights.decode(federation.stores.data.get(member.key))
    client.put(a=(tensors["x"][:2], tensors["label"][:2]), b=(tensors["x"][2:], tensors["label"][2:]))
    ticket = client.cloud.open_round(
        run_id=run.run_id,
        client=name,
        seed=5,
        weights=client.cloud.file(federation.runs.get(cohort.base.key)),
        number_format=cohort.number_format,
    )
    assert client.start().take_part(ticket).state == "counted"
    assert client.cloud.counted == [federation.runs.get(keys.update(RUN, 1, name))]


def test_a_device_that_trusts_one_mask_keeper_sends_nothing_that_is_not_masked_for_it(client: Client):
    trusted, other = (encode_public_key(new_key()) for _ in range(2))
    masks = Masks(keeper=trusted, nonce="ab" * 16, fewest=2, weighting="examples")
    masked = NumberFormat(cohort_size=8, fraction_bits=24, max_abs_delta=8.0, max_examples=1000, masked_bytes=6)
    trainer = client.start(mask_keeper=trusted)
    for given in ({}, {"masks": masks.model_copy(update={"keeper": other}), "number_format": masked}):
        done = trainer.take_part(client.cloud.open_round(**given))
        assert (done.state, done.sent) == ("refused", 0)
    assert (client.cloud.asked_for, client.cloud.handed_back) == ({"POST heartbeat": 2}, 2)
    assert trainer.take_part(client.cloud.open_round(masks=masks, number_format=masked)).state == "counted"
    assert [*weights.decode(client.cloud.counted[0])] == ["masked"]


def test_a_ticket_that_requires_an_unknown_feature_is_declined(client: Client):
    done = client.start().take_part(client.cloud.open_round(requires=("int2", "int8")))
    assert (done.state, client.cloud.asked_for, client.cloud.handed_back) == ("refused", {"POST heartbeat": 1}, 1)
    assert done.reason == "the round requires int2, which this version of Edgetrain lacks: upgrade it"
    assert (
        client.start().take_part(client.cloud.open_round(requires=("int8",), update_format="int8")).state == "counted"
    )
    assert "int8//scales" in weights.decode(client.cloud.counted[0])


def test_a_program_comes_once_and_is_loaded_once(client: Client):
    trainer = client.start()
    rounds = [client.cloud.open_round(number) for number in (1, 2)]
    for number, ticket in enumerate(rounds, 1):
        client.cloud.open_round(number)
        assert trainer.take_part(ticket).state == "counted"
    program = rounds[0].program.sha256
    spec = rounds[0].spec.sha256
    assert client.cloud.asked[-4:] == [program, spec, rounds[0].weights.sha256, rounds[1].weights.sha256]
    assert client.loaded == [b"program"]
    again = client.cloud.open_round(2)
    assert client.start().take_part(again).state == "counted"
    assert client.cloud.asked[-1] == rounds[1].weights.sha256, "a program that starts anew finds all of it on the disk"
    assert {path.name for path in (client.own / "files").iterdir()} == {program, spec, again.weights.sha256}


def test_a_damaged_file_is_fetched_again(client: Client):
    ticket = client.cloud.open_round()
    client.start().take_part(ticket)
    (client.own / "files" / ticket.weights.sha256).write_bytes(b"")
    assert client.start().take_part(client.cloud.open_round()).state == "counted"


def test_other_bytes_than_the_ticket_names_are_not_loaded(client: Client):
    ticket = client.cloud.open_round()
    client.cloud.instead[ticket.program.sha256] = b"another"
    done = client.start().take_part(ticket)
    assert done.state == "late"
    assert "does not match its SHA-256" in done.reason
    assert client.loaded == []
    assert client.now == ticket.seconds


# --- the network


@pytest.mark.parametrize("request_", ["POST updates", "PUT update"])
@pytest.mark.parametrize("is_done", [False, True])
def test_a_connection_that_is_lost_on_the_way_costs_another_try(client: Client, request_: str, is_done: bool):
    if is_done:
        client.cloud.lost[request_] = [AWAY]
    else:
        client.cloud.faults[request_] = [AWAY, AWAY]
    done = client.start().take_part(client.cloud.open_round())
    assert done.state == "counted"
    assert len(client.cloud.counted) == 1
    assert client.now > 0


def test_an_answer_that_was_lost_after_the_update_counted(client: Client):
    """The response to the second offer is lost, and the third one returns the same result."""
    client.cloud.lost["POST updates"] = [None, AWAY]
    assert client.start().take_part(client.cloud.open_round()).state == "counted"
    assert (client.cloud.asked_for["POST updates"], client.cloud.asked_for["PUT update"]) == (3, 1)
    assert len(client.cloud.counted) == 1


def test_a_network_that_stays_away_is_waited_for_until_the_deadline(client: Client):
    client.cloud.faults["PUT update"] = [AWAY] * 100
    ticket = client.cloud.open_round()
    done = client.start().take_part(ticket)
    assert (done.state, done.reason, done.sent) == ("late", "nothing answers", 0)
    assert client.now == ticket.seconds
    assert client.cloud.asked_for["PUT update"] < 10, "it is asked more and more seldom"


def test_a_storage_that_refuses_the_upload_is_asked_for_another_address(client: Client):
    expired = refusal(403, "AccessDenied")
    client.cloud.faults["PUT update"] = [expired]
    assert client.start().take_part(client.cloud.open_round()).state == "counted"
    assert client.cloud.asked_for["POST updates"] == 3


# --- updates that do not count


@pytest.mark.parametrize(
    ("status", "code", "state"),
    [
        (409, "update_late", "late"),
        (400, "update_not_finite", "refused"),
        (409, "ticket_used", "refused"),
        (403, "ticket_of_another", "refused"),
    ],
)
def test_updates_that_do_not_count_are_reported(client: Client, status: int, code: str, state: str):
    client.cloud.faults["POST updates"] = [None, refusal(status, code, "as it is")]
    done = client.start().take_part(client.cloud.open_round())
    assert done.state == state
    assert "as it is" in done.reason
    assert done.sent > 0


@pytest.mark.parametrize(("noise", "message"), [(float("nan"), "has NaN"), (9.0, "expected |delta| <= 8.0")])
def test_what_would_be_refused_is_not_sent(client: Client, noise: float, message: str):
    client.program.noise = noise
    done = client.start().take_part(client.cloud.open_round())
    assert (done.state, done.sent) == ("refused", 0)
    assert message in done.reason
    assert client.cloud.offers == []


def test_a_norm_that_is_too_large_is_not_sent(client: Client):
    done = client.start().take_part(client.cloud.open_round(max_update_norm=1e-6))
    assert done.state == "refused"
    assert "norm" in done.reason


def test_training_that_takes_too_long_is_late(client: Client):
    def slow(_: int) -> None:
        client.now += 61

    client.program.fault = slow
    done = client.start().take_part(client.cloud.open_round())
    assert (done.state, done.num_examples, client.cloud.offers) == ("late", 9, [])


def test_a_spec_of_another_time_is_no_crash(client: Client):
    ticket = client.cloud.open_round(spec=client.cloud.file(b'{"format": 2}'))
    done = client.start().take_part(ticket)
    assert done.state == "refused"
    assert "a format that this version" in done.reason


def test_a_revoked_device_learns_it(client: Client):
    ticket = client.cloud.open_round()
    (row,) = client.cloud.devices.devices()
    client.cloud.devices.revoke(row.device, "2026-01-01")
    with pytest.raises(DeviceRefused, match="the API rejects this device"):
        client.start().take_part(ticket)


# --- heartbeats


def beating(client: Client, answer: Any) -> tuple[Ticket, Callable[[int], None]]:
    """Simulate a round whose client trains until its first heartbeat was answered."""
    beaten = threading.Event()
    heartbeat = client.api.heartbeat

    def beat(ticket: Ticket) -> None:
        try:
            heartbeat(ticket)
        finally:
            beaten.set()

    client.api.heartbeat = beat  # type: ignore[method-assign]
    client.cloud.faults["POST heartbeat"] = [answer] * 2
    ticket = client.cloud.open_round().model_copy(update={"heartbeat_seconds": 0.01})

    def train(_: int) -> None:
        assert beaten.wait(30), "no heartbeat came while it trained"

    return ticket, train


@pytest.mark.parametrize("answer", [None, AWAY])
def test_it_sends_heartbeats_while_it_trains(client: Client, answer: Any):
    ticket, client.program.fault = beating(client, answer)
    assert client.start().take_part(ticket).state == "counted"


def test_it_stops_when_the_round_is_over(client: Client):
    ticket, wait = beating(client, refusal(409, "update_late", "round 1 is over"))
    trainer = client.start()

    def train(call: int) -> None:
        wait(call)
        # The response is recorded shortly after its arrival.
        for thread in threading.enumerate():
            if thread.name == "heartbeats":
                thread.join(30)

    client.program.fault = train
    done = trainer.take_part(ticket)
    assert (done.state, client.cloud.offers) == ("late", [])
    assert "round 1 is over" in done.reason


# --- examples


def test_of_many_examples_a_round_takes_some_and_the_next_one_others(client: Client):
    seen = []
    train = client.program.train

    def look(base: Any, x: Any, *rest: Any, **more: Any) -> Any:
        seen.append({row.tobytes() for row in x})
        return train(base, x, *rest, **more)

    client.program.train = look  # type: ignore[method-assign]
    trainer = client.start()
    for number in (1, 2):
        assert trainer.take_part(client.cloud.open_round(number, max_examples=4)).num_examples == 4
    assert [len(batch) for batch in seen] == [4, 4]
    assert seen[0] != seen[1]


@pytest.mark.parametrize(
    ("changes", "error", "message"),
    [
        ({"x": {"name": "x", "shape": (4,)}}, DataFileInvalid, "a.npz, sample 0 has 3 numbers: expected 4"),
        ({"kind": "detection"}, DataFileInvalid, "is a detector"),
        ({"loss": "centres", "kind": "detection"}, DataFileInvalid, "task toy is a detector: expected boxes"),
    ],
)
def test_examples_of_another_task(client: Client, changes: dict[str, Any], error: type[Exception], message: str):
    ticket = client.cloud.open_round(spec=client.cloud.file(spec_of(**changes)))
    with pytest.raises(error, match=message):
        client.start().take_part(ticket)
    assert client.cloud.offers == []


def test_an_answer_that_is_no_ticket(client: Client):
    client.cloud.faults["GET next"] = [refusal(200, "x")]
    with pytest.raises(ApiRefused, match="is not an Edgetrain API"):
        client.api.next_task("toy", Availability(examples=1))
