"""Choose the one next step for a task. This module does no I/O.

Each rule returns None if it does not apply, or if the caller may not take its step.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Final

from edgetrain.server.api.models.messages import VersionSummary
from edgetrain.server.api.task_state import words
from edgetrain.server.api.task_state.facts import Abilities, Facts, Rights, is_advancing, reaches_none
from edgetrain.server.api.task_state.messages import Need, NextStep, StepCode, Subject, Work


@dataclass(frozen=True, kw_only=True)
class Situation:
    """All that the choice depends on."""

    facts: Facts
    needs: tuple[Need, ...]
    running: tuple[Work, ...]
    rights: Rights
    abilities: Abilities


def choose_step(situation: Situation, *, may_compare: bool = True) -> NextStep:
    """Return the step of the first rule that applies. Without `may_compare`, no comparison is proposed."""
    for rule in RULES:
        if (may_compare or rule is not _compare) and (step := rule(situation)) is not None:
            return step
    return _use(situation)


def _step(code: StepCode, subject: Subject, title: str, sentence: str) -> NextStep:
    return NextStep(code=code, subject=subject, title=title, sentence=sentence)


def _name_task(facts: Facts) -> Subject:
    return Subject(kind="task", name=facts.task)


def _solve_problem(situation: Situation) -> NextStep | None:
    first = next(iter(situation.needs), None)
    if not situation.rights.runs or first is None or not first.is_urgent:
        return None
    return _step("solve_problem", first.subject, first.subject.name, first.sentence)


def _follow_work(situation: Situation) -> NextStep | None:
    if not situation.running:
        return None
    work = situation.running[0]
    task = situation.facts.task
    title = f"{work.name} is in progress"
    match work.kind:
        case "run":
            return _step("follow_run", Subject(kind="run", name=work.name, id=work.id), title, work.sentence)
        case "training":
            return _step("follow_training", Subject(kind="training", name=work.name, id=work.id), title, work.sentence)
        case "promotion":
            subject = Subject(kind="version", name=work.name, version=work.version)
            return _step("follow_promotion", subject, title, work.sentence)
        case "attempt":
            return _step("follow_attempt", words.name_schedule(task), title, work.sentence)


def _follow_stages(situation: Situation) -> NextStep | None:
    rollout = situation.facts.rollout
    if rollout is None or not is_advancing(rollout):
        return None
    progress = "The stages advance automatically." if rollout.waiting is None else rollout.waiting.sentence
    title = f"Version {rollout.version} is being rolled out"
    sentence = f"It is {words.describe_share(rollout)}. {progress}"
    return _step("follow_rollout", words.name_rollout(rollout), title, sentence)


def _admit_gaps(situation: Situation) -> NextStep | None:
    """Advise no change while a part of the state is missing, because the later rules would take it for empty."""
    facts = situation.facts
    if not facts.gaps:
        return None
    return _step("unknown", _name_task(facts), "The next step is unknown", "A part of the state could not be read.")


def _find_objection(facts: Facts, summary: VersionSummary) -> str | None:
    """Return why a version should not reach more users, or None if nothing speaks against it."""
    if facts.rejected is not None and facts.rejected.version == summary.version:
        return "Its roll-out was halted." if facts.rejected.how == "halted" else "The devices were rolled back from it."
    comparison = facts.versions.comparison
    if comparison is not None and comparison.version == summary.version and comparison.is_worse:
        advice = "" if comparison.is_same_data else " A comparison measures both on the same examples."
        return comparison.summary + advice
    return summary.warning


def _serves_only_devices(situation: Situation) -> bool:
    """Return whether a task's versions go to its devices and not to the API, so that it needs no promotion."""
    facts = situation.facts
    if not situation.abilities.can_roll_out or not facts.has_devices:
        return False
    if not situation.abilities.has_endpoints:
        return True
    has_other_clients = facts.clients is not None and bool(facts.clients.imported or facts.clients.sites)
    return facts.versions.live is None and (facts.versions.offered is not None or not has_other_clients)


def _compare(situation: Situation) -> NextStep | None:
    facts = situation.facts
    newest = facts.versions.newest
    comparison = facts.versions.comparison
    if not (situation.rights.runs and situation.rights.release and _serves_only_devices(situation)):
        return None
    if newest is None or comparison is None or comparison.is_same_data:
        return None
    if facts.rollout is not None and facts.rollout.version == newest.version:
        return None
    # Figures on different examples are no objection yet: this step finds out whether they hold.
    if _find_objection(replace(facts, versions=replace(facts.versions, comparison=None)), newest) is not None:
        return None
    beside = comparison.other_version
    return NextStep(
        code="compare",
        subject=words.name_version(facts.task, newest.version),
        title=f"Is version {newest.version} better than version {beside}?",
        sentence=f"The devices get version {beside}. Measure both on the same examples before you replace it.",
        beside=beside,
    )


def _finish_rollout(situation: Situation) -> NextStep | None:
    """Let a roll-out of the newest version that has begun come before its promotion."""
    rollout = situation.facts.rollout
    newest = situation.facts.versions.newest
    if rollout is None or newest is None or rollout.version != newest.version:
        return None
    return _offer_to_devices(situation, newest)


