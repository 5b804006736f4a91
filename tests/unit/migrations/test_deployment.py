"""A deployment's migration ends with the same rows, however it is interrupted, repeated or rolled back."""

import copy
import json
from collections import Counter
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from itertools import count
from uuid import uuid4

import pytest

from edgetrain import __version__, keys, limits
from edgetrain.contracts import Contract, EnrolmentRow
from edgetrain.contracts.migration import MigrationRow
from edgetrain.contracts.yardsticks import Yardstick
from edgetrain.deployment.handlers import attempts as resource_attempts
from edgetrain.deployment.handlers import migration_gate, state_entry
from edgetrain.deployment.handlers.attempts import Attempts
from edgetrain.deployment.handlers.migration_entry import MigrationResource
from edgetrain.deployment.handlers.migration_gate import explain_refusal
from edgetrain.deployment.handlers.tick_entry import serve_tick
from edgetrain.errors import CodeRefused, TransientError
from edgetrain.federated.fleet.selection import PLACES
from edgetrain.migrations.deployment import running, stored_rows
from edgetrain.migrations.deployment.catalogue import ACCESS, FORMAT, STEPS
from edgetrain.server.api.http import Response
from edgetrain.server.state.attempts import AttemptStore
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.monitoring import MonitoringStore
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.server.state.run_index import read_places
from edgetrain.server.state.schedules import ScheduleStore
from edgetrain.storage.base import read_record
from edgetrain.storage.rows import TableRows, row_key
from tests.helpers.api.serving import serve_route
from tests.helpers.fakes.api import FakeContext
from tests.helpers.fakes.devices import MemoryTable
from tests.helpers.fakes.migration import make_stores, migrate
from tests.helpers.fakes.stores import MemoryStore
from tests.helpers.project import ROOT

EVENT = json.loads((ROOT / "tests" / "events" / "resources" / "migrate.json").read_text())
NOW = 1_800_000_000
TODAY = "2027-01-15T08:00:00+00:00"
#: A roll-out as release 0.4 has stored it.
ROLLOUT = json.loads(
    r'{"order":{"body":"{\"kind\":\"rollout\",\"task\":\"toy\",\"sequence\":7,\"version\":1,\"previous\":null,'
    r'\"ordered_at\":\"2027-01-09T01:44:30+00:00\"}","signature":"MEUC"},"percent":100,"state":"ROLLING","chosen":1,'
    r'"halts_at":1,"changed_at":"2027-01-09T01:44:30+00:00"}'
)
#: An attempt and a schedule as release 0.6 has stored them.
ATTEMPT = json.loads(
    '{"id":"a","task":"toy","schedule":"retrain","architecture":"federated","due_at":"2027-01-02T03:00:00.000+00:00",'
    '"phase":"ended","input":{},"live_version":1,"version":2,"data_state":null,"place":"cloud","evaluations":[],'
    '"rollout":null,"dollars":0.125,"round_dollars":0.01,"epsilon":0.5,"outcome":"worse","why":"","ended_at":null}'
)
SCHEDULE = json.loads(
    '{"task":"toy","purpose":"retrain","architecture":"federated","input":{"task":"toy"},"every_seconds":86400,'
    '"next_at":"2027-03-03T03:00:00.000+00:00","monthly_dollars":5.0,"total_epsilon":null,"rollout":null,'
    '"set_at":"2026-01-01T03:00:00.000+00:00","asked_at":null,"is_removed":false,"is_paused":false,"problem":null,'
    '"current":null}'
)
#: The row of the setting `retrain` of release 0.8.
SETTING = SCHEDULE | {
    "task": "detection",
    "architecture": "central",
    "input": {"task": "detection", "min_feedback": 20},
    "every_seconds": None,
    "next_at": None,
    "monthly_dollars": None,
    "yardsticks": {},
}
YARDSTICK = Yardstick(metrics={"accuracy": 0.99}, test_examples=100)
KEY = "-----BEGIN PUBLIC KEY-----\nAAAA\n-----END PUBLIC KEY-----\n"
WRITES = ("PutItem", "BatchWriteItem", "DeleteItem")


class Killed(BaseException):
    """The process ends."""


