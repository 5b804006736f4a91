"""Format numbers for messages, tables and reports. A *share* is a fraction from 0 to 1, and is shown in per cent."""

from math import floor, isfinite, log10
from typing import Final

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
