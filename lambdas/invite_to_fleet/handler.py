"""Routes POST /devices and POST /sites: `edgetrain.api.invite_to_fleet`."""

from datetime import UTC, datetime
from functools import partial

from edgetrain.api.invite_to_fleet import invite_device, invite_site
from edgetrain.lambda_entry.console_entry import record_stores
from edgetrain.lambda_entry.publisher_entry import invitations
from edgetrain.lambda_entry.route_entry import serve_routes

INVITATIONS, STORES, NOW = invitations(), record_stores(), partial(datetime.now, UTC)
handler = serve_routes(
    InviteDevice=partial(invite_device, INVITATIONS, NOW),
    InviteSite=partial(invite_site, INVITATIONS, STORES.data, STORES.models, NOW),
)
