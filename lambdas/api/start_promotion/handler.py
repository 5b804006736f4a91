"""Routes that start and follow a promotion: `edgetrain.server.api.models.start_promotion`.

They are POST /models/{task}/promotions and GET /models/{task}/promotions/{id}.
"""

from datetime import UTC, datetime
from functools import partial

from edgetrain.deployment.handlers.lambda_runtime import endpoint_names
from edgetrain.deployment.handlers.route_entry import serve_routes
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.models.start_promotion import get_promotion, start_promotion
from edgetrain.server.api.routes.base import MODELS
from edgetrain.server.state.central.promotions import Promotions

stores = Stores()
shared = stores.environment.get("SHARED_ENDPOINT")
promotions = Promotions(stores.client("s3"), stores.variable(MODELS))
handler = serve_routes(
    StartPromotion=partial(
        start_promotion,
        stores.catalogue,
        endpoint_names(),
        shared,
        promotions.read_previous,
        stores.executions,
        partial(datetime.now, UTC),
    ),
    GetPromotion=partial(get_promotion, stores.executions),
)
