"""Print a benchmark's table, and with `--write` put it into its page of the manual."""

import argparse
import os
import platform
import subprocess
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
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
        pages.put(page, f"{table.strip()}\n\nMeasured {circumstances()}.", name)


def circumstances() -> str:
    """Return the date, the commit and the machine, as the end of a sentence."""
    machine = f"{os.cpu_count()} cores ({platform.machine()}), load {os.getloadavg()[1]:.1f}"
    return f"on {datetime.now(UTC):%Y-%m-%d} at commit `{_commit()}`, on {machine}"


@dataclass
class Cells:
    """A table whose cells are measured at different times. `notes` are the lines below it, each about the subject that it begins with."""

    corner: str
    rows: dict[str, dict[str, str]] = field(default_factory=dict)
    notes: dict[str, str] = field(default_factory=dict)

    def __str__(self) -> str:
        columns = [*dict.fromkeys(column for cells in self.rows.values() for column in cells)]
        rows = ([name, *(cells.get(column, "") for column in columns)] for name, cells in self.rows.items())
        notes = "\n".join(f"- {subject}: {note}" for subject, note in self.notes.items())
        return f"{markdown([self.corner, *columns], rows)}\n\n{notes}".strip()

    def put_into(self, page: Path, name: str) -> None:
        """Write these cells and notes into the page's table, and keep its others."""
        lines = pages.standing(page, name).splitlines()
        table = [[cell.strip() for cell in line.strip()[1:-1].split("|")] for line in lines if line.startswith("|")]
        rows = {row[0]: dict(zip(table[0][1:], row[1:], strict=True)) for row in table[2:]}
        for row, cells in self.rows.items():
            rows[row] = rows.get(row, {}) | cells
        notes = dict(line.removeprefix("- ").split(": ", 1) for line in lines if line.startswith("- "))
        pages.put(page, str(Cells(self.corner, rows, notes | self.notes)), name)


def _commit() -> str:
    command = ["git", "rev-parse", "--short=8", "HEAD"]
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout.strip()
