"""Add histograms, hide their small groups, and measure how far they are apart (ADR 84).

Devices and endpoints count their input and answers in histograms, which can be added and hold no example. A histogram
has a *subject*, such as a column or the answer, and either bins of numbers or categories. The *distance* between two is
about the share of values that have moved, less an allowance for chance. `drift.py` and `stage_answers.py` judge by
these distances.

A *source* is a device or an endpoint, and `Counts` has its histograms for a number of `answers`. A histogram's `centre`
and `scale` are its *grid*, which defines the bins; without a scale, 1 is used. Small groups could reveal single
examples, so small bins are merged, and small categories are counted together as `RARE`. `steps` counts how a number has
changed from each example to the next (`steps.py`).

This module does not import NumPy.
"""

import math
import zlib
from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from itertools import accumulate
from typing import Final

from edgetrain import limits
from edgetrain.contracts.drift import RARE, Counts, Histogram, HistogramDifference, Subject
from edgetrain.federated.fleet.steps import add_steps, hide_few_steps
from edgetrain.federated.small_groups import merge_bins, merge_categories

#: A number's bin is `round(RESOLUTION * asinh((value - centre) / scale))`:
#: even near the centre, and logarithmic far from it.
RESOLUTION: Final = 4
#: A distance between n and m numbers is reduced by this many times `sqrt(1/n + 1/m)`. It allows for answers that come
#: in runs of similar ones. For categories, half of it is used, together with a term for each category (`CHANCE`).
ALLOWANCE: Final = 3
#: Half the mean absolute value of a standard normal variable: what chance adds to a total variation for each category.
CHANCE: Final = 0.4
#: A source's histogram now, and its usual one.
Pair = tuple[Histogram, Histogram]


def shorten_name(name: str) -> str:
    """Return a name that fits into a histogram. A longer one is cut, and ends with its checksum."""
    if len(name) <= limits.DEVICE_COLUMN_CHARACTERS:
        return name
    ending = f"...{zlib.crc32(name.encode()):08x}"
    return name[: limits.DEVICE_COLUMN_CHARACTERS - len(ending)] + ending


def compute_edge(histogram: Histogram, index: int) -> float:
    """Return the lower bound of a bin."""
    return histogram.centre + (histogram.scale or 1) * math.sinh((index - 0.5) / RESOLUTION)


def compute_span(histogram: Histogram) -> tuple[float, float]:
    """Return the lower bound of the first occupied bin, and the upper bound of the last."""
    return compute_edge(histogram, min(histogram.bins)), compute_edge(histogram, max(histogram.bins) + 1)


def list_grids(counts: Counts) -> dict[tuple[str, str], tuple[bool, float, float | None]]:
    """Return by subject and name what has to be equal in histograms that are added: their kind, centre and scale."""
    return {(one.subject, one.name): (bool(one.bins), one.centre, one.scale) for one in counts.histograms}


def add_counts(first: Counts | None, second: Counts) -> Counts:
    """Return the sum of two counts of the same version. Their grids (`list_grids`) must agree, which is not checked."""
    if first is None:
        return second
    sums = {(histogram.subject, histogram.name): histogram for histogram in first.histograms}
    for histogram in second.histograms:
        known = sums.get((histogram.subject, histogram.name))
        fields = dict(histogram)
        if known is not None:
            fields["bins"] = Counter(known.bins) + Counter(histogram.bins)
            fields["categories"] = Counter(known.categories) + Counter(histogram.categories)
            # The blurs are treated as independent errors, so their squares add up.
            fields["blur"] = math.hypot(known.blur, histogram.blur)
            fields["steps"] = add_steps(known.steps, histogram.steps)
        sums[histogram.subject, histogram.name] = Histogram(**fields)
    return Counts(answers=first.answers + second.answers, histograms=tuple(sums.values()))


