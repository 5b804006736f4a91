"""Format numbers, and the names and values of metrics, for messages, tables and reports.

A *share* is a fraction from 0 to 1, and is shown in per cent. A `name` is a metric's key, such as `balanced_accuracy`.
`metric_of` returns what is known about that metric: its title for readers, and whether it is a share.
"""

from math import floor, isfinite, log10
from typing import Final

from edgetrain.contracts import metric_of
from edgetrain.contracts.metrics import METRICS, OVERLAPS

#: Numbers outside of this range get an exponent, so that none is wider than ten characters.
MIN_PLAIN: Final = 1e-4
MAX_PLAIN: Final = 9_999_999
#: A non-breaking space. HTML reports pass it as `space`, to keep a number and its unit on one line.
NO_BREAK: Final = "\u00a0"


def plain(value: float | None, digits: int = 3) -> str:
    """Format a number with at least `digits` significant digits: `0.123`, `12`, `83,174`, `1.94e10`.

    None becomes a dash.
    """
    if value is None:
        return "-"
    if not isfinite(value):
        return str(value)
    if value and not MIN_PLAIN <= abs(value) <= MAX_PLAIN:
        mantissa, exponent = f"{value:.{digits - 1}e}".split("e")
        # `int` removes the plus sign and the leading zero of the exponent.
        return f"{mantissa}e{int(exponent)}"
    if float(value).is_integer():
        return f"{int(value):,}"
    # `floor(log10(...)) + 1` digits are before the point, and the decimals make up the rest of `digits`.
    return f"{value:,.{max(0, digits - 1 - floor(log10(abs(value))))}f}"


def format_decimal(value: float) -> str:
    """Format a metric's value without a unit or separators, usually with four decimals.

    A value below 0.001 gets three significant digits, one from 100 on gets one decimal, and one above `MAX_PLAIN` gets
    an exponent.
    """
    if not value or 0.001 <= abs(value) < 100:
        return f"{value:.4f}"
    if abs(value) < 1:
        return f"{value:.3g}"
    return f"{value:.1f}" if abs(value) <= MAX_PLAIN else plain(value, 4)


def format_percent(share: float, decimals: int | None = 1, *, space: str = " ") -> str:
    """Format a share in per cent: 0.9 is `90.0 %`. With `decimals=None` it has up to three significant digits.

    With `decimals=0`, a share between 0 and 1 is never rounded to 0 % or 100 %, which would suggest none or all.
    """
    percent = 100 * share
    if decimals is None:
        return f"{percent:.3g}{space}%"
    if decimals == 0 and 0 < share < 1:
        percent = min(max(percent, 1), 99)
    return f"{percent:.{decimals}f}{space}%"


def counted(count: int, one: str, many: str | None = None) -> str:
    """Format a count with its noun: `1 round`, `2 rounds`. `many` is the plural, if that is not `one` with an s."""
    plural = many or f"{one}s"
    return f"{count:,} {one if count == 1 else plural}"


def format_metric(name: str, value: float) -> str:
    """Format a metric's value: a share in per cent, anything else as a number."""
    return format_percent(value) if metric_of(name).is_share else plain(value)


def format_apart(name: str, one: float, other: float) -> tuple[str, str]:
    """Format two values of a metric, with further digits if they differ and would look alike."""
    shown = format_metric(name, one), format_metric(name, other)
    if one == other or shown[0] != shown[1]:
        return shown
    factor, unit = (100, " %") if metric_of(name).is_share else (1, "")
    # The fewest digits, from 6 on, at which they differ. A float has about 16.
    digits = next((count for count in range(6, 17) if plain(factor * one, count) != plain(factor * other, count)), 6)
    return plain(factor * one, digits) + unit, plain(factor * other, digits) + unit


def name_metric(name: str) -> str:
    """Return a metric's title as it is written within a sentence: `balanced accuracy`, but `AUC` and `F1 score`."""
    title = metric_of(name).title
    # These metrics are counts, such as `false_positives`.
    if name.endswith(("_positives", "_negatives")):
        title = f"Number of {title.lower()}"
    # A title keeps its capital if no lower-case letter follows it, and so do Dice and IoU (`OVERLAPS`).
    return title[0].lower() + title[1:] if title[1:2].islower() and name not in OVERLAPS else title


def spell_metric(name: str) -> str:
    """Return a metric's name with spaces, for the label of an axis or a row: `mean absolute error`.

    The name of a task's own metric may end in `_share` or `_score`, which says what kind of value it is. Such a metric
    is spelled by its title, which may leave that ending out: `acc_share` becomes `accuracy`.
    """
    if name not in METRICS and name.endswith(("_share", "_score")):
        return name_metric(name)
    return name.replace("_", " ")
