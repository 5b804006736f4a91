"""An index of the private rounds that a task's devices have taken part in (ADR 19).

A device is *charged* for each round of a private run for which it gets a ticket. Its *check-in*, its row for the task,
counts these rounds by run (`DeviceRounds`). The task's spent privacy budget is that of the *busiest* device, the one
with the largest epsilon. In a large fleet, reading all check-ins to find it would be too slow for a request.

So one row keeps the counts of only those devices that could be the busiest: the ones that no other device equals or
exceeds in every run. For example, {a: 3, b: 1} and {a: 1, b: 2} both stay, and {a: 1, b: 1} is dropped. If these are
too many, two are replaced by their maximum in each run, which can only overstate epsilon.

The route that gives out tickets calls `add`, `privacy_budgets.py` calls `read` for a large fleet, and an upgrade calls
`complete`.
"""

from collections.abc import Iterable
from functools import reduce
from typing import Final

from edgetrain.common import row_keys
from edgetrain.contracts import CheckIn, Contract, Identifier, PrivacyBudget
from edgetrain.contracts.tickets import DeviceRounds
from edgetrain.storage.rows import TableRows

#: The most counts in the row, over all its devices and runs. The row is read for every private ticket, so it has to
#: stay small. If only one device is left in it, that may have more.
MAX_COUNTS: Final = 500
#: Each task has its own partition, with only this row.
SORT_KEY: Final = "BUSIEST"


class _Busiest(Contract):
    """A task's row. It covers all charges of the `runs`. In other runs, an earlier release may have charged more."""

    devices: tuple[dict[Identifier, int], ...] = ()
    runs: tuple[Identifier, ...] = ()


class PrivateRounds:
    """The index in one table. Each method raises `TransientError` if a retry may succeed."""

    def __init__(self, rows: TableRows) -> None:
        self._rows = rows

    def add(self, task: str, device: CheckIn, *, new_run: str | None = None) -> None:
        """Add the rounds that a device was charged for, before it gets its ticket.

        Most calls change nothing, and then the row is only read. `new_run` names a run that has had no ticket before,
        so that the index covers all of it.
        """
        self._change(task, [device.rounds_by_run], [] if new_run is None else [new_run])

    def read(self, budget: PrivacyBudget) -> list[DeviceRounds]:
        """Return the busiest devices' rounds by run. Each real device is covered by one entry, in all runs.

        `budget` is the task's privacy budget, and lists its private runs. A run that the index does not cover counts
        with the most rounds that a device could have had in it.
        """
        row = self._read_row(budget.task)
        unknown = {share.run_id: share.rounds_of_a_device for share in budget.runs if share.run_id not in row.runs}
        # Without any device in the index, one empty entry still carries the runs that it does not cover.
        return [{**rounds, **unknown} for rounds in row.devices or ({},)]

    def complete(self, budget: PrivacyBudget) -> None:
        """Add the runs that earlier releases have charged without this index.

        This reads all check-ins of the task. The function that gives out tickets must already be of this release, or
        the index would miss its later charges.
        """
        indexed = self._read_row(budget.task).runs
        if runs := [share.run_id for share in budget.runs if share.has_devices and share.run_id not in indexed]:
            clients = self._rows.all(row_keys.dynamo_check_ins(budget.task), CheckIn)
            self._change(budget.task, reduce(_include, (one.rounds_by_run for one in clients), []), runs)

    def _read_row(self, task: str) -> _Busiest:
        """Return a task's row, or an empty one. It is read by a query, which all readers of check-ins are granted."""
        return next(self._rows.all(row_keys.dynamo_private_rounds(task), _Busiest), _Busiest())

    def _change(self, task: str, devices: list[DeviceRounds], runs: Iterable[str]) -> None:
        """Include these devices in the task's row, and mark `runs` as covered, without losing a concurrent change."""

        def added(stored: _Busiest | None) -> _Busiest:
            row = stored or _Busiest()
            busiest = reduce(_include, devices, [*row.devices])
            return _Busiest(devices=tuple(busiest), runs=tuple(dict.fromkeys((*row.runs, *runs))))

        self._rows.change(row_keys.dynamo_private_rounds(task), SORT_KEY, _Busiest, added)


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