def select_subjects(counts: Counts, *subjects: str) -> Counts:
    """Return counts with only the histograms of these subjects."""
    return Counts(answers=counts.answers, histograms=tuple(one for one in counts.histograms if one.subject in subjects))


def rename_subject(counts: Counts, subject: Subject, renamed: Subject) -> tuple[Histogram, ...]:
    """Return the histograms of one subject as those of another."""
    return tuple(one.model_copy(update={"subject": renamed}) for one in counts.histograms if one.subject == subject)


def trim_counts(counts: Counts) -> Counts:
    """Return counts without the last histograms, as far as their JSON would exceed MAX_COUNTS_BYTES."""
    room = limits.MAX_COUNTS_BYTES - len(Counts(answers=counts.answers, histograms=()).model_dump_json())
    # The additional byte is the comma between two histograms. `sizes` are running totals.
    sizes = accumulate(len(one.model_dump_json().encode()) + 1 for one in counts.histograms)
    return Counts(answers=counts.answers, histograms=counts.histograms[: sum(size <= room for size in sizes)])


def hide_small_groups(counts: Counts, min_group: int) -> Counts:
    """Return counts in which no number is below `min_group`.

    Small bins join their neighbours, and small categories become `RARE`. A histogram with too few values is left out.
    """
    merged = (
        one.model_copy(
            update={
                "bins": merge_bins(one.bins, min_group),
                "categories": merge_categories(one.categories, min_group),
                # `blur` is about how many values the merging may have moved past a bound: the size of the largest small
                # group.
                "blur": min_group - 1.0,
                "steps": hide_few_steps(one.steps, one.total, min_group),
            }
        )
        for one in counts.histograms
        if one.total >= min_group
    )
    return Counts(answers=counts.answers, histograms=tuple(merged))


def list_differences(
    sources: Iterable[tuple[Counts, Counts]], max_hidden: float = 1, wildcards: frozenset[str] = frozenset()
) -> list[HistogramDifference]:
    """Compare the sources' counts with their usual ones, and return the differences, the largest first.

    Args:
        sources: for each source, its current counts and its usual ones. All sources have the same weight.
        max_hidden: the largest share of all values that one category can have in `RARE`.
        wildcards: categories that may stand for any other, without that limit.
    """
    pairs: dict[tuple[str, str, bool], list[Pair]] = defaultdict(list)
    for now, usual in sources:
        known = {(one.subject, one.name, bool(one.bins)): one for one in usual.histograms}
        for one in now.histograms:
            if (key := (one.subject, one.name, bool(one.bins))) in known:
                pairs[key].append((one, known[key]))
    differences = (
        _compare_bins(of_sources) if has_bins else _compare_categories(of_sources, max_hidden, wildcards)
        for (*_, has_bins), of_sources in pairs.items()
    )
    return sorted(differences, key=lambda one: -one.distance)


def _estimate_error(pairs: Sequence[Pair]) -> float:
    """Return the scale of the error in a difference of mean shares: sqrt(1/n + 1/m) for one pair of n and m values.

    A histogram's `blur`, the number of values that merging small groups may have moved, adds to it.
    """
    # Each histogram adds the variance of sampling, and half the square of the share that its blur may have moved.
    variance = sum(1 / side.total + (side.blur / side.total) ** 2 / 2 for pair in pairs for side in pair)
    return math.sqrt(variance) / len(pairs)


def _average_bins(histograms: Sequence[Histogram], grid: Histogram) -> dict[int, float]:
    """Return the mean share of each of the grid's bins.

    A histogram of another version may have another grid. Each of its bins is then divided among those that it overlaps.
    """
    shares: dict[int, float] = defaultdict(float)
    for histogram in histograms:
        total = histogram.total * len(histograms)
        for index, count in histogram.bins.items():
            if (histogram.centre, histogram.scale) == (grid.centre, grid.scale):
                shares[index] += count / total
                continue
            # The bin's ends in units of the grid's bins. Its width must not be 0, because the count is divided by it.
            low, high = (locate_value(grid, compute_edge(histogram, place)) for place in (index, index + 1))
            high = max(high, math.nextafter(low, math.inf))
            for place in range(math.floor(low), math.ceil(high)):
                shares[place] += count / total * ((min(high, place + 1) - max(low, place)) / (high - low))
    return shares


