"""Refuse stages that a task's devices cannot pass. Each request for a roll-out or a schedule is checked here."""

from edgetrain.contracts.devices import StagePlan
from edgetrain.errors import CountsNotShared
from edgetrain.server.state.fleet.task_devices import TaskDevices


def check_evidence(devices: TaskDevices, task: str, plan: StagePlan | None, now: float) -> None:
    """Raise `CountsNotShared` if a plan demands counts of answers, and none of the task's devices has shared any."""
    if plan is not None and plan.needs_counts and not devices.summary(task, now).sharing_counts:
        raise CountsNotShared(
            f"these stages demand counts of answers, but no device of task {task!r} has shared any. "
            "Do not demand them: stages then pass when their devices run the version without failure. "
            "Or ask the devices' owners to start them with `edgetrain device run --share-counts`"
        )
