"""Give a schedule's version the same fate on the API as on the devices, by following the row of the task's roll-out."""

from datetime import datetime

from edgetrain.contracts import Rollout
from edgetrain.contracts.schedules import Attempt, TaskSchedule, format_time
from edgetrain.server.operations.schedules.releasing import end_overtaken, promote_version, start_promotion
from edgetrain.server.operations.schedules.services import EdgeServices, RetrainingStores, explain_failure
from edgetrain.server.state.live_version import read_served_pointer
from edgetrain.server.state.rejections import warn_if_still_served


def pause_after_rejection(
    stores: RetrainingStores, schedule: TaskSchedule, rollout: Rollout | None, now: datetime
) -> TaskSchedule:
    """Return the schedule, paused once for each halt or rollback since it was set.

    The reason follows what the API serves.
    """
    if rollout is None or rollout.rejected_version is None:
        return schedule
    if schedule.paused_by_rollout != rollout.number:
        # A rejection from before the schedule was set does not pause it. A roll-out's time has only whole seconds.
        if datetime.fromisoformat(rollout.changed_at) < datetime.fromisoformat(schedule.set_at).replace(microsecond=0):
            return schedule
        pause = {"is_paused": True, "paused_at": format_time(now), "paused_by_rollout": rollout.number}
        schedule = schedule.model_copy(update={**pause, "asked_at": None, "is_paused_by_operator": False})
    if not schedule.is_paused or schedule.is_paused_by_operator:
        return schedule
    warning = warn_if_still_served(stores.models, stores.schedules.schedules(schedule.task), rollout)
    return schedule.model_copy(update={"pause_reason": f"{_describe_rejection(rollout)}. {warning or ''}".strip()})


def follow_release(services: EdgeServices, release: Attempt, rollout: Rollout | None) -> Attempt | None:
    """Return the attempt of a schedule's latest release after its next step; None once it is withdrawn everywhere."""
    if release.outcome == "withdrawn":
        return _undo_promotion(services, release)
    # A promotion that has begun is followed to its end, so that it can be undone.
    if release.outcome == "in_stages" and services.promotions.named(release.id) is not None:
        return _promote(services, release)
    if rollout is not None and rollout.rejected_version == release.version:
        return release.end("withdrawn", _describe_rejection(rollout))
    if release.outcome == "promoted":
        return release
    if rollout is None or rollout.ordered.version != release.version:
        return end_overtaken(release, "another version was rolled out during its stages")
    if rollout.is_staged:
        return release
    # A person has replaced the stages by a roll-out that does not give the version to all devices.
    if rollout.stages is None and not rollout.is_settled:
        command = f"edgetrain models promote {release.task} --version {release.version}"
        return release.end("needs_person", f"its stages were ended by hand. To promote it, run `{command}`")
    return _promote(services, release)


def _promote(services: EdgeServices, release: Attempt) -> Attempt:
    """Take a step of the promotion. `promote_version` marks success by the phase `rolling_out`, which is over here."""
    stepped = promote_version(services, release, release.version or 0)
    return stepped.end("promoted") if stepped.phase == "rolling_out" else stepped


def _undo_promotion(services: EdgeServices, release: Attempt) -> Attempt | None:
    """Return the API to the version that the schedule has replaced, unless a person has promoted one since."""
    pointer = read_served_pointer(services.stores.models, release.task)
    if release.live_version is None or not release.has_written(pointer):
        return None
    name = f"{release.id}-return"
    execution = services.promotions.named(name)
    if execution is None:
        start_promotion(services, name, release.task, release.live_version, pointer)
    if execution is None or execution.status == "RUNNING":
        return release
    if execution.status == "SUCCEEDED":
        return None
    return release.end(
        "failed", f"the API did not return to version {release.live_version}: {explain_failure(execution)}"
    )


def _describe_rejection(rollout: Rollout) -> str:
    if rollout.state != "HALTED":
        return f"version {rollout.rejected_version} was rolled back"
    reason = f": {rollout.halt_reason.removesuffix('.')}" if rollout.halt_reason else ""
    return f"the roll-out of version {rollout.rejected_version} has halted{reason}"
