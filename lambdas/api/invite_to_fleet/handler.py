"""Routes POST /devices and POST /sites: `edgetrain.server.api.fleet.invite_to_fleet`."""

from datetime import UTC, datetime
from functools import partial

from edgetrain.deployment.handlers.publisher_entry import invitations
from edgetrain.deployment.handlers.route_entry import serve_routes
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.fleet.invite_to_fleet import invite_device, invite_site

stores = Stores()
INVITATIONS = invitations(stores)
NOW = partial(datetime.now, UTC)
handler = serve_routes(
    InviteDevice=partial(invite_device, INVITATIONS, NOW),
    InviteSite=partial(invite_site, INVITATIONS, stores.data, stores.models, NOW),
)
