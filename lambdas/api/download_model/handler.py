"""Route GET /models/{task}/{version}/download: `edgetrain.server.api.models.download_model`."""

from datetime import UTC, datetime
from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_route
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.models.download_model import download_model

stores = Stores()
handler = serve_route(
    partial(download_model, stores.catalogue, stores.models, stores.runs.get, partial(datetime.now, UTC))
)
