"""Route GET /device/models/{task}: `edgetrain.api.get_device_model`."""

from datetime import UTC, datetime
from functools import partial

from edgetrain.api.catalogue import Catalogue
from edgetrain.api.get_device_model import get_device_model
from edgetrain.lambda_entry.route_entry import devices, models, serve_route

store = models()
handler = serve_route(partial(get_device_model, devices(), Catalogue(store), store, partial(datetime.now, UTC)))
