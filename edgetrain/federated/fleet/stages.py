"""Judge the stage of a roll-out by its devices' reports and counts, and advance or halt it (ADR 87)."""

from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from functools import reduce
from typing import Final, Literal, NamedTuple

from edgetrain import limits
from edgetrain.common.text.figures import counted, plain
from edgetrain.contracts import ReportRow, Rollout
from edgetrain.contracts.devices import Stages
from edgetrain.contracts.drift import RARE, Counts, HistogramDifference, WatchRow
from edgetrain.federated.fleet.health import describe_cause, is_serious
from edgetrain.federated.fleet.histograms import add_counts, list_differences, list_grids, shorten_name
from edgetrain.federated.fleet.rollouts import compute_first_percent, is_chosen, set_percent

#: Causes of refused input that no version can change.
OWN_FAULTS: Final = ("unreadable", "camera", "gaps")


@dataclass(frozen=True)
class Evidence:
    """What is known of a task's devices. `new` and `old` have their counts with the roll-out's two versions, by id."""

    enrolled: frozenset[str]
    reports: Sequence[ReportRow]
    new: Mapping[str, WatchRow]
    old: Mapping[str, WatchRow]
    #: That of the previous version. Only a first roll-out uses the version's own, because a constant model matches that.
    reference: Counts | None


class Verdict(NamedTuple):
    """The judgement of a stage, with the reason unless it passes."""

    outcome: Literal["pass", "wait", "halt"]
    reason: str = ""


def is_check_due(stages: Stages, now: datetime) -> bool:
    """Return whether a running stage has to be judged now."""
    if stages.checked_at is None:
        return _count_seconds(stages.began_at, now) >= stages.plan.wait_seconds
    return _count_seconds(stages.checked_at, now) >= stages.plan.wait_seconds / limits.STAGE_CHECKS


def advance_rollout(rollout: Rollout, stages: Stages, evidence: Evidence, now: datetime) -> Rollout:
    """Return a roll-out after the judgement of its stage: at the next one, complete, widened, waiting or halted."""
    (outcome, reason), at = judge_stage(rollout, stages, evidence), now.isoformat(timespec="seconds")

    def change(base: Rollout, **fields: object) -> Rollout:
        changed = stages.model_copy(update={"checked_at": at, "waits_for": None, **fields})
        return base.model_copy(update={"stages": changed})

    def begin(index: int, percent: int) -> Rollout:
        return change(set_percent(rollout, percent, evidence.enrolled, now), index=index, began_at=at, checked_at=None)

    if outcome == "pass":
        if (following := stages.index + 1) == len(stages.plan.percents):
            return change(rollout, is_complete=True)
        return begin(following, max(rollout.percent, stages.plan.percents[following]))
    if outcome == "wait":
        if (wider := _find_wider_percent(rollout, stages, evidence)) is not None:
            return begin(stages.index, wider)
        if not _is_overdue(stages):
            return change(rollout, waits_for=reason)
        reason = f"there is too little evidence, because {reason}"
    return change(rollout).model_copy(update={"state": "HALTED", "halt_reason": reason, "changed_at": at})


def judge_stage(rollout: Rollout, stages: Stages, evidence: Evidence) -> Verdict:
    """Judge whether the selected devices run the version, answer, and look like the others."""
    order, began = rollout.first_order, datetime.fromisoformat(stages.began_at)
    active = _list_active(stages, evidence)
    chosen = {row.device for row in active if is_chosen(order, rollout.percent, row.device)}
    if not chosen:
        return Verdict("wait", "no selected device that can run it has reported on the task")
    recent = (row for row in active if datetime.fromisoformat(row.reported_at) >= began)
    running = [row for row in recent if row.device in chosen and row.report.version == order.version]
    others = [row for row in active if row.device not in chosen]
    refusals, usual = _list_refusals(running), len(_list_refusals(others)) / max(len(others), 1)
    if len(refusals) / len(chosen) > usual + limits.STAGE_REFUSING_SHARE:
        cause = Counter(refusals).most_common(1)[0][0]
        return Verdict("halt", f"{len(refusals):,} of its {counted(len(chosen), 'device')} refused input: {cause}")
    verdict = Verdict("pass")
    if stages.plan.needs_counts:
        verdict = _judge_counts(order.previous, stages, evidence, chosen)
    elif (answers := sum(row.report.answered or 0 for row in running)) < limits.MIN_STAGE_ANSWERS:
        verdict = Verdict(
            "wait", f"its devices have reported {answers} of the {limits.MIN_STAGE_ANSWERS} answers needed"
        )
    if verdict.outcome != "halt" and len(running) / len(chosen) < limits.STAGE_RUNNING_SHARE:
        return Verdict(
            "wait", f"{len(running):,} of its {counted(len(chosen), 'device')} reported running it in this stage"
        )
    return verdict


