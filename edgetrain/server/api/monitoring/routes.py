"""Routes with which operators see how versions do in use."""

from typing import Final

from edgetrain import limits
from edgetrain.common import key_patterns as patterns
from edgetrain.common import row_keys
from edgetrain.common.grants import Access, Objects, Rows
from edgetrain.contracts.drift import Monitoring
from edgetrain.server.api.fleet.routes import declare_fleet_route
from edgetrain.server.api.monitoring.messages import MonitoringOverview
from edgetrain.server.api.routes.base import MODELS, STATE_TABLE, ApiRoute, Function, Reply

# It reads judgements, and no counts.
GET_MONITORING: Final = Function(
    name="GetMonitoring",
    access=Access(
        models=Objects(reads=(patterns.MANIFESTS,)),
        state_table=(
            Rows(actions=("Query",), partitions=(row_keys.DYNAMO_ATTENTION, patterns.DRIFT, patterns.EVALUATIONS)),
            Rows(actions=("Query",), partitions=(row_keys.DYNAMO_SCHEDULES, row_keys.dynamo_attempts("*"))),
            Rows(actions=("GetItem",), partitions=(row_keys.DYNAMO_ATTEMPT_TOTALS,)),
            Rows(actions=("BatchGetItem",), partitions=(row_keys.dynamo_attempts("*"),)),
        ),
    ),
    variables=(MODELS, STATE_TABLE),
    rate=limits.OPERATOR_RATE,
    burst=limits.OPERATOR_BURST,
)

ROUTES: Final[dict[str, ApiRoute]] = {
    "GetMonitoring": declare_fleet_route(
        "GET /monitoring",
        "What needs attention, and the schedules with their outcomes",
        Reply("Those of all tasks", MonitoringOverview),
        function=GET_MONITORING,
    ),
    "GetVersionMonitoring": declare_fleet_route(
        "GET /models/{task}/{version}/monitoring",
        "A version's drift and evaluations over time",
        Reply(f"Oldest first. Beyond {limits.MAX_CHART_POINTS} points, each day's worst and the latest", Monitoring),
        "task_not_found",
        "version_invalid",
        "version_not_found",
        function=GET_MONITORING,
    ),
}
