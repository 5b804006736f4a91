"""Show how far a slow build, or a long reading of data, has come.

On a terminal, one line is redrawn. Elsewhere, as in a log, a new line is written at growing intervals. Work that ends
within `QUIET_SECONDS` shows nothing.

The caller opens a display, and code deep below it reports to that display without being passed one:

- for a build, `shown` opens it and `phase` reports;
- for reading, `showing_progress` opens it and `track` reports.

A build runs with standard error silenced (`edgetrain.common.quiet`), so the display writes to the real descriptor.

A *build* compiles a task's Keras model into a training program, in the five `PHASES`. A *note* is a line for the user,
and a parameter `note` is the caller's function that prints one.
"""

import os
import sys
import threading
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager
from time import monotonic
from typing import Final

from edgetrain.common.quiet import STANDARD_ERROR, aloud, outside
from edgetrain.common.text.printable import printable
from edgetrain.notes import keep_code, mark_routine

IMPORTING, BUILDING, CONVERTING, CHECKING, FREEZING = PHASES = (
    "importing TensorFlow",
    "building the Keras model",
    "converting it",
    "checking it against Keras",
    "preparing it for publication",
)
#: Work shows no progress during its first seconds.
QUIET_SECONDS = 5.0
#: The interval at which a background thread refreshes the display of a build.
TICK_SECONDS: Final = 0.25
#: A log gets another line when the work has taken this many times as long as at the last one.
LINE_FACTOR: Final = 4
#: The name of that background thread.
THREAD: Final = "edgetrain-phases"
#: The attribute that `on_standard_error` sets.
MARK: Final = "is_on_standard_error"
# Moves a terminal's cursor to the start of the line, and erases the line.
CLEAR: Final = "\r\x1b[K"


def on_standard_error[Note: Callable[..., None]](note: Note) -> Note:
    """Mark a function that prints its notes to standard error.

    If that is a terminal, a build draws its progress there.
    """
    setattr(note, MARK, True)
    return note


class Display:
    """The progress of one build, or of one command's reading."""

    def __init__(self, note: Callable[[str], None], task: str, before: "Display | None" = None) -> None:
        """Start the clock. `task` is the name of the task that is built, and is empty for other work.

        `before` is the ended display of an earlier part of this build, whose time is continued.
        """
        self._note = note
        self._task = printable(task)
        self._began = monotonic()
        #: One of `PHASES`, or None before the first.
        self.phase: str | None = None
        #: How long the work had taken when `show` was last called.
        self.seconds: float = 0.0 if before is None else before.seconds
        self._began -= self.seconds
        #: The value of `seconds` at the last line in a log.
        self.last: float = 0.0 if before is None else before.last
        self._lock = threading.RLock()
        # The line of progress that is on the terminal now, if any.
        self._drawn = ""
        is_watched = getattr(note, MARK, False) and sys.stderr.isatty() and os.environ.get("TERM") != "dumb"
        # True if one line is redrawn on a terminal, and False if lines are written as to a log.
        self.is_live = is_watched and os.isatty(STANDARD_ERROR)

    def tick(self) -> None:
        """Show the build's phase, if it is time for that."""
        if (phase := self.phase) is not None:
            # The mark lets a command such as `edgetrain up` leave the line out. `keep_code` in `show` preserves it.
            work = mark_routine(f"Building {self._task}")
            self.show(work, f"phase {PHASES.index(phase) + 1} of {len(PHASES)}, {phase}")

    def show(self, work: str, progress: str) -> None:
        """Show what is being done and how far it is, if it is time for that."""
        with self._lock:
            seconds = self.seconds = monotonic() - self._began
            if seconds < QUIET_SECONDS:
                return
            text = f"{work}: {seconds:.0f} s, {progress}"
            if self.is_live:
                with outside() as terminal:
                    # A terminal that reports no width gets the whole text.
                    width = os.get_terminal_size(terminal).columns or len(text) + 1
                    if text != self._drawn:
                        # The text is cut, because `CLEAR` could not erase a line that has wrapped.
                        os.write(terminal, f"{CLEAR}{text[: width - 1]}".encode())
                self._drawn = text
            elif seconds >= LINE_FACTOR * self.last:
                self.last = seconds
                self._write_line(keep_code(text, work))

    def _write_line(self, text: str) -> None:
        """Write a line of progress to a log, although a build may have silenced standard error.

        If notes go to the process's own standard error, the line is written to the real descriptor. Otherwise the
        `note` function gets it, while the silence is interrupted.
        """
        if getattr(self._note, MARK, False) and sys.stderr is sys.__stderr__:
            with outside() as log:  # `aloud` would also let through what TensorFlow writes in that moment
                os.write(log, f"{text}\n".encode())
        else:
            with aloud():
                self._note(text)

    def note(self, text: str) -> None:
        """Show a note, in place of the line of progress."""
        with self._lock:
            self.clear()
            self._note(text)

    def leave_out(self, seconds: float) -> None:
        """Do not count a time in which something else was done."""
        self._began += seconds

    def clear(self) -> None:
        """Remove the line from the terminal."""
        if self._drawn:
            with outside() as terminal:
                os.write(terminal, CLEAR.encode())
            self._drawn = ""


