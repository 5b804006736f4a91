"""Build the report's section with a regression's coefficients: a table that contains a forest plot.

Each row has its own small drawing, whose positions are percentages of the cell. So names wrap as in any table, and the
plot stays beside its numbers. It is drawn on the scale of the coefficients, which for ratios is a logarithmic one.
"""

from collections.abc import Sequence
from itertools import compress
from math import exp, log
from typing import Final, NamedTuple

from edgetrain.common.text.figures import NO_BREAK, plain
from edgetrain.contracts.coefficients import Coefficient, Coefficients
from edgetrain.models.scoring.coefficients import format_estimates, format_p_value, format_ratios
from edgetrain.server.reports.charts import label_ticks, ticks
from edgetrain.server.reports.markup import Markup, element, mark_code, table
from edgetrain.server.reports.sections import section

TITLE: Final = "Coefficients"
#: The axis ends at this multiple of what three quarters of the intervals need, so that an extreme one hides no other.
MAX_REACH: Final = 4
#: For ratios, it is never cut before the first of these, and always at the second.
MIN_CUT_RATIO: Final = 10
MAX_RATIO: Final = 1000
#: In per cent of the plot's width: the room at each side, and between two numbers of the axis.
MARGIN: Final = 7
MIN_TICK_DISTANCE: Final = 15
#: The round ratios for a wide axis. The earlier ones are preferred.
ROUND_RATIOS: Final = (1, 10, 0.1, 100, 0.01, 1000, 0.001, 2, 0.5, 5, 0.2, 3, 0.3, 30, 0.03, 1.5, 0.7)


class Axis(NamedTuple):
    """The range of coefficients that the plot shows. It includes 0."""

    low: float
    high: float

    def place(self, value: float) -> float:
        """Return a value's position in per cent. One beyond the range is at its end."""
        share = (value - self.low) / (self.high - self.low)
        return round(MARGIN + (100 - 2 * MARGIN) * min(max(share, 0), 1), 2)


def warning(coefficients: Coefficients | None) -> Markup | None:
    """Build the line for the top of the page that leads to the table's warnings, or return None if it has none."""
    if coefficients is None or not coefficients.warnings:
        return None
    text = "The fit has not converged." if coefficients.status == "unfinished" else "The coefficients may mislead."
    link = element("a", "Why", href="#coefficients")
    return element("div", element("p", element("strong", text), " ", link), class_="alert")


def build_section(coefficients: Coefficients | None, *, has_plot: bool = True) -> Markup | None:
    """Build the section, or return None for another model. The plot needs the report's style sheet."""
    if coefficients is None:
        return None
    return section(
        "coefficients",
        TITLE,
        element("p", coefficients.summary),
        [element("p", element("strong", mark_code(one)), class_="alert") for one in coefficients.warnings],
        _build_table(coefficients, has_plot=has_plot) if coefficients.terms else None,
        element("ul", [element("li", mark_code(one)) for one in coefficients.notes], class_="note"),
    )


def _build_table(coefficients: Coefficients, *, has_plot: bool) -> Markup:
    ratio = coefficients.ratio_name
    plotted = [row for row in coefficients.terms if not row.is_intercept] if has_plot else []
    axis = choose_axis(plotted, is_ratio=ratio is not None)
    marks = _choose_ticks(axis, is_ratio=ratio is not None)
    scale = _draw_scale(axis, marks)
    headings = ["term", ratio or "estimate", f"95{NO_BREAK}% interval", "p", "estimate", "std. error", "rows"]
    rows = [_list_cells(row, is_ratio=ratio is not None) for row in coefficients.terms]
    # Without ratios, the estimate would be there twice. Only levels have their own rows.
    is_shown = [True, True, True, True, ratio is not None, True, any(row.rows for row in coefficients.terms)]
    headings, *rows = ([*compress(cells, is_shown)] for cells in (headings, *rows))
    caption = f"{(ratio or 'coefficient').capitalize()}s"
    if coefficients.status == "unfinished":
        caption += ", not converged"
    if not plotted:
        return table(caption, headings, rows, numbers=range(1, len(headings)))
    headings.insert(1, scale)
    for cells, row in zip(rows, coefficients.terms, strict=True):
        cells.insert(1, _draw_interval(axis, marks, None if row.is_intercept else row))
    key = f"A filled mark's interval excludes {0 if ratio is None else 1}."
    if any(row.low < axis.low or row.high > axis.high for row in plotted):
        key += " An arrow means that it goes beyond the axis."
    listing = table(caption, headings, rows, numbers=range(2, len(headings)), foot=["", scale])
    return element("div", listing, element("p", key, class_="note"), class_="forest")


