"""Makes the pretrained detectors of a new deployment live. Each step can be repeated, and none replaces anything of the user's."""

from dataclasses import dataclass
from functools import partial

from botocore.exceptions import BotoCoreError, ClientError

from edgetrain import keys
from edgetrain.contracts import Manifest
from edgetrain.contracts.detectors import COCO_TASK
from edgetrain.errors import EdgetrainError, ServiceBusy, TransientError, UsageError
from edgetrain.sdk.cloud.connection import Connection
from edgetrain.sdk.cloud.federation import Federation
from edgetrain.sdk.detection.cold_start import ColdStart
from edgetrain.sdk.documents import CocoState
from edgetrain.sdk.models.converted_detr import detr_files
from edgetrain.sdk.models.pretrained import import_detr
from edgetrain.sdk.models.promoting import Progress, promote
from edgetrain.sdk.models.registry import find_model, list_models
from edgetrain.server.state.central.endpoints import SageMakerEndpoints
from edgetrain.server.state.central.promotions import STARTING, Promotions
from edgetrain.server.state.live_version import read_served_pointer
from edgetrain.server.state.version_interfaces import find_live
from edgetrain.tasks.builtin import objects
from edgetrain.tasks.pretrained.detr import description as detr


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


def serve_small_detector(connection: Connection, federation: Federation, say: Progress) -> None:
    """Promote the small detector if the shared endpoint serves its task and has no version of it.

    The task's own endpoint comes with that detector, and needs no promotion.

    Raises:
        PromotionFailed, TransientError: see `promote`.
    """
    outputs = federation.outputs
    if outputs.shared_endpoint is None or objects.TASK in outputs.endpoints:
        return
    if read_served_pointer(federation.models, objects.TASK) is not None:
        return
    for manifest in list_models(federation, objects.TASK):
        if manifest.lineage.get("source") == objects.SOURCE:
            _promote_first(connection, federation, manifest, say)


def serve_coco(connection: Connection, federation: Federation, say: Progress, *, is_wanted: bool = True) -> CocoOutcome:
    """Register and promote DETR as task `coco`. A failure is returned, because the deployment works without it."""
    if federation.outputs.shared_endpoint is None:
        return CocoOutcome("no_endpoint")
    try:
        live = find_live(federation.models, COCO_TASK)
        if live is not None and detr.is_detr(live):
            return CocoOutcome("live")
        if _has_own_coco(federation):
            return CocoOutcome("name_taken")
        if not is_wanted:
            return CocoOutcome("skipped")
        registered = import_detr(federation, partial(_load_coco, federation, say), task=COCO_TASK)
        _promote_first(connection, federation, find_model(federation, COCO_TASK, registered.version), say)
    # Some systems have no client of the hub, which is an ImportError.
    except (EdgetrainError, BotoCoreError, ClientError, OSError, ImportError) as error:
        return CocoOutcome("failed", " ".join(str(error).split()))
    return CocoOutcome("live")


def _has_own_coco(federation: Federation) -> bool:
    """Return whether task `coco` has data, a program or a version of the user's."""
    return (
        federation.data.find(keys.dataset_pointer(COCO_TASK)) is not None
        or federation.models.find(keys.program_pointer(COCO_TASK)) is not None
        or not all(map(detr.is_detr, list_models(federation, COCO_TASK, with_deleted=True)))
    )


def _load_coco(federation: Federation, say: Progress) -> dict[str, bytes]:
    """Return DETR's files. Raises `UsageError` if the user has taken the task's name during the download."""
    files = detr_files(say, COCO_TASK, fail_fast=True)
    if _has_own_coco(federation):
        raise UsageError(f"your own task {COCO_TASK} was created during the download")
    say(f"uploading {sum(map(len, files.values())) / 1e6:.0f} MB as task {COCO_TASK}")
    return files


def _promote_first(connection: Connection, federation: Federation, manifest: Manifest, say: Progress) -> None:
    """Promote a version. Raises `PromotionFailed` if another one has been promoted meanwhile, which stays live."""
    outputs = federation.outputs
    promotions = Promotions(s3=connection.client("s3"), bucket=outputs.models_bucket)
    endpoints = SageMakerEndpoints(connection.client("sagemaker-runtime"), outputs.endpoints, outputs.shared_endpoint)
    cold_start = ColdStart(say)  # this is the first request to a new endpoint
    while True:
        try:
            promote(promotions, endpoints, manifest, federation.models, say, replace=False)
        except TransientError as error:
            cause = error.__cause__
            if not (isinstance(cause, ServiceBusy) and cause.code in STARTING and cold_start.pause(cause.retry_after)):
                raise
        else:
            return
