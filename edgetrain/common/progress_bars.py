"""The progress bar of commands and of the Python API. It has its own module because Rich is slow to import."""

import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from time import monotonic
from typing import Final

from rich.console import Console
from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn, TimeElapsedColumn

from edgetrain.common.text.printable import printable

#: The shortest time between two drawings of a bar.
MIN_REDRAW_SECONDS: Final = 0.1


def make_bar(title: str, console: Console) -> Progress:
    """Return a bar with one task, whose total is not known yet. It is drawn only when it is refreshed."""
    columns = (TextColumn("{task.description}", markup=False), BarColumn(), MofNCompleteColumn(), TimeElapsedColumn())
    # What is printed to the terminal appears above the bar, but what is printed to a pipe has to stay there.
    bar = Progress(*columns, console=console, auto_refresh=False, transient=True, redirect_stdout=sys.stdout.isatty())
    bar.add_task(printable(title), total=None)
    return bar


@contextmanager
def draw_bar(title: str, console: Console) -> Iterator[Callable[[int, int], None]]:
    """Show a bar during the block, and yield a function that takes the number of finished things and their total."""
    bar = make_bar(title, console)
    redraw: Callable[[], None] = bar.refresh
    due = 0.0

    def count(done: int, total: int) -> None:
        nonlocal due
        bar.update(bar.task_ids[0], completed=done, total=total)
        if monotonic() >= due:
            due = monotonic() + MIN_REDRAW_SECONDS
            redraw()

    if console.is_jupyter:
        # Rich's own live display would need ipywidgets, which not every notebook has.
        from IPython.display import display

        redraw = partial(display(bar, display_id=True).update, bar)
        yield count
        redraw()
    else:
        with bar:
            yield count
