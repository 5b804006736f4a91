"""Route POST /device/reports: `edgetrain.server.api.devices.add_device_report`."""

from datetime import UTC, datetime
from functools import partial

from edgetrain.common.telemetry import Measures
from edgetrain.deployment.handlers.route_entry import serve_route
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.devices.add_device_report import add_device_report

stores = Stores()
measures = Measures()
handler = serve_route(partial(add_device_report, stores.devices, measures, partial(datetime.now, UTC)), measures)
