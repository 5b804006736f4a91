"""Route GET /models/{task}/{version}/download: `edgetrain.api.models.download_model`."""

from datetime import UTC, datetime
from functools import partial

from edgetrain.api.models.download_model import download_model
from edgetrain.lambda_entry.route_entry import serve_route
from edgetrain.lambda_entry.stores import Stores

stores = Stores()
handler = serve_route(
    partial(download_model, stores.catalogue, stores.models, stores.runs.get, partial(datetime.now, UTC))
)
