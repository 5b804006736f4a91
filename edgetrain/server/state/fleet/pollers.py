"""The sample of the clients that poll the API (`edgetrain.federated.fleet.pace`)."""

from edgetrain.common import row_keys
from edgetrain.contracts import Poller
from edgetrain.contracts.schedules import Appointment
from edgetrain.storage.rows import BODY, TableRows


class Pollers:
    """The sample in one table. Each method raises `TransientError` if a retry may succeed."""

    def __init__(self, rows: TableRows) -> None:
        self._rows = rows

    def add(self, row: Poller) -> None:
        """Store a row until it expires. Rows are never changed, so writers do not conflict."""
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
