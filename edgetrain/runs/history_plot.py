"""Draw a run's history. Importing this module imports Matplotlib."""

import io
from collections.abc import Mapping, Sequence
from typing import Final

import numpy as np
import numpy.typing as npt
from matplotlib.figure import Figure
from matplotlib.ticker import MaxNLocator

from edgetrain.contracts.metrics import main_metric, means_words
from edgetrain.models.scoring.metric_words import spell_metric

#: A line with at most this many values marks each with a dot.
MARKED: Final = 30


class _Shown(Figure):
    """A figure that a notebook shows even if pyplot was never imported."""

    def _repr_png_(self) -> bytes:
        png = io.BytesIO()
        self.savefig(png, format="png")
        return png.getvalue()


def history_figure(
    history: Mapping[str, npt.NDArray[np.float64]], metrics: Sequence[str], title: str, means: Sequence[str] = ()
) -> Figure:
    """Return a figure with two panels: the task's main score by round, and the losses.

    Args:
        history: The arrays of `Result.history`.
        metrics: The task's metrics. The main one among those that were measured is drawn.
        title: The figure's title.
        means: The metrics that are means of the clients' own values. Their axis is labelled so.
    """
    measured = [name for name in metrics if name in history]
    # Panel -> label -> the values by round. The score has no panel if no metric was measured.
    panels = {name: {"test set": history[name]} for name in measured if name == main_metric(measured)}
    for name, lines in panels.items():
        # Only a personalised run has these. Both are means over the clients' own test sets.
        of_clients = {
            "clients' own models": history.get(f"personal_{name}"),
            "global model at clients": history.get(f"global_{name}"),
        }
        lines |= {label: values for label, values in of_clients.items() if values is not None}
    losses = {"test set": history.get("loss"), "clients, during training": history["train_loss"]}
    panels["loss"] = {label: line for label, line in losses.items() if line is not None and not np.isnan(line).all()}
    figure = _Shown(figsize=(5 * len(panels), 3.8), layout="constrained")
    figure.suptitle(title)
    # With `squeeze=False` the axes are [rows, columns] even for one panel, and `[0]` is the only row.
    for axes, (name, lines) in zip(figure.subplots(1, len(panels), squeeze=False)[0], panels.items(), strict=True):
        # A panel has at most three lines, and may have fewer.
        for (label, line), style in zip(lines.items(), ("-", ":", "--"), strict=False):
            axes.plot(
                range(1, len(line) + 1),
                line,
                style,
                marker="o" if np.isfinite(line).sum() <= MARKED else "",
                label=label,
            )
        axes.set(xlabel="round", ylabel=spell_metric(name) + means_words([name], means))
        axes.xaxis.set_major_locator(MaxNLocator(integer=True, min_n_ticks=1))
        axes.grid(color="#e6e6e6")
        axes.spines[["top", "right"]].set_visible(False)
        if lines:
            axes.legend(edgecolor="none")
    return figure