def locate_value(grid: Histogram, value: float) -> float:
    """Return a number's bin, with its place in that bin as the fraction."""
    place = RESOLUTION * math.asinh((value - grid.centre) / (grid.scale or 1))
    # Bin i reaches from i - 0.5 to i + 0.5, so adding 0.5 makes i the whole part.
    return min(max(place, -limits.MAX_BIN), limits.MAX_BIN) + 0.5


def _compare_bins(pairs: Sequence[Pair]) -> HistogramDifference:
    """Return Kuiper's distance, which is the largest change of any range's share."""
    # All histograms are compared on the grid of the first source's usual one.
    grid = pairs[0][1]
    now, usual = (_average_bins(side, grid) for side in zip(*pairs, strict=True))
    indices = sorted({*now, *usual})
    # `gains` is the difference of the two cumulative distributions. The range between its minimum and its maximum
    # is the one whose share has changed most.
    gains = [0.0, *accumulate(now[index] - usual[index] for index in indices)]
    first, last = sorted((gains.index(min(gains)), gains.index(max(gains))))
    # If nothing has changed, the range is empty, and the whole span is reported.
    moved = indices[first:last] or indices
    return HistogramDifference(
        subject=grid.subject,
        name=grid.name,
        distance=max(0, max(gains) - min(gains) - ALLOWANCE * _estimate_error(pairs)),
        bounds=(compute_edge(grid, moved[0]), compute_edge(grid, moved[-1] + 1)),
        share=sum(now[index] for index in moved),
        usual_share=sum(usual[index] for index in moved),
    )


def _average_categories(histograms: Sequence[Histogram]) -> dict[str, float]:
    """Return each category's mean share over the histograms."""
    shares: dict[str, float] = defaultdict(float)
    for one in histograms:
        total = one.total * len(histograms)
        for name, count in one.categories.items():
            shares[name] += count / total
    return shares


def _compare_categories(pairs: Sequence[Pair], max_hidden: float, wildcards: frozenset[str]) -> HistogramDifference:
    """Return the smallest total variation that is possible, whichever categories the rare values have."""
    now, usual = (_average_categories(side) for side in zip(*pairs, strict=True))
    names = sorted({*now, *usual} - {RARE} - wildcards)
    # `moved` is the larger of two lower bounds on the share that has changed its category. The first is what the named
    # categories have gained, less all that `RARE` and the wildcards could have supplied. The second, for each
    # direction, lets each single category hide at most `unseen` on the other side.
    free_now, free_usual = (math.fsum(side[name] for name in wildcards) for side in (now, usual))
    moved = sum(max(now[name] - usual[name], 0) for name in names) - usual[RARE] - free_usual
    for more, less, free in ((now, usual, free_usual), (usual, now, free_now)):
        unseen = min(less[RARE], max_hidden) + free
        moved = max(moved, sum(max(more[name] - less[name] - unseen, 0) for name in names))
    # Chance moves each category by an amount in proportion to its standard deviation.
    means = ((now[name] + usual[name]) / 2 for name in names)
    chance = CHANCE * sum(math.sqrt(max(mean * (1 - mean), 0)) for mean in means)
    # The result names the category whose share has changed most.
    name = max(names, key=lambda name: abs(now[name] - usual[name]), default=RARE)
    return HistogramDifference(
        subject=pairs[0][0].subject,
        name=pairs[0][0].name,
        distance=max(0, moved - (chance + ALLOWANCE / 2) * _estimate_error(pairs)),
        category=name,
        share=now[name],
        usual_share=usual[name],
    )
