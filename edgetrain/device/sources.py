"""Sources of a device's input: a folder, a file or standard input, and the choice between these and a live camera."""

import hashlib
import io
import math
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import BinaryIO, Final

import numpy as np

from edgetrain import limits
from edgetrain.device import video
from edgetrain.device.answered import Answered, Progress
from edgetrain.device.cameras import HttpCamera, PipedCamera
from edgetrain.device.disk import Disk
from edgetrain.device.feeds import PIECE_BYTES, CameraUrl, next_piece
from edgetrain.device.frames import Frames
from edgetrain.device.inputs import LOOK_SECONDS, STANDARD_INPUT, Input, Picture, Source
from edgetrain.device.lines import Instances, Lines, instance_of
from edgetrain.errors import InputInvalid, UsageError
from edgetrain.prediction.predictor import Predictor
from edgetrain.prediction.reading import ARRAY_ENDINGS, instances_in_file, is_picture_file, read_file
from edgetrain.tables.table import Table
from edgetrain.text.paths import from_home

PICTURE_ENDINGS: Final = frozenset({".jpg", ".jpeg", ".png"})
JSON_LINES_ENDINGS: Final = frozenset({".jsonl", ".ndjson"})
CSV_ENDINGS: Final = frozenset({".csv", ".tsv"})
#: The files of a folder that are read. Others may be unfinished.
ENDINGS: Final = PICTURE_ENDINGS | JSON_LINES_ENDINGS | CSV_ENDINGS | {*ARRAY_ENDINGS, ".json", ".xlsx", ".parquet"}
PICTURE_MARKS: Final = (b"\xff\xd8\xff", b"\x89PNG")
#: How a multipart stream begins.
PART_MARKS: Final = (b"--", b"\r\n--")
#: Bytes at the beginning and at the end of what was read, by which a file that has grown is told from one that was written again.
KNOWN_BYTES: Final = 4096


class GrowingFile:
    """A text file to which lines are appended. If it is written again, it is read from its beginning."""

    def __init__(
        self, path: Path, before: Progress | None = None, record: Callable[[Progress], None] = lambda _: None
    ) -> None:
        """`before` is the progress of an earlier start, and `record` receives that of this one."""
        self._path, self._before, self._record = path, before, record
        self._begin()

    def _begin(self) -> None:
        self._lines = Lines(self._path.name, is_json=self._path.suffix.lower() in JSON_LINES_ENDINGS)
        self._offset, self._head, self._tail = 0, b"", b""

    @property
    def progress(self) -> Progress:
        """Return how far the file has been read."""
        return Progress(0, 0, self._offset, hashlib.sha256(self._head + self._tail).hexdigest()[:32])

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
            while piece := self._take(file, PIECE_BYTES):
                yield from self._lines.read(predictor, piece)
                self._record(self.progress)
        if is_last:
            yield from self._lines.read(predictor, b"", is_last=True)

    def _continue(self, predictor: Predictor, file: BinaryIO, before: Progress) -> None:
        """Pass over what an earlier start has answered, if the file still begins with it."""
        while piece := self._take(file, min(PIECE_BYTES, max(before.offset - self._offset, 0))):
            self._lines.skip(predictor, piece)
        if self.progress.digest != before.digest:
            self._begin()
        self._before = None
        file.seek(0)

    def _take(self, file: BinaryIO, count: int) -> bytes:
        piece = file.read(count)
        self._offset += len(piece)
        self._head, self._tail = (self._head + piece)[:KNOWN_BYTES], (self._tail + piece)[-KNOWN_BYTES:]
        return piece


