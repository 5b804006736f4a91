"""Choose which doubtful windows of a recording are kept: none close to the previous one, and none twice.

A *window* is the piece of a log or a sound that gets one answer, and a *hop* is the time between the starts of two
windows. With `--keep`, a device stores the *doubtful* ones, of which the model is unsure, for its owner to label.
"""

import hashlib
import math
from contextlib import suppress
from pathlib import Path
from typing import Final

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.common.recent import remember_recent
from edgetrain.common.whole_files import replace_file
from edgetrain.inputs.following import Follower

#: The most recordings whose latest chosen window is remembered.
MAX_RECORDINGS: Final = 1_000


class KeptWindows:
    """Remembers the latest kept windows in `file`, so that a recording that is read again adds nothing."""

    def __init__(self, file: Path) -> None:
        self._file = file
        self._digests = file.read_bytes().split() if file.exists() else []
        self._latest: dict[str, int] = {}

    def choose(self, follower: Follower, recording: str, number: int, x: Array) -> bool:
        """Return whether to keep the window with this number.

        `x` has the window's numbers, and `follower` the lengths of a window and a hop. Distances are in the recording's
        own time, however fast it is read. The caller calls `add` once it has stored the window.
        """
        # Windows are numbered by hops. Kept ones do not overlap, and begin at least `DEVICE_KEEP_SECONDS` apart.
        distance = math.ceil(max(limits.DEVICE_KEEP_SECONDS, follower.window_seconds) / follower.hop_seconds)
        # A number that is not higher means that the recording has begun again. Only the hash decides then.
        if recording in self._latest and 0 < number - self._latest[recording] < distance:
            return False
        remember_recent(self._latest, recording, number, MAX_RECORDINGS)
        return _hash_window(x) not in self._digests

    def add(self, x: Array) -> None:
        """Remember a window that was kept."""
        self._digests = [*self._digests, _hash_window(x)][-limits.DEVICE_KEEP_SCENES :]
        with suppress(OSError):  # the device's health shows a full disk, and the next call writes all again
            replace_file(self._file, b"\n".join(self._digests))


def _hash_window(x: Array) -> bytes:
    return hashlib.sha256(x.tobytes()).hexdigest()[:12].encode()