@dataclass
class Table(MemoryTable):
    """Counts its requests, checks them against the function's grants, and calls `before_write` before each write."""

    requests: Counter = field(default_factory=Counter)
    before_write: object = lambda: None

    def _call(self, action, method, asked):
        self.requests[action] += 1
        assert all(is_granted(action, partition) for partition in list_partitions(asked)), (action, asked)
        if action in WRITES:
            self.before_write()
        return getattr(MemoryTable(self.rows), method)(**asked)

    def get_item(self, **asked):
        return self._call("GetItem", "get_item", asked)

    def put_item(self, **asked):
        return self._call("PutItem", "put_item", asked)

    def delete_item(self, **asked):
        return self._call("DeleteItem", "delete_item", asked)

    def query(self, **asked):
        return self._call("Query", "query", asked)

    def batch_get_item(self, **asked):
        return self._call("BatchGetItem", "batch_get_item", asked)

    def batch_write_item(self, **asked):
        return self._call("BatchWriteItem", "batch_write_item", asked)

    def store(self, partition, sort, body, **attributes):
        item = {**row_key(partition, sort), "body": {"S": json.dumps(body, separators=(",", ":"))}, **attributes}
        self.rows.setdefault(partition, {})[sort] = item

    def read(self, partition, sort):
        return json.loads(self.rows[partition][sort]["body"]["S"])

    def list_data(self):
        return {partition: rows for partition, rows in self.rows.items() if rows and partition != "MIGRATION"}


def list_partitions(asked):
    match asked:
        case {"Key": key} | {"Item": key}:
            return {key["PK"]["S"]}
        case {"RequestItems": {"table": {"Keys": wanted}}}:
            return {key["PK"]["S"] for key in wanted}
        case {"RequestItems": {"table": writes}}:
            return {write["PutRequest"]["Item"]["PK"]["S"] for write in writes}
    return {asked["ExpressionAttributeValues"][":pk"]["S"]}


def is_granted(action, partition):
    patterns = (pattern for rows in ACCESS.state_table if action in rows.actions for pattern in rows.partitions)
    return any(fnmatchcase(partition, pattern) for pattern in patterns)


def store_devices(table, size):
    """Store devices of a fleet that report, and have taken part in private rounds, without any index."""
    table.store("PRIVACY", "toy", {"task": "toy"})
    for number in range(size):
        device = f"{number * 7919 % 100_003:08x}"
        row = {"device": device, "name": f"pump-{device}", "public_key": "key", "enrolled_at": TODAY}
        table.store("DEVICES", device, row)
        report = {"task": "toy", "version": 1, "software": "1", "pictures": 0, "errors": 0, "queued": 0, "dropped": 0}
        table.store("DEVICE-REPORTS", f"{device}#toy", {"device": device, "reported_at": TODAY, "report": report})
        check_in = {"client": device, "kind": "device", "availability": {"examples": 9}, "seen_at": NOW}
        table.store(
            "CHECK-INS#toy", device, check_in | {"private_rounds": {"run": {"count": number % 4 + 1, "last": 9}}}
        )


def store_code(table, digest, created_at):
    code = {"name": "porch", "expires_at": created_at + limits.ENROLMENT_SECONDS, "audience": "a", "publisher_key": KEY}
    table.store("ENROLMENTS", digest, code)


def make_table():
    table = Table()
    store_devices(table, 5)
    for number in range(2):
        row = {"run_id": f"run{number}", "task": "toy", "status": "SUCCEEDED", "execution_arn": "arn", "rounds": 3}
        table.store("RUNS", row["run_id"], row | {"created_at": f"2027-01-0{9 - number}T00:00:00.000+00:00"})
    table.store("ROLLOUTS", "toy", ROLLOUT)
    table.store("SCHEDULES", "toy#retrain", SCHEDULE | {"yardsticks": {"1": YARDSTICK.model_dump()}})
    table.store("ATTEMPTS#toy", f"{ATTEMPT['due_at']}#a", ATTEMPT | {"yardstick": YARDSTICK.model_dump()})
    table.store("OPEN#toy", "#FLEET", {"clients": 5})
    store_code(table, "first", NOW - 20)
    store_code(table, "a-second", NOW - 10)
    return table


