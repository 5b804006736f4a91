"""The tick WatchFleet: `edgetrain.server.operations.watch_fleet`."""

from edgetrain.common.telemetry import Measures
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.deployment.handlers.tick_entry import serve_tick
from edgetrain.server.operations.watch_fleet import watch_fleet

stores = Stores()
measures = Measures()
devices = stores.devices
models = stores.models
handler = serve_tick(lambda _, now: watch_fleet(devices, models, measures, now), measures)
