"""Write a file completely or not at all, and keep what the path was: its permissions, a link, a pipe or a device.

`stage_file` does the work: the content is written into a scratch folder next to the target, synced to the disk, and
renamed over the target. A reader then sees the old file or the new one, also after a crash. `save_file` is the form for
a user's path, with errors that name a remedy. `whole_folders.py` does the same for several files in a folder. Commands
and the Python API write their results and caches with these functions, and devices their state.

A *scratch folder* is a hidden, temporary folder (`scratch_folders.py`), and the *staged* file is the new content before
it is in place. Two kinds of target cannot be replaced by a rename. A *stream*, such as a pipe or `/dev/stdout`, gets a
copy of the complete staged file. A file whose folder or mount forbids the rename is overwritten in place.
"""

import errno
import os
import shutil
import stat
import sys
import tempfile
from collections.abc import Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Final

from edgetrain.common.scratch_folders import is_scratch, open_scratch
from edgetrain.errors import UsageError

#: The mode of a file with a secret.
OWNER_ONLY: Final = 0o600
#: The extended attribute in which Linux stores a file's access control list.
ACCESS_LIST: Final = "system.posix_acl_access"
#: The most links in a row that Linux follows.
MAX_LINKS: Final = 40
FREE_SPACE: Final = "free some space, and try again"
CHANGE_PERMISSIONS: Final = "change its permissions, or choose another place"
#: An error's number -> what the user can do.
REMEDIES: Final = {
    errno.ENOSPC: FREE_SPACE,
    errno.EDQUOT: FREE_SPACE,
    errno.EFBIG: "raise the limit for a file's size, or choose another disk",
    errno.EACCES: CHANGE_PERMISSIONS,
    errno.EPERM: CHANGE_PERMISSIONS,
    errno.ENOENT: "create its folder, or choose another place",
    errno.ENAMETOOLONG: "choose a shorter name",
}


def save_file(path: Path, body: str | bytes | Iterable[bytes]) -> None:
    """Write a file that a user has asked for, as `stage_file` does. Text is stored as UTF-8.

    Raises:
        UsageError: the file cannot be written.
    """
    with explain_write_errors(path):
        replace_file(path, body.encode() if isinstance(body, str) else body)


def replace_file(path: Path, body: bytes | Iterable[bytes], mode: int | None = None, *, is_new: bool = False) -> None:
    """Write a file with this content, as `stage_file` does.

    Raises:
        OSError: the file cannot be written.
    """
    with stage_file(path, mode, is_new=is_new) as staged, staged.open("wb") as file:
        file.writelines([body] if isinstance(body, bytes) else body)


@contextmanager
def stage_file(path: Path, mode: int | None = None, *, is_new: bool = False) -> Iterator[Path]:
    """Yield a hidden path to write to. If the block ends without an error, its content replaces that of `path`.

    The replacement is atomic wherever a rename is possible. A link is followed, and a pipe or a device gets the
    complete content.

    Args:
        path: The file to write.
        mode: Its permissions. By default an existing file keeps its own, and a new one follows the umask.
        is_new: Refuse an existing file.

    Raises:
        FileExistsError: the file exists, and `is_new` is set.
        OSError: the file cannot be written.
    """
    if is_stream(path):
        with _stage_elsewhere(path) as staged:
            yield staged
            _write_to_stream(staged, path)
        return
    if is_new and path.exists():
        raise make_os_error(errno.EEXIST, path)
    _check_target(path)
    target = path.resolve()
    if target.exists() and not os.access(target.parent, os.W_OK):
        # The file may be written, but its folder allows neither a scratch folder nor a rename.
        with _stage_elsewhere(path) as staged:
            yield staged
            _overwrite(staged, target, mode)
        return
    with open_scratch(target.parent) as scratch:
        staged = scratch / path.name
        yield staged
        sync_to_disk(staged)
        if mode is not None:
            staged.chmod(mode)
        elif target.exists():
            copy_permissions(target, staged)
        if is_new:
            _rename_if_free(staged, target)
        else:
            _rename_over(staged, target, mode)
        sync_names(target.parent)


