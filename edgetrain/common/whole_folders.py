"""Write several files into a user's folder: all of them, or none.

A new folder appears by one rename.
An existing one is not replaced, because it may be a mount point or a shell's current folder, or have other files.
Its old files move out before the new ones move in, so that it never has files of two results.
A journal undoes an unfinished exchange: at once after an error, and after `kill -9` when the folder is written next.

The *exchange* is this moving of files. New files are first *staged*: written into a hidden scratch folder on the same
file system. `stage_file` does that for a single file, and replaces it at the end of its block. `sync_names` waits until
a folder's entries are on the disk, and `explain_write_errors` turns an `OSError` into a `UsageError`. A `handle` is the
file descriptor that holds a scratch folder's lock.
"""

import errno
import json
import os
import secrets
import shutil
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from edgetrain import keys
from edgetrain.common.scratch_folders import PREFIX, create_locked, open_scratch, remove_abandoned, wait_for_lock
from edgetrain.common.whole_files import (
    copy_permissions,
    explain_write_errors,
    is_stream,
    make_os_error,
    stage_file,
    sync_names,
    sync_to_disk,
)

#: The scratch folder of an update, inside the updated folder. It has a fixed name, so that two updates take turns.
UPDATE: Final = f"{PREFIX}update"
#: In it: the list of the new files, which exists only during the exchange; and the folder for the old files.
JOURNAL: Final = "journal.json"
OLD: Final = "old"


@dataclass(frozen=True)
class FolderUpdate:
    """The changes to a folder.

    Attributes:
        staged: A hidden folder with the files that are added, or replace others.
        obsolete: The relative paths of the files that are deleted.
    """

    staged: Path
    obsolete: list[str] = field(default_factory=list)


@contextmanager
def update_folder(
    folder: Path, *, is_placeholder: bool = False, prepare: Callable[[FolderUpdate], None] = lambda _update: None
) -> Iterator[FolderUpdate]:
    """Yield an update to fill, which is applied to `folder` if the block ends without an error.

    The folder's other files stay. As with `stage_file`, a replaced file keeps its permissions, and a link is followed.

    Args:
        folder: The folder to create or to change.
        is_placeholder: The caller has created the folder empty, so it may be replaced as a whole.
        prepare: Gets the filled update of an existing folder, and may change or refuse it. No other update can change
            the folder meanwhile.

    Raises:
        UsageError: the folder cannot be written.
    """
    with explain_write_errors(folder):
        target = _resolve_folder(folder)
        if target.exists() and not is_placeholder:
            with _open_update(target) as scratch:
                update = _begin_update(scratch)
                yield update
                prepare(update)
                _sync_tree(update.staged)
                _exchange(update, target, scratch)
            return
        with open_scratch(_find_existing(target.parent)) as scratch:
            update = _begin_update(scratch)
            yield update
            _sync_tree(update.staged)
            _rename_folder(update, target, prepare)


def make_folder(folder: Path) -> None:
    """Create a user's folder and its parents if they are missing, also at the end of a link.

    Raises:
        UsageError: it cannot be created or written.
    """
    with explain_write_errors(folder):
        _resolve_folder(folder).mkdir(parents=True, exist_ok=True)
        if not os.access(folder, os.W_OK | os.X_OK):
            raise make_os_error(errno.EACCES, folder)


def check_folder(folder: Path) -> None:
    """Refuse a folder that cannot be written, before the work that it is for. It is not created.

    Raises:
        UsageError: it cannot be written.
    """
    # Creating a scratch folder is the test. It is removed again at once.
    with explain_write_errors(folder), open_scratch(_find_existing(_resolve_folder(folder))):
        pass


def recover_folder(folder: Path) -> None:
    """Wait for a running update of a folder, undo that of a killed process, and remove what such processes have left.

    Raises:
        UsageError: the folder cannot be written.
    """
    with explain_write_errors(folder):
        remove_abandoned(folder)
        remove_abandoned(Path(os.path.realpath(folder)).parent)  # a new folder is staged there
        if (handle := wait_for_lock(folder / UPDATE)) is not None:
            _close_update(folder, handle)


def list_files(folder: Path) -> list[str]:
    """Return the relative paths of all files and links below a folder, sorted. A missing folder has none."""
    paths = (path for path in folder.rglob("*") if path.is_symlink() or not path.is_dir())
    return sorted(path.relative_to(folder).as_posix() for path in paths)


def _resolve_folder(folder: Path) -> Path:
    """Return a folder's path without links. It need not exist, but nothing else may have its name."""
    with suppress(FileNotFoundError):
        folder.stat()  # raises for a loop of links, or a file among its parents
        if not folder.is_dir():
            raise make_os_error(errno.ENOTDIR, folder)
    return folder.resolve()


def _find_existing(folder: Path) -> Path:
    """Return a folder, or else its nearest parent that exists."""
    return next(path for path in (folder, *folder.parents) if path.exists())


def _begin_update(scratch: Path) -> FolderUpdate:
    # The name is random, because a child of a killed process may still write to that one's path.
    staged = scratch / secrets.token_hex(4)
    staged.mkdir()
    return FolderUpdate(staged)


@contextmanager
def _open_update(folder: Path) -> Iterator[Path]:
    """Yield the locked scratch folder for an update, once earlier ones have ended.

    An unfinished exchange is undone afterwards.
    """
    scratch = folder / UPDATE
    # Another process may create the scratch folder between the two calls, and this one then waits again.
    while True:
        recover_folder(folder)
        if (handle := create_locked(scratch)) is not None:
            break
        if scratch.is_symlink() or scratch.is_file():  # waiting would not help
            raise make_os_error(errno.EEXIST, scratch)
    try:
        yield scratch
    finally:
        _close_update(folder, handle)


