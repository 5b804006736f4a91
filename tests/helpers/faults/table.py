"""Write the table of faults: tested, survived, reported as errors."""

from collections import Counter
from collections.abc import Iterable, Sequence
from pathlib import Path

from tests.helpers.faults.players import BROKEN, HOWS, Verdict
from tools import pages

PAGE = Path(__file__).parents[2] / "faults" / "README.md"


def show_table(verdicts: Sequence[Verdict], played: str) -> str:
    """Return a Markdown table of faults with numbers of tests and results, and another one by function.

    `played` is "runs" or "trainings".
    """
    counted = [(verdict.case, fault, verdict.how) for verdict in verdicts for fault in verdict.case.faults]
    by_row = _counted((f"{case.group}: {case.row}", how) for case, _, how in counted)
    by_state = _counted((fault.where.state, how) for _, fault, how in counted)
    hows = [how for how in HOWS if how == BROKEN or any(verdict.how == how for verdict in verdicts)]
    return "\n\n".join(
        [_lines("what happens", by_row, hows), _lines("to", by_state, hows), _total(verdicts, played, hows)]
    )


def write_table(verdicts: Sequence[Verdict], name: str, page: Path = PAGE) -> None:
    """Write the table into its page, between the markers with this name."""
    pages.put(page, show_table(verdicts, name), name)


def _counted(pairs: Iterable[tuple[str, str]]) -> dict[str, Counter[str]]:
    counted: dict[str, Counter[str]] = {}
    for row, how in pairs:
        counted.setdefault(row, Counter())[how] += 1
    return counted


def _lines(head: str, rows: dict[str, Counter[str]], hows: Sequence[str]) -> str:
    shown = [f"| {head} | tried | {' | '.join(hows)} |", "| --- |" + " ---: |" * (1 + len(hows))]
    for row, counts in rows.items():
        cells = " | ".join(str(counts[how] or "") for how in hows)
        shown.append(f"| {row} | {counts.total()} | {cells} |")
    return "\n".join(shown)


def _total(verdicts: Sequence[Verdict], played: str, hows: Sequence[str]) -> str:
    counts: Counter[str] = Counter()
    for verdict in verdicts:
        counts[verdict.how] += len(verdict.case.faults)
    return (
        f"{counts.total()} faults in {len(verdicts)} {played}: "
        + ", ".join(f"{counts[how]} {how}" for how in hows)
        + "."
    )
