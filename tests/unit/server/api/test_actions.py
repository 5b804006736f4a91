"""An operator's change happens once, however often it is sent, and only on what the operator saw."""

import copy
import json
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from types import SimpleNamespace
from typing import Any

import pytest
from botocore.exceptions import ClientError

from edgetrain import limits
from edgetrain.aws import row_keys
from edgetrain.deployment.handlers import route_entry
from edgetrain.errors import TransientError
from edgetrain.server.api.http import CHANGES_TABLE
from edgetrain.server.api.routes import ROUTES
from edgetrain.server.api.runs.launch_run import launch_run
from edgetrain.server.api.runs.status import Runs
from edgetrain.server.api.runs.stop_run import stop_run
from edgetrain.server.state.schedules import is_rollout_allowed
from tests.helpers.api.console import OPERATOR, Console
from tests.helpers.api.every_route import join
from tests.helpers.api.gateway import Answer, event_of
from tests.helpers.fakes.schedules import PLAN

ADA = {**OPERATOR, "sub": "1", "username": "ada"}
BOB = {**OPERATOR, "sub": "2", "username": "bob"}
KEY = "5f0c1a52-7c1e-4b0e-9a57-3d2f6f1b8c44"
PORCH = f"/devices/{'0' * 32}"
DAILY = {"every": "1d", "monthly_dollars": 1}
STAGES = {"stages": PLAN.model_dump(mode="json")}
Call = tuple[str, dict[str, Any]]

#: A request that succeeds, for each route that changes something.
REQUESTS: dict[str, Call] = {
    "LaunchRun": ("/runs", {"task": "toy", "rounds": 1}),
    "StopRun": ("/runs/first/stop", {}),
    "StartPromotion": ("/models/objects/promotions", {"version": 1}),
    "RollOutModel": ("/models/objects/rollout", {"version": 2, "percent": 50}),
    "RollBackModel": ("/models/objects/rollback", {"sequence": 2}),
    "SetSchedule": ("/schedules/toy", {"every": "2d", "monthly_dollars": 2}),
    "SetScheduleStages": ("/schedules/toy/stages", STAGES),
    "PauseSchedule": ("/schedules/toy/pause", {}),
    "ResumeSchedule": ("/schedules/toy/resume", {}),
    "InviteDevice": ("/devices", {"name": "gate"}),
    "SuspendDevice": (f"{PORCH}/suspend", {}),
    "ResumeDevice": (f"{PORCH}/resume", {}),
    "RevokeDevice": (f"{PORCH}/revoke", {"confirm": "porch"}),
    "RenameDevice": (f"{PORCH}/rename", {"name": "garden"}),
    "SuspendFleet": ("/fleets/pumps/suspend", {}),
    "ResumeFleet": ("/fleets/pumps/resume", {}),
    "RevokeFleet": ("/fleets/pumps/revoke", {"confirm": "pumps"}),
    "InviteSite": ("/sites", {"name": "south", "tasks": ["toy"], "account": None}),
    "SuspendSite": ("/sites/north/suspend", {}),
    "ResumeSite": ("/sites/north/resume", {}),
    "RevokeSite": ("/sites/north/revoke", {"confirm": "north"}),
}
ACTIONS = [name for name, route in ROUTES.items() if route.is_action]


class Operated(Console):
    """A deployment with a subject for each action, whose functions keep answers and record changes."""

    def named(self) -> dict[str, Any]:
        stores = self.stores
        access = SimpleNamespace(
            runs=stores.runs,
            models=stores.models,
            state_table=stores.state_table,
            executions=self.executions,
            devices=self.cloud.devices,
        )
        runs = Runs(stores.state_table, self.executions)
        return super().named() | {"LaunchRun": partial(launch_run, access), "StopRun": partial(stop_run, runs)}

    def post(self, path: str, body: object, key: str | None = KEY, claims: dict[str, str] = ADA) -> Answer:
        headers = {"content-type": "application/json"} | ({} if key is None else {"Idempotency-Key": key})
        return self.play(event_of("POST", path, headers, json.dumps(body).encode(), claims))

    def post_as_rival(self, path: str, body: object) -> Any:
        """Make a change as another operator, a moment later."""
        self.cloud.now += 1
        answer = self.post(path, body, None, BOB)
        assert answer.status == 200, answer.body
        return answer.json

    def copy_state(self, *, with_record: bool = True) -> object:
        """Return everything that an action can change."""
        skipped = {row_keys.DYNAMO_ACTIONS, *([] if with_record else [row_keys.DYNAMO_CHANGES])}
        rows = {name: rows for name, rows in self.cloud.table.rows.items() if name not in skipped}
        return copy.deepcopy((rows, self.executions.known))

    def intercept_write(self, partition: str, around: Callable[[Callable[[], None]], None]) -> None:
        """Let `around` make the next write to a partition. It gets the function that writes."""
        table = self.cloud.table
        put = table.put_item

        def intercepted(**asked: Any) -> None:
            if asked["Item"]["PK"]["S"] != partition:
                put(**asked)
                return
            del table.put_item
            around(partial(put, **asked))

        table.put_item = intercepted


