"""Joining and leaving, what a site's key is good for, waking, and the audit log."""

import json
import threading
from datetime import timedelta

import pytest

from edgetrain import __version__, keys, limits
from edgetrain.clients.device.api import DeviceApi
from edgetrain.clients.device.enrolling import enrol_key
from edgetrain.clients.shared import layout
from edgetrain.clients.shared.audit import AuditLog
from edgetrain.clients.site import membership
from edgetrain.clients.site.serving import sweep
from edgetrain.clients.site.wake import Waking
from edgetrain.common.p256 import new_key
from edgetrain.contracts import AuditRecord, Availability, SiteAnswer, SiteResult, SiteStep, UpdateOffer, WakeMessage
from edgetrain.errors import (
    ApiRefused,
    ApiUnavailable,
    DataInvalid,
    DeviceRefused,
    InvalidRunInput,
    SiteInvalid,
)
from edgetrain.federated.sums.tallies import pack_tally
from edgetrain.operating.fleet.devices import list_devices
from edgetrain.server.state.fleet.enrolling import add_code
from edgetrain.storage.folder import FolderStore
from tests.helpers.fakes.devices import API
from tests.helpers.fakes.federation import MemoryExecutions
from tests.helpers.fakes.stores import MemoryStore
from tests.helpers.rounds.federation import RUN
from tests.helpers.sites.operator import Operator

ACCOUNT = "111122223333"
OTHER = "999999999999"
PAUSED = AuditRecord(event="paused", policy="0" * 64)


def api_of(operator: Operator, name: str) -> DeviceApi:
    return membership.api_of(operator.sites[name].store, operator, operator.sites[name].policy)


def device_of(operator: Operator) -> DeviceApi:
    key = new_key()
    code = add_code(operator.devices, operator.publisher, "porch", operator.date() + timedelta(hours=1))
    return DeviceApi(enrol_key(operator, API, code, key), key, operator)


def test_an_invitation_for_another_account_changes_nothing(empty: Operator, tmp_path):
    code = empty.code("north", ACCOUNT)
    with pytest.raises(SiteInvalid, match=f"the code is for a site in account {ACCOUNT}"):
        empty.new_site("north", OTHER, tmp_path).join(code)
    assert empty.rows.sites() == []
    empty.new_site("north", ACCOUNT, tmp_path).join(code)
    assert [(row.name, row.account) for row in empty.rows.sites()] == [("north", ACCOUNT)]
    assert list_devices(empty.devices).devices == ()


@pytest.mark.parametrize(
    ("error", "sentence"),
    [
        ("UnrecognizedClientException", "has not enabled the site's region eu-west-1.*--region-name eu-west-1`"),
        ("AccessDeniedException", "is denied lambda:InvokeFunction"),
        ("ServiceException", "Lambda in the site's region eu-west-1 does not answer"),
    ],
)
def test_a_site_that_cannot_be_woken_does_not_join_and_keeps_its_invitation(empty: Operator, tmp_path, error, sentence):
    code = empty.code("north", ACCOUNT)
    site = empty.new_site("north", ACCOUNT, tmp_path)
    empty.denied["north"] = error
    with pytest.raises(SiteInvalid, match=sentence):
        site.join(code)
    assert (empty.rows.sites(), membership.has_joined(site.store)) == ([], False)
    empty.denied.clear()
    site.join(code)
    assert ([row.name for row in empty.rows.sites()], empty.woken) == (["north"], [])


@pytest.mark.parametrize("fault", ["used", "expired"])
def test_an_invitation_is_good_once_for_fourteen_days(empty: Operator, tmp_path, fault):
    code = empty.code("north", ACCOUNT)
    site = empty.new_site("north", ACCOUNT, tmp_path)
    if fault == "used":
        empty.new_site("north", ACCOUNT, tmp_path).join(code)
    else:
        empty.now += 14 * 86_400
    with pytest.raises(SiteInvalid, match="ask the operator for a new invitation"):
        site.join(code)
    assert not membership.has_joined(site.store)


