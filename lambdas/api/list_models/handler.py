"""Route GET /models: `edgetrain.server.api.models.list_models`."""

from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_route
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.models.list_models import list_models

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
