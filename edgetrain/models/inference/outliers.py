"""Find bounds for a model's plausible input, and write notes on input that is far outside them.

Each number of the input gets a *fence*: a lower and an upper bound, from its mean, its standard deviation and its range
in the version's reference (the histograms of its test examples). `counting.Monitor` applies the fences.

A number of the input is a table's column, or a *summary*: one figure for a whole example, such as the mean of a channel
in a window of a *log* (readings over time). A summary's name begins with its kind, such as `MEAN_OF`.

web/src/prediction/outliers.ts has the same rule and words, so a change here has to be made there too.
"""

import math
from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

import numpy as np

from edgetrain import limits
from edgetrain.common.text.printable import shortened
from edgetrain.contracts.drift import (
    FLAGS,
    INPUT_SUBJECTS,
    MAGNITUDE_OF,
    MEAN_OF,
    RARE,
    RELATIVE_STEP_OF,
    UNKNOWN,
    Counts,
)
from edgetrain.federated.fleet.histograms import compute_span

#: If no range is known, a note shows the values within this many standard deviations of the mean as the usual ones.
USUAL_DEVIATIONS: Final = 3
#: A sensor's magnitude may leave its range by this factor. Common units differ by more: g and m/s² by 9.81.
MAX_MAGNITUDE_FACTOR: Final = 3


class Fence(NamedTuple):
    """Values below `low` or above `high` get the `remark`."""

    low: float = -math.inf
    high: float = math.inf
    remark: str = ""


class Outliers(NamedTuple):
    """The outliers of the column or summary `name`.

    `remark` is that of its fence, `rows` is their number, and `first` names the first one, such as "window 3".
    """

    name: str
    remark: str
    first: str
    rows: int

    @property
    def note(self) -> str:
        """The sentence for the caller."""
        return f"{self.remark}: {self.first}" + (f" and {self.rows - 1:,} more" if self.rows > 1 else "")


def compute_ranges(counts: Counts) -> dict[str, tuple[float, float]]:
    """Return the range of each number of the input, by its histogram's name.

    The histograms have no small groups, and the ranges are rounded, so a range reveals no single example's value.
    """
    ranges = {}
    for histogram in counts.histograms:
        # The other histograms do not count the input's values, but for example answers or gaps.
        if histogram.subject not in INPUT_SUBJECTS:
            continue
        # `scale` is the number's standard deviation. Without one it is a constant, whose value is the `centre`.
        if histogram.bins and histogram.scale is None:
            ranges[histogram.name] = round_outwards(histogram.centre, histogram.centre)
        elif histogram.bins:
            ranges[histogram.name] = round_outwards(*compute_span(histogram))
        # A column of zeros and ones is counted in the categories `FLAGS`. `UNKNOWN` stands for values that the task
        # does not know, and `RARE` for those that were too rare to be named. A column of words gets no range.
        elif histogram.categories.keys() <= {*FLAGS, UNKNOWN, RARE}:
            ranges[histogram.name] = (0.0, 1.0)
    return ranges


def build_fence(
    name: str, mean: float, deviation: float | None, known: tuple[float, float] | None, advice: str = ""
) -> Fence:
    """Return the bounds of a number's plausible values.

    An outlier must be both many standard deviations from the mean and well outside the known range. Deviations alone
    would flag a long tail, and the range alone would flag ordinary values after a small test set.

    Args:
        name: the column or summary, for the note.
        mean: its mean.
        deviation: its standard deviation, if known.
        known: its range in the version's reference, if known.
        advice: words that follow the known range in the note.
    """
    remark = f"{shortened(name)} is far outside"
    if known is not None:
        low, high = known
        # "Well outside" is further than half the range's width from it.
        margin = (high - low) / 2
        # Without a deviation, the range is taken to be its middle plus or minus two deviations.
        if deviation is None:
            mean = low + margin
            deviation = margin / 2 or 1
        reach = limits.OUTLIER_DEVIATIONS * deviation
        # The reference usually has only the test examples, and the training data may reach further.
        remark += f" the training data (about {_format_range(known)} in a sample{advice})"
        return Fence(min(mean - reach, low - margin), max(mean + reach, high + margin), remark)
    if deviation is None:
        return Fence()
    usual = USUAL_DEVIATIONS * deviation
    reach = limits.OUTLIER_DEVIATIONS_WITHOUT_RANGE * deviation
    named = _format_range(round_outwards(mean - usual, mean + usual))
    # The task's scale may come from a sample or from bounds, and the training data may go far beyond it.
    remark += f" the task's usual values ({named} is within {USUAL_DEVIATIONS} standard deviations of their mean)"
    return Fence(mean - reach, mean + reach, remark)


def build_log_fence(name: str, mean: float, deviation: float | None, known: tuple[float, float] | None) -> Fence:
    """Do the same as `build_fence` for a summary of a log, with closer bounds that detect a wrong unit or sign."""
    # A forecast's relative step is from -1 to 1, and all of these values are plausible.
    if name.startswith(RELATIVE_STEP_OF):
        return Fence()
    if known is None:
        return build_fence(name, mean, deviation, known)
    low, high = known
    if name.startswith(MAGNITUDE_OF):
        # The magnitude is a logarithm, so a factor is a margin on both sides.
        margin = math.log(MAX_MAGNITUDE_FACTOR)
        remark = build_fence(name, mean, deviation, known, "; check the unit").remark
        return Fence(low - margin, high + margin, remark)
    if not name.startswith(MEAN_OF) or abs(mean) <= (deviation or 0):
        return build_fence(name, mean, deviation, known)
    fence = build_fence(name, mean, deviation, known, "; check the unit and the sign")
    # The mean is more than a deviation from zero, so a value beyond half of it on the other side suggests a flipped
    # sign. The bound moves in to that point, but never into the known range.
    if mean > 0:
        return Fence(max(fence.low, min(low, -mean / 2)), fence.high, fence.remark)
    return Fence(fence.low, min(fence.high, max(high, -mean / 2)), fence.remark)


def round_outwards(low: float, high: float) -> tuple[float, float]:
    """Widen a range to multiples of the power of ten that fits 3 to 30 times into it."""
    # For a single value, its size stands in for the width, and for 0 the width is 1.
    exponent = math.floor(math.log10((high - low or abs(high) or 1) / 3))
    step = float(f"1e{exponent}")
    # Going through text gives 0.3, and not 0.30000000000000004.
    return float(f"{math.floor(low / step)}e{exponent}"), float(f"{math.ceil(high / step)}e{exponent}")


def join_outliers(found: Iterable[Outliers]) -> tuple[Outliers, ...]:
    """Add up the outliers of an input's batches, by name."""
    joined: dict[str, Outliers] = {}
    for outliers in found:
        earlier = joined.get(outliers.name)
        joined[outliers.name] = outliers if earlier is None else earlier._replace(rows=earlier.rows + outliers.rows)
    return tuple(joined.values())


def describe_outliers(found: Sequence[Outliers]) -> tuple[str, ...]:
    """Return a note for each of the first columns, and one for all others."""
    notes = tuple(one.note for one in found[: limits.MAX_OUTLIER_NOTES])
    if others := len(found) - len(notes):
        return (*notes, f"Further inputs that are far outside the training data: {others:,}")
    return notes


def _format_range(bounds: tuple[float, float]) -> str:
    return " to ".join(np.format_float_positional(bound, trim="-") for bound in bounds)
