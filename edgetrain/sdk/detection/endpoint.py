"""Call a task's endpoint directly, with the caller's own AWS permissions."""

from edgetrain import limits
from edgetrain.errors import UsageError
from edgetrain.inputs.images.decoding import JPEG, shrink
from edgetrain.sdk.models.at_endpoint import read_served_description
from edgetrain.sdk.models.documents import DetectedDocument
from edgetrain.sdk.models.pretrained import VERSION as FIRST_VERSION
from edgetrain.sdk.session import Session


def detect_at_endpoint(
    session: Session, task: str, body: bytes, min_score: float | None, most: int | None
) -> tuple[DetectedDocument, ...]:
    """Send an image as the API does, and name the detections by the labels of the version that answered.

    Raises:
        UsageError: a setting is invalid.
        ModelNotFound: the version that answered has no description.
        PictureInvalid, RequestRefused, ServiceBusy: the image cannot be read, or the endpoint has no answer.
    """
    if min_score is not None and not (isinstance(min_score, int | float) and 0 <= min_score <= 1):
        raise UsageError(f"min_score is {min_score!r}: expected a number from 0 to 1, such as min_score=0.35")
    if most is not None and not (isinstance(most, int) and 1 <= most <= limits.MAX_DETECTIONS):
        raise UsageError(f"max_detections is {most!r}: expected 1 to {limits.MAX_DETECTIONS}, such as max_detections=5")
    answer = session.endpoints.detect(task, shrink(body).body, JPEG, min_score=min_score, max_detections=most)
    spec = read_served_description(session.federation.models, task, int(answer.version or FIRST_VERSION))
    edges = ("xmin", "ymin", "xmax", "ymax")
    return tuple(
        DetectedDocument(
            label_index=int(label), label=spec.labels[int(label)], score=score, **dict(zip(edges, box, strict=True))
        )
        for label, score, *box in answer.rows
    )
