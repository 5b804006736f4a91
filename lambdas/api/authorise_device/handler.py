"""The authoriser of the routes below /device: `edgetrain.server.api.devices.authorise_device`."""

import time
from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_authoriser
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.devices.authorise_device import authorise_device

stores = Stores()
handler = serve_authoriser(partial(authorise_device, stores.devices, stores.variable("DEVICE_AUDIENCE"), time.time))
