"""`doctor --deployed`: what it hides, what it waits for, and how it reads a function's log."""

import json
import time
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest
from botocore.exceptions import ClientError, EndpointConnectionError

from edgetrain.cloud.logs import DeployedFunction
from edgetrain.cloud.outputs import ALWAYS
from edgetrain.common.http import Reply
from edgetrain.doctor import diagnosis, examination
from edgetrain.doctor.calls import Answer, Caller, CallFailed
from edgetrain.doctor.checks import ConsoleChecks, list_reading_routes
from edgetrain.doctor.redaction import redact
from edgetrain.doctor.ticks import check_tick
from edgetrain.server.api.routes import ROUTES

AWS = SimpleNamespace(is_local=False, place=lambda: "account 210987654321, region eu-north-1")
NO_RUNS = Reply(200, {"date": "Thu, 01 Jan 1970 01:00:00 GMT"}, b'{"runs": [], "next": null}')
DENIED = ClientError({"Error": {"Code": "AccessDenied", "Message": "arn:aws:iam::210987654321:user/x"}}, "Read")


def refusal(status: int, code: str = "") -> Reply:
    body = {"error": {"code": code, "message": "no"}} if code else {"message": "no"}
    return Reply(status, {}, json.dumps(body).encode())


def caller(*replies: Reply, is_patient: bool = True) -> Caller:
    left = iter(replies)
    return Caller("https://api.example", lambda *_: next(left), lambda: is_patient)


def logged(request: str, route: str, cause: str) -> list[str]:
    start = 'Traceback (most recent call last):\n  File "x.py", line 1\n    call()\n'
    text = (
        f"{start}botocore.exceptions.{cause}\n\nThe above exception was the direct cause:\n\n{start}ServiceBusy: away"
    )
    return [json.dumps({"function_request_id": request, **more}) for more in ({"exception": text}, {"route": route})]


def disconnect(_):
    raise EndpointConnectionError(endpoint_url="https://aws.example")


def deny(*_):
    raise DENIED


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        (
            "arn:aws:sts::210987654321:assumed-role/Admin/ann@a.org is",
            "arn:aws:sts::<account>:assumed-role/Admin/<person> is",
        ),
        ("edgetrain-210987654321-ab a210987654321_b 2109-8765-4321", "edgetrain-<account>-ab a<account>_b <account>"),
        (
            "No match.\n\nThe Canonical String for this request should have been\n'POST\n/\nx-amz-security-token:a'",
            "No match.",
        ),
        ("<Id>ASIAABCDEFGHIJKLMNOP</Id><StringToSign>a</StringToSign>", "<Id><key></Id>"),
        (
            "x-amz-security-token:a/b+c= Credential=a/b, Signature=c",
            "x-amz-security-token:<secret> Credential=<secret>, Signature=<secret>",
        ),
        (
            "{'SessionToken': 'a', 'SecretAccessKey': 'b'}",
            "{'SessionToken': '<secret>', 'SecretAccessKey': '<secret>'}",
        ),
        ("https://b.example/k?X-Amz-Signature=a by http://ann:pw@proxy:80", "https://b.example/k by http://proxy:80"),
        (
            f"eyJhbGc.eyJzdWI.c2-_ln Basic {'Q' * 20} {'ab' * 32} {'A/+b' * 200}",
            "<secret> Basic <secret> <secret> <secret>",
        ),
        ("x " * 297 + "210987654321", "x " * 297 + "<accou..."),
        (
            "InvalidSignatureException: The security token has expired",
            "InvalidSignatureException: The security token has expired",
        ),
    ],
)
def test_accounts_and_secrets_are_hidden(text, shown):
    assert redact(text) == shown


def test_a_new_reading_route_is_checked_and_a_changing_one_is_not():
    new = {"Read": replace(ROUTES["ListRuns"], key="GET /a"), "Write": replace(ROUTES["ListRuns"], key="POST /a")}
    assert list_reading_routes(ROUTES | new) == [*list_reading_routes(), "Read"]


def test_a_call_outlasts_a_new_client_throttling_and_a_cold_endpoint():
    slow = (refusal(401), refusal(429), refusal(503), refusal(503, "endpoint_busy"), refusal(503, "too_slow"))
    answer = caller(*slow, NO_RUNS).call("ListRuns")
    assert (answer.attempts, answer.body.runs) == (6, ())
    assert answer.sent_at <= 3600
    with pytest.raises(CallFailed, match="401"):
        caller(*slow, NO_RUNS, is_patient=False).call("ListRuns")


@pytest.mark.parametrize("reply", [refusal(503, "storage_unavailable"), refusal(404), Reply(200, {}, b"<html>")])
def test_a_broken_or_missing_route_is_not_taken_for_a_missing_item(reply):
    with pytest.raises(CallFailed, match=str(reply.status)):
        ConsoleChecks(caller(reply), "doctor-a", b"").read("GetRun")


def test_a_listed_item_has_to_be_found():
    listed = {"ListRuns": SimpleNamespace(runs=[SimpleNamespace(run_id="first")])}
    with pytest.raises(CallFailed, match="run_not_found"):
        ConsoleChecks(caller(refusal(404, "run_not_found")), "doctor-a", b"", listed).read("GetRun")


def test_images_are_searched_for_after_a_repeated_detection():
    found = Reply(200, {"x-picture-id": "a"}, b'[{"prediction": []}]')
    for replies, images in (([found], ["incoming/a.png"]), ([refusal(503, "too_slow"), found], None)):
        checks = ConsoleChecks(caller(*replies), "doctor-a", b"")
        checks.detect("objects")
        assert checks.images == images


