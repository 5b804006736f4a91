"""Every change through the API is recorded with who, what and when, and operators read the record."""

import json
from dataclasses import replace
from functools import partial
from types import SimpleNamespace
from typing import Any

import pytest

from edgetrain import limits
from edgetrain.aws import row_keys
from edgetrain.cloud.changes import read_changes
from edgetrain.contracts import Contract
from edgetrain.contracts.changes import Change
from edgetrain.deployment.handlers import route_entry
from edgetrain.errors import ApiRefused, TransientError, UsageError
from edgetrain.server.api.changes.recording import Recorder
from edgetrain.server.api.http import CHANGES_TABLE, Request, Response, fresh, utc
from edgetrain.server.api.routes import ROUTES
from edgetrain.server.api.routes.base import ApiRoute, Needs
from edgetrain.server.state.change_entries import CHARACTERS
from edgetrain.server.state.changes import ChangeStore
from edgetrain.storage.rows import TableRows
from tests.helpers.api.console import OPERATOR, Console
from tests.helpers.api.every_route import BODIES, VALUES, event_of, join
from tests.helpers.fakes.devices import MemoryTable

ADA = {**OPERATOR, "username": "ada", "client_id": "web"}
#: The routes besides `GET` that are not recorded. docs/security.md says why.
NOT_RECORDED = {
    *("MakePredictions", "DetectObjects", "PlanRun", "SendFeedback", "AddDeviceFeedback", "AddDeviceReport"),
    *("AddHeartbeat", "AddHeartbeatByDevice", "AddUpdate", "AddUpdateByDevice", "AddEvaluation"),
    *("AddSiteAnswer", "DeclareSite", "SendFilePiece", "DeletePredictionFile"),
}


@pytest.fixture
def console(monkeypatch: pytest.MonkeyPatch) -> Console:
    """Return a deployment whose functions have the variable that the stack gives them."""
    made = Console().for_golden_events()
    # Its roll-outs were made without a caller, and are recorded as automatic.
    del made.cloud.table.rows[row_keys.DYNAMO_CHANGES]
    monkeypatch.setenv(CHANGES_TABLE, "table")
    monkeypatch.setattr(route_entry, "client", lambda *_: made.cloud.table)
    return made


def recorded(console: Console) -> list[Change]:
    """Return the record, oldest first."""
    return list(read_changes(console.changes, None).changes[::-1])


def away(**_: Any) -> None:
    raise TransientError("away")


def recorder(table: MemoryTable, routes: dict[str, ApiRoute] = ROUTES, failed=lambda: None) -> Recorder:
    return Recorder(ChangeStore(TableRows(table, "table")), routes, lambda: 1000.0, failed)


@pytest.mark.parametrize("name", ROUTES)
def test_each_route_that_is_not_excepted_is_recorded_before_it_works(name: str) -> None:
    recording = recorder(MemoryTable())
    seen = []
    key = ROUTES[name].key
    request = route_entry.request_of(event_of(key))
    request = replace(request, claims=ADA if request.claims else {})

    def route(_: Request) -> Response:
        seen.extend(recording.store.page(9).changes)
        return Response(204)

    recording.call(route, request)
    changes = recording.store.page(9).changes
    if (key.startswith("GET ") and name not in {"DownloadModel", "GetSiteModel"}) or name in NOT_RECORDED:
        assert changes == ()
        return
    (change,) = changes
    assert (change.action, change.at, change.result) == (name, utc(1000), "done")
    assert change.details.items() >= request.path.items()
    if name != "EnrolDevice":
        is_of_site = name in {"RemoveSite", "GetSiteModel"}
        assert (change.kind, change.who) == (("site", "north") if is_of_site else ("person", "ada"))
        assert [one.result for one in seen] == ["unknown"]


def test_a_new_route_is_recorded_without_saying_so() -> None:
    routes = {"New": ApiRoute("DELETE /new/{id}", "new", "New", {}, needs=Needs(function="Control"))}
    recording = recorder(MemoryTable(), routes)
    request = Request(route="DELETE /new/{id}", path={"id": "7"}, body=b'{"code": "secret"}', claims={"client_id": "c"})
    recording.call(lambda _: fresh({"code": "secret"}), request)
    (change,) = recording.store.page(9).changes
    assert (change.kind, change.who, change.action, change.details) == ("script", "c", "New", {"id": "7"})


