"""Rounds with functions and devices: their updates are in one sum, and clients that drop out do no harm."""

import hashlib
from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from typing import Any

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.aws import row_keys
from edgetrain.common.p256 import new_key
from edgetrain.contracts import CountedUpdate, Ticket
from edgetrain.errors import QuorumNotReached, RequestRefused, TransientError
from edgetrain.federated import weights
from edgetrain.federated.masking.keeper import Keeper, MemoryAnswers
from edgetrain.federated.protocol.assignment import make_assignment
from edgetrain.federated.protocol.features import CODE, FEATURES
from edgetrain.server.api.http import Request
from edgetrain.server.api.rounds.get_next_task import get_next_task
from edgetrain.server.rounds.verification.verify_run import verify_run
from edgetrain.storage.rows import row_key
from tests.helpers.fakes.aws import fake_dynamodb
from tests.helpers.fakes.contributions import masked_of, update_of
from tests.helpers.fakes.programs import CENTRED, SPEC, CentredProgram, ToyPrograms
from tests.helpers.fakes.stores import MemoryTickets
from tests.helpers.rounds.federation import RUN, put_program
from tests.helpers.rounds.mixed import Mixed, make_mixed


@pytest.fixture
def dynamodb() -> Iterator[Any]:
    """Return moto's table, whose conditions and transactions are like DynamoDB's."""
    with fake_dynamodb() as client:
        yield client


@pytest.fixture
def mixed(dynamodb: Any) -> Mixed:
    return make_mixed(dynamodb, "ledger")


def trained(ticket: Ticket) -> bytes:
    """Return an update with the device's own values."""
    return update_of(ticket, SPEC.weights)


def finish(mixed: Mixed) -> None:
    for tile in mixed.seal():
        mixed.aggregate(tile)
    mixed.close()
    mixed.evaluate()


def test_updates_of_functions_and_devices_are_one_sum(mixed: Mixed) -> None:
    mixed.begin()
    tickets = [mixed.ticket(device) for device in ("d-b", "d-a")]
    mixed.train(mixed.cohort())
    for ticket in tickets:
        assert mixed.waiting.succeeded == []
        mixed.contributors.contribute(ticket, trained)
    assert mixed.waiting.succeeded == ["first"]
    finish(mixed)
    accepted = mixed.sealed().accepted
    assert [(update.client, update.kind) for update in accepted[4:]] == [("d-a", "device"), ("d-b", "device")]
    assert {update.kind for update in accepted[:4]} == {"lambda"}
    # The same mean in one piece, without tiles and in float64,
    # differs by less than a unit in the last place of float32.
    total = sum(update.num_examples for update in accepted)
    base = weights.decode(mixed.runs.get(mixed.cohort_record().base.key))
    updates = [(update.num_examples / total, weights.decode(mixed.runs.get(update.key))) for update in accepted]
    for name, tensor in weights.decode(mixed.model()).items():
        mean = sum(share * np.float64(update[name]) for share, update in updates)
        np.testing.assert_allclose(tensor, base[name] + mean, rtol=0, atol=2e-6)
    # The result can also be recomputed from the records, bit for bit.
    assert verify_run(mixed.stores.runs, mixed.stores.models, RUN).rounds


def test_masked_updates_of_devices_are_in_the_same_sum(dynamodb: Any) -> None:
    """One device sends its plain update, which does not count.

    The others' model has the same bytes as without masks.
    """
    models = []
    for secure in (False, True):
        mixed = make_mixed(dynamodb, f"ledger-{secure}")
        mixed.stores = replace(mixed.stores, keeper=Keeper(new_key(), MemoryAnswers()))
        mixed.begin(secure_aggregation=secure, min_clients=4)
        mixed.train(mixed.cohort())
        mixed.contributors.contribute(mixed.ticket("d-a"), partial(masked_of, spec=SPEC) if secure else trained)
        if secure:
            with pytest.raises(RequestRefused) as refused:
                mixed.contributors.contribute(mixed.ticket("d-b"), trained)
            assert refused.value.code == "update_names_differ"
        finish(mixed)
        assert len(mixed.closed().updates) == 5
        models.append(mixed.model())
    assert models[0] == models[1]
    assert verify_run(mixed.stores.runs, mixed.stores.models, RUN).verified


def test_neither_order_nor_tiles_change_the_models_bytes(dynamodb: Any) -> None:
    devices = ["d-a", "d-b"]
    models = []
    for number, (tile, functions_first) in enumerate([(1, True), (3, False), (6, False)]):
        mixed = make_mixed(dynamodb, f"ledger-{number}")
        mixed.begin(updates_per_tile=tile)
        if functions_first:
            mixed.train(mixed.cohort())
        for device in devices:
            mixed.contributors.contribute(mixed.ticket(device), trained)
        if not functions_first:
            mixed.train(reversed(mixed.cohort()))
        finish(mixed)
        models.append(mixed.model())
        devices.reverse()
    assert models[0] == models[1] == models[2]


