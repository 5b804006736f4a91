"""Progress output for commands with several steps."""

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext

from edgetrain.cli import console

INDENT = " " * 6
Say = Callable[[str], None]


class Steps:
    """Prints the steps of a command, with their durations, to standard error."""

    def __init__(self, total: int, *, clock: Callable[[], float] = time.monotonic) -> None:
        self._total = total
        self._clock = clock
        self._number = 0

    @contextmanager
    def step(self, title: str, *, draws: bool = False) -> Iterator[Say]:
        """Start the next step. Yields a function that prints a line below its title.

        `draws`: the step has its own live output.
        """
        self._number += 1
        where = console.stderr()
        began = self._clock()
        where.print(f"[{self._number}/{self._total}] {title}", style="bold", soft_wrap=True)
        has_spinner = where.is_interactive and not draws
        with where.status(where.render_str(f"{title} ...")) if has_spinner else nullcontext():
            yield lambda text: where.print(f"{INDENT}{text}", soft_wrap=True)
        where.print(f"{INDENT}{self._clock() - began:.1f} s", style="dim")
