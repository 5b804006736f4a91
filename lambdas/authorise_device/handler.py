"""The authoriser of the routes below /device: `edgetrain.api.authorise_device`."""

import time
from functools import partial

from edgetrain.api.authorise_device import authorise_device
from edgetrain.lambda_entry.route_entry import audience, devices, serve_authoriser

handler = serve_authoriser(partial(authorise_device, devices(), audience(), time.time))
