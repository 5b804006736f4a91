"""The tick WatchFleet: `edgetrain.server.operations.watch_fleet`."""

from datetime import datetime
from typing import Any

from edgetrain.aws.telemetry import Measures
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.deployment.handlers.tick_entry import serve_tick
from edgetrain.server.operations.expired_files import delete_expired_files
from edgetrain.server.operations.expired_images import delete_expired_images
from edgetrain.server.operations.watch_fleet import watch_fleet

stores = Stores()
measures = Measures()
devices = stores.devices
models = stores.models
data = stores.data
runs = stores.runs


def tick(event: dict[str, Any], now: datetime) -> None:
    try:
        watch_fleet(devices, models, measures, now)
    finally:
        delete_expired_images(data, event, now)
        delete_expired_files(runs, event, now)


handler = serve_tick(tick, measures)
