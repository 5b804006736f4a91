"""Decide which version each device runs during a roll-out, and when a roll-out halts.

A *roll-out* gives a new version to a percentage of a task's devices, while the others keep the previous one.
`selection.py` chooses them. If enough devices report that the version fails, the roll-out halts, and all return to the
previous one.

An *order* is the signed part of a roll-out, which names both versions. Its *sequence* rises whenever it is signed
again, as for another percentage. Operators see the roll-out's `number` instead, which stays the same.
"""

import math
from collections.abc import Collection
from datetime import datetime

from edgetrain import limits
from edgetrain.contracts import DeviceReport, Rollout, VersionFailure
from edgetrain.federated.fleet.selection import Candidates, count_selected, make_selector, select
from edgetrain.federated.protocol.features import (
    EDGETRAIN,
    MANY_OBJECTS,
    ONNX_RUNTIME,
    TASK_FORMAT_2,
    TOKENS,
    list_lacking,
)


def set_percent(rollout: Rollout, percent: int, candidates: Candidates, now: datetime) -> Rollout:
    """Return a roll-out to this percentage of its task's devices."""
    return fit_share(rollout, percent, candidates).model_copy(update={"changed_at": now.isoformat(timespec="seconds")})


def fit_share(rollout: Rollout, percent: int, candidates: Candidates) -> Rollout:
    """Return a roll-out that selects this percentage of the devices as they are now."""
    if rollout.stages is None or not rollout.stages.plan.compares_answers:
        candidates = candidates._replace(sharing=frozenset())
    selection = select(rollout, percent, candidates)
    return count_chosen(rollout.model_copy(update={"percent": percent, "selection": selection}), candidates)


def count_chosen(rollout: Rollout, candidates: Candidates) -> Rollout:
    """Return a roll-out with the number of its selected devices, and of the failures that halt it."""
    chosen = count_selected(rollout, candidates)
    return rollout.model_copy(update={"chosen": chosen, "halts_at": failures_that_halt(chosen)})


def version_for(rollout: Rollout, device: str) -> int | None:
    """Return the version that a device should run now; None if there is none yet."""
    order = rollout.ordered
    return order.version if rollout.state == "ROLLING" and make_selector(rollout)(device) else order.previous


def find_lack(rollout: Rollout | None, device: str, features: Collection[str]) -> str | None:
    """Return a feature that a device lacks to run its version, or None if it has all that are required."""
    version = None if rollout is None else version_for(rollout, device)
    required = () if rollout is None or version is None else rollout.requires.get(version, ())
    return next(iter(list_lacking(required, features)), None)


def advise_upgrade(version: int | None, lack: str) -> str:
    """Return what has to be done on a device that lacks a feature for a version, for its owner and for the operator."""
    if lack == EDGETRAIN:
        return "upgrade Edgetrain on the device: its release gets no further versions or rounds from this deployment"
    if lack == ONNX_RUNTIME:
        return f"run `pip install onnxruntime` on the device: version {version} is an ONNX model"
    if lack == TOKENS:
        return f"upgrade Edgetrain on the device, and run `pip install tokenizers`: version {version} has a tokenizer"
    reasons = {
        TASK_FORMAT_2: "has a format that it cannot read",
        MANY_OBJECTS: f"reports more than {limits.USUAL_DETECTIONS} objects in an image, which it cannot do",
    }
    reason = reasons.get(lack, f"requires the feature {lack}, which it lacks")
    return f"upgrade Edgetrain on the device: version {version} {reason}"


def renumber_failure(failure: VersionFailure | None, rollout: Rollout | None) -> VersionFailure | None:
    """Return a failure as operators see it: one in the current roll-out gets the number that they know it by."""
    if failure is None or rollout is None or not rollout.has_order(failure.sequence):
        return failure
    return failure.model_copy(update={"sequence": rollout.number})


def failures_that_halt(chosen: int) -> int:
    """Return how many devices must report a failure before a roll-out to `chosen` devices halts."""
    share = math.ceil(chosen * limits.ROLLOUT_FAILED_SHARE)
    return min(max(share, 1), limits.ROLLOUT_FAILED_DEVICES)


def stands_still(rollout: Rollout, device: str, report: DeviceReport, now: datetime) -> bool:
    """Return whether a device's report shows that the roll-out has stalled.

    That is the case if the roll-out has covered only a part of the devices for a week,
    or if this device has not run its assigned version for a day and reports no failure of it.
    Devices update before they report, so a device that was offline does not count as stalled.
    """
    # A halted roll-out is not meant to advance, and one with running stages advances by itself.
    if rollout.state == "HALTED" or rollout.is_staged:
        return False
    age = (now - datetime.fromisoformat(rollout.changed_at)).total_seconds()
    if rollout.percent < 100 and age > limits.ROLLOUT_PART_SECONDS:
        return True
    assigned = version_for(rollout, device)
    has_failed = report.failure is not None and rollout.has_order(report.failure.sequence)
    return age > limits.ROLLOUT_TAKEN_SECONDS and assigned not in {None, report.version} and not has_failed
