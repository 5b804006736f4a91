"""Find input that training did not cover (ADR 84). It uses a reference's merged bins, and no extreme value.

A version without a reference is trusted to have learned from data with its task's means and deviations.
Of a column that a reference lacks, nothing is known: the task's scale may be that of a sample.
Only a source's first days judge it.
"""

import math
from collections.abc import Collection
from typing import Final

from edgetrain import limits
from edgetrain.contracts.drift import INPUT_SUBJECTS, RARE, UNKNOWN, Counts, Histogram, HistogramDifference
from edgetrain.federated.fleet.histograms import compute_edge, compute_span, locate_value

#: Bins up to the first are within about 3 standard deviations of the bins' centre, and those beyond the second over 11.
NEAR_BIN: Final = 7
FAR_BIN: Final = 12
#: The known range is widened on each side by this share of its width.
MARGIN: Final = 0.5
#: Unknown categories are usual in a column that had a larger share of unknown or rare ones.
MAX_USUAL_UNKNOWN_SHARE: Final = 0.05


def list_outside(
    day: Counts,
    reference: Counts | None = None,
    baseline: Counts | None = None,
    accepted: Collection[str] = (),
    *,
    only_far: bool = False,
) -> list[HistogramDifference]:
    """Return the columns and summaries with many values outside the reference, or where that lacks them,
    outside the `baseline`.

    For `accepted` names, and with `only_far`, only far values count.
    """
    trained = _index_histograms(reference)
    usual = _index_histograms(baseline)
    found = []
    for one in day.histograms:
        if one.subject not in INPUT_SUBJECTS:
            continue
        is_trained = (key := (one.subject, one.name)) in trained
        known = trained.get(key) or usual.get(key)
        difference = None
        if known is not None and not only_far and one.name not in accepted:
            # A summary is outside for hours without a fault, such as brightness at night.
            # A baseline knows only one season.
            is_strict = is_trained and one.subject == "column"
            min_share = limits.UNCOVERED_COLUMN_SHARE if is_strict else limits.UNCOVERED_SHARE
            covered = _list_covered_bins(one, known, NEAR_BIN)
            difference = _find_beyond(one, covered, min_share) or _find_unknown(one, known, min_share)
        if difference is None and known is not None and reference is not None:
            difference = _find_beyond(one, _list_covered_bins(one, known, FAR_BIN), limits.DRIFT_OUTSIDE_SHARE)
        if difference is not None and not is_trained:
            difference = difference.model_copy(update={"is_from_first_days": True})
        if difference is None and reference is None:
            difference = _find_beyond(one, range(-FAR_BIN, FAR_BIN + 1), limits.DRIFT_OUTSIDE_SHARE)
        if difference is not None:
            found.append(difference)
    return found


def _index_histograms(counts: Counts | None) -> dict[tuple[str, str], Histogram]:
    return {(one.subject, one.name): one for one in counts.histograms} if counts else {}


def _list_covered_bins(today: Histogram, known: Histogram, reach: int) -> range:
    """Return those of today's bins that are within `reach` of the centre,
    or overlap the known range with its margin.
    """
    if not known.bins:
        return range(-limits.MAX_BIN, limits.MAX_BIN + 1)
    low, high = compute_span(known)
    margin = MARGIN * (high - low)
    first = min(-reach, math.floor(locate_value(today, low - margin)))
    last = max(reach, math.floor(locate_value(today, high + margin)))
    return range(first, last + 1)


def _find_beyond(today: Histogram, covered: range, min_share: float) -> HistogramDifference | None:
    """Return the share of values within the covered bins, if at least `min_share` are beyond them."""
    beyond = sum(count for index, count in today.bins.items() if index not in covered) / today.total
    if today.scale is None or beyond < min_share:
        return None
    bounds = compute_edge(today, covered.start), compute_edge(today, covered.stop)
    return HistogramDifference(
        subject=today.subject, name=today.name, distance=beyond, bounds=bounds, share=1 - beyond, usual_share=1
    )


def _find_unknown(today: Histogram, known: Histogram, min_share: float) -> HistogramDifference | None:
    """Return the share of categories that the task does not know, if it reaches `min_share` and used to be small."""
    share = today.categories.get(UNKNOWN, 0) / today.total
    usual_share = sum(known.categories.get(name, 0) for name in (UNKNOWN, RARE)) / known.total
    if share < min_share or usual_share > MAX_USUAL_UNKNOWN_SHARE:
        return None
    return HistogramDifference(
        subject=today.subject, name=today.name, distance=share, category=UNKNOWN, share=share, usual_share=usual_share
    )
