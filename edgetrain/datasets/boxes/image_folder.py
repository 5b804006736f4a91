"""Find images below a folder by the paths in a file of annotations, whichever program wrote them.

These paths are often from another machine: they may be absolute, have backslashes, be URLs, or differ in letter case.
`normalise_path` makes them relative, and `ImageFolder` matches them with the files that exist.
"""

import os
import posixpath
import re
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Final
from urllib.parse import unquote

from edgetrain.common.text.names import plain

#: The part of Label Studio's URLs for local files that precedes the path.
LOCAL_FILES: Final = "/data/local-files/?d="
#: What precedes and follows the path in a URL.
AROUND_PATH: Final = re.compile(r"^.*?://[^/?#]*|[?#].*")
#: How many of the images `ImageFolder.elsewhere` looks for.
TRIED: Final = 100


def normalise_path(name: str) -> str:
    r"""Return a path with `/`, relative to an unknown folder:
    `C:\photos\a.jpg` and `../photos/a.jpg` become `photos/a.jpg`.
    """
    path = name.replace("\\", "/")
    if LOCAL_FILES in path:
        path = unquote(path.partition(LOCAL_FILES)[2])
    elif "://" in path:
        path = unquote(AROUND_PATH.sub("", path))
    # A Windows drive, such as `C:`.
    elif path[1:2] == ":":
        path = path[2:]
    # Below a root, `normpath` drops leading `..`, so the result cannot lead out of a folder.
    return posixpath.normpath(f"/{path}").lstrip("/")


def find_common_folder(paths: Iterable[str]) -> str:
    """Return the folder with which all paths begin, without a trailing `/`."""
    folders = {posixpath.dirname(path) for path in paths if path}
    return posixpath.commonpath(folders) if folders and "" not in folders else ""


class ImageFolder:
    """Finds the images below a folder by their normalised paths.

    `shared` is the folder with which all of these paths begin. The longest end of it that exists below `folder` is
    where the images are. If none does, `folder` itself stands for it.
    """

    def __init__(self, folder: Path, shared: str) -> None:
        self._folder = folder
        self._shared = shared
        #: Folder -> its names in normalised form -> the real names.
        self._names: dict[str, dict[str, str]] = {}
        parts = shared.split("/") if shared else []
        # For a `shared` of `a/b/c`, this tries `a/b/c`, `b/c` and `c`. `_below` then replaces `shared` in every path.
        below = (self._correct_path("/".join(parts[first:])) for first in range(len(parts)))
        self._below = next(filter(None, below), "")

    def find(self, path: str) -> tuple[str, int] | None:
        """Return the real path of an image below the folder and its size in bytes, or None if it does not exist.

        `path` is normalised, and must begin with `shared`. Letter case and the form of accents may differ, and a space
        may be `%20`.
        """
        path = posixpath.join(self._below, path[len(self._shared) :].lstrip("/"))
        size = self._look(path)
        if size is None:
            path = self._correct_path(path) or self._correct_path(unquote(path))
            size = self._look(path) if path else None
        return None if size is None or not path else (path, size)

    def path(self, path: str) -> Path | None:
        """Return the file or folder with this path, as `find` finds it."""
        found = self.find(path)
        return None if found is None else self._folder / found[0]

    def find_first_folder(self, path: str) -> str:
        """Return a path's first folder below those that all images share, or an empty string if it has none.

        `path` is one that `find` has returned. The folder may name the image's client.
        """
        first, *more = path[len(self._below) :].lstrip("/").split("/")
        return first if more else ""

    def elsewhere(self, paths: Sequence[str]) -> Path | None:
        """Return a direct subfolder with a file of the name of one of the images, as a hint if `find` has failed."""
        names = [posixpath.basename(path) for path in paths[:TRIED] if path]
        folders = sorted(path for path in self._folder.iterdir() if path.is_dir())
        return next((folder for folder in folders if any((folder / name).is_file() for name in names)), None)

    def _look(self, path: str) -> int | None:
        """Return the size of a file or folder; None if it does not exist, or the name is invalid."""
        try:
            return (self._folder / path).stat().st_size
        except OSError, ValueError:
            return None

    def _correct_path(self, path: str) -> str:
        """Return a path as it is spelt on the disk, or an empty string unless exactly one file or folder matches."""
        corrected = ""
        for part in path.split("/"):
            if corrected not in self._names:
                self._names[corrected] = self._list(corrected)
            name = self._names[corrected].get(plain(part), "")
            if not name:
                return ""
            corrected = posixpath.join(corrected, name)
        return corrected

    def _list(self, folder: str) -> dict[str, str]:
        """Return a folder's real names by their `plain` form, which ignores letter case and the form of accents."""
        names: dict[str, str] = {}
        path = self._folder / folder
        for entry in path.iterdir() if path.is_dir() else ():
            compared = plain(entry.name)
            # An empty string marks a name that several entries share, such as `a.jpg` and `A.jpg`.
            names[compared] = "" if compared in names else entry.name
        return names


class Places:
    """Folders in which a path may begin that was written for another machine or another working directory."""

    def __init__(self, folders: Iterable[Path]) -> None:
        self._finders = {folder: ImageFolder(folder, "") for folder in folders}

    def find(self, name: str) -> Path | None:
        """Return the file or folder that a path names, or None if it does not exist.

        The path is tried below the folders (without leading `..`, which Roboflow writes by mistake), then as it is,
        then without more and more of its first parts.
        """
        path = normalise_path(name)
        parts = path.split("/") if path else []
        for first in range(max(len(parts), 1)):
            if parts:
                for finder in self._finders.values():
                    if (found := finder.path("/".join(parts[first:]))) is not None:
                        return found
            if first == 0:
                for folder in self._finders:
                    written = os.path.normpath(folder / name.replace("\\", "/"))
                    if os.path.exists(written):  # noqa: PTH110 (Path.exists raises for a name that is too long)
                        return Path(written)
        return None
