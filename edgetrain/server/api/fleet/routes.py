"""Routes with which operators manage devices and sites.

This is only the table of declarations; `ApiRoute` and `Needs` explain their fields.

A device *enrols* with a secret *code*, and a *fleet* is the devices that share one code. A site joins with an
*invitation*. `records` names the fields of a call that the record of changes keeps. In a grant, `Rows` allows
DynamoDB's actions on some partitions of the state table, and `Objects` allows access to some keys of a bucket.
"""

from typing import Any, Final

from edgetrain import contracts, limits
from edgetrain.aws import key_patterns as patterns
from edgetrain.aws import row_keys
from edgetrain.aws.grants import Access, Objects, Rows
from edgetrain.aws.shared_grants import READS_TASK_DEVICES
from edgetrain.contracts.devices import EnrolmentDocument
from edgetrain.contracts.listed.devices import DeviceEntry
from edgetrain.server.api import queries
from edgetrain.server.api.fleet import messages as fleet_messages
from edgetrain.server.api.routes.base import (
    CHOOSES_CODES,
    DATA,
    MODELS,
    RUNS,
    STATE_TABLE,
    STORED,
    ApiRoute,
    Needs,
    Records,
    Reply,
)

#: A token needs one of these scopes. `detect` is among them because a person's token has that one; the functions then
#: check whether the person is an operator (edgetrain/server/api/callers.py).
OPERATORS: Final = ("detect", "fleet", "admin")
FOR_OPERATORS: Final = "For people of the group `operators`, and machine users with the scope `fleet` or `admin`."
DEVICE: Final = Reply("The device", DeviceEntry)
WHOLE_FLEET: Final = Reply("One page: repeat the request with `next` until that is null", fleet_messages.FleetChange)
SITE: Final = Reply("The site", fleet_messages.SiteEntry)


def declare_fleet_route(key: str, summary: str, reply: Reply, *errors: str, **fields: Any) -> ApiRoute:
    """Return the declaration of a route for those who manage the fleet.

    `key` is the method and the path, and `errors` are the route's own error codes. `STORED` adds the code for
    unavailable storage. `fields` are further fields of `ApiRoute`.
    """
    errors = ("not_an_operator", *errors, *STORED)
    return ApiRoute(key, "fleet", summary, {200: reply}, errors, FOR_OPERATORS, OPERATORS, **fields)


# The partitions of two indexes of devices, by name and by fleet.
NAMES: Final = row_keys.DYNAMO_DEVICE_NAMES
MEMBERS: Final = row_keys.DYNAMO_FLEET_MEMBERS
#: Allows listing the tasks. That is needed because each task has its own rows of the devices that ask for its work.
LISTS_TASKS: Final = Objects(lists=(patterns.PROGRAMS,))
#: The rows that are shown with a device or a site.
SHOWN: Final = (
    Rows(actions=("Query",), partitions=(row_keys.DYNAMO_REPORTS, row_keys.DYNAMO_ROLLOUTS, patterns.SITE_WORK)),
    Rows(actions=("BatchGetItem",), partitions=(patterns.CHECK_INS, row_keys.DYNAMO_SOURCES)),
)

