"""The rows of the state table that the steps of a run use: runs, receipts, refusals, seals, versions and budgets.

A *receipt* says that a client's update counts in a round, and a *refusal* why it does not. *Sealing* a round makes its
set of receipts final, so that every later step sums the same updates. `StateTable` is the interface, and
`DynamoStateTable` implements it with the keys of `edgetrain.aws.row_keys`.
"""

import time
from collections.abc import Callable, Iterable
from itertools import islice
from typing import TYPE_CHECKING, Protocol

from edgetrain.aws import row_keys
from edgetrain.contracts import PrivacyBudget, Receipt, Refusal, RunRow
from edgetrain.errors import RunNotFound, UpdateLate
from edgetrain.server.state.run_index import RunIndex, StoredRunIndex
from edgetrain.storage.rows import ABSENT, TableRows, row_key

if TYPE_CHECKING:
    from mypy_boto3_dynamodb import DynamoDBClient


class StateTable(Protocol):
    """The state table as the steps of a round use it. Reads are strongly consistent."""

    @property
    def run_index(self) -> RunIndex:
        """The runs' numbers, and their order."""
        ...

    def create_run(self, row: RunRow) -> RunRow:
        """Add a run's row unless there is one; return the stored row."""
        ...

    def run(self, run_id: str) -> RunRow:
        """Return a run's row. Raises `RunNotFound` if there is none."""
        ...

    def change_run(self, run_id: str, change: Callable[[RunRow], RunRow]) -> RunRow:
        """Replace a run's row by the result of `change`, without losing what other executions write.

        Return the new row.

        `change` may be called more than once.

        Raises:
            RunNotFound: there is no such run.
            TransientError: every attempt conflicted with another change.
        """
        ...

    def runs(self, limit: int | None = None) -> list[RunRow]:
        """Return all runs, or the first `limit` by id, newest first."""
        ...

    def find_runs(self, run_ids: Iterable[str]) -> list[RunRow]:
        """Return the rows of those of these runs that exist, in order."""
        ...

    def put_receipt(self, receipt: Receipt) -> Receipt:
        """Record that an update counts; return the stored receipt.

        Raises:
            UpdateLate: the round is sealed and has no receipt of this client.
        """
        ...

    def receipt(self, run_id: str, round_number: int, client: str) -> Receipt | None:
        """Return one client's receipt, or None."""
        ...

    def receipts(self, run_id: str, round_number: int, clients: Iterable[str]) -> list[Receipt]:
        """Return the receipts of these clients in a round, by client."""
        ...

    def put_refusal(self, refusal: Refusal) -> None:
        """Record why an update does not count; the latest reason is kept."""
        ...

    def refusals(self, run_id: str, round_number: int, clients: Iterable[str]) -> list[Refusal]:
        """Return the refusals of these clients in a round, by client."""
        ...

    def seal(self, run_id: str, round_number: int, missing: Iterable[str]) -> None:
        """Seal a round: later receipts are refused. `missing` are the round's clients that may have no receipt yet.

        Sealing it again has no effect.
        """
        ...

    def is_sealed(self, run_id: str, round_number: int) -> bool:
        """Return whether a round is sealed."""
        ...

    def claim_version(self, task: str, run_id: str) -> int:
        """Return the version number under which a run publishes: the next free one, and the same for every retry.

        `run_id` names the number's owner. It may be any text, such as the source of a pretrained model.
        """
        ...

    def privacy_budget(self, task: str) -> PrivacyBudget:
        """Return the privacy budget of a task's data, and how much of it private runs have used."""
        ...

    def change_privacy_budget(self, task: str, change: Callable[[PrivacyBudget], PrivacyBudget]) -> PrivacyBudget:
        """Replace a budget by the result of `change`, without losing what another run used meanwhile.

        `change` may be called more than once, and may raise to leave the budget unchanged. Returns the stored budget.

        Raises:
            TransientError: every attempt conflicted with another change.
        """
        ...


