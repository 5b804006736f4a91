"""List the relevant files of a folder.

A file or folder is *visible* unless its name begins with one of `HIDDEN`. Only `files_below` also skips `METADATA`.
"""

import os
from collections.abc import Collection, Iterator
from pathlib import Path
from typing import Final

from edgetrain.errors import DataFileInvalid

#: Prefixes of files that a system or an open program creates next to the user's own.
HIDDEN: Final = (".", "~$")
#: Folders in which macOS and Synology's servers keep metadata and thumbnails under the names of the user's files.
METADATA: Final = frozenset({"__MACOSX", "@eaDir"})


def refuse_pipe(path: Path) -> None:
    """Raise `DataFileInvalid` for a pipe or a device.

    This is for callers that read their data more than once, because a second reading would wait for ever.
    """
    if path.exists() and not (path.is_file() or path.is_dir()):
        raise DataFileInvalid(
            f"{path} is a pipe or a device, which can be read only once: save its data in a file first"
        )


def files_in(folder: Path, endings: Collection[str]) -> list[Path]:
    """List a folder's files with one of these extensions (`.csv`), in any letter case, sorted by name."""
    return sorted(path for path in shown_in(folder) if path.suffix.lower() in endings)


def shown_in(folder: Path) -> list[Path]:
    """List the visible files in a folder; none if the folder does not exist."""
    if not folder.is_dir():
        return []
    return [path for path in folder.iterdir() if path.is_file() and not path.name.startswith(HIDDEN)]


def folders_in(folder: Path) -> list[Path]:
    """List the visible folders in a folder, sorted by name."""
    if not folder.is_dir():
        return []
    return sorted(path for path in folder.iterdir() if path.is_dir() and not path.name.startswith(HIDDEN))


def files_below(
    folder: Path,
    *,
    excluded: Collection[Path] = (),
    faults: list[DataFileInvalid] | None = None,
) -> Iterator[Path]:
    """Yield the visible files in a folder, then those in its subfolders, each sorted by name.

    Args:
        folder: where to begin. Links are followed, but not back to a folder that led to them, which would never end.
        excluded: the real paths of subfolders that are skipped.
        faults: if it is given, it collects the errors, and the other folders are still listed.

    Raises:
        DataFileInvalid: a folder cannot be listed, and there is no list of `faults`.
    """
    return _walk(folder, folder.resolve(), (), excluded, faults)


def _walk(
    folder: Path, real: Path, above: tuple[Path, ...], excluded: Collection[Path], faults: list[DataFileInvalid] | None
) -> Iterator[Path]:
    """Do the work of `files_below`. `real` is the folder's real path, and `above` are those that led here."""
    try:
        with os.scandir(folder) as entries:
            shown = [entry for entry in entries if not entry.name.startswith(HIDDEN) and entry.name not in METADATA]
        files = sorted(entry.name for entry in shown if entry.is_file())
        folders = sorted((entry.name, entry.is_symlink()) for entry in shown if entry.is_dir())
    except OSError as error:
        fault = DataFileInvalid(f"{folder} cannot be read: {error.strerror or error}")
        if faults is None:
            raise fault from error
        if not isinstance(error, FileNotFoundError):  # else it was removed meanwhile
            faults.append(fault)
        return
    yield from (folder / name for name in files)
    above = (*above, real)
    for name, is_link in folders:
        inner = (real / name).resolve() if is_link else real / name
        if inner not in excluded and not (is_link and any(outer.is_relative_to(inner) for outer in above)):
            yield from _walk(folder / name, inner, above, excluded, faults)
