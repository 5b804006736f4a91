"""The record of changes in the state table, newest first."""

import secrets
from datetime import datetime
from typing import Final

from edgetrain import limits
from edgetrain.common import row_keys
from edgetrain.contracts.changes import Change, ChangesDocument
from edgetrain.storage.rows import TableRows

#: Positions count down from this number of microseconds, so that a query begins with the newest change.
END_OF_TIME: Final = 10**17 - 1


class ChangeStore:
    """The record in one table. Each method raises `TransientError` if a retry may succeed."""

    def __init__(self, rows: TableRows) -> None:
        self._rows = rows

    def put(self, change: Change) -> None:
        """Store a change, or replace it by its later state. Only refusals expire."""
        until = datetime.fromisoformat(change.at).timestamp() + limits.REFUSED_CHANGE_DAYS * 86_400
        self._rows.put(
            row_keys.DYNAMO_CHANGES, change.id, change, expires_at=until if change.result == "refused" else None
        )

    def page(self, limit: int, after: str | None = None) -> ChangesDocument:
        """Return at most `limit` changes: the newest, or those that follow the position `after`."""
        changes, last = self._rows.page(row_keys.DYNAMO_CHANGES, Change, limit=limit, after=after)
        return ChangesDocument(changes=tuple(changes), next=last)


def new_position(now: float) -> str:
    """Return the position of a change. It cannot be guessed, so a function that cannot read the record cannot overwrite others'."""
    return f"{END_OF_TIME - round(now * 10**6):017d}-{secrets.token_hex(8)}"
