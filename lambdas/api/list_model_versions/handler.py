"""Route GET /models/{task}/versions: `edgetrain.server.api.models.list_model_versions`."""

from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_route
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.models.list_model_versions import list_model_versions

stores = Stores()
handler = serve_route(partial(list_model_versions, stores.catalogue))
