"""The API's request and response about the outcome of a ticket. The other types of rounds are in `contracts`."""

from typing import Literal

from pydantic import Field

from edgetrain.contracts import Contract
from edgetrain.contracts.base import optional
from edgetrain.contracts.executions import Status
from edgetrain.contracts.tickets import TicketId


class OutcomeQuery(Contract):
    """`GET /rounds/{id}/outcome`."""

    ticket: TicketId = Field(description="The ticket's `ticket`")


class Outcome(Contract):
    """What has become of a ticket's update, and of its run."""

    state: Literal["open", "accepted", "counted", "refused", "missed"] = Field(
        description=(
            "Until the round is complete: `open` without an accepted update, and otherwise `accepted`. "
            "The other states are final: `counted` if the update is in the round's model, `refused` if it has failed "
            "a check, and `missed` if the round was completed without an update for this ticket."
        )
    )
    sha256: str | None = optional("That of the accepted or counted update.")
    reason: str | None = optional("Why the update was refused.")
    run_status: Status
    model_version: int | None = optional("The version that the run has published.")
