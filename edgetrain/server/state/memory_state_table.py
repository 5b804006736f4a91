"""The state table in memory, for simulations. It follows the same rules as `DynamoStateTable`.

The protocol `StateTable` in `state_table.py` describes each method. Nothing here is locked or persistent.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field

from edgetrain.contracts import PrivacyBudget, Receipt, Refusal, RunRow
from edgetrain.errors import RunNotFound, UpdateLate
from edgetrain.server.state.run_index import ComputedRunIndex, RunIndex


@dataclass
class MemoryStateTable:
    """`StateTable` for a run in a single process, with the rows in dictionaries.

    Attributes:
        run_rows: Each run's status and progress, by its id.
        receipt_rows: The receipts, by (run id, round, client).
        refusal_rows: Why an update does not count, by the same keys.
        sealed: The sealed rounds, as (run id, round).
        blocked: The keys of the receipts that were missing at a seal, and are refused from then on.
        versions: For each task, the id of the run that has claimed each version number, from version 1 on.
        budgets: The privacy budgets, by task.
    """

    run_rows: dict[str, RunRow] = field(default_factory=dict)
    receipt_rows: dict[tuple[str, int, str], Receipt] = field(default_factory=dict)
    refusal_rows: dict[tuple[str, int, str], Refusal] = field(default_factory=dict)
    sealed: set[tuple[str, int]] = field(default_factory=set)
    blocked: set[tuple[str, int, str]] = field(default_factory=set)
    versions: dict[str, list[str]] = field(default_factory=dict)
    budgets: dict[str, PrivacyBudget] = field(default_factory=dict)

    @property
    def run_index(self) -> RunIndex:
        """See `StateTable`."""
        return ComputedRunIndex(self.runs)

    def create_run(self, row: RunRow) -> RunRow:
        """See `StateTable`."""
        return self.run_rows.setdefault(row.run_id, row)

    def run(self, run_id: str) -> RunRow:
        """See `StateTable`."""
        if run_id not in self.run_rows:
            raise RunNotFound(f"there is no run {run_id!r}")
        return self.run_rows[run_id]

    def change_run(self, run_id: str, change: Callable[[RunRow], RunRow]) -> RunRow:
        """See `StateTable`."""
        self.run_rows[run_id] = change(self.run(run_id))
        return self.run_rows[run_id]

    def runs(self, limit: int | None = None) -> list[RunRow]:
        """See `StateTable`."""
        # `limit` selects by id, in which order DynamoDB reads the rows. Only the selected ones are sorted, newest
        # first.
        first = set(sorted(self.run_rows)[:limit])
        rows = (row for row in self.run_rows.values() if row.run_id in first)
        return sorted(rows, key=lambda row: row.created_at, reverse=True)

    def find_runs(self, run_ids: Iterable[str]) -> list[RunRow]:
        """See `StateTable`."""
        return [self.run_rows[run_id] for run_id in dict.fromkeys(run_ids) if run_id in self.run_rows]

    def put_receipt(self, receipt: Receipt) -> Receipt:
        """See `StateTable`."""
        key = (receipt.run_id, receipt.round, receipt.client)
        # A receipt that was stored before the seal stays valid, so a retry gets it back. The first one always counts.
        if key not in self.receipt_rows and key in self.blocked:
            raise UpdateLate("sealed", client=receipt.client)
        return self.receipt_rows.setdefault(key, receipt)

    def receipt(self, run_id: str, round_number: int, client: str) -> Receipt | None:
        """See `StateTable`."""
        return self.receipt_rows.get((run_id, round_number, client))

    def receipts(self, run_id: str, round_number: int, clients: Iterable[str]) -> list[Receipt]:
        """See `StateTable`."""
        keys = ((run_id, round_number, client) for client in sorted(set(clients)))
        return [self.receipt_rows[key] for key in keys if key in self.receipt_rows]

    def put_refusal(self, refusal: Refusal) -> None:
        """See `StateTable`."""
        self.refusal_rows[(refusal.run_id, refusal.round, refusal.client)] = refusal

    def refusals(self, run_id: str, round_number: int, clients: Iterable[str]) -> list[Refusal]:
        """See `StateTable`."""
        keys = ((run_id, round_number, client) for client in sorted(set(clients)))
        return [self.refusal_rows[key] for key in keys if key in self.refusal_rows]

    def seal(self, run_id: str, round_number: int, missing: Iterable[str]) -> None:
        """See `StateTable`."""
        self.blocked.update((run_id, round_number, client) for client in missing)
        self.sealed.add((run_id, round_number))

    def is_sealed(self, run_id: str, round_number: int) -> bool:
        """See `StateTable`."""
        return (run_id, round_number) in self.sealed

    def claim_version(self, task: str, run_id: str) -> int:
        """See `StateTable`."""
        owners = self.versions.setdefault(task, [])
        if run_id not in owners:
            owners.append(run_id)
        return owners.index(run_id) + 1

    def privacy_budget(self, task: str) -> PrivacyBudget:
        """See `StateTable`."""
        return self.budgets.get(task, PrivacyBudget(task=task))

    def change_privacy_budget(self, task: str, change: Callable[[PrivacyBudget], PrivacyBudget]) -> PrivacyBudget:
        """See `StateTable`."""
        self.budgets[task] = change(self.privacy_budget(task))
        return self.budgets[task]
