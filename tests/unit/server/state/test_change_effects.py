"""What follows by itself is in the record of changes once, with its cause, even if each step runs twice."""

from datetime import timedelta

import pytest

from edgetrain import keys
from edgetrain.aws import row_keys
from edgetrain.contracts import VersionFailure, VersionPromotion
from edgetrain.errors import TransientError
from edgetrain.server.api.devices.add_device_report import _count_failure
from edgetrain.server.central.serve_version import serve_version
from edgetrain.server.state.central.endpoints import SageMakerEndpoints
from edgetrain.server.state.central.promotions import Promotions
from edgetrain.server.state.change_effects import change_and_record, compare_rollouts
from edgetrain.server.state.change_entries import note
from tests.helpers.changes import list_changes, list_sentences, open_record
from tests.helpers.fakes.devices import Deployment
from tests.helpers.fakes.sagemaker import Bucket
from tests.helpers.fakes.schedules import PLAN, Scheduled


def break_record(table, monkeypatch):
    """Let writes to the record fail, and all others succeed."""
    put_item = table.put_item

    def refuse(**asked):
        if asked["Item"]["PK"]["S"] == row_keys.DYNAMO_CHANGES:
            raise TransientError("away")
        put_item(**asked)

    monkeypatch.setattr(table, "put_item", refuse)


def serve(cloud, version, endpoint="shared"):
    """Return the step that promotes a version."""
    cloud.publish(version)
    promotions = Promotions(Bucket(cloud.versions), "models", lambda _: None, open_record(cloud.table))
    before = promotions.standing("objects")
    request = VersionPromotion(id="p", task="objects", version=version, endpoint=endpoint, before=before)
    return lambda: serve_version(cloud.versions, promotions, SageMakerEndpoints(None, {}, None), request)


def test_a_promotion_names_the_version_that_it_replaces_and_its_cause():
    cloud = Deployment()
    for version, endpoint in [(1, "shared"), (2, "")]:
        step = serve(cloud, version, endpoint)
        step()
        step()
    assert list_sentences(cloud.table) == [
        "Promoted version 1 of objects, as requested.",
        "Promoted version 2 of objects in place of version 1, by its schedule.",
    ]
    assert {(one.kind, one.who, one.task) for one in list_changes(cloud.table)} == {
        ("automatic", "Edgetrain", "objects")
    }


def test_nothing_is_promoted_without_an_entry(monkeypatch):
    cloud = Deployment()
    step = serve(cloud, 1)
    with monkeypatch.context() as patch:
        break_record(cloud.table, patch)
        with pytest.raises(TransientError):
            step()
    assert cloud.versions.find(keys.served_pointer("objects")) is None
    step()
    assert list_sentences(cloud.table) == ["Promoted version 1 of objects, as requested."]


def test_a_schedule_starts_a_run_rolls_out_and_pauses():
    scheduled = Scheduled()
    scheduled.set({"rounds": 2}, rollout=PLAN)
    attempt = scheduled.tick()
    scheduled.finish()
    scheduled.halt()
    for _ in range(2):
        scheduled.tick(timedelta(minutes=1))
    assert list_sentences(scheduled.table) == [
        f"Started the run {attempt.id} of toy with 2 rounds from version 1, by its schedule.",
        "Rolled version 2 of toy out in stages of 10 and 100 % (at least 1 minute each), "
        "now to 10 % of the devices, by its schedule.",
        "Halted the roll-out of version 2 of toy.",
        "Paused the schedule of toy, because the task's roll-out was halted or rolled back.",
    ]


def test_a_run_that_cannot_be_recorded_fails_the_tick_but_starts_only_once(monkeypatch):
    scheduled = Scheduled()
    scheduled.set()
    break_record(scheduled.table, monkeypatch)
    with pytest.raises(TransientError) as raised:
        scheduled.tick()
    assert "LaunchRun" in "".join(raised.value.__notes__)
    assert len(scheduled.executions.known) == 1, "the tick has finished its work"
    scheduled.tick()
    assert len(scheduled.executions.known) == 1


def test_failures_halt_a_rollout_once_and_their_reason_stays_out():
    cloud = Deployment()
    cloud.roll_out(1)
    cloud.roll_out(2)
    rollout = cloud.devices.rollout("objects")
    failure = VersionFailure(version=2, sequence=rollout.ordered.sequence, reason="row 7 has 4711")
    for device in ("a", "a", "b"):
        _count_failure(cloud.devices, cloud.measures, rollout, device, failure, cloud.clock())
    (halt,) = list_changes(cloud.table)[2:]
    assert halt.sentence == (
        "Halted the roll-out of version 2 of objects, because it failed on too many devices. "
        "The devices return to version 1."
    )
    assert "row 7" not in halt.model_dump_json()


def test_the_loser_of_a_conflict_adds_no_entry():
    cloud = Deployment()
    cloud.roll_out(1)
    running = cloud.devices.rollout("objects")

    def halt(row):
        return row.model_copy(update={"state": "HALTED"})

    def write(change):
        change(running)  # this write has lost, so the winner's row is read
        return change(halt(running))

    change_and_record(open_record(cloud.table), write, halt, compare_rollouts)
    assert [one.action for one in list_changes(cloud.table)] == ["RollOutModel"]


def test_a_fact_that_no_sentence_knows_is_a_bug():
    with pytest.raises(TypeError, match="Facts has no field code"):
        note(code="secret")
