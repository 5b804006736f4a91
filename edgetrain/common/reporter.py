"""Where the Python API shows its notes and its progress: on standard error, in a command's console, or nowhere.

Long calls take an argument `progress`, which `choose_reporter` turns into a `Reporter`: True gives `Bars`, False gives
`SILENT`, and commands pass their console.
"""

import sys
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from functools import wraps
from typing import TYPE_CHECKING, Final, Protocol

from edgetrain.common.phases import on_standard_error
from edgetrain.common.text.addresses import with_addresses
from edgetrain.common.text.brevity import Detail
from edgetrain.common.text.printable import printable

if TYPE_CHECKING:
    from edgetrain.contracts.verdicts import Verdict

#: Takes the number of things that are done, and their total.
Counter = Callable[[int, int], None]


class Reporter(Protocol):
    """Shows what a long call is doing."""

    def note(self, text: str, /) -> None:
        """Show one line. The progress of a slow build comes from another thread."""
        ...

    def counting(self, title: str) -> AbstractContextManager[Counter]:
        """Show a progress bar during the block."""
        ...


class Notes:
    """Passes notes to a function, and shows no progress."""

    def __init__(self, note: Callable[[str], None]) -> None:
        self.note = note

    def counting(self, title: str) -> AbstractContextManager[Counter]:  # noqa: ARG002
        """Give the block a counter that does nothing."""
        return nullcontext(lambda _done, _total: None)


class Bars:
    """Writes notes to standard error, and progress bars if that is a terminal or a notebook."""

    @on_standard_error
    def note(self, text: str) -> None:
        """Write a note above any progress bar. A `Detail` is only for verbose output, and is dropped."""
        if not isinstance(text, Detail):
            sys.stderr.write("\n".join(map(printable, text.splitlines())) + "\n")

    def counting(self, title: str) -> AbstractContextManager[Counter]:
        """Show a progress bar during the block, which gets the function that updates it."""
        if not sys.stderr.isatty() and "ipykernel" not in sys.modules:
            return SILENT.counting(title)
        from rich.console import Console

        from edgetrain.common.progress_bars import draw_bar

        # While the bar is shown, all output passes this console, which must leave it as it is.
        return draw_bar(title, Console(file=sys.stderr, markup=False, highlight=False, emoji=False, soft_wrap=True))


SILENT: Final = Notes(lambda _: None)


def note_verdict(reporter: Reporter, verdict: "Verdict | None", *, is_promoted: bool = False) -> None:
    """Show how good a model is, if it was measured."""
    if verdict is None:
        return
    for sentence in verdict.sentences(is_promoted=is_promoted):
        reporter.note(sentence)


class _WithAddresses:
    """Passes notes to another reporter, with the addresses of objects in S3 in place of the paths of their copies."""

    def __init__(self, reporter: Reporter) -> None:
        # `wraps` copies the attribute that `on_standard_error` sets, which lets a build draw its progress there.
        @wraps(reporter.note)
        def note(text: str, /) -> None:
            reporter.note(with_addresses(text))

        self.note = note
        self._reporter = reporter

    def counting(self, title: str) -> AbstractContextManager[Counter]:
        """Show the other reporter's progress bar."""
        return self._reporter.counting(title)


def choose_reporter(progress: bool | Reporter) -> Reporter:
    """Return the reporter for the argument `progress`."""
    if isinstance(progress, bool):
        return _WithAddresses(Bars()) if progress else SILENT
    return _WithAddresses(progress)
