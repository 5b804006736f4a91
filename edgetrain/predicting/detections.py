"""Call a task's endpoint directly, with the caller's own AWS permissions.

This detects the objects in one image at the SageMaker endpoint, without passing through Edgetrain's HTTP API.
"""

from edgetrain import limits
from edgetrain.aws.cold_start import ColdStart
from edgetrain.cloud.session import Session
from edgetrain.contracts.detectors import COCO_TASK
from edgetrain.documents.models import DetectedDocument, DetectionsDocument
from edgetrain.errors import RequestRefused, ServiceBusy, TaskNotFound, UsageError
from edgetrain.inputs.images.decoding import JPEG, own_essence, shrink_parts
from edgetrain.predicting.at_endpoint import read_served_description
from edgetrain.server.setup.pretrained import FIRST_VERSION
from edgetrain.server.state.central.endpoints import STARTING, EndpointAnswer


def detect_at_endpoint(
    session: Session, task: str, body: bytes, min_score: float | None, most: int | None
) -> DetectionsDocument:
    """Send an image as the API does, and name the detections by the labels of the version that answered.

    `body` is a JPEG or PNG file. Objects with a score below `min_score` are left out, and at most `most` are returned.
    None leaves either to the endpoint.

    Raises:
        UsageError: a setting is invalid.
        ModelNotFound: the version that answered has no description.
        PictureInvalid, RequestRefused, ServiceBusy: the image cannot be read, or the endpoint has no answer.
    """
    if min_score is not None and not (isinstance(min_score, int | float) and 0 <= min_score <= 1):
        raise UsageError(f"min_score is {min_score!r}: expected a number from 0 to 1, such as min_score=0.35")
    if most is not None and not (isinstance(most, int) and 1 <= most <= limits.MAX_DETECTIONS):
        raise UsageError(f"max_detections is {most!r}: expected 1 to {limits.MAX_DETECTIONS}, such as max_detections=5")
    # Keep only the file's necessary parts, and turn them into an upright JPEG of the size for detection.
    image = shrink_parts(own_essence(body))
    answer = _detect_when_ready(session, task, image.body, min_score, most)
    # An answer without a version is taken to be from the small detector that `edgetrain setup` serves first.
    spec = read_served_description(session.federation.models, task, int(answer.version or FIRST_VERSION))
    return DetectionsDocument(
        task=task,
        model_version=None if answer.version is None else int(answer.version),
        # Only the HTTP API stores an image and gives it an id. `out` would name a file with the drawn boxes.
        picture_id=None,
        width=image.width,
        height=image.height,
        detections=tuple(DetectedDocument.from_row(row, spec.labels) for row in answer.rows),
        out=None,
        notes=answer.notes or None,
    )


def _detect_when_ready(
    session: Session, task: str, jpeg: bytes, min_score: float | None, most: int | None
) -> EndpointAnswer:
    """Return the endpoint's answer, and retry while it is starting."""
    cold_start = ColdStart(session.reporter.note)
    while True:
        try:
            return session.endpoints.detect(task, jpeg, JPEG, min_score=min_score, max_detections=most)
        except RequestRefused as error:
            # The endpoint gives this code for any task without a live version, so the name is checked for a typo.
            # The task `coco` is exempt: its own message already advises `edgetrain setup`, which creates it.
            if error.code == "task_not_found" and task != COCO_TASK:
                try:
                    session.check_task(task)
                except TaskNotFound as unknown:  # its message lists the tasks
                    raise RequestRefused(str(unknown), code=error.code) from error
            raise
        except ServiceBusy as error:
            # `pause` waits before the next attempt, and returns False when the time for a cold start is over.
            if not (error.code in STARTING and cold_start.pause(error.retry_after)):
                raise
