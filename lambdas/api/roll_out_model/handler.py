"""Routes POST /models/{task}/rollout and /rollback: `edgetrain.server.api.models.roll_out_model`."""

from functools import partial

from edgetrain.deployment.handlers.publisher_entry import rollouts
from edgetrain.deployment.handlers.route_entry import serve_routes
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.models.roll_out_model import roll_back_model, roll_out_model

stores = Stores()
ROLLOUTS = rollouts(stores)
handler = serve_routes(
    RollOutModel=partial(roll_out_model, ROLLOUTS, stores.catalogue),
    RollBackModel=partial(roll_back_model, ROLLOUTS),
)
