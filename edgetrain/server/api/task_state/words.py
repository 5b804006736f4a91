"""The names and sentences that needs, steps and work in progress share."""

from edgetrain.common.text.figures import counted
from edgetrain.contracts.devices import RolloutDocument
from edgetrain.server.api.runs.messages import RunEntry, Waiting
from edgetrain.server.api.task_state.facts import reaches_none
from edgetrain.server.api.task_state.messages import Subject, TaskClients


def name_run(run: RunEntry) -> str:
    """Return a name such as "Run 7". A run has no number during its first seconds."""
    if run.number is None:
        return "A new run"
    return f"Run {run.number}" if run.caused_by is None else f"Comparison for run {run.number}"


def name_version(task: str, version: int) -> Subject:
    """Return a version as a subject."""
    return Subject(kind="version", name=f"{task} version {version}", version=version)


def name_rollout(rollout: RolloutDocument) -> Subject:
    """Return a roll-out as a subject."""
    return Subject(kind="rollout", name=f"Roll-out of {rollout.task}", version=rollout.version)


def name_schedule(task: str, name: str | None = None) -> Subject:
    """Return a task's schedule as a subject."""
    return Subject(kind="schedule", name=f"Schedule of {task}", id=name)


def name_devices(task: str) -> Subject:
    """Return a task's devices as a subject."""
    return Subject(kind="devices", name=f"Devices of {task}")


def describe_progress(run: RunEntry, waiting: Waiting | None) -> str:
    """Return how far a run in progress is, and for whom its round waits."""
    if not run.rounds:
        return "Measuring a version." if waiting is None else f"Measuring waits for {_describe_awaited(waiting)}."
    if waiting is None:
        return f"{run.rounds_done} of {counted(run.rounds, 'round')} done."
    return f"Round {run.rounds_done + 1} of {run.rounds} waits for {_describe_awaited(waiting)}."


def _describe_awaited(waiting: Waiting) -> str:
    one, many = ("site", "sites") if waiting.kind == "site" else ("device or browser", "devices or browsers")
    # A private run does not publish how many have answered.
    if waiting.received is None or waiting.received >= waiting.places:
        return many
    return counted(waiting.places - waiting.received, one, many)


def describe_share(rollout: RolloutDocument) -> str:
    """Return which devices a roll-out reaches, worded to follow "It is"."""
    offered = f"offered to {rollout.percent} % of the devices"
    if rollout.stages is not None and not rollout.stages.is_complete:
        offered += f" in stage {rollout.stages.index + 1} of {len(rollout.stages.plan.percents)}"
    if reaches_none(rollout):
        return f"{offered}, but that share has reached none of them"
    if rollout.percent < 100 and rollout.previous_version is not None:
        return f"{offered}, and the others get version {rollout.previous_version}"
    return offered


def describe_clients(clients: TaskClients) -> str:
    """Return a text such as "3 devices and 20 imported clients". It is empty if nobody can train."""
    kinds = {"device": clients.devices, "site": len(clients.sites), "imported client": clients.imported}
    parts = [counted(number, kind) for kind, number in kinds.items() if number]
    return " and ".join(filter(None, [", ".join(parts[:-1]), *parts[-1:]]))


def end_sentence(text: str) -> str:
    """Return a text with a full stop at its end."""
    return text.removesuffix(".") + "."
