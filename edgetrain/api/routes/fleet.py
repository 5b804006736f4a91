"""Routes with which operators manage devices and sites."""

from typing import Any, Final

from edgetrain import contracts
from edgetrain.api import fleet_messages, queries
from edgetrain.api.routes.base import (
    STORED,
    ApiRoute,
    Reply,
)
from edgetrain.contracts.devices import EnrolmentDocument

#: A person's token has the scope `detect`: the functions check whether the person is an operator (edgetrain/api/callers.py).
OPERATORS: Final = ("detect", "fleet", "admin")
FOR_OPERATORS: Final = "For people of the group `operators`, and machine users with the scope `fleet` or `admin`."
DEVICE: Final = Reply("The device", fleet_messages.DeviceEntry)
SITE: Final = Reply("The site", fleet_messages.SiteEntry)


def _route(key: str, summary: str, reply: Reply, *errors: str, **fields: Any) -> ApiRoute:
    errors = ("not_an_operator", *errors, *STORED)
    return ApiRoute(key, "fleet", summary, {200: reply}, errors, FOR_OPERATORS, OPERATORS, **fields)


ROUTES: Final[dict[str, ApiRoute]] = {
    "ListDevices": _route(
        "GET /devices",
        "Enrolled devices, by name",
        Reply("One page", fleet_messages.DeviceList),
        query=queries.FleetQuery,
    ),
    "InviteDevice": _route(
        "POST /devices",
        "Create the code with which one device enrols",
        Reply("The code, which is a secret", EnrolmentDocument),
        "name_taken",
        body=fleet_messages.NewDevice,
        example={"name": "porch"},
    ),
    "SuspendDevice": _route(
        "POST /devices/{device}/suspend",
        "Keep a device from training and from sending pictures",
        DEVICE,
        "device_not_found",
        "revoked",
    ),
    "ResumeDevice": _route(
        "POST /devices/{device}/resume", "Lift a device's suspensions", DEVICE, "device_not_found", "revoked"
    ),
    "RevokeDevice": _route(
        "POST /devices/{device}/revoke",
        "Revoke a device's key; this cannot be undone",
        DEVICE,
        "device_not_found",
        "not_confirmed",
        body=fleet_messages.Confirmation,
        example={"confirm": "porch"},
    ),
    "ListSites": _route(
        "GET /sites",
        "Sites that have joined, by name",
        Reply("One page", fleet_messages.SiteList),
        query=queries.FleetQuery,
    ),
    "InviteSite": _route(
        "POST /sites",
        "Create the invitation with which a site joins",
        Reply("The file for the site's owner, which has a secret", contracts.Invitation),
        "name_taken",
        body=fleet_messages.NewSite,
        example={"name": "north", "tasks": ["digits"], "account": "111122223333"},
    ),
    "SuspendSite": _route("POST /sites/{site}/suspend", "Give a site no work", SITE, "site_not_found", "revoked"),
    "ResumeSite": _route("POST /sites/{site}/resume", "Lift a site's suspension", SITE, "site_not_found", "revoked"),
    "RevokeSite": _route(
        "POST /sites/{site}/revoke",
        "Revoke a site's key; this cannot be undone",
        SITE,
        "site_not_found",
        "not_confirmed",
        body=fleet_messages.Confirmation,
        example={"confirm": "north"},
    ),
}