@pytest.fixture(autouse=True)
def small_pages(monkeypatch):
    monkeypatch.setattr(stored_rows, "PAGE_ROWS", 2)


@pytest.fixture
def table():
    return make_table()


def test_todays_code_reads_all_of_it(table):
    models = MemoryStore()
    assert migrate(table, models) == ()
    plain = MemoryTable(table.rows)
    rows = TableRows(plain, "table")
    devices = DeviceStore(rows)
    assert [row.device for row in devices.names.named("pump-00001eef")] == ["00001eef"]
    assert (
        len(devices.names.page_of_fleet("pump", limit=9)[0]) == len([*devices.task_devices.read_reporters("toy")]) == 5
    )
    assert TicketStore(plain, "table").private_rounds.read("toy") == [{"run": 4}]
    assert TicketStore(plain, "table").openings("toy") == ()
    assert {run: place.number for run, place in read_places(rows, ["run0", "run1"]).items()} == {"run0": 2, "run1": 1}
    assert devices.rollout("toy").number == 7
    assert [schedule.task for schedule in devices.schedules.schedules()] == ["toy"]
    assert read_record(models, keys.model_file("toy", 1, keys.YARDSTICK_FILE), Yardstick) == YARDSTICK
    assert [attempt.dollars for attempt in devices.schedules.attempts("toy")] == [0.125]
    with pytest.raises(CodeRefused, match="cancelled"):
        devices.codes.use("first", "device", NOW, lambda _: None)
    assert isinstance(devices.codes.use("a-second", "device", NOW, lambda _: None), EnrolmentRow)
    assert json.loads(table.rows["ROLLOUTS"]["toy"]["body_before"]["S"]) == ROLLOUT


def test_the_setting_retrain_becomes_a_paused_schedule_that_raises_an_alarm(table):
    current = ATTEMPT | {"task": "detection", "schedule": "deployed", "phase": "training", "outcome": None}
    table.store("SCHEDULES", "detection#deployed", SETTING | {"current": current})
    assert migrate(table) == ()
    rows = TableRows(MemoryTable(table.rows), "table")
    (schedule,) = ScheduleStore(rows).schedules("detection")
    assert [*table.rows["SCHEDULES"]] == ["toy#retrain", "detection#retrain"]
    assert (schedule.input, schedule.current.id, schedule.is_paused) == (SETTING["input"], "a", True)
    (attention,) = MonitoringStore(rows).list_attention()
    assert attention.is_alarming
    assert "paused, because it replaces the setting retrain" in attention.summary


def test_a_schedule_next_to_the_setting_retrain_stays_as_it_is(table):
    own = SCHEDULE | {"task": "detection"}
    table.store("SCHEDULES", "detection#deployed", SETTING)
    table.store("SCHEDULES", "detection#retrain", own)
    assert migrate(table) == ("The setting retrain is gone, so only its own schedule retrains task detection.",)
    assert own.items() <= table.read("SCHEDULES", "detection#retrain").items()
    assert "detection#deployed" not in table.rows["SCHEDULES"]


@pytest.mark.parametrize("disturbance", ["kill", "second process"])
def test_it_ends_with_the_same_rows_if_it_is_disturbed_at_any_write(table, disturbance):
    migrate(table)
    writes = sum(table.requests[action] for action in WRITES)
    for number in range(writes - 1):
        other = make_table()
        stores = make_stores(other)
        running.begin(stores.rows, "api", STEPS, "request", is_afresh=True)
        calls = count()

        def disturb(other=other, stores=stores, calls=calls, number=number):
            if next(calls) == number:
                other.before_write = lambda: None
                if disturbance == "kill":
                    raise Killed
                assert running.advance(stores, "api", STEPS, "request")

        other.before_write = disturb
        if disturbance == "kill":
            with pytest.raises(Killed):
                running.advance(stores, "api", STEPS, "request")
            assert "being migrated" in explain_refusal(stores.rows, "api")
        assert running.advance(stores, "api", STEPS, "request")
        assert (other.list_data(), explain_refusal(stores.rows, "api")) == (table.list_data(), None), number


