"""Plot the strategies on FEMNIST's writers: how they learn, and where each seed ends."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

import numpy as np

from benchmarks.papers.trials import Curves, Store
from benchmarks.papers.writers import EARLY, LAST, PERSONAL, ROUNDS, ROWS, percent_until, span_until, trials_of
from edgetrain.cli.display.plot import METADATA, SETTINGS

#: Row -> its colour, of the Okabe-Ito palette, and its line.
STYLES: Final = {
    "fedavg": ("#000000", "-"),
    "fedavgm": ("#D55E00", "-"),
    "fedadam": ("#0072B2", "-"),
    "fedadagrad": ("#E69F00", "-"),
    "scaffold": ("#009E73", ":"),
    "fednova": ("#56B4E9", ":"),
    "ditto": ("#CC79A7", "--"),
    "local": ("#767676", "--"),
}


def draw(store: Store, file: Path) -> None:
    """Write a PNG of the rows that have a finished run."""
    import matplotlib as mpl
    from matplotlib.figure import Figure

    rows = {name: runs for name in ROWS if (runs := store.finished(trials_of(name)))}
    with mpl.rc_context(SETTINGS):
        figure = Figure(figsize=(11, 4.8), layout="constrained")
        course, ends = figure.subplots(1, 2, width_ratios=(3, 2))
        _course(course, rows)
        _ends(ends, rows)
        figure.suptitle("Strategies on real writers of FEMNIST, with default settings", fontsize=13)
        figure.savefig(file, dpi=120, facecolor="white", metadata=METADATA["png"])


def _course(axes: Any, rows: Mapping[str, Sequence[Curves]]) -> None:
    rounds = range(LAST, ROUNDS + 1)
    for name, runs in rows.items():
        percents = [np.mean([percent_until(run, round_) for run in runs]) for round_ in rounds]
        colour, line = STYLES[name]
        axes.plot(rounds, percents, color=colour, linestyle=line, linewidth=2, label=PERSONAL.get(name, name))
    axes.set(xlabel="round", ylabel=f"test accuracy (%), mean of the last {LAST} rounds", ylim=(45, 85))
    axes.set_title("mean of the seeds", fontsize=11)
    axes.grid(color="#e6e6e6")
    axes.legend(loc="lower right", ncols=2, fontsize=9, edgecolor="none")


def _ends(axes: Any, rows: Mapping[str, Sequence[Curves]]) -> None:
    for place, (name, runs) in enumerate(rows.items()):
        colour = STYLES[name][0]
        for end, face, shift in ((EARLY, "none", -0.13), (ROUNDS, colour, 0.13)):
            percents = [percent_until(run, end) for run in runs]
            label = None if place else span_until(end)
            axes.scatter(percents, [place + shift] * len(runs), edgecolors=colour, facecolors=face, label=label)
    axes.set_yticks(range(len(rows)), [PERSONAL.get(name, name).replace(", ", ",\n") for name in rows])
    axes.invert_yaxis()
    axes.set_xlabel("test accuracy (%)")
    axes.set_title("each seed", fontsize=11)
    axes.grid(color="#e6e6e6")
    axes.set_axisbelow(True)
    axes.legend(loc="upper left", fontsize=10, edgecolor="none")
