"""Print the figures of `benchmarks.step` as tables."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from benchmarks.tables import Table

Rows = Sequence[Mapping[str, Any]]
NAMES: Final = {"native": "C", "litert": "LiteRT"}
#: A refusal's message is cut after this many characters. The JSON has all of it.
REASON: Final = 160


def show(document: Mapping[str, Any], page: Path | None) -> None:
    """Print each table that has rows, and put it into the page."""
    if results := document["results"]:
        networks_table(results, document["peak_multiply_adds"]).show(page)
    if document["settings"]:
        settings_table(document["settings"]).show(page)
    if started := [row for row in results if "first_step" in row]:
        first_step_table(started).show(page)


def networks_table(rows: Rows, peak: float) -> Table:
    """Return the table of processor times."""
    clients = "Edgetrain, ms", "TensorFlow, ms", "PyTorch, ms"
    share = f"of the peak ({peak / 1e9:.0f} G multiply-adds/s)"
    table = Table("step_networks", "network", "parameters", *clients, "of the faster peer", "aim", "engine", share)
    group = None
    for row in rows:
        if row["group"] != group:
            group = row["group"]
            table.add_row(f"*{group}*")
        ms, aim = row["cpu_milliseconds"], _aim(row["aim_faster_peer"])
        name, peers = (
            (f"`{row['size']}`", f"{row['parameters']:,}"),
            (f"{ms['tensorflow']:,.0f}", f"{ms['torch']:,.0f}"),
        )
        if "refused" in row:
            table.add_row(*name, "refused", *peers, "", aim, _reason(row["refused"]))
        else:
            ours = f"{row['ratio_faster_peer']:.2f}", aim, NAMES[row["engine"]], f"{row['of_peak']['program']:.0%}"
            table.add_row(*name, f"{ms['program']:,.0f}", *peers, *ours)
    return table


def settings_table(rows: Rows) -> Table:
    """Return the table of client settings."""
    table = Table("step_settings", "setting", "ms", "of SGD's time", "aim", "engine")
    for row in rows:
        figures = f"{row['cpu_milliseconds']:.1f}", f"{row['ratio']:.2f}"
        table.add_row(row["setting"], *figures, _aim(row["aim"]), NAMES[row["engine"]])
    return table


def first_step_table(rows: Rows) -> Table:
    """Return the table that compares LEAF's networks with TensorFlow's, from the start of a process."""
    table = Table(
        "step", "parameters", "program / TensorFlow", "quartiles", "by CPU time", "aim", "ms", "first step s", "peak MB"
    )
    for row in rows:
        first, ms = row["first_step"], row["milliseconds"]
        pairs = (f"{first['program'][key]:g} / {first['tensorflow'][key]:g}" for key in ("seconds", "peak_mb"))
        table.add_row(
            f"{row['parameters']:,}",
            f"{row['ratio']:.2f}",
            " - ".join(f"{value:.2f}" for value in row["ratio_quartiles"]),
            f"{row['ratio_cpu']:.2f}",
            _aim(row["aim"]),
            f"{ms['program']:g} / {ms['tensorflow']:g}",
            *pairs,
        )
    return table


def _aim(aim: float | None) -> str:
    return "" if aim is None else f"<= {aim:g}"


def _reason(message: str) -> str:
    """Return a message that fits into one cell."""
    line = " ".join(message.replace("|", "/").split())
    return line if len(line) <= REASON else f"{line[:REASON]}..."
