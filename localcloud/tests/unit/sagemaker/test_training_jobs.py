"""Training jobs through boto3, with programs that are functions of the test."""

import io
import json
import shutil
import tarfile
import threading
import uuid
from pathlib import Path
from typing import Any

import pytest
from botocore.exceptions import ClientError

from localcloud.sagemaker.training import life, outputs
from localcloud.tests.helpers.sagemaker import IMAGE, SageMaker
from localcloud.tests.helpers.waiting import eventually

SPOT = {
    "EnableManagedSpotTraining": True,
    "StoppingCondition": {"MaxRuntimeInSeconds": 60, "MaxWaitTimeInSeconds": 60},
    "CheckpointConfig": {"S3Uri": "s3://data/checkpoints"},
}


def channel(url: str, kind: str = "S3Prefix", name: str = "train") -> dict[str, Any]:
    return {"ChannelName": name, "DataSource": {"S3DataSource": {"S3DataType": kind, "S3Uri": url}}}


class Jobs:
    """Methods for tests of jobs."""

    def __init__(self, sagemaker: SageMaker) -> None:
        self.sagemaker = sagemaker
        self.objects = sagemaker.objects

    def create(self, **more: Any) -> str:
        name = f"job-{uuid.uuid4().hex[:8]}"
        asked = {
            "TrainingJobName": name,
            "AlgorithmSpecification": {"TrainingImage": IMAGE, "TrainingInputMode": "File"},
            "RoleArn": "arn:aws:iam::123456789012:role/trainer",
            "OutputDataConfig": {"S3OutputPath": "s3://models/jobs/"},
            "ResourceConfig": {"InstanceType": "ml.m5.large", "InstanceCount": 1, "VolumeSizeInGB": 1},
            "StoppingCondition": {"MaxRuntimeInSeconds": 60},
        }
        self.sagemaker.control.create_training_job(**{**asked, **more})
        return name

    def describe(self, name: str) -> dict[str, Any]:
        return self.sagemaker.control.describe_training_job(TrainingJobName=name)

    def stop(self, name: str) -> None:
        self.sagemaker.control.stop_training_job(TrainingJobName=name)

    def ended(self, name: str) -> dict[str, Any]:
        eventually(lambda: self.describe(name)["TrainingJobStatus"] in {"Completed", "Failed", "Stopped"}, "it ends")
        return self.describe(name)

    def run(self, **more: Any) -> dict[str, Any]:
        return self.ended(self.create(**more))

    def archive(self, found: dict[str, Any], name: str = "model.tar.gz") -> dict[str, bytes]:
        url = found["ModelArtifacts"]["S3ModelArtifacts"].replace("model.tar.gz", name)
        with tarfile.open(fileobj=io.BytesIO(self.objects.content[url])) as packed:
            return {member.name: packed.extractfile(member).read() for member in packed if member.isfile()}


@pytest.fixture
def jobs(sagemaker, monkeypatch):
    monkeypatch.setattr(outputs, "LOOK_SECONDS", 0.01)
    monkeypatch.setattr(life, "PAUSE_SECONDS", 0.01)
    return Jobs(sagemaker)


def statuses(found: dict[str, Any]) -> list[str]:
    return [transition["Status"] for transition in found["SecondaryStatusTransitions"]]


def waits(process: Any) -> int:
    """A program that ends on SIGTERM, and then writes a model."""
    process.asked_to_end.wait()
    (process.base / "model" / "half").write_text("of it")
    return 0


