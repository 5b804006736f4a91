"""The records of a classifier's thresholds and probabilities (docs/adr/0053-judging-every-model.md).

A classifier answers the class with the largest probability / threshold, so a lower threshold finds more of a rare
class, at the price of false alarms. A `Trade` tabulates that for one class, and a `Miscalibration` records
probabilities that are clearly off. Most constants name entries of a version's *lineage*, the free dictionary in its
manifest.
"""

import math
from collections.abc import Sequence
from typing import Annotated, Final

from pydantic import Field

from edgetrain.contracts.base import Contract, optional

#: The entry of a version's lineage with its thresholds by class (`name_thresholds`).
THRESHOLDS: Final = "thresholds"
#: The entry that a version has only if an operator has chosen its thresholds: those that the task had then.
TASK_THRESHOLDS: Final = "task_thresholds"
#: A version can be a copy of another with new thresholds. `WEIGHTS_OF` is the entry that names the other version, and
#: `MEASURED_IN` the one that names the run which has measured the new thresholds.
WEIGHTS_OF: Final = "weights_of"
MEASURED_IN: Final = "measured_in"
#: The entry with the round from which the version's run has measured with these thresholds, if it began with others.
THRESHOLDS_SINCE: Final = "thresholds_since"
#: The entry with the data set whose test set has given the metrics, if that is not the one that was trained on.
TEST_DATASET: Final = "test_dataset_id"
#: The entry with the `trades` and the `miscalibration` of a version's assessment, which is the record of its test
#: results. They must stay out of the assessment's own entry, because earlier releases refuse unknown fields there.
PROBABILITIES: Final = "probabilities"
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
