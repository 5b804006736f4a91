"""Plot a run: the accuracy and the loss of the global model after each round.

The demo of a federation (`cli/demos/federation.py`) calls `draw_rounds`. `comparison_image.py` and the benchmarks share
the colours, the settings and `save`, so that all plots look alike.
"""

import io
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from edgetrain.common.whole_files import save_file

if TYPE_CHECKING:
    from matplotlib.figure import Figure

    from edgetrain.documents.runs import RoundDocument

#: Blue for federated and vermilion for central training, from the Okabe-Ito palette, which suits all kinds of colour
#: vision.
FEDERATED = "#0072B2"
CENTRAL = "#D55E00"
#: Grey, for the line of the target accuracy.
AIM = "#767676"
#: Matplotlib's settings. The fixed salt replaces the random ids in an SVG, so that the same run gives the same files.
SETTINGS = {
    "svg.hashsalt": "edgetrain",
    "svg.fonttype": "path",
    "font.size": 11,
    "text.parse_math": False,  # a task may have a dollar sign in its name
    "axes.spines.top": False,
    "axes.spines.right": False,
}
#: For each format, the metadata that Matplotlib must leave out, because they change with the date or its version.
METADATA: dict[str, dict[str, Any]] = {"svg": {"Date": None, "Creator": None}, "png": {"Software": None}}


def draw_rounds(
    rounds: "Sequence[RoundDocument]",
    folder: Path,
    *,
    title: str,
    held_out: int,
    aim: float,
    central: dict[str, float],
) -> tuple[Path, Path]:
    """Write `rounds.png` and `rounds.svg`, and return their paths.

    Args:
        rounds: The run's finished rounds. At least one has an accuracy.
        folder: Where the files are written.
        title: The heading of the figure.
        held_out: The number of test examples, for the label of the axis.
        aim: The accuracy that the run should reach, from 0 to 1. It is drawn as a horizontal line.
        central: The `accuracy` and the `loss` of central training, if they are known. They are horizontal lines, too.
    """
    import matplotlib as mpl
    from matplotlib.figure import Figure

    with mpl.rc_context(SETTINGS):
        figure = Figure(figsize=(10, 4.2), layout="constrained")
        figure.suptitle(title, fontsize=13)
        accuracy, loss = figure.subplots(1, 2)
        _draw_accuracy(accuracy, rounds, aim, central)
        accuracy.set_ylabel(f"accuracy on {held_out} test examples (%)")
        _draw_loss(loss, rounds, central)
        return save(figure, folder / "rounds")


def save(figure: "Figure", path: Path) -> tuple[Path, Path]:
    """Save a plot as `path`.png and `path`.svg, and return their paths. Call it within `rc_context(SETTINGS)`."""
    png = path.with_suffix(".png")
    svg = path.with_suffix(".svg")
    for file in (png, svg):
        kind = file.suffix.removeprefix(".")
        figure.savefig(body := io.BytesIO(), format=kind, dpi=150, facecolor="white", metadata=METADATA[kind])
        save_file(file, body.getvalue())
    return png, svg


def _draw_accuracy(axes: Any, rounds: "Sequence[RoundDocument]", aim: float, central: dict[str, float]) -> None:
    """Draw the accuracy in percent by round, with horizontal lines for central training and for the target `aim`."""
    known = [(round_.round, 100 * round_.accuracy) for round_ in rounds if round_.accuracy is not None]
    last, value = known[-1]
    label = f"federated ({value:.1f} % after round {last})"
    axes.plot(*zip(*known, strict=True), color=FEDERATED, marker="o", label=label, zorder=3)
    if "accuracy" in central:
        label = f"central, pooled data ({100 * central['accuracy']:.1f} %)"
        axes.axhline(100 * central["accuracy"], color=CENTRAL, linestyle="--", label=label)
    axes.axhline(100 * aim, color=AIM, linestyle=":", label=f"target ({100 * aim:.0f} %)")
    axes.set_ylim(0, 102)
    _finish_axes(axes, "lower right")


def _draw_loss(axes: Any, rounds: "Sequence[RoundDocument]", central: dict[str, float]) -> None:
    """Draw the loss on the test set and the clients' training loss by round, and a line for central training."""
    known = [(round_.round, round_.loss) for round_ in rounds if round_.loss is not None]
    axes.plot(*zip(*known, strict=True), color=FEDERATED, marker="o", label="federated, test set", zorder=3)
    trained = [(round_.round, round_.train_loss) for round_ in rounds if round_.train_loss is not None]
    if trained:
        label = "federated, training"
        axes.plot(*zip(*trained, strict=True), color=FEDERATED, marker=".", linestyle=":", label=label)
    if "loss" in central:
        axes.axhline(central["loss"], color=CENTRAL, linestyle="--", label=f"central, test set ({central['loss']:.2f})")
    axes.set_ylim(bottom=0)
    axes.set_ylabel("cross-entropy loss (nats)")
    _finish_axes(axes, "upper right")


def _finish_axes(axes: Any, corner: str) -> None:
    """Add the axis of the rounds, the grid and the legend. `corner` is the legend's place, in Matplotlib's words."""
    from matplotlib.ticker import MaxNLocator

    axes.set_xlabel("round")
    axes.xaxis.set_major_locator(MaxNLocator(integer=True))
    axes.grid(color="#e6e6e6", linewidth=0.8)
    axes.set_axisbelow(True)
    axes.legend(loc=corner, framealpha=0.9, edgecolor="none")
