"""Find input that training did not cover, by comparing a day's histograms with those of the training data (ADR 84).

`drift.py` calls this for each day of a *source*, a device or the endpoint. The known range of a column comes from the
version's *reference*, the histograms that were published with it. Their small bins are merged, so no single extreme
value decides the range.

A version without any reference is trusted to have learned from data with its task's means and deviations. If a
reference lacks a column, nothing is known about it, because the task's scale may be that of a sample. Such a column is
compared with the source's own first days, its *baseline*.

A histogram has a *subject* and a name. Only two subjects matter here: `column`, a column of a table, and `input`, a
*summary* of an image, a window or an array, such as its brightness. It counts either categories or numbers. A number's
bin is `round(4 * asinh((value - centre) / scale))`, so bin 0 is at the centre, and bins widen away from it. The scale
is a standard deviation. Two histograms may differ in centre and scale, so a known range is converted into today's bins.
"""

import math
from collections.abc import Collection
from typing import Final

from edgetrain import limits
from edgetrain.contracts.drift import INPUT_SUBJECTS, RARE, UNKNOWN, Counts, Histogram, HistogramDifference
from edgetrain.federated.fleet.histograms import compute_edge, compute_span, locate_value

#: The bins from -NEAR_BIN to NEAR_BIN reach about 3 standard deviations from the centre, and those to FAR_BIN about 11.
NEAR_BIN: Final = 7
FAR_BIN: Final = 12
#: The known range is widened on each side by this share of its width.
MARGIN: Final = 0.5
#: If the known histogram has a larger share of unknown or rare categories than this, unknown ones are not reported.
MAX_USUAL_UNKNOWN_SHARE: Final = 0.05


def list_outside(
    day: Counts,
    reference: Counts | None = None,
    baseline: Counts | None = None,
    accepted: Collection[str] = (),
    *,
    only_far: bool = False,
) -> list[HistogramDifference]:
    """Return the columns, and summaries such as brightness, that have many values outside their known range.

    Args:
        day: the histograms to judge.
        reference: those of the training data, if the version has any.
        baseline: those of the source's first days, for whatever the reference lacks.
        accepted: the names of columns or summaries for which only values far outside count, for example because an
            operator has accepted their new range.
        only_far: whether only such values count for all names.
    """
    trained = _index_histograms(reference)
    usual = _index_histograms(baseline)
    differences = []
    for histogram in day.histograms:
        if histogram.subject not in INPUT_SUBJECTS:
            continue
        key = (histogram.subject, histogram.name)
        is_trained = key in trained
        known = trained.get(key) or usual.get(key)
        # There are three tests, and the first that finds something counts: values beyond the known range or in unknown
        # categories; values far beyond that range; and, without a reference, values far from the task's mean.
        difference = None
        if known is not None and not only_far and histogram.name not in accepted:
            # Only a column that is compared with the training data is reported at the lower share. A summary may be
            # outside for hours without a fault, such as brightness at night, and a baseline knows only one season.
            is_strict = is_trained and histogram.subject == "column"
            min_share = limits.UNCOVERED_COLUMN_SHARE if is_strict else limits.UNCOVERED_SHARE
            covered = _list_covered_bins(histogram, known, NEAR_BIN)
            difference = _find_beyond(histogram, covered, min_share) or _find_unknown(histogram, known, min_share)
        # Without a reference, the last test takes the place of this one.
        if difference is None and known is not None and reference is not None:
            difference = _find_beyond(
                histogram, _list_covered_bins(histogram, known, FAR_BIN), limits.DRIFT_OUTSIDE_SHARE
            )
        if difference is not None and not is_trained:
            difference = difference.model_copy(update={"is_from_first_days": True})
        if difference is None and reference is None:
            difference = _find_beyond(histogram, range(-FAR_BIN, FAR_BIN + 1), limits.DRIFT_OUTSIDE_SHARE)
        if difference is not None:
            differences.append(difference)
    return differences


def _index_histograms(counts: Counts | None) -> dict[tuple[str, str], Histogram]:
    """Return the histograms by their subject and name."""
    return {(one.subject, one.name): one for one in counts.histograms} if counts else {}


def _list_covered_bins(today: Histogram, known: Histogram, reach: int) -> range:
    """Return today's bins that are within `reach` of the centre, or overlap the known range with its margin."""
    # A column that is known only as categories has no range, so every bin counts as covered.
    if not known.bins:
        return range(-limits.MAX_BIN, limits.MAX_BIN + 1)
    low, high = compute_span(known)
    margin = MARGIN * (high - low)
    # `locate_value` returns a value's bin in `today`, with its place within the bin as the fraction.
    first = min(-reach, math.floor(locate_value(today, low - margin)))
    last = max(reach, math.floor(locate_value(today, high + margin)))
    return range(first, last + 1)


def _find_beyond(today: Histogram, covered: range, min_share: float) -> HistogramDifference | None:
    """Describe the values beyond the covered bins, or return None if their share is below `min_share`."""
    beyond = sum(count for index, count in today.bins.items() if index not in covered) / today.total
    # Without a scale, the bins do not follow the column's deviation, and their numbers do not show what is far.
    if today.scale is None or beyond < min_share:
        return None
    # The result describes the covered range: its `bounds` as values, the `share` of today's values within them, and
    # the share that is expected there, which is all. `distance` is the share outside.
    bounds = compute_edge(today, covered.start), compute_edge(today, covered.stop)
    return HistogramDifference(
        subject=today.subject, name=today.name, distance=beyond, bounds=bounds, share=1 - beyond, usual_share=1
    )


def _find_unknown(today: Histogram, known: Histogram, min_share: float) -> HistogramDifference | None:
    """Describe the categories that the task does not know, if their share reaches `min_share` and used to be small."""
    share = today.categories.get(UNKNOWN, 0) / today.total
    # `RARE` counts all categories that were too small to be named, which may include the unknown ones.
    usual_share = sum(known.categories.get(name, 0) for name in (UNKNOWN, RARE)) / known.total
    if share < min_share or usual_share > MAX_USUAL_UNKNOWN_SHARE:
        return None
    return HistogramDifference(
        subject=today.subject, name=today.name, distance=share, category=UNKNOWN, share=share, usual_share=usual_share
    )
