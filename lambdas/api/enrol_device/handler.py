"""Route POST /device/enrolment: `edgetrain.server.api.devices.enrol_device`."""

from datetime import UTC, datetime
from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_route
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.deployment.handlers.waking import wake_sites
from edgetrain.server.api.devices.enrol_device import enrol_device

stores = Stores()
handler = serve_route(partial(enrol_device, stores.devices, stores.sites, wake_sites(), partial(datetime.now, UTC)))
