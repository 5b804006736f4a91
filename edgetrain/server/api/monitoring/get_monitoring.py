"""`GET /monitoring` and `GET /models/{task}/{version}/monitoring`: show operators how versions do in use.

Both only read what has been stored: WatchFleet judges the drift, and RunSchedules runs the schedules.

*Drift* is a change in a model's input or answers. An entry of *attention* is something that an operator should look at,
such as drift or a failed schedule. `monitoring` has these rows of the state table, and `catalogue` reads published
versions from ModelsBucket. `lambdas/api/monitoring/handler.py` serves both routes.

`check_operator` also admits a machine user with the scope `fleet`. `parameters(request)` refuses any query parameter,
and `fresh` makes a response that must not be cached.
"""

from collections.abc import Callable, Iterable

from edgetrain.contracts.schedules import ScheduleEntry
from edgetrain.server.api.callers import check_operator
from edgetrain.server.api.http import Request, Response, fresh, parameters
from edgetrain.server.api.models.catalogue import Catalogue, checked_version
from edgetrain.server.api.monitoring.messages import MonitoringOverview
from edgetrain.server.history.monitoring import read_monitoring
from edgetrain.server.state.fleet.monitoring import MonitoringStore


def get_monitoring(
    monitoring: MonitoringStore, list_schedules: Callable[[], Iterable[ScheduleEntry]], request: Request
) -> Response:
    """Return what needs attention, and the schedules. Raises `RequestRefused` unless the caller is an operator."""
    check_operator(request, "fleet")
    parameters(request)
    return fresh(MonitoringOverview(attention=tuple(monitoring.list_attention()), schedules=tuple(list_schedules())))


def get_version_monitoring(monitoring: MonitoringStore, catalogue: Catalogue, request: Request) -> Response:
    """Return a version's judgements of drift and its evaluations over time.

    Raises:
        RequestRefused: the caller is not an operator, or there is no such version.
    """
    check_operator(request, "fleet")
    parameters(request)
    manifest = catalogue.manifest(request.path["task"], checked_version(request.path["version"]))
    return fresh(read_monitoring(monitoring, manifest))