LIST_FLEET: Final = Needs(
    function="Monitoring",
    access=Access(
        models=LISTS_TASKS,
        state_table=(
            Rows(actions=("Query",), partitions=(row_keys.DYNAMO_SITES, patterns.DEVICE_STATES)),
            Rows(actions=("Query",), partitions=(NAMES, MEMBERS)),
            Rows(actions=("BatchGetItem",), partitions=(row_keys.DYNAMO_RUN_INDEX,)),
            *SHOWN,
            *READS_TASK_DEVICES,
        ),
    ),
    variables=(MODELS, STATE_TABLE),
    rate=limits.OPERATOR_RATE,
    burst=limits.OPERATOR_BURST,
)
# It adds codes, but can neither read one nor sign: of the publisher's key, which signs what devices get, it reads only
# the public part. `CHOOSES_CODES` covers the rows that say which code is the newest, and so cancel earlier ones.
INVITE_TO_FLEET: Final = Needs(
    function="Fleet",
    access=Access(
        data=Objects(reads=(patterns.DATA_POINTER, patterns.DATA_INDEX)),
        models=Objects(reads=(patterns.PROGRAM_POINTERS, patterns.PROGRAM_SPECS)),
        state_table=(
            Rows(actions=("PutItem",), partitions=(row_keys.DYNAMO_ENROLMENTS,)),
            CHOOSES_CODES,
            Rows(actions=("GetItem", "PutItem"), partitions=(row_keys.DYNAMO_SITES,)),
            Rows(actions=("BatchGetItem",), partitions=(row_keys.DYNAMO_DEVICES,)),
            Rows(actions=("Query",), partitions=(NAMES,)),
        ),
    ),
    variables=(DATA, RUNS, MODELS, STATE_TABLE, "PUBLISHER_KEY", "OPERATOR_ACCOUNT", "API_URL", "MASK_KEEPER"),
    extras=("signatures",),
    publisher=("GetPublicKey",),
    asks_keeper=True,
    rate=limits.OPERATOR_RATE,
    burst=limits.OPERATOR_BURST,
)
CHANGE_FLEET: Final = Needs(
    function="Fleet",
    access=Access(
        models=LISTS_TASKS,
        state_table=(
            Rows(
                actions=("GetItem", "PutItem"),
                partitions=(row_keys.DYNAMO_DEVICES, row_keys.DYNAMO_SITES, patterns.CHECK_INS),
            ),
            *SHOWN,
            CHOOSES_CODES,
            Rows(actions=("BatchGetItem",), partitions=(row_keys.DYNAMO_DEVICES,)),
            Rows(actions=("Query", "PutItem", "DeleteItem"), partitions=(NAMES,)),
            Rows(actions=("Query",), partitions=(MEMBERS,)),
            Rows(actions=("GetItem", "BatchGetItem", "PutItem"), partitions=(patterns.SITE_WORK,)),
            Rows(actions=("DeleteItem",), partitions=(patterns.REPORTERS,)),
        ),
    ),
    variables=(MODELS, STATE_TABLE),
    # It may send results to the executions that wait for a round's clients.
    answers_rounds=True,
    rate=limits.OPERATOR_RATE,
    burst=limits.OPERATOR_BURST,
)

