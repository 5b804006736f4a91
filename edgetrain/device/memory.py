"""Read how much memory this program may use."""

import os
from pathlib import Path
from typing import Final

MEMBERSHIP: Final = Path("/proc/self/cgroup")
GROUPS: Final = Path("/sys/fs/cgroup")
#: The beginning of the line in `MEMBERSHIP` that names the control group (version 2).
UNIFIED: Final = "0::/"


def usable_memory(membership: Path = MEMBERSHIP, groups: Path = GROUPS) -> int:
    """Return the bytes of this machine's memory, or the limit of the program's container or systemd service if that is lower."""
    sizes = [os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")]
    lines = membership.read_text().splitlines() if membership.is_file() else []
    for own in (Path(line.removeprefix(UNIFIED)) for line in lines if line.startswith(UNIFIED)):
        files = (groups / group / "memory.max" for group in (own, *own.parents))
        texts = (file.read_text().strip() for file in files if os.access(file, os.R_OK))
        sizes += [int(text) for text in texts if text.isdecimal()]  # "max" is no limit
    return min(sizes)
