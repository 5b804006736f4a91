"""`POST /detections`: store the image, send it to the endpoint, and return the detections.

The *endpoint* is the SageMaker endpoint that runs the task's live detector. `endpoints.tasks` have an endpoint of their
own, and all other tasks share one. `measures` collects metrics for CloudWatch.
"""

import uuid
from typing import Final

from edgetrain import keys
from edgetrain.aws.telemetry import Measures
from edgetrain.inputs.images.decoding import JPEG, PNG, media_type, shrink
from edgetrain.server.api.http import MODEL_VERSION, NO_STORE, Request, Response, read_query
from edgetrain.server.api.images.sent_images import metadata_name, sent_image
from edgetrain.server.api.models.catalogue import checked_task
from edgetrain.server.api.ports import Endpoints, ImageStore
from edgetrain.server.api.queries import DetectionQuery

#: Media type -> file extension of the image's key.
EXTENSIONS: Final = {JPEG: "jpg", PNG: "png"}
#: The response's header with the id of the stored image, by which feedback refers to it.
IMAGE_ID: Final = "X-Picture-Id"


def detect_objects(images: ImageStore | None, endpoints: Endpoints, measures: Measures, request: Request) -> Response:
    """Detect the objects in the request's image, best first. `images` is None if images are not stored.

    The endpoint receives the image upright and at most 1024 pixels wide or high. The original is stored for a day, so
    that feedback can refer to it by its id.

    Nothing is stored until the request is checked and the image decoded. For a task with its own endpoint, the image is
    then stored before the call. On the shared endpoint it is stored afterwards, because only the answer shows that the
    task is a detector.

    Raises:
        RequestRefused: a parameter, the body or `file` is wrong, or no such detector is served.
        PictureInvalid: the bytes are not an accepted image.
        ServiceBusy: the image cannot be stored, or the endpoint does not answer.
    """
    query = read_query(request, DetectionQuery)
    task = checked_task(query.task)
    sent = sent_image(request)
    # This decodes the image, and so refuses an invalid one before anything is stored.
    small = shrink(sent.body)
    headers = {"Cache-Control": NO_STORE}
    if images is not None and task in endpoints.tasks:
        headers[IMAGE_ID] = _keep(images, sent.body, sent.name)
    answer = endpoints.detect(
        task,
        small.body,
        JPEG,
        min_score=query.min_score,
        max_detections=query.max_detections,
        # The parameter's only value is `no`, which keeps a test request out of the monitoring.
        count=query.count is None,
    )
    if images is not None and task not in endpoints.tasks:
        headers[IMAGE_ID] = _keep(images, sent.body, sent.name)
    # A row is [class, score, xmin, ymin, xmax, ymax]. The metric is the best score in per cent.
    measures.add("DetectObjectsBestScore", 100 * max((float(row[1]) for row in answer.rows), default=0.0), task=task)
    if answer.version is not None:
        headers[MODEL_VERSION] = answer.version
    notes = {"notes": answer.notes} if answer.notes else {}
    return Response(200, [{"prediction": answer.rows, **notes}], headers)


def _keep(images: ImageStore, body: bytes, name: str) -> str:
    """Store the image under a new id, with the caller's `name` for it as metadata, and return the id."""
    kind = media_type(body) or JPEG
    image_id = str(uuid.uuid4())
    images.keep(keys.incoming_image(image_id, EXTENSIONS[kind]), body, content_type=kind, name=metadata_name(name))
    return image_id
