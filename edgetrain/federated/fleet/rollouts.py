"""Decide which version each device runs during a roll-out, and when a roll-out halts.

A *roll-out* gives a new version to a percentage of a task's devices, while the others keep the previous one.
`selection.py` chooses them. If enough devices report that the version fails, the roll-out halts, and all return to the
previous one.

An *order* is the signed part of a roll-out, which names both versions. Its *sequence* rises whenever it is signed
again, as for another percentage. Operators see the roll-out's `number` instead, which stays the same.
"""

import math
from collections.abc import Mapping
from datetime import datetime

from edgetrain import limits
from edgetrain.contracts import DeviceReport, Rollout, VersionFailure
from edgetrain.contracts.devices import Lack
from edgetrain.federated.fleet.selection import Candidates, count_selected, make_selector, select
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
