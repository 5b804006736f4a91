"""Keep the API in step with the devices for a version that a schedule has released, by following its roll-out.

RunSchedules (`run_schedules.py`) calls `follow_release` each minute for the schedules that retrain, and stores
what it returns. An *attempt* is a schedule's work for one due time. The schedule's *release* is the ended attempt
whose version is still followed. Its `outcome` says where that version is:

- `in_stages`: a growing share of the devices gets it. It is promoted once it has passed all stages.
- `promoted`: the API serves it.
- `withdrawn`: the roll-out has *rejected* it, by a halt after failures or by an operator's rollback. If the schedule
  has promoted it, the API returns to the release's `live_version`, the one that was live before.

A promotion is an execution of the state machine `Promotion`, and `services.promotions.named` finds one by its name.
Nothing here waits for it: a function returns the release unchanged, and is called again a minute later.
"""

from edgetrain.contracts import Rollout
from edgetrain.contracts.schedules import Attempt
from edgetrain.server.operations.schedules.releasing import end_overtaken, promote_version, start_promotion
from edgetrain.server.operations.schedules.services import EdgeServices, explain_failure
from edgetrain.server.state.live_version import read_served_pointer
from edgetrain.server.state.rejection_pauses import describe_rejection


def follow_release(services: EdgeServices, release: Attempt, rollout: Rollout | None) -> Attempt | None:
    """Take the next step for a schedule's release, and return its attempt as it then is.

    None means that it is withdrawn, and that nothing is left to undo. `rollout` is the task's current one, which may be
    for another version by now.
    """
    if release.outcome == "withdrawn":
        return _undo_promotion(services, release)
    # A promotion that has begun is followed to its end, so that it can be undone.
    if release.outcome == "in_stages" and services.promotions.named(release.id) is not None:
        return _promote(services, release)
    if rollout is not None and rollout.rejected_version == release.version:
        return release.end("withdrawn", describe_rejection(rollout))
    if release.outcome == "promoted":
        return release
    if rollout is None or rollout.ordered.version != release.version:
        return end_overtaken(release, "another version was rolled out during its stages")
    # Its stages are still running.
    if rollout.is_staged:
        return release
    # A person has replaced the stages by a roll-out that does not give the version to all devices.
    if rollout.stages is None and not rollout.is_settled:
        command = f"edgetrain models promote {release.task} --version {release.version}"
        return release.end("needs_person", f"its stages were ended by hand. To promote it, run `{command}`")
    return _promote(services, release)


def _promote(services: EdgeServices, release: Attempt) -> Attempt:
    """Start the promotion of a release, or look at its result. After a success, the release ends as `promoted`.

    `promote_version` reports success by moving the attempt to the phase `rolling_out`, which a release has behind it.
    """
    stepped = promote_version(services, release, release.version or 0)
    return stepped.end("promoted") if stepped.phase == "rolling_out" else stepped


def _undo_promotion(services: EdgeServices, release: Attempt) -> Attempt | None:
    """Return the API to the version that the schedule has replaced, unless a person has promoted one since.

    The result is None if that is done or not needed, the unchanged release while it is in progress, or a failed one.
    """
    pointer = read_served_pointer(services.stores.models, release.task)
    # The pointer names the version that the API serves. `has_written` is whether this release's promotion set it.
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
