"""Judge whether a source's input or answers have changed, and whether the fleet's have (ADR 84).

Devices differ from each other, and so from the reference. A change is therefore measured from a source's own first days, its baseline.
"""

from collections.abc import Iterable, Mapping, Sequence
from functools import reduce
from typing import Final, Literal, NamedTuple

from edgetrain import limits
from edgetrain.contracts.drift import Counts, Drift, DriftState, Histogram, HistogramDifference, Watch
from edgetrain.federated.fleet.histograms import add_counts, compute_edge, list_differences, list_grids

#: Bins beyond this one are more than 11 standard deviations from the training data's mean.
FAR_BIN: Final = 12
#: Such values are new if their share exceeds a multiple of the baseline's by this much, and if they are enough.
NEW_FAR_SHARE: Final = 0.04
NEW_FAR_FACTOR: Final = 4
MIN_NEW_FAR_VALUES: Final = 20
CHANGED: Final = ("changed", "outside")


class FleetDrift(NamedTuple):
    """The judgement of all sources together, and the ones that have changed."""

    drift: Drift
    scope: Literal["none", "devices", "fleet"]
    changed: tuple[str, ...]
    is_alarming: bool


def find_outside(counts: Counts, baseline: Counts | None = None) -> HistogramDifference | None:
    """Return the first column or summary with values far from the training data, with its share within the `bounds`.

    They have to be most of its values, or many more than in the `baseline`: a new unit moves few values of a column that is mostly zero.
    """
    usual = {(one.subject, one.name): _count_far(one) / one.total for one in (baseline.histograms if baseline else ())}
    for one in counts.histograms:
        far, least = _count_far(one) / one.total, limits.DRIFT_OUTSIDE_SHARE
        if (one.subject, one.name) in usual and _count_far(one) >= MIN_NEW_FAR_VALUES:
            least = min(least, NEW_FAR_SHARE + NEW_FAR_FACTOR * usual[one.subject, one.name])
        if one.subject in ("column", "input") and one.scale is not None and far >= least:
            bounds = compute_edge(one, -FAR_BIN), compute_edge(one, FAR_BIN + 1)
            return HistogramDifference(
                subject=one.subject, name=one.name, distance=far, bounds=bounds, share=1 - far, usual_share=1
            )
    return None


def advance_watch(watch: Watch, counts: Counts | None, reference: Counts | None, *, ends_day: bool) -> Watch:
    """Add counts to a source's day, and judge the day if it ends. A day with too few answers continues."""
    today = watch.today if counts is None else add_counts(watch.today, counts)
    if today is None or not ends_day or today.answers < limits.MIN_COUNTED_ANSWERS:
        return watch.model_copy(update={"today": today})
    baseline, days = watch.baseline, watch.baseline_days
    if watch.last_day and watch.drift and watch.drift.state not in CHANGED and days < limits.BASELINE_DAYS:
        baseline, days = add_counts(baseline, watch.last_day), days + 1
    ended = Watch(version=watch.version, last_day=today, baseline=baseline, baseline_days=days)
    return ended.model_copy(update={"drift": _judge_days([ended], reference, find_outside(today, baseline))})


def judge_fleet(watches: Mapping[str, Watch], reference: Counts | None) -> FleetDrift:
    """Judge the last days of one version's sources. The fleet has changed if most have, or if the others have together."""
    judged = {source: watch.drift for source, watch in watches.items() if watch.drift is not None}
    changed = {source: drift for source, drift in judged.items() if drift.state in CHANGED}
    is_most = 2 * len(changed) > len(judged)
    outside = next((drift.outside for drift in changed.values() if is_most and drift.outside), None)
    whole = _judge_days([watches[source] for source in judged], reference, outside)
    others = [watches[source] for source in judged if source not in changed]
    if is_most or (whole.state == "changed" and _judge_days(others, None).state == "changed"):
        return FleetDrift(whole, "fleet", tuple(changed), is_alarming=True)
    if not changed:
        return FleetDrift(whole, "none", (), is_alarming=False)
    severe = sum(_reaches(one.outside or one.from_baseline, limits.DRIFT_SEVERE) for one in changed.values())
    is_alarming = whole.state == "changed" or severe >= limits.DRIFT_SEVERE_SHARE * len(judged)
    return FleetDrift(whole, "devices", tuple(changed), is_alarming)


def measure_change(drift: Drift) -> float:
    """Return a day's distance from its baseline, or the share of its values far outside the training data; 0 on a first day."""
    cause = drift.outside or drift.from_baseline
    return 0 if cause is None else cause.distance


def _count_far(histogram: Histogram) -> int:
    return sum(count for index, count in histogram.bins.items() if abs(index) > FAR_BIN)


def _judge_days(
    watches: Sequence[Watch], reference: Counts | None, outside: HistogramDifference | None = None
) -> Drift:
    days = [watch.last_day for watch in watches if watch.last_day]
    pairs = [(watch.last_day, watch.baseline) for watch in watches if watch.last_day and watch.baseline]
    threshold = limits.DRIFT_OF_FLEET if len(pairs) >= limits.MIN_FLEET_SOURCES else limits.DRIFT_OF_SOURCE
    from_baseline = _find_cause(pairs, threshold)
    from_reference = None
    if reference is not None and days:
        from_reference = _find_cause([(_pool_days(days, reference), reference)], limits.DRIFT_OF_SOURCE)
    state: DriftState = "steady" if pairs else "learning"
    if outside is not None:
        state = "outside"
    elif _reaches(from_baseline, threshold):
        state = "changed"
    elif _reaches(from_reference, limits.DRIFT_OF_SOURCE):
        state = "differs"
    answers = sum(day.answers for day in days)
    return Drift(
        state=state, answers=answers, from_reference=from_reference, from_baseline=from_baseline, outside=outside
    )


def _pool_days(days: Sequence[Counts], reference: Counts) -> Counts:
    """Return the sum of several sources' days, in those histograms that have the reference's bins."""
    if len(days) == 1:
        return days[0]
    grids = list_grids(reference)

    def select_comparable(day: Counts) -> Counts:
        same = {name for name, grid in list_grids(day).items() if grids.get(name) == grid}
        kept = tuple(one for one in day.histograms if (one.subject, one.name) in same)
        return Counts(answers=day.answers, histograms=kept)

    return reduce(add_counts, map(select_comparable, days))


def _find_cause(pairs: Iterable[tuple[Counts, Counts]], threshold: float) -> HistogramDifference | None:
    """Return the largest difference. A column that reaches the threshold comes first, because it explains the answers."""
    found = list_differences(pairs)
    columns = [one for one in found if one.subject in ("column", "gaps") and one.distance >= threshold]
    return next(iter(columns or found), None)


def _reaches(difference: HistogramDifference | None, threshold: float) -> bool:
    return difference is not None and difference.distance >= threshold