@pytest.fixture
def console(monkeypatch: pytest.MonkeyPatch) -> Operated:
    made = Operated()
    made.cloud.roll_out(1)
    made.cloud.roll_out(2)
    made.add_device("porch", "0" * 32)
    made.add_site("north")
    join(made, made.post_as_rival("/devices", {"name": "pumps", "count": 2})["code"])
    made.post_as_rival("/schedules/toy", DAILY)
    made.post_as_rival("/runs", {"task": "toy", "rounds": 1, "run_id": "first"})
    monkeypatch.setenv(CHANGES_TABLE, "table")
    monkeypatch.setattr(route_entry, "client", lambda *_: made.cloud.table)
    monkeypatch.setattr(route_entry, "time", SimpleNamespace(time=lambda: made.cloud.now))
    return made


def fail(*_: object, **__: object) -> None:
    raise TransientError("away")


# --- once


def test_only_routes_that_a_repeat_cannot_harm_go_without_a_key() -> None:
    changing = {name for name, route in ROUTES.items() if route.is_recorded and not route.key.startswith("GET ")}
    of_clients = {"EnrolDevice", "RemoveSite"}
    assert changing - of_clients - {"ReviewFeedback", "CompareVersions", "WriteRunReport"} == {*ACTIONS} == {*REQUESTS}


@pytest.mark.parametrize("name", ACTIONS)
def test_a_repeat_after_a_lost_reply_gets_the_first_answer_and_changes_nothing(console: Operated, name: str) -> None:
    first = console.post(*REQUESTS[name])
    assert first.status == 200, first.body
    state = console.copy_state()
    console.cloud.now += 3600
    assert console.post(*REQUESTS[name]) == first
    assert console.copy_state() == state


@pytest.mark.parametrize("name", ACTIONS)
def test_a_function_that_dies_after_its_change_does_not_make_it_again(console: Operated, name: str) -> None:
    put = console.cloud.table.put_item

    def put_but_no_answer(**asked: Any) -> None:
        if asked["Item"]["PK"]["S"] == row_keys.DYNAMO_ACTIONS and json.loads(asked["Item"]["body"]["S"])["answer"]:
            fail()
        put(**asked)

    console.cloud.table.put_item = put_but_no_answer
    first = console.post(*REQUESTS[name])
    assert first.status == 200, first.body
    del console.cloud.table.put_item
    state = console.copy_state(with_record=False)
    early = console.post(*REQUESTS[name])
    assert (early.status, early.error, early.headers["Retry-After"]) == (503, "in_progress", "1")
    console.cloud.now += 60
    for arn in list(console.executions.known)[1:]:
        console.executions.end(arn, "SUCCEEDED")  # an ended execution's name is refused, even with the same input
        state = console.copy_state(with_record=False)
    late = console.post(*REQUESTS[name])
    if name in ("LaunchRun", "StartPromotion"):
        assert late == first
    else:
        assert (late.status, late.error) == (409, "outcome_unknown")
    assert console.copy_state(with_record=False) == state


def test_a_repeat_during_the_first_request_waits_for_its_answer(console: Operated) -> None:
    during = []

    def repeat(write: Callable[[], None]) -> None:
        during.append(console.post(*REQUESTS["InviteDevice"]))
        write()

    console.intercept_write(row_keys.DYNAMO_ENROLMENTS, repeat)
    first = console.post(*REQUESTS["InviteDevice"])
    assert [one.error for one in during] == ["in_progress"]
    assert join(console, first.json["code"])


def test_a_request_that_fails_before_it_writes_can_be_repeated_at_once(console: Operated) -> None:
    console.cloud.devices.device = fail
    assert console.post(*REQUESTS["SuspendDevice"]).error == "storage_unavailable"
    del console.cloud.devices.device
    assert console.post(*REQUESTS["SuspendDevice"]).json["state"] == "suspended"


