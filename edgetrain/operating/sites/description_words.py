"""Write a description of the sites' tables as the cells and sentences of a paper, for the terminal and for files.

A figure that is not exact never looks like one: `<10` is a small count, `491..500` are bounds, and `~` marks a mean or
a deviation that lacks some values.
"""

import math
from collections.abc import Iterator
from typing import Final

from edgetrain.common.text.figures import counted
from edgetrain.common.text.names import plain
from edgetrain.contracts import Description
from edgetrain.contracts.sites.descriptions import Bounds, ColumnDescription, Quartile, SurvivalDescription

HIDDEN: Final = "hidden"
#: The significant digits of a standard deviation.
DIGITS: Final = 3
#: A mean that covers a smaller share of the values would mislead, and is shown as hidden.
#: Hidden codes tend to be the extreme ones.
MIN_COVERED: Final = 0.75
MIN_COVERED_CODES: Final = 0.97
#: This many codes are a yes and a no, whose percentages say everything.
MAX_CATEGORY_CODES: Final = 2
#: A smaller p-value is shown as this bound.
MIN_P_VALUE: Final = 0.0001


def format_count(bounds: Bounds, of: int | None = None) -> str:
    """Return a count or its bounds. An exact one gets its percentage `of` another count."""
    if bounds.exact is not None:
        return f"{bounds.low:,} ({100 * bounds.low / of:.1f} %)" if of else f"{bounds.low:,}"
    return f"{bounds.low:,}..{bounds.high:,}" if bounds.low else f"<{bounds.high + 1:,}"


def format_moments(column: ColumnDescription) -> tuple[str, str]:
    """Return the mean and the sample's deviation, or empty texts for a column that has none."""
    mean = column.mean
    deviation = column.sample_deviation or column.deviation
    least = MIN_COVERED_CODES if column.kind == "codes" else MIN_COVERED
    if column.partial is not None and column.numbers >= least * column.bound("values").low:
        mean = column.partial.mean
        deviation = column.partial.deviation
    if mean is None:
        has_numbers = column.kind in ("numbers", "codes", "dates") and column.values != 0
        return (HIDDEN, HIDDEN) if has_numbers else ("", "")
    # Both get the same decimals: enough for `DIGITS` significant digits of the deviation, or else of the mean.
    decimals = max(0, DIGITS - 1 - math.floor(math.log10(deviation or abs(mean or 1))))
    # Dates are measured in calendar years, which are written without a thousands separator.
    style = f"{'' if column.kind == 'dates' else ','}.{decimals}f"
    mark = "" if column.partial is None else "~"
    return f"{mark}{mean:{style}}", f"{mark}{deviation or 0:{style}}"


def format_median(column: ColumnDescription) -> str:
    """Return the median with the other quartiles, as `63 (55 to 72)`."""
    if column.quartiles is None or all(one.low is None and one.high is None for one in column.quartiles):
        return HIDDEN if column.kind in ("numbers", "codes") and column.values != 0 else ""
    first, median, third = map(_format_quartile, column.quartiles)
    return f"{median} ({first} to {third})"


def _format_quartile(quartile: Quartile) -> str:
    if quartile.value is not None:
        return f"{quartile.value:.12g}"
    if quartile.low is None:
        return HIDDEN if quartile.high is None else f"≤{quartile.high:.12g}"
    return f"≥{quartile.low:.12g}" if quartile.high is None else f"{quartile.low:.12g}..{quartile.high:.12g}"


def make_table(description: Description) -> list[list[str]]:
    """Return the table that describes the people: its header, and then rows with a cell for all and for each group."""
    groups = description.groups
    names = [f"{description.by} = {group.name}{'' if group.is_complete else ' *'}" for group in groups]
    sizes = [HIDDEN if group.rows is None else f"{group.rows:,}" for group in groups]
    table = [["column", "figure", "all", *names], ["rows", "", f"{description.rows:,}", *sizes]]
    by_name = [{column.name: column for column in group.columns} for group in groups]
    for column in description.columns:
        name = f"{column.name} ({column.unit})" if column.unit else column.name
        cells = [column, *(columns.get(column.name) for columns in by_name)]
        figures = [{} if cell is None else _list_figures(cell) for cell in cells]
        # A group has no cells for the column that defines it.
        lacking = "" if column.name == description.by else HIDDEN
        for key in figures[0]:
            # A count that is zero in all rows needs no line.
            if key not in (("", "gaps"), ("", "others")) or getattr(column, key[1]) != 0:
                table.append([name, "".join(key), *(own.get(key, lacking) for own in figures)])
                name = ""
    return table