def test_a_join_whose_response_was_lost_is_repeated(empty: Operator, tmp_path):
    code = empty.code("north", ACCOUNT)
    site = empty.new_site("north", ACCOUNT, tmp_path)
    empty.lost.add("enrolment")
    with pytest.raises(ApiUnavailable):
        site.join(code)
    site.join(code)
    assert [record.event for record in site.records()] == ["joined"]


def test_a_second_site_cannot_take_a_name(operator: Operator, tmp_path):
    with pytest.raises(SiteInvalid, match="another site north has joined"):
        operator.new_site("north", OTHER, tmp_path).join(operator.code("north", OTHER))
    assert operator.rows.site("north").account == ACCOUNT


def test_a_site_that_has_left_is_out_and_can_come_back(operator: Operator):
    north = operator.sites["north"]
    before = api_of(operator, "north")
    north.run(None)
    north.courier.serve(SiteStep(step="leave", policy=north.policy))
    assert list(north.store.keys(layout.IDENTITY)) == []
    with pytest.raises(DeviceRefused):
        before.site_work(None)
    with pytest.raises(InvalidRunInput, match="north has left"):
        operator.begin()
    north.join(operator.code("north", ACCOUNT))
    operator.begin()
    operator.play()
    assert [record.event for record in north.records()] == ["joined", "left", "joined", "sent"]


def test_sites_and_devices_have_their_own_routes_and_rounds(operator: Operator):
    operator.begin()
    operator.open()
    device = device_of(operator)
    assert device.next_task("toy", Availability(examples=10)).ticket is None
    with pytest.raises(ApiRefused) as of_device:
        device.site_work(RUN)
    with pytest.raises(ApiRefused) as of_site:
        api_of(operator, "north").next_task("toy", Availability(examples=10))
    assert (of_device.value.code, of_site.value.code) == ("not_a_site", "not_a_device")


def test_a_site_cannot_answer_for_another(operator: Operator):
    operator.begin()
    operator.open()
    north = api_of(operator, "north")
    theirs = api_of(operator, "south").site_work(RUN)
    with pytest.raises(ApiRefused) as refused:
        north.site_answer(SiteAnswer(run_id=RUN, ticket=theirs.ticket, result=SiteResult()))
    assert refused.value.code == "ticket_unknown"
    assert operator.outcome("south").result is operator.outcome("north").result is None


def test_an_invalid_update_is_refused_and_ends_the_wait(operator: Operator):
    import hashlib

    operator.begin(min_clients=2)
    operator.open()
    operator.let_work("south", "west")
    north = api_of(operator, "north")
    body = b"not an update"
    work = north.site_work(RUN)
    offer = UpdateOffer(
        ticket=work.training.ticket, num_examples=1, size=len(body), sha256=hashlib.sha256(body).hexdigest()
    )
    answer = SiteAnswer(run_id=RUN, ticket=work.ticket, result=SiteResult(), offer=offer)
    with pytest.raises(ApiRefused, match="does not have the size and the SHA-256"):
        north.site_answer(answer, b"other bytes")
    assert keys.update(RUN, 1, "north") not in operator.runs
    with pytest.raises(ApiRefused):
        north.site_answer(answer, body)
    assert operator.waiting.succeeded == ["round 1"]
    operator.finish()
    assert [(refusal.client, refusal.kind) for refusal in operator.closed().refused] == [("north", "site")]


def test_the_largest_tally_is_accepted_and_one_of_another_size_is_left_out(operator: Operator):
    import numpy as np

    operator.begin(rounds=1)
    operator.play()
    operator.hand_out(1, "last", is_last=True)
    north = api_of(operator, "north")
    result = SiteResult(tally=pack_tally(np.ones(limits.TALLY_NUMBERS, np.int64)))
    north.site_answer(SiteAnswer(run_id=RUN, ticket=north.site_work(RUN).ticket, result=result))
    operator.collect(1)
    assert json.loads(operator.runs.get(keys.reported_round(RUN, 1)))["sites"] == ["south", "west"]


# --- waking


def message(number: int) -> dict:
    return WakeMessage(run_id=RUN, round=number, opened_at=1.0).model_dump()


