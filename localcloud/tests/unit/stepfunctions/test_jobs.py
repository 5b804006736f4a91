"""`.sync` for a service's job, with SageMaker's training jobs as the example."""

import json
import sqlite3
import threading
from typing import Any

import pytest

from localcloud.tests.helpers.fakes.stepfunctions import Bench, ServiceError, one_state

PARAMETERS = {
    "TrainingJobName": "job",
    "RoleArn": "arn:aws:iam::123456789012:role/trainer",
    "AlgorithmSpecification": {"TrainingInputMode": "File", "TrainingImage": "image"},
    "OutputDataConfig": {"S3OutputPath": "s3://b"},
    "ResourceConfig": {"InstanceCount": 1, "InstanceType": "ml.m5.large", "VolumeSizeInGB": 1},
    "StoppingCondition": {},
    "Tags": [{"Key": "team", "Value": "edge"}],
}
TRAINS = one_state(
    Type="Task", Resource="arn:aws:states:::sagemaker:createTrainingJob.sync", Parameters=PARAMETERS, TimeoutSeconds=60
)


class Jobs:
    """A SageMaker with one job, whose status the test sets. `asked` counts the actions."""

    def __init__(self, bench: Bench) -> None:
        self.status = "InProgress"
        self.asked: list[str] = []
        self.stopped = threading.Event()
        self.tags: list[dict[str, str]] = []
        for action in ("createTrainingJob", "describeTrainingJob", "stopTrainingJob"):
            bench.cloud.services["sagemaker", action] = lambda given, action=action: self._answer(action, given)

    def _answer(self, action: str, given: dict[str, Any]) -> dict[str, Any]:
        assert given["TrainingJobName"] == "job"
        taken = "createTrainingJob" in self.asked
        self.asked.append(action)
        if action == "stopTrainingJob":
            self.stopped.set()
            return {}
        if action == "describeTrainingJob":
            return {"TrainingJobName": "job", "TrainingJobArn": "arn:job", "TrainingJobStatus": self.status}
        self.tags = given.get("Tags", [])
        if taken:
            raise ServiceError("ResourceInUse", "Job name must be unique.")
        return {"TrainingJobArn": "arn:job"}


@pytest.fixture
def jobs(bench: Bench) -> Jobs:
    return Jobs(bench)


def test_a_job_is_asked_after_until_it_has_completed(bench: Bench, jobs: Jobs) -> None:
    arn = bench.start(TRAINS)
    bench.clock.until_asked(3)
    jobs.status = "Completed"
    bench.clock.advance(1)
    outcome = bench.ended(arn)
    tags = {"team": "edge", "AWS_STEP_FUNCTIONS_EXECUTION_ARN": arn, "MANAGED_BY_AWS": "STARTED_BY_STEP_FUNCTIONS"}
    described = {"TrainingJobName": "job", "TrainingJobArn": "arn:job", "TrainingJobStatus": "Completed"}
    assert outcome.output == {**described, "Tags": tags}
    assert jobs.tags == [{"Key": key, "Value": value} for key, value in tags.items()]
    assert jobs.asked == ["createTrainingJob", "describeTrainingJob", "describeTrainingJob"]
    assert outcome.kinds[2:-2] == ["TaskScheduled", "TaskStarted", "TaskSubmitted", "TaskSucceeded"]


def test_a_job_that_fails_fails_the_task(bench: Bench, jobs: Jobs) -> None:
    jobs.status = "Failed"
    outcome = bench.run(TRAINS)
    assert (outcome.status, outcome.error) == ("FAILED", "States.TaskFailed")
    assert json.loads(str(outcome.cause))["TrainingJobStatus"] == "Failed"


def test_a_job_that_is_not_waited_for(bench: Bench, jobs: Jobs) -> None:
    starts = one_state(Type="Task", Resource="arn:aws:states:::sagemaker:createTrainingJob", Parameters=PARAMETERS)
    assert bench.run(starts).output["TrainingJobArn"] == "arn:job"
    assert (jobs.asked, jobs.tags) == (["createTrainingJob"], PARAMETERS["Tags"])


def test_a_name_that_is_taken(bench: Bench, jobs: Jobs) -> None:
    jobs.asked.append("createTrainingJob")
    assert bench.run(TRAINS).error == "SageMaker.ResourceInUseException"


@pytest.mark.parametrize("way", ["stop", "time out"])
def test_a_job_that_nobody_waits_for_is_stopped(bench: Bench, jobs: Jobs, way: str) -> None:
    arn = bench.start(TRAINS)
    bench.clock.until_asked(3)
    if way == "stop":
        bench.engine.stop(arn)
    else:
        bench.clock.advance(60)
    assert bench.ended(arn).status == ("ABORTED" if way == "stop" else "FAILED")
    assert jobs.stopped.wait(20)


@pytest.mark.parametrize("recorded", [["Scheduled", "Started", "Submitted"], ["Scheduled", "Started"]])
def test_a_job_is_waited_for_again_after_an_interruption(bench: Bench, jobs: Jobs, recorded: list[str]) -> None:
    """In the second case, the engine ends after the start of the job and before recording it."""
    arn = bench.start(TRAINS)
    bench.clock.until_asked(3)
    bench.engine.close()
    with sqlite3.connect(bench.journal) as database:
        (notes,) = database.execute("select notes from places").fetchone()
        kept = {**json.loads(notes), "told": recorded}
        if "Submitted" not in recorded:
            del kept["job"]
        database.execute("update places set notes = ?", (json.dumps(kept),))
    jobs.status = "Completed"
    again = Bench(bench.journal, before=bench, since=bench.clock.now())
    try:
        assert again.ended(arn).status == "SUCCEEDED"
        assert not jobs.stopped.is_set()
    finally:
        again.engine.close()
