"""The API's Lambda functions, each with what its routes need together."""

from collections.abc import Sequence
from typing import Final, get_args

from edgetrain.aws.grants import Access, merge_access, unite
from edgetrain.server.api.http import CHANGES_TABLE
from edgetrain.server.api.routes import ROUTES
from edgetrain.server.api.routes.base import KEEPS_ANSWERS, RECORDS_CHANGES, ApiRoute, FunctionName, Needs


def list_routes(function: FunctionName) -> dict[str, ApiRoute]:
    """Return the routes that a function serves, by their names."""
    return {name: route for name, route in ROUTES.items() if route.needs.function == function}


def combine_needs(routes: Sequence[ApiRoute]) -> Needs:
    """Return what one function needs to serve all these routes, and to record their calls."""
    parts = [route.needs for route in routes]
    accesses = [part.access for part in parts]
    variables = unite(part.variables for part in parts)
    if any(route.is_recorded for route in routes):
        accesses.append(Access(state_table=(RECORDS_CHANGES,)))
        variables += (CHANGES_TABLE,)
    if any(route.is_action for route in routes):
        accesses.append(Access(state_table=(KEEPS_ANSWERS,)))
    return Needs(
        function=parts[0].function,
        access=merge_access(accesses),
        variables=variables,
        extras=unite(part.extras for part in parts),
        memory_mb=max(part.memory_mb for part in parts),
        seconds=max(part.seconds for part in parts),
        invokes_endpoints=any(part.invokes_endpoints for part in parts),
        executions=unite(part.executions for part in parts),
        other_executions=unite(part.other_executions for part in parts),
        answers_rounds=any(part.answers_rounds for part in parts),
        publisher=unite(part.publisher for part in parts),
        asks_keeper=any(part.asks_keeper for part in parts),
        reads_quota=any(part.reads_quota for part in parts),
        wakes_sites=any(part.wakes_sites for part in parts),
        works_in_background=any(part.works_in_background for part in parts),
        is_polled=any(part.is_polled for part in parts),
    )


FUNCTIONS: Final[dict[FunctionName, Needs]] = {
    name: combine_needs([*list_routes(name).values()]) for name in get_args(FunctionName)
}
