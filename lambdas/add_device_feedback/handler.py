"""Route POST /device/feedback: `edgetrain.api.add_device_feedback`."""

from datetime import UTC, datetime
from functools import partial

from edgetrain.api.add_device_feedback import add_device_feedback
from edgetrain.api.catalogue import Catalogue
from edgetrain.lambda_entry.route_entry import devices, feedback, models, serve_route

handler = serve_route(
    partial(add_device_feedback, devices(), feedback(), Catalogue(models()), partial(datetime.now, UTC))
)
