"""`GET /state`: return the state of all tasks or of one, as far as the caller's role may see it."""

import logging

from edgetrain.errors import RequestRefused
from edgetrain.server.api.callers import is_admin, is_operator
from edgetrain.server.api.http import Request, Response, fresh, read_query
from edgetrain.server.api.queries import StateQuery
from edgetrain.server.api.task_state.facts import Rights
from edgetrain.server.api.task_state.messages import Gap
from edgetrain.server.api.task_state.reading import StateReader

logger = logging.getLogger(__name__)


def get_state(reader: StateReader, request: Request) -> Response:
    """Return the states.

    Raises:
        RequestRefused: a parameter is wrong.
    """
    query = read_query(request, StateQuery)
    if query.task is None and (query.view or query.version):
        raise RequestRefused("view or version is given without task: expected a task, too", code="parameter_invalid")
    rights = Rights(
        runs=is_admin(request),
        release=is_operator(request, "release"),
        fleet=is_operator(request, "fleet"),
    )
    return fresh(reader.read(rights, query.task, with_origins=query.view is not None, version=query.version))


def log_gap(gap: Gap, error: Exception) -> None:
    """Write the cause of a gap into the function's log."""
    logger.error("%s", gap.sentence, exc_info=error)
