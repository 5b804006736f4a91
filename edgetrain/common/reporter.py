"""Where the Python API shows its notes and its progress: on standard error, in a command's console, or nowhere.

Long calls take an argument `progress`, which `choose_reporter` turns into a `Reporter`: True gives `Bars`, False gives
`SILENT`, and commands pass their console.
"""

import sys
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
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

    @contextmanager
    def counting(self, title: str) -> Iterator[Counter]:  # noqa: ARG002
        """Yield a counter that does nothing."""
        yield lambda _done, _total: None


class Bars:
    """Writes notes to standard error, and progress bars if that is a terminal or a notebook."""

    @on_standard_error
    def note(self, text: str) -> None:
        """Write a note above any progress bar. A `Detail` is only for verbose output, and is dropped."""
        from tqdm import tqdm

        if isinstance(text, Detail):
            return
        tqdm.write("\n".join(map(printable, text.splitlines())), file=sys.stderr)

    @contextmanager
    def counting(self, title: str) -> Iterator[Counter]:
        """Show a progress bar during the block, and yield the function that updates it."""
        from tqdm import tqdm

        is_watched = sys.stderr.isatty() or "ipykernel" in sys.modules
        with tqdm(desc=printable(title), unit="", disable=not is_watched, file=sys.stderr) as bar:

            def count(done: int, total: int) -> None:
                bar.total = total
                bar.update(done - bar.n)

            yield count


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
