"""Routes with which operators manage devices and sites."""

from typing import Final

from edgetrain import keys, limits
from edgetrain.cdk.access import Access, Objects, Rows
from edgetrain.cdk.rounds import (
    CHECK_INS,
    DATA_INDEX,
    DATA_POINTER,
    PROGRAMS,
    SITE_WORK,
)
from stacks.routes import (
    DATA,
    LEDGER,
    MODELS,
    PROGRAM_POINTERS,
    PROGRAM_SPECS,
    RUNS,
    RouteSpec,
)

NAMES: Final = keys.LEDGER_DEVICE_NAMES
PROGRESS: Final = keys.LEDGER_NAMES_PROGRESS[0]
#: The tasks, of which each has its own rows of devices that ask for work.
LISTS_TASKS: Final = Objects(lists=(PROGRAMS,))
#: The rows that are shown with a device or a site.
SHOWN: Final = (
    Rows(actions=("Query",), partitions=(keys.LEDGER_REPORTS, SITE_WORK)),
    Rows(actions=("BatchGetItem",), partitions=(CHECK_INS,)),
)

FLEET_ROUTES: Final[dict[str, RouteSpec]] = {
    # It writes only the index of names, for devices that earlier versions enrolled.
    "ListFleet": RouteSpec(
        serves=("ListDevices", "ListSites"),
        access=Access(
            models=LISTS_TASKS,
            ledger=(
                Rows(actions=("Query", "BatchGetItem"), partitions=(keys.LEDGER_DEVICES,)),
                Rows(actions=("Query",), partitions=(keys.LEDGER_SITES,)),
                Rows(actions=("Query", "PutItem"), partitions=(NAMES,)),
                Rows(actions=("GetItem", "PutItem"), partitions=(PROGRESS,)),
                *SHOWN,
            ),
        ),
        variables=(MODELS, LEDGER),
        rate=limits.OPERATOR_RATE,
        burst=limits.OPERATOR_BURST,
    ),
    "ChangeFleet": RouteSpec(
        serves=tuple(f"{verb}{noun}" for noun in ("Device", "Site") for verb in ("Suspend", "Resume", "Revoke")),
        access=Access(
            models=LISTS_TASKS,
            ledger=(
                Rows(actions=("GetItem", "PutItem"), partitions=(keys.LEDGER_DEVICES, keys.LEDGER_SITES, CHECK_INS)),
                *SHOWN,
            ),
        ),
        variables=(MODELS, LEDGER),
        rate=limits.OPERATOR_RATE,
        burst=limits.OPERATOR_BURST,
    ),
    # It adds codes, but can neither read one nor sign.
    "InviteToFleet": RouteSpec(
        serves=("InviteDevice", "InviteSite"),
        access=Access(
            data=Objects(reads=(DATA_POINTER, DATA_INDEX)),
            models=Objects(reads=(PROGRAM_POINTERS, PROGRAM_SPECS)),
            ledger=(
                Rows(actions=("PutItem",), partitions=(keys.LEDGER_ENROLMENTS,)),
                Rows(actions=("GetItem",), partitions=(keys.LEDGER_SITES, PROGRESS)),
                Rows(actions=("Query", "BatchGetItem"), partitions=(keys.LEDGER_DEVICES,)),
                Rows(actions=("Query",), partitions=(NAMES,)),
            ),
        ),
        variables=(DATA, RUNS, MODELS, LEDGER, "PUBLISHER_KEY", "OPERATOR_ACCOUNT", "API_URL", "MASK_KEEPER"),
        extras=("signatures",),
        publisher=("GetPublicKey",),
        asks_keeper=True,
        rate=limits.OPERATOR_RATE,
        burst=limits.OPERATOR_BURST,
    ),
}