def test_a_function_that_has_lost_its_claim_changes_nothing(console: Operated) -> None:
    read = console.cloud.devices.device

    def read_slowly(device: str) -> Any:
        del console.cloud.devices.device
        console.cloud.now += 60
        assert console.post(*REQUESTS["SuspendDevice"]).status == 200
        console.post_as_rival(*REQUESTS["ResumeDevice"])
        return read(device)

    console.cloud.devices.device = read_slowly
    assert console.post(*REQUESTS["SuspendDevice"]).error == "in_progress"
    assert read("0" * 32).suspended_at is None


def test_a_late_repeat_does_not_undo_the_change_of_another_operator(console: Operated) -> None:
    console.post(*REQUESTS["ResumeSchedule"])
    console.post_as_rival(*REQUESTS["PauseSchedule"])
    assert console.post(*REQUESTS["ResumeSchedule"]).status == 200
    assert console.cloud.devices.schedules.schedules("toy")[0].is_paused


def test_a_refusal_is_repeated_and_recorded_once(console: Operated) -> None:
    refused = console.post("/devices", {"name": "porch"})
    assert refused.error == "name_taken"
    console.post_as_rival(*REQUESTS["RenameDevice"])
    state = console.copy_state()
    assert console.post("/devices", {"name": "porch"}) == refused
    assert console.copy_state() == state


def test_a_key_belongs_to_one_request_of_one_caller_for_a_day(console: Operated) -> None:
    first = console.post(*REQUESTS["LaunchRun"]).json["run_id"]
    state = console.copy_state()
    for other in (("/runs", {"task": "toy", "rounds": 2}), REQUESTS["SuspendSite"]):
        answer = console.post(*other)
        assert (answer.status, answer.error) == (409, "key_reused")
    assert console.copy_state() == state
    of_bob = console.post(*REQUESTS["LaunchRun"], claims=BOB).json["run_id"]
    without_key = [console.post(*REQUESTS["LaunchRun"], key=None).json["run_id"] for _ in range(2)]
    console.cloud.now += limits.ACTION_KEY_HOURS * 3600
    next_day = console.post(*REQUESTS["LaunchRun"]).json["run_id"]
    assert len({first, of_bob, *without_key, next_day}) == 5 == len(console.executions.known) - 1


def test_a_key_covers_the_path_and_the_page(console: Operated) -> None:
    console.post(*REQUESTS["SuspendFleet"])
    for path in ("/fleets/fans/suspend", "/fleets/pumps/suspend?next=a"):
        assert console.post(path, {}).error == "key_reused"


@pytest.mark.parametrize("key", ["", "two words", "é", "k" * 256])
def test_a_malformed_key_is_refused(console: Operated, key: str) -> None:
    state = console.copy_state()
    assert console.post(*REQUESTS["SuspendDevice"], key=key).error == "parameter_invalid"
    assert console.copy_state() == state


@pytest.mark.parametrize("name", ["InviteDevice", "InviteSite"])
def test_neither_a_secret_nor_its_key_is_stored(console: Operated, name: str) -> None:
    assert console.post(*REQUESTS[name], key="build-7").error == "parameter_invalid"
    secret = console.post(*REQUESTS[name]).json["code"].partition("-")[0]
    stored = json.dumps(console.cloud.table.rows)
    assert secret not in stored
    assert KEY not in stored
    (item,) = console.cloud.table.rows[row_keys.DYNAMO_ACTIONS].values()
    assert int(item["expires_at"]["N"]) == console.cloud.now + limits.ACTION_KEY_HOURS * 3600


def test_each_answer_with_a_code_is_declared_as_secret() -> None:
    with_code = {name for name in ACTIONS if "code" in ROUTES[name].replies[200].body.model_fields}
    assert with_code == {name for name in ACTIONS if ROUTES[name].answers_secret}


# --- on what the operator saw

