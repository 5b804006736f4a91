"""Route GET /models/{task}/latest: `edgetrain.api.get_latest_model`."""

from functools import partial

from edgetrain.api.catalogue import Catalogue
from edgetrain.api.get_latest_model import get_latest_model
from edgetrain.lambda_entry.route_entry import models, serve_route

handler = serve_route(partial(get_latest_model, Catalogue(models())))
