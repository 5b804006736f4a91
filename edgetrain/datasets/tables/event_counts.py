"""Tell the user how the column of events was read, so that a wrong coding shows at once."""

from dataclasses import dataclass, field

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.remarks import Remarks
from edgetrain.inputs.tables.events import EventColumn, list_event_values
from edgetrain.inputs.tables.table import Table


@dataclass
class EventCounts:
    """The `rows` of some tables, their `events`, the `values` that mean one, and the `eventless` tables."""

    column: EventColumn
    rows: int = 0
    events: int = 0
    values: set[str] = field(default_factory=set)
    eventless: list[str] = field(default_factory=list)

    def add(self, table: Table, times: Array) -> None:
        """Count a table whose rows have these signed times."""
        events = int(np.count_nonzero(~np.signbit(times)))
        self.rows += len(times)
        self.events += events
        self.values.update(filter(self.column.interpret, list_event_values(table, self.column.locate(table))))
        if not events:
            self.eventless.append(table.name)

    def note(self, remarks: Remarks) -> None:
        """Add the remarks on all tables."""
        if self.events:
            meaning = f"{self.column.name} is {' or '.join(sorted(self.values))}"
            remarks.state(
                f"{self.events:,} of {self.rows:,} rows have the event ({meaning}), and the rest are censored"
            )
        for name in self.eventless:
            remarks.name("Tables without any event, which add nothing to Cox's model", name)
