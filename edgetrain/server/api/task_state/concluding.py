"""Turn the facts about a task into its state. This module does no I/O."""

from collections.abc import Iterator
from typing import Final

from edgetrain.server.api.task_state.facts import Abilities, Facts, Rights
from edgetrain.server.api.task_state.messages import Condition, OfferedVersion, TaskState, Work
from edgetrain.server.api.task_state.needs import list_needs
from edgetrain.server.api.task_state.steps import Situation, choose_step

#: The phase of a schedule's attempt -> what it does.
PHASES: Final = {
    "training": "It is starting or finishing its training.",
    "comparing": "It compares its version with the one in use.",
    "promoting": "It promotes its version.",
    "rolling_out": "It gives its version to the devices.",
}


def conclude(facts: Facts, rights: Rights, abilities: Abilities) -> TaskState:
    """Return a task's state for a caller with these rights."""
    running = (*facts.runs.running, *facts.other_work)
    running += tuple(_list_attempts(facts, running))
    situation = Situation(facts=facts, needs=list_needs(facts), running=running, rights=rights, abilities=abilities)
    step = choose_step(situation)
    return TaskState(
        task=facts.task,
        title=facts.title,
        condition=_choose_condition(situation),
        newest=facts.versions.newest,
        live=facts.versions.live,
        rollout=facts.rollout,
        offered=_describe_offer(facts),
        rejected=facts.rejected,
        clients=facts.clients,
        devices=None if facts.fleet is None else facts.fleet.shown,
        running=running,
        latest_run=facts.runs.latest_training or facts.runs.newest,
        schedules=facts.schedules,
        needs=situation.needs,
        next_step=step,
        step_without_comparison=choose_step(situation, may_compare=False) if step.code == "compare" else None,
        gaps=facts.gaps,
    )


def _list_attempts(facts: Facts, running: tuple[Work, ...]) -> Iterator[Work]:
    """Yield the attempts in progress that are between their runs, so that nobody is advised to do their work."""
    ids = {work.id for work in running}
    for entry in facts.schedules:
        schedule = entry.schedule
        attempt = schedule.current
        if attempt is None or schedule.is_restored or attempt.phase not in PHASES:
            continue
        if ids.isdisjoint((attempt.id, *attempt.evaluations)):
            waiting = None if schedule.is_paused else entry.waiting
            yield Work(
                kind="attempt",
                id=attempt.id,
                name="A scheduled attempt",
                started_at=attempt.due_at,
                sentence=PHASES[attempt.phase] if waiting is None else waiting.sentence,
                version=attempt.version,
            )


def _describe_offer(facts: Facts) -> OfferedVersion | None:
    offered = facts.versions.offered
    if offered is None or facts.rollout is None:
        return None
    percent = facts.rollout.percent if offered.version == facts.rollout.version else 100
    return OfferedVersion(**dict(offered), percent=percent)


def _choose_condition(situation: Situation) -> Condition:
    facts = situation.facts
    clients = facts.clients
    conditions: tuple[tuple[Condition, object], ...] = (
        ("needs_attention", situation.needs),
        ("running", situation.running),
        ("unknown", facts.gaps),
        ("live", facts.versions.live),
        ("rolled_out", facts.versions.offered),
        ("not_promoted", facts.versions.newest),
        ("ready_to_train", clients and clients.can_train),
        ("suspended", clients and clients.are_devices_suspended),
        ("no_clients", clients),
    )
    return next((condition for condition, applies in conditions if applies), "no_model")
