"""Format metrics, and a run's privacy loss, for the terminal.

The commands and displays that show rounds, versions, trainings and plans call these functions, and print the text. A
`deviation` is the standard deviation of the noise that was added to a metric for differential privacy.
"""

from collections.abc import Collection, Mapping
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from edgetrain.contracts.estimates import PrivacyPlan


def shown(name: str, value: float, deviation: float | None = None) -> str:
    """Return a metric's value with its unit: `95.0 %` for a fraction, and otherwise a number such as `3.21`.

    The metric's `name` decides the unit.
    """
    from edgetrain.server.reports import numbers

    # Reports use non-breaking spaces and hyphens. A terminal gets the plain ones.
    return numbers.metric(name, value, deviation).replace("\u00a0", " ").replace("\u2011", "-")


def decimal(value: float | None) -> str:
    """Format a metric's value without a unit, usually with four decimals. A missing value becomes `-`."""
    from edgetrain.common.text.figures import format_decimal

    return "-" if value is None else format_decimal(value)


def listed(metrics: Mapping[str, float], deviation: float | None = None, means: Collection[str] = ()) -> str:
    """Return metrics with their values: `loss 0.2526, accuracy 0.9500`.

    Args:
        metrics: The values by name.
        deviation: The standard deviation of the noise that was added to them for privacy, if any.
        means: The names of the metrics that are means of the clients' own values. The text then ends with a remark
            such as `; mean over clients`.
    """
    from edgetrain.contracts.metrics import means_words

    noise = "" if deviation is None else f" with noise of ± {decimal(deviation)}"
    values = ", ".join(f"{name} {decimal(value)}{noise}" for name, value in metrics.items())
    return values + means_words(metrics, means, "; {}")


def words_of(privacy: "PrivacyPlan") -> str:
    """Describe the privacy loss of a private run, and its noise.

    There are two epsilons. Selecting each round's clients at random strengthens the guarantee, but only against
    observers who do not know the selection. `cohort_epsilon` holds for those who do, such as the operator.
    """
    return (
        f"epsilon {privacy.epsilon:.3g} per client at delta {privacy.delta:g}, "
        f"with noise of {privacy.noise_multiplier:.3g} times the clip norm (epsilon {privacy.cohort_epsilon:.3g} for "
        "those who know who was drawn)"
    )
