"""Show the statistics of the sites' tables in the terminal, for `edgetrain sites describe`.

A `Description` combines what all sites have reported about their tables, with a `ColumnDescription` for each column. A
column's `values` and `gaps` are the numbers of its filled and its missing cells, and `deviation` is its standard
deviation. Its distribution is either a histogram (the counts `bins`, divided at the `edges`), or `words`: the number of
rows with each word or code, the most frequent first.
"""

import math
from typing import Final

from edgetrain.cli import console
from edgetrain.common.text.figures import counted
from edgetrain.contracts import Description
from edgetrain.contracts.sites.descriptions import ColumnDescription

HEADER: Final = ("column", "kind", "values", "gaps", "mean", "deviation", "distribution")
#: The heights of a histogram's bars; the first is for an empty bin.
BARS: Final = "·▁▂▃▄▅▆▇█"
#: The most words that are shown of a column.
WORDS: Final = 5
#: The significant digits of a standard deviation.
DIGITS: Final = 3


def show_description(description: Description) -> None:
    """Print a row for each column. Names and words come from the sites, and are printed as plain text."""
    sites = description.sites
    console.result(f"{description.rows:,} rows at {counted(sites, 'site')}")
    console.table(HEADER, [_row(column, sites) for column in description.columns], right=HEADER[2:6])
    if description.min_group > 1:
        console.note(
            f"Sites hide groups of fewer than {description.min_group:,} rows, "
            "so small numbers of gaps and rare values are not shown, and the other figures are approximate."
        )


def _row(column: ColumnDescription, sites: int) -> tuple[str, ...]:
    """Return a column's cells in the order of `HEADER`. `sites` is the number of all sites in the description."""
    kind: str = column.kind
    if column.unit:
        kind += f" ({column.unit})"
    if column.sites < sites:
        kind += f", at {column.sites} of {sites} sites"
    # Mean and deviation get the same decimals: enough for `DIGITS` significant digits of the deviation. If that is 0 or
    # missing, the mean decides.
    decimals = max(0, DIGITS - 1 - math.floor(math.log10(column.deviation or abs(column.mean or 1))))
    # Dates are measured in calendar years, which are written without a thousands separator.
    grouped = "" if column.kind == "dates" else ","
    scale = ("" if value is None else f"{value:{grouped}.{decimals}f}" for value in (column.mean, column.deviation))
    cells = (column.name, kind, f"{column.values:,}", f"{column.gaps:,}", *scale, _distribution(column))
    # A site's text may have line breaks or tabs, which would break the table.
    return tuple(" ".join(cell.split()) for cell in cells)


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
    shown = [*column.words.items()][:WORDS]
    others = column.values - sum(count for _, count in shown)
    entries = [f"{word}: {count:,}" for word, count in shown]
    if shown and others:
        entries.append(f"others: {others:,}")
    return ", ".join(entries)
