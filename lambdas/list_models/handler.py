"""Route GET /models: `edgetrain.api.list_models`."""

from functools import partial

from edgetrain.api.catalogue import Catalogue
from edgetrain.api.list_models import list_models
from edgetrain.lambda_entry.console_entry import can_roll_out, served_versions
from edgetrain.lambda_entry.route_entry import devices, models, serve_route

CATALOGUE = Catalogue(models())
handler = serve_route(
    partial(list_models, CATALOGUE, served_versions(CATALOGUE), devices(), can_roll_out=can_roll_out())
)
