"""Format the names and values of metrics, for messages, tables and reports.

A `name` is a metric's key, such as `balanced_accuracy`. `metric_of` returns its title, and whether it is a share.
"""

from edgetrain.common.text.figures import format_percent, plain
from edgetrain.contracts import metric_of
from edgetrain.contracts.metrics import METRICS, OVERLAPS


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