def test_from_channels_to_a_model(jobs):
    jobs.objects.content |= {"s3://data/train/a/1": b"one", "s3://data/train/": b"", "s3://data/train2/b": b"two"}

    def train(process):
        base = process.base
        config = {path.stem: json.loads(path.read_text()) for path in (base / "input" / "config").iterdir()}
        data = {str(path.relative_to(base)): path.read_text() for path in base.rglob("data/*/*/*") if path.is_file()}
        (base / "model" / "sub").mkdir()
        (base / "model" / "sub" / "told").write_text(json.dumps({"config": config, "data": data}))
        (base / "output" / "data" / "more").write_text("of it")
        return 0

    jobs.sagemaker.work = train
    found = jobs.run(
        InputDataConfig=[channel("s3://data/train/")], HyperParameters={"epochs": "3"}, Environment={"LEVEL": "1"}
    )
    assert (found["TrainingJobStatus"], found["SecondaryStatus"]) == ("Completed", "Completed")
    assert statuses(found) == ["Starting", "Downloading", "Training", "Uploading", "Completed"]
    times = [(transition["StartTime"], transition["EndTime"]) for transition in found["SecondaryStatusTransitions"]]
    assert [end for _, end in times[:-1]] == [start for start, _ in times[1:]]
    assert found["TrainingStartTime"] == times[1][0]
    assert found["TrainingEndTime"] == times[-1][0]
    result = json.loads(jobs.archive(found)["sub/told"])
    assert result["data"] == {"input/data/train/a/1": "one"}
    assert result["config"]["hyperparameters"] == {"epochs": "3"}
    assert result["config"]["inputdataconfig"]["train"]["TrainingInputMode"] == "File"
    assert result["config"]["resourceconfig"]["hosts"] == ["algo-1"]
    assert jobs.archive(found, "output.tar.gz") == {"more": b"of it"}
    program = jobs.sagemaker.started[0].program
    assert program.arguments == ["-m", "program", "train"]
    given = program.variables
    assert (given["LEVEL"], given["TRAINING_JOB_NAME"]) == ("1", found["TrainingJobName"])
    assert (given["TRAINING_JOB_ARN"], given["AWS_SESSION_TOKEN"]) == (found["TrainingJobArn"], "token")


def test_without_files_there_is_no_archive(jobs):
    assert jobs.run()["TrainingJobStatus"] == "Completed"
    assert jobs.objects.content == {}


def test_an_isolated_program_knows_nothing_of_the_cloud(jobs):
    jobs.run(EnableNetworkIsolation=True)
    given = jobs.sagemaker.started[0].program.variables
    assert not {"AWS_ENDPOINT_URL", "AWS_ACCESS_KEY_ID", "AWS_SESSION_TOKEN"} & given.keys()


@pytest.mark.parametrize(
    ("message", "status", "reason"),
    [
        ("no data", 3, "AlgorithmError: no data, exit code: 3"),
        (None, 1, "AlgorithmError: , exit code: 1"),
        (None, -11, "AlgorithmError: , exit code: 139"),
        (None, -9, "AlgorithmError: , exit code: 137"),
        ("x" * 2000, 1, f"AlgorithmError: {'x' * 994}, exit code: 1"),
    ],
)
def test_a_program_that_fails(jobs, message, status, reason):
    def fail(process):
        (process.base / "model" / "half").write_text("of it")
        (process.base / "output" / "data" / "trace").write_text("of it")
        if message is not None:
            (process.base / "output" / "failure").write_text(message)
        return status

    jobs.sagemaker.work = fail
    found = jobs.run()
    assert (found["TrainingJobStatus"], found["FailureReason"]) == ("Failed", reason)
    assert len(reason) <= 1024
    assert [key.rpartition("/")[2] for key in jobs.objects.content] == ["output.tar.gz"]


def test_what_cannot_be_read_or_stored_is_the_clients_error(jobs):
    jobs.objects.content |= {"s3://data/a": b"", "s3://data/b": b""}
    jobs.objects.refused.add("s3://data/b")
    found = jobs.run(InputDataConfig=[channel("s3://data/")])
    assert found["FailureReason"].startswith(
        "ClientError: Data download failed:Unable to download object s3://data/b (Acc"
    )
    assert jobs.sagemaker.started == []
    jobs.objects.refused.add("s3://models/")
    jobs.sagemaker.work = lambda process: (process.base / "model" / "m").write_text("") or 0
    assert jobs.run()["FailureReason"].startswith(
        "ClientError: Artifact upload failed:Unable to upload file to s3://mod"
    )


def test_an_unknown_image(jobs):
    found = jobs.run(AlgorithmSpecification={"TrainingImage": "python:3", "TrainingInputMode": "File"})
    assert found["FailureReason"].startswith("ClientError: the image python:3 does not belong to an assembly")


