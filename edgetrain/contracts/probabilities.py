"""The records of a classifier's thresholds and probabilities (docs/adr/0053-judging-every-model.md).

A classifier answers the class with the largest probability / threshold, so a lower threshold finds more of a rare
class, at the price of false alarms. A `Trade` tabulates that for one class, and a `Miscalibration` records
probabilities that are clearly off.
"""

import math
from collections.abc import Sequence
from typing import Annotated, Final

from pydantic import Field

from edgetrain.contracts.base import Contract, optional

#: A class is rare with fewer than this share of the commonest class's examples.
RARE: Final = 0.25
#: The most thresholds in a lineage, which every device downloads.
MAX_NAMED_THRESHOLDS: Final = 30
#: Significant digits of a threshold that is computed, so that 1 - 0.7 is 0.3.
THRESHOLD_DIGITS: Final = 12

Probability = Annotated[float, Field(gt=0, lt=1)]


class TradeRow(Contract):
    """The finds and false alarms of a class at one threshold."""

    threshold: Probability
    found: int = Field(ge=0, description="The test examples of the class that get it.")
    false_alarms: int = Field(ge=0, description="The other test examples that get it.")
    precision: float | None = Field(description="The share of these answers that are right; null if there are none.")
    is_current: bool = Field(description="True for the threshold with which the model was measured.")


class Trade(Contract):
    """The finds and false alarms of one class at several thresholds. The other classes keep their proportions."""

    label: str
    examples: int = Field(ge=1, description="Its test examples.")
    rows: tuple[TradeRow, ...] = Field(description="By rising threshold.")
    is_estimate: bool = Field(description="True if all rows but the current one come from the clients' histograms.")
    is_weighted: bool = Field(
        default=False,
        exclude_if=lambda is_weighted: not is_weighted,
        description="True if finds and false alarms are sums of sample weights, divided by the class's mean weight.",
    )


class Miscalibration(Contract):
    """A mean probability that clearly differs from the share of the test examples that it predicts."""

    label: str | None = optional("The class. Missing for the probability of the most likely class, whichever that is.")
    mean_probability: float
    share: float
    has_class_weight: bool = Field(description="True if the task weights its classes, which shifts probabilities.")


def normalize_thresholds(thresholds: Sequence[float] | None, classes: int) -> tuple[float, ...]:
    """Return thresholds that add up to 1 and decide as the given ones do. Without any, all `classes` get the same."""
    values = thresholds or [1.0] * classes
    total = math.fsum(values)
    return tuple(float(f"{value / total:.{THRESHOLD_DIGITS}g}") for value in values)


def name_thresholds(labels: Sequence[str], thresholds: Sequence[float] | None) -> dict[str, float]:
    """Return the thresholds by class name, the lowest first, scaled to add up to 1.

    Only `MAX_NAMED_THRESHOLDS` are returned. The result is empty if the most likely class is predicted.
    """
    if thresholds is None or len(set(thresholds)) == 1:
        return {}
    named = zip(labels, normalize_thresholds(thresholds, len(labels)), strict=True)
    return dict(sorted(named, key=lambda pair: pair[1])[:MAX_NAMED_THRESHOLDS])
