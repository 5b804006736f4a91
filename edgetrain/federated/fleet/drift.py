"""Judge whether the input of a device, an endpoint or a whole fleet has drifted (ADR 84).

Each *source*, a device or the endpoint, counts histograms of its input and answers. Its `Watch` collects them, and
`advance_watch` judges each finished day. There are two kinds of result:

- A *fault* raises an alarm: input far outside the training data (`coverage.py`), or a stuck sensor or a changed unit
  (`steps.py`).
- A *change* is only shown, because nearly every real day differs somehow. Devices differ from each other, and so from
  the version's *reference*. A change is therefore measured from a source's own first days, its *baseline*.

Devices (`clients/device/watching.py`) and the function WatchFleet (through `watches.py`) call `advance_watch`, and
WatchFleet calls `judge_fleet`. Nothing here reads or stores anything, and the callers decide when a day ends.

`Counts` are the histograms of a number of answers. The *reference* has those of the version's test or training
examples. A histogram's `subject` says what it counts: the answer, its confidence, a table's `column`, a column's `gaps`
(empty cells), or a *summary* of other `input`, such as an image's brightness. The *distance* between two histograms is
about the share of values that have moved. `contracts/drift.py` has all records.
"""

from collections.abc import Iterable, Mapping, Sequence
from functools import reduce
from typing import Final, Literal, NamedTuple

from edgetrain import limits
from edgetrain.contracts.drift import (
    INPUT_SUBJECTS,
    LOUDNESS,
    NONE,
    Counts,
    Drift,
    DriftState,
    Fault,
    HistogramDifference,
    StepHistory,
    Watch,
)
from edgetrain.federated.fleet.coverage import list_outside
from edgetrain.federated.fleet.histograms import add_counts, list_differences, list_grids, select_subjects
from edgetrain.federated.fleet.steps import extend_history, find_step_fault

#: A column or summary is *resting* if one bin has this share of its reference, as for rainfall. It may stand still for
#: any time, and then be high for days. So it is never reported as stuck, and as outside only if it is far outside.
RESTING_SHARE: Final = 0.8


class FleetDrift(NamedTuple):
    """The judgement of all sources of one version together.

    Attributes:
        drift: the judgement of their last days together.
        scope: what has changed: nothing, only single sources (`devices`), or the whole `fleet`.
        changed: the sources that have changed or have a fault.
        is_alarming: whether any source has a fault.
    """

    drift: Drift
    scope: Literal["none", "devices", "fleet"]
    changed: tuple[str, ...]
    is_alarming: bool


def advance_watch(watch: Watch, counts: Counts | None, reference: Counts | None, *, ends_day: bool) -> Watch:
    """Return a source's watch with the `counts` added to its current day. With `ends_day`, that day is judged.

    A day with too few answers continues in spite of `ends_day`. The judgement is the result's `drift`.
    """
    today = watch.today
    if counts is not None:
        today = add_counts(today, select_subjects(counts, "answer", "confidence", "gaps", *INPUT_SUBJECTS))
    if today is None or not ends_day or today.answers < limits.MIN_COUNTED_ANSWERS:
        return watch.model_copy(update={"today": today})
    fields: dict[str, object] = {"today": None, "last_day": today}
    # The previous day joins the baseline, unless it was unusual itself or the baseline is complete.
    if watch.last_day and watch.drift and not has_changed(watch.drift) and watch.baseline_days < limits.BASELINE_DAYS:
        fields |= {"baseline": add_counts(watch.baseline, watch.last_day), "baseline_days": watch.baseline_days + 1}
    ended = watch.model_copy(update=fields)
    # The day has ended. The rest extends each number's history of steps, and looks for faults and for changes. A *step*
    # is a number's difference from one example to the next, whose size shows a stuck sensor or a changed unit.
    judged = _drop_silence(today)
    histories = {
        histogram.name: extend_history(
            watch.histories.get(histogram.name, StepHistory()), histogram.steps, histogram.total
        )
        for histogram in judged.histograms
        if histogram.steps is not None
    }
    known = reference.histograms if reference else ()
    resting = {
        histogram.name
        for histogram in known
        if max(histogram.bins.values(), default=0) >= RESTING_SHARE * histogram.total
    }
    # For resting columns, and for those whose new range an operator has accepted, only values far outside the training
    # data are a fault.
    outside = list_outside(judged, reference, ended.baseline, {*watch.accepted, *resting})
    drift = _judge_days([ended], reference)
    if faults := _list_faults(outside, histories, resting):
        # A fault takes the place of any state that the comparison of the days has found.
        drift = drift.model_copy(
            update={"state": faults[0].kind, "faults": faults, "outside": next(iter(outside), None)}
        )
    return ended.model_copy(update={"drift": drift, "histories": histories})


def find_outside(
    counts: Counts, reference: Counts | None = None, baseline: Counts | None = None
) -> HistogramDifference | None:
    """Return the first column or summary that has many values far outside its known range, or None.

    Devices and the endpoint ask this during a day. They then end that day early, so that the fault is reported at once.
    """
    return next(iter(list_outside(_drop_silence(counts), reference, baseline, only_far=True)), None)


def has_changed(drift: Drift) -> bool:
    """Return whether a day was unlike the source's first days, with a fault or without."""
    return drift.state == "changed" or drift.is_faulty


