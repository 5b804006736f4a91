"""Records of what is deleted on purpose."""

from pydantic import Field

from edgetrain import limits
from edgetrain.contracts.base import Contract, Identifier, RoundNumber


class Deletion(Contract):
    """The record of deleted updates of a round: that of an erased `client`, or without one all of them,
    which expired.
    """

    round: RoundNumber
    client: Identifier | None = None
    deleted_at: float

    @property
    def cause(self) -> str:
        """Return the cause as a clause."""
        return "the updates expired" if self.client is None else f"client {self.client} was erased"


class DeletionMark(Contract):
    """`deleted.json`: a version or a central training of which only the records are kept."""

    deleted_at: str


class ExpireUpdatesRequest(Contract):
    """The schedule's event: delete the updates without noise that are older than this."""

    days: int = Field(ge=1, le=limits.MAX_KEEP_UPDATES_DAYS)
