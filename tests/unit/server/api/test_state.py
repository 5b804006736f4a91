"""`GET /state`: what it reads, for whom, at what cost, and what it says if a source fails."""

import json
from dataclasses import replace
from types import SimpleNamespace

import pytest

from edgetrain import keys, limits
from edgetrain.aws import row_keys
from edgetrain.contracts import RunRow, TrainingRecord, VersionPromotion
from edgetrain.errors import TransientError
from edgetrain.server.api.task_state.work import RECENT_RUNS
from edgetrain.server.state.fleet.task_devices import WITNESSES
from edgetrain.server.state.run_index import StoredRunIndex
from edgetrain.server.state.state_table import DynamoStateTable
from edgetrain.storage.base import read_record
from edgetrain.storage.executions import Execution
from tests.helpers.api.console import OPERATOR, Console
from tests.helpers.fakes.fleets import Fleet
from tests.helpers.fakes.schedules import store_schedule
from tests.helpers.reports.trainings import ID, begun
from tests.helpers.rounds.federation import put_program

PERSON = {"scope": "edgetrain/detect"}
ADMIN = {**PERSON, "cognito:groups": "[admins]"}


class World(Console):
    """The task `objects` has a training program, and its runs and their index are in the table of its devices."""

    def __init__(self):
        super().__init__()
        self.cloud = Fleet()
        state_table = DynamoStateTable(self.cloud.table, "table")
        self.stores = replace(self.stores, models=self.cloud.versions)
        put_program(self.stores)
        self.stores = replace(self.stores, state_table=state_table)
        pointer = self.stores.models.get(keys.program_pointer("toy"))
        self.stores.models.put(keys.program_pointer("objects"), pointer)
        assert isinstance(state_table.run_index, StoredRunIndex)

    def sources(self):
        return replace(super().sources(), first_versions={})

    def state(self, claims=OPERATOR, query=""):
        answer = self.ask("GET", f"/state?task=objects{query}", claims=claims)
        assert answer.status == 200, answer.body
        (state,) = answer.json["tasks"]
        return SimpleNamespace(**state)

    def add_run(self, name, status="SUCCEEDED", **fields):
        arn = self.executions.start(name, json.dumps({"task": "objects"}))
        self.executions.known[arn] = replace(self.executions.known[arn], status=status)
        self.cloud.now += 1
        created = self.cloud.clock().isoformat()
        row = RunRow(
            run_id=name, task="objects", status=status, execution_arn=arn, created_at=created, rounds=2, **fields
        )
        self.cloud.rows.put(row_keys.DYNAMO_RUNS, name, row)
        self.stores.state_table.run_index.add(row)

    def add_devices(self, names, **fields):
        return [self.cloud.ask_for_work(self.cloud.report(self.cloud.enrol(name, **fields))) for name in names]

    def publish(self, version, accuracy=0.5, **lineage):
        manifest = self.cloud.publish(version, lineage=lineage).model_copy(update={"metrics": {"ap50": accuracy}})
        self.stores.models.put(
            keys.model_file("objects", version, keys.MANIFEST_FILE), manifest.model_dump_json().encode()
        )
        return manifest


@pytest.fixture
def world():
    return World()


def test_after_a_rollback_the_previous_version_is_offered_with_its_own_result(world):
    world.add_devices("abc")
    world.cloud.rollouts.roll_out(world.publish(1, 0.5), 100)
    second = world.publish(2, 0.6)
    never = world.state()
    assert (never.offered["version"], never.offered["result"]["value"], never.newest["version"]) == (1, 0.5, 2)
    world.cloud.rollouts.roll_out(second, 100)
    assert world.state().offered["version"] == 2
    assert world.ask("POST", "/models/objects/rollback", {"sequence": 2}).status == 200
    state = world.state()
    assert (state.condition, state.offered, state.live) == ("rolled_out", never.offered, None)
    assert state.rejected == {"version": 2, "how": "rolled_back"}
    assert state.devices["versions"] == [{"version": 1, "devices": 3}]


def test_a_suspended_fleet_is_still_there(world):
    world.add_devices("abc", suspended_at="2027-01-01T00:00:00+00:00")
    state = world.state()
    assert (state.devices["total"], state.devices["suspended"], state.devices["is_exact"]) == (3, 3, True)
    assert (state.condition, state.next_step["code"]) == ("suspended", "restore_devices")
    assert world.state(ADMIN).condition == "suspended"


