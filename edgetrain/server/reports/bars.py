"""Draw bars as inline SVG for the HTML reports.

`draw_bars` draws a chart of stacked bars, such as each round's accepted updates with the refused ones hatched above
them. A chart's *key* is its legend. `draw_shares` draws small bars for a table's cell. The colours come from the CSS
classes in `style.py`.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from math import ceil
from typing import Final

from edgetrain.server.reports.charts import (
    BOTTOM,
    HEIGHT,
    RIGHT,
    TOP,
    WIDTH,
    Scale,
    figure,
    key_item,
    label_ticks,
    measure_margin,
    ticks,
    value_axis,
)
from edgetrain.server.reports.markup import Markup, element

#: Callers thin their values out to about this many bars, because more could not be told apart.
MAX_BARS: Final = 100


@dataclass(frozen=True, kw_only=True)
class Bars:
    """A bar chart with one bar for each pair of `values` (accepted, refused), in this order.

    `title` is its caption, `description` is for screen readers, and `x_title` is the title of the horizontal axis.
    `names` label the lower and the upper part of the bars in the key.
    """

    title: str
    description: str
    values: Sequence[tuple[int, int]]
    x_title: str
    names: tuple[str, str] = ("accepted", "refused")


def draw_bars(bars: Bars, identity: str) -> Markup:
    """Draw the chart with its name, description and key; `identity` must be unique on the page."""
    if not bars.values:
        return element("p", "There are no data yet.", class_="note")
    marks = whole_ticks(max(sum(parts) for parts in bars.values))
    # A `Scale` maps the range of its first two arguments to the positions from its third (`start`) to its fourth
    # (`stop`).
    y = Scale(marks[0], marks[-1], HEIGHT - BOTTOM, TOP)
    labels = label_ticks(marks)
    x = Scale(0, len(bars.values), measure_margin(labels), WIDTH - RIGHT)
    room = (x.stop - x.start) / len(bars.values)
    parts = [
        _hatch(identity),
        value_axis(x, y, labels, bars.x_title),
        [_bar(x.start + index * room, room, parts, y, identity) for index, parts in enumerate(bars.values)],
    ]
    return figure(bars.title, bars.description, identity, parts, _key(bars, identity))


def whole_ticks(high: int) -> list[float]:
    """Return whole numbers from 0 to at least `high`, and to at least 1."""
    high = max(1, high)
    # The ticks begin at 0, so the second one is their distance.
    step = max(1, ceil(ticks(0.0, float(high))[1]))
    return [float(value) for value in range(0, high + step, step)]


def _hatch(identity: str) -> Markup:
    """Define the pattern that fills the refused parts. They refer to it by its id."""
    # One diagonal across a tile of 6 by 6, and two short pieces that continue it across the corners.
    stripe = element("path", d="M-1 1l2 -2M0 6l6 -6M5 7l2 -2", class_="stripe")
    pattern = element("pattern", stripe, id=f"{identity}-hatch", width=6, height=6, patternUnits="userSpaceOnUse")
    return element("defs", pattern)


def _bar(left: float, room: float, values: tuple[int, int], y: Scale, identity: str) -> Markup:
    """Draw one bar in the width `room` that begins at `left`. SVG's y grows downwards, so `low` is the largest."""
    accepted, refused = values
    gap = min(2.0, room / 5)
    place = {"x": round(left + gap / 2, 2), "width": round(room - gap, 2)}
    low, middle, high = (y.at(value) for value in (0.0, float(accepted), float(accepted + refused)))
    boxes = []
    if accepted:
        boxes.append(element("rect", **place, y=middle, height=round(low - middle, 1), class_="bar"))
    if refused:
        hatch = f"url(#{identity}-hatch)"
        boxes.append(element("rect", **place, y=high, height=round(middle - high, 1), class_="refused", fill=hatch))
    return element("g", boxes)


def _key(bars: Bars, identity: str) -> list[Markup]:
    """Return the items of the legend. The hatched one is left out if nothing was refused."""
    fills = (("bar", None), ("refused", f"url(#{identity}-hatch)"))
    return [
        key_item(element("rect", x=1, y=1, width=32, height=12, class_=kind, fill=fill), name)
        for (kind, fill), name in zip(fills, bars.names, strict=True)
        if kind == "bar" or any(refused for _, refused in bars.values)
    ]


def draw_shares(shares: Sequence[float | None]) -> Markup:
    """Draw small horizontal bars for shares from 0 to 1, one below the other.

    None leaves its row empty. The style sheet has colours for two rows. Screen readers skip the bars, because the
    numbers are shown next to them.
    """
    # Each bar is 6 high with a gap of 1, and a share of 1 is 100 wide.
    bars = [
        element("rect", y=7 * number, width=round(100 * share, 1), height=6, class_=f"share-{number}")
        for number, share in enumerate(shares)
        if share is not None
    ]
    return element(
        "svg",
        bars,
        viewBox=f"0 0 100 {7 * len(shares) - 1}",
        preserveAspectRatio="none",
        aria_hidden="true",
        class_="shares",
    )