class Files(Source):
    """A file, or a folder's files with one of the `endings`, by name. A file that is written again counts as new.

    With `answered`, it continues where an earlier start has stopped.
    """

    def __init__(
        self,
        path: Path,
        endings: frozenset[str] = ENDINGS,
        *,
        is_watched: bool = True,
        answered: Answered | None = None,
        pause: float = LOOK_SECONDS,
    ) -> None:
        self._path, self._endings, self._is_watched, self._answered = path, endings, is_watched, answered
        self._seen: dict[str, Progress] = {}
        self._growing: dict[str, GrowingFile] = {}
        self._is_first, self.pause, self.ends_by_itself = True, pause, not is_watched

    def read(self, predictor: Predictor, *, is_last: bool = False) -> Iterator[Input]:
        """See `Source`."""
        files = {self._path.name: self._path}
        if self._path.is_dir():
            there = (path for path in self._path.iterdir() if path.suffix.lower() in self._endings)
            files = {path.name: path for path in there if not path.name.startswith(("._", "~$")) and path.is_file()}
        if self._is_first:
            self._is_first = False
            self._seen = {} if self._answered is None else self._answered.load(files)
            yield from () if files else self._unread_pictures()
        self._seen = {name: progress for name, progress in self._seen.items() if name in files}
        self._growing = {name: file for name, file in self._growing.items() if name in files}
        if self._answered is not None:
            self._answered.keep_only(files)
        # If a later start continues, a text may still grow.
        is_finished = (is_last and self._answered is None) or not self._is_watched
        for name, path in sorted(files.items()):
            try:
                yield from self._news(predictor, path, is_last=is_finished)
            except OSError as error:
                if not (self._is_watched and isinstance(error, FileNotFoundError)):  # else it was deleted meanwhile
                    yield InputInvalid(f"{name} cannot be read: {error.strerror or error}")
        self.has_ended = not self._is_watched

    def _unread_pictures(self) -> Iterator[InputInvalid]:
        """Yield an error if the folder has videos or images of a format that is not read."""
        for path in sorted(self._path.iterdir()):
            if path.suffix.lower() in video.ENDINGS:
                yield InputInvalid(str(video.not_mjpeg(f"{path.name} is a video file", str(path), then="--input")))
                return
            if is_picture_file(path) and path.suffix.lower() not in PICTURE_ENDINGS:
                yield InputInvalid(f"{self._path} has no file that a device reads: {path.name} is neither JPEG nor PNG")
                return

    def _news(self, predictor: Predictor, path: Path, *, is_last: bool) -> Iterator[Input]:
        """Yield what a file has, if it has changed."""
        about, before = path.stat(), self._seen.get(path.name)
        now = Progress(about.st_mtime_ns, about.st_size)
        if before is not None and (before.changed_ns, before.size) == (now.changed_ns, now.size):
            return
        self._seen[path.name] = now
        try:
            yield from self._read(predictor, path, before, is_last=is_last)
        except InputInvalid as error:
            yield error
        if (growing := self._growing.get(path.name)) is not None:
            now = growing.progress._replace(changed_ns=now.changed_ns, size=now.size)
        self._record(path.name, now)

    def _record(self, name: str, progress: Progress) -> None:
        if self._answered is not None:
            self._answered.record(name, progress)

    def _read(self, predictor: Predictor, path: Path, before: Progress | None, *, is_last: bool) -> Iterator[Input]:
        ending = path.suffix.lower()
        if is_picture_file(path):
            if (size := path.stat().st_size) > limits.PHOTOGRAPH_BYTES:
                raise InputInvalid(f"{path.name} has {size:,} bytes: expected at most {limits.PHOTOGRAPH_BYTES:,}")
            yield Picture(path.name, path.read_bytes())
        elif ending == ".json":
            for row, instance in enumerate(instances_in_file(path)):
                yield instance_of(predictor, instance, path.name, "row", row)
        elif ending in JSON_LINES_ENDINGS or (ending in CSV_ENDINGS and not is_last and predictor.form is not None):
            new = GrowingFile(path, before, lambda progress: self._record(path.name, progress))
            yield from self._growing.setdefault(path.name, new).read(predictor, is_last=is_last)
        else:
            yield from _whole(predictor, path)


def _whole(predictor: Predictor, path: Path) -> Iterator[Input]:
    """Read a finished file as `edgetrain predict` does. A CSV file with a damaged line is read line by line."""
    try:
        inputs = read_file(predictor, path)
    except InputInvalid:
        if path.suffix.lower() not in CSV_ENDINGS or predictor.form is None:
            raise
        parts = GrowingFile(path).read(predictor, is_last=True)
        if (first := next(parts, None)) is None:
            raise
        yield first
        yield from parts
        return
    if isinstance(inputs, Table):
        yield Instances(
            path.name,
            "line" if inputs.unit == "line" else "row",
            tuple(inputs.lines.tolist()),
            replace(inputs, where=path.name),
        )
    else:
        yield Instances(path.name, "row", tuple(range(len(inputs))), np.asarray(inputs))


