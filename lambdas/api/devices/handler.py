"""Routes with which devices get their models, and report on them."""

from datetime import UTC, datetime
from functools import partial

from edgetrain.aws.telemetry import Measures
from edgetrain.deployment.handlers.route_entry import serve_routes
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.devices.add_device_feedback import add_device_feedback
from edgetrain.server.api.devices.add_device_report import add_device_report
from edgetrain.server.api.devices.get_device_model import get_device_model
from edgetrain.server.api.rounds.pacing import Pace

stores = Stores()
measures = Measures()
now = partial(datetime.now, UTC)
pace = Pace(stores.devices.pollers, stores.idle_seconds)
handler = serve_routes(
    measures,
    GetDeviceModel=partial(get_device_model, stores.devices, pace, stores.models, now),
    AddDeviceReport=partial(add_device_report, stores.devices, measures, now),
    AddDeviceFeedback=partial(add_device_feedback, stores.devices, stores.feedback, stores.catalogue, now),
)
