"""Promote an attempt's version, or start its stages. Neither replaces what a person has released meanwhile."""

from edgetrain import keys
from edgetrain.contracts import Manifest, ServedPointer, VersionPromotion
from edgetrain.contracts.devices import StagePlan
from edgetrain.contracts.schedules import Attempt
from edgetrain.errors import ObjectNotFound
from edgetrain.server.operations.schedules.services import EdgeServices, RetrainingStores, explain_failure
from edgetrain.server.state.live_version import find_live_version, read_served_pointer
from edgetrain.server.state.schedules import is_rollout_allowed


def promote_version(services: EdgeServices, attempt: Attempt, version: int) -> Attempt:
    """Let the state machine `Promotion` test the version and make it live.

    Once that has ended, return the next phase.
    """
    stores = services.stores
    if (execution := services.promotions.named(attempt.id)) is not None:
        if execution.status == "SUCCEEDED":
            return note_promotion(stores, attempt)
        return attempt if execution.status == "RUNNING" else attempt.end("failed", explain_failure(execution))
    pointer = read_served_pointer(stores.models, attempt.task)
    if pointer is not None and pointer.version == version:  # a person was faster
        return attempt.replace(phase="rolling_out")
    live = find_live_version(stores.models, stores.devices, attempt.task)
    if live not in (attempt.live_version, version):
        return end_overtaken(attempt, f"version {live} went live meanwhile")
    start_promotion(services, attempt.id, attempt.task, version, pointer)
    return attempt


def start_promotion(services: EdgeServices, name: str, task: str, version: int, replaced: ServedPointer | None) -> None:
    """Start a promotion that replaces only this pointer. Nothing starts if that has changed already."""
    try:
        before = services.stores.models.get(keys.served_pointer(task)).decode()
    except ObjectNotFound:
        before = None
    if replaced == (None if before is None else ServedPointer.model_validate_json(before)):
        # ServeVersion finds the endpoint itself.
        promotion = VersionPromotion(id=name, task=task, version=version, endpoint="", before=before)
        services.promotions.start(name, promotion.model_dump_json())


def note_promotion(stores: RetrainingStores, attempt: Attempt) -> Attempt:
    """Return an attempt in the phase after its own promotion, with the time that tells this from a person's."""
    pointer = read_served_pointer(stores.models, attempt.task)
    if pointer is None or pointer.version != attempt.version:
        return attempt.end("promoted", "another version went live after it")
    return attempt.replace(phase="rolling_out", promoted_at=pointer.promoted_at)


def is_served(stores: RetrainingStores, attempt: Attempt) -> bool:
    """Return whether the API serves an attempt's version."""
    pointer = read_served_pointer(stores.models, attempt.task)
    return pointer is not None and pointer.version == attempt.version


def end_overtaken(attempt: Attempt, cause: str) -> Attempt:
    """End an attempt that gives way to a person's release. The same data count as new afterwards."""
    return attempt.replace(data_state=None).end("skipped", f"{cause}, so version {attempt.version} was not promoted")


def roll_out_version(services: EdgeServices, plan: StagePlan, attempt: Attempt, new: Manifest) -> Attempt:
    """Start a version's roll-out, and end the attempt.

    WatchFleet advances the stages, and `follow_release` waits for them.
    """
    stores = services.stores
    current = stores.devices.rollout(new.task)
    is_live = is_served(stores, attempt)
    # If the roll-out has this version already, an earlier tick or a person has started it, and nothing is started
    # again.
    begun = attempt.end("promoted" if is_live else "in_stages")
    if current is not None and new.version in (current.ordered.version, current.rejected_version):
        return begun.replace(rollout=current.number)
    if services.roll_out is None:
        cause = "no function may sign (api_rollouts=no)"
    elif not is_rollout_allowed(stores.models, new.task, plan):
        return attempt.end("failed", "ModelsBucket does not allow these stages: set the schedule again")
    elif current is not None and (
        current.is_staged or current.ordered.version > new.version or current.ordered.ordered_at > attempt.due_at
    ):
        cause = f"version {current.ordered.version} was rolled out meanwhile"
    elif (live := find_live_version(stores.models, stores.devices, new.task)) != attempt.live_version and not is_live:
        return end_overtaken(attempt, f"version {live} went live meanwhile")
    else:
        return begun.replace(rollout=services.roll_out(new, plan.percents[0], plan=plan).sequence)
    why = f"it was not rolled out, because {cause}: `edgetrain models rollout {new.task} {new.version}` does that"
    if is_live:
        return attempt.end("promoted", why)
    command = f"edgetrain models promote {new.task} --version {new.version}"
    return attempt.end("needs_person", f"{why}, and `{command}` makes it live")
