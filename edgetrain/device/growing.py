"""A text file to which lines are appended."""

import hashlib
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import BinaryIO, Final

from edgetrain.device.answered import Progress
from edgetrain.device.feeds import PIECE_BYTES
from edgetrain.device.inputs import Input, Notice
from edgetrain.device.lines import Lines
from edgetrain.prediction.predictor import Predictor
from edgetrain.tables.reading import Reading

JSON_LINES_ENDINGS: Final = frozenset({".jsonl", ".ndjson"})
#: Bytes at the beginning and at the end of what was read, by which a file that has grown is told from one that was written again.
KNOWN_BYTES: Final = 4096


class GrowingFile:
    """One such file, which messages call `name`. If it is written again, it is read from its beginning."""

    def __init__(
        self, path: Path, name: str, reading: Reading, before: Progress | None, record: Callable[[Progress], None]
    ) -> None:
        """`before` is the progress of an earlier start, and `record` receives that of this one."""
        self._path, self._name, self._reading, self._before, self._record = path, name, reading, before, record
        self._begin()

    def _begin(self) -> None:
        self._lines = Lines(self._name, self._reading, is_json=self._path.suffix.lower() in JSON_LINES_ENDINGS)
        self._offset, self._head, self._tail = 0, b"", b""
        self._has_grown = self._has_told = False

    @property
    def progress(self) -> Progress:
        """Return how far the file has been read."""
        return Progress(0, 0, self._offset, hashlib.sha256(self._head + self._tail).hexdigest()[:32])

    @property
    def is_waiting(self) -> bool:
        """Return whether its last row has no answer yet."""
        return self._lines.waiting is not None

    def read(self, predictor: Predictor, *, is_last: bool) -> Iterator[Input]:
        """See `Source`. A last line without a line end waits, unless `is_last`."""
        with self._path.open("rb") as file:
            if self._before is not None:
                self._continue(predictor, file, self._before)
            head = file.read(len(self._head))
            file.seek(self._offset - len(self._tail))
            if (head, file.read(len(self._tail))) != (self._head, self._tail):
                self._begin()
                file.seek(0)
            was_read = self._offset > 0
            while piece := self._take(file, PIECE_BYTES):
                self._has_grown = self._has_grown or was_read
                yield from self._lines.read(predictor, piece)
                self._record(self.progress)
        if is_last:
            yield from self._lines.read(predictor, b"", is_last=True)

    def settle(self, predictor: Predictor, *, is_quiet: bool) -> Iterator[Input]:
        """Answer the waiting row of a file that came whole and `is_quiet`; otherwise say once that it waits.

        A file that was seen growing may have a writer that has paused in the middle of a number.
        """
        where = f"{self._name}, line {self._lines.waiting}"
        if is_quiet and not self._has_grown:
            yield Notice(f"{where} has no line end, and is taken as complete because the file no longer changes")
            yield from self._lines.flush(predictor)
        elif not self._has_told:
            self._has_told = True
            yield Notice(f"{where} is not complete: it is answered when it gets its line end")

    def _continue(self, predictor: Predictor, file: BinaryIO, before: Progress) -> None:
        """Pass over what an earlier start has answered, if the file still begins with it."""
        while piece := self._take(file, min(PIECE_BYTES, max(before.offset - self._offset, 0))):
            self._lines.skip(predictor, piece)
        if self.progress.digest != before.digest:
            self._begin()
        elif before.size:
            self._lines.count_rest_as_answered()
        self._before = None
        file.seek(0)

    def _take(self, file: BinaryIO, count: int) -> bytes:
        piece = file.read(count)
        self._offset += len(piece)
        self._head, self._tail = (self._head + piece)[:KNOWN_BYTES], (self._tail + piece)[-KNOWN_BYTES:]
        return piece
