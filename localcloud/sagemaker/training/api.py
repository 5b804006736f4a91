"""The operations of SageMaker's API for training jobs."""

from collections.abc import Callable, Mapping
from typing import Any, Final

from localcloud.json_api import Refused, invalid
from localcloud.place import REGION
from localcloud.sagemaker.storage import RoleRefused, Storage, StorageRefused
from localcloud.sagemaker.training.jobs import NameTaken, TrainingJobs
from localcloud.sagemaker.training.plan import Plan, read_plan
from localcloud.sagemaker.training.record import Record, job_arn
from localcloud.service_models import check

PAGE: Final = 100
#: Parameters of ListTrainingJobs -> function that tests whether a listed job matches the value.
FILTERS: Final[Mapping[str, Callable[[Mapping[str, Any], Any], bool]]] = {
    "CreationTimeAfter": lambda job, time: job["CreationTime"] > time,
    "CreationTimeBefore": lambda job, time: job["CreationTime"] < time,
    "LastModifiedTimeAfter": lambda job, time: job["LastModifiedTime"] > time,
    "LastModifiedTimeBefore": lambda job, time: job["LastModifiedTime"] < time,
    "NameContains": lambda job, part: part in job["TrainingJobName"],
}
ORDERS: Final = {"Name": "TrainingJobName", "CreationTime": "CreationTime", "Status": "TrainingJobStatus"}


class TrainingApi:
    """Answers operations with dictionaries; times are epoch seconds.
    `storage` returns a role's access to S3, or raises RoleRefused.
    """

    def __init__(self, jobs: TrainingJobs, storage: Callable[[str], Storage]) -> None:
        self._jobs = jobs
        self._storage = storage
        self.operations: dict[str, Callable[[dict[str, Any]], dict[str, Any]]] = {
            "CreateTrainingJob": self._create,
            "DescribeTrainingJob": lambda parameters: self._known(parameters).described(),
            "StopTrainingJob": self._stop,
            "ListTrainingJobs": self._list,
        }

    def call(self, operation: str, parameters: dict[str, Any]) -> dict[str, Any]:
        """Execute one of `operations`.

        Raises:
            Refused: the request is rejected.
        """
        # This validates the parameters against the service's model.
        check("sagemaker", operation, parameters)
        return self.operations[operation](parameters)

    def tagged(self, job_name: str) -> None:
        """Save a job's tags after a change."""
        self._jobs.keep_tags(job_name)

    def _create(self, parameters: dict[str, Any]) -> dict[str, Any]:
        try:
            plan = read_plan(parameters)
            # For a name that is taken, `create` must report that, and not a problem with the input.
            if self._jobs.find(plan.name) is None:
                self._check_input(plan)
            return {"TrainingJobArn": self._jobs.create(parameters).arn}
        except (ValueError, RoleRefused) as error:
            raise invalid(str(error)) from error
        except NameTaken as error:
            message = (
                "Training job names must be unique within an AWS account and region, and a training job with this name"
            )
            raise Refused(
                "ResourceInUse", f"{message} already exists ({job_arn(parameters['TrainingJobName'])})"
            ) from error

    def _check_input(self, plan: Plan) -> None:
        """Check, as SageMaker does before it creates a job, that its role works and each input prefix has objects."""
        storage = self._storage(plan.role_arn)
        for channel in plan.channels:
            place = channel.place
            try:
                # A manifest is not checked here. It is read when the job downloads its input.
                is_there = channel.is_manifest or bool(storage.keys(place.bucket, place.key))
            except StorageRefused:
                is_there = False
            if not is_there:
                raise invalid(
                    f'No S3 objects found under S3 URL "{place}" given in input data source. '
                    "Please ensure that the bucket "
                    f"exists in the selected region ({REGION}), that objects exist under that S3 prefix, "
                    "and that the role "
                    f'"{plan.role_arn}" has "s3:ListBucket" permissions on bucket "{place.bucket}".'
                )

    def _known(self, parameters: Mapping[str, Any]) -> Record:
        record = self._jobs.find(parameters["TrainingJobName"])
        if record is None:
            raise invalid("Requested resource not found.")
        return record

    def _stop(self, parameters: dict[str, Any]) -> dict[str, Any]:
        record = self._known(parameters)
        if record.status != "InProgress":
            raise invalid(f"The request was rejected because the training job is in status {record.status}.")
        self._jobs.stop(record.name)
        return {}

    def _list(self, parameters: dict[str, Any]) -> dict[str, Any]:
        """Return a page of jobs, by default the newest first.

        The status filter is applied after paging, so a page can be shorter.
        """
        wanted = {name: value for name, value in parameters.items() if name in FILTERS}
        summaries = [record.summary() for record in self._jobs.all()]
        summaries = [job for job in summaries if all(FILTERS[name](job, value) for name, value in wanted.items())]
        order = ORDERS[parameters.get("SortBy", "CreationTime")]
        summaries.sort(key=lambda job: job[order], reverse=parameters.get("SortOrder", "Descending") == "Descending")
        # The token is the offset into the sorted list.
        start = _start(parameters.get("NextToken"))
        most = parameters.get("MaxResults", PAGE)
        page = [
            job
            for job in summaries[start : start + most]
            if parameters.get("StatusEquals") in {None, job["TrainingJobStatus"]}
        ]
        more = {"NextToken": str(start + most)} if start + most < len(summaries) else {}
        return {"TrainingJobSummaries": page, **more}


def _start(token: str | None) -> int:
    if token is None:
        return 0
    if not token.isdecimal():
        raise invalid("The NextToken is invalid.")
    return int(token)
