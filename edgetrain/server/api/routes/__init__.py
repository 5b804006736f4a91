"""The table of all routes of the HTTP API: their request and reply types, their Lambda functions and their IAM grants.

Each topic's folder declares its routes in a `routes.py`, and this module only merges them. `stacks/routes/` deploys the
table, and `edgetrain.server.api.openapi` generates the OpenAPI document from it. `base.py` explains an `ApiRoute`,
and `functions.py` adds up what the routes of a function need.
"""

from typing import Any, Final

from edgetrain import limits
from edgetrain.server.api.changes import routes as changes
from edgetrain.server.api.devices import routes as devices
from edgetrain.server.api.fleet import routes as fleet
from edgetrain.server.api.images import routes as images
from edgetrain.server.api.models import routes as models
from edgetrain.server.api.monitoring import routes as monitoring
from edgetrain.server.api.predictions import routes as predictions
from edgetrain.server.api.rounds import routes as rounds
from edgetrain.server.api.routes.base import ApiRoute, Needs, Reply
from edgetrain.server.api.runs import routes as runs
from edgetrain.server.api.task_state import routes as task_state
from edgetrain.server.api.trainings import routes as trainings

#: A route's name -> its declaration. Names must be unique across the topics: a later one would replace an earlier one.
ROUTES: Final[dict[str, ApiRoute]] = {
    **predictions.ROUTES,
    **images.ROUTES,
    **models.ROUTES,
    **rounds.ROUTES,
    **runs.ROUTES,
    **trainings.ROUTES,
    **fleet.ROUTES,
    **monitoring.ROUTES,
    **task_state.ROUTES,
    **changes.ROUTES,
    **devices.ROUTES,
    # The arguments are the method and path, the tag and the title in OpenAPI, and the replies by status. Without
    # scopes, the route is public.
    "GetOpenapi": ApiRoute(
        "GET /openapi.json",
        "description",
        "This document",
        {200: Reply("OpenAPI 3.1", dict[str, Any])},
        scopes=(),
        needs=Needs(
            function="Public", variables=("SIGN_IN_URL",), rate=limits.OPENAPI_RATE, burst=limits.OPENAPI_BURST
        ),
    ),
}
