"""Make the pretrained detectors of a new deployment live from this machine, for `Deployment.setup`.

There are two: a small one for the task `objects`, and DETR for the task `coco`. DETR is a large detector of the 80
classes of the COCO data set, whose weights are downloaded from the Hugging Face hub. `edgetrain.server.setup.detectors`
does the work; this module gives it the detectors' files and the AWS clients.

A `Connection` creates AWS clients, and a `Federation` has the deployment's stores and its stacks' `outputs`. The
*shared endpoint* is the SageMaker endpoint for all tasks that have none of their own. `say` receives lines of progress.
"""

from dataclasses import dataclass

from botocore.exceptions import BotoCoreError, ClientError

from edgetrain.cloud.connection import Connection
from edgetrain.cloud.federation import Federation
from edgetrain.contracts.detectors import COCO_TASK
from edgetrain.documents.general import CocoState
from edgetrain.errors import EdgetrainError
from edgetrain.operating.setup.converted_detr import detr_files
from edgetrain.operating.setup.pretrained import describe_detr, describe_small_detector
from edgetrain.server.setup.detectors import FirstDetectors
from edgetrain.server.setup.pretrained import PretrainedDetector
from edgetrain.server.state.central.endpoints import SageMakerEndpoints
from edgetrain.server.state.central.promoting import Progress
from edgetrain.server.state.central.promotions import Promotions


@dataclass(frozen=True)
class CocoOutcome:
    """The result of serving DETR as task `coco`. `failure` has the error message if `state` is `failed`."""

    state: CocoState
    failure: str | None = None

    def describe(self) -> str:
        """Return a sentence for the operator, with the next step."""
        return {
            "live": "Task coco detects COCO's 80 classes: try `edgetrain detect IMAGE --task coco`.",
            "skipped": "To add the detector of COCO's 80 classes as task coco, run `edgetrain setup --coco`.",
            "no_endpoint": "The detector coco was left out, because no endpoint can serve it.",
            "name_taken": "You have your own task coco, so the pretrained detector of that name was left out.",
            "failed": f"The detector coco was left out: {self.failure}. To add it, run `edgetrain setup --coco`.",
        }[self.state]


def describe_coco(say: Progress) -> PretrainedDetector:
    """Return DETR as the detector of task `coco`. Loading it may download and convert its weights.

    With `fail_fast`, a hub that does not answer is given up after one time-out, and is not retried for minutes.
    """
    return describe_detr(lambda: detr_files(say, COCO_TASK, fail_fast=True))


def serve_small_detector(connection: Connection, federation: Federation, say: Progress) -> None:
    """Promote the small detector if the shared endpoint serves its task and has no version of it.

    Raises:
        PromotionFailed, TransientError: the endpoint cannot serve it.
    """
    if federation.outputs.shared_endpoint is not None:
        _connect_detectors(connection, federation, say).serve_small(describe_small_detector())


def serve_coco(connection: Connection, federation: Federation, say: Progress, *, is_wanted: bool = True) -> CocoOutcome:
    """Register and promote DETR as task `coco`. A failure is returned, because the deployment works without it.

    If `is_wanted` is False, nothing is downloaded or changed, and the result only reports the present state.
    """
    if federation.outputs.shared_endpoint is None:
        return CocoOutcome("no_endpoint")
    detectors = _connect_detectors(connection, federation, say)
    try:
        return CocoOutcome(detectors.serve_coco(describe_coco(say), is_wanted=is_wanted))
    # An `ImportError` means that the hub's client is not installed, as on some systems.
    except (EdgetrainError, BotoCoreError, ClientError, OSError, ImportError) as error:
        return CocoOutcome("failed", " ".join(str(error).split()))


def _connect_detectors(connection: Connection, federation: Federation, say: Progress) -> FirstDetectors:
    """Create the service that registers and promotes the detectors, with this machine's credentials."""
    outputs = federation.outputs
    return FirstDetectors(
        data=federation.data,
        models=federation.models,
        state_table=federation.state_table,
        promotions=Promotions(s3=connection.client("s3"), bucket=outputs.models_bucket),
        endpoints=SageMakerEndpoints(
            connection.client("sagemaker-runtime"), outputs.endpoints, outputs.shared_endpoint
        ),
        own_endpoints=outputs.endpoints,
        say=say,
    )
