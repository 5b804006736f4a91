"""The routes below /device, and their authorizer."""

import hashlib
import json
import math
import uuid
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Any

import pytest
from jsonschema import Draft202012Validator

from edgetrain import limits
from edgetrain.clients.device.api import DeviceApi
from edgetrain.clients.device.identity import Identity
from edgetrain.common.http import Reply
from edgetrain.common.p256 import PrivateKey, new_key, public_pem
from edgetrain.contracts import DeviceReport, Enrolment, EnrolmentRow
from edgetrain.deployment.handlers.route_entry import serve_authoriser
from edgetrain.federated.fleet.codes import secret_of
from edgetrain.federated.fleet.selection import make_selector
from edgetrain.federated.fleet.tokens import new_token, read_token
from edgetrain.operating.fleet.devices import list_devices
from edgetrain.server.api.devices.authorise_device import authorise_device
from edgetrain.server.api.devices.enrol_device import ID_DIGITS
from tests.helpers.api.openapi import schema_of
from tests.helpers.fakes.api import FakeContext
from tests.helpers.fakes.devices import API, START, Deployment
from tests.helpers.project import ROOT

EVENTS = ROOT / "tests" / "events"
REPORT = {
    "task": "objects",
    "version": 1,
    "failure": None,
    "pictures": 0,
    "errors": 0,
    "queued": 0,
    "dropped": 0,
    "software": "1",
}


@pytest.fixture
def cloud() -> Deployment:
    return Deployment()


def enrol(cloud: Deployment, code: str, key: PrivateKey) -> Reply:
    body = {"code": secret_of(code), "public_key": public_pem(key.public_key())}
    return cloud.request("POST", f"{API}/device/enrolment", {}, json.dumps(body).encode())


def enrolled(cloud: Deployment, name: str = "porch") -> tuple[Enrolment, PrivateKey]:
    key = new_key()
    return Enrolment.model_validate_json(enrol(cloud, cloud.code(name), key).body), key


def ask(cloud: Deployment, method: str, path: str, token: str, body: object = None) -> Reply:
    sent = None if body is None else json.dumps(body).encode()
    return cloud.request(method, API + path, {"Authorization": f"Bearer {token}"}, sent)


def report(cloud: Deployment, who: tuple[Enrolment, PrivateKey], **changed: object) -> Reply:
    token = new_token(who[1], who[0].device, who[0].audience, cloud.now)
    return ask(cloud, "POST", "/device/reports", token, REPORT | changed)


def start_fleet(cloud: Deployment, size: int, task: str = "objects") -> list[tuple[Enrolment, PrivateKey]]:
    """Enrol devices that report on a task, as a device does that has no model yet."""
    fleet = [enrolled(cloud, f"{task}{number}") for number in range(size)]
    for who in fleet:
        report(cloud, who, task=task, version=None)
    return fleet


def code_of(answer: Reply) -> str:
    return json.loads(answer.body)["error"]["code"]


# --- enrolment


def test_a_code_holds_once(cloud: Deployment):
    code = cloud.code()
    key = new_key()
    first = enrol(cloud, code, key)
    assert first.status == 200
    assert enrol(cloud, code, key).body == first.body, "who did not hear the answer asks again"
    other = enrol(cloud, code, new_key())
    assert (other.status, code_of(other)) == (403, "enrolment_refused")
    (row,) = cloud.devices.devices()
    assert (row.name, len(row.device)) == ("porch", ID_DIGITS)


def test_a_code_holds_for_an_hour(cloud: Deployment):
    code = cloud.code()
    cloud.now += limits.ENROLMENT_SECONDS
    assert code_of(enrol(cloud, code, new_key())) == "enrolment_refused"
    assert code_of(enrol(cloud, f"{'A' * 32}-{'A' * 24}", new_key())) == "enrolment_refused"


def test_a_key_that_was_revoked_does_not_come_back(cloud: Deployment):
    enrolment, key = enrolled(cloud)
    cloud.devices.revoke(enrolment.device, "today")
    assert code_of(enrol(cloud, cloud.code("again"), key)) == "enrolment_refused"


@pytest.mark.parametrize(
    "body", [b"", b"[]", b"{", b'{"code": "x"}', b'{"code": "x", "public_key": "y"}', b'{"code": "x", "public_key": 1}']
)
def test_an_invalid_enrolment(cloud: Deployment, body: bytes):
    answer = cloud.request("POST", f"{API}/device/enrolment", {}, body)
    assert (answer.status, code_of(answer)) == (400, "body_invalid")


