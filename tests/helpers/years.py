"""Play a year on a fake clock, with a month offline, and measure what grows.

`EDGETRAIN_DENSE_YEAR=1` plays every day.
"""

import cProfile
import gc
import os
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from types import BuiltinFunctionType, FunctionType, ModuleType

from tests.helpers.devices.station import Enough
from tests.helpers.fakes.devices import Deployment

IS_DENSE = bool(os.environ.get("EDGETRAIN_DENSE_YEAR"))
DAY = 86_400
#: The year is in the past, so a file that has just been written is newer than all others.
START = 12_000 * DAY
OFFLINE = range(180, 211)
#: Days with work. Others are skipped, unless they are offline.
BUSY = range(0, 366, 1 if IS_DENSE else 5)
#: After these days, sizes are measured.
EARLY = 125
LATE = 365
#: The pauses after which the clock skips the rest of a day.
#: Those of the month offline exceed a float's largest exponent.
PAUSES_ONLINE, PAUSES_OFFLINE = (24, DAY) if IS_DENSE else (1, 35)
#: What may be added between the two days. Each is less than the smallest leak on each busy day would add.
SLACK = {"files": 0, "file bytes": 40, "references": 20, "memory bytes": 1_000, "calls": 40}
#: Folders of the records that prove what has left. They grow by design.
RECORDS = {"audit", "notes"}


def measure_memory(roots: list[object]) -> dict[str, int]:
    """Return the size of all that the roots reach, except code and the tests' fakes."""
    seen = dict[int, object]()
    waiting = [*roots]
    references = 0
    while waiting:
        one = waiting.pop()
        module = one.__module__ if isinstance(one, FunctionType) else type(one).__module__
        is_foreign = isinstance(one, type | ModuleType | BuiltinFunctionType) or str(module).startswith("test")
        if id(one) in seen or is_foreign:
            continue
        seen[id(one)] = one
        getattr(one, "__dict__", None)  # Python creates it when it is first used
        reached = [*(one.__closure__ or ())] if isinstance(one, FunctionType) else gc.get_referents(one)
        references += len(reached)
        waiting += [*reached, *(one if isinstance(one, dict) else ())]
    return {"references": references, "memory bytes": sum(map(sys.getsizeof, seen.values()))}


@dataclass
class Year:
    """The clock of a client whose files are below `folder`, and whose objects the `roots` reach.
    Its loop pauses with `sleep`.
    """

    cloud: Deployment
    folder: Path
    begin_day: Callable[[int], None]
    roots: list[object] = field(default_factory=list)
    day: int = -1
    longest_pause: float = 0
    pauses_offline: int = 0
    sizes: dict[int, dict[str, int]] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self.cloud.now = START
        self._steps = self._pass_days()

    def clock(self) -> float:
        return self.cloud.now

    def sleep(self, seconds: float) -> None:
        """Let the time pass, and raise `Enough` at the year's end."""
        self.longest_pause = max(self.longest_pause, seconds)
        self.pauses_offline += self.cloud.away
        self.cloud.now += seconds
        next(self._steps)

    def find_growth(self) -> dict[str, tuple[int, int]]:
        """Return the early and the late value of each size that has not levelled off."""
        early = self.sizes[EARLY]
        late = self.sizes[LATE]
        print(f"{early=}\n{late=}\n{self.pauses_offline=} {self.longest_pause=:.0f}")  # noqa: T201 (`pytest -rP` shows it)
        return {name: (early[name], late[name]) for name, slack in SLACK.items() if late[name] > early[name] + slack}

    def _pass_days(self) -> Iterator[None]:
        for day in sorted({*BUSY, *OFFLINE}):
            self.day = day
            self.cloud.away = day in OFFLINE
            self.cloud.now = max(self.cloud.now, START + day * DAY)
            if day in BUSY:
                self.begin_day(day)
            if day in (EARLY, LATE):
                with cProfile.Profile() as profile:
                    yield from self._pass_day()
                self.sizes[day] = self._measure(profile)
            else:
                yield from self._pass_day()
            for path in self._list_paths():
                if path.stat().st_mtime > self.cloud.now:
                    os.utime(path, (START + day * DAY,) * 2)
        raise Enough

    def _pass_day(self) -> Iterator[None]:
        for _ in range(PAUSES_OFFLINE if self.cloud.away else PAUSES_ONLINE):
            yield
            if self.cloud.now >= START + (self.day + 1) * DAY:
                return

    def _list_paths(self) -> Iterator[Path]:
        for parent, folders, files in os.walk(self.folder):
            folders[:] = set(folders) - RECORDS
            yield from (Path(parent, name) for name in (*folders, *files))

    def _measure(self, profile: cProfile.Profile) -> dict[str, int]:
        paths = [*self._list_paths()]
        records = [path for name in RECORDS for path in self.folder.rglob(f"{name}/*.json")]
        files = [(getattr(one.code, "co_filename", ""), one.callcount) for one in profile.getstats()]
        return measure_memory(self.roots) | {
            "files": len(paths),
            "file bytes": sum(path.stat().st_size for path in paths if path.is_file()),
            "calls": sum(count for file, count in files if "edgetrain/clients/" in file or "storage/folder" in file),
            "records": len(records),
            "record bytes": sum(path.stat().st_size for path in records),
        }
