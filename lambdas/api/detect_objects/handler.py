"""Route POST /detections: `edgetrain.server.api.images.detect_objects`."""

from functools import partial

from edgetrain import limits
from edgetrain.common.telemetry import Measures
from edgetrain.deployment.handlers.route_entry import serve_route
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.deadline import Deadline
from edgetrain.server.api.images.detect_objects import detect_objects

stores = Stores()
deadline = Deadline(limits.DETECTION_SECONDS)
measures = Measures()
handler = serve_route(
    partial(deadline.call, partial(detect_objects, stores.images, stores.endpoints, measures)), measures
)