def judge_fleet(watches: Mapping[str, Watch], reference: Counts | None) -> FleetDrift:
    """Judge the last days of one version's sources together. `watches` has each source's watch by its name.

    The fleet has changed if more than half of the sources have. It has also changed if all sources together show a
    change, and the unchanged ones together do, too, as with a small shift everywhere.

    A fault of any source is alarming. The fleet's own state is a fault only if more than half of the sources have one.
    """
    judged = {source: watch.drift for source, watch in watches.items() if watch.drift is not None}
    changed = tuple(source for source, drift in judged.items() if has_changed(drift))
    faulty = [drift for drift in judged.values() if drift.is_faulty]
    fleet_drift = _judge_days([watches[source] for source in judged], reference)
    if 2 * len(faulty) > len(judged):
        first = faulty[0]
        fleet_drift = fleet_drift.model_copy(
            update={"state": first.state, "faults": first.faults, "outside": first.outside}
        )
    # One source can move the mean of a small fleet, so the mean counts only if it also changes without the sources that
    # have changed.
    others = [watches[source] for source, drift in judged.items() if not has_changed(drift)]
    if 2 * len(changed) > len(judged) or (
        fleet_drift.state == "changed" and _judge_days(others, None).state == "changed"
    ):
        return FleetDrift(fleet_drift, "fleet", changed, is_alarming=bool(faulty))
    return FleetDrift(fleet_drift, "devices" if changed else "none", changed, is_alarming=bool(faulty))


def measure_change(drift: Drift) -> float:
    """Return the share of a day's values outside the training data, or else its distance from the baseline, or 0."""
    cause = drift.outside or drift.from_baseline
    return 0 if cause is None else cause.distance


def _drop_silence(day: Counts) -> Counts:
    """Return a day without its histogram of loudness if at least half of it was silent, and otherwise unchanged.

    Training data have little silence, so a silent day would seem to be outside them, although nothing is wrong.
    """
    # `NONE` is the answer for input in which the model has found nothing, here no sound.
    silent = sum(one.categories.get(NONE, 0) for one in day.histograms if one.subject == "answer")
    if 2 * silent < day.answers:
        return day
    return Counts(answers=day.answers, histograms=tuple(one for one in day.histograms if one.name != LOUDNESS))


def _list_faults(
    outside: Sequence[HistogramDifference], histories: Mapping[str, StepHistory], resting: set[str]
) -> tuple[Fault, ...]:
    """Return one fault for each faulty column or summary. Those outside the training data come first."""
    faults = {one.name: Fault(kind="outside", name=one.name) for one in outside}
    for name, history in histories.items():
        fault = find_step_fault(name, history)
        if fault is not None and not (fault.kind == "stuck" and name in resting):
            faults.setdefault(name, fault)
    return tuple(faults.values())


def _judge_days(watches: Sequence[Watch], reference: Counts | None) -> Drift:
    """Compare the sources' last days together with their baselines, and with the reference. It finds no faults.

    The state is `changed` if the days are far from the baselines, or else `differs` if they are far from the reference.
    Otherwise it is `steady`, or `learning` while no source has a baseline.
    """
    days = [watch.last_day for watch in watches if watch.last_day]
    pairs = [(watch.last_day, watch.baseline) for watch in watches if watch.last_day and watch.baseline]
    # The mean of enough sources varies less than one source, so it has a lower threshold.
    threshold = limits.DRIFT_OF_FLEET if len(pairs) >= limits.MIN_FLEET_SOURCES else limits.DRIFT_OF_SOURCE
    from_baseline = _find_cause(pairs, threshold)
    from_reference = None
    if reference is not None and days:
        from_reference = _find_cause([(_pool_days(days, reference), reference)], limits.DRIFT_OF_SOURCE)
    state: DriftState = "steady" if pairs else "learning"
    if _reaches(from_baseline, threshold):
        state = "changed"
    elif _reaches(from_reference, limits.DRIFT_OF_SOURCE):
        state = "differs"
    answers = sum(day.answers for day in days)
    return Drift(state=state, answers=answers, from_reference=from_reference, from_baseline=from_baseline)


def _pool_days(days: Sequence[Counts], reference: Counts) -> Counts:
    """Return the sum of several sources' days, in those histograms that have the reference's bins."""
    if len(days) == 1:
        return days[0]
    # A grid is a histogram's centre and scale, which define its bins. Only histograms with equal grids can be added.
    grids = list_grids(reference)

    def select_comparable(day: Counts) -> Counts:
        same = {name for name, grid in list_grids(day).items() if grids.get(name) == grid}
        kept = tuple(one for one in day.histograms if (one.subject, one.name) in same)
        return Counts(answers=day.answers, histograms=kept)

    return reduce(add_counts, map(select_comparable, days))


def _find_cause(pairs: Iterable[tuple[Counts, Counts]], threshold: float) -> HistogramDifference | None:
    """Return the histogram that differs most within the `pairs` of (current counts, usual counts), or None.

    A column that reaches the threshold is preferred, even if the answers differ more, because it explains them.
    """
    differences = list_differences(pairs)
    columns = [
        difference
        for difference in differences
        if difference.subject in ("column", "gaps") and difference.distance >= threshold
    ]
    return next(iter(columns or differences), None)


def _reaches(difference: HistogramDifference | None, threshold: float) -> bool:
    return difference is not None and difference.distance >= threshold
