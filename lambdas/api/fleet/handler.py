"""Routes with which operators invite, suspend and revoke devices and sites."""

import time
from datetime import UTC, datetime
from functools import partial

from edgetrain.deployment.handlers.publisher_entry import invitations
from edgetrain.deployment.handlers.route_entry import serve_routes
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.fleet import change_fleet
from edgetrain.server.api.fleet.invite_to_fleet import invite_device, invite_site
from edgetrain.server.api.fleet.members import Fleet

stores = Stores()
now = partial(datetime.now, UTC)
inviting = invitations(stores)
fleet = Fleet(stores.devices, stores.sites, stores.models, time.time)
handler = serve_routes(
    InviteDevice=partial(invite_device, inviting, now),
    InviteSite=partial(invite_site, inviting, stores.data, stores.models, now),
    SuspendDevice=partial(change_fleet.suspend_device, fleet),
    ResumeDevice=partial(change_fleet.resume_device, fleet, stores.tickets),
    RevokeDevice=partial(change_fleet.revoke_device, fleet),
    RenameDevice=partial(change_fleet.rename_device, fleet),
    SuspendFleet=partial(change_fleet.suspend_fleet, fleet),
    ResumeFleet=partial(change_fleet.resume_fleet, fleet, stores.tickets),
    RevokeFleet=partial(change_fleet.revoke_fleet, fleet),
    SuspendSite=partial(change_fleet.suspend_site, fleet, stores.waiting),
    ResumeSite=partial(change_fleet.resume_site, fleet, stores.waiting),
    RevokeSite=partial(change_fleet.revoke_site, fleet, stores.waiting),
)
