"""Decide which version each device runs during a roll-out, and when a roll-out halts.

A *roll-out* gives a new version to a percentage of a task's devices, while the others keep the previous one. No list of
the chosen devices is stored: a hash of the task, the device's id and the sequence of the roll-out's first order
decides. If enough devices report that the version fails, the roll-out halts, and all return to the previous version.

An *order* is the signed part of a roll-out, which names both versions. Its *sequence* rises whenever it is signed
again, as for another percentage. Operators see the roll-out's `number` instead, which stays the same.
"""

import hashlib
import math
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import NamedTuple

from edgetrain import limits
from edgetrain.contracts import DeviceReport, Rollout, RolloutOrder, VersionFailure
from edgetrain.contracts.devices import Lack
from edgetrain.federated.fleet.software import (
    APPLIES_THRESHOLDS,
    AVERAGES_BOXES,
    INPUT_KINDS,
    READS_TEXT,
    REPORTS_MANY_OBJECTS,
    RUNS_ANY_MODEL,
    RUNS_LEARNERS,
    RUNS_ONNX,
    SHAPES_NUMBERS,
    has_headers,
)

#: Number of equal parts into which devices are divided: a hundredth of a per cent each.
PARTS = 10_000
#: What is said about a version that a device cannot run before an upgrade. The braces stand for the device. The lacks
#: "onnxruntime" and "edgetrain" have no entry, because their messages have another form.
LACKS: Mapping[Lack | None, str] = {
    "text_columns": "has a column of free text, which {} cannot read",
    "input_kind": "takes a kind of input that {} cannot read",
    "learners": "has trees or another learner, which {} does not know",
    "average_boxes": "averages overlapping boxes, which {} cannot do",
    "many_objects": f"reports more than {limits.USUAL_DETECTIONS} objects in an image, which {{}} cannot do",
    "thresholds": "decides its classes by thresholds, which {} cannot do",
    "shaped_numbers": "predicts numbers for each step or pixel, which {} cannot do",
}


class Candidates(NamedTuple):
    """The devices that a roll-out can select: the ids of all or of a random sample, and the number of all."""

    ids: Sequence[str]
    total: int


def is_chosen(order: RolloutOrder, percent: int, device: str) -> bool:
    """Return whether a device is among the first `percent` of a roll-out.

    The result is stable: a device selected at 10 per cent is also selected at 20.
    Each roll-out begins with other devices. `order` has to be the roll-out's `first_order`.
    """
    return compute_first_percent(order, device) <= percent


def compute_first_percent(order: RolloutOrder, device: str) -> int:
    """Return the smallest percentage at which a roll-out selects a device."""
    digest = hashlib.sha256(f"{order.task}/{order.sequence}/{device}".encode()).digest()
    # The hash gives one of `PARTS` places, which is converted into a percentage from 1 to 100.
    return int.from_bytes(digest[:8]) % PARTS * 100 // PARTS + 1


def set_percent(rollout: Rollout, percent: int, candidates: Candidates, now: datetime) -> Rollout:
    """Return a roll-out to this percentage of its task's devices."""
    changed = rollout.model_copy(update={"percent": percent, "changed_at": now.isoformat(timespec="seconds")})
    return count_chosen(changed, candidates)


def count_chosen(rollout: Rollout, candidates: Candidates) -> Rollout:
    """Return a roll-out with the number of its selected devices, and of the failures that halt it."""
    # The signed order gets a new sequence at each renewal. With the first one, the selection stays the same.
    order = rollout.first_order
    percent = rollout.percent
    chosen = sum(is_chosen(order, percent, device) for device in candidates.ids)
    # If the ids are only a sample, the devices outside it count with their expected share.
    chosen += round((candidates.total - len(candidates.ids)) * percent / 100)
    return rollout.model_copy(update={"chosen": chosen, "halts_at": failures_that_halt(chosen)})


def version_for(rollout: Rollout, device: str) -> int | None:
    """Return the version that a device should run now; None if there is none yet."""
    order = rollout.first_order
    if rollout.state == "ROLLING" and is_chosen(order, rollout.percent, device):
        return order.version
    return order.previous


def find_lack(rollout: Rollout, device: str, headers: Mapping[str, str]) -> Lack | None:
    """Return what the device that sent these headers lacks to run its version, or None if it can run it.

    The names in `headers` are in lower case.
    """
    version = version_for(rollout, device)
    # The roll-out lists its versions that need some ability, and a device announces each of its abilities in a header
    # (`software.py`).
    if version in (rollout.onnx_models or ()) and not has_headers(headers, RUNS_ONNX):
        return "onnxruntime"
    if version in (rollout.not_detectors or ()) and not has_headers(headers, RUNS_ANY_MODEL):
        return "edgetrain"
    known = [name.strip() for name in headers.get(INPUT_KINDS.lower(), "").split(",")]
    if any(marked == version and kind not in known for marked, kind in rollout.input_kinds or ()):
        return "input_kind"
    needs: dict[Lack, tuple[tuple[int, ...] | None, Mapping[str, str]]] = {
        "learners": (rollout.learner_models, RUNS_LEARNERS),
        "text_columns": (rollout.text_models, READS_TEXT),
        "average_boxes": (rollout.averaging_models, AVERAGES_BOXES),
        "many_objects": (rollout.many_object_models, REPORTS_MANY_OBJECTS),
        "thresholds": (rollout.threshold_models, APPLIES_THRESHOLDS),
        "shaped_numbers": (rollout.shaped_models, SHAPES_NUMBERS),
    }
    for lack, (versions, wanted) in needs.items():
        if version in (versions or ()) and not has_headers(headers, wanted):
            return lack
    return None


def upgrade_advice(task: str, version: int | None, lack: Lack | None) -> str:
    """Return the message for a device that cannot run its version."""
    if lack == "onnxruntime":
        return (
            f"version {version} of task {task} is an ONNX model, and this device has no ONNX Runtime: "
            "run `pip install onnxruntime` on it, and upgrade Edgetrain if that does not help"
        )
    if lack in LACKS:
        return f"version {version} of task {task} {LACKS[lack].format('this device')}: upgrade Edgetrain on it"
    return (
        f"version {version} of task {task} is not a detector, and this device runs only detectors: "
        "upgrade Edgetrain on it"
    )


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
