"""Route POST /device/feedback: `edgetrain.server.api.devices.add_device_feedback`."""

from datetime import UTC, datetime
from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_route
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.devices.add_device_feedback import add_device_feedback

stores = Stores()
handler = serve_route(
    partial(add_device_feedback, stores.devices, stores.feedback, stores.catalogue, partial(datetime.now, UTC))
)
