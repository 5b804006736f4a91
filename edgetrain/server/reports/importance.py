"""Build the report's section on the columns that a model of boosted trees relies on."""

from collections.abc import Mapping
from typing import Final

from edgetrain.common.text.figures import NO_BREAK, format_percent
from edgetrain.server.reports.markup import Markup, element, table
from edgetrain.server.reports.sections import section

TITLE: Final = "Which columns matter"
MEANING: Final = (
    "A column's share is how much its splits have lowered the training loss. It does not show a cause: "
    "similar columns divide their share, and a column with many values gets some by chance."
)


def build_section(shares: Mapping[str, float] | None) -> Markup | None:
    """Build the section from each column's share of the gain; None for a model without splits.

    The *gain* is how much the splits have lowered the training loss. The shares of all columns add up to 1.
    """
    if not shares or not (largest := max(shares.values())):
        return None

    def draw_bar(share: float) -> Markup:
        # The largest share fills the whole width. The class `share-0` gives the bar its colour (`style.py`).
        bar = element("rect", width=round(100 * share / largest, 1), height=10, class_="share-0")
        return element("svg", bar, viewBox="0 0 100 10", aria_hidden="true", class_="shares")

    ranked = sorted(shares.items(), key=lambda entry: -entry[1])
    rows: list[list[str | Markup]] = [
        [name, format_percent(share, space=NO_BREAK), draw_bar(share)] for name, share in ranked
    ]
    # `shares` may have only the most important columns.
    if (rest := round(1 - sum(shares.values()), 3)) > 0:
        rows.append([element("em", "all others"), format_percent(rest, space=NO_BREAK), ""])
    # `numbers` aligns the column of the shares to the right.
    listing = table("Columns by the gain of their splits", ["column", "share", "relative size"], rows, numbers=(1,))
    return section("importance", TITLE, element("p", MEANING, class_="lead"), listing)
