"""Notices that a data directory is a copy, which may lack later revocations, erasures and privacy loss."""

import shlex
from collections.abc import Callable
from pathlib import Path
from typing import Final

from edgetrain.common.whole_files import replace_file

#: An empty file, and the record of its inode's change time, which no program that copies files can set.
STAMP = "started"
STAMP_TIME = "started.time"
#: Exists from the first start of a copy until the operator deletes it.
REMINDER: Final = "restored"


def warn_if_restored(data_dir: Path, pause_schedules: Callable[[], None]) -> str | None:
    """Record this start, and return a warning if the directory was copied since an earlier one.

    `pause_schedules` is called at the first start of a copy. If it raises, the next start counts as the first.
    """
    stamp, recorded, reminder = (data_dir / name for name in (STAMP, STAMP_TIME, REMINDER))
    if recorded.exists() and not (stamp.exists() and recorded.read_text() == str(stamp.stat().st_ctime_ns)):
        reminder.touch()
        pause_schedules()
    recorded.unlink(missing_ok=True)
    data_dir.mkdir(parents=True, exist_ok=True)
    stamp.touch()
    replace_file(recorded, str(stamp.stat().st_ctime_ns).encode())
    if not reminder.exists():
        return None
    return (
        "Warning: this data directory is a copy. If it is a backup, devices, sites and users that were removed since "
        "then have access again, erased clients are back, and spent privacy is forgotten. Its schedules were paused. "
        "Follow docs/runbook.md#after-a-restore, and then run "
        f"`rm {shlex.quote(str(reminder))}`."
    )
