"""Routes that anybody may call without a token: the enrolment with a code, and the API's description."""

from datetime import UTC, datetime
from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_routes
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.deployment.handlers.waking import wake_sites
from edgetrain.server.api.devices.enrol_device import enrol_device
from edgetrain.server.api.openapi import get_openapi

stores = Stores()
handler = serve_routes(
    EnrolDevice=partial(enrol_device, stores.devices, stores.sites, wake_sites(), partial(datetime.now, UTC)),
    GetOpenapi=partial(get_openapi, stores.variable("SIGN_IN_URL")),
)
