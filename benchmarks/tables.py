"""Print a benchmark's table, and with `--write` put it into its page of the manual."""

import argparse
import os
import platform
import subprocess
from collections.abc import Iterable, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from tools import pages

ROOT: Final = Path(__file__).parents[1]


def add_write_option(parser: argparse.ArgumentParser, page: str) -> None:
    """Add `--write`, whose value is the page's path or None."""
    parser.add_argument("--write", action="store_const", const=ROOT / page, help=f"put the table into {page}")


def markdown(head: Sequence[str], rows: Iterable[Sequence[object]]) -> str:
    """Return a table whose first column has the names of its rows."""
    lines = [head, ["---", *["---:"] * (len(head) - 1)], *rows]
    return "\n".join(f"| {' | '.join(map(str, line))} |" for line in lines)


class Table:
    """A table that is filled row by row, and whose name is that of its markers in the page."""

    def __init__(self, name: str, *head: str) -> None:
        self._name, self._head, self._rows = name, head, list[Sequence[str]]()

    def add_row(self, *cells: str) -> None:
        """Add a row. Missing cells at its end are empty."""
        self._rows.append([*cells, *[""] * (len(self._head) - len(cells))])

    def show(self, page: Path | None) -> None:
        """See `show`."""
        show(markdown(self._head, self._rows), self._name, page)


def show(table: str, name: str, page: Path | None) -> None:
    """Print a table, and put it into the page with the date, the commit and the machine."""
    print(table, end="\n\n")
    if page is not None:
        machine = f"{os.cpu_count()} cores ({platform.machine()}), load {os.getloadavg()[1]:.1f}"
        pages.put(
            page,
            f"{table.strip()}\n\nMeasured on {datetime.now(UTC):%Y-%m-%d} at commit `{_commit()}`, on {machine}.",
            name,
        )


def _commit() -> str:
    command = ["git", "rev-parse", "--short=8", "HEAD"]
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout.strip()
