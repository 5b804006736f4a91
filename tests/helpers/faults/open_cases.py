"""Faults for runs that are open to a device: in its requests, and in the steps that open the round."""

from tests.helpers.faults.cases import AWAY, DYNAMODB, KILLED, REPEATED, S3, STOPPED, Seen, everywhere
from tests.helpers.faults.players import Case

GROUPS = (KILLED, AWAY, REPEATED, STOPPED, S3, DYNAMODB)
FUNCTIONS = ("AuthoriseDevice", "GetNextTask", "AddUpdate", "InviteDevices")


def open_cases(seen: Seen) -> list[Case]:
    """Return all cases, derived from an undisturbed run."""
    return list(everywhere({where: asked for where, asked in seen.items() if where.state in FUNCTIONS}))
