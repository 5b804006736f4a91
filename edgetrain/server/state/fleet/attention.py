"""Flag a version for an operator's attention, after drift or a bad evaluation.

An `Attention` is a row of the state table that shows the operator a problem. Its `kind` says where that was found:
`devices` or `endpoint` for *drift*, a change in the inputs or answers there, or `evaluation`. A *point* is one stored
judgement of drift, or the result of one evaluation.

A finding is flagged only while devices or the endpoint run that version, because nothing needs to be done about any
other. WatchFleet (`server/operations/signals.py`) and `server/rounds/evaluate_version.py` call `raise_attention`.
WatchFleet also calls `is_in_use` for stored entries, to find those that no longer matter.
"""

from collections.abc import Sequence

from edgetrain.contracts.drift import Attention, DriftPoint, EvaluationPoint
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.live_version import find_live_version
from edgetrain.storage.base import ObjectStore


def raise_attention(
    devices: DeviceStore, models: ObjectStore, task: str, point: DriftPoint | EvaluationPoint, causes: Sequence[str]
) -> None:
    """Store the finding of a `point` as needing attention, if its version is in use.

    An entry that exists already keeps its `since`, unless `is_alarming` has changed. `causes` name the separate
    reasons, if there can be several: each new one counts as a new finding. `models` is ModelsBucket.
    """
    attention = Attention(
        task=task,
        kind=point.place if isinstance(point, DriftPoint) else "evaluation",
        version=point.version,
        since=point.at,
        is_alarming=point.is_alarming,
        summary=point.summary,
        causes=tuple(causes) or None,
    )
    if is_in_use(devices, models, attention):
        devices.monitoring.renew_attention(attention)


def is_in_use(devices: DeviceStore, models: ObjectStore, attention: Attention) -> bool:
    """Return whether the version that needs attention runs where it was found.

    For drift that is on devices or at the endpoint, by the entry's kind. For an evaluation, either counts.
    """
    if attention.kind != "devices":
        # With None for the devices, only promotions count, and not roll-outs.
        live = find_live_version(models, None, attention.task)
        if attention.kind == "endpoint":
            # Before the first promotion, an endpoint runs the version that came with it.
            return live in (None, attention.version)
        if live == attention.version:
            return True
    # The roll-out's order names two versions: the new `version`, and the `previous` one.
    rollout = devices.rollout(attention.task)
    if rollout is None:
        return False
    # Devices run a roll-out's version unless it has halted. They run the previous one after a halt, or if the roll-out
    # does not select them.
    if attention.version == rollout.ordered.version and rollout.state == "ROLLING":
        return True
    return attention.version == rollout.ordered.previous and (rollout.state == "HALTED" or rollout.percent < 100)
