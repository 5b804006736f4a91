"""Save the creation times of schedules, so that `rate(1 day)` keeps its rhythm across restarts.

A schedule is the expression of an EventBridge rule. The `Store` is the embedded cloud's data on disk. Its `put` and
`drop` only queue a change, and `settle` returns once that is written.
"""

import json
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Final

from localcloud.durable import Store
from localcloud.durable.store import Row

#: The kind of these rows in the store. A row's owner is the rule's ARN, and its name is empty.
SCHEDULE: Final = "schedule"


class ScheduleKeeper:
    """Stores the creation time of each rule's schedule. The rules themselves are restored with their stacks."""

    def __init__(self, store: Store, clock: Callable[[], datetime] = lambda: datetime.now(UTC)) -> None:
        self._store = store
        self._clock = clock
        # A rule's ARN -> its expression, and the time at which that was set.
        self._known: dict[str, tuple[str, datetime]] = {}
        for row in store.rows(SCHEDULE):
            kept = json.loads(row.text)
            self._known[row.owner] = (kept["expression"], datetime.fromisoformat(kept["since"]))

    def since(self, rule_arn: str) -> datetime:
        """Return when a rule's schedule was created, or the current time for a new one."""
        known = self._known.get(rule_arn)
        return self._clock() if known is None else known[1]

    def keep(self, rule_arn: str, expression: str) -> None:
        """Save a rule's schedule (empty: none). It counts from now, unless it is unchanged."""
        if self._known.get(rule_arn, ("", None))[0] == expression:
            return
        if not expression:
            self.drop(rule_arn)
            return
        since = self._clock()
        self._known[rule_arn] = (expression, since)
        text = json.dumps({"expression": expression, "since": since.isoformat()})
        self._store.put(Row(SCHEDULE, rule_arn, "", text))
        self._store.settle()

    def drop(self, rule_arn: str) -> None:
        """Remove a schedule, after its rule was deleted or lost it."""
        if self._known.pop(rule_arn, None) is not None:
            self._store.drop(SCHEDULE, rule_arn)
            self._store.settle()
