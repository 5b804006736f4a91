"""Route GET /models: `edgetrain.api.models.list_models`."""

from functools import partial

from edgetrain.api.models.list_models import list_models
from edgetrain.lambda_entry.route_entry import serve_route
from edgetrain.lambda_entry.stores import Stores

stores = Stores()
handler = serve_route(
    partial(
        list_models,
        stores.catalogue,
        stores.first_versions,
        stores.devices,
        can_roll_out=stores.can_roll_out,
        has_endpoints=stores.has_endpoints,
    )
)