def test_a_body_is_measured_before_it_is_read(cloud: Deployment):
    """Unknown fields would need a hundred times their size in memory."""
    body = json.dumps({str(number): 0 for number in range(20_000)}).encode()
    answer = cloud.request("POST", f"{API}/device/enrolment", {}, body)
    assert (answer.status, code_of(answer)) == (400, "body_invalid")
    assert f"{len(body)} bytes: expected at most {limits.MESSAGE_BYTES}" in json.loads(answer.body)["error"]["message"]


# --- authentication


def test_who_is_let_in(cloud: Deployment):
    cloud.roll_out(1)
    enrolment, key = enrolled(cloud)
    token = new_token(key, enrolment.device, enrolment.audience, cloud.now)
    assert [ask(cloud, "GET", "/device/models/objects", token).status for _ in range(2)] == [200, 200]
    strangers = [
        new_token(new_key(), enrolment.device, enrolment.audience, cloud.now),
        new_token(key, "nobody", enrolment.audience, cloud.now),
        new_token(key, enrolment.device, "elsewhere", cloud.now),
        new_token(key, enrolment.device, enrolment.audience, cloud.now - 3600),
        "rubbish",
        "",
    ]
    assert {ask(cloud, "GET", "/device/models/objects", stranger).status for stranger in strangers} == {403}
    cloud.devices.revoke(enrolment.device, "today")
    assert ask(cloud, "GET", "/device/models/objects", token).status == 403


def test_a_copied_request_changes_nothing(cloud: Deployment):
    enrolment, key = enrolled(cloud)
    token = new_token(key, enrolment.device, enrolment.audience, cloud.now)
    assert ask(cloud, "POST", "/device/reports", token, REPORT).status == 204
    again = ask(cloud, "POST", "/device/reports", token, REPORT | {"pictures": 9})
    assert (again.status, code_of(again)) == (409, "token_used")
    assert cloud.devices.reports()[0].report.pictures == 0
    ((item,),) = [rows.values() for name, rows in cloud.table.rows.items() if name.startswith("SPENT#")]
    remembered = datetime.fromtimestamp(int(item["expires_at"]["N"]), UTC) - cloud.clock()
    accepted = limits.DEVICE_TOKEN_SECONDS + limits.DEVICE_CLOCK_SECONDS + limits.DEVICE_AUTHORISED_SECONDS
    assert remembered >= timedelta(seconds=accepted - 1), "it is remembered for as long as it may be accepted"


def test_a_copied_question_changes_nothing(cloud: Deployment):
    cloud.roll_out(1)
    enrolment, key = enrolled(cloud)
    api = DeviceApi(Identity(api=API, **enrolment.model_dump()), key, cloud, clock=lambda: cloud.now)
    seen: list[str] = []
    request = cloud.request
    cloud.request = lambda method, url, headers, body: (  # type: ignore[method-assign]
        seen.append(headers["Authorization"].removeprefix("Bearer ")) or request(method, url, headers, body)
    )
    assert api.model("objects", "").model is not None
    api.report(DeviceReport.model_validate(REPORT))
    question, _change = seen
    answer = ask(cloud, "POST", "/device/reports", question, REPORT)
    assert (answer.status, code_of(answer)) == (403, "token_for_reading")
    assert ask(cloud, "GET", "/device/models/objects", question).status == 200


def test_a_device_of_an_earlier_version_names_no_purpose(cloud: Deployment):
    cloud.roll_out(1)
    enrolment, key = enrolled(cloud)
    token = new_token(key, enrolment.device, enrolment.audience, cloud.now)
    assert ask(cloud, "GET", "/device/models/objects", token).status == 200
    assert ask(cloud, "POST", "/device/reports", token, REPORT).status == 204


def test_a_device_sends_the_image_itself(cloud: Deployment):
    cloud.roll_out(1)
    enrolment, key = enrolled(cloud)
    token = new_token(key, enrolment.device, enrolment.audience, cloud.now)
    sent = json.loads(event_of("add_device_feedback")["body"])
    by_id = {name: value for name, value in sent.items() if name != "file"} | {"picture": str(uuid.uuid4())}
    answer = ask(cloud, "POST", "/device/feedback", token, by_id)
    assert (answer.status, code_of(answer)) == (400, "file_missing")
    assert ask(cloud, "POST", "/device/feedback", token, sent).status == 200, "the token was not spent"


# --- installed versions and reports


def test_nothing_was_rolled_out(cloud: Deployment):
    enrolment, key = enrolled(cloud)
    token = new_token(key, enrolment.device, enrolment.audience, cloud.now)
    answer = ask(cloud, "GET", "/device/models/objects", token)
    assert (answer.status, code_of(answer)) == (404, "not_rolled_out")