def test_a_large_fleet_is_written_in_batches_and_only_once(monkeypatch):
    monkeypatch.setattr(stored_rows, "PAGE_ROWS", 1000)
    table = Table()
    store_devices(table, 2000)
    migrate(table, part="rounds")
    assert table.requests["BatchWriteItem"] == 3 * 2000 / 25
    assert table.requests["PutItem"] < 30
    table.requests.clear()
    migrate(table, part="api")
    assert (table.requests["BatchWriteItem"], table.requests["BatchGetItem"]) == (0, 3 * 2000 / 100)


@pytest.mark.parametrize(
    ("percent", "index", "percents"),
    [(10, 0, [10, 30, 100]), (20, 0, [20, 30, 100]), (40, 0, [40, 100]), (100, 1, [10, 100])],
)
def test_a_widened_stage_keeps_its_devices(table, percent, index, percents):
    stages = {"plan": {"percents": [10, 30, 100], "wait_seconds": 60}, "index": index, "began_at": TODAY}
    table.store("ROLLOUTS", "toy", ROLLOUT | {"percent": percent, "stages": stages})
    migrate(table)
    rollout = table.read("ROLLOUTS", "toy")
    assert (rollout["stages"]["plan"]["percents"], rollout["stages"]["index"]) == (percents, index)
    assert rollout.get("selection", {"below": PLACES})["below"] == PLACES * percent // 100


@pytest.mark.parametrize(
    ("stored", "epsilon"),
    [
        ({"schedules": {}, "unread_after": ""}, 0.5),
        ({"schedules": {"retrain": {"epsilon": 0.25}}, "unread_after": None}, 0.5),
        (
            {
                "schedules": {"retrain": {"epsilon": 3, "dollars_by_month": {"2027-01": 1}, "newest": ["2028"]}},
                "unread_after": None,
            },
            3,
        ),
    ],
    ids=["half-built", "behind", "complete"],
)
def test_no_charge_of_a_schedule_is_lost(table, stored, epsilon):
    table.store("ATTEMPT-TOTALS", "toy", stored)
    migrate(table)
    assert AttemptStore(TableRows(table, "table")).read_totals("toy").get("retrain").epsilon == epsilon
    assert table.read("ATTEMPT-TOTALS", "toy")["unread_after"] is None


def test_an_evaluation_loses_its_input_and_a_judgement_names_its_device_and_keeps_its_expiry(table):
    evaluation = SCHEDULE | {"purpose": "evaluate", "input": {"task": "toy", "accept_interface_change": True}}
    table.store("SCHEDULES", "toy#evaluate", evaluation)
    table.store("DRIFT#toy#3", "now", {"summary": "Device porch is steady."}, expires_at={"N": "5"})
    models = MemoryStore()
    models.put(keys.model_file("toy", 3, keys.MODEL_FILE), b"model")
    migrate(table, models)
    assert table.read("SCHEDULES", "toy#evaluate")["input"] == {"task": "toy"}
    assert table.read("DRIFT#toy#3", "now")["only_device"] == "porch"
    assert table.rows["DRIFT#toy#3"]["now"]["expires_at"] == {"N": "5"}


class Formation:
    """Sends CloudFormation's events to the resource, and the events that it sends itself."""

    def __init__(self, table):
        self.stores = make_stores(table)
        self.waits = []
        self.invocations = 0

    def send(self, kind, wanted=FORMAT, before=None):
        properties = EVENT["ResourceProperties"] | {"format": str(wanted)}
        event = EVENT | {"RequestType": kind, "ResourceProperties": properties, "RequestId": uuid4().hex}
        if before is not None:
            event["OldResourceProperties"] = properties | {"format": str(before)}
        events, responses = [event], []
        resource = MigrationResource(
            self.stores, events.append, lambda _, body: responses.append(body), self.waits.append
        )
        for one in events:
            self.invocations += 1
            resource.answer(one, Attempts(600))
        (response,) = responses
        return response.get("Reason", response["Status"])

    @property
    def refusal(self):
        return explain_refusal(self.stores.rows, "api")


def test_a_new_deployment_does_not_wait_and_an_old_one_waits_for_its_last_requests(table):
    new, old = Formation(Table()), Formation(table)
    assert [(one.send("Create"), one.refusal, one.waits) for one in (new, old)] == [
        ("SUCCESS", None, []),
        ("SUCCESS", None, [60]),
    ]


