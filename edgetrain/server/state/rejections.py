"""Word the warnings after a halt or a rollback has taken a version from the devices.

A roll-out does not change what the API serves, so the rejected version may still answer there. A rollback also pauses
the task's retraining schedule.
"""

from collections.abc import Iterable

from edgetrain.contracts import Rollout
from edgetrain.contracts.devices import RolloutDocument
from edgetrain.contracts.schedules import TaskSchedule
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.live_version import read_served_pointer
from edgetrain.storage.base import ObjectStore


def warn_if_still_served(models: ObjectStore, schedules: Iterable[TaskSchedule], rollout: Rollout | None) -> str | None:
    """Return a sentence if the API serves the version that a roll-out has rejected.

    `schedules` are those of its task.
    """
    if rollout is None or rollout.rejected_version is None:
        return None
    pointer = read_served_pointer(models, rollout.ordered.task)
    if pointer is None or pointer.version != rollout.rejected_version:
        return None
    for schedule in schedules:
        # `release` is the schedule's attempt whose version is in stages or live. A schedule that a restore has paused
        # takes no step, and so would not withdraw it.
        release = None if schedule.is_restored or schedule.is_removed else schedule.release
        if release is not None and release.has_written(pointer) and release.live_version is not None:
            return (
                f"A schedule promoted version {pointer.version}: it pauses, and returns the API to version "
                f"{release.live_version} within a few minutes."
            )
    command = f"edgetrain models promote {pointer.task} --version {rollout.settled_version or 'N'}"
    return f"The API still serves version {pointer.version}: to replace it, run `{command}`."


def announce_pause(schedules: Iterable[TaskSchedule]) -> str | None:
    """Return a sentence if a rollback will pause one of its task's `schedules`."""
    for schedule in schedules:
        if schedule.purpose == "retrain" and not (schedule.is_paused or schedule.is_removed):
            return (
                f"The schedule that retrains task {schedule.task} pauses: "
                f"`edgetrain schedule {schedule.task} --now` continues it."
            )
    return None


def add_still_served(models: ObjectStore, devices: DeviceStore, described: RolloutDocument) -> RolloutDocument:
    """Return the description of a roll-out, with its `still_served` if it has halted."""
    if described.state != "HALTED":
        return described
    warning = warn_if_still_served(models, devices.schedules.schedules(described.task), devices.rollout(described.task))
    return described.model_copy(update={"still_served": warning})
