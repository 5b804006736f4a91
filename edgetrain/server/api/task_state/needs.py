"""Find what needs a person in the facts about a task. This module does no I/O."""

from collections.abc import Iterator

from edgetrain.common.text.figures import counted
from edgetrain.contracts.drift import Attention
from edgetrain.contracts.schedules import ScheduleEntry
from edgetrain.server.api.task_state import words
from edgetrain.server.api.task_state.facts import Facts, is_advancing
from edgetrain.server.api.task_state.messages import Need, NeedCode, Subject
from edgetrain.server.state.schedule_attention import PROBLEMS, SUBJECTS


def list_needs(facts: Facts) -> tuple[Need, ...]:
    """Return a task's needs, the urgent ones first."""
    of_schedules = [need for entry in facts.schedules for need in _check_schedule(entry)]
    # The stored entry of a task's schedules has the same findings, worded for an alarm's mail, with commands.
    is_repeated = any(need.is_urgent for need in of_schedules)
    attention = [one for one in facts.attention if one.kind != "schedule" or not is_repeated]
    needs = [
        *map(_describe_attention, attention),
        *of_schedules,
        *_check_rollout(facts),
        *_check_served(facts),
        *_check_newest_run(facts),
        *_check_versions(facts),
        *(() if facts.fleet is None else facts.fleet.needs),
    ]
    return tuple(sorted(needs, key=lambda need: not need.is_urgent))


def _describe_attention(attention: Attention) -> Need:
    """Describe faulty input, a poor evaluation or unhealthy devices, as WatchFleet has found them."""
    code: NeedCode
    if attention.kind == "schedule":
        code = "schedule_problem"
        subject = words.name_schedule(attention.task)
    elif attention.version is None:
        code = "unhealthy_devices"
        subject = words.name_devices(attention.task)
    else:
        code = "evaluation" if attention.kind == "evaluation" else "drift"
        subject = words.name_version(attention.task, attention.version)
    return Need(
        code=code, subject=subject, sentence=attention.summary, is_urgent=attention.is_alarming, since=attention.since
    )


def _check_schedule(entry: ScheduleEntry) -> Iterator[Need]:
    """Yield a pause, and an attempt or a wait that needs a person. An operator's own pause is not urgent."""
    schedule = entry.schedule
    subject = words.name_schedule(schedule.task, schedule.name)
    who = SUBJECTS[schedule.name]
    if schedule.is_paused and schedule.is_paused_by_operator:
        sentence = f"{who} stays paused until an operator resumes it."
        yield Need(code="schedule_paused", subject=subject, sentence=sentence, since=schedule.paused_at)
    elif schedule.is_paused:
        sentence = f"{who} is paused, because {schedule.pause_reason} Resume it when the cause is gone."
        if schedule.is_restored:
            sentence = f"{who} is paused after a restore. Follow docs/runbook.md#after-a-restore before you resume it."
        since = schedule.paused_at or schedule.set_at
        yield Need(code="schedule_paused", subject=subject, sentence=sentence, is_urgent=True, since=since)
    if (problem := schedule.problem) is not None:
        version = "" if problem.version is None else f" (version {problem.version})"
        sentence = words.end_sentence(f"{who} {PROBLEMS[str(problem.outcome)]}{version}: {problem.why}")
        since = schedule.problem_since or problem.due_at
        yield Need(code="schedule_problem", subject=subject, sentence=sentence, is_urgent=True, since=since)
    elif entry.waiting is not None and entry.waiting.needs_person and not schedule.is_paused:
        yield Need(code="schedule_waits", subject=subject, sentence=entry.waiting.sentence, is_urgent=True)


def _check_rollout(facts: Facts) -> Iterator[Need]:
    rollout = facts.rollout
    if rollout is None:
        return
    subject = words.name_rollout(rollout)
    if rollout.state == "HALTED":
        why = f": {rollout.halt_reason}"
        if rollout.halt_reason is None:
            why = f" after it failed on {counted(rollout.halts_at, 'device')}"
        newest = facts.versions.newest
        yield Need(
            code="rollout_halted",
            subject=subject,
            sentence=words.end_sentence(f"On devices, version {rollout.version} was halted{why}"),
            # A newer version may be the remedy.
            is_urgent=newest is None or newest.version == rollout.version,
        )
    elif is_advancing(rollout):
        if rollout.waiting is not None and rollout.waiting.needs_person:
            yield Need(code="rollout_waits", subject=subject, sentence=rollout.waiting.sentence, is_urgent=True)
    elif rollout.percent < 100:
        sentence = f"Version {rollout.version} stays at {rollout.percent} % until it is extended or rolled back."
        yield Need(code="rollout_partial", subject=subject, sentence=sentence)


def _check_served(facts: Facts) -> Iterator[Need]:
    """Yield a version that the devices have lost, but with which the API still answers."""
    live = facts.versions.live
    if live is None or facts.rejected is None or facts.rejected.version != live.version:
        return
    offered = facts.versions.offered
    remedy = "another version" if offered is None else f"version {offered.version}"
    yield Need(
        code="still_served",
        subject=words.name_version(facts.task, live.version),
        sentence=f"The API still serves version {live.version}, which the devices have left. Promote {remedy}.",
    )


def _check_newest_run(facts: Facts) -> Iterator[Need]:
    run = facts.runs.newest
    if run is None or run.status not in ("FAILED", "TIMED_OUT"):
        return
    failure = "The version was not measured."
    if run.rounds:
        failure = f"Failed after {run.rounds_done} of {counted(run.rounds, 'round')}."
    yield Need(
        code="run_failed",
        subject=Subject(kind="run", name=f"{facts.task}: {words.name_run(run)}", id=run.run_id),
        sentence=f"{failure} {run.error or ''}".rstrip(),
        is_urgent=True,
    )


def _check_versions(facts: Facts) -> Iterator[Need]:
    """Yield each poor version among those in use and the newest one, once."""
    versions = facts.versions
    roles = (
        (versions.live, "It is live."),
        (versions.offered, "The devices get it."),
        (versions.newest, "It is the newest version, and not live."),
    )
    seen = set[int]()
    for summary, role in roles:
        if summary is not None and summary.warning and summary.version not in seen:
            seen.add(summary.version)
            subject = words.name_version(facts.task, summary.version)
            yield Need(code="poor_version", subject=subject, sentence=f"{role} {summary.warning}")
