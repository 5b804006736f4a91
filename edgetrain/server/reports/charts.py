"""Draw the charts of reports as inline SVG, without side effects.

A report is one HTML file without scripts, so its charts are built here from elements. Positions are in the units of a
`WIDTH` by `HEIGHT` view box, whose y grows downwards. Lines differ by dashes and marks, so that they can be told apart
without colour, and each chart has a description in words for screen readers.

The sections of a report build a `Chart` and call `draw`. `bars.py` reuses the axes and `figure` for bar charts.
`element(tag, *children, **attributes)` builds an element as `Markup`, and turns `class_` into `class` and `text_anchor`
into `text-anchor`. The *key* is a chart's legend, and a *tick* is a labelled value on an axis. The parameters `x` and
`y` are mostly `Scale`s.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from decimal import Decimal
from math import ceil, floor, isfinite, log10
from typing import Final

from edgetrain.common.text.figures import MAX_PLAIN, MIN_PLAIN, counted, plain
from edgetrain.server.reports.markup import Markup, element, joined

Point = tuple[float, float]
WIDTH = 340
HEIGHT = 220
#: The margins around the grid. Those at the sides are minimums, and grow with the numbers on the axes.
LEFT = 46
RIGHT = 12
TOP = 12
BOTTOM = 34
#: The space between a number and the grid; and the width of a digit in a wide font, at a phone's 13 pixels.
GAP = 6
DIGIT_WIDTH = 8.3
#: More points than this would be less than a pixel apart.
MAX_POINTS: Final = 400
#: Dashes of the lines by their position in a chart. The style sheet sets the colours (`line-0`, ...).
DASHES: Final = (None, "6 3", "2 2.5", "9 3 2 3", "1 3", "12 4", "4 2 1 2 1 2", "7 2 2 2")
#: The shapes of the marks on the lines, in the same order.
MARKS: Final = ("circle", "square", "triangle", "diamond", "cross", "plus", "circle", "square")


@dataclass(frozen=True)
class Line:
    """One series: `points` sorted by x."""

    name: str
    points: Sequence[Point]


@dataclass(frozen=True)
class Band:
    """The area between two values at each x: (x, low, high)."""

    name: str
    points: Sequence[tuple[float, float, float]]


@dataclass(frozen=True, kw_only=True)
class Chart:
    """A line chart. `title` names it, `description` says in words what it shows.

    With `percent`, the value 1 is shown as 100 %. With `from_zero`, the y axis includes 0.
    """

    title: str
    description: str
    lines: Sequence[Line]
    bands: Sequence[Band] = ()
    x_title: str = "round"
    percent: bool = False
    from_zero: bool = False


@dataclass(frozen=True)
class Scale:
    """Maps numbers to positions: `low` to `start`, `high` to `stop`."""

    low: float
    high: float
    start: float
    stop: float

    def at(self, value: float) -> float:
        """Return a value's position, rounded to one decimal."""
        return round(self.start + (value - self.low) / (self.high - self.low) * (self.stop - self.start), 1)


def draw(chart: Chart, identity: str) -> Markup:
    """Draw the chart with its name, description and key; `identity` must be unique on the page."""
    xs, ys = _extent(chart)
    if not ys:
        return element("p", "There are no data yet.", class_="note")
    is_constant_share = chart.percent and min(ys) == max(ys)
    # Values that are added here only widen the axis. A constant percentage is shown on the whole range up to 100 %.
    if is_constant_share:
        ys += [0.0, 1.0]
    elif chart.from_zero:
        ys.append(0.0)
    x_ticks = _whole_ticks(min(xs), max(xs))
    y_ticks = ticks(min(ys), max(ys))
    labels = label_ticks(y_ticks, percent=chart.percent)
    # The last number of the x axis is centred on its tick, so half of it needs room to the right.
    right = max(RIGHT, ceil(DIGIT_WIDTH * len(f"{x_ticks[-1]:.0f}") / 2))
    # The x axis spans at least 1, so that a single point causes no division by zero.
    x = Scale(min(xs), max(max(xs), min(xs) + 1), measure_margin(labels), WIDTH - right)
    y = Scale(y_ticks[0], y_ticks[-1], HEIGHT - BOTTOM, TOP)
    parts = [
        _axes(chart, x, y, x_ticks, labels),
        [_band(band, x, y) for band in chart.bands],
        [_line(index, line, x, y) for index, line in enumerate(chart.lines)],
    ]
    return figure(chart.title, chart.description, identity, parts, _key(chart))


