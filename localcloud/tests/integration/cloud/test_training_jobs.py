"""SageMaker with a tiny image: training jobs through the API, across restarts of the cloud, and in state machines."""

import io
import json
import os
import signal
import tarfile
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import psutil
import pytest
from botocore.exceptions import ClientError

from localcloud import process
from localcloud.cloud import IMAGES
from localcloud.ecr import CONTEXT, DESCRIPTION, REPOSITORY_URI
from localcloud.process import RunningCloud
from localcloud.tests.helpers.empty_cloud import make_client
from localcloud.tests.helpers.waiting import eventually

TAG = "c0ffee" * 10
IMAGE = f"{REPOSITORY_URI}:{TAG}"
BUCKET = "jobs"
ROLE_NAME = "trainer"
DOCKERFILE = 'FROM python:3 AS base\nFROM base AS train\nENTRYPOINT ["python", "program.py"]\nCMD ["train"]\n'
#: A hyperparameter selects the program's behaviour. With a checkpoint, it ends immediately.
#: Without one, `wait` writes one and waits.
PROGRAM = """
import json, os, pathlib, signal, sys, time

base = pathlib.Path(os.environ["SAGEMAKER_BASE_DIR"])
wanted = json.loads((base / "input/config/hyperparameters.json").read_text())["do"]
model, checkpoint = base / "model", base / "checkpoints" / "step"
assert sys.argv[1:] == ["train"], sys.argv

def say(line):
    print(line, flush=True)

def stop(*_):
    (model / "stopped").write_text("in time")
    sys.exit(0)

if wanted == "fail":
    (base / "output/failure").write_text("no data that I like")
    sys.exit(3)
if wanted == "wait" and not checkpoint.exists():
    signal.signal(signal.SIGTERM, stop)
    checkpoint.parent.mkdir(exist_ok=True)
    checkpoint.write_text("1")
    say("waiting")
    while True:
        time.sleep(0.05)
files = sorted(path for path in (base / "input/data").rglob("*") if path.is_file())
told = {str(path.relative_to(base / "input/data")): path.read_text() for path in files}
told["checkpoint"] = checkpoint.read_text() if checkpoint.exists() else None
told["job"] = os.environ["TRAINING_JOB_NAME"]
(model / "told.json").write_text(json.dumps(told))
say("loss=0.5")
say("loss=0.25")
"""
#: The same image as an endpoint answers every request with OK.
SERVING = """
import http.server, os

class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()

http.server.HTTPServer((os.environ["SERVE_HOST"], int(os.environ["SAGEMAKER_BIND_TO_PORT"])), Handler).serve_forever()
"""


def put_image(data_dir: Path) -> None:
    """Add the image to the cloud, as if an assembly had it."""
    context = data_dir / IMAGES / TAG / CONTEXT
    context.mkdir(parents=True)
    (context / "Dockerfile").write_text(DOCKERFILE)
    (context / "program.py").write_text(f"import sys\nif sys.argv[1] == 'serve':\n    import serving\n{PROGRAM}")
    (context / "serving.py").write_text(SERVING)
    (context.parent / DESCRIPTION).write_text(json.dumps({"dockerfile": "Dockerfile", "target": "train"}))


def asked(name: str, do: str, **more: Any) -> dict[str, Any]:
    """Return parameters for CreateTrainingJob."""
    return {
        "TrainingJobName": name,
        "AlgorithmSpecification": {
            "TrainingImage": IMAGE,
            "TrainingInputMode": "File",
            "MetricDefinitions": [{"Name": "loss", "Regex": r"loss=(\S+)"}],
        },
        "HyperParameters": {"do": do},
        "RoleArn": f"arn:aws:iam::123456789012:role/{ROLE_NAME}",
        "OutputDataConfig": {"S3OutputPath": f"s3://{BUCKET}/out"},
        "ResourceConfig": {"InstanceType": "ml.m5.large", "InstanceCount": 1, "VolumeSizeInGB": 1},
        "StoppingCondition": {"MaxRuntimeInSeconds": 60},
        **more,
    }


