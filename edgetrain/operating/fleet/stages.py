"""Check that a deployment can roll out in stages, and follow such a roll-out.

A roll-out in stages gives a version to a growing percentage of the devices. The function WatchFleet advances or halts
it, also when nobody follows it. *Counts* are the histograms of inputs and answers that devices may share.

`Models.rollout` calls `check_stages` before it begins the roll-out, and `follow_stages` if the user wants to wait for
it. A `StagePlan` has the percentages, and the shortest time of each stage. `devices` is the state table's store of
devices and roll-outs, and `note` shows a sentence to the user. A *tick* is one call of WatchFleet.
"""

import time
from collections.abc import Callable
from datetime import UTC, datetime

from edgetrain import limits
from edgetrain.cloud import outputs, ticks
from edgetrain.cloud.connection import Connection
from edgetrain.contracts.devices import RolloutDocument, StagePlan
from edgetrain.errors import RolloutChanged, TransientError
from edgetrain.federated.fleet.stage_plans import describe_evidence, describe_progress
from edgetrain.federated.fleet.stages import is_check_due
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.stage_checks import check_evidence
from edgetrain.server.state.fleet.task_devices import TaskDevices


def check_stages(
    connection: Connection, devices: DeviceStore, task: str, plan: StagePlan, note: Callable[[str], None]
) -> None:
    """Note what a plan's stages are judged by.

    Raises:
        NotDeployed: nothing would advance them.
        CountsNotShared: they demand counts that no device shares.
    """
    flat = outputs.read_outputs(connection)
    outputs.require(flat, ["WatchFleetFunction"], "the function that advances stages is", connection)
    note_evidence(devices.task_devices, task, plan, note)


def note_evidence(devices: TaskDevices, task: str, plan: StagePlan, note: Callable[[str], None]) -> None:
    """Note what a plan's stages are judged by, or raise `CountsNotShared`."""
    now = datetime.now(UTC).timestamp()
    check_evidence(devices, task, plan, now)
    note(describe_evidence(plan, is_shared=devices.summary(task, now).sharing_counts > 0))


def follow_stages(
    connection: Connection, devices: DeviceStore, begun: RolloutDocument, note: Callable[[str], None]
) -> RolloutDocument:
    """Note each change of a roll-out's stages, and return it when it is complete or has halted.

    `begun` is the result of the call that began the roll-out. Interrupting this function does not stop the roll-out.

    Raises:
        RolloutChanged: another roll-out or a rollback has replaced it.
    """
    last_progress = None
    while True:
        row = devices.rollout(begun.task)
        # A document's `sequence` is the `number` of its roll-out.
        if row is None or row.stages is None or row.number != begun.sequence:
            raise RolloutChanged(
                f"another roll-out or a rollback has ended the stages of version {begun.version}: "
                "see `edgetrain devices list`"
            )
        latest = RolloutDocument.of(row)
        if not row.is_staged:
            # The stages have ended. These three fields come from the call that began the roll-out.
            return latest.model_copy(
                update={"notice": begun.notice, "warning": begun.warning, "comparison": begun.comparison}
            )
        if (progress := describe_progress(latest)) and progress != last_progress:
            note(last_progress := progress)
        # After its first wait, a stage is judged `STAGE_CHECKS` times in each further one. This looks as often, but at
        # most every 2 seconds, and at least once in each of WatchFleet's own intervals.
        time.sleep(min(max(row.stages.plan.wait_seconds / limits.STAGE_CHECKS, 2), limits.TICK_SECONDS))
        # WatchFleet runs once a minute by itself. Invoking it here lets shorter stages end on time.
        if is_check_due(row.stages, datetime.now(UTC)):
            try:
                ticks.invoke_tick(connection, "WatchFleet")
            except TransientError as error:
                note(str(error))