def test_the_suspension_of_a_large_fleet_shows_before_its_next_summary(world):
    cloud = world.cloud
    world.add_devices(f"pump-{number}" for number in range(150))
    assert cloud.record.renew_summary("objects", cloud.now) == 150
    cloud.now += 100
    assert (world.state().devices["suspended"], cloud.record.renew_summary("objects", cloud.now)) == (0, 0)
    for row in list(cloud.devices.devices()):
        cloud.devices.suspend(row.device, cloud.clock().isoformat())
    assert world.state().condition == "suspended"
    assert cloud.record.renew_summary("objects", cloud.now) == 150
    assert world.state().devices["suspended"] == 150


def test_an_absent_silent_or_unhealthy_device_needs_a_person(world):
    cloud = world.cloud
    cloud.report(cloud.enrol("silent"))
    cloud.now += limits.DEVICE_SILENT_SECONDS + 1
    cloud.report(cloud.enrol("well"))
    broken = cloud.report(cloud.enrol("broken"), problems=("disk_full",))
    cloud.ask_for_work(cloud.report(cloud.enrol("away")), is_absent=True)
    cloud.ask_for_work(cloud.enrol("trainer"))
    state = world.state()
    assert [need["code"] for need in state.needs] == ["device_absent", "device_unhealthy", "device_silent"]
    assert state.needs[1]["subject"] == {"kind": "device", "name": "Device nbroken", "id": broken, "version": None}
    assert "its disk is full" in state.needs[1]["sentence"]
    counted = [(one["version"], one["health"], one["devices"]) for one in state.devices["health"]]
    assert counted == [*((1, one, 1) for one in ("absent", "healthy", "silent", "unhealthy")), (None, "only_trains", 1)]


def test_a_large_fleet_is_not_sampled_and_its_troubles_are_counted(world):
    world.add_devices(range(3 * limits.SMALL_FLEET_DEVICES))
    for name in "ab":
        world.cloud.report(world.cloud.enrol(name), problems=("disk_full",))
    world.cloud.record.renew_summary("objects", world.cloud.now)
    world.cloud.table.reads.clear()
    state = world.state()
    assert world.cloud.table.reads.count(row_keys.DYNAMO_DEVICES) == WITNESSES
    assert (state.devices["total"], state.devices["health"]) == (3 * limits.SMALL_FLEET_DEVICES + 2, [])
    assert [need["sentence"] for need in state.needs] == ["2 devices are unhealthy, such as na, nb."]


def test_a_long_run_is_found_behind_a_page_of_newer_ones_and_the_reads_do_not_grow(world):
    def count_reads(numbers):
        for number in numbers:
            world.add_run(f"run-{number}")
            world.publish(number)
        world.cloud.table.reads.clear()
        world.cloud.versions.read.clear()
        state = world.state()
        assert [(work["id"], work["name"]) for work in state.running] == [("long", "Run 1")]
        assert state.latest_run["run_id"] == f"run-{numbers[-1]}"
        assert world.ask("GET", "/state").json["tasks"][0] == vars(state)
        return len(world.cloud.table.reads), len(world.cloud.versions.read)

    world.add_run("long", "RUNNING")
    world.state()  # the first request also finds out that the index of runs is complete
    assert count_reads(range(1, 2 * RECENT_RUNS)) == count_reads(range(2 * RECENT_RUNS, 8 * RECENT_RUNS))


def test_a_stopped_run_is_not_running_and_a_starting_one_is(world):
    world.add_run("stopped", "RUNNING")
    world.executions.stop(world.executions.named("stopped").arn, "by an operator")
    world.executions.start("refused", '{"rounds": "many"}')
    assert (world.state().running, world.state().latest_run["status"]) == ([], "ABORTED")
    world.executions.start("starting", '{"task": "objects"}')
    assert [work["id"] for work in world.state().running] == ["starting"]


