"""Judge whether the answers in a roll-out's stage are like those of the previous version (ADR 18).

Devices have no labels, so a bad version shows only in the distribution of its answers. But that also changes with the
input. So the new answers are compared with several kinds of usual ones: the previous version's on the same input, in
its first days and in its test, on the last day, and on the other devices.

A stage passes if its answers are like any of these. It halts only if they differ although the input is alike. Otherwise
it waits. `stages.py` calls `judge_answers`.

`Counts` are histograms, each with a *subject* such as `answer`. A device sends them in *parts*, and *hides* the classes
that are too rare in a part by counting them together as `RARE`. In a device's `WatchRow` for a version, `stage` has its
counts in the current stage, and `watch` has those of `today`, of the `last_day`, and of its first days (`baseline`).
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import reduce
from typing import Final, Literal, NamedTuple

from edgetrain import limits
from edgetrain.common.text.figures import plain
from edgetrain.contracts import ReportRow
from edgetrain.contracts.devices import Stages
from edgetrain.contracts.drift import INPUT_SUBJECTS, RARE, Counts, HistogramDifference, WatchRow
from edgetrain.contracts.waiting import WaitingCode
from edgetrain.federated.fleet.histograms import (
    add_counts,
    list_differences,
    list_grids,
    rename_subject,
    select_subjects,
    shorten_name,
)
from edgetrain.federated.fleet.selection import Candidates

#: The share of the input that both versions must have answered, for a difference to halt a stage.
MIN_PAIRED_SHARE: Final = 0.9


@dataclass(frozen=True)
class Evidence:
    """What is known of a task's devices.

    `new` and `old` have the counts of a sample of them with the roll-out's two versions, by device id.
    """

    #: The devices that the roll-out can select.
    candidates: Candidates
    reports: Sequence[ReportRow]
    new: Mapping[str, WatchRow]
    old: Mapping[str, WatchRow]
    #: The counts on the previous version's test set. Only a first roll-out uses the new version's own, because even a
    #: model that always gives the same answer would match those.
    reference: Counts | None


class Verdict(NamedTuple):
    """The judgement of a stage, with the reason unless it passes."""

    outcome: Literal["pass", "wait", "halt"]
    reason: str = ""
    #: What it waits for, if it does.
    code: WaitingCode = "counts"


class AnswerPairs(NamedTuple):
    """One comparison: the new version's counts, each paired with usual ones of one kind.

    `words` names that kind at the end of a sentence. `has_like_input` says that both sides answered similar input, so
    that a difference is the version's doing.
    """

    words: str
    pairs: list[tuple[Counts, Counts]]
    has_like_input: bool


def judge_answers(previous: int | None, stages: Stages, evidence: Evidence, chosen: set[str]) -> Verdict:
    """Pass answers that look like any of the usual ones, halt those that differ on like input, and otherwise wait.

    Args:
        previous: the version that the devices ran before, if any.
        stages: the roll-out's current stage.
        evidence: the devices' counts.
        chosen: the ids of the devices that the stage has selected.
    """
    if chosen.isdisjoint({*evidence.new, *evidence.old}):
        return Verdict("wait", "none of its devices has shared counts (`device run --share-counts`)", "sharing")
    new = _collect_counts(evidence.new, chosen, stages)
    # `changed` has the classes that only one of the two versions has, which are not compared. They are named as in the
    # histograms.
    changed = frozenset(map(shorten_name, stages.changed_classes or ()))
    answers = sum(_count_comparable(counts, changed) for counts in new.values())
    if answers < limits.MIN_STAGE_ANSWERS:
        needed = f"{answers} of the {limits.MIN_STAGE_ANSWERS} answers needed"
        return Verdict("wait", f"its devices have counted {needed}{' in classes of both versions' if changed else ''}")
    same_input = _compare_on_same_input(previous, new, evidence)
    comparisons = [same_input, *_compare_with_sound_times(previous, new, evidence)]
    # Recent counts are used only if the same input gives no conclusive comparison. Otherwise a version that always
    # answers as on a Sunday could pass on Monday by its likeness to the last day.
    if not same_input.has_like_input or _find_difference(same_input, changed) is None:
        comparisons += _compare_with_recent(previous, new, stages, evidence, chosen)
    differences = [
        (difference, comparison) for comparison in comparisons if (difference := _find_difference(comparison, changed))
    ]
    # A comparison with too few answers has no entry in `differences`. A small distance in any entry passes.
    if any(difference.distance < limits.STAGE_DISTANCE for difference, _ in differences):
        return Verdict("pass")
    for difference, comparison in differences:
        if comparison.has_like_input:
            return Verdict("halt", f"{_describe_difference(difference)} {comparison.words}")
    if previous is None:  # a halt would leave the devices without any model
        return Verdict("pass")
    if not differences:
        return Verdict(
            "wait", f"neither devices nor a test set have {limits.MIN_STAGE_ANSWERS} answers to compare with"
        )
    difference, comparison = differences[0]
    return Verdict(
        "wait", f"{_describe_difference(difference)} {comparison.words}, but the input differs, too", "difference"
    )


def _compare_on_same_input(previous: int | None, new: Mapping[str, Counts], evidence: Evidence) -> AnswerPairs:
    """Pair the answers with those of the previous version for the same input, on the devices that have run both.

    A difference proves nothing if that version has answered only a sample, or if it had found a fault in that input.
    """
    pairs = []
    faulty = 0
    for device, counts in new.items():
        # During a stage, a device may also run the previous version, whose answers it counts under the subject
        # `previous`.
        if answers := rename_subject(counts, "previous", "answer"):
            pairs.append((counts, Counts(answers=answers[0].total, histograms=answers)))
            drift = evidence.old[device].watch.drift if device in evidence.old else None
            faulty += drift is not None and drift.is_faulty
    is_whole = sum(old.answers for _, old in pairs) >= MIN_PAIRED_SHARE * sum(now.answers for now, _ in pairs)
    return AnswerPairs(f"with version {previous} on the same input", pairs, is_whole and 2 * faulty < len(pairs))


def _compare_with_sound_times(previous: int | None, new: Mapping[str, Counts], evidence: Evidence) -> list[AnswerPairs]:
    """Pair the answers with the previous version's first days and its test.

    A version that corrects a drift answers as in these times, and not as on recent days.
    """
    baselines = {device: row.watch.baseline for device, row in evidence.old.items()}
    comparisons = [
        _pair_by_device(f"in the same devices' first days with version {previous}", new, baselines, evidence)
    ]
    if evidence.reference is not None:
        words = f"in the test of version {previous}" if previous else "in its test"
        by_device = _pair_by_device(words, new, dict.fromkeys(new, evidence.reference), evidence)
        # The input is compared device by device, but the answers are pooled, because all have the same reference.
        comparisons.append(by_device._replace(pairs=[(_add_answers(new), evidence.reference)]))
    return comparisons


def _compare_with_recent(
    previous: int | None, new: Mapping[str, Counts], stages: Stages, evidence: Evidence, chosen: set[str]
) -> list[AnswerPairs]:
    """Pair the answers with the same devices' last day, and with those of the other devices in the same stage."""
    last_days = {device: row.watch.last_day or row.watch.today for device, row in evidence.old.items()}
    comparisons = [_pair_by_device(f"on the same devices' last day with version {previous}", new, last_days, evidence)]
    if others := _collect_counts(evidence.old, set(evidence.old) - chosen, stages):
        pair = _add_answers(new), _add_answers(others)
        comparisons.append(AnswerPairs("on the other devices", [pair], has_like_input=True))
    return comparisons


