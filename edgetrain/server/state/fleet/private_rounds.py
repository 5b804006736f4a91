"""An index of the private rounds that a task's devices have taken part in (ADR 19).

A device is *charged* for each round of a private run for which it gets a ticket. Its *check-in*, its row for the task,
counts these rounds by run (`DeviceRounds`). The task's spent privacy budget is that of the *busiest* device, the one
with the largest epsilon. In a large fleet, reading all check-ins to find it would be too slow for a request.

So one row keeps the counts of only those devices that could be the busiest: the ones that no other device equals or
exceeds in every run. For example, {a: 3, b: 1} and {a: 1, b: 2} both stay, and {a: 1, b: 1} is dropped. If these are
too many, two are replaced by their maximum in each run, which can only overstate epsilon.

The route that gives out tickets calls `add`, and `privacy_budgets.py` calls `read` for a large fleet.
"""

from collections.abc import Sequence
from functools import reduce
from typing import Final

from edgetrain.aws import row_keys
from edgetrain.contracts import Contract, Identifier
from edgetrain.contracts.tickets import DeviceRounds
from edgetrain.server.state.migration import require_migrated
from edgetrain.storage.rows import TableRows

#: The most counts in the row, over all its devices and runs. The row is read for every private ticket, so it has to
#: stay small. If only one device is left in it, that may have more.
MAX_COUNTS: Final = 500
#: Each task has its own partition, with only this row.
SORT_KEY: Final = "BUSIEST"


class _Busiest(Contract):
    """A task's row."""

    devices: tuple[dict[Identifier, int], ...] = ()


class PrivateRounds:
    """The index in one table. Each method raises `TransientError` if a retry may succeed."""

    def __init__(self, rows: TableRows) -> None:
        self._rows = rows

    def add(self, task: str, devices: Sequence[DeviceRounds]) -> None:
        """Add the rounds that devices were charged for, before they get their tickets. Most calls only read."""

        def added(stored: _Busiest | None) -> _Busiest:
            return _Busiest(devices=tuple(reduce(_include, devices, [*(stored or _Busiest()).devices])))

        self._rows.change(row_keys.dynamo_private_rounds(task), SORT_KEY, _Busiest, added)

    def read(self, task: str) -> list[DeviceRounds]:
        """Return the busiest devices' rounds by run. Each real device is covered by one entry, in all runs."""
        # The API gives out the tickets, so the index may lack charges until the API's stack has been migrated, too.
        require_migrated(self._rows, "api")
        # The row is read by a query, which all readers of check-ins are granted.
        return [*next(self._rows.all(row_keys.dynamo_private_rounds(task), _Busiest), _Busiest()).devices]


def _include(busiest: list[DeviceRounds], new: DeviceRounds) -> list[DeviceRounds]:
    """Return the busiest devices' rounds after one more device."""
    # A device without excess over a known one adds nothing. Otherwise the known ones that it covers are dropped.
    if not new or any(_count_excess(new, known) == 0 for known in busiest):
        return busiest
    others = [known for known in busiest if _count_excess(known, new)]
    if not others or sum(map(len, (*others, new))) <= MAX_COUNTS:
        return [*others, new]
    # The row is full. The new device is merged with the one that it exceeds least, and the result is included anew.
    nearest = min(others, key=lambda known: _count_excess(new, known))
    return _include(others, {run: max(nearest.get(run, 0), new.get(run, 0)) for run in {**nearest, **new}})


def _count_excess(rounds: DeviceRounds, other: DeviceRounds) -> int:
    """Return how many rounds a device has beyond those of another in the same runs."""
    return sum(max(count - other.get(run, 0), 0) for run, count in rounds.items())
