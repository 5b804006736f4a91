"""A valid request for a training job."""

from localcloud.tests.helpers.sagemaker import IMAGE

ASKED = {
    "TrainingJobName": "job",
    "AlgorithmSpecification": {"TrainingImage": IMAGE, "TrainingInputMode": "File"},
    "RoleArn": "arn:aws:iam::123456789012:role/trainer",
    "OutputDataConfig": {"S3OutputPath": "s3://models"},
    "ResourceConfig": {"InstanceType": "ml.m5.large", "InstanceCount": 1, "VolumeSizeInGB": 1},
    "StoppingCondition": {"MaxRuntimeInSeconds": 60},
}
SOURCE = {"S3DataType": "S3Prefix", "S3Uri": "s3://data/train"}


def channel(source=SOURCE, **more):
    return {"InputDataConfig": [{"ChannelName": "train", "DataSource": {"S3DataSource": source}, **more}]}