ROUTES: Final[dict[str, ApiRoute]] = {
    "ListDevices": declare_fleet_route(
        "GET /devices",
        "Enrolled devices, by name; or one with its history",
        Reply("One page", fleet_messages.DeviceList),
        query=queries.DevicesQuery,
        needs=LIST_FLEET,
    ),
    "InviteDevice": declare_fleet_route(
        "POST /devices",
        "Create the code with which one device or a fleet enrols, and cancel earlier ones",
        Reply("The code, which is a secret", EnrolmentDocument),
        "name_taken",
        body=fleet_messages.NewDevice,
        example={"name": "porch"},
        records=Records(body=("name", "count")),
        answers_secret=True,
        needs=INVITE_TO_FLEET,
    ),
    "SuspendDevice": declare_fleet_route(
        "POST /devices/{device}/suspend",
        "Keep a device from training and from sending images",
        DEVICE,
        "device_not_found",
        "changed_meanwhile",
        "revoked",
        body=fleet_messages.DeviceChange,
        example={"seen": {"name": "porch"}},
        records=Records(reply=("name",)),
        needs=CHANGE_FLEET,
    ),
    "ResumeDevice": declare_fleet_route(
        "POST /devices/{device}/resume",
        "Lift a device's suspensions",
        DEVICE,
        "device_not_found",
        "changed_meanwhile",
        "revoked",
        body=fleet_messages.DeviceChange,
        example={"seen": {"name": "porch"}},
        records=Records(reply=("name",)),
        needs=CHANGE_FLEET,
    ),
    "RevokeDevice": declare_fleet_route(
        "POST /devices/{device}/revoke",
        "Revoke a device's key; this cannot be undone",
        DEVICE,
        "device_not_found",
        "changed_meanwhile",
        "not_confirmed",
        body=fleet_messages.DeviceRevocation,
        example={"confirm": "porch"},
        records=Records(reply=("name",)),
        needs=CHANGE_FLEET,
    ),
    "RenameDevice": declare_fleet_route(
        "POST /devices/{device}/rename",
        "Give a device another name",
        DEVICE,
        "device_not_found",
        "changed_meanwhile",
        "revoked",
        "name_taken",
        body=fleet_messages.NewName,
        example={"name": "garden"},
        records=Records(body=("name",)),
        needs=CHANGE_FLEET,
    ),
    "SuspendFleet": declare_fleet_route(
        "POST /fleets/{fleet}/suspend",
        "Suspend a fleet's devices, and cancel its code",
        WHOLE_FLEET,
        "device_not_found",
        "changed_meanwhile",
        query=queries.FleetChangeQuery,
        body=fleet_messages.WholeFleetChange,
        example={"seen": {"device": "0" * 32, "revoked_at": None}},
        records=Records(reply=("devices",)),
        needs=CHANGE_FLEET,
    ),
    "ResumeFleet": declare_fleet_route(
        "POST /fleets/{fleet}/resume",
        "Lift the suspensions of a fleet's devices",
        WHOLE_FLEET,
        "device_not_found",
        "changed_meanwhile",
        query=queries.FleetChangeQuery,
        body=fleet_messages.WholeFleetChange,
        example={"seen": {"device": "0" * 32, "revoked_at": None}},
        records=Records(reply=("devices",)),
        needs=CHANGE_FLEET,
    ),
    "RevokeFleet": declare_fleet_route(
        "POST /fleets/{fleet}/revoke",
        "Revoke the keys of a fleet's devices, and cancel its code; this cannot be undone",
        WHOLE_FLEET,
        "device_not_found",
        "changed_meanwhile",
        "not_confirmed",
        query=queries.FleetChangeQuery,
        body=fleet_messages.FleetRevocation,
        example={"confirm": "pumps"},
        records=Records(reply=("devices",)),
        needs=CHANGE_FLEET,
    ),
    "ListSites": declare_fleet_route(
        "GET /sites",
        "Sites that have joined, by name",
        Reply("One page", fleet_messages.SiteList),
        query=queries.FleetQuery,
        needs=LIST_FLEET,
    ),
    "InviteSite": declare_fleet_route(
        "POST /sites",
        "Invite a site to join, which cancels its earlier codes, or to take further tasks",
        Reply("The file for the site's owner, which has a secret", contracts.Invitation),
        "name_taken",
        body=fleet_messages.NewSite,
        example={"name": "north", "tasks": ["digits"], "account": "111122223333"},
        records=Records(body=("name", "tasks", "account")),
        answers_secret=True,
        needs=INVITE_TO_FLEET,
    ),
    "SuspendSite": declare_fleet_route(
        "POST /sites/{site}/suspend",
        "Give a site no work",
        SITE,
        "site_not_found",
        "changed_meanwhile",
        "revoked",
        body=fleet_messages.SiteChange,
        example={"seen": {"left_at": None}},
        needs=CHANGE_FLEET,
    ),
    "ResumeSite": declare_fleet_route(
        "POST /sites/{site}/resume",
        "Lift a site's suspension",
        SITE,
        "site_not_found",
        "changed_meanwhile",
        "revoked",
        body=fleet_messages.SiteChange,
        example={"seen": {"left_at": None}},
        needs=CHANGE_FLEET,
    ),
    "RevokeSite": declare_fleet_route(
        "POST /sites/{site}/revoke",
        "Revoke a site's key; this cannot be undone",
        SITE,
        "site_not_found",
        "changed_meanwhile",
        "not_confirmed",
        body=fleet_messages.SiteRevocation,
        example={"confirm": "north"},
        needs=CHANGE_FLEET,
    ),
}