PAUSE = REQUESTS["PauseSchedule"]
SET_AT = "the present set_at"
PUMP = "the id of the fleet's device"
ROLLOUT = {"sequence": 2, "percent": 100, "state": "ROLLING", "plan": None}
SCHEDULE = {"set_at": SET_AT, "paused_at": None, "rollout": None}
DEVICE = {"name": "porch", "suspended_at": None, "revoked_at": None}
SITE = {"joined_at": "1970-01-01T00:00:00+00:00", "suspended_at": None, "left_at": None}
#: Route -> the partition of its subject, what its caller saw, another operator's change, and words of the refusal.
RACES: dict[str, tuple[str, dict[str, Any], Call, str]] = {
    "RollOutModel": (
        row_keys.DYNAMO_ROLLOUTS,
        ROLLOUT,
        REQUESTS["RollBackModel"],
        "the devices were rolled back from version 2 to version 1",
    ),
    "SetSchedule": (row_keys.DYNAMO_SCHEDULES, SCHEDULE, PAUSE, "it is now paused by an operator"),
    "SetScheduleStages": (
        row_keys.DYNAMO_SCHEDULES,
        SCHEDULE,
        ("/schedules/toy/stages", {"stages": {"percents": [7, 100], "wait_seconds": 60}}),
        "rolls out in stages of 7, 100 %",
    ),
    "PauseSchedule": (row_keys.DYNAMO_SCHEDULES, SCHEDULE, REQUESTS["SetSchedule"], "and $2 a month"),
    "SuspendDevice": (row_keys.DYNAMO_DEVICES, DEVICE, REQUESTS["RenameDevice"], "it is called garden"),
    "RenameDevice": (row_keys.DYNAMO_DEVICES, DEVICE, (f"{PORCH}/rename", {"name": "yard"}), "it is called yard"),
    "RevokeDevice": (row_keys.DYNAMO_DEVICES, DEVICE, REQUESTS["SuspendDevice"], "was suspended on"),
    "SuspendSite": (row_keys.DYNAMO_SITES, SITE, REQUESTS["RevokeSite"], "its key was revoked on"),
}
#: The same for a change that was made earlier. These routes need it, because they write nothing in this state, or not
#: to the subject's row, or have another refusal for their rival in `RACES`.
STALE = {
    "ResumeSchedule": RACES["SetSchedule"],
    "ResumeDevice": RACES["RevokeDevice"],
    **dict.fromkeys(("SuspendSite", "ResumeSite", "RevokeSite"), ("", SITE, REQUESTS["SuspendSite"], "was suspended")),
    **dict.fromkeys(
        ("SuspendFleet", "ResumeFleet", "RevokeFleet"),
        ("", {"device": PUMP, "suspended_at": None}, REQUESTS["SuspendFleet"], "which was suspended on"),
    ),
    "StopRun": ("", {"status": "RUNNING"}, REQUESTS["StopRun"], "it was stopped"),
}


def add_seen(console: Operated, name: str, seen: dict[str, Any]) -> Call:
    path, body = REQUESTS[name]
    set_at = console.cloud.devices.schedules.schedules("toy")[0].set_at
    pump = next(row.device for row in console.cloud.devices.devices() if row.fleet == "pumps")
    present = {SET_AT: set_at, PUMP: pump}
    return path, body | {"seen": {field: present.get(value, value) for field, value in seen.items()}}


def test_each_action_on_one_subject_is_guarded() -> None:
    # A rollback has its `sequence`. The next two have their own tests below. The rest have no earlier state.
    others = {"RollBackModel", "LaunchRun", "StartPromotion", "InviteDevice", "InviteSite"}
    assert {*RACES, *STALE} == {name for name in ACTIONS if name not in others}


@pytest.mark.parametrize("name", RACES | STALE)
def test_a_change_of_what_was_seen_is_made(console: Operated, name: str) -> None:
    answer = console.post(*add_seen(console, name, (RACES | STALE)[name][1]))
    assert answer.status == 200, answer.body


@pytest.mark.parametrize("name", RACES | STALE)
def test_a_change_from_a_stale_page_is_refused_with_the_present_state(console: Operated, name: str) -> None:
    _, seen, rival, words = (RACES | STALE)[name]
    call = add_seen(console, name, seen)
    console.post_as_rival(*rival)
    state = console.copy_state(with_record=False)
    answer = console.post(*call)
    assert (answer.status, answer.error) == (409, "changed_meanwhile")
    assert words in answer.json["error"]["message"]
    assert console.copy_state(with_record=False) == state


@pytest.mark.parametrize("name", RACES)
def test_of_two_operators_at_the_same_moment_the_second_is_refused(console: Operated, name: str) -> None:
    partition, seen, rival, words = RACES[name]
    rows = console.cloud.table.rows
    of_rival = []

    def overtake(write: Callable[[], None]) -> None:
        console.post_as_rival(*rival)
        of_rival.append(copy.deepcopy(rows[partition]))
        write()

    call = add_seen(console, name, seen)
    console.intercept_write(partition, overtake)
    answer = console.post(*call)
    assert (answer.status, answer.error) == (409, "changed_meanwhile")
    assert words in answer.json["error"]["message"]
    assert [rows[partition]] == of_rival
    # What is stored apart from the subject's row is the other operator's, too.
    (schedule,) = console.cloud.devices.schedules.schedules("toy")
    assert schedule.rollout is None or is_rollout_allowed(console.stores.models, "toy", schedule.rollout)
    assert console.cloud.devices.device("key-north").suspended_at == console.sites.site("north").suspended_at
    if name == "RenameDevice":
        console.post_as_rival(f"/devices/{console.add_device('shed', '1' * 32).device}/rename", {"name": "garden"})


