"""The *record of changes*: an audit log, in the state table, of the changes to a deployment.

A `StoredChange` says who did what, with which `details`, and whether it was done or refused. `change_entries.py` writes
the changes. `GET /changes` and the SDK read them, the newest first.

All changes share one partition key. A change's `id` is its sort key, which is called its *position*.
"""

import secrets
from collections.abc import Iterable, Mapping
from datetime import datetime
from typing import Final, NamedTuple

from edgetrain import limits
from edgetrain.aws import row_keys
from edgetrain.contracts import DeviceRow
from edgetrain.contracts.changes import StoredChange
from edgetrain.server.state.run_index import read_places
from edgetrain.server.state.run_numbers import RunPlace
from edgetrain.storage.rows import TableRows

#: Positions count down from this number of microseconds, so that a query begins with the newest change.
END_OF_TIME: Final = 10**17 - 1


class StoredPage(NamedTuple):
    """Changes, newest first. `next` is the value of `after` for the next page, or None at the end."""

    changes: tuple[StoredChange, ...]
    next: str | None


class ChangeStore:
    """The record in one table. Each method raises `TransientError` if a retry may succeed."""

    def __init__(self, rows: TableRows) -> None:
        self._rows = rows

    def put(self, change: StoredChange) -> None:
        """Store a change. A later call with the same id replaces it, as when the request's result becomes known.

        A refused change expires after `limits.REFUSED_CHANGE_DAYS`, and all others are kept.
        """
        until = datetime.fromisoformat(change.at).timestamp() + limits.REFUSED_CHANGE_DAYS * 86_400
        self._rows.put(
            row_keys.DYNAMO_CHANGES, change.id, change, expires_at=until if change.result == "refused" else None
        )

    def page(self, limit: int, after: str | None = None) -> StoredPage:
        """Return at most `limit` changes: the newest, or those that are older than the position `after`."""
        changes, last = self._rows.page(row_keys.DYNAMO_CHANGES, StoredChange, limit=limit, after=after)
        return StoredPage(tuple(changes), last)

    def search(self, targets: Mapping[str, str], limit: int, after: str | None = None) -> StoredPage:
        """Return at most `limit` changes whose `details` have any of the names and values in `targets`.

        One call reads only `limits.SEARCHED_CHANGES` changes, so a result may be empty and still have a `next` page.
        """
        page = self.page(limits.SEARCHED_CHANGES, after)
        # A change matches if it shares at least one pair of name and value with `targets`.
        found = [one for one in page.changes if targets.items() & one.details.items()]
        # If matches are left over, the next call continues after the last one returned, and otherwise after this page.
        following = found[limit - 1].id if len(found) > limit else page.next
        return StoredPage(tuple(found[:limit]), following)

    def find_runs(self, run_ids: Iterable[str]) -> dict[str, RunPlace]:
        """Return the tasks and numbers of runs by id. A run gets them only after its start has been recorded."""
        return read_places(self._rows, run_ids)

    def find_device_names(self, devices: Iterable[str]) -> dict[str, str]:
        """Return the present names of devices by id, without the keys of sites."""
        rows = self._rows.get_many([(row_keys.DYNAMO_DEVICES, device) for device in set(devices)], DeviceRow)
        return {row.device: row.name for row in rows if not row.is_site}


def new_position(now: float) -> str:
    """Return the sort key of a change that is made at the time `now`.

    Its random part cannot be guessed, so a function that may write the record but not read it cannot overwrite others'
    entries.
    """
    # The number has a fixed width, because sort keys are compared as text.
    return f"{END_OF_TIME - round(now * 10**6):017d}-{secrets.token_hex(8)}"