def _judge_counts(previous: int | None, stages: Stages, evidence: Evidence, chosen: set[str]) -> Verdict:
    """Pass answers that look like any of the usual ones: a version that mends a drift differs from the recent ones."""
    if chosen.isdisjoint({*evidence.new, *evidence.old}):
        return Verdict("wait", "none of its devices has shared counts (`device run --share-counts`)")
    new, changed = (
        _collect_counts(evidence.new, chosen, stages),
        frozenset(map(shorten_name, stages.changed_classes or ())),
    )
    answers = sum(_count_comparable(counts, changed) for counts in new.values())
    if answers < limits.MIN_STAGE_ANSWERS:
        needed = f"{answers} of the {limits.MIN_STAGE_ANSWERS} answers needed"
        return Verdict("wait", f"its devices have counted {needed}{' in classes of both versions' if changed else ''}")
    found: dict[str, HistogramDifference] = {}
    for name, pairs in _pair_counts(previous, new, stages, evidence, chosen).items():
        # With few counts, their allowance would let any version pass.
        if (
            min(sum(_count_comparable(pair[side], changed) for pair in pairs) for side in (0, 1))
            < limits.MIN_STAGE_ANSWERS
        ):
            continue
        kept = ((_keep_answers(now), _keep_answers(usual)) for now, usual in pairs)
        # Small parts with many classes hide them all. But a hidden class is rare, so they are still unlike a constant answer.
        if differences := list_differences(kept, 1 / limits.MIN_PART_GROUPS, changed):
            found[name] = differences[0]
    if not found:
        return Verdict(
            "wait", f"neither devices nor a test set have {limits.MIN_STAGE_ANSWERS} answers to compare with"
        )
    nearest = min(found, key=lambda name: found[name].distance)
    if found[nearest].distance < limits.STAGE_DISTANCE:
        return Verdict("pass")
    return Verdict("halt", f"{_describe_difference(found[nearest])} {nearest}")


def _pair_counts(
    previous: int | None, new: Mapping[str, Counts], stages: Stages, evidence: Evidence, chosen: set[str]
) -> dict[str, list[tuple[Counts, Counts]]]:
    """Return the new version's counts beside each kind of usual ones, by the words for that kind."""
    whole = reduce(add_counts, new.values())
    own = [(counts, evidence.old[device].watch) for device, counts in new.items() if device in evidence.old]
    pairs = {
        f"on the same devices' last day with version {previous}": [
            (counts, day) for counts, watch in own if (day := watch.last_day or watch.today)
        ],
        f"in the same devices' first days with version {previous}": [
            (counts, watch.baseline) for counts, watch in own if watch.baseline
        ],
    }
    if others := _collect_counts(evidence.old, set(evidence.enrolled) - chosen, stages):
        pairs["on the other devices"] = [(whole, reduce(add_counts, others.values()))]
    if evidence.reference is not None:
        pairs[f"in the test of version {previous}" if previous else "in its test"] = [(whole, evidence.reference)]
    return pairs


def _collect_counts(rows: Mapping[str, WatchRow], devices: set[str], stages: Stages) -> dict[str, Counts]:
    """Return what these devices have counted in the current stage, without any whose bins differ from those of most."""
    current = (row for row in rows.values() if row.source in devices and row.stage_began_at == stages.began_at)
    by_grids = defaultdict[object, dict[str, Counts]](dict)
    for row in current:
        if row.stage:
            by_grids[frozenset(list_grids(row.stage).items())][row.source] = row.stage
    return max(by_grids.values(), key=len) if by_grids else {}


def _count_comparable(counts: Counts, changed: frozenset[str]) -> int:
    """Return the number of answers whose class both versions surely have. Hidden answers may be of the `changed` classes."""
    classes = [one.categories for one in counts.histograms if (one.subject, one.name) == ("answer", "")]
    shown = sum(count for one in classes for name, count in one.items() if name in changed)
    hidden = sum(one.get(RARE, 0) for one in classes)
    return counts.answers - shown - min(hidden, len(changed) * counts.answers // limits.MIN_PART_GROUPS)


def _keep_answers(counts: Counts) -> Counts:
    """Return only the histograms of answers."""
    return counts.model_copy(update={"histograms": tuple(one for one in counts.histograms if one.subject == "answer")})


def _describe_difference(found: HistogramDifference) -> str:
    value = f"between {plain(found.bounds[0])} and {plain(found.bounds[1])}" if found.bounds else repr(found.category)
    label = f" for {found.name}" if found.name else ""
    return f"{100 * found.share:.0f} % of its answers{label} are {value}, against {100 * found.usual_share:.0f} %"


def _list_active(stages: Stages, evidence: Evidence) -> list[ReportRow]:
    """Return the reports of the devices that can take part. One that falls silent during the stage still counts."""
    began = datetime.fromisoformat(stages.began_at)
    return [
        row
        for row in evidence.reports
        if row.device in evidence.enrolled
        and row.upgrade_for is None
        and "own_model" not in row.report.problems
        and _count_seconds(row.reported_at, began) <= limits.DEVICE_SILENT_SECONDS
    ]


def _list_refusals(rows: Sequence[ReportRow]) -> list[str]:
    """Return the cause for each device whose running version refuses much of its input."""
    found = (one for row in rows if (one := row.report.refused) and one.version == row.report.version)
    return [describe_cause(one.cause, one.columns) for one in found if is_serious(one) and one.cause not in OWN_FAULTS]


def _find_wider_percent(rollout: Rollout, stages: Stages, evidence: Evidence) -> int | None:
    """Return the percentage that selects a first device that can give evidence, if that exposes only a few more devices."""
    order, sharing = rollout.first_order, {*evidence.new, *evidence.old}
    places = {row.device: compute_first_percent(order, row.device) for row in _list_active(stages, evidence)}
    first = min((at for device, at in places.items() if device in sharing or not stages.plan.needs_counts), default=0)
    added = sum(rollout.percent < at <= first for at in places.values())
    return first if 0 < added <= limits.MAX_ADDED_STAGE_DEVICES and first <= stages.plan.percents[-1] else None


def _is_overdue(stages: Stages) -> bool:
    """Return whether a stage's time was up at the check before this one, so that the first check after an outage does not end it."""
    allowed = max(limits.STAGE_WAITS * stages.plan.wait_seconds, 1.25 * limits.MAX_SLEEP_SECONDS)
    return _count_seconds(stages.began_at, datetime.fromisoformat(stages.checked_at or stages.began_at)) >= allowed


def _count_seconds(since: str, until: datetime) -> float:
    return (until - datetime.fromisoformat(since)).total_seconds()
