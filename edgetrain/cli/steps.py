"""Print the progress of a command that has several numbered steps, as the demos in `edgetrain/cli/demos/` have.

Each step prints its title, any further lines, and its duration:

    [2/5] TITLE
          A LINE FROM THE STEP
          3.2 s
"""

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext

from edgetrain.cli import console

INDENT = " " * 6
#: A function that prints one line of progress.
Say = Callable[[str], None]


class Steps:
    """Prints the steps of a command, with their durations, to standard error."""

    def __init__(self, total: int, *, clock: Callable[[], float] = time.monotonic) -> None:
        """`total` is the number of steps that the command will have. `clock` returns seconds."""
        self._total = total
        self._clock = clock
        self._number = 0

    @contextmanager
    def step(self, title: str, *, draws: bool = False) -> Iterator[Say]:
        """Start the next step, and yield a function that prints a line below its title.

        A terminal shows a spinner while the block runs. Pass `draws` if the step has its own live output, such as a
        progress bar, to leave the spinner out. If the block raises, no duration is printed.
        """
        self._number += 1
        where = console.stderr()
        began = self._clock()
        where.print(f"[{self._number}/{self._total}] {title}", style="bold", soft_wrap=True)
        has_spinner = where.is_interactive and not draws
        with where.status(where.render_str(f"{title} ...")) if has_spinner else nullcontext():
            yield lambda text: where.print(f"{INDENT}{text}", soft_wrap=True)
        where.print(f"{INDENT}{self._clock() - began:.1f} s", style="dim")
