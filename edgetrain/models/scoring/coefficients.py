"""Format a regression's table of coefficients for people, in the same way for terminals and reports."""

from math import ceil, log10
from typing import Final

from edgetrain.common.text.figures import plain
from edgetrain.common.text.option_words import option
from edgetrain.common.text.printable import escape_controls
from edgetrain.contracts.coefficients import Coefficient, Coefficients

#: The significant digits of a number. It gets more than the first if its interval is narrow.
MIN_DIGITS: Final = 3
MAX_DIGITS: Final = 9
#: Smaller p-values and ratios cannot be told from 0, and larger ratios than its inverse may overflow.
MIN_SHOWN: Final = 1e-300
#: The headings of the ends of an interval.
ENDS: Final = ("95 % from", "to")


def mention_test(table: Coefficients, *, is_tested: bool, has_sites: bool) -> Coefficients:
    """Return the table with a note on the test rows, of which a model's weights know nothing."""
    if has_sites:
        note = "Any rows that a site holds out for testing are not fitted. With `test_share = 0`, it holds out none."
    elif is_tested:
        note = f"Rows that were held out for testing are not fitted. `{option('test_share', 0)}` fits all."
    else:
        return table
    return table.model_copy(update={"notes": (*table.notes, note)})


def list_headings(table: Coefficients) -> list[str]:
    """Return the headings of the cells of `list_cells`. The interval is that of the ratio, if there is one."""
    return ["term", "estimate", "std. error", *filter(None, [table.ratio_name]), *ENDS, "p"]


def list_cells(table: Coefficients, row: Coefficient) -> list[str]:
    """Return a row's cells."""
    against = "" if row.reference is None else f" vs {row.reference}"
    estimate, *interval = format_estimates(row)
    if table.ratio_name is not None:
        interval = format_ratios(row)
    return [escape_controls(row.term + against), estimate, plain(row.std_error), *interval, format_p_value(row)]


def format_estimates(row: Coefficient) -> list[str]:
    """Return the estimate, and the ends of its interval."""
    digits = _count_digits(abs(row.estimate), row.std_error)
    return [plain(value, digits) for value in (row.estimate, row.low, row.high)]


def format_ratios(row: Coefficient) -> list[str]:
    """Return the ratio and the ends of its interval, which are empty for an intercept."""
    if row.is_intercept:
        return ["", "", ""]
    # The error of a logarithm is the relative error of the ratio.
    digits = _count_digits(1, row.std_error)
    return [_format_extreme(value, digits) for value in (row.ratio, row.ratio_low, row.ratio_high)]


def format_p_value(row: Coefficient) -> str:
    """Return the p-value with two significant digits."""
    return _format_extreme(row.p_value, 2)


def _format_extreme(value: float | None, digits: int) -> str:
    """Format a positive number that may have underflowed to 0, or overflowed to None."""
    if value is None:
        return f">{plain(1 / MIN_SHOWN, 1)}"
    return plain(value, digits) if value >= MIN_SHOWN else f"<{plain(MIN_SHOWN, 1)}"


def _count_digits(size: float, error: float) -> int:
    """Return the significant digits with which the ends of an interval around `size` differ from it."""
    if not size or not error:
        return MIN_DIGITS
    return min(max(ceil(log10(size) - log10(error)) + 1, MIN_DIGITS), MAX_DIGITS)