@pytest.mark.parametrize("name", [name for name, route in ROUTES.items() if route.is_recorded])
def test_a_route_keeps_only_fields_that_it_has(name: str) -> None:
    route = ROUTES[name]

    def fields(*kinds: Any) -> set[str]:
        parts = (part for kind in kinds for part in getattr(kind, "__args__", [kind]))
        return {field for part in parts if part and issubclass(part, Contract) for field in part.model_fields}

    assert set(route.records.body) <= fields(route.body) - {"code"}
    assert set(route.records.reply) <= fields(*(reply.body for reply in route.replies.values())) - {"code"}


def test_the_record_names_the_signer_and_each_target_but_no_code(console: Console) -> None:
    console.ask("POST", "/models/objects/rollout", {"version": 1}, ADA)
    codes = [
        console.ask("POST", "/devices", {"name": "gate"}, ADA).json["code"],
        console.ask("POST", "/sites", {"name": "south", "tasks": ["toy"], "account": None}, ADA).json["code"],
    ]
    device = join(console, codes[0])
    with pytest.raises(ApiRefused):
        join(console, codes[0])
    console.ask(
        "POST", f"/devices/{device}/revoke", {"confirm": "gate"}, {"scope": "edgetrain/fleet", "client_id": "c"}
    )
    console.ask("POST", "/sites/north/suspend", claims={"scope": "edgetrain/detect", "username": "eve"})
    console.ask("GET", "/devices", claims=ADA)
    rolled_out = {"task": "objects", "version": "1", "previous_version": "2", "percent": "100", "sequence": "3"}
    rolled_out["devices"] = "1"
    assert [(one.who, one.action, one.details, one.error or one.result) for one in recorded(console)] == [
        ("ada", "RollOutModel", rolled_out, "done"),
        ("ada", "InviteDevice", {"name": "gate"}, "done"),
        ("ada", "InviteSite", {"name": "south", "tasks": "toy"}, "done"),
        ("gate", "EnrolDevice", {"name": "gate", "device": device}, "done"),
        ("c", "RevokeDevice", {"device": device, "name": "gate"}, "done"),
        ("eve", "SuspendSite", {"site": "north"}, "not_an_operator"),
    ]
    items = console.cloud.table.rows[row_keys.DYNAMO_CHANGES].values()
    assert not any(code.partition("-")[0] in str(items) for code in codes)
    assert [
        "eve" in item["body"]["S"] and "refused" in item["body"]["S"] for item in items if "expires_at" in item
    ] == [True]


def test_nothing_changes_if_it_cannot_be_recorded(console: Console, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(route_entry, "client", lambda *_: SimpleNamespace(put_item=away))
    assert console.ask("POST", "/sites/north/suspend", claims=ADA).error == "storage_unavailable"
    assert console.sites.site("north").suspended_at is None


def test_a_change_whose_result_is_lost_keeps_its_record_and_its_answer() -> None:
    table = MemoryTable()
    failures = []
    recording = recorder(table, failed=lambda: failures.append(True))

    def route(_: Request) -> Response:
        table.put_item = away
        return Response(204)

    assert recording.call(route, Request(route="POST /runs", claims=ADA)).status == 204
    assert (failures, [one.result for one in recording.store.page(9).changes]) == ([True], ["unknown"])


def test_whatever_is_sent_is_recorded_as_short_text(console: Console) -> None:
    bodies = [*BODIES.values(), *(json.dumps({"name": value}).encode() for value in VALUES)]
    for body in bodies:
        assert console.play(event_of("POST /devices", body)).status < 500
    changes = recorded(console)
    assert len(changes) == len(bodies)
    assert max(len(one.details.get("name", "")) for one in changes) == CHARACTERS + len("...")
    assert console.ask("GET", "/changes?limit=100").status == 200


def test_pages_are_newest_first_by_route_and_in_python(console: Console, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "CHANGES_PAGE", 2)
    for number in range(5):
        recording = replace(recorder(console.cloud.table), now=partial(float, number))
        recording.call(lambda _: Response(204), Request(route="POST /runs", claims={"username": str(number)}))
    first = console.ask("GET", "/changes?limit=2").json
    second = console.ask("GET", f"/changes?next={first['next']}").json
    assert ([one["who"] for one in first["changes"] + second["changes"]], second["next"]) == (list("43210"), None)
    for last, wanted in {3: "432", None: "43210", 9: "43210"}.items():
        assert [one.who for one in read_changes(console.changes, last).changes] == list(wanted)
    with pytest.raises(UsageError, match="last is 0"):
        read_changes(console.changes, 0)
