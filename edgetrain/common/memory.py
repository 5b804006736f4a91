"""Read how much memory this program may use, and how much it uses."""

import os
import resource
from pathlib import Path
from typing import Final

from edgetrain.common.control_groups import GROUPS, MEMBERSHIP, groups_of, numbers_in

#: On Linux, its second number is the pages that this process has in memory.
PAGES: Final = Path("/proc/self/statm")


def usable_memory(membership: Path = MEMBERSHIP, groups: Path = GROUPS) -> int:
    """Return the bytes that this program may use: the machine's memory, or its container's or service's lower limit."""
    sizes = [os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")]
    for group in groups_of("memory", membership, groups):
        sizes += numbers_in(group / "memory.max") + numbers_in(group / "memory.limit_in_bytes")
    return min(sizes)


def used_memory() -> int:
    """Return the bytes that this process has in memory; on macOS, the most that it has had."""
    if pages := numbers_in(PAGES):
        return pages[1] * os.sysconf("SC_PAGE_SIZE")
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
