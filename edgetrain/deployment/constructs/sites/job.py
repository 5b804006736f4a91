"""The SageMaker job that trains at a site instead of a Lambda function, if the site's policy has an instance type.

This file declares the job's image and role, and builds the request with which the site's state machine starts it.

A *site* is an organisation that trains on its own data, here in its own AWS account. Its *policy* has its owner's
limits on what runs and what leaves. An *attempt* is the id of one piece of the site's work.
"""

import math
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from aws_cdk import Aws, Stack
from aws_cdk import aws_iam as iam
from aws_cdk import aws_s3 as s3
from constructs import Construct

from edgetrain.clients.shared import layout
from edgetrain.contracts import SitePolicy
from edgetrain.contracts.sites.hyperparameters import policy_parts
from edgetrain.deployment.constructs.container_image import ContainerImage
from edgetrain.deployment.constructs.network import JOB_VPC_ACTIONS, Network
from edgetrain.deployment.constructs.sagemaker_role import JOBS_LOG_GROUP, SageMakerRole
from edgetrain.deployment.naming import DEPLOYMENT_TAG

#: The Dockerfile's target, and the beginning of the jobs' names.
TARGET = "site"
JOB_PREFIX = "edgetrain-site-"


class SiteTrainingJob(Construct):
    """Creates `role`, with `grants` and what SageMaker itself needs. `context` is the image's build context.

    `bucket` is the site's own, and the job runs in the isolated subnets of `network`.
    """

    def __init__(
        self,
        scope: Construct,
        construct_id: str,
        *,
        policy: SitePolicy,
        context: Path,
        bucket: s3.IBucket,
        network: Network,
        grants: Sequence[iam.PolicyStatement],
    ) -> None:
        super().__init__(scope, construct_id)
        self._policy = policy
        self._bucket = bucket
        self._network = network
        self._image = ContainerImage.build(self, context, TARGET)
        self.role = SageMakerRole(
            self,
            "Job",
            repository_arn=self._image.repository_arn,
            log_groups=f"{JOBS_LOG_GROUP}*",
            # The CloudWatch namespace of the jobs' metrics has the same name as their log group.
            namespace=JOBS_LOG_GROUP,
            # SageMaker needs these actions to create the job's network interfaces in the VPC.
            more=[*grants, iam.PolicyStatement(actions=[*JOB_VPC_ACTIONS], resources=["*"])],
        ).role

    def build_state_fields(self, step: str, seconds: int | str) -> dict[str, Any]:
        """Return the fields of a state that runs `step` as a job, for the attempt that the state's input names.

        `step` selects what the job's container does: `read`, `work` or `compare`. `seconds` is the time limit: a
        number, or a JSONPath to one. The state passes its input on, with the job's final status in `job.status`.
        """
        # In a state's JSON, a field whose name ends in `.$` takes its value from the state's input.
        is_path = isinstance(seconds, str)
        network = self._network
        parameters: dict[str, Any] = {
            "TrainingJobName.$": f"States.Format('{JOB_PREFIX}{{}}-{step}', $.attempt)",
            "AlgorithmSpecification": {"TrainingImage": self._image.uri, "TrainingInputMode": "File"},
            "RoleArn": self.role.role_arn,
            # A hyperparameter's length is limited, so `policy_parts` cuts the policy's JSON into several.
            "HyperParameters": {"step": step, "attempt.$": "$.attempt", **policy_parts(self._policy)},
            # Without a region boto3 would call S3 in us-east-1, which the VPC's endpoint does not reach.
            "Environment": {"SITE_BUCKET": self._bucket.bucket_name, "AWS_DEFAULT_REGION": Aws.REGION},
            # SageMaker requires an output path. The job writes no files to it.
            "OutputDataConfig": {"S3OutputPath": self._bucket.s3_url_for_object(f"{layout.OUTBOX}jobs")},
            "ResourceConfig": {
                "InstanceCount": 1,
                "InstanceType": self._policy.instance_type,
                "VolumeSizeInGB": math.ceil(self._policy.disk_mb / 1024),
            },
            "VpcConfig": {
                "Subnets": [subnet.subnet_id for subnet in network.vpc.isolated_subnets],
                "SecurityGroupIds": [network.security_group.security_group_id],
            },
            "StoppingCondition": {"MaxRuntimeInSeconds.$" if is_path else "MaxRuntimeInSeconds": seconds},
        }
        # CloudFormation does not create the job, so the stack's tag has to be passed on. A user's own stack has none.
        if deployment := Stack.of(self).tags.tag_values().get(DEPLOYMENT_TAG):
            parameters["Tags"] = [{"Key": DEPLOYMENT_TAG, "Value": deployment}]
        # The state's own limit also covers the wait for an instance, which SageMaker's does not.
        return {
            "Parameters": parameters,
            "TimeoutSecondsPath" if is_path else "TimeoutSeconds": seconds,
            "ResultSelector": {"status.$": "$.TrainingJobStatus"},
            "ResultPath": "$.job",
        }
