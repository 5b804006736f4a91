"""Promote an attempt's version, and start its roll-out. Neither replaces what a person has released meanwhile."""

from edgetrain import keys
from edgetrain.contracts import Manifest, VersionPromotion
from edgetrain.contracts.devices import StagePlan
from edgetrain.contracts.schedules import Attempt
from edgetrain.errors import ObjectNotFound
from edgetrain.server.operations.schedules.services import EdgeServices, explain_failure
from edgetrain.server.state.live_version import find_live_version
from edgetrain.server.state.schedules import is_rollout_allowed


def promote_version(services: EdgeServices, attempt: Attempt, new: Manifest) -> Attempt:
    """Let the state machine `Promotion` test the version and make it live. Once it has ended, return the next phase."""
    stores, execution = services.stores, services.promotions.named(attempt.id)
    if execution is not None:
        if execution.status == "SUCCEEDED":
            return attempt.replace(phase="rolling_out")
        return attempt if execution.status == "RUNNING" else attempt.end("failed", explain_failure(execution))
    try:
        before = stores.models.get(keys.served_pointer(new.task)).decode()
    except ObjectNotFound:
        before = None
    live = find_live_version(stores.models, stores.devices, new.task)
    if live not in (attempt.live_version, new.version):
        why = f"version {live} went live meanwhile, so version {new.version} was not promoted"
        return attempt.replace(data_state=None).end("skipped", why)
    # ServeVersion finds the endpoint itself.
    promotion = VersionPromotion(id=attempt.id, task=new.task, version=new.version, endpoint="", before=before)
    services.promotions.start(attempt.id, promotion.model_dump_json())
    return attempt


def roll_out_version(services: EdgeServices, plan: StagePlan, attempt: Attempt, new: Manifest) -> Attempt:
    """Start the roll-out of a promoted version, and end the attempt. WatchFleet advances the stages."""
    stores = services.stores
    current = stores.devices.rollout(new.task)
    if current is not None and current.ordered.version == new.version:
        return attempt.replace(rollout=current.number).end("promoted")
    if services.roll_out is None:
        cause = "no function may sign (api_rollouts=no)"
    elif not is_rollout_allowed(stores.models, new.task, plan):
        return attempt.end(
            "failed", "it was promoted, but ModelsBucket does not allow these stages: set the schedule again"
        )
    elif current is not None and (
        current.is_staged or current.ordered.version > new.version or current.ordered.ordered_at > attempt.due_at
    ):
        cause = f"version {current.ordered.version} was rolled out meanwhile"
    elif (live := find_live_version(stores.models, stores.devices, new.task)) != new.version:
        cause = f"version {live} went live after it"
    else:
        return attempt.replace(rollout=services.roll_out(new, plan.percents[0], plan=plan).sequence).end("promoted")
    command = f"edgetrain models rollout {new.task} {new.version}"
    return attempt.end("promoted", f"it was not rolled out, because {cause}: `{command}` does that")
