"""Create the services that the functions of `CentralTraining` need in addition to the stores."""

import os
from collections.abc import Mapping

from edgetrain.deployment.handlers.lambda_runtime import PATIENT, client, named
from edgetrain.server.central.start_training import Platform
from edgetrain.server.state.central.feedback import FeedbackStore
from edgetrain.server.state.central.jobs import SageMakerJobs
from edgetrain.storage.s3 import S3ObjectStore


def platform(environment: Mapping[str, str] = os.environ) -> Platform:
    """Return the resources for training jobs; if a name is missing, the cold start fails."""
    names = ("TRAINING_IMAGE", "TRAINING_ROLE_ARN", "TRAINING_INSTANCE_TYPE", "TRAINING_GPUS")
    image, role_arn, instance_type, gpus = named(environment, *names)
    data, models = named(environment, "DATA_BUCKET", "MODELS_BUCKET")
    return Platform(
        image,
        role_arn,
        instance_type,
        {"data": data, "models": models},
        trains_on_gpus=gpus == "yes",
        key_arn=environment.get("TRAINING_KEY_ARN"),
    )


def accepted_feedback(environment: Mapping[str, str] = os.environ) -> FeedbackStore:
    """Return the feedback in `LEDGER_TABLE` and `DATA_BUCKET`."""
    table, bucket = named(environment, "LEDGER_TABLE", "DATA_BUCKET")
    data = S3ObjectStore(client("s3", PATIENT), bucket)
    return FeedbackStore(client("dynamodb", PATIENT), table, data)


def jobs() -> SageMakerJobs:
    """Return SageMaker's training jobs."""
    return SageMakerJobs(client("sagemaker", PATIENT))
