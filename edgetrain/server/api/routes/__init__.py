"""Every route of the API with its types, function and grants.

The stack deploys this table, and `edgetrain.server.api.openapi` describes it.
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
from edgetrain.server.api.trainings import routes as trainings

ROUTES: Final[dict[str, ApiRoute]] = {
    **predictions.ROUTES,
    **images.ROUTES,
    **models.ROUTES,
    **rounds.ROUTES,
    **runs.ROUTES,
    **trainings.ROUTES,
    **fleet.ROUTES,
    **monitoring.ROUTES,
    **changes.ROUTES,
    **devices.ROUTES,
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
    """Return the routes of each function, by their names.

    Raises:
        ValueError: two different functions have one name.
    """
    by_function: dict[str, dict[str, ApiRoute]] = {}
    for name, route in routes.items():
        served = by_function.setdefault(route.function.name or name, {})
        if any(other.function != route.function for other in served.values()):
            raise ValueError(f"routes {name} and {next(iter(served))} have different functions of the same name")
        served[name] = route
    return by_function
