"""Store which version of a task runs on a device, and which roll-out order it has followed last.

The state is one small file that is written atomically, with a copy in case the disk damages it. `Models` in `models.py`
decides what it contains, and `installed.py` reads it.

An *order* is the signed part of a roll-out, which names the versions that a device may run. Each order of a task has a
higher `sequence` than the one before. The device remembers the highest, so that an attacker cannot bring back an old
version by replaying its order.

A *release* is a downloaded version, named like its folder: `000012-HASH`. A new release first has to pass a self-test.
It then runs *on trial* until it has answered enough input. Crashes of the program count against it in both phases.
"""

import re
from contextlib import suppress
from pathlib import Path
from typing import Final

from pydantic import Field, ValidationError

from edgetrain.common.whole_files import remove_path, replace_file, sync_names
from edgetrain.contracts import Contract, VersionFailure

#: The second file is written after the first, and is read if the first is invalid.
STATE_FILES: Final = ("state.json", "state.copy.json")
#: The name of a *mark*: an empty file, which a full disk still accepts. If the state cannot be written, this name
#: records the newest order's sequence and SHA-256, so that an older order cannot be replayed after a restart.
ORDER_MARK: Final = re.compile(r"order-([0-9]+)-([0-9a-f]{64})")


class Trial(Contract):
    """A release in its self-test or on trial, with the number of starts so far, which `Models` limits."""

    release: str
    starts: int = Field(ge=0)


class State(Contract):
    """The state of a task. Releases are names of folders (`Offer.release`)."""

    #: Number and SHA-256 of the newest order that was followed. Older orders are refused.
    sequence: int = Field(default=0, ge=0)
    order_sha256: str = ""
    #: ETag of the API's last processed answer about the version to run. If it is empty, the API answers in full again.
    etag: str = ""
    running: str | None = None
    #: The release that takes over if `running` fails.
    fallback: str | None = None
    #: The trial of `running`, until it has passed.
    trial: Trial | None = None
    #: A release that is in its self-test, before it runs.
    testing: Trial | None = None
    #: The last version that failed, until another one runs.
    failure: VersionFailure | None = None


class StateFile:
    """The state of one task, in the task's `folder`.

    `state` is the state in force, and `_stored` the one in the file. They differ if a full disk has prevented a write.
    """

    def __init__(self, folder: Path) -> None:
        self._files = [folder / name for name in STATE_FILES]
        self._folder = folder
        # A mark with a newer order than the file's wins: its groups are the order's number and its SHA-256. The ETag is
        # cleared, so that the API sends its full answer again.
        self.state = self._stored = self._read()
        for mark in self._list_marks():
            if int(mark[1]) > self.state.sequence:
                self.state = self.state.model_copy(
                    update={"sequence": int(mark[1]), "order_sha256": mark[2], "etag": ""}
                )

    @property
    def is_stored(self) -> bool:
        """Return whether the disk has the current state."""
        return self.state == self._stored

    def write(self, state: State) -> None:
        """Store the state. After an interruption the old or the new state is read.

        Raises:
            OSError: the disk is full or broken; the old state stays.
        """
        if state != self._stored:
            first, copy = self._files
            replace_file(first, _text(state))
            self._stored = state
            with suppress(OSError):  # the state is stored; the copy and the removal of marks are optional
                replace_file(copy, _text(state))
                for mark in self._list_marks():
                    remove_path(self._folder / mark[0])
        self.state = state

    def remember(self, state: State) -> None:
        """Store the state; if the disk is full, keep it in memory until a later call can store it."""
        try:
            self.write(state)
        except OSError:
            self.state = state
            if state.sequence > self._stored.sequence:
                # Leave a mark for the new order, and only then remove older marks. If the disk refuses even that, the
                # order is known only in memory.
                with suppress(OSError):
                    (self._folder / f"order-{state.sequence}-{state.order_sha256}").touch(exist_ok=False)
                    sync_names(self._folder)
                    for mark in self._list_marks():
                        if int(mark[1]) < state.sequence:
                            remove_path(self._folder / mark[0])

    def _list_marks(self) -> list[re.Match[str]]:
        """Return a match for each mark in the folder: [0] is its name, [1] the order's sequence, [2] its SHA-256."""
        return [mark for path in self._folder.glob("order-*") if (mark := ORDER_MARK.fullmatch(path.name))]

    def _read(self) -> State:
        for file in self._files:
            try:
                return State.model_validate_json(file.read_bytes())
            except OSError, ValidationError:
                continue  # read the copy, or start without a state
        return State()


def _text(state: State) -> bytes:
    return state.model_dump_json().encode()