def failure(version: int = 2, sequence: int = 2) -> dict[str, object]:
    return {"failure": {"version": version, "sequence": START + sequence - 1, "reason": "it finds nothing"}}


def test_a_roll_out_halts_after_enough_devices_failed(cloud: Deployment):
    fleet = start_fleet(cloud, 30)
    cloud.roll_out(1)
    cloud.roll_out(2)
    assert cloud.devices.rollout("objects").halts_at == 2
    for _ in range(3):
        report(cloud, fleet[0], **failure())
    assert cloud.devices.rollout("objects").state == "ROLLING", "a device counts once"
    for old in (failure(version=1), failure(sequence=1)):
        report(cloud, fleet[1], **old)
    assert cloud.devices.rollout("objects").state == "ROLLING", "another version, or an order of before"
    report(cloud, fleet[1], **failure())
    assert cloud.devices.rollout("objects").state == "HALTED"
    names = [measure.name for measure in cloud.measures.take()]
    assert names.count("AddDeviceReportHalted") == 1
    assert cloud.devices.rollout("objects").halt_reason.startswith("version 2 failed on 2 of the selected devices: ")


def test_devices_of_another_task_do_not_raise_the_threshold(cloud: Deployment):
    start_fleet(cloud, 30, "lifts")
    own = start_fleet(cloud, 2)
    cloud.roll_out(1)
    cloud.roll_out(2)
    assert (cloud.devices.rollout("objects").chosen, cloud.devices.rollout("objects").halts_at) == (2, 1)
    report(cloud, own[0], **failure())
    assert cloud.devices.rollout("objects").state == "HALTED"


def test_the_threshold_follows_the_devices_that_come_after_the_roll_out(cloud: Deployment):
    start_fleet(cloud, 3, "lifts")
    cloud.roll_out(1)
    cloud.roll_out(2)
    assert cloud.devices.rollout("objects").chosen == 0
    report(cloud, start_fleet(cloud, 30)[0], **failure())
    rollout = cloud.devices.rollout("objects")
    assert (rollout.state, rollout.chosen, rollout.halts_at) == ("ROLLING", 30, 2)


def test_enrolled_devices_that_go_to_another_task_do_not_keep_a_roll_out_from_halting(cloud: Deployment):
    fleet = [enrolled(cloud, f"device{number}") for number in range(30)]
    cloud.roll_out(1)
    cloud.roll_out(2)
    assert cloud.devices.rollout("objects").halts_at == 2, "any of them may come"
    for who in fleet[1:]:
        report(cloud, who, task="lifts")
    report(cloud, fleet[0], **failure())
    assert cloud.devices.rollout("objects").state == "HALTED"


def test_failures_of_an_earlier_roll_out_of_the_version_do_not_halt_the_current_one(cloud: Deployment):
    device = enrolled(cloud)
    first = cloud.publish(1)
    second = cloud.publish(2)
    for manifest in (second, first, second):
        cloud.rollouts.roll_out(manifest, 100)
    report(cloud, device, **failure(sequence=1))
    assert cloud.devices.rollout("objects").state == "ROLLING"
    report(cloud, device, **failure(sequence=3))
    assert cloud.devices.rollout("objects").state == "HALTED"


def test_a_renewed_order_keeps_the_selected_devices_and_their_failures(cloud: Deployment):
    fleet = start_fleet(cloud, 30)
    cloud.roll_out(1)
    selected = []
    for _ in range(2):
        cloud.roll_out(2, percent=50)
        selected.append([json.loads(model_for(cloud, who).body)["version"] for who in fleet])
    assert selected[0] == selected[1]
    cloud.roll_out(2)
    for who, sequence, state in [(0, 2, "ROLLING"), (0, 3, "ROLLING"), (1, 2**60, "ROLLING"), (1, 4, "HALTED")]:
        report(cloud, fleet[who], **failure(sequence=sequence))
        assert cloud.devices.rollout("objects").state == state
    listed = list_devices(cloud.devices)
    failures = [task.failure for one in listed.devices for task in one.tasks if task.failure]
    assert ([one.sequence for one in failures], listed.rollouts[0].sequence) == ([2, 2], 2)
    assert cloud.rollouts.roll_back("objects", 2).sequence == 3
    assert cloud.devices.rollout("objects").ordered.sequence == START + 4, "no report moves the sequence"


def model_for(cloud: Deployment, who: tuple[Enrolment, PrivateKey], etag: str = "") -> Reply:
    token = new_token(who[1], who[0].device, who[0].audience, cloud.now)
    headers = {"Authorization": f"Bearer {token}", "If-None-Match": etag}
    return cloud.request("GET", f"{API}/device/models/objects", headers, None)


