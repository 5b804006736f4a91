"""Output of commands: results go to standard output, everything else to standard error.

With `--json`, a command prints only one JSON document to standard output.
If a stream is not a terminal, there are no colours and no live updates.

This module is itself a `Reporter` (`edgetrain.common.reporter`): commands pass it to the Python API as `progress`,
which then calls `note` and `counting`.

Text may come from files or devices, so `PlainConsole` and `printable_json` keep control characters from reaching the
terminal. Messages often advise a command, such as `edgetrain runs list`. `completed` (`advice.py`) appends to that
command the options with which the user has chosen the cloud, site or device, such as `--cloud aws`.
"""

import json
import os
import re
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, TextIO

from edgetrain.cli.advice import completed
from edgetrain.common.phases import on_standard_error
from edgetrain.common.text.addresses import with_addresses
from edgetrain.common.text.brevity import Detail
from edgetrain.common.text.printable import printable_json

if TYPE_CHECKING:
    from pydantic import BaseModel
    from rich.console import Console
    from rich.table import Table

#: Maximum width of tables in a pipe or a file, unless COLUMNS is set.
WIDTH_WITHOUT_TERMINAL = 160
#: Whether the running command has `--verbose`. `application.py` sets it for each command.
IS_VERBOSE = ContextVar("verbose", default=False)


def stdout() -> "Console":
    """Return the console for results."""
    return _console(sys.stdout)


def stderr() -> "Console":
    """Return the console for progress, hints and errors."""
    return _console(sys.stderr)


def _console(stream: TextIO) -> "Console":
    """Create a console that writes to `stream`. A width of None lets Rich take it from the terminal or from COLUMNS."""
    from edgetrain.cli.plain_console import PlainConsole

    width = None if stream.isatty() or "COLUMNS" in os.environ else WIDTH_WITHOUT_TERMINAL
    return PlainConsole(file=stream, width=width)


def emit(document: "BaseModel | dict[str, Any]") -> None:
    """Print the JSON document of a command with `--json`."""
    sys.stdout.write(as_json(document))
    sys.stdout.flush()


def emit_line(document: dict[str, Any]) -> None:
    """Print one of several JSON documents on a single line."""
    sys.stdout.write(printable_json(with_addresses(json.dumps(document, ensure_ascii=False))) + "\n")
    sys.stdout.flush()


def as_json(document: "BaseModel | dict[str, Any]") -> str:
    """Format a document for standard output or a file."""
    plain = document if isinstance(document, dict) else document.model_dump(mode="json")
    return printable_json(with_addresses(json.dumps(plain, indent=2, ensure_ascii=False))) + "\n"


def result(text: str) -> None:
    """Print a line of a command's result."""
    stdout().print(text, soft_wrap=True)


def result_with_advice(text: str) -> None:
    """Print a line of a command's result, and complete the commands that it advises.

    `result` completes nothing, because other results may quote what users have written.
    """
    result(completed(text))


# With this mark, long work that gets `note` as its callback may draw its progress on standard error.
@on_standard_error
def note(text: str) -> None:
    """Print a line of progress, or a hint, to standard error.

    Text of the type `Detail`, a subclass of `str`, is printed only with `--verbose`.
    """
    if IS_VERBOSE.get() or not isinstance(text, Detail):
        stderr().print(completed(text), soft_wrap=True)


def error(text: str) -> None:
    """Print an error message to standard error."""
    console = stderr()
    console.print("edgetrain:", style="bold red", end=" ")
    console.print(completed(text), soft_wrap=True)


def table(columns: Sequence[str], rows: Sequence[Sequence[object]], *, right: Sequence[str] = ()) -> None:
    """Print a table. The columns in `right` are aligned to the right."""
    from rich import box
    from rich.table import Table

    drawn = Table(box=box.SIMPLE_HEAD if sys.stdout.isatty() else None, pad_edge=False)
    for column in columns:
        drawn.add_column(column, justify="right" if column in right else "left", overflow="fold")
    for row in rows:
        drawn.add_row(*("" if cell is None else str(cell) for cell in row))
    stdout().print(fit_numbers(drawn), crop=False)


def fit_numbers(drawn: "Table") -> "Table":
    """Make each column at least as wide as its numbers, so that a narrow terminal folds only headings and words."""
    for column in drawn.columns:
        # The pattern matches cells such as `-1,234.5`, `$0.12`, `3/10`, `1e-05` and `12 %`.
        numbers = (cell for cell in map(str, column.cells) if re.fullmatch(r"[-+$]?[\d.,/]+(e[-+]?\d+)?( %)?", cell))
        column.min_width = max(map(len, numbers), default=None)
    return drawn


@contextmanager
def counting(title: str) -> Iterator[Callable[[int, int], None]]:
    """Show a progress bar on a terminal, or print only the title elsewhere.

    Yields a function that the work calls with the number of finished items and the total number.
    """
    console = stderr()
    if not console.is_interactive:
        note(f"{title} ...")
        yield lambda _done, _total: None
        return
    from edgetrain.common.progress_bars import draw_bar

    with draw_bar(title, console) as count:
        yield count
