"""Route GET /device/models/{task}: `edgetrain.server.api.devices.get_device_model`."""

from datetime import UTC, datetime
from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_route
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.devices.get_device_model import get_device_model
from edgetrain.server.api.rounds.pacing import Pace

stores = Stores()
handler = serve_route(
    partial(
        get_device_model,
        stores.devices,
        Pace(stores.devices.pollers, stores.idle_seconds),
        stores.models,
        partial(datetime.now, UTC),
    )
)
