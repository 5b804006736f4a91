"""The ended attempts of a task's schedules, and one row with their totals (ADR 86).

An *attempt* is one occasion on which a schedule trains or measures. Its dollars and its epsilon are *charged* to the
totals, so that checking a budget reads one row and not all attempts. Storing an attempt and charging it are two writes,
and either may be repeated. So the totals remember the attempts that were charged last.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final, Self

from pydantic import Field

from edgetrain.aws import row_keys
from edgetrain.contracts import Contract
from edgetrain.contracts.schedules import Attempt, RecordedName
from edgetrain.storage.rows import TableRows

#: The latest attempts that are shown with a schedule.
MAX_SHOWN_ATTEMPTS: Final = 20
#: Far more than the paid attempts that can end while one call tries to charge another.
MAX_REMEMBERED_CHARGES: Final = 20
#: An attempt may be planned just after the end of the month in which it was due.
KEPT_MONTHS: Final = 2


class Totals(Contract):
    """What one schedule has spent, and the sort keys of the attempts that are still read."""

    dollars_by_month: dict[str, float] = Field(default_factory=dict)
    epsilon: float = 0
    newest: tuple[str, ...] = ()
    #: The sort keys of the newest attempt that has published a version, and of the newest that knows what one round
    #: costs, with which the next attempt is planned. They are empty if there is none.
    trained: str = ""
    priced: str = ""
    #: The sort keys of the attempts that were charged last, and the largest key that has dropped out of this list.
    charged: tuple[str, ...] = ()
    charged_before: str = ""

    def add(self, attempt: Attempt) -> Self:
        """Return the totals with an attempt. Adding a recent one again changes nothing.

        Sort keys begin with the time at which an attempt was due, so a larger key is a newer attempt.
        """
        key = make_key(attempt)
        keys = {
            "newest": tuple(sorted({key, *self.newest}, reverse=True)[:MAX_SHOWN_ATTEMPTS]),
            "trained": max(self.trained, key) if attempt.version else self.trained,
            "priced": max(self.priced, key) if attempt.round_dollars else self.priced,
        }
        if key in self.charged or not (attempt.dollars or attempt.epsilon):
            return self.model_copy(update=keys)
        month = attempt.due_at[: len("2026-01")]
        dollars = self.dollars_by_month | {month: self.dollars_by_month.get(month, 0) + attempt.dollars}
        charged = (key, *self.charged)
        spent = {
            "dollars_by_month": dict(sorted(dollars.items())[-KEPT_MONTHS:]),
            "epsilon": self.epsilon + attempt.epsilon,
            "charged": charged[:MAX_REMEMBERED_CHARGES],
            "charged_before": max((self.charged_before, *charged[MAX_REMEMBERED_CHARGES:])),
        }
        return self.model_copy(update={**keys, **spent})


class TaskTotals(Contract):
    """The state table's row with the totals of all schedules that a task has had."""

    schedules: dict[RecordedName, Totals] = Field(default_factory=dict)
    #: Always null. `migrations/deployment/schedules.py` says why it is stored.
    unread_after: None = None

    def get(self, name: RecordedName) -> Totals:
        """Return the totals of one schedule."""
        return self.schedules.get(name) or Totals()

    def add(self, attempt: Attempt) -> Self:
        """Return the row with an attempt."""
        totals = self.get(attempt.schedule).add(attempt)
        return self.model_copy(update={"schedules": self.schedules | {attempt.schedule: totals}})


@dataclass(frozen=True)
class AttemptStore:
    """The ended attempts of one deployment."""

    rows: TableRows

    def add(self, attempt: Attempt, expires_at: float | None) -> None:
        """Store an attempt and charge it. Repeating this, also after a failure halfway, charges it exactly once."""
        key = make_key(attempt)
        is_new = self.rows.add(row_keys.dynamo_attempts(attempt.task), key, attempt, expires_at=expires_at)

        def charge(stored: TaskTotals | None) -> TaskTotals:
            totals = stored or TaskTotals()
            # An attempt that was stored before may still lack its charge. `Totals.add` skips it if it is among the
            # latest charges, and one that is older than those was charged long ago.
            return totals.add(attempt) if is_new or key > totals.get(attempt.schedule).charged_before else totals

        self.rows.change(row_keys.DYNAMO_ATTEMPT_TOTALS, attempt.task, TaskTotals, charge)

    def revise(self, before: Attempt, after: Attempt) -> None:
        """Give a stored attempt a later outcome, unless it no longer has the one `before`. Its charge stays."""

        def change(stored: Attempt | None) -> Attempt:
            if stored is not None and stored.outcome != before.outcome:
                return stored
            return after.replace(ended_at=(stored or after).ended_at)

        self.rows.change(row_keys.dynamo_attempts(after.task), make_key(after), Attempt, change)

    def find(self, attempt: Attempt) -> Attempt | None:
        """Return an attempt as it has ended, or None if it has not."""
        return self.rows.get(row_keys.dynamo_attempts(attempt.task), make_key(attempt), Attempt)

    def read(self, task: str, keys: Iterable[str]) -> list[Attempt]:
        """Return the attempts with these sort keys, newest first. Empty keys and expired attempts are left out."""
        wanted = [(row_keys.dynamo_attempts(task), key) for key in sorted({*keys}, reverse=True) if key]
        return self.rows.get_many(wanted, Attempt)

    def read_totals(self, task: str) -> TaskTotals:
        """Return a task's totals."""
        return self.rows.get(row_keys.DYNAMO_ATTEMPT_TOTALS, task, TaskTotals) or TaskTotals()


def make_key(attempt: Attempt) -> str:
    """Return an attempt's sort key."""
    return row_keys.dynamo_point(attempt.due_at, attempt.id)