def check_writable(path: Path) -> None:
    """Refuse a file that cannot be written, before the work that it is for.

    A pipe is not opened, because its reader would take the closing for the end of the content.

    Raises:
        UsageError: the file cannot be written.
    """
    with explain_write_errors(path):
        if is_stream(path):
            return
        _check_target(path)
        if not path.exists():
            # Creating a scratch folder tests whether the parent can be written.
            with open_scratch(path.resolve().parent):
                pass


@contextmanager
def explain_write_errors(path: Path) -> Iterator[None]:
    """Turn an error of the file system into a `UsageError` with the user's path, the reason and a remedy."""
    try:
        yield
    # These are not the file system's errors: a network has failed, or a pipe's reader has ended, as with `| head`.
    except ConnectionError, TimeoutError:
        raise
    except OSError as error:
        if error.errno is None:  # a library's own error
            raise
        raise UsageError(describe_write_error(path, error)) from error


def describe_write_error(path: Path, error: OSError) -> str:
    """Return a sentence with the user's path, the reason why it cannot be written, and a remedy."""
    number = error.errno or errno.EIO
    remedy = REMEDIES.get(number, "choose another place")
    return f"{path} cannot be written: {os.strerror(number)}{_name_other_file(error, path)}; {remedy}"


def _name_other_file(error: OSError, path: Path) -> str:
    """Return the file of an error in brackets, unless it is `path` itself or in a scratch folder."""
    file = error.filename2 or error.filename  # of a copy or a rename, the second is the target
    if not isinstance(file, str | Path) or any(map(is_scratch, Path(file).parts)):
        return ""
    return "" if os.path.realpath(file) == os.path.realpath(path) else f" ({file})"


def is_stream(path: Path) -> bool:
    """Return whether a path is a pipe, a device or a descriptor such as `/dev/stdout`, which cannot be replaced."""
    if find_descriptor(path) is not None:
        return True
    try:
        mode = path.stat().st_mode
    except OSError:  # writing reports the reason
        return False
    return not stat.S_ISREG(mode) and not stat.S_ISDIR(mode)


def find_descriptor(path: Path) -> int | None:
    """Return the number of this process's descriptor that a path names, such as 1 for `/dev/stdout`, or None."""
    # Links are followed one at a time, because resolving them all would give the file behind the descriptor.
    for _ in range(MAX_LINKS):
        if path.name.isdecimal() and os.path.realpath(path.parent) in ("/dev/fd", f"/proc/{os.getpid()}/fd"):
            return int(path.name)
        if not os.path.islink(path):  # noqa: PTH114 (`Path.is_symlink` raises for a name that is too long)
            break
        path = path.parent / path.readlink()
    return None


def copy_permissions(source: Path, target: Path) -> None:
    """Give a file the mode and the access control list of another; also its owner and group, if this user may."""
    old = source.stat()
    mode = stat.S_IMODE(old.st_mode)
    if target.stat().st_gid != old.st_gid:
        try:
            os.chown(target, -1, old.st_gid)
        except OSError:
            # The file keeps a group for which the old group's rights were not meant. So the group's bits are replaced
            # by a copy of those for all other users.
            mode = mode & ~stat.S_IRWXG | (mode & stat.S_IRWXO) << 3
    with suppress(OSError):  # only root may give a file away
        os.chown(target, old.st_uid, -1)
    if sys.platform == "linux":
        # Remove the list that the new file may have inherited from its folder, and copy that of the source.
        with suppress(OSError):  # the new file has no list
            os.removexattr(target, ACCESS_LIST)
        with suppress(OSError):  # the source has none
            os.setxattr(target, ACCESS_LIST, os.getxattr(source, ACCESS_LIST))
    if stat.S_IMODE(target.stat().st_mode) != mode:  # file systems without modes, such as FAT, refuse any change
        target.chmod(mode)


def sync_to_disk(path: Path) -> None:
    """Wait until a file's content is on the disk. Some file systems report only now that they are full."""
    handle = os.open(path, os.O_RDONLY)
    try:
        os.fsync(handle)
    except OSError as error:
        if error.errno not in (errno.EINVAL, errno.ENOTSUP):  # the file system cannot do that
            raise
    finally:
        os.close(handle)


def sync_names(folder: Path) -> None:
    """Wait until a folder's entries are on the disk, so that a rename in it survives a power failure."""
    with suppress(PermissionError):  # a folder may be writable, but not readable
        sync_to_disk(folder)


