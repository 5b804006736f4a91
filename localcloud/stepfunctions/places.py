"""The position of a flow, which the journal saves to continue it after a crash or a redrive.

The history is not sufficient: the number of attempts, the end of a wait and random values are not part of any event.
A position is written together with its events, and replaces the previous one. It is removed when the state that
contains its flow is left or retried, or when the execution succeeds. After a failure, it stays for a redrive.

A *flow* is a graph of states: the whole state machine, a branch of a Parallel, or the processor of a Map. A *redrive*
continues a failed execution from the states that did not succeed.
"""

from dataclasses import dataclass, field
from typing import Any, Final

from localcloud.stepfunctions.documents import Document, from_text, to_text

#: Notes that remain when a redrive enters a state again: those that do not belong to a call or a wait.
# `given` is a Parallel's input for its branches, `started` says that a Parallel or Map has added its start event, and
# `map_run` is the ARN of a Distributed Map's run. The counts of retries are dropped.
_REDRIVEN_KEEPS: Final = {"entered_at", "given", "map_run", "started"}


@dataclass
class Place:
    """A flow's current state and its data. With `state` None, the flow has ended and `data` is its output.
    An empty `state` means that the flow has not begun.

    `path` identifies the flow within its execution: empty for the main flow, `/0` for the first branch
    or iteration of its current state, `/0/2` for one within that. `entered` and `last` are the ids of two events in the
    history: the state's entry, and the flow's last one. `notes` (JSON) has the progress of the state's attempt, and is
    removed with the state.
    """

    execution: int
    path: str
    state: str | None
    data: Document
    entered: int = 0
    last: int = 0
    notes: dict[str, Any] = field(default_factory=dict)

    def row(self) -> tuple[Any, ...]:
        """Return the row for the journal's table."""
        text = to_text(self.notes)
        return self.execution, self.path, self.state, self.data.text, self.entered, self.last, text

    @classmethod
    def of_row(cls, row: tuple[Any, ...]) -> "Place":
        """Create a position from a row of the journal's table."""
        execution, path, state, data, entered, last, notes = row
        return cls(execution, path, state, Document.of_text(data), entered, last, from_text(notes))

    def redriven(self, after: int) -> "Place":
        """Return the position from which a redrive continues. An unfinished state restarts its attempts.

        `after` is the redrive's event.
        """
        if self.state is None:
            return self
        notes = {name: note for name, note in self.notes.items() if name in _REDRIVEN_KEEPS}
        return Place(self.execution, self.path, self.state, self.data, self.entered, after, notes)
