"""Declare the route that returns the state of tasks. It shares the function of the routes for monitoring."""

from typing import Final, Literal

from pydantic import Field

from edgetrain.contracts import Contract, Identifier
from edgetrain.server.api.monitoring.routes import GET_MONITORING
from edgetrain.server.api.routes.base import STORED, ApiRoute, Reply
from edgetrain.server.api.task_state.messages import TaskStates


class StateQuery(Contract):
    """`GET /state`. The last two parameters save a page that shows versions further requests."""

    task: Identifier | None = Field(default=None, description="Only this task")
    view: Literal["versions"] | None = Field(
        default=None, description="With `task`: also return the runs that have published its newest versions"
    )
    version: int | None = Field(
        default=None,
        ge=1,
        le=10**9 - 1,
        description="With `task`: also return this version's run, and for operators its monitoring",
    )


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