class _Current(threading.local):
    """The displays that are open in this thread. `display` is that of a build."""

    display: Display | None = None
    #: The display from executing a task's file, whose time the next build continues.
    before: Display | None = None
    #: The display in which `track` shows its progress.
    reading: Display | None = None


_CURRENT: Final = _Current()


def phase(name: str) -> None:
    """Begin one of `PHASES`. Outside a block of `shown`, this does nothing."""
    if _CURRENT.display is not None:
        _CURRENT.display.phase = name
        _CURRENT.display.tick()  # some phases keep other threads from running


@contextmanager
def shown(
    note: Callable[[str], None] | None, task: str, *, is_continued: bool = False
) -> Iterator[Callable[[str], None]]:
    """Show the phases of a build during the block, and yield the function with which the block prints other notes.

    Args:
        note: Prints a line. It may be called from another thread. With None, nothing is shown.
        task: The name of the task that is built.
        is_continued: The block only executes a task's file, and its time counts for the build that follows.
    """
    # A nested block reports to the display that is already open.
    if note is None or _CURRENT.display is not None:
        yield note or (lambda _: None)
        return
    display = Display(note, task, _CURRENT.before)
    _CURRENT.display = display
    began = monotonic()
    try:
        with _refreshing(display, display.tick):
            yield display.note
    finally:
        # A build in the middle of reading does not count as time of that reading.
        if _CURRENT.reading is not None:
            _CURRENT.reading.leave_out(monotonic() - began)
        _CURRENT.display = None
        # The next build continues this display's time only if the task's file has begun a phase.
        _CURRENT.before = display if is_continued and display.phase else None


def showing_time(note: Callable[[str], None], work: str, remark: str) -> AbstractContextManager[None]:
    """Show how long the block has taken, for work in other processes, whose share is not known."""
    display = Display(note, "")
    return _refreshing(display, lambda: display.show(work, remark))


@contextmanager
def _refreshing(display: Display, refresh: Callable[[], None]) -> Iterator[None]:
    """Call `refresh` from a background thread during the block, and then clear the display."""
    ended = threading.Event()

    def tick() -> None:
        while not ended.wait(TICK_SECONDS):
            refresh()

    thread = threading.Thread(target=tick, name=THREAD, daemon=True)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()
        display.clear()


@contextmanager
def showing_progress(note: Callable[[str], None]) -> Iterator[None]:
    """Let `track` show its progress through `note` during the block. A nested block keeps the outer display."""
    earlier = _CURRENT.reading
    display = _CURRENT.reading = earlier or Display(note, "")
    try:
        yield
    finally:
        display.clear()
        _CURRENT.reading = earlier


def track[Item](work: str, items: Iterable[Item], total: int, count: Callable[[], int] | None = None) -> Iterator[Item]:
    """Yield the items, and show what share of the work is done, if `showing_progress` has opened a display.

    Args:
        work: What is being done, in words.
        items: The items to yield.
        total: The amount of the whole work: the number of items, or the last value of `count`.
        count: Returns the amount that is done, such as bytes. By default, the items are counted.
    """
    display = _CURRENT.reading
    try:
        for number, item in enumerate(items):
            if display is not None:
                done = number if count is None else count()
                # The divisor keeps the share at 100 % or less, and is never 0.
                display.show(printable(work), f"{100 * done // max(total, done, 1)} %")
            yield item
    finally:
        if display is not None:
            display.clear()