@pytest.mark.parametrize(
    ("lines", "cause"),
    [
        ([*logged("1", "GET /sites", "Other: a"), *logged("2", "GET /devices", "Own: b\n\nc")], "Own: b\n\nc"),
        (["START", "[ERROR] KeyError: 'a'\rTraceback (most recent call last):"], "KeyError: 'a'"),
        (['{"errorType": "KeyError", "errorMessage": "a"}'], "KeyError: a"),
        (["REPORT RequestId: 1\tStatus: timeout"], "Status: timeout"),
        (["START", "{", *logged("1", "GET /sites", "Other: a")], None),
    ],
)
def test_the_error_is_the_root_cause_in_the_failed_route(lines, cause):
    assert diagnosis.find_error(lines, "GET /devices") == cause


def test_late_log_lines_are_awaited_and_a_closed_log_is_named(monkeypatch):
    events = [
        {"eventId": line, "timestamp": 1, "message": line} for line in logged("1", "GET /runs", "E: AccessDenied")
    ]
    arriving = iter([[], events[1:], events])
    logs = SimpleNamespace(get_paginator=lambda _: SimpleNamespace(paginate=lambda **_: [{"events": next(arriving)}]))
    account = SimpleNamespace(is_local=False, client=lambda _: logs)
    failure = CallFailed(Answer("ListRuns", refusal(503), 0, time.monotonic(), 1), "503")
    monkeypatch.setattr(diagnosis, "poll_interval", lambda _: 0)
    monkeypatch.setattr(diagnosis, "log_groups", lambda _: {"Viewing": "group"})
    finding = diagnosis.Diagnosis(account).explain("runs", failure)
    assert (finding.found, "its role" in finding.do) == ("503; Viewing: E: AccessDenied", True)
    monkeypatch.setattr(diagnosis, "log_groups", deny)
    assert "503; the log of Viewing cannot be read" in diagnosis.Diagnosis(account).explain("runs", failure).found


@pytest.mark.parametrize(
    ("read_stacks", "levels", "remedy"),
    [
        (disconnect, ["fail"], "`edgetrain status --cloud aws`"),
        (deny, ["fail"], "administrator's credentials"),
        (lambda _: ({}, {}), ["fail"], "`edgetrain deploy`"),
        (lambda _: ({"A": "CREATE_COMPLETE"}, dict.fromkeys(ALWAYS, "a")), ["ok", "warn"], "`edgetrain deploy`"),
        (
            lambda _: ({"A": "ROLLBACK_COMPLETE"}, dict.fromkeys(ALWAYS, "a")),
            ["fail", "warn"],
            "`edgetrain deploy`",
        ),
    ],
)
def test_without_an_api_it_says_what_is_missing_and_hides_the_account(monkeypatch, read_stacks, levels, remedy):
    monkeypatch.setattr(examination, "read_stacks", read_stacks)
    monkeypatch.setattr(examination, "read_release", lambda *_: None)
    monkeypatch.setattr(examination._Examination, "_check_parts", lambda *_: None)
    document = examination.examine(AWS, None, pytest.fail)
    assert ([finding.level for finding in document.findings], document.healthy) == (levels, "fail" not in levels)
    assert remedy in document.findings[-1].do
    assert "210987654321" not in document.model_dump_json()


@pytest.mark.parametrize(
    ("calls", "errors", "age", "state", "level", "words"),
    [
        ([2, 1], [], 60, "ENABLED", "ok", "no error in the last 15 minutes"),
        ([3, 2, 1], [2, 1], 60, "ENABLED", "fail", "2 of 3 calls in the last 15 minutes have failed: KeyError: new"),
        ([3, 2, 1], [2], 60, "ENABLED", "warn", "it works again"),
        ([], [], 1, "ENABLED", "ok", "not called yet"),
        ([], [], 60, "ENABLED", "warn", "has not run"),
        ([5], [], 60, "DISABLED", "warn", "disabled"),
    ],
)
def test_a_tick_is_judged_by_its_latest_calls(calls, errors, age, state, level, words):
    """The numbers are minutes ago."""
    now = datetime(2027, 1, 1, tzinfo=UTC)

    def read_metric(**asked):
        counted = errors if asked["MetricName"] == "Errors" else calls
        return {
            "Datapoints": [{"Timestamp": now - timedelta(minutes=ago), "Sum": float(ago in counted)} for ago in calls]
        }

    def read_log(**asked):
        logged = {1000 * (now.timestamp() - 60 * ago): text for ago, text in {9: "old", 1: "new"}.items()}
        events = [
            {"timestamp": at, "eventId": at, "message": f"[ERROR] KeyError: {text}"} for at, text in logged.items()
        ]
        return [{"events": [event for event in events if event["timestamp"] >= asked["startTime"]]}]

    pages = SimpleNamespace(paginate=read_log)
    client = SimpleNamespace(get_metric_statistics=read_metric, get_paginator=lambda _: pages)
    changed_at = f"{now - timedelta(minutes=age):%Y-%m-%dT%H:%M:%S}.000+0000"
    function = DeployedFunction(name="WatchFleet", physical_name="f", log_group="g", changed_at=changed_at)
    rule = {"Name": "r", "State": state, "ScheduleExpression": "rate(1 minute)"}
    finding = check_tick(SimpleNamespace(client=lambda _: client), rule, function, now)
    assert finding.level == level
    assert words in finding.found
