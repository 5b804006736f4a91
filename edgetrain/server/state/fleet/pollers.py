"""The sample of the clients that poll the API (`edgetrain.federated.fleet.pace`).

The API tells each client when to ask again, so that a fleet of any size sends a fixed rate of requests. It estimates
the fleet's size from this sample. A `Poller` is the row of one sampled client in one `group`, such as the clients that
ask for work on a task. It counts until the time `until`, in seconds since 1970.

An `Appointment` is a period in which a schedule needs a task's sleeping devices. `edgetrain.server.state.schedules`
writes those rows.
"""

from edgetrain.aws import row_keys
from edgetrain.contracts import Poller
from edgetrain.contracts.schedules import Appointment
from edgetrain.storage.rows import BODY, TableRows


class Pollers:
    """The sample in one table. Each method raises `TransientError` if a retry may succeed."""

    def __init__(self, rows: TableRows) -> None:
        self._rows = rows

    def add(self, row: Poller) -> None:
        """Store a row until it expires. Rows are never changed, so writers do not conflict."""
        # The sort key begins with the time of expiry, so that `current` can start its query at the present.
        sort = row_keys.dynamo_poller(row.until, f"{row.group}#{row.client}")
        self._rows.add(row_keys.DYNAMO_POLLERS, sort, row, expires_at=row.until)

    def current(self, now: float) -> list[Poller]:
        """Return the rows that have not expired. Expired rows, which DynamoDB deletes days later, are not read.

        The query is not strongly consistent, which halves its price: an estimate can do without the last second's rows.
        """
        items = self._rows.items(
            row_keys.DYNAMO_POLLERS, after=row_keys.dynamo_poller(int(now), ""), is_consistent=False
        )
        return [Poller.model_validate_json(item[BODY]["S"]) for item in items]

    def list_appointments(self) -> list[Appointment]:
        """Return the times in which schedules need devices awake. Some may have ended."""
        return list(self._rows.all(row_keys.DYNAMO_APPOINTMENTS, Appointment))