def test_a_device_that_drops_out_costs_the_round_nothing(mixed: Mixed) -> None:
    mixed.begin()
    gone = mixed.ticket("d-gone")
    mixed.train(mixed.cohort())
    finish(mixed)
    sealed = mixed.sealed()
    assert (len(sealed.accepted), sealed.refused, sealed.tickets) == (4, (), 1)
    with pytest.raises(RequestRefused, match="is over") as late:
        mixed.contributors.offer(gone, trained(gone), 10)
    assert late.value.code == "update_late"


@pytest.mark.parametrize(("silence", "lost", "late"), [(29, 0, ("d-gone",)), (30, 1, ())])
def test_the_seal_tells_lost_tickets_from_late_ones(
    mixed: Mixed, silence: int, lost: int, late: tuple[str, ...]
) -> None:
    mixed.begin()
    mixed.ticket("d-gone")
    mixed.train(mixed.cohort())
    mixed.now += silence
    mixed.seal()
    assert (mixed.sealed().lost, mixed.sealed().late) == (lost, late)


def test_devices_do_not_replace_the_quorum_of_functions(mixed: Mixed) -> None:
    """There is one update of a device and none of a function, but four functions' clients require a quorum of four."""
    mixed.begin()
    mixed.contributors.contribute(mixed.ticket("d-a"), trained)
    with pytest.raises(QuorumNotReached):
        mixed.seal()


def test_a_run_that_is_resumed_opens_its_round_again(mixed: Mixed) -> None:
    """The new execution waits with a new token, and devices with a ticket continue with it."""
    mixed.begin()
    ticket = mixed.ticket("d-a")
    mixed.invite(mixed.waiting, execution="second")
    assert mixed.ticket("d-a").ticket == ticket.ticket
    mixed.contributors.contribute(ticket, trained)
    mixed.contributors.contribute(mixed.ticket("d-b"), trained)
    assert mixed.waiting.succeeded == ["second"]
    # The round has all the updates that it needs, and is then sealed, so the next token is answered at once.
    mixed.invite(mixed.waiting, execution="third")
    mixed.train(mixed.cohort())
    mixed.seal()
    mixed.invite(mixed.waiting, execution="fourth")
    assert mixed.waiting.succeeded == ["second", "third", "fourth"]


def test_a_receipt_of_a_function_after_the_seal_does_not_count(mixed: Mixed) -> None:
    """The sealed list is lost in a crash, and the second attempt finds the same receipts in the table."""
    mixed.begin(min_clients=3)
    *early, late = mixed.cohort()
    mixed.train(early)
    mixed.seal()
    del mixed.runs.objects[keys.sealed_round(RUN, 1)]
    assert mixed.train([*early, late]) == {"trained": 3, "refused": 1}
    mixed.seal()
    assert [receipt.client for receipt in mixed.sealed().accepted] == early
    assert [(row.client, row.error) for row in mixed.sealed().refused] == [(late, "UpdateLate")]


def test_a_receipt_that_is_written_just_before_its_block_counts(mixed: Mixed, monkeypatch: pytest.MonkeyPatch) -> None:
    mixed.begin(min_clients=3)
    *early, last = mixed.cohort()
    mixed.train(early)
    seal = mixed.stores.state_table.seal

    def late_arrival(run_id: str, number: int, missing: list[str]) -> None:
        assert (missing, mixed.train([last])["trained"]) == ([last], 1)
        seal(run_id, number, missing)

    monkeypatch.setattr(mixed.stores.state_table, "seal", late_arrival)
    mixed.seal()
    assert len(mixed.sealed().accepted) == 4


def test_a_resumed_run_does_not_open_a_round_that_is_being_sealed(mixed: Mixed) -> None:
    """The first execution has closed the round, and may still write its list."""
    mixed.begin()
    ticket = mixed.ticket("d-a")
    mixed.stores.tickets.close("toy", RUN, 1)
    mixed.invite(mixed.waiting, execution="second")
    assert mixed.waiting.succeeded == ["second"]
    with pytest.raises(RequestRefused, match="is over"):
        mixed.contributors.contribute(ticket, trained)


