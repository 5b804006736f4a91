"""Routes that decide which version devices get: `edgetrain.server.api.models.roll_out_model`.

They are POST /models/{task}/rollout, POST /models/{task}/rollback, and the route that sets a schedule's stages.
`ROLLOUTS` is None in a deployment whose API may not sign roll-outs.
"""

from functools import partial

from edgetrain.deployment.handlers.publisher_entry import rollouts
from edgetrain.deployment.handlers.route_entry import serve_routes
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.models.roll_out_model import roll_back_model, roll_out_model
from edgetrain.server.api.monitoring.set_schedule_stages import set_schedule_stages

stores = Stores()
ROLLOUTS = rollouts(stores)
handler = serve_routes(
    RollOutModel=partial(roll_out_model, ROLLOUTS, stores.catalogue),
    RollBackModel=partial(roll_back_model, ROLLOUTS),
    SetScheduleStages=partial(set_schedule_stages, stores.schedules, stores.models, can_roll_out=stores.can_roll_out),
)
