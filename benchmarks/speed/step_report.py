"""The tables of `benchmarks.speed.step`."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from benchmarks.networks import NAMES
from benchmarks.speed.step_build import BUILD_HEAD, build_cells
from benchmarks.speed.step_figures import PEERS, share_of_peak
from benchmarks.tables import Table

Rows = Sequence[Mapping[str, Any]]
ENGINES: Final = {"native": "C", "litert": "LiteRT"}
STEP_HEAD: Final = ("network", "Edgetrain, ms", "TensorFlow, ms", "PyTorch, ms", "of the faster peer")
ORDER: Final = [f"`{name}`" for name in NAMES]


def tables(document: Mapping[str, Any]) -> Iterator[Table]:
    """Yield each table that has rows."""
    if results := document["results"]:
        yield one_core_table(results, document["peak_multiply_adds"])
        yield all_cores_table(results)
        yield build_table(results)
    if document["settings"]:
        yield settings_table(document["settings"])
    if started := [row for row in results if "first_step" in row]:
        yield first_step_table(started)


def one_core_table(rows: Rows, peak: float) -> Table:
    """Return the table of a step's processor time on one core."""
    table = Table("step_networks", *STEP_HEAD, "engine", "of the peak", order=ORDER)
    for row in rows:
        table.add_row(*_step_cells(row, "one_core"), ENGINES[row["engine"]], f"{share_of_peak(row, peak):.0%}")
    return table


def all_cores_table(rows: Rows) -> Table:
    """Return the table of a step's elapsed time on all cores."""
    table = Table("step_cores", *STEP_HEAD, "speed-up over one thread", order=ORDER)
    for row in rows:
        table.add_row(*_step_cells(row, "all_cores"), f"{row['all_cores']['speed_up']:.2f}")
    return table


def build_table(rows: Rows) -> Table:
    """Return the table of builds."""
    table = Table("step_build", "network", *BUILD_HEAD, order=ORDER)
    for row in rows:
        table.add_row(f"`{row['network']}`", *build_cells(row))
    return table


def settings_table(rows: Rows) -> Table:
    """Return the table of client settings."""
    table = Table("step_settings", "setting", "ms", "of SGD's time", "engine")
    for row in rows:
        table.add_row(row["setting"], f"{row['cpu_milliseconds']:.1f}", f"{row['ratio']:.2f}", ENGINES[row["engine"]])
    return table


def first_step_table(rows: Rows) -> Table:
    """Return the table of short-lived clients."""
    table = Table("step", "network", "Edgetrain, s", "Keras, s", "Edgetrain, peak MB", "Keras, peak MB", order=ORDER)
    for row in rows:
        both = row["first_step"], row["keras"]
        seconds = (f"{run['seconds']:.2f}" for run in both)
        memory = (f"{run['peak_mb']:,.0f}" for run in both)
        table.add_row(f"`{row['network']}`", *seconds, *memory)
    return table


def _step_cells(row: Mapping[str, Any], cores: str) -> tuple[str, ...]:
    ms = (f"{row[cores]['step_milliseconds'][kind]:,.1f}" for kind in ("program", *PEERS))
    return f"`{row['network']}`", *ms, f"{row[cores]['ratio_faster_peer']:.2f}"
