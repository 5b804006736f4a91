"""Judge the stage of a roll-out by its devices' reports and counts, and advance or halt it (ADR 18).

A roll-out *in stages* gives a version to a growing percentage of the devices, such as 10, 50 and 100. WatchFleet calls
`advance_rollout` when a stage's time is up. The stage passes if its devices run the version, do not refuse their input
more often than the others, and answer as usual as far as they share counts (`stage_answers.py`). Without enough
evidence it waits, and in the end it halts. All devices then return to the previous version.

The functions here only compute. `server/operations/advance_stages.py` reads their input, and stores the result.

- `Stages` has the `plan` with its percentages, and the progress: the current stage's `index`, and when it began.
- The roll-out's *order* names the new `version` and the `previous` one. `selection.py` says which devices are
  *selected* for the new one.
- `Evidence` has the devices' latest `reports`. Its `new` and `old` have, by device, the *counts* for the two versions:
  histograms of the answers, which not every device shares. Only a plan with `needs_counts` cannot do without.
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
from edgetrain.federated.fleet.rollouts import count_chosen, fit_share, set_percent
from edgetrain.federated.fleet.selection import Candidates, get_selection, make_selector, rank
from edgetrain.federated.fleet.stage_answers import Evidence, Verdict, judge_answers

#: Causes of refused input that lie with the device or its input, and so do not count against the new version.
OWN_FAULTS: Final = ("unreadable", "camera", "gaps")


def is_check_due(stages: Stages, now: datetime) -> bool:
    """Return whether a running stage has to be judged now."""
    if stages.checked_at is None:
        # A stage is first judged after its whole wait, and then `STAGE_CHECKS` times in each further wait.
        return _count_seconds(stages.began_at, now) >= stages.plan.wait_seconds
    return _count_seconds(stages.checked_at, now) >= stages.plan.wait_seconds / limits.STAGE_CHECKS


def follows_fleet(rollout: Rollout) -> bool:
    """Return whether a roll-out needs `follow_fleet`, because it would not notice by itself that devices have come."""
    is_listed = rollout.selection is not None and not rollout.selection.below
    return rollout.state == "ROLLING" and (is_listed or (rollout.is_staged and not rollout.chosen))


def follow_fleet(rollout: Rollout, candidates: Candidates, now: datetime) -> Rollout:
    """Return a roll-out with its share of the devices that the task has now. A stage begins anew with its first one."""
    fitted = fit_share(rollout, rollout.percent, candidates)
    if rollout.stages is None or not rollout.is_staged or rollout.chosen or not fitted.chosen:
        return fitted
    return _begin_stage(fitted, rollout.stages, rollout.stages.index, now)


def _begin_stage(rollout: Rollout, stages: Stages, index: int, now: datetime) -> Rollout:
    began_at = now.isoformat(timespec="seconds")
    begun = Stages(plan=stages.plan, index=index, began_at=began_at, changed_classes=stages.changed_classes)
    return rollout.model_copy(update={"stages": begun, "changed_at": began_at})


def advance_rollout(rollout: Rollout, stages: Stages, evidence: Evidence, now: datetime) -> Rollout:
    """Return a roll-out after the judgement of its stage: at the next one, complete, waiting or halted."""
    outcome, reason, code = judge_stage(rollout, stages, evidence)
    now_text = now.isoformat(timespec="seconds")

    def change(base: Rollout, **fields: object) -> Rollout:
        """Return `base` with this check recorded in its stages, and with these fields of the stages changed."""
        changed = stages.model_copy(update={"checked_at": now_text, "waits_for": None, "waits_code": None, **fields})
        return base.model_copy(update={"stages": changed})

    if outcome == "pass":
        if (following := stages.index + 1) == len(stages.plan.percents):
            return change(rollout, is_complete=True)
        percent = stages.plan.percents[following]
        return _begin_stage(set_percent(rollout, percent, evidence.candidates, now), stages, following, now)
    if outcome == "wait":
        if (helped := _add_witness(rollout, stages, evidence)) is not None:
            return _begin_stage(helped, stages, stages.index, now)
        # Some devices report only once a day, so only a plan that demands counts gives up on them sooner.
        if not _is_overdue(stages, limits.DEVICE_SILENT_SECONDS * (code == "devices" and not stages.plan.needs_counts)):
            return change(rollout, waits_for=reason, waits_code=code)
        reason = f"there is too little evidence, because {reason}"
    # Either the stage has failed, or it has waited too long.
    return change(rollout).model_copy(update={"state": "HALTED", "halt_reason": reason, "changed_at": now_text})


def judge_stage(rollout: Rollout, stages: Stages, evidence: Evidence) -> Verdict:
    """Judge whether the selected devices run the version without failure, and answer like the others."""
    order = rollout.first_order
    began = datetime.fromisoformat(stages.began_at)
    active = _list_active(stages, evidence)
    chosen = {*filter(make_selector(rollout), (row.device for row in active))}
    if not chosen:
        return Verdict("wait", "no selected device that can run it has reported on the task", "devices")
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
    if stages.plan.compares_answers:
        verdict = judge_answers(order.previous, stages, evidence, chosen)
    # Unless the plan demands counts, a stage does without those that no device shares, or that have not come in time.
    is_lacking = verdict.code == "sharing" or (verdict.code == "counts" and _is_overdue(stages))
    if verdict.outcome == "wait" and is_lacking and not stages.plan.needs_counts:
        verdict = Verdict("pass")
    # Bad answers halt the stage however few devices run the version. To pass, enough of them must.
    if verdict.outcome != "halt" and len(running) / len(chosen) < limits.STAGE_RUNNING_SHARE:
        reason = f"{len(running):,} of its {counted(len(chosen), 'device')} reported running it in this stage"
        return Verdict("wait", reason, "devices")
    return verdict


def _list_active(stages: Stages, evidence: Evidence) -> list[ReportRow]:
    """Return the reports of the devices that can take part, and were not already silent when the stage began.

    A device that falls silent during the stage still counts, so it lowers the share of those that run the version.
    One that had already stopped reporting counts only until it is silent.
    """
    began = datetime.fromisoformat(stages.began_at)
    checked = datetime.fromisoformat(stages.checked_at or stages.began_at)
    return [
        row
        for row in evidence.reports
        if can_take_version(row)
        and (
            _count_seconds(row.reported_at, began) <= limits.STAGE_IDLE_SECONDS
            or _count_seconds(row.reported_at, checked) <= limits.DEVICE_SILENT_SECONDS
        )
    ]


def can_take_version(row: ReportRow) -> bool:
    """Return False if a device cannot run its version (`upgrade_for`), or if its owner has chosen another."""
    return row.upgrade_for is None and "own_model" not in row.report.problems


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


def _add_witness(rollout: Rollout, stages: Stages, evidence: Evidence) -> Rollout | None:
    """Return the roll-out with one more device that can give evidence, if none of its own can. It never gets all.

    A device that has fallen silent in this stage is not replaced, because the version may be the cause.
    """
    candidates = evidence.candidates
    able = {row.device for row in _list_active(stages, evidence)}
    if stages.plan.needs_counts:
        able &= candidates.sharing
    if not able or any(map(make_selector(rollout), able)) or rollout.chosen + 1 >= candidates.total:
        return None
    selection = get_selection(rollout)
    wider = selection.model_copy(update={"devices": (*selection.devices, rank(rollout, candidates, able)[0])})
    return count_chosen(rollout.model_copy(update={"selection": wider}), candidates)


def _is_overdue(stages: Stages, least_seconds: float = 0) -> bool:
    """Return whether a stage has waited too long for evidence, and at least `least_seconds`.

    It goes by the time of the previous check, so that the first check after an outage does not end the stage.
    """
    # The second term is an idle device's longest pause, with its jitter.
    allowed = max(limits.STAGE_WAITS * stages.plan.wait_seconds, 1.25 * limits.MAX_SLEEP_SECONDS, least_seconds)
    return _count_seconds(stages.began_at, datetime.fromisoformat(stages.checked_at or stages.began_at)) >= allowed


def _count_seconds(since: str, until: datetime) -> float:
    return (until - datetime.fromisoformat(since)).total_seconds()