class StandardInput(Source):
    """Lines of JSON, CSV with a header, or images. Nothing is skipped: what has not been read yet waits in the pipe."""

    def __init__(self, stream: io.BufferedIOBase) -> None:
        self._stream, self._lines, self._frames = stream, Lines(STANDARD_INPUT), Frames()
        #: The first bytes, until they show whether they are images or text.
        self._start = b""
        self._has_pictures: bool | None = None
        self._frame = 0

    def read(self, predictor: Predictor, *, is_last: bool = False) -> Iterator[Input]:
        """See `Source`. If `is_last`, it waits for the end of the input."""
        while not self.has_ended and ((piece := next_piece(self._stream)) is not None or is_last):
            if piece is not None:
                self.has_ended = not piece
                yield from self._parts(predictor, piece)
                if not is_last:  # the caller may want to stop, even if the bytes complete nothing
                    return

    def _parts(self, predictor: Predictor, piece: bytes) -> Iterator[Input]:
        if self._has_pictures is None:
            piece = self._start = self._start + piece
            video.refuse_piped(piece, "--input")
            marks = PICTURE_MARKS + (PART_MARKS if predictor.interface.takes == "pictures" else ())
            if not self.has_ended and any(mark.startswith(piece) for mark in marks):
                return
            self._has_pictures = piece.startswith(marks)
        if not self._has_pictures:
            yield from self._lines.read(predictor, piece, is_last=self.has_ended)
            return
        for frame in self._frames.read(piece, is_last=self.has_ended):
            self._frame += 1
            if isinstance(frame, bytes):
                yield Picture(STANDARD_INPUT, frame, self._frame)
            else:
                yield InputInvalid(f"{STANDARD_INPUT}, frame {self._frame}: {frame}")
        if self.has_ended and not self._frame:
            yield InputInvalid("standard input ended without a complete JPEG or PNG")


def source_of(
    *,
    camera: str | None,
    input_: str | None,
    fps: float | None,
    resume: bool,
    once: bool,
    own: Path,
    stream: Callable[[], io.BufferedIOBase],
    say: Callable[[str], None],
) -> Source | None:
    """Return the source that the options of `device run` name, if any. `own` is the task's folder, `stream` gives standard input.

    Raises:
        UsageError: there is no such source, or an option does not apply to it.
    """
    if camera is not None and input_ is not None:
        raise UsageError("--input and --camera are both given: expected only one")
    text = camera if input_ is None else input_
    path = from_home(text) if text and text != STANDARD_INPUT and "://" not in text else None
    is_folder = path is not None and path.is_dir()
    if text and not is_folder:
        video.refuse_video("--camera" if input_ is None else "--input", text)
    if fps is not None and (camera is None or is_folder or once):
        raise UsageError("--fps is for a live camera: expected --camera with a URL, - or an image file, and no --once")
    if fps is not None and not limits.DEVICE_LEAST_FPS <= fps < math.inf:
        raise UsageError(f"--fps is {fps:g}: expected images a second, at least {limits.DEVICE_LEAST_FPS:.5f}")
    if resume and not is_folder:
        raise UsageError("--resume is for a folder: expected one as --input or --camera")
    if path is not None and is_folder:
        answered = Answered(own, path, Disk(), say) if resume else None
        return Files(path, ENDINGS if camera is None else PICTURE_ENDINGS, answered=answered)
    if camera is not None:
        return _camera(camera, path, fps, stream)
    if input_ == STANDARD_INPUT:
        return StandardInput(stream())
    if path is not None and path.is_file():
        return Files(path, is_watched=False)
    if input_ is not None:
        raise UsageError(
            f"--input is {video.without_password(input_)!r}: expected a folder, a file, or - for standard input (a URL is for --camera)"
        )
    return None


def _camera(text: str, path: Path | None, fps: float | None, stream: Callable[[], io.BufferedIOBase]) -> Source:
    if text == STANDARD_INPUT:
        return PipedCamera(stream(), fps)
    if text.lower().startswith(("http://", "https://")):
        return HttpCamera(text, CameraUrl(text).pieces, fps)
    if path is not None and path.is_file() and path.suffix.lower() in PICTURE_ENDINGS:
        return Files(path, PICTURE_ENDINGS, pause=LOOK_SECONDS if fps is None else 1 / fps)
    raise UsageError(
        f"--camera is {video.without_password(text)!r}: expected a folder, a JPEG or PNG file, the URL of a camera (http...), "
        "or - for standard input"
    )
