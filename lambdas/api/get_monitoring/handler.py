"""Routes that report how tasks and their models do: `edgetrain.server.api.task_state` and `monitoring.get_monitoring`.

They are GET /state, GET /monitoring and GET /models/{task}/{version}/monitoring.
"""

from datetime import UTC, datetime
from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_routes
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.monitoring.get_monitoring import get_monitoring, get_version_monitoring
from edgetrain.server.api.task_state.facts import Abilities
from edgetrain.server.api.task_state.get_state import get_state, log_gap
from edgetrain.server.api.task_state.reading import StateReader
from edgetrain.server.api.task_state.sources import Sources
from edgetrain.storage.executions import StepFunctionsExecutions

stores = Stores()
SOURCES = Sources(
    data=stores.data,
    runs=stores.runs,
    models=stores.models,
    state_table=stores.state_table,
    tickets=stores.tickets,
    devices=stores.devices,
    sites=stores.sites,
    executions=stores.executions,
    promotions=StepFunctionsExecutions(stores.client("stepfunctions"), stores.variable("PROMOTION_ARN")),
    first_versions=stores.first_versions,
    abilities=Abilities(can_roll_out=stores.can_roll_out, has_endpoints=stores.has_endpoints),
)
handler = serve_routes(
    GetState=partial(get_state, StateReader(SOURCES, log_gap)),
    GetMonitoring=partial(get_monitoring, stores.monitoring, lambda: stores.schedules.entries(datetime.now(UTC))),
    GetVersionMonitoring=partial(get_version_monitoring, stores.monitoring, stores.catalogue),
)