class DynamoStateTable:
    """The state table in DynamoDB."""

    def __init__(self, client: "DynamoDBClient", table: str, *, sleep: Callable[[float], None] = time.sleep) -> None:
        self._client = client
        self._table = table
        self._rows = TableRows(client, table, sleep=sleep)
        self.run_index = StoredRunIndex(self._rows)

    # --- runs

    def create_run(self, row: RunRow) -> RunRow:
        """See `StateTable`."""
        return row if self._rows.add(row_keys.DYNAMO_RUNS, row.run_id, row) else self.run(row.run_id)

    def run(self, run_id: str) -> RunRow:
        """See `StateTable`."""
        return _require_run(run_id, self._rows.get(row_keys.DYNAMO_RUNS, run_id, RunRow))

    def change_run(self, run_id: str, change: Callable[[RunRow], RunRow]) -> RunRow:
        """See `StateTable`."""
        return self._rows.change(row_keys.DYNAMO_RUNS, run_id, RunRow, lambda row: change(_require_run(run_id, row)))

    def runs(self, limit: int | None = None) -> list[RunRow]:
        """See `StateTable`."""
        rows = islice(self._rows.all(row_keys.DYNAMO_RUNS, RunRow), limit)
        return sorted(rows, key=lambda row: (row.created_at, row.run_id), reverse=True)

    def find_runs(self, run_ids: Iterable[str]) -> list[RunRow]:
        """See `StateTable`."""
        return self._rows.get_many([(row_keys.DYNAMO_RUNS, run_id) for run_id in dict.fromkeys(run_ids)], RunRow)

    # --- rounds

    def put_receipt(self, receipt: Receipt) -> Receipt:
        """See `StateTable`."""
        if self._rows.add(*_receipt_key(receipt.run_id, receipt.round, receipt.client), receipt):
            return receipt
        stored = self.receipt(receipt.run_id, receipt.round, receipt.client)
        # The key is taken, but not by a receipt: `seal` has blocked it.
        if stored is None:
            raise UpdateLate(f"round {receipt.round} was sealed before this update's receipt", client=receipt.client)
        return stored

    def receipt(self, run_id: str, round_number: int, client: str) -> Receipt | None:
        """See `StateTable`."""
        return self._rows.get(*_receipt_key(run_id, round_number, client), Receipt)

    def receipts(self, run_id: str, round_number: int, clients: Iterable[str]) -> list[Receipt]:
        """See `StateTable`."""
        wanted = [_receipt_key(run_id, round_number, client) for client in sorted(set(clients))]
        return self._rows.get_many(wanted, Receipt)

    def put_refusal(self, refusal: Refusal) -> None:
        """See `StateTable`."""
        self._rows.put(*_refusal_key(refusal.run_id, refusal.round, refusal.client), refusal)

    def refusals(self, run_id: str, round_number: int, clients: Iterable[str]) -> list[Refusal]:
        """See `StateTable`."""
        wanted = [_refusal_key(run_id, round_number, client) for client in sorted(set(clients))]
        return self._rows.get_many(wanted, Refusal)

    def seal(self, run_id: str, round_number: int, missing: Iterable[str]) -> None:
        """See `StateTable`.

        The key of each missing receipt is blocked, so either the receipt or the block is written, never both. Receipts
        therefore need not check the seal: transactions that all checked that one item would cancel one another.

        A block is an item without a row, which is written only if the key is free. Reads treat it as absent.
        """
        self._rows.block([_receipt_key(run_id, round_number, client) for client in missing])
        self._rows.put_item(row_key(row_keys.dynamo_round(run_id, round_number), row_keys.DYNAMO_SEAL))

    def is_sealed(self, run_id: str, round_number: int) -> bool:
        """See `StateTable`."""
        return self._rows.item(row_keys.dynamo_round(run_id, round_number), row_keys.DYNAMO_SEAL) is not None

    # --- versions

    def claim_version(self, task: str, run_id: str) -> int:
        """See `StateTable`. If two runs publish at the same time, one gets the number and the other the next."""
        partition = row_keys.dynamo_model(task)
        while True:
            taken = self._versions(partition)
            claimed = next((number for number, owner in taken.items() if owner == run_id), None)
            if claimed is not None:
                return claimed
            number = max(taken, default=0) + 1
            item = {**row_key(partition, f"{row_keys.DYNAMO_VERSION}{number:06d}"), "run_id": {"S": run_id}}
            if self._rows.put_item(item, ConditionExpression=ABSENT):
                return number

    # --- privacy

    def privacy_budget(self, task: str) -> PrivacyBudget:
        """See `StateTable`."""
        return self._rows.get(row_keys.DYNAMO_PRIVACY, task, PrivacyBudget) or PrivacyBudget(task=task)

    def change_privacy_budget(self, task: str, change: Callable[[PrivacyBudget], PrivacyBudget]) -> PrivacyBudget:
        """See `StateTable`."""
        return self._rows.change(
            row_keys.DYNAMO_PRIVACY, task, PrivacyBudget, lambda row: change(row or PrivacyBudget(task=task))
        )

    def _versions(self, partition: str) -> dict[int, str]:
        items = self._rows.items(partition, row_keys.DYNAMO_VERSION)
        return {int(item["SK"]["S"].removeprefix(row_keys.DYNAMO_VERSION)): item["run_id"]["S"] for item in items}


def _require_run(run_id: str, row: RunRow | None) -> RunRow:
    if row is None:
        raise RunNotFound(f"there is no run {run_id!r}")
    return row


def _receipt_key(run_id: str, round_number: int, client: str) -> tuple[str, str]:
    return row_keys.dynamo_client(run_id, client), row_keys.dynamo_receipt(round_number)


def _refusal_key(run_id: str, round_number: int, client: str) -> tuple[str, str]:
    return row_keys.dynamo_client(run_id, client), row_keys.dynamo_refusal(round_number)
