"""Notice that the embedded cloud's data directory is a copy, such as a restored backup.

A copy may lack later revocations, erasures and privacy loss. To detect one, each start touches a file, and writes down
the change time (ctime) of its inode. A program that copies files cannot set that time, so in a copy it differs from the
recorded one.
"""

import shlex
from collections.abc import Callable
from pathlib import Path
from typing import Final

from edgetrain.common.whole_files import replace_file
from edgetrain.migrations.folders.data_dir import STAMP_TIME

#: An empty file. `STAMP_TIME` records its inode's change time, which no program that copies files can set.
STAMP = "started"
#: Exists from the first start of a copy until the operator deletes it.
REMINDER: Final = "restored"


def warn_if_restored(data_dir: Path, pause_schedules: Callable[[], None]) -> str | None:
    """Record this start, and return a warning if the directory was copied since an earlier one.

    `pause_schedules` is called at the first start of a copy, so that nothing is retrained automatically from its
    outdated state. If it raises, the next start counts as the first. The warning recurs until `REMINDER` is deleted.
    """
    stamp = data_dir / STAMP
    recorded = data_dir / STAMP_TIME
    reminder = data_dir / REMINDER
    if recorded.exists() and not (stamp.exists() and recorded.read_text() == str(stamp.stat().st_ctime_ns)):
        reminder.touch()
        pause_schedules()
    # The old record is deleted before the touch. Otherwise a start that is interrupted between the touch and the new
    # record would look like a copy.
    recorded.unlink(missing_ok=True)
    data_dir.mkdir(parents=True, exist_ok=True)
    stamp.touch()
    replace_file(recorded, str(stamp.stat().st_ctime_ns).encode())
    if not reminder.exists():
        return None
    return (
        "Warning: this data directory is a copy. If it is a backup, devices, sites and users that were removed since "
        "then have access again, erased clients are back, and spent privacy is forgotten. Its schedules were paused, "
        "and private runs wait until you confirm what was spent. "
        "Follow docs/runbook.md#after-a-restore, and then run "
        f"`rm {shlex.quote(str(reminder))}`."
    )
