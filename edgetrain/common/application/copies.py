"""Copy the CDK application: into the user's cache for building, or into a folder for editing.

An installed package carries the application's files, but a build needs them in a writable folder. Each copy lists its
files' checksums in `SUMS`. That is how `edgetrain app DIR` tells an unchanged copy, which it may update, from one with
a user's changes, which it must not overwrite. The list's first line names the release that has written the copy.
"""

import hashlib
import json
import os
import shlex
import shutil
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Final

from edgetrain import __version__
from edgetrain.common.application.sources import read_application
from edgetrain.common.text.names import listed
from edgetrain.common.user_cache import cache_folder, writable_folder
from edgetrain.common.whole_files import create_folder, explain_write_errors, write_files
from edgetrain.common.whole_folders import recover_folder, update_folder
from edgetrain.errors import UsageError

SETTINGS: Final = "cdk.json"
#: The CDK's command line writes this file.
#: It does not make a copy a modified one, and an update leaves it.
CONTEXT_FILE: Final = "cdk.context.json"
#: Lists a copy's files with their SHA-256, in the format of `sha256sum --check`.
SUMS: Final = ".application.sha256"
#: Its first line, which `sha256sum` takes for a comment.
RELEASE_LINE: Final = f"# Edgetrain {__version__}\n"
#: Folders that building, deploying and running create in a copy.
GENERATED_FOLDERS: Final = frozenset({"node_modules", "build", "cdk.out", "dist", ".edgetrain", "__pycache__"})
#: Files that appear in a folder when somebody looks at it.
OF_FILE_MANAGERS: Final = frozenset({".DS_Store", "Thumbs.db", "desktop.ini"})
#: Number of copies in the cache: the versions used last.
KEPT: Final = 3


def cached_application() -> Path:
    """Return the copy in the user's cache; write it first if it is missing.

    Its folder is named by a hash of its content.

    Raises:
        UsageError: the cache cannot be written.
    """
    files = read_application()
    sums = _format_checksums(files)
    try:
        folder = writable_folder("application") / _sha256(sums.encode())[:16]
        if not folder.is_dir():
            with create_folder(folder) as unfinished:
                _write(files, sums, unfinished)
        os.utime(folder)  # marks it as used, for `_prune`
    except OSError as error:
        raise UsageError(
            f"the application cannot be unpacked to {cache_folder('application')} ({error.strerror or error}): "
            "set XDG_CACHE_HOME to a writable folder"
        ) from error
    _prune(folder)
    return folder


def _prune(current: Path) -> None:
    """Delete the cached copies that were used longest ago, so that `KEPT` stay, including the current one."""
    # A hidden folder may be a copy that another process is still writing.
    others = [path for path in current.parent.iterdir() if path != current and not path.name.startswith(".")]
    for old in sorted(others, key=lambda path: path.stat().st_mtime, reverse=True)[KEPT - 1 :]:
        shutil.rmtree(old, ignore_errors=True)


def write_application(folder: Path) -> None:
    """Write the application into a new or empty folder, or over an unchanged copy of any release.

    Raises:
        UsageError: `folder` contains other files, or cannot be written.
    """
    files = read_application()
    files[SETTINGS] = _use_this_python(files[SETTINGS])
    # An earlier update of this folder may have been interrupted.
    recover_folder(folder)
    with explain_write_errors(folder):
        obsolete = _list_unchanged_files(folder) - files.keys()
        # The new files are written into `update.staged`. They move into the folder, and the `obsolete` ones are
        # deleted, only if the block ends without an error.
        with update_folder(folder) as update:
            _write(files, _format_checksums(files), update.staged)
            update.obsolete.extend(obsolete)
        for name in obsolete:
            _remove_sourceless_parents(folder, name)


def refuse_outdated(folder: Path) -> None:
    """Raise `UsageError` for a copy that another release has written. Its stacks and handlers do not fit this one."""
    sums = folder / SUMS
    if os.path.isfile(sums) and not sums.read_bytes().startswith(RELEASE_LINE.encode()):  # noqa: PTH113 (no error for a folder that may not be read)
        raise UsageError(
            f"{folder} has the application of another release than the installed {__version__}: "
            f"update it with `edgetrain app {shlex.quote(str(folder))}`. "
            "If you have changed it, write a new one, and repeat your changes there"
        )


def _remove_sourceless_parents(folder: Path, name: str) -> None:
    """Delete the folders above the deleted file `name` that now have only bytecode and file managers' files."""
    # From the innermost folder outwards, without `folder` itself.
    for parent in Path(name).parents[:-1]:
        path = folder / parent
        if path.is_dir() and all(entry.name in {"__pycache__", *OF_FILE_MANAGERS} for entry in path.iterdir()):
            shutil.rmtree(path)


def _use_this_python(settings: bytes) -> bytes:
    """Return `cdk.json` with this Python as the one that runs `app.py`.

    It has the packages that the application imports, which another Python on the PATH may lack.
    """
    changed = {**json.loads(settings), "app": f"{shlex.quote(sys.executable)} app.py"}
    return (json.dumps(changed, indent=2) + "\n").encode()


def _write(files: Mapping[str, bytes], sums: str, folder: Path) -> None:
    """Write the files and their checksums."""
    write_files(folder, {SUMS: sums.encode(), **files})


def _list_unchanged_files(folder: Path) -> frozenset[str]:
    """Return the files of the copy in `folder`; an empty set if the folder is empty or missing.

    Raises:
        UsageError: it contains something else, or a file of the copy was changed.
    """
    if not folder.exists() or (folder.is_dir() and not any(folder.iterdir())):
        return frozenset()
    written = _read_sums(folder)
    if not written:
        raise UsageError(f"{folder} is not empty: choose a new or empty folder")
    # A file that the user has added counts as a change. One that was deleted does not, and is written again.
    changed = [
        name
        for name, path in _list_copied_files(folder)
        if not path.is_file() or written.get(name) != _sha256(path.read_bytes())
    ]
    if changed:
        raise UsageError(f"{folder} contains a modified application ({listed(changed)}): choose a new or empty folder")
    return frozenset(written)


def _list_copied_files(folder: Path) -> Iterator[tuple[str, Path]]:
    """Yield the name and path of all files in a copy except build results."""
    for parent, folders, files in os.walk(folder):
        # Changing the list in place keeps `os.walk` out of these folders.
        folders[:] = sorted(set(folders) - GENERATED_FOLDERS)
        for file in sorted(files):
            path = Path(parent, file)
            name = path.relative_to(folder).as_posix()
            if name not in (SUMS, CONTEXT_FILE) and file not in OF_FILE_MANAGERS:
                yield name, path


def _format_checksums(files: Mapping[str, bytes]) -> str:
    return RELEASE_LINE + "".join(f"{_sha256(body)}  {name}\n" for name, body in files.items())


def _read_sums(folder: Path) -> Mapping[str, str]:
    """Return path -> SHA-256 (hex) of a copy's original files; an empty mapping if `folder` has no copy."""
    try:
        lines = (folder / SUMS).read_text().splitlines()
    except OSError, UnicodeDecodeError:
        return {}
    return {name: digest for digest, _, name in (line.partition("  ") for line in lines if line[:1] != "#")}


def _sha256(body: bytes) -> str:
    return hashlib.sha256(body).hexdigest()
