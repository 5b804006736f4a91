"""`POST /device/feedback`: store a device's image with the objects that it detected, for review and training.

*Feedback* is an image with proposed or corrected boxes, from which a detector can be trained again. The `catalogue` of
published versions has the labels against which the boxes are checked.
"""

from collections.abc import Callable
from datetime import datetime
from typing import Final

from edgetrain.errors import RequestRefused
from edgetrain.server.api.callers import changing, check_not_suspended
from edgetrain.server.api.http import NO_STORE, Request, Response, parameters
from edgetrain.server.api.images.send_feedback import add_feedback, correction_of
from edgetrain.server.api.images.sent_images import json_object
from edgetrain.server.api.messages import FeedbackReceipt
from edgetrain.server.api.models.catalogue import Catalogue
from edgetrain.server.state.central.feedback import FeedbackStore
from edgetrain.server.state.fleet.devices import DeviceStore

#: The expected body, as error messages quote it.
EXPECTED: Final = (
    '{"file": "<data URL or base64>", "task": "objects", "version": "1", "objects": '
    "[[class, xmin, ymin, xmax, ymax], ...]}"
)


def add_device_feedback(
    devices: DeviceStore, store: FeedbackStore, catalogue: Catalogue, now: Callable[[], datetime], request: Request
) -> Response:
    """Store a device's feedback as `POST /feedback` stores that of people. Sending the same image twice stores it once.

    Devices may not read what others sent, so a device sends the image itself and not an image id.

    Raises:
        RequestRefused: the body is wrong, names something that does not exist, the token was used before,
            or the device is suspended.
        PictureInvalid: the bytes are not an accepted image.
    """
    # The route has no query parameters, and this refuses any that were sent.
    parameters(request)
    check_not_suspended(request)
    body = json_object(request.body, EXPECTED)
    # `correction_of`, which parses the fields, would also accept the id of a stored image.
    if "file" not in body:
        raise RequestRefused(f'the body has no "file": expected {EXPECTED}', code="file_missing")
    correction = correction_of(body, EXPECTED)
    # This uses up the request's token, which is valid for one change, and returns the device's id.
    device = changing(devices, request)
    added = add_feedback(store, catalogue, correction, source=f"device:{device}", now=now())
    reply = FeedbackReceipt(id=added.id, task=added.task, status=added.status)
    return Response(200, reply, {"Cache-Control": NO_STORE})
