"""Watch what keeps a device from its job: input that gets no answer, and a disk that cannot be written.

`Device` puts both into its reports, so that the operator learns of a device that is online but does not work.

A *refusal* is input that got no answer. It has a `cause`, which is one of a few fixed words, and the `columns` that the
input lacked. A *version* is the number of the published model that answers. `Answerer` calls `count` for the input, and
`Device` calls `sum_up` and `probe_disk` whenever it checks whether a report is due.
"""

import errno
import threading
from collections import Counter
from contextlib import suppress
from pathlib import Path
from typing import Final

from pydantic import ValidationError

from edgetrain import limits
from edgetrain.clients.device.refusals import Refusal
from edgetrain.common.whole_files import remove_path, replace_file
from edgetrain.contracts.devices import DeviceProblem, RefusalCause, RefusedInput
from edgetrain.federated.fleet.health import is_serious

#: No space is left, the user's quota is used up, or the file has reached its maximum size.
FULL_DISK: Final = frozenset({errno.ENOSPC, errno.EDQUOT, errno.EFBIG})
#: The size of the file that `probe_disk` writes. A file system may store a tiny file in its own metadata, even if the
#: disk is full.
PROBE_BYTES: Final = 8 * limits.KIB


def classify_disk_error(error: OSError) -> DeviceProblem:
    """Return what a device reports after a write has failed."""
    return "disk_full" if error.errno in FULL_DISK else "disk_unwritable"


class HealthMonitor:
    """The health of one task. One thread may count while another reads.

    Refusals are *serious* if they reach `limits.DEVICE_REFUSED_SHARE` of the input. They are then stored in `folder`,
    so that they are still reported after a restart.
    """

    def __init__(self, folder: Path) -> None:
        self._file = folder / "refused.json"
        self._probe = folder / "probe"
        self._lock = threading.Lock()
        # The counts since the last `sum_up`: the version that they are about, the inputs that it has answered, and its
        # refusals by cause and missing columns.
        self._version = 0
        self._answered = 0
        self._causes: Counter[tuple[RefusalCause, tuple[str, ...]]] = Counter()
        #: Whether any input was refused since the program's start.
        self.has_refused = False
        # `_stored` is what `refused.json` contains, and `_latest` is the last result of `sum_up`.
        self._stored: RefusedInput | None = None
        with suppress(OSError, ValidationError):  # without the file, the next input shows the health
            self._stored = RefusedInput.model_validate_json(self._file.read_bytes())
        self._latest = self._stored

    def count(self, version: int, answered: int = 0, refusal: Refusal | None = None) -> None:
        """Count inputs that a version has answered, or one that it has refused. Another version restarts the counts."""
        with self._lock:
            if version != self._version:
                self._version = version
                self._answered = 0
                self._causes = Counter()
            self._answered += answered
            if refusal is not None:
                self._causes[refusal.cause, refusal.columns] += 1
                self.has_refused = True

    def sum_up(self, version: int | None) -> RefusedInput | None:
        """Return what the running `version` has refused since the last call, or None, and restart the counts.

        The result counts all refusals, and names the most frequent cause. Without new input, the last result is
        returned again, unless it is about another version. `version` is None if no version runs.
        """
        with self._lock:
            if count := self._causes.total():
                (cause, columns), _ = self._causes.most_common(1)[0]
                self._latest = RefusedInput(
                    version=self._version, count=count, total=count + self._answered, cause=cause, columns=columns
                )
            elif self._answered:
                self._latest = None
            if self._latest is not None and self._latest.version != version:
                self._latest = None
            self._answered = 0
            self._causes = Counter()
            self._store(self._latest if self._latest is not None and is_serious(self._latest) else None)
            return self._latest

    def probe_disk(self) -> DeviceProblem | None:
        """Write a test file, and return the disk's problem, or None if the write works.

        The file is removed without a sync, to spare flash memory.
        """
        try:
            try:
                self._probe.write_bytes(bytes(PROBE_BYTES))
            finally:
                self._probe.unlink(missing_ok=True)
        except OSError as error:
            return classify_disk_error(error)
        return None

    def _store(self, refused: RefusedInput | None) -> None:
        """Write `refused` to the file, or remove the file for None. The disk is touched only if the value changes."""
        if refused != self._stored:
            with suppress(OSError):  # `probe_disk` reports it, and the next call tries again
                if refused is None:
                    remove_path(self._file)
                else:
                    replace_file(self._file, refused.model_dump_json().encode())
                self._stored = refused
