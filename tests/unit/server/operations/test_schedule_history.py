"""Schedules do bounded work, charge each attempt once, and go on with the rows of earlier releases."""

import json
import random
from datetime import timedelta

import pytest
from pydantic import ValidationError

from edgetrain.aws import row_keys
from edgetrain.contracts.schedules import format_time
from edgetrain.errors import TransientError
from edgetrain.server.operations.allowance import Allowance
from edgetrain.server.operations.run_schedules import run_schedules
from edgetrain.server.operations.schedules.planning import make_attempt
from edgetrain.storage.rows import row_key
from tests.helpers.fakes.migration import migrate
from tests.helpers.fakes.schedules import DAY, DEVICES, Scheduled

ATTEMPTS = row_keys.dynamo_attempts("toy")
#: Rows as release 0.6 has stored them.
EARLIER_ATTEMPT = json.loads(
    '{"id":"a","task":"toy","schedule":"retrain","architecture":"federated","due_at":"2026-03-02T03:00:00.000+00:00",'
    '"phase":"ended","input":{},"live_version":1,"version":2,"data_state":null,"place":"cloud","evaluations":[],"rollout":null,'
    '"dollars":0.125,"round_dollars":0.01,"epsilon":0.5,"outcome":"worse","why":"","ended_at":null}'
)
EARLIER_SCHEDULE = json.loads(
    '{"task":"toy","purpose":"retrain","architecture":"federated","input":{"task":"toy"},"every_seconds":86400,'
    '"next_at":"2026-03-03T03:00:00.000+00:00","monthly_dollars":5.0,"total_epsilon":null,"rollout":{"percents":[10,100],'
    '"wait_seconds":60,"needs_counts":true},"set_at":"2026-01-01T03:00:00.000+00:00","asked_at":null,"is_removed":false,'
    '"is_paused":false,"problem":null,"current":null}'
)


@pytest.fixture
def cloud():
    return Scheduled()


def put_row(cloud, partition, key, body):
    cloud.table.put_item(Item={**row_key(partition, key), "body": {"S": json.dumps(body, separators=(",", ":"))}})


def read_spending(cloud):
    entry = cloud.schedules.entries(cloud.now)[-1]
    return entry.month_dollars, entry.epsilon


def end_attempt(cloud, schedule, hours_ago):
    due_at = format_time(cloud.now - timedelta(hours=hours_ago))
    attempt = make_attempt(schedule, due_at).replace(dollars=0.125, epsilon=0.5).end("worse")
    cloud.schedules.add_attempt(schedule, attempt, cloud.now)


def test_earlier_attempts_count_once_however_often_they_are_migrated(cloud):
    for days in range(50):
        due_at = format_time(cloud.now - days * DAY)
        put_row(cloud, ATTEMPTS, f"{due_at}#a", EARLIER_ATTEMPT | {"due_at": due_at})
    put_row(cloud, row_keys.DYNAMO_SCHEDULES, "toy#retrain", EARLIER_SCHEDULE | {"current": EARLIER_ATTEMPT})
    for _ in range(2):
        migrate(cloud.table)
        assert read_spending(cloud) == (0.25, 25)
    run_schedules(cloud.edge, {}, cloud.now)
    assert (read_spending(cloud), cloud.row.current) == ((0.25, 25), None)
    assert cloud.tick(DAY).round_dollars == 0.01


@pytest.mark.parametrize("phase", ["promoting", "rolling_out"])
def test_an_earlier_attempt_goes_on_from_its_phase(cloud, phase):
    cloud.set(rollout=EARLIER_SCHEDULE["rollout"])
    cloud.publish()
    current = EARLIER_ATTEMPT | {"phase": phase, "outcome": None}
    put_row(cloud, row_keys.DYNAMO_SCHEDULES, "toy#retrain", EARLIER_SCHEDULE | {"current": current})
    if phase == "promoting":
        cloud.tick()
        cloud.promote()
    else:
        cloud.serve(2)
    done = cloud.tick()
    assert (done.outcome, done.rollout, cloud.served, read_spending(cloud)) == ("promoted", 1, 2, (0.125, 0.5))


def test_an_earlier_row_can_be_deleted(cloud):
    put_row(cloud, row_keys.DYNAMO_SCHEDULES, "toy#retrain", EARLIER_SCHEDULE | {"is_removed": True})
    cloud.tick()
    assert cloud.schedules.schedules() == []


def test_an_attempt_is_charged_once_after_a_failure_halfway_and_any_repetition(cloud, monkeypatch):
    put_item = cloud.table.put_item

    def refuse_totals(**asked):
        if asked["Item"]["PK"]["S"] == row_keys.DYNAMO_ATTEMPT_TOTALS:
            raise TransientError("throttled")
        put_item(**asked)

    cloud.set()
    end_attempt(cloud, cloud.row, 24)
    with monkeypatch.context() as patch:
        patch.setattr(cloud.table, "put_item", refuse_totals)
        with pytest.raises(TransientError):
            end_attempt(cloud, cloud.row, 23)
    for hours_ago in [*range(24, 0, -1)] * 2:
        end_attempt(cloud, cloud.row, hours_ago)
    assert read_spending(cloud) == (3, 12)


def test_a_long_history_is_not_read_and_hides_no_rarer_schedule(cloud):
    cloud.set()
    cloud.set({"rounds": 0}, purpose="evaluate")
    hourly, daily = cloud.schedules.schedules()
    end_attempt(cloud, daily, 200)
    for hours_ago in range(100, 0, -1):
        end_attempt(cloud, hourly, hours_ago)
    cloud.table.reads.clear()
    assert [len(entry.attempts) for entry in cloud.schedules.entries(cloud.now)] == [20, 1]
    run_schedules(cloud.edge, {}, cloud.now)
    assert (len(cloud.executions.known), cloud.table.reads.count(ATTEMPTS)) == (2, 21 + 2)


def test_tasks_take_turns_if_a_tick_has_time_for_only_one(cloud, monkeypatch):
    monkeypatch.setattr(f"{run_schedules.__module__}.ALLOWANCE", Allowance(0, 0))
    monkeypatch.setattr(random, "shuffle", random.Random(1).shuffle)
    for task in "abc":
        cloud.set(DEVICES, task=task, every_seconds=60)
    for minute in range(8):
        run_schedules(cloud.edge, {}, cloud.now + timedelta(minutes=minute))
    attempts = [len(cloud.schedules.attempts(task)) for task in "abc"]
    assert (sum(attempts), min(attempts) > 0) == (8, True)


@pytest.mark.parametrize(
    ("partition", "key"),
    [
        (row_keys.DYNAMO_SCHEDULES, "broken#retrain"),
        (row_keys.DYNAMO_ATTEMPT_TOTALS, "broken"),
    ],
)
def test_an_unreadable_row_stops_no_other_task(cloud, caplog, partition, key):
    cloud.set(task="broken")
    cloud.set()
    put_row(cloud, partition, key, {"unknown": 1})
    with pytest.raises(ValidationError):
        cloud.tick()
    assert [entry.attempts[0].phase for entry in cloud.schedules.entries(cloud.now)] == ["training"]
    assert "left out" in caplog.text
    assert cloud.tick(task="toy").phase == "training"
