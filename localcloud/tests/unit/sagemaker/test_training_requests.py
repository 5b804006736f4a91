"""SageMaker's API for training jobs: error messages, lists, tags."""

import uuid

import pytest
from botocore.exceptions import ClientError

from localcloud.json_api import Refused
from localcloud.sagemaker.training.plan import Place, read_plan
from localcloud.service_models import check
from localcloud.tests.helpers.training_requests import ASKED, SOURCE, channel


def algorithm(**more):
    return {"AlgorithmSpecification": {**ASKED["AlgorithmSpecification"], **more}}


def error_of(call, **arguments):
    with pytest.raises(ClientError) as raised:
        call(**arguments)
    return raised.value.response["Error"]


@pytest.fixture
def name():
    return f"job-{uuid.uuid4().hex[:8]}"


@pytest.mark.parametrize(
    ("more", "sentence"),
    [
        (
            {"TrainingJobName": "a_b"},
            "1 validation error detected: Value 'a_b' at 'trainingJobName' failed to satisfy constraint: "
            "Member must satisfy regular expression pattern: [a-zA-Z0-9](-*[a-zA-Z0-9]){0,62}",
        ),
        ({"RoleArn": None}, "Value null at 'roleArn' failed to satisfy constraint: Member must not be null"),
        ({"RoleArn": None, "OutputDataConfig": None}, "2 validation errors detected"),
        ({"StoppingCondition": {"MaxRuntimeInSeconds": 0}}, "Value '0' at 'stoppingCondition.maxRuntimeInSeconds'"),
        ({"HyperParameters": {"epochs": 3}}, "at 'hyperParameters.epochs.member' failed"),
        (algorithm(TrainingInputMode="Pie"), "Member must satisfy enum value set: [Pipe, File, FastFile]"),
        (channel({"S3DataType": "S3Prefix"}), "'inputDataConfig.1.member.dataSource.s3DataSource.s3Uri'"),
    ],
)
def test_the_models_constraints(more, sentence):
    with pytest.raises(Refused) as refused:
        check("sagemaker", "CreateTrainingJob", {**ASKED, **more})
    assert refused.value.code == "ValidationException"
    assert sentence in refused.value.message


def test_a_request_that_is_right():
    check("sagemaker", "CreateTrainingJob", {**ASKED, **channel(), "Tags": [{"Key": "\u00e9", "Value": ""}]})


@pytest.mark.parametrize(
    ("more", "sentence"),
    [
        ({"TensorBoardOutputConfig": {"S3OutputPath": "s3://a/b"}}, "TensorBoardOutputConfig is not supported"),
        (algorithm(ContainerArguments=["a"]), r"AlgorithmSpecification\.ContainerArguments is not supported"),
        ({"AlgorithmSpecification": {"TrainingInputMode": "File"}}, "no TrainingImage"),
        (algorithm(TrainingInputMode="Pipe") | channel(), "comes in mode Pipe"),
        (channel(InputMode="Pipe"), "comes in mode Pipe"),
        (channel(CompressionType="Gzip"), "expected None"),
        (channel({**SOURCE, "S3DataType": "AugmentedManifestFile"}), "reads ManifestFile and S3Prefix"),
        ({"InputDataConfig": [{"ChannelName": "a", "DataSource": {"FileSystemDataSource": {}}}]}, "reads ManifestFile"),
        (channel({**SOURCE, "S3Uri": "https://data/train"}), r"expected s3://BUCKET/KEY"),
        ({"ResourceConfig": {"InstanceType": "ml.m5.large", "InstanceCount": 2}}, "InstanceCount 1"),
        ({"OutputDataConfig": {"S3OutputPath": "s3://m", "CompressionType": "NONE"}}, r"model\.tar\.gz"),
        ({"CheckpointConfig": {"S3Uri": "s3://c", "LocalPath": "/tmp/c"}}, "only supports folders below /opt/ml"),
        ({"CheckpointConfig": {"S3Uri": "s3://c", "LocalPath": "/opt/ml/../c"}}, "only supports folders below /opt/ml"),
        ({"EnableManagedSpotTraining": True}, "Invalid MaxWaitTimeInSeconds"),
        ({"StoppingCondition": {"MaxWaitTimeInSeconds": 9}}, "for managed spot training"),
        (algorithm(MetricDefinitions=[{"Name": "m", "Regex": "("}]), "regex of metric 'm' is invalid"),
        (algorithm(MetricDefinitions=[{"Name": "m", "Regex": "a"}]), "has no group"),
    ],
)
def test_what_the_embedded_cloud_does_not_do(more, sentence):
    with pytest.raises(ValueError, match=sentence):
        read_plan({**ASKED, **more})