def document(*statements: dict[str, Any]) -> dict[str, Any]:
    return {"Version": "2012-10-17", "Statement": statements}


class Jobs:
    """A cloud with a bucket, a role for jobs, and methods for the tests."""

    def __init__(self, running: RunningCloud) -> None:
        self.running = running

    def client(self, service: str) -> Any:
        return make_client(self.running.endpoint, service)

    def create(self, name: str, do: str, **more: Any) -> None:
        self.client("sagemaker").create_training_job(**asked(name, do, **more))

    def describe(self, name: str) -> dict[str, Any]:
        return self.client("sagemaker").describe_training_job(TrainingJobName=name)

    def ended(self, name: str) -> dict[str, Any]:
        eventually(lambda: self.describe(name)["TrainingJobStatus"] in {"Completed", "Failed", "Stopped"}, "it ends")
        return self.describe(name)

    def model(self, name: str) -> dict[str, bytes]:
        body = self.client("s3").get_object(Bucket=BUCKET, Key=f"out/{name}/output/model.tar.gz")["Body"].read()
        with tarfile.open(fileobj=io.BytesIO(body)) as archive:
            return {member.name: archive.extractfile(member).read() for member in archive.getmembers()}

    def waiting(self, name: str) -> psutil.Process:
        """Return the process of a waiting job, once it waits."""

        def find() -> psutil.Process | None:
            for child in psutil.Process(self.running.pid).children():
                with suppress(psutil.Error):
                    if child.environ().get("TRAINING_JOB_NAME") == name:
                        return child
            return None

        found = eventually(find, "it runs")
        eventually(lambda: self.log(name), "it waits")
        return found

    def log(self, name: str) -> list[str]:
        """Return a job's output in CloudWatch Logs."""
        logs = self.client("logs")
        group = "/aws/sagemaker/TrainingJobs"
        with suppress(ClientError):  # the log group does not exist before the first line
            streams = logs.describe_log_streams(logGroupName=group, logStreamNamePrefix=f"{name}/algo-1-")["logStreams"]
            named = {"logGroupName": group, "logStreamName": streams[0]["logStreamName"]} if streams else None
            return [event["message"] for event in logs.get_log_events(**named)["events"]] if named else []
        return []

    def machine_role(self, name: str, without: str = "") -> str:
        """Return a role for state machines that start this job, with the CDK's permissions except for one action."""
        job = f"arn:aws:sagemaker:us-east-1:123456789012:training-job/{name}*"
        actions = {
            f"sagemaker:{verb}" for verb in ("CreateTrainingJob", "DescribeTrainingJob", "StopTrainingJob", "AddTags")
        }
        grants = [{"Effect": "Allow", "Action": sorted(actions - {without}), "Resource": job}]
        if without != "iam:PassRole":
            passed = {"StringEquals": {"iam:PassedToService": "sagemaker.amazonaws.com"}}
            arn = f"arn:aws:iam::123456789012:role/{ROLE_NAME}"
            grants.append({"Effect": "Allow", "Action": "iam:PassRole", "Resource": arn, "Condition": passed})
        return self.make_role(f"machine-{name}", "states.amazonaws.com", *grants)

    def make_role(self, name: str, service: str, *grants: dict[str, Any]) -> str:
        """Create a role in its own stack, so that it is restored with the cloud."""
        trust = {"Effect": "Allow", "Principal": {"Service": service}, "Action": "sts:AssumeRole"}
        policy = {"PolicyName": "Grants", "PolicyDocument": document(*grants)}
        properties = {"RoleName": name, "AssumeRolePolicyDocument": document(trust), "Policies": [policy]}
        template = {"Resources": {"Role": {"Type": "AWS::IAM::Role", "Properties": properties}}}
        self.client("cloudformation").create_stack(StackName=name, TemplateBody=json.dumps(template))
        return f"arn:aws:iam::123456789012:role/{name}"

    def start(self, name: str, role: str, states_of: dict[str, Any], first: str = "Only") -> str:
        """Start an execution of a new state machine, and return its ARN."""
        states = self.client("stepfunctions")
        machine = json.dumps({"StartAt": first, "States": states_of})
        arn = states.create_state_machine(name=name, definition=machine, roleArn=role)["stateMachineArn"]
        return states.start_execution(stateMachineArn=arn)["executionArn"]

    def execution(self, arn: str) -> dict[str, Any]:
        """Wait for the end of an execution, and return it."""
        states = self.client("stepfunctions")
        eventually(lambda: states.describe_execution(executionArn=arn)["status"] != "RUNNING", "it ends")
        return states.describe_execution(executionArn=arn)


