"""Judge the stage of a roll-out by its devices' reports and counts, and advance or halt it (ADR 18).

A roll-out *in stages* gives a version to a growing percentage of the devices, such as 10, 50 and 100. WatchFleet calls
`advance_rollout` when a stage's time is up. The stage passes if its devices run the version, do not refuse their input
more often than the others, and answer as usual (`stage_answers.py`). Without enough evidence it waits, or takes in a
few more devices, and in the end it halts. All devices then return to the previous version.

The functions here only compute. `server/operations/advance_stages.py` reads their input, and stores the result.

- `Stages` has the `plan` with its percentages, and the progress: the current stage's `index`, and when it began.
- The roll-out's *order* names the new `version` and the `previous` one. A hash of `first_order` and of a device's id
  gives the percentage from which that device is *selected* (`rollouts.py`).
- `Evidence` has the devices' latest `reports`. Its `new` and `old` have, by device, the *counts* for the two versions:
  histograms of the answers, which not every device shares. A plan without `needs_counts` does not compare them.
"""

from collections import Counter
from collections.abc import Sequence
from datetime import datetime
from typing import Final

from edgetrain import limits
from edgetrain.common.text.figures import counted
from edgetrain.contracts import ReportRow, Rollout
from edgetrain.contracts.devices import Stages
from edgetrain.federated.fleet.health import describe_cause, is_serious
from edgetrain.federated.fleet.rollouts import compute_first_percent, is_chosen, set_percent
from edgetrain.federated.fleet.stage_answers import Evidence, Verdict, judge_answers

#: Causes of refused input that lie with the device or its input, and so do not count against the new version.
OWN_FAULTS: Final = ("unreadable", "camera", "gaps")


def is_check_due(stages: Stages, now: datetime) -> bool:
    """Return whether a running stage has to be judged now."""
    if stages.checked_at is None:
        # A stage is first judged after its whole wait, and then `STAGE_CHECKS` times in each further wait.
        return _count_seconds(stages.began_at, now) >= stages.plan.wait_seconds
    return _count_seconds(stages.checked_at, now) >= stages.plan.wait_seconds / limits.STAGE_CHECKS


def advance_rollout(rollout: Rollout, stages: Stages, evidence: Evidence, now: datetime) -> Rollout:
    """Return a roll-out after the judgement of its stage: at the next one, complete, widened, waiting or halted."""
    outcome, reason = judge_stage(rollout, stages, evidence)
    now_text = now.isoformat(timespec="seconds")

    def change(base: Rollout, **fields: object) -> Rollout:
        """Return `base` with this check recorded in its stages, and with these fields of the stages changed."""
        changed = stages.model_copy(update={"checked_at": now_text, "waits_for": None, **fields})
        return base.model_copy(update={"stages": changed})

    def begin(index: int, percent: int) -> Rollout:
        """Return the roll-out at the start of a stage with this percentage."""
        return change(
            set_percent(rollout, percent, evidence.candidates, now), index=index, began_at=now_text, checked_at=None
        )

    if outcome == "pass":
        if (following := stages.index + 1) == len(stages.plan.percents):
            return change(rollout, is_complete=True)
        # A stage that was widened may already be beyond the next one's percentage.
        return begin(following, max(rollout.percent, stages.plan.percents[following]))
    if outcome == "wait":
        if (wider := _find_wider_percent(rollout, stages, evidence)) is not None:
            # A wider percentage starts the same stage again, with a new wait.
            return begin(stages.index, wider)
        if not _is_overdue(stages):
            return change(rollout, waits_for=reason)
        reason = f"there is too little evidence, because {reason}"
    # Either the stage has failed, or it has waited too long.
    return change(rollout).model_copy(update={"state": "HALTED", "halt_reason": reason, "changed_at": now_text})