@pytest.mark.parametrize("name", [*RACES, "RollBackModel"])
def test_a_write_that_boto3_repeats_counts_once_and_as_a_success(console: Operated, name: str) -> None:
    def write_twice(write: Callable[[], None]) -> None:
        write()
        with pytest.raises(ClientError) as refused:
            write()
        raise refused.value

    call = add_seen(console, name, RACES[name][1]) if name in RACES else REQUESTS[name]
    console.intercept_write(RACES.get(name, RACES["RollOutModel"])[0], write_twice)
    answer = console.post(*call)
    assert answer.status == 200, answer.body
    assert console.cloud.devices.rollout("objects").number == (3 if name == "RollBackModel" else 2)


def test_the_write_of_a_key_that_boto3_repeats_is_its_own(console: Operated) -> None:
    def write_twice(write: Callable[[], None]) -> None:
        write()
        write()

    console.intercept_write(row_keys.DYNAMO_ACTIONS, write_twice)
    assert console.post(*REQUESTS["SuspendDevice"]).status == 200


def test_a_first_schedule_does_not_replace_one_that_was_set_meanwhile(console: Operated) -> None:
    assert console.post("/schedules/toy", DAILY | {"seen": {"set_at": None}}).error == "changed_meanwhile"


def test_a_roll_out_does_not_replace_another_share_of_the_same_version(console: Operated) -> None:
    console.post_as_rival("/models/objects/rollout", {"version": 2, "percent": 30})
    answer = console.post(*add_seen(console, "RollOutModel", ROLLOUT))
    assert "version 2 is now rolled out to 30 % of the devices" in answer.json["error"]["message"]


def test_a_promotion_replaces_only_the_version_that_was_seen(console: Operated) -> None:
    console.promotions.point(console.catalogue.manifest("objects", 2), console.stores.models, None)
    answer = console.post(*add_seen(console, "StartPromotion", {"version": None}))
    assert (answer.status, answer.error) == (409, "changed_meanwhile")
    assert "version 2 is live now" in answer.json["error"]["message"]
    assert len(console.executions.known) == 1
    assert console.post(*add_seen(console, "StartPromotion", {"version": 2}), key="second").status == 200


@pytest.mark.parametrize("has_row", [False, True])
def test_a_run_is_not_resumed_after_another_operator_has_resumed_and_stopped_it(
    console: Operated, has_row: bool
) -> None:
    executions = console.executions
    table = console.stores.state_table

    def stop(at: str) -> None:
        console.post_as_rival(*REQUESTS["StopRun"])
        arn = list(executions.known)[-1]
        executions.known[arn] = replace(executions.known[arn], stopped_at=at)
        if has_row:
            table.change_run("first", lambda row: row.model_copy(update={"execution_arn": arn}))

    if has_row:
        table.create_run(Runs(table, executions).state("first").row)
    stop("2027-01-01T10:00:00+00:00")
    resume = {"run_id": "first", "seen": {"status": "ABORTED", "stopped_at": "2027-01-01T10:00:00+00:00"}}
    assert console.post_as_rival("/runs", resume)["how"] == "started"
    assert "it is running" in console.post("/runs", resume, key="earlier").json["error"]["message"]
    stop("2027-01-01T11:00:00+00:00")
    assert "it was stopped (2027-01-01 at 11:00 UTC)" in console.post("/runs", resume).json["error"]["message"]
    assert len(executions.known) == 2


# --- a schedule keeps what was not named


def test_setting_a_schedule_keeps_the_pause_of_an_operator(console: Operated) -> None:
    paused = console.post_as_rival(*PAUSE)["schedule"]
    changed = console.post(*REQUESTS["SetSchedule"]).json["entry"]["schedule"]
    assert (changed["is_paused"], changed["is_paused_by_operator"]) == (True, True)
    assert (changed["paused_at"], changed["monthly_dollars"]) == (paused["paused_at"], 2)


@pytest.mark.parametrize(
    ("every", "expected"),
    [("7d", "01-16T03:00"), ("2d", "01-17T03:00"), ("1d", "01-16T03:00"), ("12h", "01-15T15:00")],
)
def test_another_interval_keeps_the_time_of_day(console: Operated, every: str, expected: str) -> None:
    # It is 08:00 on 15 January.
    console.post_as_rival("/schedules/toy", {"every": "7d", "at": "03:00", "monthly_dollars": 1})
    changed = console.post("/schedules/toy", {"every": every, "monthly_dollars": 1}).json["entry"]["schedule"]
    assert changed["next_at"] == f"2027-{expected}:00.000+00:00"
