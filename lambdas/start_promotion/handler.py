"""Routes POST /models/{task}/promotions and GET /models/{task}/promotions/{id}: `edgetrain.api.models.start_promotion`."""

from datetime import UTC, datetime
from functools import partial

from edgetrain.api.models.start_promotion import get_promotion, start_promotion
from edgetrain.lambda_entry.lambda_runtime import endpoint_names
from edgetrain.lambda_entry.route_entry import serve_routes
from edgetrain.lambda_entry.stores import Stores

stores = Stores()
shared = stores.environment.get("SHARED_ENDPOINT")
handler = serve_routes(
    StartPromotion=partial(
        start_promotion, stores.catalogue, endpoint_names(), shared, stores.executions, partial(datetime.now, UTC)
    ),
    GetPromotion=partial(get_promotion, stores.executions),
)