@pytest.mark.parametrize(
    ("url", "place", "below"),
    [
        ("s3://b", Place("b", ""), "s3://b/x"),
        ("s3://b/k/", Place("b", "k/"), "s3://b/k/x"),
        ("s3://b/k?a#c", Place("b", "k?a#c"), "s3://b/k?a#c/x"),
    ],
)
def test_places_in_s3(url, place, below):
    assert Place.of(url) == place
    assert str(place.below("x")) == below


def test_a_name_is_taken_for_good(sagemaker, name):
    sagemaker.control.create_training_job(**{**ASKED, "TrainingJobName": name})
    error = error_of(sagemaker.control.create_training_job, **{**ASKED, "TrainingJobName": name})
    assert error["Code"] == "ResourceInUse"
    assert error["Message"].endswith(f"already exists (arn:aws:sagemaker:us-east-1:123456789012:training-job/{name})")


@pytest.mark.parametrize("operation", ["describe_training_job", "stop_training_job"])
def test_an_unknown_job(sagemaker, operation):
    error = error_of(getattr(sagemaker.control, operation), TrainingJobName="nobodys")
    assert (error["Code"], error["Message"]) == ("ValidationException", "Requested resource not found.")


@pytest.mark.parametrize(
    ("more", "sentence"),
    [
        (channel(), 'No S3 objects found under S3 URL "s3://data/train" given in input data source'),
        ({"RoleArn": "arn:aws:iam::123456789012:role/nobody"}, "Could not assume role"),
    ],
)
def test_what_is_asked_before_a_job_is_taken(sagemaker, name, more, sentence):
    error = error_of(sagemaker.control.create_training_job, **{**ASKED, "TrainingJobName": name, **more})
    assert error["Code"] == "ValidationException"
    assert sentence in error["Message"]
    assert error_of(sagemaker.control.describe_training_job, TrainingJobName=name)["Code"] == "ValidationException"


def test_jobs_are_listed_the_newest_first(sagemaker, name):
    names = [f"{name}-{number}" for number in range(3)]
    for case in names:
        sagemaker.control.create_training_job(**{**ASKED, "TrainingJobName": case})

    def listed(**asked):
        answer = sagemaker.control.list_training_jobs(NameContains=name, **asked)
        return [job["TrainingJobName"] for job in answer["TrainingJobSummaries"]], answer.get("NextToken")

    assert listed() == (names[::-1], None)
    assert listed(SortBy="Name", SortOrder="Ascending") == (names, None)
    assert listed(MaxResults=2) == (names[:0:-1], "2")
    assert listed(MaxResults=2, NextToken="2") == (names[:1], None)
    assert listed(StatusEquals="Failed") == ([], None)
    created = sagemaker.control.describe_training_job(TrainingJobName=names[1])["CreationTime"]
    assert listed(CreationTimeAfter=created)[0] in (
        [names[2]],
        [names[2], names[1]],
    )  # requests have times in whole seconds
    assert error_of(sagemaker.control.list_training_jobs, NextToken="x")["Message"] == "The NextToken is invalid."


def test_tags(sagemaker, name):
    tags = [{"Key": "a", "Value": "1"}]
    arn = sagemaker.control.create_training_job(**{**ASKED, "TrainingJobName": name, "Tags": tags})["TrainingJobArn"]
    sagemaker.control.add_tags(ResourceArn=arn, Tags=[{"Key": "b", "Value": "2"}])
    sagemaker.control.delete_tags(ResourceArn=arn, TagKeys=["a"])
    assert sagemaker.control.list_tags(ResourceArn=arn)["Tags"] == [{"Key": "b", "Value": "2"}]
    assert sagemaker.jobs.find(name).tags == ({"Key": "b", "Value": "2"},)
    assert (
        error_of(sagemaker.control.list_tags, ResourceArn=f"{arn}-gone")["Message"] == "Requested resource not found."
    )
