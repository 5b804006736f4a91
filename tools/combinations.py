"""Write the tables of what a run cannot combine or use into docs/reference/run-input.md."""

from itertools import groupby
from pathlib import Path
from typing import Final

from edgetrain.server.validation.conflicts import CONFLICTS
from edgetrain.server.validation.unused import UNUSED
from tools import pages

PAGE: Final = Path(__file__).parents[1] / "docs" / "reference" / "run-input.md"


def write() -> None:
    """Write the tables into the page."""
    pages.put(PAGE, table(), "combinations")
    pages.put(PAGE, unused_table(), "unused")


def table() -> str:
    """Return a row for each conflict. Neighbours with the same first feature and the same reason share one."""
    rows = ["| a run with | cannot have | because |", "| --- | --- | --- |"]
    for (first, why), conflicts in groupby(CONFLICTS, lambda conflict: (conflict.first.name, conflict.why)):
        rows.append(f"| {first} | {'; '.join(conflict.second.name for conflict in conflicts)} | {why} |")
    return "\n".join(rows)


def unused_table() -> str:
    """Return a row for each field that some runs accept and do not use."""
    rows = (f"| `{unused.field}` | {unused.within.name} | {unused.why} |" for unused in UNUSED)
    return "\n".join(["| field | has no effect in | because |", "| --- | --- | --- |", *rows])