@pytest.fixture(scope="module")
def jobs(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Jobs]:
    data_dir = tmp_path_factory.mktemp("jobs")
    put_image(data_dir)
    made = Jobs(process.start(data_dir, port=0))
    try:
        allowed = {"Effect": "Allow", "Action": "s3:*", "Resource": "*"}
        made.make_role(ROLE_NAME, "sagemaker.amazonaws.com", allowed)
        made.client("s3").create_bucket(Bucket=BUCKET)
        yield made
    finally:
        process.stop(data_dir)


def source(name: str) -> list[dict[str, Any]]:
    place = {"S3DataType": "S3Prefix", "S3Uri": f"s3://{BUCKET}/{name}"}
    return [{"ChannelName": "train", "DataSource": {"S3DataSource": place}}]


def test_from_s3_to_a_model(jobs, name):
    jobs.client("s3").put_object(Bucket=BUCKET, Key=f"{name}/a/b.txt", Body=b"hello")
    jobs.create(name, "train", InputDataConfig=source(name))
    found = jobs.ended(name)
    assert found["TrainingJobStatus"] == "Completed", found
    assert json.loads(jobs.model(name)["told.json"]) == {"train/a/b.txt": "hello", "checkpoint": None, "job": name}
    assert [(metric["MetricName"], metric["Value"]) for metric in found["FinalMetricDataList"]] == [("loss", 0.25)]
    eventually(lambda: jobs.log(name) == ["loss=0.5", "loss=0.25"], "its log is in CloudWatch")


def test_a_job_that_fails_says_why(jobs, name):
    jobs.create(name, "fail")
    found = jobs.ended(name)
    assert (found["TrainingJobStatus"], found["SecondaryStatus"]) == ("Failed", "Failed")
    assert found["FailureReason"] == "AlgorithmError: no data that I like, exit code: 3"


def test_the_role_reads_and_writes_what_it_may(jobs, name):
    """The bucket's policy denies the role access to one object."""
    s3 = jobs.client("s3")
    arn = f"arn:aws:iam::123456789012:role/{ROLE_NAME}"
    s3.put_object(Bucket=BUCKET, Key=f"{name}/secret", Body=b"")
    about = {"Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{BUCKET}/{name}/secret"}
    deny = {"Effect": "Deny", "Principal": {"AWS": arn}, **about}
    s3.put_bucket_policy(Bucket=BUCKET, Policy=json.dumps(document(deny)))
    try:
        jobs.create(name, "train", InputDataConfig=source(name))
        reason = jobs.ended(name)["FailureReason"]
    finally:
        s3.delete_bucket_policy(Bucket=BUCKET)
    assert reason.startswith(f"ClientError: Data download failed:Unable to download object s3://{BUCKET}/{name}/secret")
    assert "is not authorized to perform: s3:GetObject" in reason


