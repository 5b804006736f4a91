"""Word the warnings after a halt or a rollback has taken a version from the devices.

A roll-out does not change what the API serves, so the rejected version may still answer there. A rollback also pauses
the task's retraining schedule.

A staged roll-out *halts* by itself if the new version does badly, and a *rollback* is an operator's return to the
previous version. Either *rejects* the new version. The *pointer* in ModelsBucket (`models`) names the version that the
API serves. A *schedule* retrains or evaluates a task periodically, and each time is an *attempt*, which may promote and
roll out its version.

These functions only read, and return sentences. Their callers are the rollback (`fleet/rollouts.py`), the schedules,
and the SDK's descriptions of roll-outs.
"""

from collections.abc import Iterable

from edgetrain.contracts import Rollout
from edgetrain.contracts.devices import RolloutDocument
from edgetrain.contracts.schedules import TaskSchedule
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.live_version import read_served_pointer
from edgetrain.storage.base import ObjectStore


def warn_if_still_served(models: ObjectStore, schedules: Iterable[TaskSchedule], rollout: Rollout | None) -> str | None:
    """Return a warning if the API still serves the version that a roll-out has rejected, and otherwise None.

    `schedules` are those of the roll-out's task. If one of them has promoted the version, it will also withdraw it, and
    the sentence says so. Otherwise the sentence has the command with which the operator replaces it.
    """
    if rollout is None or rollout.rejected_version is None:
        return None
    pointer = read_served_pointer(models, rollout.ordered.task)
    if pointer is None or pointer.version != rollout.rejected_version:
        return None
    for schedule in schedules:
        # `release` is the schedule's attempt whose version is in stages or live. A schedule that was paused when a
        # backup was restored (`is_restored`) takes no step, and so would not withdraw it.
        release = None if schedule.is_restored or schedule.is_removed else schedule.release
        # The attempt itself has made this promotion, and knows the version that was live before, to which it can
        # return.
        if release is not None and release.has_written(pointer) and release.live_version is not None:
            return (
                f"A schedule promoted version {pointer.version}: it pauses, and returns the API to version "
                f"{release.live_version} within a few minutes."
            )
    # `settled_version` is the version that is known to work on the devices. Without one, `N` is a placeholder.
    command = f"edgetrain models promote {pointer.task} --version {rollout.settled_version or 'N'}"
    return f"The API still serves version {pointer.version}: to replace it, run `{command}`."


def announce_pause(schedules: Iterable[TaskSchedule]) -> str | None:
    """Return a sentence if a rollback will pause the retraining schedule among a task's `schedules`, or None."""
    for schedule in schedules:
        if schedule.purpose == "retrain" and not (schedule.is_paused or schedule.is_removed):
            return (
                f"The schedule that retrains task {schedule.task} pauses: "
                f"`edgetrain schedule {schedule.task} --resume` continues it."
            )
    return None


def add_still_served(models: ObjectStore, devices: DeviceStore, described: RolloutDocument) -> RolloutDocument:
    """Return the description of a roll-out. If it has halted, its `still_served` is set by `warn_if_still_served`."""
    if described.state != "HALTED":
        return described
    warning = warn_if_still_served(models, devices.schedules.schedules(described.task), devices.rollout(described.task))
    return described.model_copy(update={"still_served": warning})
