"""Notice that some clients have a column in another unit (ADR 54).

The clients are sorted by the logarithms of their medians. The largest step between two neighbours divides them into two
groups. It suggests another unit if it is much larger than the differences within the groups, or if it fits °C and °F.

`ClientNumbers` summarises one column. By client, it has the `quartiles` (lower, median, upper), the `ranges` (lowest,
highest), and `log_quartiles`, which are of the natural logarithms of the absolute values, without zeros. Another unit
shifts those. `continuous_clients` counts the clients at which the column looks like a *measurement*, and not like a
flag, a count or a constant. The thresholds were chosen on public tables with real clients.
"""

import math
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from statistics import median
from typing import Final

import numpy as np

from edgetrain.common.text.names import listed
from edgetrain.datasets.tables.client_numbers import ClientNumbers

#: The smallest ratio of two medians that suggests another unit.
MIN_RATIO: Final = 1.8
#: From this ratio on, medians are an order of magnitude apart.
#: Samples in centimetres and millimetres do not differ by exactly 10.
MIN_MAGNITUDE_RATIO: Final = 8
#: The step has to be this many standard deviations of the logarithms within the groups.
MIN_Z_SCORE: Final = 3.0
#: A few clients do not show that deviation, so its estimate has a prior:
#: this share of a client's own interquartile range.
PRIOR_SHARE_OF_SPREAD: Final = 0.7
#: The smallest prior if the clients are known to differ, or if the column is no measurement. As a logarithm, it stands
#: for a factor of three.
MIN_WIDE_PRIOR: Final = 1.1
#: By how many °C the groups' quartiles may differ after a conversion from Fahrenheit.
MAX_CELSIUS_DIFFERENCE: Final = 5
#: Signs are compared only if at least this share of the clients has a clear one.
MIN_SIGNED_SHARE: Final = 0.75


@dataclass(frozen=True)
class _Step:
    """The clients `below` and `above` a step, and its `size` as the logarithm of a ratio."""

    below: Sequence[str]
    above: Sequence[str]
    size: float


def describe_other_unit(
    column: str, numbers: ClientNumbers, *, clients_differ: bool, unusual_clients: Collection[str] = ()
) -> str | None:
    """Return a sentence if a column seems to have two units.

    `clients_differ` says that the clients are far apart in many other columns, too. `unusual_clients` are the most
    extreme ones in many other columns. A step that sets apart only those has to be nearly two orders of magnitude.
    """
    step = _find_largest_step(numbers)
    if step is None:
        return None
    # Flags and counts differ widely between real clients, so they need a larger ratio than measurements.
    is_continuous = 2 * numbers.continuous_clients > numbers.clients
    min_ratio = MIN_RATIO if is_continuous else MIN_MAGNITUDE_RATIO
    if any(set(group).issubset(unusual_clients) for group in (step.below, step.above)):
        min_ratio = MIN_MAGNITUDE_RATIO**2
    if step.size < math.log(min_ratio):
        return None
    deviation = _estimate_deviation(numbers, step, has_wide_prior=clients_differ or not is_continuous)
    if step.size >= MIN_Z_SCORE * deviation or _fits_fahrenheit(numbers, step):
        return _describe_step(column, numbers, step)
    return None


def describe_other_sign(column: str, numbers: ClientNumbers) -> str | None:
    """Return a sentence if a column has a clear sign at most clients, but not the same one at all of them.

    A client's sign is clear if its median is further from 0 than its interquartile range is wide.
    """
    positive: list[str] = []
    negative: list[str] = []
    for client, quartiles in sorted(numbers.quartiles.items()):
        if abs(quartiles.median) > quartiles.upper - quartiles.lower:
            (positive if quartiles.median > 0 else negative).append(client)
    if not positive or not negative or len(positive) + len(negative) < MIN_SIGNED_SHARE * len(numbers.quartiles):
        return None
    return (
        f"The sign of {column} differs between clients, so check how their sensors are mounted: "
        f"it is mostly negative at {listed(negative)}, and positive at {listed(positive)}"
    )


def _find_largest_step(numbers: ClientNumbers) -> _Step | None:
    """Return the largest step between clients' medians, or None if the middle halves on its two sides overlap."""
    clients = sorted(numbers.log_quartiles, key=lambda client: numbers.log_quartiles[client].median)
    if len(clients) <= 1:
        return None
    levels = [numbers.log_quartiles[client] for client in clients]
    # `max` compares the pairs by their step, and so also gives the position of the first client above it.
    size, first_above = max(
        (levels[first_above].median - levels[first_above - 1].median, first_above)
        for first_above in range(1, len(levels))
    )
    if levels[first_above - 1].upper >= levels[first_above].lower:
        return None
    return _Step(below=clients[:first_above], above=clients[first_above:], size=size)


def _estimate_deviation(numbers: ClientNumbers, step: _Step, *, has_wide_prior: bool) -> float:
    """Return the pooled standard deviation of the logarithms of medians within the groups.

    The prior counts as one more client.
    """
    levels = numbers.log_quartiles
    prior = PRIOR_SHARE_OF_SPREAD * median(one.upper - one.lower for one in levels.values())
    if has_wide_prior:
        prior = max(prior, MIN_WIDE_PRIOR)
    squares = 0.0
    for group in (step.below, step.above):
        squares += len(group) * float(np.var([levels[client].median for client in group]))
    # Two groups take two degrees of freedom, and the prior adds one.
    return math.sqrt((squares + prior**2) / (len(levels) - 1))


def _fits_fahrenheit(numbers: ClientNumbers, step: _Step) -> bool:
    """Return whether the groups' quartiles agree once the larger values are converted from °F to °C."""
    celsius = np.median([numbers.quartiles[client] for client in step.below], 0)
    fahrenheit = np.median([numbers.quartiles[client] for client in step.above], 0)
    return bool(np.abs((fahrenheit - 32) / 1.8 - celsius).max() <= MAX_CELSIUS_DIFFERENCE)


def _describe_step(column: str, numbers: ClientNumbers, step: _Step) -> str:
    """Return the note for a step.

    A small step may be no difference of scale, as between °C and °F. If the groups do not overlap, the note says that.
    """
    highest_below = max(numbers.ranges[client][1] for client in step.below)
    lowest_above = min(numbers.ranges[client][0] for client in step.above)
    finding = f"The scale of {column} differs between clients"
    if step.size < math.log(MIN_MAGNITUDE_RATIO) and highest_below < lowest_above:
        finding = f"Clients share no value of {column}"
    levels = f"{_describe_level(numbers, step.below)}, and {_describe_level(numbers, step.above)}"
    return f"{finding}, so check its unit: it is typically {levels}"


def _describe_level(numbers: ClientNumbers, clients: Sequence[str]) -> str:
    level = math.exp(median(numbers.log_quartiles[client].median for client in clients))
    # Rounding to three digits and printing with up to twelve gives `12,300`, and not `1.23e+04`.
    rounded = float(f"{level:.3g}")
    return f"{rounded:,.12g} at {listed(sorted(clients))}"
