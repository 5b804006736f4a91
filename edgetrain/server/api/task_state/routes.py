"""Declare the route that returns the state of tasks. It shares the function of the routes for monitoring."""

from typing import Final

from edgetrain.server.api.monitoring.routes import GET_MONITORING
from edgetrain.server.api.queries import StateQuery
from edgetrain.server.api.routes.base import STORED, ApiRoute, Reply
from edgetrain.server.api.task_state.messages import TaskStates

ROUTES: Final[dict[str, ApiRoute]] = {
    # The default scopes are those that may read both runs and versions. The function checks the further rights.
    "GetState": ApiRoute(
        "GET /state",
        "runs",
        "The state of each task: versions in use, devices, work in progress, needs and the next step",
        {200: Reply("As much as the caller's role may see", TaskStates)},
        STORED,
        query=StateQuery,
        function=GET_MONITORING,
    ),
}
