"""Release the version that a schedule has trained: promote it, or start its roll-out in stages.

RunSchedules (`run_schedules.py`) calls `promote_version` for an attempt in the phase `promoting`, and
`roll_out_version` in the phase `rolling_out`. `fates.py` also promotes through this module, when a roll-out has passed
its stages or is withdrawn. Nothing here replaces a version that a person has released meanwhile.

An *attempt* is a schedule's work at one due time. `attempt.version` is the version that it has trained, and
`attempt.live_version` the one that was live when it was planned. A *tick* is one call of RunSchedules, each minute.
Ticks may be repeated and never wait, so each function first checks what has already happened. It returns a copy of the
attempt for the caller to store, or the same attempt if that has to wait.

The *pointer* is the task's `served.json` in ModelsBucket, which names the live version. A roll-out's *order* is its
signed part: `ordered.version` is the version that it brings to the devices.
"""

from edgetrain import keys
from edgetrain.contracts import Manifest, ServedPointer, VersionPromotion
from edgetrain.contracts.devices import StagePlan
from edgetrain.contracts.schedules import Attempt
from edgetrain.contracts.seen import SeenRollout
from edgetrain.errors import ChangedMeanwhile, ObjectNotFound
from edgetrain.server.operations.schedules.services import EdgeServices, RetrainingStores, explain_failure
from edgetrain.server.state.live_version import find_live_version, read_served_pointer
from edgetrain.server.state.schedules import is_rollout_allowed


def promote_version(services: EdgeServices, attempt: Attempt, version: int) -> Attempt:
    """Let the state machine `Promotion` test the version and make it live.

    Its execution is named after the attempt. The attempt is returned unchanged until that has ended. After a success,
    the phase is `rolling_out`, in which the caller ends the attempt if the schedule has no stages.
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
    """Start the execution `name`, which promotes a version only if the task's pointer is still `replaced`.

    Nothing starts if the pointer has changed already. `replaced` is None if no version was promoted before.
    """
    # The execution gets the pointer's exact text, and not the parsed record, so the text is read here.
    try:
        before = services.stores.models.get(keys.served_pointer(task)).decode()
    except ObjectNotFound:
        before = None
    if replaced == (None if before is None else ServedPointer.model_validate_json(before)):
        # ServeVersion finds the endpoint itself.
        promotion = VersionPromotion(id=name, task=task, version=version, endpoint="", before=before)
        services.promotions.start(name, promotion.model_dump_json())


def note_promotion(stores: RetrainingStores, attempt: Attempt) -> Attempt:
    """Return an attempt whose own promotion has succeeded, in the phase `rolling_out`.

    It gets the pointer's `promoted_at`, which later distinguishes this promotion from a person's. If the pointer
    already names another version, the attempt ends.
    """
    pointer = read_served_pointer(stores.models, attempt.task)
    if pointer is None or pointer.version != attempt.version:
        return attempt.end("promoted", "another version went live after it")
    return attempt.replace(phase="rolling_out", promoted_at=pointer.promoted_at)


def is_served(stores: RetrainingStores, attempt: Attempt) -> bool:
    """Return whether the API serves an attempt's version."""
    pointer = read_served_pointer(stores.models, attempt.task)
    return pointer is not None and pointer.version == attempt.version


def end_overtaken(attempt: Attempt, cause: str) -> Attempt:
    """End an attempt that gives way to a person's release.

    Its `data_state` is removed, so that the next attempt takes the same data as new.
    """
    return attempt.replace(data_state=None).end("skipped", f"{cause}, so version {attempt.version} was not promoted")


def roll_out_version(services: EdgeServices, plan: StagePlan, attempt: Attempt, new: Manifest) -> Attempt:
    """Start a version's roll-out, and end the attempt.

    WatchFleet advances the stages, and `follow_release` in `fates.py` waits for them. If the roll-out cannot start, the
    attempt's outcome says why.
    """
    stores = services.stores
    current = stores.devices.rollout(new.task)
    is_live = is_served(stores, attempt)
    # The attempt as it ends if the roll-out has begun.
    begun = attempt.end("promoted" if is_live else "in_stages")
    # An earlier tick or a person has already started a roll-out of this version, so it is not started again. That also
    # holds if it was halted or rolled back since, which makes it the `rejected_version`.
    if current is not None and new.version in (current.ordered.version, current.rejected_version):
        return begun.replace(rollout=current.number)
    if services.roll_out is None:
        cause = "no function may sign (api_rollouts=no)"
    # The schedule's row is not trusted to get an order signed. Its plan must equal the copy in ModelsBucket.
    elif not is_rollout_allowed(stores.models, new.task, plan):
        return attempt.end("failed", "ModelsBucket does not allow these stages: set the schedule again")
    # Another roll-out takes precedence if its stages still run, its version is newer, or it was ordered after this
    # attempt was due.
    elif current is not None and (
        current.is_staged or current.ordered.version > new.version or current.ordered.ordered_at > attempt.due_at
    ):
        cause = f"version {current.ordered.version} was rolled out meanwhile"
    elif (live := find_live_version(stores.models, stores.devices, new.task)) != attempt.live_version and not is_live:
        return end_overtaken(attempt, f"version {live} went live meanwhile")
    else:
        try:
            done = services.roll_out(new, plan.percents[0], plan=plan, seen=SeenRollout.of(current))
        except ChangedMeanwhile:
            return attempt  # the next tick decides again, with the roll-out that has come first
        return begun.replace(rollout=done.sequence)
    why = f"it was not rolled out, because {cause}: `edgetrain models rollout {new.task} {new.version}` does that"
    if is_live:
        return attempt.end("promoted", why)
    command = f"edgetrain models promote {new.task} --version {new.version}"
    return attempt.end("needs_person", f"{why}, and `{command}` makes it live")
