"""Write the table of docs/reference/metrics.md."""

from pathlib import Path
from typing import Final

from edgetrain.aws.telemetry import KINDS
from tools import pages

PAGE: Final = Path(__file__).parents[1] / "docs" / "reference" / "metrics.md"


def write() -> None:
    """Write the table into the page."""
    pages.put(PAGE, table())


def table() -> str:
    """Return one row for each metric of the functions."""
    rows = ["| metric | unit | meaning |", "| --- | --- | --- |"]
    for name, kind in KINDS.items():
        by = ", by reason" if kind.by_reason else ", by task" if kind.by_task else ""
        rows.append(f"| `{name}` | {kind.unit}{by} | {kind.about} |")
    return "\n".join(rows)
