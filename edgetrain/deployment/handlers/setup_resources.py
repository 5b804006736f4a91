"""What the custom resources `Setup` and `Operator` do, with the steps of `edgetrain.server.setup`.

`Setup` fills a new deployment with its *parts*: the web app, the sample digits and two pretrained detectors. Each part
arrives as a zip file among the CDK's assets. `Operator` invites the first person who may sign in. Both return a
sentence that becomes an output of the stack, also if they fail (docs/adr/0011).

`Attempts.run` runs a step within the invocation's remaining time, and may repeat it, so each step has to be safe to
repeat. It returns None, or the reason for the failure. `translated` turns AWS's errors for a missing object or a
temporary fault into Edgetrain's; its argument names the resource in their message.
"""

import io
import logging
import zipfile
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import cache, partial
from typing import Any, Final

from pydantic import BaseModel

from edgetrain.aws.setup_parts import PARTS, Part
from edgetrain.contracts.detectors import COCO_TASK, PRETRAINED_TASK
from edgetrain.contracts.sample_inputs import SAMPLE_TASK
from edgetrain.deployment.handlers.attempts import Attempts
from edgetrain.deployment.handlers.lambda_runtime import PATIENT, client
from edgetrain.server.setup.detectors import FirstDetectors
from edgetrain.server.setup.invitation import OperatorInvitation
from edgetrain.server.setup.pretrained import PretrainedDetector, register_small_detector
from edgetrain.server.setup.sample import Sample, add_sample, is_sample_in_use
from edgetrain.server.setup.web_site import CUSTOM_PAGE_STAYS, Site, SitePublisher, make_config
from edgetrain.server.state.central.endpoints import SageMakerEndpoints
from edgetrain.server.state.central.promotions import Promotions
from edgetrain.server.state.current_task import find_index
from edgetrain.server.state.published_versions import read_manifests
from edgetrain.server.state.state_table import DynamoStateTable
from edgetrain.storage.failures import translated
from edgetrain.storage.s3 import S3ObjectStore

logger = logging.getLogger(__name__)

#: While a stack has one of these statuses, its bucket is about to be deleted.
#: `Setup` is also deleted when an update drops it or is rolled back, and then the web app has to stay.
STACK_ENDS: Final = frozenset({"DELETE_IN_PROGRESS", "ROLLBACK_IN_PROGRESS"})
NOT_BUILT: Final = "the synthesis could not build it"
#: Frames a failure among the outputs, which the CDK prints alike, below its green tick.
RULE: Final = "!" * 72

#: Returns the boto3 client of a service.
Clients = Callable[[str], Any]


@cache
def create_client(service: str) -> Any:
    """Return a service's client.

    It waits a little longer than the minute after which SageMaker ends a request, so that SageMaker's reason arrives.
    """
    return client(service, replace(PATIENT, read_timeout=70))


class Archive(BaseModel):
    """An asset in the CDK's bucket."""

    bucket: str
    key: str


class SetupProperties(BaseModel):
    """The properties of `Setup` (stacks/constructs/setup.py). `unbuilt` are the wanted parts that have no archive."""

    data_bucket: str
    models_bucket: str
    state_table: str
    endpoints: dict[str, str] = {}
    shared_endpoint: str | None = None
    web_url: str
    web_bucket: str
    distribution: str | None = None
    sign_in_url: str
    client_id: str
    archives: dict[Part, Archive] = {}
    unbuilt: list[Part] = []


