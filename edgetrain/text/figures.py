"""Format numbers and the values of metrics for sentences."""

from math import floor, log10

from edgetrain.contracts import metric_of
from edgetrain.contracts.metrics import OVERLAPS


def plain(value: float | None, digits: int = 3) -> str:
    """Format a number with `digits` significant digits, whole numbers with thousands separators; None becomes a dash."""
    if value is None:
        return "-"
    if float(value).is_integer() and abs(value) < 1e15:
        return f"{int(value):,}"
    places = max(0, digits - 1 - floor(log10(abs(value))))
    return f"{value:,.{min(places, 10)}f}"


def counted(count: int, one: str, many: str | None = None) -> str:
    """Format a count with its noun: `1 round`, `2 rounds`."""
    return f"{count:,} {one if count == 1 else many or one + 's'}"


def format_metric(name: str, value: float) -> str:
    """Format a metric's value: a share in per cent, anything else as a number."""
    return f"{100 * value:.1f} %" if metric_of(name).is_share else plain(value)


def format_apart(name: str, one: float, other: float) -> tuple[str, str]:
    """Format two values of a metric, with further digits if they differ and would look alike."""
    shown = format_metric(name, one), format_metric(name, other)
    if one == other or shown[0] != shown[1]:
        return shown
    factor, unit = (100, " %") if metric_of(name).is_share else (1, "")
    return plain(factor * one, 6) + unit, plain(factor * other, 6) + unit


def name_metric(name: str) -> str:
    """Return a metric's title as it is written within a sentence: `balanced accuracy`, but `AUC` and `F1 score`."""
    title = metric_of(name).title
    return title[0].lower() + title[1:] if title[1:2].islower() and name not in OVERLAPS else title
