"""Print a benchmark's table, and with `--write` put it into its page of the manual."""

import argparse
import os
import platform
import re
import sys
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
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
    """A table that is filled row by row, and whose name is that of its markers in the page.

    With `order`, which has the first cells of its rows, each row can be measured separately: the page keeps the others.
    """

    def __init__(self, name: str, *head: str, order: Sequence[str] = ()) -> None:
        self._name = name
        self._head = head
        self._order = order
        self._rows = list[Sequence[str]]()

    def __str__(self) -> str:
        return markdown(self._head, self._rows)

    def add_row(self, *cells: str) -> None:
        """Add a row. Missing cells at its end are empty."""
        self._rows.append([*cells, *[""] * (len(self._head) - len(cells))])

    def show(self, page: Path | None) -> None:
        """Print the table, and `write` it if there is a page."""
        print(self, end="\n\n")
        if page is not None:
            self.write(page)

    def write(self, page: Path) -> None:
        """Put the table into the page with the machine of its rows."""
        if not self._order:
            _put(str(self), self._name, page)
            return
        now = describe_machine()
        known = self._standing(page) | {row[0]: (row, now) for row in self._rows}
        names = [name for name in dict.fromkeys((*self._order, *known)) if name in known]
        groups: dict[str, list[str]] = {}
        for name in names:
            groups.setdefault(known[name][1], []).append(name)
        most = max(groups, key=lambda when: len(groups[when]))
        notes = [f" For {', '.join(group)}: {when}." for when, group in groups.items() if when != most]
        table = markdown(self._head, (known[name][0] for name in names))
        pages.put(page, f"{table}\n\nMeasured {most}.{''.join(notes)}", self._name)

    def _standing(self, page: Path) -> dict[str, tuple[Sequence[str], str]]:
        """Return the page's rows by name, each with its machine; none if the page's table has other columns."""
        lines = pages.standing(page, self._name).splitlines()
        table = _cells(lines)
        if not table or tuple(table[0]) != self._head:
            return {}
        most, *notes = lines[-1].removeprefix("Measured ").removesuffix(".").split(". For ")
        others = {name: when for names, when in (note.split(": ") for note in notes) for name in names.split(", ")}
        return {row[0]: (row, others.get(row[0], most)) for row in table[2:]}


def show(table: str, name: str, page: Path | None) -> None:
    """Print a table, and put it into the page."""
    print(table, end="\n\n")
    if page is not None:
        _put(table, name, page)


def _put(table: str, name: str, page: Path) -> None:
    """Write a table. Those of the manual are about accuracy and sizes, so only the others name their machine."""
    machine = "" if page.is_relative_to(ROOT / "docs") else f"\n\nMeasured {describe_machine()}."
    pages.put(page, table.strip() + machine, name)


def _cells(lines: Iterable[str]) -> list[list[str]]:
    """Return the cells of those lines that belong to a table."""
    return [[cell.strip() for cell in line.strip()[1:-1].split("|")] for line in lines if line.startswith("|")]


def say(text: str) -> None:
    """Print a line about the progress, apart from the results."""
    print(f"benchmarks: {text}", file=sys.stderr, flush=True)


def read_processor() -> str:
    """Return the processor's name, and its widest vector instructions on x86."""
    file = Path("/proc/cpuinfo")
    about = file.read_text() if file.exists() else ""
    name = re.search(r"model name\s*: (.*)", about)
    vectors = next((f", {shown}" for flag, shown in (("avx512f", "AVX-512"), ("avx2", "AVX2")) if flag in about), "")
    return (name[1].strip() if name else platform.machine()) + vectors


def describe_machine() -> str:
    """Return the machine, as the end of a sentence."""
    return f"on {os.cpu_count()} cores ({read_processor()})"


@dataclass
class Cells:
    """A table whose cells are measured at different times."""

    corner: str
    rows: dict[str, dict[str, str]] = field(default_factory=dict)

    def __str__(self) -> str:
        columns = [*dict.fromkeys(column for cells in self.rows.values() for column in cells)]
        rows = ([name, *(cells.get(column, "") for column in columns)] for name, cells in self.rows.items())
        return markdown([self.corner, *columns], rows)

    def put_into(self, page: Path, name: str) -> None:
        """Write these cells into the page's table, and keep its others."""
        lines = pages.standing(page, name).splitlines()
        table = _cells(lines)
        rows = {row[0]: dict(zip(table[0][1:], row[1:], strict=True)) for row in table[2:]}
        for row, cells in self.rows.items():
            rows[row] = rows.get(row, {}) | cells
        pages.put(page, str(Cells(self.corner, rows)), name)
