"""Store the summaries of large fleets, so that no request has to sample them (ADR 86).

WatchFleet calls this each minute. One call of it is a *tick*.
"""

from collections.abc import Iterable
from datetime import datetime
from typing import Final

from edgetrain import limits
from edgetrain.contracts import Rollout
from edgetrain.server.operations.allowance import Allowance
from edgetrain.server.operations.failures import Failures
from edgetrain.server.state.fleet.devices import DeviceStore

ALLOWANCE: Final = Allowance(processor_seconds=1, seconds=3)


def summarize_fleets(devices: DeviceStore, rollouts: Iterable[Rollout], now: datetime) -> None:
    """Renew the summaries that are due, of the tasks that have a roll-out or whose clients ask for work.

    All tasks' devices are rows of one partition, so a tick ends this job once it has read a full sample's worth.
    """
    at = now.timestamp()
    # The group of clients that ask for work is their task. The names of other groups begin with a slash.
    asked_for = {row.group for row in devices.pollers.current(at) if not row.group.startswith("/")}
    by_task = {rollout.ordered.task: rollout for rollout in rollouts}
    failures = Failures()
    read = 0
    for task in ALLOWANCE.take_shuffled(asked_for | by_task.keys()):
        with failures.collect(task):
            read += devices.task_devices.renew_summary(task, at, by_task.get(task))
        if read >= limits.SAMPLED_DEVICES:
            break
    failures.raise_first()