def _promote(situation: Situation) -> NextStep | None:
    facts = situation.facts
    newest = facts.versions.newest
    if not situation.rights.release or not situation.abilities.has_endpoints or _serves_only_devices(situation):
        return None
    if newest is None or newest == facts.versions.live or _find_objection(facts, newest) is not None:
        return None
    comparison = facts.versions.comparison
    sentence = "When you promote it, it answers requests to the API." if comparison is None else comparison.summary
    title = f"Version {newest.version} is not live yet"
    return _step("promote", words.name_version(facts.task, newest.version), title, sentence)


def _roll_out(situation: Situation) -> NextStep | None:
    versions = situation.facts.versions
    return _offer_to_devices(situation, versions.newest if _serves_only_devices(situation) else versions.live)


def _offer_to_devices(situation: Situation, summary: VersionSummary | None) -> NextStep | None:
    """Return the step that begins or extends a version's roll-out."""
    facts = situation.facts
    if not (situation.rights.release and situation.abilities.can_roll_out and facts.has_devices):
        return None
    if summary is None or _find_objection(facts, summary) is not None:
        return None
    version = summary.version
    subject = words.name_version(facts.task, version)
    rollout = facts.rollout
    if rollout is None or rollout.version < version:
        sentence = "Devices download a version when it is rolled out, and then answer without a network."
        return _step("roll_out", subject, f"Version {version} is not rolled out", sentence)
    if rollout.version != version or rollout.percent == 100:
        return None
    if reaches_none(rollout):
        sentence = f"It is {words.describe_share(rollout)}."
        return _step("extend_rollout", subject, f"No device gets version {version}", sentence)
    sentence = f"It is offered to {rollout.percent} % of them. If they stay healthy, offer it to more."
    return _step("extend_rollout", subject, f"Only some devices get version {version}", sentence)


def _add_clients(situation: Situation) -> NextStep | None:
    facts = situation.facts
    if not situation.rights.fleet or facts.clients is None or facts.clients.can_train:
        return None
    subject = words.name_devices(facts.task)
    shown = None if facts.fleet is None else facts.fleet.shown
    if facts.clients.are_devices_suspended or (shown is not None and 0 < shown.total == shown.suspended):
        sentence = "They get no work until you restore them, so the task cannot be trained."
        return _step("restore_devices", subject, "The devices are suspended", sentence)
    sentence = "Devices join with a code, and train on data that they keep. You can also import data, or invite sites."
    return _step("add_devices", subject, "Connect your data", sentence)


def _train(situation: Situation) -> NextStep | None:
    facts = situation.facts
    if facts.clients is None or not facts.clients.can_train:
        return None
    newest = facts.versions.newest
    if newest is None:
        sentence = f"{words.describe_clients(facts.clients)} can train it."
        return _step("train", _name_task(facts), "Train the first version", sentence)
    if (objection := _find_objection(facts, newest)) is None:
        return None
    return _step("train_again", _name_task(facts), f"Version {newest.version} is not good enough", objection)


def _automate(situation: Situation) -> NextStep | None:
    facts = situation.facts
    if not (situation.rights.release and situation.rights.fleet) or facts.clients is None:
        return None
    retraining = next((entry.schedule for entry in facts.schedules if entry.schedule.purpose == "retrain"), None)
    if retraining is not None and retraining.is_paused:
        subject = words.name_schedule(facts.task, retraining.name)
        sentence = "The task is not retrained until you resume it."
        return _step("resume_schedule", subject, "The schedule is paused", sentence)
    # Imported data do not change by themselves, so retraining on them would bring nothing new.
    if retraining is not None or not (facts.clients.devices or facts.clients.sites):
        return None
    sentence = "A schedule retrains it on new data within a budget, and promotes a version unless it is worse."
    return _step("set_schedule", words.name_schedule(facts.task), "Keep the model up to date", sentence)


def _use(situation: Situation) -> NextStep:
    facts = situation.facts
    has_endpoints = situation.abilities.has_endpoints
    if (live := facts.versions.live) is not None and has_endpoints:
        subject = words.name_version(facts.task, live.version)
        sentence = "Give it an input, or send it requests from your own program."
        return _step("try_model", subject, f"Version {live.version} is live", sentence)
    if (offered := facts.versions.offered) is not None:
        title = f"Version {offered.version} is rolled out"
        sentence = "Devices answer with it. It needs a promotion only if the API should answer with it, too."
        if situation.rights.fleet:
            return _step("show_devices", words.name_devices(facts.task), title, sentence)
        return _step("show_version", words.name_version(facts.task, offered.version), title, sentence)
    if (newest := facts.versions.newest) is not None:
        sentence = "It answers requests when an operator has promoted a version."
        if not has_endpoints:
            sentence = "This deployment has no endpoints. You can download a version for your own program."
        return _step("show_version", words.name_version(facts.task, newest.version), "No version is live", sentence)
    return _step("show_runs", _name_task(facts), "There is no model yet", "A run publishes a version when it finishes.")


RULES: Final[tuple[Callable[[Situation], NextStep | None], ...]] = (
    _solve_problem,
    _follow_work,
    _follow_stages,
    _admit_gaps,
    _compare,
    _finish_rollout,
    _promote,
    _roll_out,
    _add_clients,
    _train,
    _automate,
)
