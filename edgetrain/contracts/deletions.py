"""Records of what was deleted on purpose, so that a missing object can be told from a lost one."""

from pydantic import Field

from edgetrain import limits
from edgetrain.contracts.base import Contract, Identifier, RoundNumber


class Deletion(Contract):
    """The record that updates of a round were deleted.

    With a `client`, that client was erased. Without one, all updates of the round have expired.
    """

    round: RoundNumber
    client: Identifier | None = None
    #: In seconds since 1970.
    deleted_at: float

    @property
    def cause(self) -> str:
        """Return the cause as a clause."""
        return "the updates expired" if self.client is None else f"client {self.client} was erased"


class DeletionMark(Contract):
    """`deleted.json`: a version or a central training of which only the records are kept."""

    #: In ISO 8601. `edgetrain prune` writes the mark.
    deleted_at: str


class ExpireUpdatesRequest(Contract):
    """The schedule's event: delete the updates without noise that are older than this."""

    days: int = Field(ge=1, le=limits.MAX_KEEP_UPDATES_DAYS)