def _list_figures(column: ColumnDescription) -> dict[tuple[str, str], str]:
    """Return a column's cells. The key of a word is (word, ""), so that it cannot be taken for another figure."""
    counts = column.bound_words()
    words = sorted(counts, key=float if column.kind == "codes" else plain)
    figures = {(word, ""): format_count(counts[word], column.values) for word in words}
    if figures:
        figures["", "others"] = format_count(column.bound("others"), column.values)
    if column.kind in ("numbers", "dates") or (column.kind == "codes" and len(words) > MAX_CATEGORY_CODES):
        mean, deviation = format_moments(column)
        figures["", "mean (deviation)"] = mean if mean in ("", HIDDEN) else f"{mean} ({deviation})"
        if column.kind != "dates":
            figures["", "median (quartiles)"] = format_median(column)
    if not figures:
        figures["", "values"] = format_count(column.bound("values"))
    return figures | {("", "gaps"): format_count(column.bound("gaps"))}


def describe_log_rank(survival: SurvivalDescription) -> str | None:
    """Return the result of the log-rank test, or None for a single curve."""
    test = survival.log_rank
    if test is None:
        return "No log-rank test: a group is hidden, or has too few events" if len(survival.curves) > 1 else None
    p_value = f"p < {MIN_P_VALUE}" if test.p_value < MIN_P_VALUE else f"p = {test.p_value:.2g}"
    degrees = counted(test.degrees_of_freedom, "degree")
    return f"Log-rank test: chi-square {test.chi_square:.2f} with {degrees} of freedom, {p_value}"


def explain_figures(description: Description) -> Iterator[str]:
    """Yield sentences that say what a description hides, and why. They have no full stop."""
    least = f"{description.min_group:,}"
    columns = [*description.columns, *(column for group in description.groups for column in group.columns)]
    if any(column.hidden for column in columns):
        where = "over all sites" if description.is_pooled else "at one site"
        yield (
            f"A count below {least} {where} is hidden, and so are the counts that would reveal it. "
            "They are shown as bounds, such as <10 or 491..500"
        )
        if not description.is_pooled:
            yield (
                "Sites add their small counts to a masked total only if each policy has min_pooled_sites, if that many "
                "take part, and if none was described without the others before"
            )
    if any(column.partial for column in columns):
        yield (
            "A figure with ~ is not exact, because it lacks some values: hidden codes, a few values of a site, or "
            "outliers that it would reveal"
        )
    if any(one.value is None for column in columns for one in column.quartiles or ()):
        yield f"A quartile is shown only if {least} rows are known to have its value, and otherwise as bounds"
    if description.ungrouped:
        yield (
            f"{description.ungrouped:,} rows are in no group: they have no {description.by}, are fewer than {least} at "
            "their site, or hide such rows. "
            "A group with * may lack some of them, in all its figures, curves and tests"
        )
    if description.survival is not None:
        yield from _explain_curves(description.survival, least)


def _explain_curves(survival: SurvivalDescription, least: str) -> Iterator[str]:
    yield (
        f"Survival is computed from intervals of {survival.interval:g}, in which events count as ties, "
        "and a censored row is at risk for half the time"
    )
    if survival.is_rounded:
        yield (
            f"Sites have moved each {least} events to their mean time, so the curves and their counts are approximate. "
            "They count exactly only in a pooled total, and only on the first grid that reaches their median time"
        )
    if survival.hidden_times:
        times = ", ".join(f"{time:g}" for time in survival.hidden_times)
        yield f"These times are hidden, because a curve has fewer than {least} events before or after them: {times}"
    if any(curve.is_hidden for curve in survival.curves):
        yield f"A curve is hidden if a site has held back its part, as it does with fewer than {least} events"