def draw_answers(name: str, truths: Sequence[float], answers: Sequence[float], identity: str) -> Markup:
    """Draw predictions against true values. Both axes have the same range, so exact answers are on the diagonal."""
    marks = ticks(min(*truths, *answers), max(*truths, *answers), 6)
    labels = label_ticks(marks)
    widest = DIGIT_WIDTH * max(map(len, labels.values()))
    x = Scale(marks[0], marks[-1], measure_margin(labels), WIDTH - max(RIGHT, ceil(widest / 2)))
    y = Scale(marks[0], marks[-1], HEIGHT - BOTTOM, TOP)
    # Only every n-th tick of the x axis gets its number, with n large enough that the numbers do not overlap.
    below = [
        element("text", labels[mark], x=x.at(mark), y=HEIGHT - BOTTOM + 15, text_anchor="middle")
        for mark in marks[:: ceil((widest + GAP) / (x.at(marks[1]) - x.start))]
    ]
    dots = [element("circle", cx=x.at(a), cy=y.at(b), r=2) for a, b in zip(truths, answers, strict=True)]
    parts = [
        value_axis(x, y, labels, "true value"),
        element("g", below, aria_hidden="true"),
        element("g", dots, class_="dots"),
        element("path", d=f"M{x.start} {y.start}L{x.stop} {y.stop}", class_="exact"),
    ]
    key = [
        key_item(element("circle", cx=17, cy=7, r=3, class_="dots"), f"{counted(len(dots), 'answer')} on the test set"),
        key_item(element("path", d="M1 7H33", class_="exact"), "exact"),
    ]
    description = (
        f"The true values range from {plain(min(truths))} to {plain(max(truths))}, "
        f"and the answers from {plain(min(answers))} to {plain(max(answers))}."
    )
    return figure(f"Predicted against true {name}", description, identity, parts, key)


def figure(title: str, description: str, identity: str, parts: Sequence[object], key: Sequence[Markup]) -> Markup:
    """Combine the parts of a drawing with its name, its description and the items of its key."""
    drawing = element(
        "svg",
        element("title", title, id=f"{identity}-title"),
        element("desc", description, id=f"{identity}-text"),
        *parts,
        viewBox=f"0 0 {WIDTH} {HEIGHT}",
        role="img",
        aria_labelledby=f"{identity}-title {identity}-text",
    )
    return element("figure", element("figcaption", title), drawing, element("ul", *key, class_="key"))


def key_item(sample: Markup, name: str) -> Markup:
    """Return an item of a key: `sample` is drawn 34 wide and 14 high."""
    return element("li", element("svg", sample, viewBox="0 0 34 14", aria_hidden="true"), name)


def ticks(low: float, high: float, wanted: int = 5) -> list[float]:
    """Return round numbers from at most `low` to at least `high`, about `wanted` of them, at least two."""
    size = max(abs(low), abs(high))
    if size < 1e-300:
        low = 0.0
        high = 1.0
    elif high - low < 1e-6 * size:  # constant, but for the rounding of a float32
        low = low - 0.05 * size
        high = high + 0.05 * size
    # The step is the smallest of 1, 2, 2.5, 5 or 10 times a power of ten that is at least the even spacing `rough`.
    rough = (high - low) / (wanted - 1)
    power = 10.0 ** floor(log10(rough))
    step = next(factor * power for factor in (1, 2, 2.5, 5, 10) if factor * power >= rough * 0.999)
    # The small margins here and above keep rounding errors from adding a tick or choosing a larger step.
    first = floor(low / step + 1e-6)
    last = ceil(high / step - 1e-6)
    # Twelve digits remove the error of the multiplication, as in 0.30000000000000004.
    return [float(f"{index * step:.12g}") for index in range(first, max(last, first + 1) + 1)]


def label_ticks(marks: Sequence[float], *, percent: bool = False) -> dict[float, str]:
    """Return the exact text of each tick.

    All have the same decimals, and the same exponent if they are very large or small.
    """
    values = [Decimal(f"{mark:.12g}") * (100 if percent else 1) for mark in marks]
    largest = max(abs(value) for value in values)
    # From `MIN_PLAIN` to `MAX_PLAIN`, a number is short enough without an exponent. The other ticks are smaller than
    # the largest, so that one needs ten times the minimum. `adjusted` is the exponent of its first digit.
    exponent = 0 if 10 * MIN_PLAIN <= float(largest) <= MAX_PLAIN else largest.adjusted()
    values = [value.scaleb(-exponent).normalize() for value in values]
    decimals = max(len(f"{value:f}".partition(".")[2]) for value in values)
    power = f"e{exponent}" if exponent else ""
    unit = "\u00a0%" if percent else ""
    texts = ("0" if exponent and not value else f"{value:,.{decimals}f}{power}" for value in values)
    return {mark: text + unit for mark, text in zip(marks, texts, strict=True)}


def measure_margin(labels: Mapping[float, str]) -> int:
    """Return the left margin that has room for these numbers."""
    # A comma or a point counts as half a digit.
    digits = max(len(text) - (text.count(",") + text.count(".")) / 2 for text in labels.values())
    return max(LEFT, GAP + ceil(DIGIT_WIDTH * digits))