def test_a_sealed_round_stays_closed_after_its_row_has_expired(mixed: Mixed, dynamodb: Any) -> None:
    mixed.begin()
    mixed.train(mixed.cohort())
    mixed.seal()
    del mixed.runs.objects[keys.sealed_round(RUN, 1)]
    dynamodb.delete_item(TableName="ledger", Key=row_key(row_keys.dynamo_open("toy"), RUN))
    mixed.invite(mixed.waiting, execution="second")
    assert (mixed.waiting.succeeded, mixed.stores.tickets.opened("toy", RUN)) == (["second"], None)


def test_a_round_that_is_resumed_after_its_row_has_expired_counts_each_device_once(mixed: Mixed, dynamodb: Any) -> None:
    mixed.begin()
    mixed.train(mixed.cohort())
    mixed.contributors.contribute(mixed.ticket("d-a"), trained)
    unanswered = mixed.ticket("d-b")
    dynamodb.delete_item(TableName="ledger", Key=row_key(row_keys.dynamo_open("toy"), RUN))
    mixed.invite(mixed.waiting, execution="second")
    assert mixed.contributors.ticket("d-a", "toy") is None
    assert mixed.ticket("d-b").ticket == unanswered.ticket
    assert [(one.given, one.received) for one in mixed.stores.tickets.openings("toy")] == [(2, 1)]
    mixed.contributors.contribute(unanswered, trained)
    assert mixed.waiting.succeeded == ["second"]
    mixed.seal()
    assert sorted(receipt.client for receipt in mixed.sealed().accepted) == sorted([*mixed.cohort(), "d-a", "d-b"])


def test_a_poll_that_reads_an_outdated_round_gets_no_ticket(mixed: Mixed, monkeypatch: pytest.MonkeyPatch) -> None:
    mixed.begin()
    tickets = mixed.stores.tickets
    (outdated,) = tickets.openings("toy")
    monkeypatch.setattr(tickets, "openings", lambda _: (outdated,))
    tickets.close("toy", RUN, 1)
    assert mixed.contributors.ticket("d-a", "toy") is None
    following = tickets.open(outdated.round.model_copy(update={"round": 2}))
    assert (mixed.contributors.ticket("d-a", "toy"), tickets.opened("toy", RUN)) == (None, following)


def test_an_open_round_is_found_behind_a_megabyte_of_others(mixed: Mixed) -> None:
    mixed.begin()
    tickets = mixed.stores.tickets
    (opened,) = tickets.openings("toy")
    others = [f"0-{number}" for number in range(4)]
    for run_id in others:
        tickets.open(opened.round.model_copy(update={"run_id": run_id, "task_token": "t" * 300_000}))
    assert [one.round.run_id for one in tickets.openings("toy")] == [*others, RUN]


def test_a_repeated_invitation_does_not_replace_the_next_round(mixed: Mixed) -> None:
    mixed.begin()
    tickets = mixed.stores.tickets
    first = tickets.opened("toy", RUN)
    assert first is not None
    second = tickets.open(first.round.model_copy(update={"round": 2}))
    assert tickets.open(first.round).closed
    assert tickets.opened("toy", RUN) == second


def test_the_seal_waits_for_every_update_that_a_device_was_told_to_count(
    mixed: Mixed, monkeypatch: pytest.MonkeyPatch
) -> None:
    """DynamoDB's Query may return a ticket as it was before a transaction that has already changed the round's row."""
    mixed.begin()
    mixed.train(mixed.cohort())
    ticket = mixed.ticket("d-a")
    before = mixed.stores.tickets.tickets(RUN, 1)
    mixed.contributors.contribute(ticket, trained)
    with monkeypatch.context() as patched:
        patched.setattr(mixed.stores.tickets, "tickets", lambda *_: before)
        with pytest.raises(TransientError, match="counted 1 updates of devices, but 0 receipts were read"):
            mixed.seal()
    mixed.seal()
    assert mixed.sealed().accepted[-1].client == "d-a"


def test_a_round_counts_the_devices_that_are_there(mixed: Mixed) -> None:
    mixed.begin()
    assert mixed.invite(mixed.waiting) == 0
    mixed.ticket("d-a")
    assert mixed.invite(mixed.waiting) == 1


def test_a_round_estimates_the_available_devices_of_a_large_fleet_from_the_sample(
    mixed: Mixed, monkeypatch: pytest.MonkeyPatch
) -> None:
    mixed.begin()
    tickets = MemoryTickets()
    mixed.stores = replace(mixed.stores, tickets=tickets)
    monkeypatch.delattr(MemoryTickets, "all_checked_in")
    rounds = replace(mixed.contributors.rounds, tickets=tickets)
    for number in range(6_000):
        query = f"task=toy&examples=10&battery={0.1 if number % 3 else 1}"
        get_next_task(rounds, Request(query=query, caller={"device": f"d-{number}"}))
    assert mixed.invite(mixed.waiting) == pytest.approx(2_000, rel=0.2)


