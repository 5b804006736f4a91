"""Read SageMaker's descriptions of jobs."""

import boto3
import pytest
from botocore.exceptions import ClientError
from botocore.stub import Stubber

from edgetrain.errors import TransientError
from edgetrain.server.state.central.jobs import JobUsage, SageMakerJobs

RESOURCES = {"InstanceType": "ml.m5.xlarge", "InstanceCount": 2, "VolumeSizeInGB": 30}
TOLD = {
    "TrainingJobName": "j",
    "TrainingJobArn": "arn:aws:sagemaker:us-east-1:123456789012:training-job/j",
    "ModelArtifacts": {"S3ModelArtifacts": "s3://b/m"},
    "TrainingJobStatus": "Completed",
    "SecondaryStatus": "Completed",
    "AlgorithmSpecification": {"TrainingInputMode": "File"},
    "ResourceConfig": RESOURCES,
    "StoppingCondition": {},
    "CreationTime": 0,
}


@pytest.fixture
def stubbed():
    client = boto3.client("sagemaker", region_name="us-east-1", aws_access_key_id="a", aws_secret_access_key="b")
    with Stubber(client) as stub:
        yield SageMakerJobs(client), stub


@pytest.mark.parametrize("times", [{}, {"TrainingTimeInSeconds": 90, "BillableTimeInSeconds": 30}])
def test_a_job_and_what_it_used(stubbed, times):
    jobs, stub = stubbed
    stub.add_response("describe_training_job", {**TOLD, **times}, {"TrainingJobName": "j"})
    seconds = (90, 30) if times else (None, None)
    assert jobs.usage("j") == JobUsage(
        instance_type="ml.m5.xlarge", instances=2, seconds=seconds[0], billed_seconds=seconds[1]
    )


def test_no_such_job(stubbed):
    jobs, stub = stubbed
    stub.add_client_error("describe_training_job", "ValidationException", "Requested resource not found.")
    assert jobs.usage("j") is None


@pytest.mark.parametrize(
    ("code", "raised"), [("ThrottlingException", TransientError), ("AccessDeniedException", ClientError)]
)
def test_what_is_no_answer_is_an_error(stubbed, code, raised):
    jobs, stub = stubbed
    stub.add_client_error("describe_training_job", code)
    with pytest.raises(raised):
        jobs.usage("j")