@pytest.mark.parametrize("way", ["Stopped", "MaxRuntimeExceeded"])
def test_a_job_that_ends_early_keeps_its_model(jobs, name, way):
    more = {} if way == "Stopped" else {"StoppingCondition": {"MaxRuntimeInSeconds": 2}}
    jobs.create(name, "wait", **more)
    if way == "Stopped":
        jobs.waiting(name)
        jobs.client("sagemaker").stop_training_job(TrainingJobName=name)
    found = jobs.ended(name)
    assert (found["TrainingJobStatus"], found["SecondaryStatus"]) == ("Stopped", way)
    assert jobs.model(name) == {"stopped": b"in time"}


@pytest.mark.parametrize("is_spot", [True, False])
def test_a_process_is_killed(jobs, name, is_spot):
    """This simulates a spot interruption. Any other job fails."""
    limits = {"MaxRuntimeInSeconds": 60, **({"MaxWaitTimeInSeconds": 60} if is_spot else {})}
    kept = {"CheckpointConfig": {"S3Uri": f"s3://{BUCKET}/{name}"}}
    jobs.create(name, "wait", EnableManagedSpotTraining=is_spot, StoppingCondition=limits, **kept)
    process = jobs.waiting(name)
    eventually(lambda: jobs.client("s3").list_objects_v2(Bucket=BUCKET, Prefix=name)["KeyCount"], "it is copied")
    process.kill()
    found = jobs.ended(name)
    if is_spot:
        assert found["TrainingJobStatus"] == "Completed"
        assert "Interrupted" in [transition["Status"] for transition in found["SecondaryStatusTransitions"]]
        assert json.loads(jobs.model(name)["told.json"])["checkpoint"] == "1"
    else:
        assert found["FailureReason"] == "AlgorithmError: , exit code: 137"


# --- in a state machine


def task(resource: str, parameters: dict[str, Any], **more: Any) -> dict[str, Any]:
    return {"Type": "Task", "Resource": f"arn:aws:states:::{resource}", "Parameters": parameters, **more}


def trains(parameters: dict[str, Any]) -> dict[str, Any]:
    """Return the definition of a state machine with a single training task."""
    return {"Only": task("sagemaker:createTrainingJob.sync", parameters, End=True)}


def test_a_state_machine_waits_for_a_job(jobs, name):
    """The role has exactly the permissions that the CDK grants for this task."""
    role = jobs.machine_role(name)
    execution = jobs.start(name, role, trains(asked(name, "train")))
    found = jobs.execution(execution)
    output = json.loads(found["output"])
    assert (output["TrainingJobStatus"], output["TrainingJobName"]) == ("Completed", name)
    assert output["ModelArtifacts"]["S3ModelArtifacts"].endswith(f"{name}/output/model.tar.gz")
    assert output["Tags"]["MANAGED_BY_AWS"] == "STARTED_BY_STEP_FUNCTIONS"
    assert isinstance(output["TrainingEndTime"], int)


def test_a_job_that_fails_fails_its_state(jobs, name):
    role = jobs.machine_role(name)
    execution = jobs.start(name, role, trains(asked(name, "fail")))
    found = jobs.execution(execution)
    assert (found["status"], found["error"]) == ("FAILED", "States.TaskFailed")
    assert json.loads(found["cause"])["FailureReason"] == "AlgorithmError: no data that I like, exit code: 3"


@pytest.mark.parametrize("action", ["sagemaker:CreateTrainingJob", "sagemaker:AddTags", "iam:PassRole"])
def test_what_the_machines_role_needs(jobs, name, action):
    role = jobs.machine_role(name, without=action)
    execution = jobs.start(name, role, trains(asked(name, "train")))
    found = jobs.execution(execution)
    assert (found["status"], found["error"]) == ("FAILED", "SageMaker.AmazonSageMakerException")
    assert f"is not authorized to perform: {action} on resource" in found["cause"]


