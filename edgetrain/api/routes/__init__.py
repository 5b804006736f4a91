"""Every route of the API with its types. The stack deploys this table, and `edgetrain.api.openapi` describes it."""

from typing import Any, Final

from edgetrain.api.routes import devices, fleet, models, pictures, rounds, runs
from edgetrain.api.routes.base import ApiRoute, Reply

ROUTES: Final[dict[str, ApiRoute]] = {
    **pictures.ROUTES,
    **models.ROUTES,
    **rounds.ROUTES,
    **runs.ROUTES,
    **fleet.ROUTES,
    **devices.ROUTES,
    "GetOpenapi": ApiRoute(
        "GET /openapi.json", "description", "This document", {200: Reply("OpenAPI 3.1", dict[str, Any])}, scopes=()
    ),
}
