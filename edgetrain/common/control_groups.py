"""Read the limits that a container or a systemd service sets for this process, from Linux's control groups.

The system reports the cores and the memory of the whole machine, so `cores.py` and `memory.py` also look here.
"""

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

MEMBERSHIP: Final = Path("/proc/self/cgroup")
GROUPS: Final = Path("/sys/fs/cgroup")


def groups_of(controller: str, membership: Path = MEMBERSHIP, groups: Path = GROUPS) -> Iterator[Path]:
    """Yield the folders of this process's control groups, and of all groups above them, whose limits apply, too.

    These are the groups of cgroup version 2, and those of version 1 for a `controller` such as `cpu`. Not all folders
    exist: a container may see its own group as the root.
    """
    for line in _text(membership).splitlines():
        # A line is `ID:CONTROLLERS:PATH`. In version 2, it names no controller.
        _, controllers, path = line.split(":", 2)
        if not controllers or controller in controllers.split(","):
            root = groups / controller if controllers else groups
            own_group = Path(path.lstrip("/"))
            yield from (root / group for group in (own_group, *own_group.parents))


def numbers_in(*files: Path) -> list[int]:
    """Return all numbers in the files that together describe one limit, such as a quota and its period.

    The list is empty if any of the files sets no limit: it is missing, or has `max` or -1.
    """
    texts = [_text(file).split() for file in files]
    words = [word for text in texts for word in text]
    return [int(word) for word in words] if all(texts) and all(map(str.isdecimal, words)) else []


def _text(file: Path) -> str:
    with suppress(OSError):
        return file.read_text()
    return ""
