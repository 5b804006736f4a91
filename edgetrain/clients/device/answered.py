"""Remember how far a folder's files have been answered, so that a new start continues there.

A device watches the folder, and *answers* a file by running its model on it.
"""

import hashlib
import json
import os
from collections.abc import Callable, Collection
from pathlib import Path
from typing import Final, NamedTuple

from edgetrain.common.text.addresses import with_addresses
from edgetrain.common.whole_files import replace_file

#: The file is rewritten once its outdated lines outnumber its current ones by this many.
SPARE_LINES: Final = 1_000


class Progress(NamedTuple):
    """A file's time of change and size when it was answered completely; both 0 if only a part was.

    A text that grows also has the number of answered bytes, and a `digest` by which they are recognised.
    """

    changed_ns: int
    size: int
    offset: int = 0
    digest: str = ""


class Answered:
    """The progress of each file of one folder, stored as lines of JSON in `own`. The last line for a name counts.

    Lines are appended without waiting for the disk, so after a power failure the last files may be answered again.
    """

    def __init__(self, own: Path, watched: Path, say: Callable[[str], None]) -> None:
        """Keep the progress of the `watched` folder in the task's folder `own`. Nothing is read before `load`."""
        # Each watched folder has its own file, which is named by a hash of the folder's path, or of its address in S3.
        place = with_addresses(str(watched.resolve()))
        self._file = own / f"answered-{hashlib.sha256(os.fsencode(place)).hexdigest()[:16]}.jsonl"
        self._watched = watched
        self._say = say
        self._files: dict[str, Progress] = {}
        self._lines = 0
        self._has_failed = False

    def load(self, names: Collection[str]) -> dict[str, Progress]:
        """Return the stored progress of the files with these names, and rewrite the stored file with only these."""
        stored = self._file.read_bytes() if self._file.exists() else b""
        self._files = {name: one for name, one in filter(None, map(_parse_line, stored.splitlines())) if name in names}
        self._write(None)
        if self._files:
            self._say(f"resuming in {self._watched} (files read before: {len(self._files):,})")
        return {**self._files}

    def keep_only(self, names: Collection[str]) -> None:
        """Forget files that are gone."""
        self._files = {name: one for name, one in self._files.items() if name in names}

    def record(self, name: str, progress: Progress) -> None:
        """Store a file's progress. If the disk is full, that is reported once, and made up for later."""
        self._files[name] = progress
        # After a failed write, lines may be missing or cut off, so the whole file is written again.
        is_tidy = not self._has_failed and self._lines < 2 * len(self._files) + SPARE_LINES
        self._write(name if is_tidy else None)

    def _write(self, name: str | None) -> None:
        """Append the line of the file `name`. With None, replace the stored file by the current lines of all files."""
        try:
            if name is None:
                replace_file(self._file, b"".join(map(self._line, self._files)))
            else:
                with self._file.open("ab") as file:
                    file.write(self._line(name))
        except OSError as error:
            if not self._has_failed:
                self._say(
                    f"cannot store which files are answered, so a new start repeats some: {error.strerror or error}"
                )
            self._has_failed = True
        else:
            self._lines = len(self._files) if name is None else self._lines + 1
            self._has_failed = False

    def _line(self, name: str) -> bytes:
        return json.dumps([name, *self._files[name]]).encode() + b"\n"


def _parse_line(line: bytes) -> tuple[str, Progress] | None:
    """Return a line's content; None if it is damaged, as the last one may be after a power failure."""
    try:
        name, changed_ns, size, offset, digest = json.loads(line)
        return str(name), Progress(int(changed_ns), int(size), int(offset), str(digest))
    except ValueError, TypeError:
        return None
