"""The history of an execution: numbered events, each with a reference to its predecessor.

Concurrent branches share one history, but each event's predecessor is the previous event of its own branch. A `Lane`
keeps that chain for one flow, together with the flow's position (`places.Place`). It saves the position with every
event, so that the flow can continue after a restart.

A *flow* is a sequence of states: the whole state machine, a branch of a Parallel, or an iteration of a Map. Its *path*
is "" for the main flow, `/0` for the first branch of its current state, `/0/2` for one within that. The *journal* is
the SQLite database that stores events and positions. A position's *notes* are the progress of the current state that no
event records, such as its retries. A *redrive* continues a failed execution.

`run.py` creates an execution's `History` and its main lane. The code that runs the states writes through lanes. Events
are named by their numbers, which count from 1. A `kind` is the type of an event, such as `TaskStateEntered`, or the
type of a state, such as `Task`.
"""

from functools import cache
from typing import Any, Final

from localcloud.limits import CAUSE_CHARACTERS, ERROR_CHARACTERS, HISTORY_EVENTS
from localcloud.stepfunctions.documents import Document, to_text
from localcloud.stepfunctions.failures import HistoryFull
from localcloud.stepfunctions.journal import Journal
from localcloud.stepfunctions.places import Place

#: Events that end an execution. One of them always fits into the history.
_LAST: Final = {"ExecutionSucceeded", "ExecutionFailed", "ExecutionAborted", "ExecutionTimedOut"}
#: Kinds of states that contain flows.
_WITHIN: Final = {"Map", "Parallel"}
# Kinds of states that have an event `...StateAborted`.
_ABORTED: Final = frozenset({"Task", "Wait", "Map", "Parallel"})
# The details of an event's input or output, which is never truncated here.
WHOLE: Final = {"truncated": False}


def failure_details(error: str | None, cause: str | None) -> dict[str, Any]:
    """Return the details of a failure event, without unknown values."""
    details = {}
    if error is not None:
        details["error"] = error[:ERROR_CHARACTERS]
    if cause is not None:
        details["cause"] = cause[:CAUSE_CHARACTERS]
    return details


def input_details(document: Document) -> dict[str, Any]:
    """Return the details of an event with an input."""
    return {"input": document.text, "inputDetails": WHOLE}


def output_details(document: Document) -> dict[str, Any]:
    """Return the details of an event with an output."""
    return {"output": document.text, "outputDetails": WHOLE}


@cache
def details_key(kind: str) -> str:
    """Return the API's name for the details of an event type."""
    if kind.endswith("StateEntered"):
        return "stateEnteredEventDetails"
    if kind.endswith("StateExited"):
        return "stateExitedEventDetails"
    return kind[0].lower() + kind[1:] + "EventDetails"


class History:
    """Numbers the events of an execution, and passes them to the journal with the positions of its flows.

    Once `closed` is set, it writes no further events or positions. `execution` is the execution's key in the journal.
    """

    def __init__(self, journal: Journal, execution: int, last: int = 0, places: tuple[Place, ...] = ()) -> None:
        """For a resumed execution, `last` is the last event, and `places` has the positions of its flows."""
        self._journal = journal
        self._execution = execution
        self._last = last
        self._places = {place.path: place for place in places}
        self.closed = False

    def add(self, kind: str, previous: int, at: float, details: dict[str, Any] | None = None) -> int:
        """Add an event, and return its number. A closed history only returns the number of its last event.

        `previous` is the number of its predecessor, and `at` its time in seconds since the epoch. `details` is None for
        event types without any.

        Raises:
            HistoryFull: the event would be the last one allowed, and does not end the execution.
        """
        if self.closed:
            return self._last
        if self._last >= HISTORY_EVENTS - 1 and kind not in _LAST:
            raise HistoryFull
        self._last += 1
        text = "{}" if details is None else to_text({details_key(kind): details})
        self._journal.add_event(self._execution, self._last, previous, at, kind, text)
        return self._last

    def place(self, path: str, last: int) -> Place:
        """Return the recorded position of a flow, or an initial one after the event `last`."""
        return self._places.get(path) or Place(self._execution, path, "", _NOTHING, last=last)

    def stand(self, places: list[Place]) -> None:
        """Set the positions of all flows.

        A redrive calls this with the positions from which the flows continue.
        """
        self._places = {place.path: place for place in places}
        for place in places:
            self.keep(place)

    def keep(self, place: Place) -> None:
        """Save the position of a flow."""
        if not self.closed:
            self._journal.keep_place(place)

    def forget(self, path: str) -> None:
        """Remove the positions of all flows within the one at `path`, after they have ended. Its own position stays."""
        within = f"{path}/"
        if self._places:
            self._places = {known: place for known, place in self._places.items() if not known.startswith(within)}
        if not self.closed:
            self._journal.forget_places(self._execution, within)


