"""Group refused clients by cause, for readable messages."""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final, Protocol

from edgetrain.errors import TrainingFailed

#: Number of clients that a message names.
MAX_NAMED_CLIENTS: Final = 3


class Refused(Protocol):
    """A refusal in the state table, or in a run's document.

    `error` is the name of the error's class, such as `UpdateNotFinite`.
    """

    @property
    def client(self) -> str: ...

    @property
    def error(self) -> str: ...

    @property
    def message(self) -> str: ...


@dataclass(frozen=True)
class Cause:
    """The reason why the updates of some clients do not count. `message` is the first client's."""

    error: str
    message: str
    clients: tuple[str, ...]

    def __str__(self) -> str:
        """Return a sentence such as `2 clients refused, UpdateNotFinite: w holds NaN (porch, garden)`."""
        count = len(self.clients)
        return f"{count} client{'' if count == 1 else 's'} refused, {self.error}: {self.message} ({self.names})"

    @property
    def names(self) -> str:
        """Return the names of the first clients, and the number of the others."""
        more = len(self.clients) - MAX_NAMED_CLIENTS
        return ", ".join(self.clients[:MAX_NAMED_CLIENTS]) + (f" and {more:,} more" if more > 0 else "")


def group_by_cause(refused: Iterable[Refused]) -> list[Cause]:
    """Group refusals by their cause, the most frequent first."""
    groups: dict[tuple[str, str], list[Refused]] = {}
    for refusal in refused:
        # The message of a `TrainingFailed` begins with the name of the client's own error, and a colon. Clients that
        # failed with different errors get separate groups.
        client_error = refusal.message.partition(":")[0] if refusal.error == TrainingFailed.__name__ else ""
        groups.setdefault((refusal.error, client_error), []).append(refusal)
    largest_first = sorted(groups.values(), key=len, reverse=True)
    return [
        Cause(group[0].error, group[0].message, tuple(refusal.client for refusal in group)) for group in largest_first
    ]
