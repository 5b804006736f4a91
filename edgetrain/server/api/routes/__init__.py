"""The table of all routes of the HTTP API: their request and reply types, their Lambda functions and their IAM grants.

Each topic's folder declares its routes in a `routes.py`, and this module only merges them. `stacks/routes/` deploys the
table, and `edgetrain.server.api.openapi` generates the OpenAPI document from it. `base.py` explains an `ApiRoute`.
"""

from collections.abc import Mapping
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
from edgetrain.server.api.routes.base import ApiRoute, Function, Reply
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
        function=Function(variables=("SIGN_IN_URL",), rate=limits.OPENAPI_RATE, burst=limits.OPENAPI_BURST),
    ),
}


def routes_by_function(routes: Mapping[str, ApiRoute] = ROUTES) -> dict[str, dict[str, ApiRoute]]:
    """Group the routes by the Lambda function that serves them: function's name -> route's name -> route.

    Several routes share a function by giving it the same name. A function without a name has that of its route.

    Raises:
        ValueError: two routes declare functions with the same name but different settings.
    """
    by_function: dict[str, dict[str, ApiRoute]] = {}
    for name, route in routes.items():
        served = by_function.setdefault(route.function.name or name, {})
        if any(other.function != route.function for other in served.values()):
            raise ValueError(f"routes {name} and {next(iter(served))} have different functions of the same name")
        served[name] = route
    return by_function
