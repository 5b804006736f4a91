"""Routes that show operators the fleet, the versions' health and the record of changes. They write nothing."""

import time
from datetime import UTC, datetime
from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_routes
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.changes.list_changes import list_changes
from edgetrain.server.api.fleet.list_fleet import list_devices, list_sites
from edgetrain.server.api.fleet.members import Fleet
from edgetrain.server.api.monitoring.get_monitoring import get_monitoring, get_version_monitoring

stores = Stores()
fleet = Fleet(stores.devices, stores.sites, stores.models, time.time)
handler = serve_routes(
    ListDevices=partial(list_devices, fleet),
    ListSites=partial(list_sites, fleet),
    GetMonitoring=partial(get_monitoring, stores.monitoring, lambda: stores.schedules.entries(datetime.now(UTC))),
    GetVersionMonitoring=partial(get_version_monitoring, stores.monitoring, stores.catalogue),
    ListChanges=partial(list_changes, stores.changes),
)