# The data of a flow that has not begun.
_NOTHING: Final = Document(None)


class Lane:
    """A sequence of events in a history, with its position: that of a flow, a branch or an iteration."""

    def __init__(self, history: History, clock: Any, path: str = "", last: int = 0) -> None:
        # `path` identifies the flow in its execution (`/0/2`), and `last` is the event after which a new lane begins.
        self._history = history
        self._clock = clock
        self._place = history.place(path, last)
        self._kind = ""  # the type of the current state, which begins the names of its events

    @property
    def last(self) -> int:
        """Return the lane's last event."""
        return self._place.last

    @last.setter
    def last(self, event: int) -> None:
        self._place.last = event

    @property
    def position(self) -> Place:
        """Return the current position. Its `state` is "" before the first state, and None after the flow has ended."""
        return self._place

    @property
    def notes(self) -> dict[str, Any]:
        """Return notes of the current state. Change them only through `note`."""
        return self._place.notes

    def note(self, **notes: Any) -> None:
        """Set a note of the current state. None removes it."""
        known = {**self._place.notes, **notes}
        self._place.notes = {name: note for name, note in known.items() if note is not None}
        self._history.keep(self._place)

    def again(self, **notes: Any) -> None:
        """Begin the state's next attempt with these notes. Of earlier attempts, only the time of entry is kept.

        The positions of their branches are discarded, so the branches start again.
        """
        self._place.notes = {"entered_at": self._place.notes["entered_at"], **notes}
        self._history.keep(self._place)
        self._history.forget(self._place.path)

    def enter(self, kind: str, name: str, data: Document) -> int:
        """Record that a state of this kind and name was entered. Raises as `History.add`."""
        self._kind = kind
        entered = self.add(f"{kind}StateEntered", {"name": name, **input_details(data)})
        place = self._place
        place.state = name
        place.data = data
        place.entered = entered
        place.notes = {"entered_at": self._clock()}
        self._history.keep(place)
        return entered

    def resume(self, kind: str) -> int:
        """Continue the state that was current before a restart, without a new event. Return the event of its entry."""
        self._kind = kind
        return self._place.entered

    def leave(self, details: dict[str, Any]) -> int:
        """Record that the last entered state was left. Raises as `History.add`."""
        if self._kind in _WITHIN:
            # The positions of its branches or iterations are no longer needed, and a later state reuses their paths.
            self._history.forget(self._place.path)
        return self.add(f"{self._kind}StateExited", details)

    def finish(self, output: Document) -> None:
        """Record the end of the flow."""
        self._place.state = None
        self._place.data = output
        self._place.notes = {}
        self._history.keep(self._place)

    def abort(self, kinds: frozenset[str] = _ABORTED) -> None:
        """Record that the current state was aborted, if its type is one of `kinds`."""
        if self._kind in kinds:
            self.add_side_event(f"{self._kind}StateAborted")

    def add(self, kind: str, details: dict[str, Any] | None = None) -> int:
        """Add an event after the lane's last one. Raises as `History.add`."""
        self.last = self._history.add(kind, self.last, self._clock(), details)
        # A flow that has not entered a state yet has no position worth saving: after a restart, it begins anew.
        if self._place.state != "":
            self._history.keep(self._place)
        return self.last

    def add_side_event(self, kind: str, details: dict[str, Any] | None = None) -> int:
        """Add an event that follows the lane's last one, but that no later event names as its predecessor.

        `MapStateSucceeded` is an example. Raises as `History.add`.
        """
        return self._history.add(kind, self.last, self._clock(), details)

    def branch(self, name: str) -> "Lane":
        """Return the lane of a branch or an iteration of the current state. `name` becomes the last part of its path.

        After a restart, it continues at its saved position. Otherwise it begins after this lane's last event.
        """
        return Lane(self._history, self._clock, f"{self._place.path}/{name}", self.last)
