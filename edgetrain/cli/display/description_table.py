"""Show the statistics of the sites' tables in the terminal, for `edgetrain sites describe`.

A `Description` combines what all sites have reported about their tables, with a `ColumnDescription` for each column. A
column's `values` and `gaps` are the numbers of its filled and its missing cells, and `deviation` is its standard
deviation. Its distribution is either a histogram (the counts `bins`, divided at the `edges`), or `words`: the number of
rows with each word or code, the most frequent first. With groups, the table is that of a paper instead.
"""

import math
from typing import Final

from edgetrain.cli import console
from edgetrain.common.text.figures import counted
from edgetrain.contracts import Description
from edgetrain.contracts.sites.descriptions import Bounds, ColumnDescription, SurvivalCurve
from edgetrain.operating.sites.description_words import (
    HIDDEN,
    describe_log_rank,
    explain_figures,
    format_count,
    format_median,
    format_moments,
    make_table,
)

HEADER: Final = ("column", "kind", "values", "gaps", "mean", "deviation", "median (quartiles)", "distribution")
CURVE_HEADER: Final = ("at risk", "events so far", "survival", "95 % interval")
#: The heights of a histogram's bars; the first is for an empty bin.
BARS: Final = "·▁▂▃▄▅▆▇█"
#: The most words that are shown of a column.
WORDS: Final = 5


def show_description(description: Description) -> None:
    """Print the columns, and any curves. Names and words come from the sites, and are printed as plain text."""
    sites = description.sites
    console.result(f"{description.rows:,} rows at {counted(sites, 'site')}")
    if description.groups:
        _show_table(make_table(description))
    else:
        _show_table([[*HEADER], *(_row(column, sites) for column in description.columns)], HEADER[2:6])
    if (survival := description.survival) is not None:
        console.result(f"\nKaplan-Meier estimates, with {survival.event_column} as the event")
        rows = [row for curve in survival.curves for row in _list_points(curve)]
        _show_table([[description.by or "rows", survival.time_column, *CURVE_HEADER], *rows], CURVE_HEADER)
        if (test := describe_log_rank(survival)) is not None:
            console.result(f"{test}.")
    for sentence in explain_figures(description):
        console.note(f"{sentence}.")
    if description.min_group > 1 and not description.groups and any(column.bins for column in description.columns):
        console.note(f"Histograms are approximate: sites count numbers in blocks of {description.min_group:,} rows.")


def _show_table(table: list[list[str]], right: tuple[str, ...] = ()) -> None:
    # A site's text may have line breaks or tabs, which would break the table.
    header, *rows = ([" ".join(cell.split()) for cell in row] for row in table)
    console.table(header, rows, right=right)


def _list_points(curve: SurvivalCurve) -> list[list[str]]:
    """Return a curve's rows: its name, the time, and the cells of `CURVE_HEADER`."""
    rows = [
        [
            "",
            f"{point.time:,g}",
            f"{point.at_risk:,}",
            f"{point.events:,}",
            f"{point.survival:.3f}",
            f"{point.low:.3f} to {point.high:.3f}",
        ]
        for point in curve.points
    ] or [["", HIDDEN]]
    rows[0][0] = curve.group or "all"
    return rows


def _row(column: ColumnDescription, sites: int) -> list[str]:
    """Return a column's cells in the order of `HEADER`. `sites` is the number of all sites in the description."""
    kind: str = column.kind
    if column.unit:
        kind += f" ({column.unit})"
    if column.sites < sites:
        kind += f", at {column.sites} of {sites} sites"
    counts = (format_count(column.bound("values")), format_count(column.bound("gaps")))
    return [column.name, kind, *counts, *format_moments(column), format_median(column), _distribution(column)]


def _distribution(column: ColumnDescription) -> str:
    """Draw a column's histogram in one line, or list its most frequent words.

    A histogram reads `▁ 10 ▂▅█▃ 50 ▁`: the bars of the bins between two edges. The first and the last bin are
    open-ended, so they stand outside the edges, and only if they are not empty.
    """
    if any(column.bins):
        # Heights are relative to the fullest bin. Rounding up gives every bin that is not empty a visible bar.
        bars = "".join(BARS[math.ceil((len(BARS) - 1) * count / max(column.bins))] for count in column.bins)
        filled = [index for index, count in enumerate(column.bins) if count]
        # Bin i lies between the edges i - 1 and i. `first` and `last` are the edges around the filled bins.
        first = max(filled[0] - 1, 0)
        last = min(filled[-1], len(column.edges) - 1)
        low, high = (f"{column.edges[index]:.12g}" for index in (first, last))
        return f"{bars[0].strip(BARS[0])} {low} {bars[first + 1 : last + 1]} {high} {bars[-1].strip(BARS[0])}"
    words = [*column.bound_words().items()]
    entries = [f"{word}: {format_count(bounds)}" for word, bounds in words[:WORDS]]
    rest = [column.bound("others"), *(bounds for _, bounds in words[WORDS:])]
    others = Bounds(sum(bounds.low for bounds in rest), sum(bounds.high for bounds in rest))
    if others.high:
        entries.append(f"others: {format_count(others)}")
    return ", ".join(entries)