def _close_update(folder: Path, handle: int) -> None:
    """Undo an unfinished exchange, remove the update's scratch folder, and unlock it.

    If undoing fails, the old files stay in it.
    """
    try:
        _undo_exchange(folder, folder / UPDATE)
        shutil.rmtree(folder / UPDATE)
    finally:
        os.close(handle)


def _sync_tree(folder: Path) -> None:
    """Wait until a folder and everything below it is on the disk."""
    for path in (*folder.rglob("*"), folder):
        if not path.is_symlink():
            sync_to_disk(path)


def _rename_folder(update: FolderUpdate, folder: Path, prepare: Callable[[FolderUpdate], None]) -> None:
    """Give the staged folder its name. If another process has put files there meanwhile, update that folder instead."""
    folder.parent.mkdir(parents=True, exist_ok=True)
    try:
        update.staged.rename(folder)
    except OSError as error:
        if error.errno not in (errno.ENOTEMPTY, errno.EEXIST):
            raise
        with _open_update(folder) as scratch:
            prepare(update)
            _sync_tree(update.staged)
            _exchange(update, folder, scratch)
    sync_names(folder.parent)


def _exchange(update: FolderUpdate, folder: Path, scratch: Path) -> None:
    """Move the old files into `scratch`, and the staged ones into `folder`.

    The removal of the journal makes that final.
    """
    # Readers take a model's `manifest.json` as the sign that its folder is complete, so it is the first to go and the
    # last to come. False sorts before True.
    names = sorted(list_files(update.staged), key=_is_manifest)
    elsewhere = {name for name in names if _leads_elsewhere(folder, name)}
    # Most files are put in place by a rename. Those behind a link or a mount point are copied, and the journal does not
    # cover them.
    renamed = [name for name in names if name not in elsewhere]
    with ExitStack() as linked_files:  # they are staged now, and replaced after the others
        for name in sorted(elsewhere):
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(update.staged / name, linked_files.enter_context(stage_file(folder / name)))
        for name in renamed:
            _inherit_permissions(folder / name, update.staged / name)
        # The journal is on the disk before the first file moves, so that every later state can be undone.
        with stage_file(scratch / JOURNAL) as journal:
            journal.write_text(json.dumps({name: _identify(update.staged / name) for name in renamed}))
        obsolete = {name for name in update.obsolete if _is_inside(name)} - elsewhere
        for name in sorted({*renamed, *obsolete}, key=_is_manifest, reverse=True):
            # A file whose folder is behind a link or a mount point is not removed.
            if _is_file_or_link(folder / name) and not _leads_elsewhere(folder, str(Path(name).parent)):
                _move(folder / name, scratch / OLD / name)
        _remove_empty_parents(folder, sorted(obsolete - {*renamed}))
        for name in renamed:
            _move(update.staged / name, folder / name)
        for parent in {(folder / name).parent for name in renamed}:
            sync_names(parent)
    (scratch / JOURNAL).unlink()
    sync_names(scratch)


def _undo_exchange(folder: Path, scratch: Path) -> None:
    """If there is a journal, remove the new files and move the old ones back.

    A file that was changed since then stays.
    """
    journal = scratch / JOURNAL
    if not journal.exists():
        return
    identities = json.loads(journal.read_bytes())
    # The journal has the manifest last, so in reverse it is removed first.
    present = [name for name in reversed(identities) if _is_inside(name) and _is_file_or_link(folder / name)]
    # A file counts as one of the new ones only if it still has the size and the time that the journal has recorded.
    added = [name for name in present if _identify(folder / name) == identities[name]]
    for name in added:
        (folder / name).unlink()
    _remove_empty_parents(folder, added)
    for name in sorted(list_files(scratch / OLD), key=_is_manifest):
        if not os.path.lexists(folder / name):
            _move(scratch / OLD / name, folder / name)
    journal.unlink()


def _inherit_permissions(old: Path, staged: Path) -> None:
    """Give a staged file the permissions of the one that it replaces, if there is one. A read-only file is refused."""
    if not old.is_file() or staged.is_symlink():
        return
    if not os.access(old, os.W_OK):
        raise make_os_error(errno.EACCES, old)
    copy_permissions(old, staged)


def _leads_elsewhere(folder: Path, name: str) -> bool:
    """Return whether a rename cannot write this path: it passes a link or a mount point, or is a pipe or a device."""
    steps = (folder / step for step in (Path(name), *Path(name).parents) if step.name)
    return any(path.is_symlink() or path.is_mount() for path in steps) or is_stream(folder / name)


def _identify(file: Path) -> list[int]:
    """Return a file's size and the time of its last change, which a rename keeps."""
    status = file.lstat()
    return [status.st_size, status.st_mtime_ns]


def _is_manifest(name: str) -> bool:
    return Path(name).name == keys.MANIFEST_FILE


def _is_inside(name: str) -> bool:
    """Return whether a relative path stays in its folder, as names from callers or from a journal have to."""
    return not Path(name).is_absolute() and ".." not in Path(name).parts


def _is_file_or_link(path: Path) -> bool:
    return path.is_symlink() or path.is_file()


def _move(source: Path, target: Path) -> None:
    target.parent.mkdir(parents=True, exist_ok=True)
    source.rename(target)


def _remove_empty_parents(folder: Path, names: Sequence[str]) -> None:
    # In reverse order, a folder comes after its subfolders. `[:-1]` leaves out `folder` itself.
    for parent in sorted({parent for name in names for parent in Path(name).parents[:-1]}, reverse=True):
        with suppress(OSError):  # it has other files
            (folder / parent).rmdir()
