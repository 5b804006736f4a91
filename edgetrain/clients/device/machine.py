"""Read the battery and the load of this machine from Linux or macOS, to decide whether a device trains now.

`joining.py` calls `Machine.availability` before it asks for work, and sends the result to the API, which gives no
ticket to a device with a low battery. `Machine.lacks` checks the owner's own conditions (`--only-when`) on the device.

The *load* is the system's load average: the mean number of processes that are running or waiting to run.
"""

import math
import os
import re
import subprocess
import sys
from collections.abc import Callable, Collection, Iterator
from pathlib import Path
from typing import Final

from edgetrain.clients.device.conditions import Condition
from edgetrain.contracts import Availability

#: Linux has a folder here for each power supply, with one small text file for each value.
SUPPLIES: Final = Path("/sys/class/power_supply")
#: Linux's state of a battery -> whether the machine is on mains power. `Unknown` says neither.
CHARGING: Final = {"Charging": True, "Full": True, "Not charging": True, "Discharging": False}
#: The time constant of the system's first load average.
LOAD_SECONDS: Final = 60
#: Prints the source of power and the batteries on macOS.
POWER_REPORT: Final = ("/usr/bin/pmset", "-g", "batt")


class Machine:
    """The battery and the load of this machine. Tests replace the sources from which they are read."""

    def __init__(
        self,
        supplies: Path = SUPPLIES,
        load: Callable[[], tuple[float, ...]] = os.getloadavg,
        times: Callable[[], os.times_result] = os.times,
    ) -> None:
        """Choose where the state is read from.

        Args:
            supplies: Linux's folder of power supplies.
            load: returns the load averages, beginning with that of the last minute.
            times: returns this process's processor times.
        """
        self._supplies = supplies
        self._load = load
        self._times = times
        #: This process's part of the last minute's load, and the times at which it was computed.
        self._own_load = 0.0
        self._seen = times()

    def availability(self, examples: int) -> Availability:
        """Return the device's status for the API, with its number of `examples`. Unknown values are None.

        Of several batteries, the mean charge counts, and the machine is charging only if none of them is discharging.
        """
        # A test that passes its own folder of supplies takes Linux's way on a Mac, too.
        if sys.platform == "darwin" and self._supplies == SUPPLIES:
            return _availability_of_a_mac(examples)
        levels = []
        charging = []
        for battery in self._batteries():
            # `capacity` is the charge in per cent.
            level = _text(battery / "capacity")
            if level.isdecimal():
                levels.append(min(int(level), 100) / 100)
            charging.append(CHARGING.get(_text(battery / "status")))
        known = [state for state in charging if state is not None]
        return Availability(
            examples=examples,
            battery=sum(levels) / len(levels) if levels else None,
            charging=all(known) if known else None,
        )

    def lacks(self, wanted: Collection[Condition], availability: Availability) -> Condition | None:
        """Return the first of the `wanted` conditions that is not met, or None if all are.

        A machine without a battery counts as charging. It is idle if the load of other processes is below its number of
        processors.
        """
        if Condition.CHARGING in wanted and availability.charging is False:
            return Condition.CHARGING
        if Condition.IDLE in wanted and self._load_of_others() >= (os.cpu_count() or 1):
            return Condition.IDLE
        return None

    def _load_of_others(self) -> float:
        """Return the last minute's load without this process and its children.

        Otherwise the device's own training would make the machine look busy. Their processor time is averaged with the
        same exponential decay as the system's load.
        """
        now = self._times()
        if (seconds := now.elapsed - self._seen.elapsed) > 0:
            # The first four fields are the user and system times of this process and of its children.
            busy = (sum(now[:4]) - sum(self._seen[:4])) / seconds
            # `busy` is the mean number of processors used since the last call, and `kept` the weight of the old
            # average.
            kept = math.exp(-seconds / LOAD_SECONDS)
            self._own_load = kept * self._own_load + (1 - kept) * busy
            self._seen = now
        return self._load()[0] - self._own_load

    def _batteries(self) -> Iterator[Path]:
        """Yield the folders of the machine's own batteries. That of a mouse, for example, has the scope `Device`."""
        for supply in sorted(self._supplies.glob("*")):
            if _text(supply / "type") == "Battery" and _text(supply / "scope") != "Device":
                yield supply


def _availability_of_a_mac(examples: int) -> Availability:
    """Return the status from the report of `pmset`, which has the source of power and each battery's percentage."""
    report = subprocess.run(POWER_REPORT, capture_output=True, text=True, check=False).stdout
    level = re.search(r"InternalBattery.*?(\d+)%", report)
    if level is None:
        return Availability(examples=examples)
    return Availability(examples=examples, battery=min(int(level[1]), 100) / 100, charging="'AC Power'" in report)


def _text(file: Path) -> str:
    """Return a driver's value, or an empty string: some drivers lack some files, and a battery can be removed."""
    try:
        return file.read_text().strip()
    except OSError:
        return ""
