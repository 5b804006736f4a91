"""Format numbers for HTML reports and for the output of commands.

`counted` (a count with its noun) and `plain` (a number) are re-exported, so that callers find them here too.
"""

import math
import re
from collections.abc import Iterable, Mapping
from math import floor, log10
from typing import Final

from edgetrain.common.text.figures import counted as counted
from edgetrain.common.text.figures import plain as plain
from edgetrain.contracts import metric_of
from edgetrain.contracts.heads import TOTAL_LOSS
from edgetrain.contracts.metrics import noise_words
from edgetrain.models.scoring.metric_words import format_metric

UNITS: Final = ("kB", "MB", "GB", "TB")


def exact(value: float) -> str:
    """Format a number as a user would type it."""
    return repr(value) if isinstance(value, int) or not float(value).is_integer() else repr(int(value))


def keep_numbers_whole(text: str) -> str:
    """Return the text so that no line ends before a per cent sign, or within an exponent."""
    # U+2011 is a hyphen and U+00A0 a space at which no line breaks. The pattern finds the minus in `1.23e-05`.
    return re.sub(r"(?<=\.\d\de)-(?=\d)", "\u2011", text).replace(" %", "\u00a0%")


def metric(name: str, value: float | None, deviation: float | None = None) -> str:
    """Format a metric's value: a fraction in percent, anything else as a number.

    `deviation` is the standard deviation of the noise that was added for privacy.
    """
    if value is None:
        return "-"
    return keep_numbers_whole(format_metric(name, value)) + noise_words(name, deviation)


def metrics_in(scored: Iterable[Mapping[str, object]]) -> list[str]:
    """Return the names of all metrics in some evaluations, in their order of occurrence, but with `loss` last.

    A model with several outputs has `TOTAL_LOSS`, the weighted sum of their losses, as its first metric. If that equals
    `loss` in every evaluation, only `loss` is listed, in the position of the total.
    """
    scored = [*scored]
    names = dict.fromkeys(name for metrics in scored for name in metrics)
    if TOTAL_LOSS in names and all(_repeats_loss(metrics) for metrics in scored if TOTAL_LOSS in metrics):
        return [*dict.fromkeys("loss" if name == TOTAL_LOSS else name for name in names)]
    return sorted(names, key=lambda name: name == "loss")


def _repeats_loss(metrics: Mapping[str, object]) -> bool:
    """Return whether the total loss equals `loss`, apart from rounding."""
    total = metrics[TOTAL_LOSS]
    loss = metrics.get("loss")
    return isinstance(total, float) and isinstance(loss, float) and math.isclose(total, loss, rel_tol=1e-4)


def difference(name: str, new: float, old: float) -> str:
    """Format the change of a metric with its sign; fractions in percentage points."""
    change = new - old
    if metric_of(name).is_share:
        return f"{100 * change:+.1f} points"
    return f"{'-' if change < 0 else '+'}{plain(abs(change))}"


def size(count: float) -> str:
    """Format bytes with a suitable unit."""
    if abs(count) < 1000:
        return f"{count:.0f} B"
    power = min(int(log10(abs(count)) // 3), len(UNITS))
    return f"{count / 1000**power:.1f} {UNITS[power - 1]}"


def duration(seconds: float) -> str:
    """Format a duration in seconds, minutes or hours."""
    if seconds < 100:
        return f"{seconds:.1f} s"
    if seconds < 6000:
        return f"{seconds / 60:.1f} min"
    return f"{seconds / 3600:.1f} h"


def dollars(amount: float) -> str:
    """Format dollars to the cent, and amounts below one dollar with two significant digits."""
    if amount == 0:
        return "$0"
    if amount >= 1:
        return f"${amount:,.2f}"
    # The number of decimals follows from the place of the first digit: 0.0123 gets three.
    return f"${amount:.{1 - floor(log10(amount))}f}"


def price(amount: float) -> str:
    """Format a price with all its digits, and at least two decimals."""
    written = f"${amount:.10f}".rstrip("0")
    return written if len(written.partition(".")[2]) > 2 else f"${amount:.2f}"
