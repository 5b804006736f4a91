"""Back up the embedded cloud's data directory before another release than the one that wrote it starts on it.

A start converts the stored rows, and a deployment the stacks, and neither can be undone. The backups are folders below
`BACKUPS` in the data directory. There they can share its objects, and erasure and `edgetrain remove` find them.
"""

import shlex
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from edgetrain import __version__
from edgetrain.common.locks import locked
from edgetrain.common.whole_files import FREE_SPACE, REMEDIES, create_folder, replace_file, sync_names
from edgetrain.errors import UsageError
from edgetrain.migrations.steps import parse_release
from localcloud.accounts.folders import first_folder
from localcloud.copying import copy_data_dir
from localcloud.durable.starts import LAST_START
from localcloud.durable.stopped import read_saved_stacks
from localcloud.durable.store import FILE
from localcloud.running import status

BACKUPS: Final = "backups"
#: The file with the release that has started the cloud, and the id of that start once it is known. With another id in
#: the cloud's own file, some other program has started it since.
STARTED_BY: Final = "started.by"
#: The record by which `deployment/restored_copies.py` notices a copy.
STAMP_TIME: Final = "started.time"
#: The outputs in which the application, and a user's own stack, name their release.
RELEASE_OUTPUTS: Final = ("Release", "EdgetrainRelease")


@contextmanager
def back_up_before_start(data_dir: Path, note: Callable[[str], None]) -> Iterator[None]:
    """Make a backup if one is due, and record the start that the block makes.

    Raises:
        UsageError: a later release has written the directory, or the backup cannot be written.
        LocalCloudError: the store is unreadable, or an additional account runs.
    """
    data_dir.mkdir(parents=True, exist_ok=True)
    with locked(data_dir):
        if status(data_dir) is not None:
            yield  # the start is refused, and changes nothing
            return
        _refuse_newer(data_dir)
        if _is_backup_due(data_dir):
            backup = shlex.quote(str(_back_up(data_dir)))
            note(
                f"Another release wrote this data directory, so it is backed up in {backup}. To return, run "
                f"`edgetrain down`, install that release, and run `mkdir recovered && cp -Rp {backup}/. recovered` and "
                "`edgetrain up --data-dir recovered --port 0` (docs/runbook.md#return-to-the-release-before)."
            )
        # Without an id, so that a start that is killed does not lead to a backup of a half-converted directory.
        replace_file(data_dir / STARTED_BY, __version__.encode())
        try:
            yield
        finally:
            replace_file(data_dir / STARTED_BY, _describe_start(data_dir).encode())


def require_backup(data_dir: Path) -> None:
    """Raise `UsageError` if a backup is due, which only a start of the whole cloud makes."""
    if _is_backup_due(first_folder(data_dir)):
        raise UsageError(
            f"another release wrote {data_dir}, which has to be backed up before it changes: "
            "run `edgetrain down`, and then `edgetrain up`"
        )


def _is_backup_due(data_dir: Path) -> bool:
    if not (data_dir / FILE).exists() or _read(data_dir / STARTED_BY) in (__version__, _describe_start(data_dir)):
        return False
    # `python -m localcloud` leaves no record of its starts, but may have deployed this release.
    return __version__ not in _list_deployed_releases(data_dir)


def _list_deployed_releases(data_dir: Path) -> set[str]:
    stacks = read_saved_stacks(data_dir).values() if (data_dir / FILE).exists() else ()
    return {stack.outputs[name] for stack in stacks for name in RELEASE_OUTPUTS if name in stack.outputs}


def _refuse_newer(data_dir: Path) -> None:
    """Raise `UsageError` if a later release has deployed into the directory, and has so migrated its data."""
    if _read(data_dir / STARTED_BY) == _describe_start(data_dir):
        return  # this release was the last to run, so a start need not read the stacks
    newest = max(_list_deployed_releases(data_dir), key=parse_release, default=__version__)
    if parse_release(newest) > parse_release(__version__):
        raise UsageError(
            f"Edgetrain {newest} has written {data_dir}, and {__version__} cannot read that format: "
            f"install {newest} or later, or return to a backup (docs/runbook.md#return-to-the-release-before)"
        )


def _describe_start(data_dir: Path) -> str:
    return f"{__version__} {_read(data_dir / LAST_START)}"


def _read(file: Path) -> str:
    return file.read_text(errors="replace") if file.exists() else ""


def _back_up(data_dir: Path) -> Path:
    """Return a new backup, which gets its name only when it is complete."""
    backups = data_dir / BACKUPS
    backup = backups / datetime.now(UTC).strftime("%Y-%m-%dT%H%M%S.%fZ")
    try:
        backups.mkdir(mode=0o700, exist_ok=True)
        with create_folder(backup) as unfinished:
            copy_data_dir(data_dir, unfinished, left_out=(BACKUPS, STARTED_BY))
            # No stamp has this time, so `up` takes the backup for a restored copy, even if the original had no stamp.
            replace_file(unfinished / STAMP_TIME, b"0")
        sync_names(backups)
    except OSError as error:
        file = f" ({error.filename})" if error.filename else ""
        raise UsageError(
            f"{data_dir} is unchanged, because its backup before the upgrade cannot be made: {error.strerror}{file}; "
            f"{REMEDIES.get(error.errno or 0, FREE_SPACE)}"
        ) from error
    return backup
