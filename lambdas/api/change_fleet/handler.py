"""Routes that change devices, fleets and sites: `edgetrain.server.api.fleet.change_fleet`.

POST /devices/{device}/..., /fleets/{fleet}/... and /sites/{site}/... share this function, because they need the same
grants.
"""

import time
from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_routes
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.fleet import change_fleet
from edgetrain.server.api.fleet.members import Fleet

stores = Stores()
FLEET = Fleet(stores.devices, stores.sites, stores.models, time.time)
handler = serve_routes(
    SuspendDevice=partial(change_fleet.suspend_device, FLEET),
    ResumeDevice=partial(change_fleet.resume_device, FLEET, stores.tickets),
    RevokeDevice=partial(change_fleet.revoke_device, FLEET),
    RenameDevice=partial(change_fleet.rename_device, FLEET),
    SuspendFleet=partial(change_fleet.suspend_fleet, FLEET),
    ResumeFleet=partial(change_fleet.resume_fleet, FLEET, stores.tickets),
    RevokeFleet=partial(change_fleet.revoke_fleet, FLEET),
    SuspendSite=partial(change_fleet.suspend_site, FLEET, stores.waiting),
    ResumeSite=partial(change_fleet.resume_site, FLEET, stores.waiting),
    RevokeSite=partial(change_fleet.revoke_site, FLEET, stores.waiting),
)