def _list_cells(row: Coefficient, *, is_ratio: bool) -> list[str]:
    estimates = format_estimates(row)
    value, low, high = format_ratios(row) if is_ratio else estimates
    against = None if row.reference is None else element("small", f" vs {row.reference}")
    return [
        element("span", row.term, against),
        value,
        f"{low} to {high}" if value else "",
        format_p_value(row),
        estimates[0],
        plain(row.std_error),
        "" if row.rows is None else f"{row.rows:,}",
    ]


def choose_axis(rows: Sequence[Coefficient], *, is_ratio: bool) -> Axis:
    """Return the range that has all intervals, except for extreme ones."""
    sizes = sorted(max(-row.low, row.high) for row in rows) or [0.0]
    reach = MAX_REACH * sizes[3 * len(sizes) // 4]
    if is_ratio:
        reach = min(max(reach, log(MIN_CUT_RATIO)), log(MAX_RATIO))
    ends = [0.0, *(min(max(end, -reach), reach) for row in rows for end in (row.low, row.high))]
    return Axis(min(ends), max(ends)) if min(ends) < max(ends) else Axis(-1, 1)


def _choose_ticks(axis: Axis, *, is_ratio: bool) -> dict[float, str]:
    """Return the text of each tick by its coefficient."""
    if not is_ratio:
        labels = label_ticks(ticks(*axis, wanted=7))
        wanted = {value: labels[value] for value in sorted(labels, key=abs)}
    elif axis.high - axis.low > log(3):
        wanted = {log(ratio): f"{ratio:g}" for ratio in ROUND_RATIOS}
    else:
        labels = label_ticks(ticks(exp(axis.low), exp(axis.high), wanted=7))
        wanted = {0.0: "1"} | {log(ratio): text for ratio, text in labels.items() if ratio > 0}
    chosen: dict[float, str] = {}
    for value, text in wanted.items():
        # Long numbers need more room.
        room = max(MIN_TICK_DISTANCE, 3 * len(text))
        is_free = all(abs(axis.place(value) - axis.place(other)) >= room for other in chosen)
        if is_free and axis.low <= value <= axis.high:
            chosen[value] = text
    return chosen


def _draw_scale(axis: Axis, marks: dict[float, str]) -> Markup:
    texts = [element("text", text, x=f"{axis.place(value)}%", y="75%") for value, text in marks.items()]
    return Markup(element("span", "forest plot", class_="unseen") + element("svg", texts, aria_hidden="true"))


def _draw_interval(axis: Axis, marks: dict[float, str], row: Coefficient | None) -> Markup:
    """Draw a row's part of the grid, and its interval. Screen readers get the numbers beside it instead."""

    def at(value: float) -> str:
        return f"{axis.place(value)}%"

    parts = [
        element("line", x1=at(value), x2=at(value), y1=0, y2="100%", class_="grid" if value else "no-effect")
        for value in {0.0, *marks}
    ]
    if row is not None:
        parts.append(element("line", x1=at(row.low), x2=at(row.high), y1="50%", y2="50%", class_="interval"))
        # A path takes no percentages, so an inner drawing places each arrow.
        arrows = (row.low < axis.low, axis.low, "M-7 0l8-5v10z"), (row.high > axis.high, axis.high, "M7 0l-8-5v10z")
        parts += [element("svg", element("path", d=d), x=at(end), y="50%") for is_cut, end, d in arrows if is_cut]
        if axis.low <= row.estimate <= axis.high:
            kind = "unsure" if row.low <= 0 <= row.high else None
            parts.append(element("circle", cx=at(row.estimate), cy="50%", r=4, class_=kind))
    return element("svg", parts, aria_hidden="true")