class SetupResource:
    """Fills the buckets of a deployment."""

    def __init__(self, properties: Mapping[str, Any], clients: Clients) -> None:
        self._given = given = SetupProperties.model_validate(properties)
        self._clients = clients
        self._data = S3ObjectStore(clients("s3"), given.data_bucket)
        self._models = S3ObjectStore(clients("s3"), given.models_bucket)
        self._state_table = DynamoStateTable(clients("dynamodb"), given.state_table)
        self._notes: list[str] = []

    def fill(self, attempts: Attempts, command: str) -> str:
        """Add each part, whatever becomes of the others, and return the result.

        `command` is the remedy for a failure.
        """
        steps = {"web": self._publish, "digits": self._add_digits, "objects": self._add_small, "coco": self._add_coco}
        missing = []
        for part, title in PARTS.items():
            failure = None
            if part in self._given.archives:
                failure = attempts.run(steps[part])
            elif part in self._given.unbuilt:
                failure = attempts.run(partial(self._require_earlier, part))
            if failure is not None:
                missing.append(f"{title} ({failure})")
        # A step that was retried may have added its note twice. `dict.fromkeys` drops the repeats.
        notes = dict.fromkeys(self._notes)
        if missing:
            return "\n".join([report_gaps(missing, command), *notes])
        return " ".join(["Complete: run the command of StartRound, and open WebUrl.", *notes])

    def empty_site(self, stack_id: str) -> None:
        """Delete the web app's files if the stack is being deleted: CloudFormation deletes only an empty bucket."""
        with translated("the stack"):
            (stack,) = self._clients("cloudformation").describe_stacks(StackName=stack_id)["Stacks"]
            if stack["StackStatus"] in STACK_ENDS:
                self._connect_site().remove()

    def _require_earlier(self, part: Part) -> None:
        """Raise `LookupError` for a part without an archive, unless an earlier deployment has added it.

        An earlier web app does not count, because the web app changes between deployments.
        """
        if part == "digits" and is_sample_in_use(self._data, self._models):
            return
        # The two detectors' parts are named like their tasks, so this looks for a published version of that task.
        if part in (PRETRAINED_TASK, COCO_TASK) and read_manifests(self._models, part):
            return
        raise LookupError(NOT_BUILT)

    def _publish(self) -> None:
        # Publish the web app, unless the bucket has a page of the user's own.
        publisher = self._connect_site()
        with translated("the web app's bucket"):
            if not publisher.publish_unless_custom(partial(self._read_archive, "web"), logger.info):
                self._notes.append(CUSTOM_PAGE_STAYS)

    def _add_digits(self) -> None:
        add_sample(self._data, self._models, lambda: Sample.from_entries(self._read_archive("digits")), logger.info)
        if find_index(self._data, SAMPLE_TASK) is None:
            self._notes.append("You use task digits without imported data, so the sample was left out.")

    # The "small" detector is the pretrained one of the task `objects`.
    def _add_small(self) -> None:
        detector = PretrainedDetector.from_entries(self._read_archive("objects"))
        register_small_detector(self._models, self._state_table, detector, logger.info)
        self._connect_detectors().serve_small(detector)

    def _add_coco(self) -> None:
        detector = PretrainedDetector.from_entries(self._read_archive("coco"))
        if self._connect_detectors().serve_coco(detector) == "name_taken":
            self._notes.append("You have your own task coco, so the pretrained detector of that name was left out.")

    def _read_archive(self, part: Part) -> dict[str, bytes]:
        archive = self._given.archives[part]
        with translated(f"the asset {archive.key}"):
            body = self._clients("s3").get_object(Bucket=archive.bucket, Key=archive.key)["Body"].read()
        with zipfile.ZipFile(io.BytesIO(body)) as opened:
            return {name: opened.read(name) for name in opened.namelist()}

    def _connect_site(self) -> SitePublisher:
        given = self._given
        config = make_config(given.sign_in_url, given.client_id, given.endpoints)
        site = Site(url=given.web_url, bucket=given.web_bucket, distribution=given.distribution, config=config)
        return SitePublisher(site, self._clients("s3"), self._clients("cloudfront"))

    def _connect_detectors(self) -> FirstDetectors:
        given = self._given
        return FirstDetectors(
            data=self._data,
            models=self._models,
            state_table=self._state_table,
            promotions=Promotions(s3=self._clients("s3"), bucket=given.models_bucket),
            endpoints=SageMakerEndpoints(self._clients("sagemaker-runtime"), given.endpoints, given.shared_endpoint),
            own_endpoints=given.endpoints,
            say=logger.info,
        )


def invite_operator(properties: Mapping[str, Any], clients: Clients, attempts: Attempts, command: str) -> str:
    """Do the work of `Operator`, and return the result. `command` is the remedy for a failure."""
    address = properties["address"]
    invitation = OperatorInvitation(clients("cognito-idp"), properties["user_pool"], address, properties["web_url"])

    def send() -> None:
        with translated("the user pool"):
            invitation.send()

    if (failure := attempts.run(send)) is not None:
        return report_gaps([f"the operator {address} ({failure})"], command)
    if invitation.is_mailed:
        return f"Cognito has mailed a temporary password to {address}. After it has expired, run `{command}`."
    return f"{address} is an operator, whose password is unchanged."


def report_gaps(missing: Sequence[str], command: str) -> str:
    """Return the result of a failure: a framed block with what is `missing`, and the `command` that adds it."""
    lines = ["THE SETUP HAS FAILED, although the stack is deployed. It has not added:"]
    lines += [f"  - {part}" for part in missing]
    lines += ["To finish it, run:", f"  {command}"]
    return "\n".join(["INCOMPLETE", "", RULE, *lines, RULE, ""])
