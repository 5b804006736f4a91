"""Tables and image of `benchmarks.accuracy.robustness`."""

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from statistics import mean
from typing import Any, Final

from benchmarks.tables import markdown
from edgetrain.cli.display.plot import SETTINGS, save

#: Runs without faulty clients: on evenly divided data, and on the same data as the runs with faulty clients.
EVEN: Final = "no faults, even data"
NO_FAULT: Final = "no faults"
#: Of the palette of Okabe and Ito, for the kinds of fault.
STYLES: Final = (("#0072B2", "o", "-"), ("#D55E00", "s", "--"), ("#009E73", "^", ":"))
PANELS_IN_A_ROW: Final = 4


@dataclass(frozen=True)
class Played:
    """One run. If it is not `finished`, a round had too few updates, because the others had become NaN or infinite."""

    rule: str
    fault: str
    share: float
    seed: int
    accuracy: float
    finished: bool


@dataclass(frozen=True)
class Cost:
    """Processor time for combining the updates of a round."""

    rule: str
    clients: int
    parameters: int
    seconds: float


def tables(runs: Sequence[Played], costs: Sequence[Cost]) -> dict[str, str]:
    """Return the tables of accuracy and time as Markdown, by name."""
    rules = list(dict.fromkeys(run.rule for run in runs))
    accuracy = [["accuracy, %", *(f"`{rule}`" for rule in rules)]]
    for fault in dict.fromkeys(run.fault for run in runs):
        for share in _shares(runs, fault):
            name = f"{fault} at {100 * share:.0f} % of clients" if share else fault
            accuracy.append([name, *(_format_accuracy(_select(runs, rule, fault, share)) for rule in rules)])
    sizes = list(dict.fromkeys((cost.clients, cost.parameters) for cost in costs))
    seconds = {(cost.rule, cost.clients, cost.parameters): cost.seconds for cost in costs}
    time = [
        ["seconds", *(f"{clients} clients" for clients, _ in sizes)],
        *(
            [f"`{rule}`", *(f"{seconds[rule, *size]:.2f}" for size in sizes)]
            for rule in dict.fromkeys(cost.rule for cost in costs)
        ),
    ]
    return {"accuracy": markdown(accuracy[0], accuracy[1:]), "time": markdown(time[0], time[1:])}


def draw(runs: Sequence[Played], path: Path) -> None:
    """Draw a panel for each rule: accuracy against the share of faulty clients,
    the mean and the range over the seeds.
    """
    import matplotlib as mpl
    from matplotlib.figure import Figure

    rules = list(dict.fromkeys(run.rule for run in runs))
    faults = [fault for fault in dict.fromkeys(run.fault for run in runs) if fault not in (EVEN, NO_FAULT)]
    rows = -(-(len(rules) + 1) // PANELS_IN_A_ROW)
    with mpl.rc_context(SETTINGS):
        figure = Figure(figsize=(10, 2.7 * rows), layout="constrained")
        panels: Any = figure.subplots(rows, PANELS_IN_A_ROW, sharex=True, sharey=True, squeeze=False).flat
        for place, rule in enumerate(rules):
            panel = panels[place]
            panel.set_title(rule, fontsize=11)
            panel.grid(color="#e6e6e6", linewidth=0.8)
            panel.set_axisbelow(True)
            panel.tick_params(labelbottom=place + PANELS_IN_A_ROW >= len(rules))  # no panel below
            for fault, (colour, marker, line) in zip(faults, STYLES, strict=True):
                shares = [0.0, *_shares(runs, fault)]
                scores = [
                    [100 * run.accuracy for run in _select(runs, rule, fault if share else NO_FAULT, share)]
                    for share in shares
                ]
                at = [100 * share for share in shares]
                panel.fill_between(at, [*map(min, scores)], [*map(max, scores)], color=colour, alpha=0.15, linewidth=0)
                panel.plot(at, [*map(mean, scores)], color=colour, marker=marker, linestyle=line, label=fault)
        lines = panels[0].get_legend_handles_labels()
        for panel in panels[len(rules) :]:
            panel.set_axis_off()
        panels[len(rules)].legend(*lines, loc="center", frameon=False)
        panels[0].set(ylim=(0, 102), xticks=[0, 10, 20, 30])
        figure.supxlabel("faulty clients (%)", fontsize=11)
        figure.supylabel("accuracy on the test set (%)", fontsize=11)
        save(figure, path)


def _select(runs: Sequence[Played], rule: str, fault: str, share: float) -> list[Played]:
    return [run for run in runs if (run.rule, run.fault, run.share) == (rule, fault, share)]


def _shares(runs: Sequence[Played], fault: str) -> list[float]:
    return sorted({run.share for run in runs if run.fault == fault})


def _format_accuracy(runs: Sequence[Played]) -> str:
    """Return the mean accuracy in percent, with an asterisk if a run failed."""
    percent = f"{100 * mean(run.accuracy for run in runs):.0f}"
    return percent if all(run.finished for run in runs) else f"{percent}*"
