"""The kinds of clients in a round, as one object each: `Functions`, `Devices` (including browsers) and `Sites`.

`Functions` are the clients whose data were imported into the operator's bucket, and which Lambda functions train. A run
may also have devices or sites, but not both.

Each kind has its own way to invite its clients to a round, to collect their updates, and to stop accepting more. The
steps of a round, such as InviteDevices and SealRound, call the methods of `Participants` (`base.py`), and so need not
branch on the kind.

No module here imports NumPy, so that the functions that need no arithmetic start faster.
"""

from typing import Final

from edgetrain.contracts import ClientKind, RunRecord
from edgetrain.server.rounds.participants.base import Participants
from edgetrain.server.rounds.participants.devices import Devices
from edgetrain.server.rounds.participants.functions import Functions
from edgetrain.server.rounds.participants.sites import Sites

#: The kind of client that a receipt names -> the class that handles such clients.
PARTICIPANTS_BY_KIND: Final[dict[ClientKind, type[Participants]]] = {
    "lambda": Functions,
    "device": Devices,
    "browser": Devices,
    "site": Sites,
}


def list_participants(run: RunRecord) -> tuple[Participants, ...]:
    """Return an object for each kind of client in a run, in the order in which their updates are listed.

    `Functions` always comes first, even if the run has no imported client.
    """
    if run.input.sites:
        return Functions(run), Sites(run)
    return (Functions(run), Devices(run)) if run.input.devices else (Functions(run),)


def get_awaited_participants(run: RunRecord) -> Participants:
    """Return the kind of client that a round waits for: the run's sites or devices, or else its Lambda functions."""
    return list_participants(run)[-1]
