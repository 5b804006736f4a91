"""Create the services that the functions of `CentralTraining` need in addition to the stores.

`CentralTraining` is the state machine of central trainings. Its handlers in `lambdas/central/` call these functions
once, when they are imported, and pass the results to their steps. `state_entry.py` has the stores, and explains the
steps.

`named` returns environment variables, and raises if one is missing, so that the cold start fails. `client` creates a
boto3 client, and `PATIENT` gives it the long time-outs of a state.
"""

import json
import os
from collections.abc import Mapping

from edgetrain.deployment.handlers.lambda_runtime import PATIENT, client, named
from edgetrain.server.central.start_training import Platform
from edgetrain.server.state.central.feedback import FeedbackStore
from edgetrain.server.state.central.jobs import SageMakerJobs
from edgetrain.storage.s3 import S3ObjectStore


def platform(environment: Mapping[str, str] = os.environ) -> Platform:
    """Return what StartTraining needs to describe a SageMaker job: image, role, default instance type and buckets.

    `TRAINING_GPUS` is "yes" if the image supports GPUs. `TRAINING_KEY_ARN` is set only if the buckets have a
    customer-managed key. `TRAINING_TAGS` has the jobs' tags in JSON.
    """
    names = ("TRAINING_IMAGE", "TRAINING_ROLE_ARN", "TRAINING_INSTANCE_TYPE", "TRAINING_GPUS")
    image, role_arn, instance_type, gpus = named(environment, *names)
    data, models = named(environment, "DATA_BUCKET", "MODELS_BUCKET")
    (tags,) = named(environment, "TRAINING_TAGS")
    return Platform(
        image,
        role_arn,
        instance_type,
        {"data": data, "models": models},
        trains_on_gpus=gpus == "yes",
        key_arn=environment.get("TRAINING_KEY_ARN"),
        tags=json.loads(tags),
    )


def accepted_feedback(environment: Mapping[str, str] = os.environ) -> FeedbackStore:
    """Return the store of feedback, from which StartTraining takes the images that reviewers have accepted.

    The rows are in the state table (`LEDGER_TABLE`), and the images in DataBucket.
    """
    table, bucket = named(environment, "LEDGER_TABLE", "DATA_BUCKET")
    data = S3ObjectStore(client("s3", PATIENT), bucket)
    return FeedbackStore(client("dynamodb", PATIENT), table, data)


def jobs() -> SageMakerJobs:
    """Return the reader of SageMaker's training jobs, which WriteTrainingReport asks what a job has used."""
    return SageMakerJobs(client("sagemaker", PATIENT))
