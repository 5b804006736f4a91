"""Routes POST /models/{task}/promotions and GET /models/{task}/promotions/{id}: `edgetrain.api.start_promotion`."""

from datetime import UTC, datetime
from functools import partial

from edgetrain.api.catalogue import Catalogue
from edgetrain.api.start_promotion import get_promotion, start_promotion
from edgetrain.lambda_entry.lambda_runtime import endpoint_names
from edgetrain.lambda_entry.route_entry import executions, models, serve_routes

EXECUTIONS = executions()
handler = serve_routes(
    StartPromotion=partial(
        start_promotion, Catalogue(models()), endpoint_names(), EXECUTIONS, partial(datetime.now, UTC)
    ),
    GetPromotion=partial(get_promotion, EXECUTIONS),
)