def judge_stage(rollout: Rollout, stages: Stages, evidence: Evidence) -> Verdict:
    """Judge whether the selected devices run the version, answer, and look like the others."""
    order = rollout.first_order
    began = datetime.fromisoformat(stages.began_at)
    active = _list_active(stages, evidence)
    chosen = {row.device for row in active if is_chosen(order, rollout.percent, row.device)}
    if not chosen:
        return Verdict("wait", "no selected device that can run it has reported on the task")
    # `running` has the selected devices that have reported the new version since the stage began.
    recent = (row for row in active if datetime.fromisoformat(row.reported_at) >= began)
    running = [row for row in recent if row.device in chosen and row.report.version == order.version]
    others = [row for row in active if row.device not in chosen]
    refusals = _list_refusals(running)
    # The share of refusing devices outside the stage shows how much refusal is not the new version's doing.
    usual = len(_list_refusals(others)) / max(len(others), 1)
    if len(refusals) / len(chosen) > usual + limits.STAGE_REFUSING_SHARE:
        cause = Counter(refusals).most_common(1)[0][0]
        return Verdict("halt", f"{len(refusals):,} of its {counted(len(chosen), 'device')} refused input: {cause}")
    verdict = Verdict("pass")
    if stages.plan.needs_counts:
        verdict = judge_answers(order.previous, stages, evidence, chosen)
    elif (answers := sum(row.report.answered or 0 for row in running)) < limits.MIN_STAGE_ANSWERS:
        verdict = Verdict(
            "wait", f"its devices have reported {answers} of the {limits.MIN_STAGE_ANSWERS} answers needed"
        )
    # Bad answers halt the stage however few devices run the version. To pass, enough of them must.
    if verdict.outcome != "halt" and len(running) / len(chosen) < limits.STAGE_RUNNING_SHARE:
        return Verdict(
            "wait", f"{len(running):,} of its {counted(len(chosen), 'device')} reported running it in this stage"
        )
    return verdict


def _list_active(stages: Stages, evidence: Evidence) -> list[ReportRow]:
    """Return the reports of the devices that can take part, and were not already silent when the stage began.

    A device that falls silent during the stage still counts, so it lowers the share of those that run the version.
    """
    began = datetime.fromisoformat(stages.began_at)
    return [
        row
        for row in evidence.reports
        # `upgrade_for` is set if the device cannot run its version, and `own_model` if its owner has chosen another.
        if row.upgrade_for is None
        and "own_model" not in row.report.problems
        and _count_seconds(row.reported_at, began) <= limits.DEVICE_SILENT_SECONDS
    ]


def _list_refusals(rows: Sequence[ReportRow]) -> list[str]:
    """Return the cause for each device whose running version refuses much of its input."""
    causes = []
    for row in rows:
        refused = row.report.refused
        # A refusal that an earlier version has made says nothing about the one that runs now.
        if not refused or refused.version != row.report.version:
            continue
        if is_serious(refused) and refused.cause not in OWN_FAULTS:
            causes.append(describe_cause(refused.cause, refused.columns))
    return causes


def _find_wider_percent(rollout: Rollout, stages: Stages, evidence: Evidence) -> int | None:
    """Return the smallest percentage that selects a device that can give evidence, if the stage has none so far.

    Returns None if that would expose more than a few further devices, or go beyond the plan's last stage.
    """
    order = rollout.first_order
    # The devices that have shared counts. `first_percents` has the percentage from which each device is selected, and
    # `first` is the lowest one among the devices that can give evidence.
    sharing = {*evidence.new, *evidence.old}
    first_percents = {row.device: compute_first_percent(order, row.device) for row in _list_active(stages, evidence)}
    first = min(
        (percent for device, percent in first_percents.items() if device in sharing or not stages.plan.needs_counts),
        default=0,
    )
    # The number of devices that `first` would add. It is 0 if a device that can give evidence is already selected, or
    # if there is none.
    added = sum(rollout.percent < percent <= first for percent in first_percents.values())
    return first if 0 < added <= limits.MAX_ADDED_STAGE_DEVICES and first <= stages.plan.percents[-1] else None


def _is_overdue(stages: Stages) -> bool:
    """Return whether a stage has waited too long for evidence.

    It goes by the time of the previous check, so that the first check after an outage does not end the stage.
    """
    # The second term is an idle device's longest pause, with its jitter.
    allowed = max(limits.STAGE_WAITS * stages.plan.wait_seconds, 1.25 * limits.MAX_SLEEP_SECONDS)
    return _count_seconds(stages.began_at, datetime.fromisoformat(stages.checked_at or stages.began_at)) >= allowed


def _count_seconds(since: str, until: datetime) -> float:
    return (until - datetime.fromisoformat(since)).total_seconds()