def thinned[Item](items: Sequence[Item], most: int = MAX_POINTS) -> list[Item]:
    """Return every n-th item, and the last. n is the smallest number that leaves at most `most` items plus that one."""
    every = max(1, -(-len(items) // most))
    kept = list(items[::every])
    return kept if (len(items) - 1) % every == 0 else [*kept, items[-1]]


def _extent(chart: Chart) -> tuple[list[float], list[float]]:
    """Return the x values and the y values of all finite points, which the axes have to cover."""
    points = [point for line in chart.lines for point in line.points if isfinite(point[1])]
    edges = [
        (x, value) for band in chart.bands for x, low, high in band.points for value in (low, high) if isfinite(value)
    ]
    return [x for x, _ in points + edges], [y for _, y in points + edges]


def _whole_ticks(low: float, high: float) -> list[float]:
    """Return the ticks of the x axis. They are whole numbers, because that axis counts something, such as rounds."""
    step = max(1, round(ticks(low, high)[1] - ticks(low, high)[0]))
    # The range begins at `low`, rounded up to a multiple of the step.
    inner = [float(value) for value in range(-(-int(low) // step) * step, int(high) + 1, step)]
    return inner or [low]


def _axes(chart: Chart, x: Scale, y: Scale, x_ticks: Sequence[float], labels: Mapping[float, str]) -> Markup:
    """Draw the grid, the numbers on both axes, and the title of the x axis."""
    below = [
        element("text", f"{value:.0f}", x=x.at(value), y=HEIGHT - BOTTOM + 15, text_anchor="middle")
        for value in x_ticks
    ]
    axis = value_axis(x, y, labels, chart.x_title)
    return joined([axis, element("g", below, aria_hidden="true")])


def value_axis(x: Scale, y: Scale, labels: Mapping[float, str], x_title: str) -> Markup:
    """Draw the horizontal grid lines with their numbers, and the title of the x axis.

    They are hidden from screen readers, which get the chart's description instead.
    """
    rows = [
        element(
            "g",
            element("line", x1=x.start, x2=x.stop, y1=y.at(value), y2=y.at(value), class_="grid"),
            element("text", text, x=x.start - GAP, y=y.at(value) + 4, text_anchor="end"),
        )
        for value, text in labels.items()
    ]
    name = element("text", x_title, x=(x.start + x.stop) / 2, y=HEIGHT - 4, text_anchor="middle")
    return element("g", rows, name, aria_hidden="true")


def _line(index: int, line: Line, x: Scale, y: Scale) -> Markup:
    """Draw the chart's line with this `index`, which chooses its style. Points that are not finite are skipped."""
    places = [(x.at(a), y.at(b)) for a, b in thinned(line.points) if isfinite(b)]
    # A long line gets about six marks, and one at its end.
    every = max(1, len(places) // 6)
    marks = [_mark(index, *place) for place in dict.fromkeys([*places[::every], *places[-1:]])]
    path = "M" + "L".join(f"{a:g} {b:g}" for a, b in places) if places else ""
    return element("g", element("path", d=path, stroke_dasharray=_dash(index)), marks, class_=_class(index))


def _class(index: int) -> str:
    return f"line line-{index % len(DASHES)}"


def _dash(index: int) -> str | None:
    return DASHES[index % len(DASHES)]


def _mark(index: int, x: float, y: float) -> Markup:
    """Draw the mark of the line with this `index`, centred at the position (x, y)."""
    match MARKS[index % len(MARKS)]:
        case "circle":
            return element("circle", cx=x, cy=y, r=3)
        case "square":
            return element("rect", x=x - 2.8, y=y - 2.8, width=5.6, height=5.6)
        case "triangle":
            shape = f"M{x:g} {y - 3.8:g}l3.8 6.6h-7.6z"
        case "diamond":
            shape = f"M{x:g} {y - 4:g}l4 4l-4 4l-4 -4z"
        case "cross":
            shape = f"M{x - 3:g} {y - 3:g}l6 6m0 -6l-6 6"
        case _:
            shape = f"M{x - 4:g} {y:g}h8m-4 -4v8"
    return element("path", d=shape, class_="mark")


def _band(band: Band, x: Scale, y: Scale) -> Markup:
    kept = thinned([point for point in band.points if all(map(isfinite, point))])
    upper = [f"{x.at(a):g} {y.at(high):g}" for a, _, high in kept]
    lower = [f"{x.at(a):g} {y.at(low):g}" for a, low, _ in reversed(kept)]
    # The outline runs along the upper edge to the right, and back along the lower one.
    return element("path", d="M" + "L".join(upper + lower) + "Z", class_="band")


def _key(chart: Chart) -> list[Markup]:
    """Return the key of the lines and bands, with samples in their own style."""
    lines = [key_item(_sample(index), line.name) for index, line in enumerate(chart.lines)]
    return lines + [key_item(element("path", d="M1 2H33V12H1Z", class_="band"), band.name) for band in chart.bands]


def _sample(index: int) -> Markup:
    """Draw a short piece of a line with its mark, for the key."""
    path = element("path", d="M1 7H33", stroke_dasharray=_dash(index))
    return element("g", path, _mark(index, 17, 7), class_=_class(index))
