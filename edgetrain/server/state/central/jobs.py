"""Ask SageMaker what a training job has used."""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, Protocol

from botocore.exceptions import ClientError

from edgetrain.storage.failures import code_of, translated

if TYPE_CHECKING:
    from mypy_boto3_sagemaker import SageMakerClient

#: SageMaker's errors for an unknown job; an invalid name has the same code.
NO_JOB: Final = frozenset({"ValidationException", "ResourceNotFound"})


@dataclass(frozen=True, kw_only=True)
class JobUsage:
    """A job's use of resources.

    `seconds` and `billed_seconds` are for one of its `instances`, and are None while it runs. On spot instances, fewer
    seconds are billed than the training has taken.
    """

    instance_type: str
    instances: int
    seconds: int | None
    billed_seconds: int | None


class Jobs(Protocol):
    """Training jobs by name."""

    def usage(self, name: str) -> JobUsage | None:
        """Return what the job has used, or None if there is no such job."""
        ...


class SageMakerJobs:
    """`Jobs` in an AWS account."""

    def __init__(self, client: "SageMakerClient") -> None:
        self._client = client

    def usage(self, name: str) -> JobUsage | None:
        """See `Jobs`."""
        try:
            # `translated` turns throttling and outages into `TransientError`, and lets the codes in `NO_JOB` pass.
            with translated(f"training job {name}"):
                description = self._client.describe_training_job(TrainingJobName=name)
        except ClientError as error:
            if code_of(error) in NO_JOB:
                return None
            raise
        resources = description["ResourceConfig"]
        return JobUsage(
            instance_type=resources["InstanceType"],
            instances=resources["InstanceCount"],
            seconds=description.get("TrainingTimeInSeconds"),
            billed_seconds=description.get("BillableTimeInSeconds"),
        )
