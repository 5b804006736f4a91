"""Routes POST /models/{task}/rollout and /rollback: `edgetrain.api.roll_out_model`."""

from functools import partial

from edgetrain.api.catalogue import Catalogue
from edgetrain.api.roll_out_model import roll_back_model, roll_out_model
from edgetrain.lambda_entry.publisher_entry import rollouts
from edgetrain.lambda_entry.route_entry import models, serve_routes

ROLLOUTS = rollouts()
handler = serve_routes(
    RollOutModel=partial(roll_out_model, ROLLOUTS, Catalogue(models())),
    RollBackModel=partial(roll_back_model, ROLLOUTS),
)