def test_the_function_calls_itself_when_its_time_is_over(table):
    formation = Formation(table)
    calls = count(1)

    def run_out():
        if next(calls) % 12 == 0:
            raise resource_attempts._OutOfTime

    table.before_write = run_out
    assert (formation.send("Create"), formation.refusal, formation.waits) == ("SUCCESS", None, [60])
    assert formation.invocations > 2


def test_what_the_functions_write_after_a_rollback_is_migrated_by_the_next_deployment(table):
    formation = Formation(table)
    formation.send("Create")
    assert formation.send("Delete") == "SUCCESS"
    store_devices(table, 6)
    assert "being migrated" in formation.refusal
    assert (formation.send("Create"), len(table.rows["DEVICE-NAMES"])) == ("SUCCESS", 6)


def test_a_step_that_fails_fails_the_deployment(table):
    table.store("DEVICES", "damaged", {"device": "damaged"})
    formation = Formation(table)
    assert formation.send("Create").startswith("The stored data cannot be migrated: step 2 (Index the devices by name")
    assert "being migrated" in formation.refusal


@pytest.mark.parametrize("part", ["api", "rounds"])
def test_newer_data_are_refused_by_name_and_stay_as_they_are(table, part):
    newer = MigrationRow(step=FORMAT + 1, is_finished=True, release="9.1.0").model_dump() | {"later_field": 1}
    table.store("MIGRATION", part, newer)
    before = copy.deepcopy(table.rows)
    formation = Formation(table)
    for refusal in (
        formation.send("Create"),
        formation.send("Update", before=FORMAT + 1),
        explain_refusal(formation.stores.rows, part),
    ):
        assert f"Edgetrain 9.1.0 has written this deployment, and {__version__} cannot read" in refusal
    assert table.rows == before


def test_the_rollback_of_a_later_releases_failed_migration_succeeds(table):
    unfinished = MigrationRow(step=FORMAT, position="half", release="9.1.0", upgraded_from=__version__)
    table.store("MIGRATION", "api", unfinished.model_dump())
    formation = Formation(table)
    assert (formation.send("Update", before=FORMAT + 1), formation.refusal) == ("SUCCESS", None)
    assert "deploy all stacks together" in formation.send("Update", FORMAT + 1, before=FORMAT)


def test_a_state_waits_for_the_migration_and_then_asks_for_a_retry(table, monkeypatch):
    monkeypatch.setenv("MIGRATION", "table/rounds")
    monkeypatch.setattr(migration_gate, "client", lambda *_: table)
    state = state_entry.serve_state(Contract, lambda _: {"is_done": True})
    with monkeypatch.context() as patch:
        patch.setattr(state_entry, "MIGRATION_WAIT_SECONDS", -1)
        with pytest.raises(TransientError, match="being migrated"):
            state({}, FakeContext())
    monkeypatch.setattr(state_entry.time, "sleep", lambda _: migrate(table, part="rounds"))
    assert state({}, FakeContext()) == {"is_done": True}


def test_routes_and_ticks_wait_for_their_own_stack_and_then_ask_no_more(table, monkeypatch):
    monkeypatch.setenv("MIGRATION", "table/api")
    monkeypatch.setattr(migration_gate, "client", lambda *_: table)
    ticks = []
    route = serve_route(lambda _: Response(204, None, {}))
    tick = serve_tick(lambda *_: ticks.append("done"))
    migrate(table, part="rounds")
    refused = route({}, FakeContext())
    tick({}, FakeContext())
    assert (refused["statusCode"], refused["headers"]["Retry-After"], ticks) == (503, "10", [])
    assert "being migrated" in refused["body"]
    assert route({"routeKey": "GET /openapi.json"}, FakeContext())["statusCode"] == 204, "it reads no stored data"
    migrate(table, part="api")
    table.requests.clear()
    assert [(route({}, FakeContext())["statusCode"], tick({}, FakeContext())) for _ in range(3)] == [(204, {})] * 3
    assert (table.requests, len(ticks)) == ({"GetItem": 2}, 3)