def test_a_partial_roll_out_reaches_and_counts_only_the_chosen_devices(cloud: Deployment):
    fleet = start_fleet(cloud, 60)
    cloud.roll_out(1)
    cloud.roll_out(2, percent=40)
    rollout = cloud.devices.rollout("objects")
    chosen = [make_selector(rollout)(enrolment.device) for enrolment, _ in fleet]
    assert [json.loads(model_for(cloud, who).body)["version"] for who in fleet] == [1 + one for one in chosen]
    assert (rollout.chosen, rollout.halts_at) == (sum(chosen), math.ceil(sum(chosen) / 20)) == (24, 2)


def test_a_device_that_polls_with_its_etag_returns_from_a_halted_version(cloud: Deployment):
    failing = enrolled(cloud)
    other = enrolled(cloud, "yard")
    cloud.roll_out(1)
    cloud.roll_out(2)
    etag = model_for(cloud, other).headers["etag"]
    assert model_for(cloud, other, etag).status == 304
    report(cloud, failing, **failure())
    answer = model_for(cloud, other, etag)
    assert answer.status == 200
    assert json.loads(answer.body)["version"] == 1


def test_a_halted_version_is_not_what_the_next_roll_out_falls_back_to(cloud: Deployment):
    device = enrolled(cloud)
    cloud.roll_out(1)
    cloud.roll_out(2)
    report(cloud, device, **failure())
    cloud.roll_out(3, percent=10)
    assert cloud.devices.rollout("objects").ordered.previous == 1


def test_a_report_counts_stalled_roll_outs(cloud: Deployment):
    device = enrolled(cloud)
    report(cloud, device)
    assert cloud.measures.take() == (), "nothing was rolled out"
    cloud.roll_out(1)
    report(cloud, device, version=None)
    cloud.now += 2 * 24 * 3600
    report(cloud, device, version=None)
    report(cloud, device, version=1)
    found = [(measure.name, measure.value) for measure in cloud.measures.take()]
    assert found == [("AddDeviceReportStalled", value) for value in (0, 100, 0)]


@pytest.mark.parametrize(
    "changed", [{"version": 0}, {"pictures": -1}, {"failure": {}}, {"more": 1}, {"software": "x" * 99}]
)
def test_an_invalid_report(cloud: Deployment, changed: dict[str, object]):
    answer = report(cloud, enrolled(cloud), **changed)
    assert (answer.status, code_of(answer)) == (400, "body_invalid")
    assert cloud.devices.reports() == []


# --- golden events: the first minute of a device


def event_of(name: str) -> dict[str, Any]:
    (path,) = EVENTS.glob(f"*/{name}.json")
    return json.loads(path.read_text())


def test_the_golden_events_follow_one_another(cloud: Deployment):
    asked = event_of("authorise_device")
    cloud.now = asked["requestContext"]["timeEpoch"] / 1000
    claims = read_token(asked["identitySource"][0].removeprefix("Bearer ")).claims
    code = json.loads(event_of("enrol_device")["body"])["code"]
    key = public_pem(cloud.publisher.public_key())
    row = EnrolmentRow(name="porch", expires_at=cloud.now + 1, audience=claims.aud, publisher_key=key)
    cloud.devices.codes.add(hashlib.sha256(code.encode()).hexdigest(), row)
    joined = cloud.play(event_of("enrol_device"))
    assert json.loads(joined["body"])["device"] == claims.iss
    cloud.roll_out(1)
    result = serve_authoriser(partial(authorise_device, cloud.devices, claims.aud, lambda: cloud.now))(
        asked, FakeContext()
    )
    for name, status in (("get_device_model", 200), ("add_device_report", 204), ("add_device_feedback", 200)):
        event = event_of(name)
        assert event["requestContext"]["authorizer"]["lambda"] == result["context"]
        # In reality, each request that changes something has its own token.
        event["requestContext"]["authorizer"]["lambda"]["token"] += name
        assert cloud.play(event)["statusCode"] == status, name


def test_answers_are_as_they_are_described(cloud: Deployment):
    cloud.roll_out(1)
    enrolment, key = enrolled(cloud)
    token = new_token(key, enrolment.device, enrolment.audience, cloud.now)
    found = ask(cloud, "GET", "/device/models/objects", token)
    Draft202012Validator(schema_of("GET /device/models/{task}", 200)).validate(json.loads(found.body))
    Draft202012Validator(schema_of("POST /device/enrolment", 200)).validate(enrolment.model_dump())
    again = cloud.request("POST", f"{API}/device/enrolment", {}, b"")
    Draft202012Validator(schema_of("POST /device/enrolment", 400)).validate(json.loads(again.body))
