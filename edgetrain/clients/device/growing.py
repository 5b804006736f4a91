"""Follow a file to which lines or samples are appended, as `tail -f` does, so that only the new part is answered.

A file may also be replaced by another of the same name. To notice that, the first and the last bytes of what was read
are compared with the file before each further read.

`Files` (`folders.py`) keeps one `GrowingFile` for each such file. It calls `read` when the file has changed, and
`settle` while the file's end is waiting. Both yield input for the device to *answer*, which means to run the model on
it. The `Predictor` is the running version of the model.

The bytes go to a *reader*: `Lines` for text, or `BinaryRecording` for sound. A reader's `waiting` is the number of a
line that is not complete yet, or None. Its `cutting` cuts a log or a sound into *windows*, the stretches that the model
takes as examples. Its `flush` yields what is waiting, as if the file had ended.
"""

import hashlib
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import BinaryIO, Final

from edgetrain.clients.device.answered import Progress
from edgetrain.clients.device.inputs import Input, Notice
from edgetrain.clients.device.lines import Lines
from edgetrain.clients.device.recordings import BinaryRecording, follows_bytes, is_forecaster
from edgetrain.inputs.examples import InputOrigin
from edgetrain.inputs.tables.endings import JSON_LINES_ENDINGS, find_table_ending
from edgetrain.inputs.tables.file_bytes import open_bytes
from edgetrain.models.inference.predictor import Predictor

#: How many bytes are compared at each end of what was read.
KNOWN_BYTES: Final = 4096
#: The first bytes of a binary recording are not compared: see `_drop_header`.
HEADER_BYTES: Final = 1024


class GrowingFile:
    """One growing file. If it is replaced, it is read from its beginning."""

    def __init__(
        self,
        path: Path,
        origin: InputOrigin,
        predictor: Predictor,
        before: Progress | None,
        record: Callable[[Progress], None],
    ) -> None:
        """Prepare to follow a file. Nothing is read yet.

        Args:
            path: the file.
            origin: the file's name for messages (`where`), and the user's options for reading it.
            predictor: the running version, which decides whether the file is read as text or as bytes.
            before: how far the file was answered earlier, or None. The first `read` continues from there.
            record: receives the progress after each piece that was answered.
        """
        self._path = path
        self._origin = origin
        self._before = before
        self._record = record
        self._is_binary = follows_bytes(predictor) and find_table_ending(path) not in JSON_LINES_ENDINGS
        self._begin()

    def _begin(self) -> None:
        """Reset the state, so that the file is read from its first byte."""
        ending = find_table_ending(self._path)
        # Athena's compressed files have no ending that shows their format, so their first line has to.
        is_json = ending in JSON_LINES_ENDINGS if ending else None
        self._reader = BinaryRecording(self._origin) if self._is_binary else Lines(self._origin, is_json=is_json)
        # The number of bytes that were read, and the first and the last `KNOWN_BYTES` of them.
        self._offset = 0
        self._head = b""
        self._tail = b""
        # `has_grown`: bytes were appended after a first read. `_has_told`: `settle` has reported an incomplete line.
        self.has_grown = self._has_told = False

    @property
    def progress(self) -> Progress:
        """Return how far the file has been read, with a digest of both ends of that part.

        The time and the size are 0, which marks a partly answered file. `Files` sets them once nothing waits.
        """
        return Progress(0, 0, self._offset, hashlib.sha256(self._drop_header(self._head) + self._tail).hexdigest()[:32])

    @property
    def is_waiting(self) -> bool:
        """Return whether the file's last row or window has no answer yet."""
        return self._reader.waiting is not None or self._reader.cutting.is_waiting

    @property
    def can_be_reopened(self) -> bool:
        """Return whether a new `GrowingFile` could continue from `progress`, so that this one may be dropped."""
        return self._before is None and not self.is_waiting

    @property
    def lacks_windows(self) -> bool:
        """Return whether the file is a recording that has had data, but not enough for one window."""
        return self._reader.cutting.lacks_windows

    def read(self, predictor: Predictor, *, is_last: bool) -> Iterator[Input]:
        """Yield the input in the bytes that were appended since the last call.

        A last line without a line end waits, unless `is_last`. A compressed file is refused until it is complete.
        """
        with open_bytes(self._path) as file:
            if self._before is not None:
                self._continue(predictor, file, self._before)
            # If either end of the part that was read has changed, the file was replaced. Otherwise reading the tail has
            # moved the file's position to the first new byte.
            head = self._drop_header(file.read(min(self._offset, KNOWN_BYTES)))
            file.seek(self._offset - len(self._tail))
            if (head, file.read(len(self._tail))) != (self._drop_header(self._head), self._tail):
                self._begin()
                file.seek(0)
            was_read = self._offset > 0
            while piece := self._take(file, self._reader.piece_bytes):
                self.has_grown = self.has_grown or was_read
                yield from self._reader.read(predictor, piece)
                # The generator resumes only after the caller has answered the piece, so it may now be recorded.
                self._record(self.progress)
        if is_last:
            yield from self._reader.read(predictor, b"", is_last=True)

    def settle(self, predictor: Predictor, *, is_quiet: bool) -> Iterator[Input]:
        """Decide about a last row or window that is still waiting for more bytes.

        It is answered if the file `is_quiet`. A row of a file that was seen growing waits nevertheless, with one
        notice, because its writer may have paused in the middle of a number.
        """
        if self._reader.waiting is None:  # only the last windows wait
            if is_quiet:
                yield from self._reader.flush(predictor)
                if self.lacks_windows and not self.has_grown:
                    yield Notice(f"{self._origin.where} has no whole window yet")
            return
        where = f"{self._origin.where}, line {self._reader.waiting}"
        if is_quiet and not self.has_grown:
            yield Notice(f"{where} has no line end, and is taken as complete because the file no longer changes")
            yield from self._reader.flush(predictor)
        elif not self._has_told:
            self._has_told = True
            yield Notice(f"{where} is not complete: it is answered when it gets its line end")

    def _continue(self, predictor: Predictor, file: BinaryIO, before: Progress) -> None:
        """Pass over what an earlier start has answered, if the file still begins with it."""
        while piece := self._take(file, min(self._reader.piece_bytes, max(before.offset - self._offset, 0))):
            self._reader.skip(predictor, piece)
        if self.progress.digest != before.digest:
            self._begin()
        # A size is stored only once the whole file was answered, including a last line without a line end.
        elif before.size:
            self._reader.count_rest_as_answered(predictor)
        # A meter may pause within a line for longer than a restart takes. So a forecast's log counts as growing, and
        # `settle` does not take its last line for complete.
        elif is_forecaster(predictor):
            self.has_grown = True
        self._before = None
        file.seek(0)

    def _drop_header(self, head: bytes) -> bytes:
        """Return a file's first bytes for comparison, without the header if it is a binary recording.

        A recorder writes the length into the header when it ends, which must not look like a replacement of the file.
        """
        return head[HEADER_BYTES:] if self._is_binary else head

    def _take(self, file: BinaryIO, count: int) -> bytes:
        """Read up to `count` bytes, and update the offset and the remembered ends of what was read."""
        piece = file.read(count)
        self._offset += len(piece)
        self._head = (self._head + piece)[:KNOWN_BYTES]
        self._tail = (self._tail + piece)[-KNOWN_BYTES:]
        return piece
