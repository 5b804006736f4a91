"""Decide how long idle devices pause between polls, and how long a run has to wait for them (docs/adr/0019).

Devices *poll* the API for work and models. In a large idle fleet they *sleep*, which means that they pause longer, to
save requests. An *appointment* is a time in which a task's devices should be awake. A *roll-out* gives a version to
devices, possibly in *stages* of growing shares, each of which waits `wait_seconds` for the devices' reports. The
`Census` has a row for each device of a sample, grouped by task. *Jitter* is the random part of a pause.
"""

import math
from collections.abc import Iterable
from datetime import datetime
from typing import Final

from edgetrain import limits
from edgetrain.contracts import Rollout
from edgetrain.contracts.schedules import Appointment
from edgetrain.federated.fleet.pace import MIN_RATE, UNKNOWN_TASK, Census

#: A device is asked for this many reports during a stage's wait, unless the fleet is too large for that. It may also
#: upload its counts of inputs and answers at most this often in that time.
REPORTS_PER_STAGE: Final = 4


def compute_idle_pause(devices: float) -> int:
    """Return the seconds between two polls in an idle fleet of this size.

    `devices` is an estimate from the sample. A device's usual interval applies if that is longer.
    """
    return min(limits.MAX_SLEEP_SECONDS, round(limits.SLEEP_SECONDS_PER_DEVICE * devices))


def shorten_for_appointments(pause: int, appointments: Iterable[Appointment], now: float) -> int:
    """Shorten a pause so that it ends by the next appointment, also with a device's jitter.

    Return 0 during an appointment.
    """
    left = min((one.begins_at - now for one in appointments if now < one.ends_at), default=math.inf)
    return max(0, int(min(pause, left / (1 + limits.DEVICE_JITTER))))


def is_rollout_recent(rollout: Rollout, now: float) -> bool:
    """Return whether a roll-out keeps devices awake: during its stages, and for `AWAKE_SECONDS` after a change."""
    # The last check of the stages counts as a change, too.
    times = [rollout.changed_at, None if rollout.stages is None else rollout.stages.checked_at]
    changed_at = max(datetime.fromisoformat(time).timestamp() for time in times if time is not None)
    return rollout.is_staged or now < changed_at + limits.AWAKE_SECONDS


def compute_stage_report_seconds(wait_seconds: int, devices: float) -> int:
    """Return the seconds between a device's reports during a stage.

    The interval grows with the fleet, to keep these reports within `MIN_RATE` requests a second. But it never exceeds
    the usual interval between reports.
    """
    return min(limits.DEVICE_REPORT_SECONDS, math.ceil(max(wait_seconds / REPORTS_PER_STAGE, devices / MIN_RATE)))


def compute_waking_seconds(census: Census, task: str) -> int:
    """Return the seconds within which all of a task's sleeping devices ask for work again; 0 if none sleeps.

    That is a whole pause, because a device outside the sample may just have begun one.
    Devices that asked before the task had a program are in the group `UNKNOWN_TASK`, and count, too.
    """
    rows = (row for group in (task, UNKNOWN_TASK) for row in census.group(group).rows.values())
    return math.ceil(max((row.sleep_seconds or 0 for row in rows), default=0) * (1 + limits.DEVICE_JITTER))