def test_metrics_are_read_from_the_log(jobs):
    def train(process):
        for line in ("loss=0.5 accuracy=0.1", "loss=nan", "loss=oops", "loss=0.25"):
            process.say(line)
        return 0

    jobs.sagemaker.work = train
    definitions = [{"Name": name, "Regex": rf"{name}=(\S+)"} for name in ("accuracy", "loss", "never")]
    algorithm = {"TrainingImage": IMAGE, "TrainingInputMode": "File", "MetricDefinitions": definitions}
    found = jobs.run(AlgorithmSpecification=algorithm)["FinalMetricDataList"]
    assert [(metric["MetricName"], metric["Value"]) for metric in found] == [("accuracy", 0.1), ("loss", 0.25)]
    group, stream, line = jobs.sagemaker.services.logs[0]
    assert (group, line) == ("/aws/sagemaker/TrainingJobs", "loss=0.5 accuracy=0.1")
    assert "/algo-1-" in stream


# --- stopping


def test_a_stopped_job_keeps_its_model(jobs):
    jobs.sagemaker.work = waits
    name = jobs.create()
    eventually(lambda: jobs.sagemaker.started, "it runs")
    jobs.stop(name)
    found = jobs.ended(name)
    assert (found["TrainingJobStatus"], found["SecondaryStatus"]) == ("Stopped", "Stopped")
    assert statuses(found)[-3:] == ["Stopping", "Uploading", "Stopped"]
    assert jobs.archive(found) == {"half": b"of it"}
    with pytest.raises(ClientError, match="rejected because the training job is in status Stopped"):
        jobs.stop(name)


def test_who_does_not_listen_is_killed(jobs):
    jobs.sagemaker.work = lambda _: threading.Event().wait() or 0
    name = jobs.create(**SPOT)
    eventually(lambda: jobs.sagemaker.started, "it runs")
    jobs.stop(name)
    assert jobs.ended(name)["SecondaryStatus"] == "Stopped"
    assert jobs.sagemaker.started[0].asked_to_end.is_set()


def test_a_job_is_stopped_before_its_program_runs(jobs, monkeypatch):
    arrived = threading.Event()
    go_on = threading.Event()

    def fetch(bucket: str, key: str, path: Path) -> None:
        arrived.set()
        go_on.wait(20)

    monkeypatch.setattr(jobs.objects, "fetch", fetch)
    jobs.objects.content |= {"s3://data/a": b"", "s3://data/b": b""}
    name = jobs.create(InputDataConfig=[channel("s3://data/")])
    arrived.wait(20)
    jobs.stop(name)
    assert jobs.describe(name)["TrainingJobStatus"] == "Stopping"
    go_on.set()
    assert statuses(jobs.ended(name)) == ["Starting", "Downloading", "Stopping", "Stopped"]
    assert jobs.sagemaker.started == []


@pytest.mark.parametrize(
    ("more", "ending"),
    [
        ({"StoppingCondition": {"MaxRuntimeInSeconds": 1}}, "MaxRuntimeExceeded"),
        (
            {**SPOT, "StoppingCondition": {"MaxRuntimeInSeconds": 1, "MaxWaitTimeInSeconds": 1}},
            "MaxWaitTimeExceeded",
        ),
    ],
)
def test_its_time_is_over(jobs, more, ending):
    jobs.sagemaker.work = waits
    found = jobs.run(**more)
    assert (found["TrainingJobStatus"], found["SecondaryStatus"]) == ("Stopped", ending)
    assert jobs.archive(found) == {"half": b"of it"}


# --- interruptions


def counts(process: Any) -> int:
    """Each start increments the checkpoint, and the third one ends. The others wait to be killed."""
    step = process.base / "checkpoints" / "step"
    number = int(step.read_text()) + 1 if step.exists() else 1
    step.write_text(str(number))
    process.say(f"step {number}")
    if number < 3:
        threading.Event().wait()
    (process.base / "model" / "steps").write_text(str(number))
    return 0