def _pair_by_device(
    words: str, new: Mapping[str, Counts], usual: Mapping[str, Counts | None], evidence: Evidence
) -> AnswerPairs:
    """Pair each device's answers with its `usual` counts, and find whether its latest input is like theirs."""
    pairs = []
    inputs = []
    for device, counts in new.items():
        if (usual_counts := usual.get(device)) is not None:
            pairs.append((counts, usual_counts))
            watch = evidence.new[device].watch
            inputs += [
                (select_subjects(day, *INPUT_SUBJECTS), usual_counts) for day in (watch.today, watch.last_day) if day
            ]
    return AnswerPairs(
        words, pairs, all(difference.distance < limits.STAGE_DISTANCE for difference in list_differences(inputs))
    )


def _find_difference(comparison: AnswerPairs, changed: frozenset[str]) -> HistogramDifference | None:
    """Return the largest difference of the answers, or None if a side has too few.

    With few answers, the allowance for chance is so large that any version would pass.
    """
    for side in (0, 1):
        if sum(_count_comparable(pair[side], changed) for pair in comparison.pairs) < limits.MIN_STAGE_ANSWERS:
            return None
    answers = ((select_subjects(now, "answer"), usual) for now, usual in comparison.pairs)
    # In a small part with many classes, all may be hidden. A hidden class has at most the share given here, so such
    # counts still differ from those of a version that always gives the same answer.
    return next(iter(list_differences(answers, 1 / limits.MIN_PART_GROUPS, changed)), None)


def _collect_counts(rows: Mapping[str, WatchRow], devices: set[str], stages: Stages) -> dict[str, Counts]:
    """Return what these devices have counted in the current stage, without any whose bins differ from those of most."""
    current = (row for row in rows.values() if row.source in devices and row.stage_began_at == stages.began_at)
    by_grids = defaultdict[object, dict[str, Counts]](dict)
    for row in current:
        if row.stage:
            by_grids[frozenset(list_grids(select_subjects(row.stage, "answer")).items())][row.source] = row.stage
    return max(by_grids.values(), key=len) if by_grids else {}


def _add_answers(by_device: Mapping[str, Counts]) -> Counts:
    return reduce(add_counts, (select_subjects(counts, "answer") for counts in by_device.values()))


def _count_comparable(counts: Counts, changed: frozenset[str]) -> int:
    """Return the number of answers whose class both versions surely have.

    Hidden answers may be of the `changed` classes.
    """
    # The histogram of answers without a name has the predicted classes.
    classes = [one.categories for one in counts.histograms if (one.subject, one.name) == ("answer", "")]
    shown = sum(count for one in classes for name, count in one.items() if name in changed)
    hidden = sum(one.get(RARE, 0) for one in classes)
    # A hidden class has less than a share of `1 / MIN_PART_GROUPS`, which limits what each changed one can hide.
    return counts.answers - shown - min(hidden, len(changed) * counts.answers // limits.MIN_PART_GROUPS)


def _describe_difference(difference: HistogramDifference) -> str:
    if difference.bounds:
        value = f"between {plain(difference.bounds[0])} and {plain(difference.bounds[1])}"
    else:
        value = repr(difference.category)
    label = f" for {difference.name}" if difference.name else ""
    percent = 100 * difference.share
    usual_percent = 100 * difference.usual_share
    return f"{percent:.0f} % of its answers{label} are {value}, against {usual_percent:.0f} %"
