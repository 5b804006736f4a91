"""Formats metrics for the terminal."""

from collections.abc import Collection, Mapping
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from edgetrain.contracts.estimates import PrivacyPlan


def shown(name: str, value: float, deviation: float | None = None) -> str:
    """Return a metric's value with its unit: `95.0 %`, `3.21`. `deviation` is that of its noise."""
    from edgetrain.server.reports import numbers

    # Reports use non-breaking spaces and hyphens. A terminal gets the plain ones.
    return numbers.metric(name, value, deviation).replace("\u00a0", " ").replace("\u2011", "-")


def decimal(value: float | None) -> str:
    """Format a metric's value, usually with four decimals."""
    from edgetrain.common.text.figures import format_decimal

    return "-" if value is None else format_decimal(value)


def listed(metrics: Mapping[str, float], deviation: float | None = None, means: Collection[str] = ()) -> str:
    """Return metrics with their values: `loss 0.2526, accuracy 0.9500`.

    Args:
        metrics: The values by name.
        deviation: The standard deviation of the noise that was added to them for privacy, if any.
        means: The names of those that are means of the clients' values, which the text then says.
    """
    from edgetrain.contracts.metrics import means_words

    noise = "" if deviation is None else f" with noise of ± {decimal(deviation)}"
    values = ", ".join(f"{name} {decimal(value)}{noise}" for name, value in metrics.items())
    return values + means_words(metrics, means, "; {}")


def words_of(privacy: "PrivacyPlan") -> str:
    """Describe the privacy loss of a private run, and its noise."""
    return (
        f"epsilon {privacy.epsilon:.3g} per client at delta {privacy.delta:g}, "
        f"with noise of {privacy.noise_multiplier:.3g} times the clip norm (epsilon {privacy.cohort_epsilon:.3g} for "
        "those who know who was drawn)"
    )
