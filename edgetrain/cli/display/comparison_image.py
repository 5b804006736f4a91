"""Plot the result of `edgetrain compare`: the score by epoch, and bars for time, data transfer and cost.

The comparison trains one model in three *ways*: centrally, centrally with a larger batch, and federated.

matplotlib is imported only when a figure is drawn, because that is slow.
"""

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from edgetrain.cli.display import scores
from edgetrain.cli.display.comparison_table import MEGABYTE, name_of
from edgetrain.cli.display.plot import CENTRAL, FEDERATED, SETTINGS, save

if TYPE_CHECKING:
    from edgetrain.documents.comparison import ComparisonDocument

#: Colour, line style and marker of each way, which differ without colour as well.
STYLES: Final = {
    "central": (CENTRAL, "--", "s"),
    "large_batch": ("#009E73", ":", "^"),
    "federated": (FEDERATED, "-", "o"),
}
#: Width of the axis relative to the longest bar, with room for its label.
BAR_ROOM: Final = 1.6
BAR_NAMES: Final = {"central": "central", "large_batch": "large batch", "federated": "federated"}
#: The names of the three bar charts in the figure's layout, in the order in which `_draw_bars` fills them.
BARS: Final = ("seconds", "bytes", "dollars")
#: Curves with more points than this are drawn without markers.
MAX_MARKED: Final = 40


def draw_comparison(document: "ComparisonDocument", folder: Path) -> tuple[Path, Path]:
    """Write `comparison.png` and `comparison.svg`, and return their paths."""
    import matplotlib as mpl
    from matplotlib.figure import Figure

    with mpl.rc_context(SETTINGS):
        figure = Figure(figsize=(11, 5.2), layout="constrained")
        generated = " (generated data)" if document.generated else ""
        figure.suptitle(f"{document.task}/{document.model}{generated}: one model, three ways", fontsize=13)
        axes: dict[str, Any] = figure.subplot_mosaic([["curves", bar] for bar in BARS], width_ratios=(1.7, 1))
        _draw_curves(axes["curves"], document)
        _draw_bars([axes[bar] for bar in BARS], document)
        return save(figure, folder / "comparison")


def _draw_curves(axes: Any, document: "ComparisonDocument") -> None:
    """Draw each way's test score over the epochs. A metric that is a fraction is shown in percent."""
    from edgetrain.contracts import metric_of

    is_share = metric_of(document.metric).is_share
    unit = 100 if is_share else 1
    for way in document.ways:
        colour, line, marker = STYLES[way.way]
        points = [(point.epochs, unit * point.score) for point in way.curve if point.score is not None]
        # `times` is the factor by which the large batch exceeds the usual one.
        label = name_of(way, document.times)
        if way.score is not None:
            label += f": {scores.shown(document.metric, way.score)}"
        if way.error:
            label += " (failed)"
        marked = {"marker": marker, "markersize": 4} if len(points) <= MAX_MARKED else {}
        axes.plot(*zip(*points, strict=True), color=colour, linestyle=line, linewidth=2, label=label, **marked)
    if is_share:
        # The margin keeps a curve at 100 % fully visible.
        axes.set_ylim(0, 102)
    axes.set_xlim(left=0)
    axes.set_xlabel("epochs over all clients' data")
    axes.set_ylabel(f"{document.metric} on {document.test_examples:,} test examples{' (%)' if is_share else ''}")
    axes.grid(color="#e6e6e6", linewidth=0.8)
    axes.set_axisbelow(True)
    axes.legend(loc="upper center", bbox_to_anchor=(0.5, -0.12), ncols=len(document.ways), frameon=False)


def _draw_bars(rows: Sequence[Any], document: "ComparisonDocument") -> None:
    kinds: tuple[tuple[str, Callable[[Any], float], str], ...] = (
        ("seconds", lambda way: way.seconds, ",.0f"),
        ("MB sent by data owners", lambda way: way.bytes_from_owners / MEGABYTE, ",.1f"),
        (f"dollars (list prices, {document.prices_date})", lambda way: way.dollars, ".4f"),
    )
    ways = tuple(reversed(document.ways))  # matplotlib draws bars from the bottom up
    for axes, (title, value, form) in zip(rows, kinds, strict=True):
        values = [value(way) for way in ways]
        bars = axes.barh(
            [BAR_NAMES[way.way] for way in ways], values, color=[STYLES[way.way][0] for way in ways], height=0.6
        )
        axes.bar_label(bars, [format(number, form) for number in values], padding=4)
        # If all values are 0, the axis still needs a width.
        axes.set_xlim(0, max(values) * BAR_ROOM or 1)
        axes.set_title(title, fontsize=11, loc="left")
        axes.set_xticks([])
        axes.spines["bottom"].set_visible(False)
