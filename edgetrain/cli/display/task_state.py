"""Print the state of tasks for `edgetrain tasks state`: a table of all, or the details of one."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from edgetrain import limits
from edgetrain.cli import console
from edgetrain.common.text.figures import counted
from edgetrain.common.text.printable import printable
from edgetrain.contracts.schedules import ScheduleEntry
from edgetrain.server.api.models.messages import VersionSummary
from edgetrain.server.api.task_state.messages import NextStep, Source, StepCode, Subject, TaskFleet, TaskState
from edgetrain.server.api.task_state.words import describe_clients
from edgetrain.server.reports import numbers

#: The command of each step in which the console has a button. Capitals stand for what the user has to choose.
COMMANDS: Final[Mapping[StepCode, str]] = {
    "follow_run": "runs follow {id}",
    "follow_training": "trainings show {id}",
    "follow_promotion": "models list --task {task}",
    "follow_attempt": "schedule {task}",
    "follow_rollout": "devices list",
    "unknown": "doctor",
    "compare": "evaluate {task} --version {version} --version {beside} --devices {devices}",
    "promote": "models promote {task} --version {version}",
    "roll_out": "models rollout {task} {version}",
    "extend_rollout": "models rollout {task} {version}",
    "restore_devices": "devices restore NAME --fleet",
    "add_devices": "devices enrol NAME --count N --task {task}",
    "train": "federate --task {task}",
    "train_again": "federate --task {task}",
    "resume_schedule": "schedule {task} --resume",
    "set_schedule": "schedule {task} --every 7d --monthly-dollars 5",
    "try_model": "predict {task} FILE",
    "show_devices": "devices list",
    "show_version": "models show {task} --version {version}",
    "show_runs": "runs list",
}
#: The command that shows the subject of a problem, by its kind.
LOOKING: Final[Mapping[str, str]] = {
    "run": "runs show {id}",
    "version": "models show {task} --version {version}",
    "schedule": "schedule {task}",
}


def write_command(state: TaskState, step: NextStep) -> str:
    """Return the command line of a task's step."""
    subject = step.subject
    command = _look_at(subject) if step.code == "solve_problem" else COMMANDS[step.code]
    devices = min(limits.MAX_COMPARING_DEVICES, 0 if state.clients is None else state.clients.devices)
    values = {"id": subject.id, "version": subject.version, "beside": step.beside, "devices": devices or "N"}
    return "edgetrain " + command.format(task=state.task, **values)


def _look_at(subject: Subject) -> str:
    return LOOKING.get(subject.kind, COMMANDS["show_devices"])


def print_table(states: Sequence[TaskState]) -> None:
    """Print a row for each task, and below them what needs a person."""
    rows = [
        (
            state.task,
            state.condition.replace("_", " "),
            state.live and _describe_version(state.live),
            state.offered and _describe_offer(state),
            ", ".join(work.name for work in state.running),
            state.next_step.title,
        )
        for state in states
    ]
    console.table(("task", "state", "live", "devices get", "running", "next"), rows)
    for need in (need for state in states for need in state.needs):
        console.result(printable(f"{need.subject.name}: {need.sentence}"))


def print_details(state: TaskState) -> None:
    """Print one task's state, and the command of its next step."""
    for name, values in _list_details(state):
        for position, value in enumerate(values):
            console.result(f"{'' if position else name:<16}{printable(value)}")
    step = state.next_step
    console.result("")
    console.result(printable(f"{step.title}: {step.sentence}"))
    console.result_with_advice(f"Next step: `{write_command(state, step)}`")
    if (following := state.step_without_comparison) is not None:
        console.result_with_advice(f"Unless it is worse: `{write_command(state, following)}`")


def _list_details(state: TaskState) -> Iterator[tuple[str, list[str]]]:
    missing = {gap.source for gap in state.gaps}

    def without(words: str, *sources: Source) -> list[str]:
        """Return what to print in place of an empty list, which proves nothing if one of its sources is missing."""
        return [words if missing.isdisjoint(sources) else "unknown"]

    yield "task", [state.task]
    yield "state", [state.condition.replace("_", " ")]
    yield "newest", [_describe_version(state.newest)] if state.newest else without("none", "versions")
    yield "live", [_describe_version(state.live)] if state.live else without("none", "versions")
    yield "devices get", [_describe_offer(state)] if state.offered else without("none", "versions", "rollouts")
    if state.rejected is not None:
        yield state.rejected.how.replace("_", " "), [f"version {state.rejected.version}"]
    yield "devices", [_describe_fleet(state.devices)] if state.devices else without("none", "devices")
    clients = state.clients and describe_clients(state.clients)
    yield "can train", [clients] if clients else without("none", "clients", "devices", "sites")
    running = [f"{work.name}: {work.sentence}" for work in state.running]
    yield "running", running or without("nothing", "runs", "trainings", "promotions", "schedules")
    yield "schedule", [*map(_describe_schedule, state.schedules)] or without("none", "schedules")
    needs = [f"{need.subject.name}: {need.sentence}" for need in state.needs]
    yield "needs a person", needs or without("nothing", *missing)


def _describe_version(summary: VersionSummary) -> str:
    if summary.result is None:
        return f"version {summary.version}"
    shown = summary.result.shown
    return f"version {summary.version} ({shown.title.lower()} {numbers.metric(shown.name, summary.result.value)})"


def _describe_offer(state: TaskState) -> str:
    offered = state.offered
    if offered is None:
        return "none"
    return _describe_version(offered) + ("" if offered.percent == 100 else f" on {offered.percent} %")


def _describe_fleet(fleet: TaskFleet) -> str:
    if not fleet.total:
        return "none"
    parts = [f"{'' if fleet.is_exact else 'about '}{counted(fleet.total, 'device')}"]
    if fleet.suspended:
        parts.append(f"{fleet.suspended:,} suspended")
    for one in fleet.versions:
        version = "no version" if one.version is None else f"version {one.version}"
        parts.append(f"{one.devices:,} with {version}")
    return ", ".join(parts)


def _describe_schedule(entry: ScheduleEntry) -> str:
    schedule = entry.schedule
    when = f"next at {schedule.next_at[:16].replace('T', ' ')} UTC"
    spent = f"{numbers.dollars(entry.month_dollars)} this month"
    return f"{schedule.name}: {'paused' if schedule.is_paused else when}, {spent}"
