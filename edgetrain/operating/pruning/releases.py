"""Finds the versions that endpoints and devices run, are about to run, or may return to.

`edgetrain prune` must not delete these. To *promote* a version is to make it *live* at the endpoint, which the task's
*pointer* records. A *roll-out* brings a version to devices. A *schedule* retrains a task at set times, and each of
these trainings is an *attempt*.
"""

from collections.abc import Iterator, Sequence

from edgetrain.cloud.connection import Connection
from edgetrain.cloud.federation import Federation
from edgetrain.cloud.outputs import read_outputs
from edgetrain.contracts import VersionPromotion
from edgetrain.server.state.central.promotions import Promotions
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.live_version import read_served_pointer
from edgetrain.server.state.schedules import ScheduleStore
from edgetrain.storage.executions import StepFunctionsExecutions
from edgetrain.storage.rows import TableRows


def list_released(
    connection: Connection, federation: Federation, task: str, versions: Sequence[int]
) -> Iterator[tuple[int | None, str]]:
    """Yield the versions of a task that are in use, each with the reason.

    `federation` has the deployment's buckets and its stacks' outputs. `versions` are the task's versions, and only
    serve to find the one before the live version. A version may be yielded several times, or not be among them. None
    stands for no version, and is to be ignored.
    """
    outputs = federation.outputs
    rows = TableRows(connection.client("dynamodb"), outputs.ledger_table)
    # `current` is the attempt in progress, and `release` is the ended one whose version is being released, is live, or
    # is being withdrawn. An attempt's `live_version` is the one that its own version is compared with.
    attempts = (one for row in ScheduleStore(rows).schedules(task) for one in (row.current, row.release))
    for attempt in filter(None, attempts):
        for version in (attempt.version, attempt.live_version):
            yield version, f"attempt {attempt.id} of its schedule uses it"
    # Running promotions are listed before the pointer is read, so that one which ends meanwhile is found in either.
    if (arn := read_outputs(connection).get("PromotionArn")) is not None:
        for execution in StepFunctionsExecutions(connection.client("stepfunctions"), arn).list_running():
            if (promotion := VersionPromotion.model_validate_json(execution.input or "")).task == task:
                yield promotion.version, "being promoted"
    if (live := read_served_pointer(federation.models, task)) is not None:
        yield live.version, "live"
        if (previous := Promotions(connection.client("s3"), outputs.models_bucket).read_previous(task)) is not None:
            yield previous, "live before the last promotion"
        else:
            # No earlier live version is recorded, so the next lower one is kept for a rollback.
            yield max((one for one in versions if one < live.version), default=None), "the one before the live version"
    elif task in outputs.endpoints:
        # A task's own endpoint serves version 1 until something is promoted.
        yield 1, "its endpoint's first version"
    yield from list_on_devices(DeviceStore(rows), task)


def list_on_devices(devices: DeviceStore, task: str) -> Iterator[tuple[int | None, str]]:
    """Yield the two versions of a task's roll-out, and those in the last reports of devices that are not revoked."""
    if (rollout := devices.rollout(task)) is not None:
        # `ordered` is the roll-out as it was requested. Its `previous` is the version to which devices return.
        yield rollout.ordered.version, "rolled out"
        yield rollout.ordered.previous, "the roll-out's fallback"
    names = {row.device: row.name for row in devices.devices() if row.revoked_at is None}
    for row in devices.reports():
        if row.report.task == task and row.device in names:
            yield row.report.version, f"device {names[row.device]} runs it"
