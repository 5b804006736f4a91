"""Routes that report how models do in use: `edgetrain.server.api.monitoring.get_monitoring`.

They are GET /monitoring and GET /models/{task}/{version}/monitoring.
"""

from datetime import UTC, datetime
from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_routes
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.monitoring.get_monitoring import get_monitoring, get_version_monitoring

stores = Stores()
handler = serve_routes(
    GetMonitoring=partial(get_monitoring, stores.monitoring, lambda: stores.schedules.entries(datetime.now(UTC))),
    GetVersionMonitoring=partial(get_version_monitoring, stores.monitoring, stores.catalogue),
)
