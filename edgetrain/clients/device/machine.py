"""Read the state of this machine from Linux or macOS; rounds select clients by it."""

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
        """Return what is known; a machine without a battery reports no battery."""
        if sys.platform == "darwin" and self._supplies == SUPPLIES:
            return _availability_of_a_mac(examples)
        levels = []
        charging = []
        for battery in self._batteries():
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
        """Return the first condition that is not met. A machine without a battery is always on mains power."""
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
            kept = math.exp(-seconds / LOAD_SECONDS)
            self._own_load = kept * self._own_load + (1 - kept) * busy
            self._seen = now
        return self._load()[0] - self._own_load

    def _batteries(self) -> Iterator[Path]:
        """Yield the machine's own batteries, and not those of a mouse."""
        for supply in sorted(self._supplies.glob("*")):
            if _text(supply / "type") == "Battery" and _text(supply / "scope") != "Device":
                yield supply


def _availability_of_a_mac(examples: int) -> Availability:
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
