"""Show a simulation while it runs: its notes, a line for some of its rounds, and on a terminal its progress."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING

from edgetrain.cli import console
from edgetrain.cli.display.rounds import line_of, shows_round
from edgetrain.common.phases import Display, on_standard_error
from edgetrain.common.reporter import Counter

if TYPE_CHECKING:
    from edgetrain.sdk.runs.documents import RoundDocument


class SimulationProgress:
    """The `Reporter` that `edgetrain simulate` passes to the Python API.

    The note `first` is held back until the simulation reports something. If the options are refused before that, the
    user sees only the error.
    """

    def __init__(self, first: str | None) -> None:
        self._first = first
        self._display = Display(console.note, "")
        self._total: int | None = None

    @on_standard_error
    def note(self, text: str) -> None:
        """Print a note of the simulation, after the one that was held back."""
        self._note_first()
        self._display.note(text)

    @contextmanager
    def counting(self, title: str) -> Iterator[Counter]:
        """Yield a function that takes the done and the total number of `title`, and shows them on a terminal.

        The latest total is kept for `show_round`: while the rounds are counted, it is their number.
        """

        def count(done: int, total: int) -> None:
            self._total = total
            if self._display.is_live:
                self._display.show("Simulating", f"{done} of {total} {title}")

        self._note_first()
        try:
            yield count
        finally:
            self._display.clear()

    def show_round(self, round_: "RoundDocument") -> None:
        """Print a round that has just finished, unless `shows_round` skips it."""
        if shows_round(round_.round, self._total):
            self._display.clear()
            console.result(line_of(round_, self._total))

    def _note_first(self) -> None:
        if self._first is not None:
            console.note(self._first)
            self._first = None
