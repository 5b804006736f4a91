"""Activities: workers fetch and complete tasks, events match AWS's histories, and tasks survive a restart."""

import json
import sqlite3
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from localcloud.place import ACCOUNT, REGION
from localcloud.tests.helpers.fakes.stepfunctions import Bench, chain, one_state

ARN = f"arn:aws:states:{REGION}:{ACCOUNT}:activity:"
GIVEN = {"Value1": "HelloWorld"}


@pytest.fixture
def made(bench: Bench) -> str:
    """Create an activity, and return its ARN."""
    arn: str = bench.ask("CreateActivity", name="paint")["activityArn"]
    return arn


def task(arn: str, **fields: Any) -> dict[str, Any]:
    return {"Type": "Task", "Resource": arn, **fields}


def start(bench: Bench, arn: str, **fields: Any) -> str:
    """Start an execution whose task waits for a worker, and return its ARN."""
    return scheduled(bench, bench.start(one_state(**task(arn, **fields)), GIVEN))


def scheduled(bench: Bench, arn: str, tasks: int = 1) -> str:
    """Wait until the execution has this number of tasks for workers."""
    pause = threading.Event()
    while [event["type"] for event in bench.events(arn)].count("ActivityScheduled") < tasks:
        pause.wait(0.005)
    return arn


def fetch(bench: Bench, arn: str, worker: str = "Ada") -> str:
    """Fetch the next task, and return its token."""
    fetched = bench.ask("GetActivityTask", activityArn=arn, workerName=worker)
    assert json.loads(fetched["input"]) == GIVEN
    token: str = fetched["taskToken"]
    return token


def refusal(bench: Bench, operation: str, **request: Any) -> tuple[str, str]:
    status, reply = bench.api.call(operation, request)
    assert status == 400
    return reply["__type"], reply["message"]


def test_activities_are_made_described_and_deleted(bench: Bench) -> None:
    made = bench.ask("CreateActivity", name="paint.v2")
    assert made == bench.ask("CreateActivity", name="paint.v2", tags=[])
    assert made == {"activityArn": ARN + "paint.v2", "creationDate": bench.clock.now()}
    described = {**made, "name": "paint.v2", "encryptionConfiguration": {"type": "AWS_OWNED_KEY"}}
    assert bench.ask("DescribeActivity", activityArn=ARN + "paint.v2") == described
    assert bench.ask("DeleteActivity", activityArn=ARN + "paint.v2") == {}
    assert bench.ask("DeleteActivity", activityArn=ARN + "paint.v2") == {}
    for operation in ("DescribeActivity", "GetActivityTask"):
        gone = ("ActivityDoesNotExist", f"Activity Does Not Exist: '{ARN}paint.v2'")
        assert refusal(bench, operation, activityArn=ARN + "paint.v2") == gone


def test_activities_are_listed_page_by_page(bench: Bench) -> None:
    for name in ("b", "c", "a"):
        bench.ask("CreateActivity", name=name)
    page = bench.ask("ListActivities", maxResults=2)
    assert [activity["name"] for activity in page["activities"]] == ["a", "b"]
    rest = bench.ask("ListActivities", maxResults=2, nextToken=page["nextToken"])
    now = bench.clock.now()
    assert rest == {"activities": [{"activityArn": ARN + "c", "name": "c", "creationDate": now}]}


@pytest.mark.parametrize("name", ["activity name", "activity<name", "activity/name", "activity\x1f"])
def test_names_that_are_refused(bench: Bench, name: str) -> None:
    assert refusal(bench, "CreateActivity", name=name) == ("InvalidName", f"Invalid Name: '{name}'")


def test_what_activities_do_not_have(bench: Bench) -> None:
    key = {"type": "CUSTOMER_MANAGED_KMS_KEY", "kmsKeyId": "k"}
    assert refusal(bench, "CreateActivity", name="a", encryptionConfiguration=key)[0] == "ValidationException"
    assert refusal(bench, "CreateActivity", name="a", tags=[{"key": "a", "value": "b"}])[0] == "ValidationException"
    assert refusal(bench, "DescribeActivity", activityArn="no_an_activity_arn") == (
        "InvalidArn", "Invalid Arn: 'Invalid ARN prefix: no_an_activity_arn'",
    )  # fmt: skip


def test_a_worker_does_the_task(bench: Bench, made: str) -> None:
    arn = start(bench, made, TimeoutSeconds=60, HeartbeatSeconds=10)
    token = fetch(bench, made)
    bench.clock.advance(9)
    bench.ask("SendTaskHeartbeat", taskToken=token)
    bench.ask("SendTaskSuccess", taskToken=token, output='{"done": 1}')
    outcome = bench.ended(arn)
    assert outcome.output == {"done": 1}
    assert outcome.shape()[2:6] == [
        (3, 2, "ActivityScheduled"),
        (4, 3, "ActivityStarted"),
        (5, 4, "ActivitySucceeded"),
        (6, 5, "TaskStateExited"),
    ]
    (scheduled,) = outcome.details("ActivityScheduled")
    assert json.loads(scheduled.pop("input")) == GIVEN
    assert scheduled == {
        "resource": made, "inputDetails": {"truncated": False}, "timeoutInSeconds": 60, "heartbeatInSeconds": 10,
    }  # fmt: skip
    assert outcome.details("ActivityStarted") == [{"workerName": "Ada"}]
    assert outcome.details("ActivitySucceeded") == [{"output": '{"done": 1}', "outputDetails": {"truncated": False}}]


def test_a_worker_without_a_name(bench: Bench, made: str) -> None:
    arn = start(bench, made)
    token = bench.ask("GetActivityTask", activityArn=made)["taskToken"]
    bench.ask("SendTaskSuccess", taskToken=token, output="1")
    (started,) = [event for event in bench.ended(arn).events if event["type"] == "ActivityStarted"]
    assert started["activityStartedEventDetails"] == {}


