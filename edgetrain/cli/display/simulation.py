"""Show a simulation while it runs: its notes, a line for some of its rounds, and on a terminal its progress.

`cli/commands/simulate.py` creates a `SimulationProgress`, and passes it to the simulation as `progress`. Without
`--json`, it also passes `show_round` as `on_round`. Notes and progress go to standard error, rounds to standard output.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING

from edgetrain.cli import console
from edgetrain.cli.display.rounds import line_of, shows_round
from edgetrain.common.phases import Display, on_standard_error
from edgetrain.common.reporter import Counter

if TYPE_CHECKING:
    from edgetrain.documents.runs import RoundDocument


class SimulationProgress:
    """The `Reporter` that `edgetrain simulate` passes to the Python API, which calls `note` and `counting`.

    `first` is a note to print before all others, such as that the simulation keeps no model. It is held back until the
    simulation reports something. If the options are refused before that, the user sees only the error.
    """

    def __init__(self, first: str | None) -> None:
        self._first = first
        # `Display` redraws one line of progress on a terminal. Its second argument names a task being built: none here.
        self._display = Display(console.note, "")
        self._total: int | None = None

    # The decorator only marks the method, so that a build of the task may draw its progress on standard error.
    @on_standard_error
    def note(self, text: str) -> None:
        """Print a note of the simulation, after the one that was held back."""
        self._note_first()
        self._display.note(text)

    @contextmanager
    def counting(self, title: str) -> Iterator[Counter]:
        """Yield a function that takes how many things are done and their total, and shows both on a terminal.

        `title` names the things, such as "rounds" or "baselines". The latest total is kept for `show_round`: while the
        rounds are counted, it is their number.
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
        """Print a round that has just finished. Without `--verbose`, at most ten of a run's rounds are printed."""
        if shows_round(round_.round, self._total):
            self._display.clear()
            console.result(line_of(round_, self._total))

    def _note_first(self) -> None:
        if self._first is not None:
            console.note(self._first)
            self._first = None