def remove_path(path: Path) -> None:
    """Remove a file, or a folder with its content; a missing path is not an error."""
    if path.is_dir():
        shutil.rmtree(path, ignore_errors=True)
    else:
        path.unlink(missing_ok=True)


def make_os_error(number: int, path: Path) -> OSError:
    """Return the error that the system would raise for a path."""
    return OSError(number, os.strerror(number), str(path))


def _check_target(path: Path) -> None:
    """Raise the error that opening a path for writing would.

    A rename would not raise it: it also replaces a read-only file, or a link that is part of a loop.
    """
    try:
        mode = path.stat().st_mode
    except FileNotFoundError:
        return
    if stat.S_ISDIR(mode):
        raise make_os_error(errno.EISDIR, path)
    if not os.access(path, os.W_OK):
        raise make_os_error(errno.EACCES, path)


@contextmanager
def _stage_elsewhere(path: Path) -> Iterator[Path]:
    """Yield a temporary path with the same name, for a target that cannot have a scratch folder next to it."""
    with tempfile.TemporaryDirectory(prefix="edgetrain-") as folder:
        yield Path(folder, path.name)


def _write_to_stream(staged: Path, path: Path) -> None:
    """Copy the staged file into a pipe, a device or a descriptor of this process."""
    descriptor = find_descriptor(path)
    with ExitStack() as stack:
        if descriptor is None:
            stream = stack.enter_context(path.open("wb"))
        else:  # opening the path again would empty a file to which the shell appends
            # What was printed earlier has to appear before the content.
            for printed in filter(None, (sys.stdout, sys.stderr)):
                printed.flush()
            stream = stack.enter_context(os.fdopen(descriptor, "wb", closefd=False))
        shutil.copyfileobj(stack.enter_context(staged.open("rb")), stream)


def _rename_over(staged: Path, target: Path, mode: int | None) -> None:
    """Replace the target with the staged file, or overwrite it in place if the system refuses the rename."""
    try:
        staged.replace(target)
    except OSError as error:
        # A container may have a single file mounted, and in a folder such as /tmp only a file's owner may replace it.
        if error.errno not in (errno.EBUSY, errno.EPERM) or not target.is_file():
            raise
        _overwrite(staged, target, mode)


def _rename_if_free(staged: Path, target: Path) -> None:
    """Give a file a name, or raise `FileExistsError` if another process has taken it."""
    try:
        target.hardlink_to(staged)  # unlike a rename, this never replaces a file
    except OSError as error:  # the name is taken, or the file system has no hard links
        if target.exists():
            raise make_os_error(errno.EEXIST, target) from error
        staged.rename(target)


def _overwrite(staged: Path, target: Path, mode: int | None) -> None:
    """Write into a file that cannot be replaced, and restore its old content after an error.

    This is not atomic: a process that is killed meanwhile leaves a damaged file.
    """
    if mode is not None:
        target.chmod(mode)
    old = target.read_bytes()
    try:
        _write_in_place(target, staged.read_bytes())
    except BaseException:
        _write_in_place(target, old)
        raise


def _write_in_place(target: Path, body: bytes) -> None:
    # Unlike "wb", this mode does not free the file's blocks first, so the old content fits again on a full disk.
    with target.open("r+b") as file:
        file.write(body)
        file.truncate()
    sync_to_disk(target)


@contextmanager
def create_folder(folder: Path, *, scratch: Path | None = None) -> Iterator[Path]:
    """Yield an empty folder to fill, which becomes `folder` if the block ends without an error.

    This is for caches, in which a name determines the content: if another process has created `folder` meanwhile,
    that one is kept.
    The unfinished folder has the same name, in a hidden folder below `scratch`, or else next to `folder`.

    Raises:
        OSError: the folder cannot be written.
    """
    scratch = scratch or folder.parent
    scratch.mkdir(parents=True, exist_ok=True)
    with open_scratch(scratch) as hidden:
        unfinished = hidden / folder.name
        unfinished.mkdir()
        yield unfinished
        try:
            unfinished.rename(folder)
        except OSError:
            if not folder.is_dir():
                raise


def write_files(folder: Path, files: Mapping[str, bytes]) -> None:
    """Write files by their relative paths into a staged or temporary folder, and create the folders that they need."""
    for name, body in files.items():
        path = folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(body)