def test_a_spot_job_goes_on_from_its_checkpoints(jobs):
    jobs.sagemaker.work = counts
    name = jobs.create(**SPOT)
    for start in (1, 2):
        copied = str(start).encode()
        eventually(
            lambda copied=copied: jobs.objects.content.get("s3://data/checkpoints/step") == copied, "it is copied"
        )
        jobs.sagemaker.started[-1].kill()
        eventually(lambda start=start: len(jobs.sagemaker.started) > start, "another instance")
    found = jobs.ended(name)
    once = ["Starting", "Downloading", "Training", "Interrupted"]
    assert statuses(found) == [*once, *once, *once[:3], "Uploading", "Completed"]
    assert jobs.archive(found) == {"steps": b"3"}


def test_the_cloud_ends_and_is_started_again(jobs):
    sagemaker = jobs.sagemaker
    done = jobs.run(Tags=[{"Key": "a", "Value": "b"}])
    sagemaker.work = counts
    name = jobs.create(CheckpointConfig={"S3Uri": "s3://data/checkpoints", "LocalPath": "/opt/ml/checkpoints"})
    for start in (1, 2):
        copied = str(start).encode()
        eventually(
            lambda copied=copied: jobs.objects.content.get("s3://data/checkpoints/step") == copied, "it is copied"
        )
        sagemaker.end()
        assert sagemaker.started[-1].has_ended()
        sagemaker.begin()
    found = jobs.ended(name)
    assert found["TrainingJobStatus"] == "Completed"
    assert statuses(found).count("Interrupted") == 2
    again = jobs.describe(done["TrainingJobName"])
    assert {**again, "ResponseMetadata": 0} == {**done, "ResponseMetadata": 0}
    assert sagemaker.control.list_tags(ResourceArn=done["TrainingJobArn"])["Tags"] == [{"Key": "a", "Value": "b"}]


def test_what_is_created_before_the_others_go_on_is_played_once(jobs):
    """Requests are answered while stacks are restored."""
    jobs.sagemaker.work = waits
    name = jobs.create()
    eventually(lambda: jobs.sagemaker.started, "it runs")
    jobs.sagemaker.jobs.resume()
    jobs.stop(name)
    assert "Interrupted" not in statuses(jobs.ended(name))
    assert len(jobs.sagemaker.started) == 1


def test_what_was_being_stopped_when_the_cloud_ended_is_stopped(jobs, monkeypatch):
    sagemaker = jobs.sagemaker
    arrived = threading.Event()
    go_on = threading.Event()

    def listens_late(process: Any) -> int:
        process.asked_to_end.wait()
        arrived.set()
        go_on.wait(20)
        return 0

    sagemaker.work = listens_late
    monkeypatch.setattr(sagemaker, "grace", 20.0)
    sagemaker.end()
    sagemaker.begin()
    name = jobs.create()
    eventually(lambda: sagemaker.started, "it runs")
    jobs.stop(name)
    arrived.wait(20)
    sagemaker.end()
    sagemaker.begin()
    assert statuses(jobs.ended(name))[-2:] == ["Stopping", "Stopped"]
    assert len(sagemaker.started) == 1
    go_on.set()


def test_checkpoints_that_come_and_go(jobs):
    """This simulates a program that writes folders, renames them and deletes the oldest."""

    def writes(process: Any) -> int:
        folder = process.base / "checkpoints"
        for number in range(300):
            (folder / "new").mkdir()
            (folder / "new" / "weights").write_text(str(number))
            (folder / "new").rename(folder / str(number))
            if number > 2:
                shutil.rmtree(folder / str(number - 3))
        (folder / "last").write_text("1")
        process.asked_to_end.wait()
        return 0

    jobs.sagemaker.work = writes
    name = jobs.create(**SPOT)
    eventually(lambda: "s3://data/checkpoints/last" in jobs.objects.content, "copying goes on")
    jobs.stop(name)
    assert jobs.ended(name)["TrainingJobStatus"] == "Stopped"
    assert jobs.objects.content["s3://data/checkpoints/299/weights"] == b"299"