def test_a_worker_fails(bench: Bench, made: str) -> None:
    arn = start(bench, made)
    bench.ask("SendTaskFailure", taskToken=fetch(bench, made), error="Programmatic Error", cause="of it")
    outcome = bench.ended(arn)
    assert (outcome.error, outcome.cause) == ("Programmatic Error", "of it")
    assert outcome.details("ActivityFailed") == [{"error": "Programmatic Error", "cause": "of it"}]


@pytest.mark.parametrize("limit", [{"TimeoutSeconds": 5}, {"HeartbeatSeconds": 5}])
def test_a_task_has_its_time_from_when_a_worker_has_it(bench: Bench, made: str, limit: dict[str, int]) -> None:
    arn = start(bench, made, **limit)
    bench.clock.advance(1000)
    token = fetch(bench, made)
    bench.clock.until_asked(1)
    assert bench.clock.asked[-1] == 5
    bench.clock.advance(5)
    outcome = bench.ended(arn)
    assert outcome.error == "States.Timeout"
    assert outcome.details("ActivityTimedOut") == [{"error": "States.Timeout"}]
    assert refusal(bench, "SendTaskSuccess", taskToken=token, output="1")[0] == "TaskTimedOut"


def test_a_task_of_an_activity_that_is_gone(bench: Bench, made: str) -> None:
    bench.ask("DeleteActivity", activityArn=made)
    outcome = bench.run(one_state(**task(made)), GIVEN)
    assert (outcome.error, outcome.cause) == (
        "States.Runtime",
        "An error occurred while executing the state 'Only' (entered at the event id #2). "
        f"The activity {made} does not exist.",
    )
    assert outcome.kinds == ["ExecutionStarted", "TaskStateEntered", "ExecutionFailed"]


def test_a_worker_waits_for_a_task(bench: Bench, made: str) -> None:
    with ThreadPoolExecutor(1) as threads:
        token = threads.submit(fetch, bench, made)
        bench.clock.until_asked(1)
        assert bench.clock.asked == [60]
        arn = start(bench, made)
        bench.ask("SendTaskSuccess", taskToken=token.result(20), output="1")
        assert bench.ended(arn).output == 1


def test_a_worker_that_waited_in_vain_gets_nothing(bench: Bench, made: str) -> None:
    with ThreadPoolExecutor(1) as threads:
        answer = threads.submit(bench.ask, "GetActivityTask", activityArn=made)
        bench.clock.until_asked(1)
        bench.clock.advance(60)
        assert answer.result(20) == {}
    arn = start(bench, made)
    bench.ask("SendTaskSuccess", taskToken=fetch(bench, made), output="1")  # this worker has the task
    assert bench.ended(arn).output == 1


def test_workers_are_sent_away_when_the_cloud_stops(bench: Bench, made: str) -> None:
    with ThreadPoolExecutor(1) as threads:
        answer = threads.submit(bench.ask, "GetActivityTask", activityArn=made)
        bench.clock.until_asked(1)
        bench.engine.close()
        assert answer.result(20) == {}


def test_tasks_are_handed_out_in_their_order_and_once(bench: Bench, made: str) -> None:
    stopped, *others = [start(bench, made) for _ in range(3)]
    bench.ask("StopExecution", executionArn=stopped)
    for number, arn in enumerate(others):
        bench.ask("SendTaskSuccess", taskToken=fetch(bench, made), output=str(number))
        assert bench.ended(arn).output == number


def test_a_new_try_is_a_new_task(bench: Bench, made: str) -> None:
    arn = start(bench, made, Retry=[{"ErrorEquals": ["States.TaskFailed"], "IntervalSeconds": 1}])
    first = fetch(bench, made)
    bench.ask("SendTaskFailure", taskToken=first, error="Again")
    bench.clock.until_asked(1)
    bench.clock.advance(1)
    second = fetch(bench, made)
    assert second != first
    bench.ask("SendTaskSuccess", taskToken=second, output="2")
    assert bench.ended(arn).output == 2


def test_activities_and_their_tasks_outlive_the_process(bench: Bench, made: str) -> None:
    """When the engine halts, one task is with a worker, and another waits for one."""
    arn = bench.start(
        one_state(Type="Parallel", Branches=[chain(A=task(made, TimeoutSeconds=50)), chain(B=task(made))]), GIVEN
    )
    scheduled(bench, arn, tasks=2)
    held = fetch(bench, made)
    again = bench.reopened(after=10)
    try:
        assert again.ask("ListActivities")["activities"][0]["activityArn"] == made
        fresh = fetch(again, made, "Bob")
        assert fresh != held
        again.ask("SendTaskSuccess", taskToken=fresh, output='"fresh"')
        again.ask("SendTaskSuccess", taskToken=held, output='"held"')
        outcome = again.ended(arn)
        assert sorted(outcome.output) == ["fresh", "held"]
        assert outcome.details("ActivityStarted") == [{"workerName": "Ada"}, {"workerName": "Bob"}]
    finally:
        again.engine.close()


def test_a_journal_without_activities_gets_them(bench: Bench) -> None:
    """Journals from before the introduction of activities have the same version."""
    arn = bench.start(one_state(Type="Wait", Seconds=5))
    bench.clock.until_asked(1)
    bench.engine.close()
    with sqlite3.connect(bench.journal) as journal:
        journal.execute("drop table activities")
    again = bench.reopened()
    try:
        again.ask("CreateActivity", name="paint")
        again.clock.until_asked(1)
        again.clock.advance(5)
        assert again.ended(arn).status == "SUCCEEDED"
    finally:
        again.engine.close()