def test_an_update_with_values_that_are_no_numbers_is_refused_and_named(mixed: Mixed) -> None:
    mixed.begin()
    ticket = mixed.ticket("d-bad")
    body = trained(ticket)
    spoilt = body[:-4] + np.float32(np.nan).tobytes()
    assert mixed.contributors.offer(ticket, spoilt, 10).upload is not None
    mixed.runs.put_once(keys.update(RUN, 1, ticket.client), spoilt)
    with pytest.raises(RequestRefused):
        mixed.contributors.offer(ticket, spoilt, 10)
    mixed.train(mixed.cohort())
    mixed.seal()
    (refusal,) = mixed.sealed().refused
    assert (refusal.client, refusal.kind, refusal.error) == ("d-bad", "device", "UpdateNotFinite")


def test_the_statistics_of_a_device_stay_with_it(mixed: Mixed) -> None:
    put_program(mixed.stores, "centred", made=CENTRED)
    mixed.programs = ToyPrograms(CentredProgram())
    mixed.begin(norm_statistics="local")
    first = mixed.ticket("d-1")
    second = mixed.ticket("d-2")
    assert make_assignment(first).terms.norm_statistics == "local"
    with pytest.raises(RequestRefused, match="mean has statistics of the client's data") as refused:
        mixed.contributors.contribute(first, lambda ticket: update_of(ticket, CENTRED.weights))
    assert refused.value.code == "update_out_of_bounds"
    mixed.contributors.contribute(second, lambda ticket: update_of(ticket, CENTRED.weights, kept=CENTRED.statistics))
    mixed.train(mixed.cohort())
    for tile in mixed.seal():
        mixed.aggregate(tile)
    mixed.close()
    assert [update.client for update in mixed.closed().updates if update.kind == "device"] == ["d-2"]


def test_a_ticket_has_no_new_field_if_statistics_are_averaged(mixed: Mixed) -> None:
    """Devices of earlier versions refuse a ticket with an unknown field."""
    mixed.begin()
    assert "norm_statistics" not in mixed.ticket("d-1").model_dump_json()


@pytest.mark.parametrize("came", [1, 2])
def test_a_run_can_have_a_quorum_of_devices(mixed: Mixed, came: int) -> None:
    mixed.begin(min_devices=2)
    mixed.train(mixed.cohort())
    mixed.contributors.contribute(mixed.ticket("d-a"), trained)
    if came == 1:
        with pytest.raises(QuorumNotReached, match="1 updates of devices and browsers were accepted, min_devices is 2"):
            mixed.seal()
        mixed.invite(mixed.waiting, execution="resumed")
    mixed.contributors.contribute(mixed.ticket("d-b"), trained)
    finish(mixed)
    assert len(mixed.closed().updates) == 6


def test_a_ticket_names_the_devices_last_update_that_has_counted(mixed: Mixed):
    mixed.begin(rounds=2, strategy={"name": "ditto"})
    ticket = mixed.ticket("d-1")
    assert ticket.last_update is None
    mixed.contributors.contribute(ticket, partial(update_of, specs=SPEC.weights))
    mixed.train(mixed.cohort())
    for tile in mixed.seal():
        mixed.aggregate(tile)
    mixed.close()
    mixed.evaluate()
    mixed.select(2)
    mixed.invite(mixed.waiting, 2, "second")
    (counted,) = (one for one in mixed.closed().updates if one.client == "d-1")
    assert mixed.ticket("d-1").last_update == CountedUpdate(round=1, sha256=counted.sha256)
    assert mixed.ticket("d-2").last_update is None


@pytest.mark.parametrize(
    ("features", "waits_for"),
    [("", "upgrade"), ("&features=masks,int8", "upgrade"), (f"&features={','.join(FEATURES)}", "code")],
    ids=["earlier", "browser", "not allowed"],
)
def test_a_client_gets_no_ticket_for_a_strategy_that_it_cannot_run(mixed: Mixed, features, waits_for):
    code = b"class Plain:\n    def client(self, work): return work.train().update\n"
    sha256 = hashlib.sha256(code).hexdigest()
    mixed.stores.models.put_once(keys.strategy_file(sha256), code)
    mixed.begin(strategy={"name": "own", "code": sha256})
    caller = {"device": "d-1", "token": "1", "until": str(mixed.now + 300)}
    answer = get_next_task(mixed.contributors.rounds, Request(query=f"task=toy&examples=10{features}", caller=caller))
    assert (answer.body, answer.headers["X-Waits-For"]) == (None, waits_for)
    assert mixed.contributors.ticket("d-2", "toy", CODE + sha256).strategy.sha256 == sha256