def test_the_same_message_starts_one_execution_and_rubbish_none():
    executions = MemoryExecutions()
    waking = Waking(MemoryStore(), executions, 10)
    for event in (
        message(1),
        message(1),
        {},
        {**message(2), "api": "https://elsewhere.example"},
        {**message(2), "format": 2},
    ):
        waking.wake(event)
    assert list(executions.inputs.values()) == [{"run_id": RUN}]


def test_all_instances_share_the_limit_of_a_day():
    store = MemoryStore()
    executions = MemoryExecutions()
    now = [0.0]
    instances = [Waking(store, executions, 5, lambda: now[0]) for _ in range(3)]
    for number in range(1, 10):
        instances[number % 3].wake(message(number))
    assert len(executions.inputs) == 5
    now[0] += 86_400
    instances[0].wake(message(10))
    assert len(executions.inputs) == 6


# --- the audit log


def test_writers_at_the_same_time_lose_no_record_and_no_charge(tmp_path):
    def write() -> None:
        log = AuditLog(FolderStore(tmp_path))
        for _ in range(10):
            log.append(PAUSED, lambda spent: spent.model_copy(update={"cost": spent.cost + 1}))

    threads = [threading.Thread(target=write) for _ in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert [(record.number, record.spent.cost) for record in AuditLog(FolderStore(tmp_path)).records()] == [
        (n, n) for n in range(40, 0, -1)
    ]


@pytest.mark.parametrize(("fault", "number"), [("changed", 2), ("deleted", 2), ("deleted", 1)])
def test_a_changed_or_deleted_record_is_noticed(fault, number):
    store = MemoryStore()
    for _ in range(3):
        AuditLog(store).append(PAUSED)
    key = layout.record(number)
    store.objects[key] = [store.get(key).replace(b"paused", b"resumed")]
    if fault == "deleted":
        del store.objects[key]
    with pytest.raises(DataInvalid, match=f"record {number} of the audit log was changed or deleted"):
        list(AuditLog(store).records())
    with pytest.raises(DataInvalid, match=f"record {number} of the audit log was changed or deleted"):
        AuditLog(store).read_after(number)


def test_new_records_are_read_without_a_listing(monkeypatch):
    log = AuditLog(store := MemoryStore())
    written = [log.append(PAUSED) for _ in range(3)]
    monkeypatch.setattr(store, "keys", None)
    assert [log.read_after(number) for number in (0, 1, 3)] == [written, written[1:], []]


def test_a_server_deletes_old_work_and_nothing_else(operator: Operator):
    north = operator.sites["north"]
    operator.begin()
    operator.play()
    sweep(north.store, limits.SITE_WORK_DAYS * 86_400)
    assert any(north.store.keys(layout.OUTBOX))
    sweep(north.store, limits.SITE_WORK_DAYS * 86_400 + 1)
    assert {key.partition("/")[0] for key in north.store.keys("")} - {"notes"} == {"identity", "audit", "client-state"}


def test_a_site_names_its_version_when_it_fetches_work(operator: Operator):
    operator.begin()
    operator.play()
    assert {job.visit.software for job in operator.rows.jobs_in(RUN, operator.sites)} == {__version__}


def test_a_copy_of_a_sites_answer_is_refused(operator, monkeypatch):
    request = operator.request
    sent = []
    monkeypatch.setattr(operator, "request", lambda *asked: sent.append(asked) or request(*asked))
    operator.begin()
    operator.open()
    operator.let_work("north")
    (answer,) = [asked for asked in sent if asked[1].endswith("/site/answers")]
    again = request(*answer)
    assert (again.status, json.loads(again.body)["error"]["code"]) == (409, "token_used")


def test_a_refused_site_gets_the_advice_for_sites(empty: Operator, tmp_path):
    code = empty.code("north", ACCOUNT)
    empty.now += 14 * 86_400
    with pytest.raises(SiteInvalid, match=r"\(ask the operator for a new invitation\)$"):
        empty.new_site("north", ACCOUNT, tmp_path).join(code)
