"""Tick RunSchedules, in the stacks Edge and Central: `edgetrain.server.operations.run_schedules`."""

from functools import partial

from edgetrain.deployment.handlers.schedule_entry import connect_services
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.deployment.handlers.tick_entry import serve_tick
from edgetrain.server.operations.run_schedules import run_schedules

handler = serve_tick(partial(run_schedules, connect_services(Stores())))
