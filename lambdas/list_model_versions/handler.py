"""Route GET /models/{task}/versions: `edgetrain.api.list_model_versions`."""

from functools import partial

from edgetrain.api.catalogue import Catalogue
from edgetrain.api.list_model_versions import list_model_versions
from edgetrain.lambda_entry.route_entry import models, serve_route

handler = serve_route(partial(list_model_versions, Catalogue(models())))