def test_a_central_training_is_running_until_it_has_ended():
    trained = begun()
    console = Console(replace(trained.stores, models=Console().stores.models))
    record = read_record(trained.stores.runs, keys.training_file(ID, keys.TRAINING_FILE), TrainingRecord)
    console.stores.models.publish(record.task, 1, {keys.MODEL_FILE: b""})
    console.executions.known[record.execution_arn] = Execution(record.execution_arn, "RUNNING")

    def running(claims=OPERATOR):
        (state,) = console.ask("GET", f"/state?task={record.task}", claims=claims).json["tasks"]
        return [(work["kind"], work["id"]) for work in state["running"]]

    assert (running(), running(PERSON)) == ([("training", ID)], [])
    trained.end("PROMOTED", version=2)
    assert running() == []


def test_each_role_gets_only_what_its_other_routes_show(world):
    world.add_devices(["secret"])
    world.cloud.report(world.cloud.enrol("secret"), problems=("disk_full",))
    world.publish(1)
    world.add_run("failed", "FAILED", error="QuorumNotReached", cause="client secret has failed")
    promotion = VersionPromotion(id="p", task="objects", version=1, endpoint="e", before=None)
    world.promoting.start("p", promotion.model_dump_json())
    with store_schedule(world.cloud.devices.schedules, "objects"):
        person, admin, operator = (world.state(claims, "&version=1") for claims in (PERSON, ADMIN, OPERATOR))
        monitored = [
            "monitoring" in world.ask("GET", "/state?task=objects&version=1", claims=one).json
            for one in (ADMIN, OPERATOR)
        ]
    assert "secret" not in json.dumps(vars(person))
    assert (person.title, person.clients, person.devices, person.schedules, person.running) == (
        None,
        None,
        None,
        [],
        [],
    )
    assert (admin.clients["devices"], admin.devices, admin.schedules, admin.running) == (1, None, [], [])
    assert "client secret" in admin.needs[0]["sentence"]
    assert "nsecret" not in json.dumps(vars(admin))
    assert "nsecret" in json.dumps(operator.needs)
    assert (len(operator.schedules), operator.running[0]["kind"], monitored) == (1, "promotion", [False, True])


def test_a_task_with_only_a_program_is_listed_for_administrators(world):
    def names(claims):
        return [state["task"] for state in world.ask("GET", "/state", claims=claims).json["tasks"]]

    assert (names(PERSON), names(ADMIN)) == ([], ["objects", "toy"])
    assert world.ask("GET", "/state?task=other").json["tasks"] == []


@pytest.mark.parametrize(
    ("source", "partition"),
    [
        ("rollouts", row_keys.DYNAMO_ROLLOUTS),
        ("runs", row_keys.DYNAMO_RUN_INDEX),
        ("devices", row_keys.dynamo_check_ins("objects")),
        ("attention", row_keys.DYNAMO_ATTENTION),
        ("schedules", row_keys.DYNAMO_SCHEDULES),
    ],
)
def test_a_source_that_fails_is_named_and_the_rest_is_shown(world, monkeypatch, source, partition):
    world.publish(1)
    query = world.cloud.table.query

    def fail(**asked):
        if asked["ExpressionAttributeValues"][":pk"]["S"] == partition:
            raise TransientError("the table with a secret name is busy")
        return query(**asked)

    monkeypatch.setattr(world.cloud.table, "query", fail)
    world.expected_gaps.add(source)
    state = world.state()
    assert [gap["source"] for gap in state.gaps] == [source]
    assert (state.condition, state.next_step["code"], state.newest["version"]) == ("unknown", "unknown", 1)
    assert "secret" not in json.dumps(vars(state))


def test_the_runs_of_versions_come_with_the_state(world):
    for number in range(1, limits.DEFAULT_VERSIONS_PAGE + 2):
        world.add_run(f"run-{number}")
        world.publish(number, run_id=f"run-{number}")

    def numbers(query):
        return sorted(run["number"] for run in world.ask("GET", f"/state?task=objects&{query}").json["runs"])

    assert numbers("view=versions") == [*range(2, limits.DEFAULT_VERSIONS_PAGE + 2)]
    assert (numbers("version=1"), numbers("version=99")) == ([1], [])


@pytest.mark.parametrize("query", ["task=", "task=a/b", "version=1", "view=versions", "task=objects&version=0", "x=1"])
def test_a_wrong_parameter_is_refused(world, query):
    answer = world.ask("GET", f"/state?{query}")
    assert (answer.status, answer.json["error"]["code"]) == (400, "parameter_invalid")