def test_a_stopped_execution_stops_its_job(jobs, name):
    role = jobs.machine_role(name)
    execution = jobs.start(name, role, trains(asked(name, "wait")))
    jobs.waiting(name)
    jobs.client("stepfunctions").stop_execution(executionArn=execution)
    assert jobs.ended(name)["TrainingJobStatus"] == "Stopped"


def test_a_state_machine_brings_an_endpoint_up_to_date(jobs, name):
    """AWS SDK integrations deploy a retrained model to an endpoint."""
    role = jobs.make_role(
        name, "states.amazonaws.com", {"Effect": "Allow", "Action": ["sagemaker:*", "iam:PassRole"], "Resource": "*"}
    )
    first = f"{name}-1"
    second = f"{name}-2"

    def configure(config: str) -> dict[str, Any]:
        serverless = {"MemorySizeInMB": 1024, "MaxConcurrency": 1}
        variant = {"VariantName": "v", "ModelName": name, "ServerlessConfig": serverless}
        return {"EndpointConfigName": config, "ProductionVariants": [variant]}

    model = {"ModelName": name, "PrimaryContainer": {"Image": IMAGE}, "ExecutionRoleArn": asked(name, "")["RoleArn"]}
    here = {"EndpointName": name}
    is_settled = {"Variable": "$.EndpointStatus", "StringEquals": "InService", "Next": "Configure"}
    steps = {
        "Model": ("createModel", model, "First"),
        "First": ("createEndpointConfig", configure(first), "Create"),
        "Create": ("createEndpoint", {**here, "EndpointConfigName": first}, "Look"),
        "Look": ("describeEndpoint", here, "Settled"),
        "Configure": ("createEndpointConfig", configure(second), "Update"),
        "Update": ("updateEndpoint", {**here, "EndpointConfigName": second}, "Forget"),
        "Forget": ("deleteEndpointConfig", {"EndpointConfigName": first}, "Describe"),
        "Describe": ("describeEndpoint", here, None),
    }
    states = {
        step: task(f"aws-sdk:sagemaker:{action}", given, **({"Next": then} if then else {"End": True}))
        for step, (action, given, then) in steps.items()
    }
    states["Settled"] = {"Type": "Choice", "Choices": [is_settled], "Default": "Pause"}
    states["Pause"] = {"Type": "Wait", "Seconds": 1, "Next": "Look"}
    found = jobs.execution(jobs.start(name, role, states, "Model"))
    assert found["status"] == "SUCCEEDED", (found["error"], found["cause"])
    assert json.loads(found["output"])["EndpointName"] == name
    sagemaker = jobs.client("sagemaker")
    eventually(lambda: sagemaker.describe_endpoint(**here)["EndpointConfigName"] == second, "it is changed")


# --- restarts of the cloud


def test_a_killed_cloud_goes_on_with_its_jobs(jobs, name):
    """The execution that waits for the job also continues. No process survives the cloud."""
    done = f"{name}-done"
    jobs.create(done, "train")
    before = jobs.ended(done)
    role = jobs.machine_role(name)
    kept = {"CheckpointConfig": {"S3Uri": f"s3://{BUCKET}/{name}"}}
    execution = jobs.start(name, role, trains(asked(name, "wait", **kept)))
    process_of_job = jobs.waiting(name)
    eventually(lambda: jobs.client("s3").list_objects_v2(Bucket=BUCKET, Prefix=name)["KeyCount"], "it is copied")
    os.kill(jobs.running.pid, signal.SIGKILL)
    os.waitpid(jobs.running.pid, 0)
    _, alive = psutil.wait_procs([process_of_job], timeout=20)
    assert alive == []
    jobs.running = process.start(jobs.running.data_dir, port=0)

    output = json.loads(jobs.execution(execution)["output"])
    assert output["TrainingJobStatus"] == "Completed"
    assert json.loads(jobs.model(name)["told.json"])["checkpoint"] == "1"
    assert jobs.describe(done) | {"ResponseMetadata": 0} == before | {"ResponseMetadata": 0}
