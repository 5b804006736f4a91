"""The kinds of clients in a round, as one object each: functions, devices with browsers, and sites.

Each kind is invited, collected and closed in its own way. The steps call the methods of `Participants` (`base.py`), and
so need not branch on the kind.

No module here imports NumPy, so that the functions that need no arithmetic start faster.
"""

from typing import Final

from edgetrain.contracts import ClientKind, RunRecord
from edgetrain.server.rounds.participants.base import Participants
from edgetrain.server.rounds.participants.devices import Devices
from edgetrain.server.rounds.participants.functions import Functions
from edgetrain.server.rounds.participants.sites import Sites

#: The kind in a receipt -> the participants that send it.
PARTICIPANTS_BY_KIND: Final[dict[ClientKind, type[Participants]]] = {
    "lambda": Functions,
    "device": Devices,
    "browser": Devices,
    "site": Sites,
}


def list_participants(run: RunRecord) -> tuple[Participants, ...]:
    """Return a run's kinds of clients, in the order of their updates.

    Functions are always the first, though there may be none.
    """
    if run.input.sites:
        return Functions(run), Sites(run)
    return (Functions(run), Devices(run)) if run.input.devices else (Functions(run),)


def get_awaited_participants(run: RunRecord) -> Participants:
    """Return the kind of client that a round waits for: the run's sites or devices, or else its Lambda functions."""
    return list_participants(run)[-1]
