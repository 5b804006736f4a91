"""Standard input as a source, and the choice between a device's sources.

A *source* yields the input on which a device predicts. The device calls its `read` repeatedly, and waits `pause`
seconds between calls. A *piece* is the bytes of one read from the pipe, and is empty at the pipe's end. A *recording*
is a continuous signal, such as a sensor's log, which a reader's `cutting` divides into *windows*, the model's examples.
A *mark* is the first bytes by which a format is recognised.
"""

import io
import math
import time
from collections.abc import Callable, Collection, Iterator, Mapping
from pathlib import Path
from typing import Final

from edgetrain import limits
from edgetrain.clients.device import video
from edgetrain.clients.device.answered import Answered
from edgetrain.clients.device.cameras import HttpCamera, PipedCamera
from edgetrain.clients.device.feeds import PIECE_BYTES, CameraUrl, next_piece
from edgetrain.clients.device.folders import ENDINGS, IMAGE_ENDINGS, Files
from edgetrain.clients.device.frames import Frames
from edgetrain.clients.device.inputs import LOOK_SECONDS, STANDARD_INPUT, Input, InputImage, Source
from edgetrain.clients.device.lines import Lines
from edgetrain.clients.device.recordings import BinaryRecording, check_options, follows_bytes
from edgetrain.common.options import flag
from edgetrain.common.text.decoding import check_encoding
from edgetrain.common.text.option_groups import NOTATION
from edgetrain.common.text.paths import from_home
from edgetrain.errors import InputInvalid, UsageError
from edgetrain.inputs.examples import InputOrigin
from edgetrain.inputs.images.examples import TrustedImage
from edgetrain.inputs.tables.reading import Reading
from edgetrain.inputs.tables.text_encoding import is_binary
from edgetrain.models.inference.predictor import Predictor

IMAGE_MARKS: Final = (b"\xff\xd8\xff", b"\x89PNG")
#: How a multipart stream begins.
PART_MARKS: Final = (b"--", b"\r\n--")
#: After a piece of a log with few bytes, further rows may gather in the pipe:
#: a piece of one row costs nearly as much as one of a hundred.
FEW_BYTES = 4096
GATHER_SECONDS = 0.1
#: A writer that has been held up by a full pipe gets this long to continue, and this long to fill a large piece.
REFILL_SECONDS: Final = 0.05
MAX_FILL_SECONDS: Final = 1.0


class StandardInput(Source):
    """Lines of JSON, CSV with a header, images, or a recording.
    Nothing is skipped: what has not been read yet waits in the pipe.
    """

    def __init__(
        self, stream: io.BufferedIOBase, reading: Reading | None = None, options: Mapping[str, str] | None = None
    ) -> None:
        self._origin = InputOrigin(STANDARD_INPUT, reading or Reading(), options or {})
        self._encoding = None if reading is None else reading.encoding
        self._stream = stream
        self._frames = Frames()
        self._reader: Lines | BinaryRecording = Lines(self._origin)
        #: The first bytes, until they show whether they are images or text.
        self._start = b""
        self._has_images: bool | None = None
        self._frame = 0

    def read(self, predictor: Predictor, *, is_last: bool = False) -> Iterator[Input]:
        """Yield the input in the pipe's next piece, if one arrives within a moment; if `is_last`, in all to its end."""
        check_options(predictor, self._origin.options)
        while not self.has_ended and ((piece := next_piece(self._stream)) is not None or is_last):
            if piece is not None:
                self.has_ended = not piece
                yield from self._parts(predictor, self._fill(piece))
                # The cutting is waiting if rows of a log have arrived since it was last flushed.
                is_log = isinstance(self._reader, Lines) and self._reader.cutting.is_waiting
                self.pause = GATHER_SECONDS if is_log and len(piece) < FEW_BYTES else 0.0
                if not is_last:  # the caller may want to stop, even if the bytes complete nothing
                    return

    def _fill(self, first: bytes) -> bytes:
        """Return a piece with the bytes that follow it at once, if the reader wants more than a pipe holds."""
        if len(first) < FEW_BYTES:
            return first
        piece = bytearray(first)
        deadline = time.monotonic() + MAX_FILL_SECONDS
        while len(piece) + PIECE_BYTES <= self._reader.piece_bytes and time.monotonic() < deadline:
            if not (further := next_piece(self._stream, REFILL_SECONDS)):
                break
            piece += further
        return bytes(piece)

    def _parts(self, predictor: Predictor, piece: bytes) -> Iterator[Input]:
        """Yield the input in one piece of bytes. The first bytes decide between images, a recording and text."""
        if self._has_images is None:
            piece = self._start = self._start + piece
            video.refuse_piped(piece, "--input")
            marks = IMAGE_MARKS + (PART_MARKS if predictor.interface.takes == "pictures" else ())
            # These few bytes may still become one of the marks, so wait for more.
            if not self.has_ended and any(mark.startswith(piece) for mark in marks):
                return
            self._has_images = piece.startswith(marks)
            # The model takes recordings that are not text.
            if follows_bytes(predictor):
                self._reader = BinaryRecording(self._origin)
            elif not self._has_images and is_binary(piece, self._encoding):
                self.has_ended = True
                expected = "JPEG or PNG" if predictor.interface.takes == "pictures" else "text"
                yield InputInvalid(f"standard input is binary: expected {expected}")
                return
        if not self._has_images:
            yield from self._reader.read(predictor, piece, is_last=self.has_ended)
            self.has_ended |= self._reader.has_failed
            if self.has_ended and self._reader.cutting.lacks_windows and not self._reader.has_failed:
                yield InputInvalid("standard input ended without a whole window")
            return
        for frame in self._frames.read(piece, is_last=self.has_ended):
            self._frame += 1
            if isinstance(frame, bytes):
                yield InputImage(STANDARD_INPUT, TrustedImage(frame), self._frame)
            else:
                yield InputInvalid(f"{STANDARD_INPUT}, frame {self._frame}: {frame}")
        if self.has_ended and not self._frame:
            yield InputInvalid("standard input ended without a complete JPEG or PNG")


def choose_source(
    *,
    camera: str | None,
    input_: str | None,
    fps: float | None,
    resume: bool,
    once: bool,
    own: Path,
    stream: Callable[[], io.BufferedIOBase],
    say: Callable[[str], None],
    reading: Reading | None = None,
    options: Mapping[str, str] | None = None,
    excluded: Collection[Path] = (),
) -> Source | None:
    """Return the source that the options of `device run` name, or None if they name none.

    Args:
        camera: the value of `--camera`.
        input_: the value of `--input`.
        fps: the most images a second of a live camera.
        resume: whether a folder continues where an earlier start has stopped.
        once: whether the input is read only once.
        own: the task's folder, which stores the progress for `resume`.
        stream: returns standard input.
        say: receives messages for people.
        reading: how tables are written.
        options: the options for the version's kind of input, such as a log's `rate`.
        excluded: the folders to which the device itself writes, which are not watched.

    Raises:
        UsageError: there is no such source, or an option does not apply to it.
    """
    if camera is not None and input_ is not None:
        raise UsageError("--input and --camera are both given: expected only one")
    if reading not in (None, Reading()) and input_ is None:
        *flags, last = map(flag, NOTATION)
        raise UsageError(f"{', '.join(flags)} and {last} are for the tables of --input: leave them out")
    if options and input_ is None:
        raise UsageError("--rate and --time-column are for the logs of --input: leave them out")
    if reading is not None and reading.encoding is not None:
        # Called for its error, so that an unknown encoding is refused before any input is read.
        check_encoding(reading.encoding, "--encoding")
    text = camera if input_ is None else input_
    path = from_home(text) if text and text != STANDARD_INPUT and "://" not in text else None
    is_folder = path is not None and path.is_dir()
    if text and not is_folder:
        video.refuse_video("--camera" if input_ is None else "--input", text)
    if fps is not None and (camera is None or is_folder or once):
        raise UsageError("--fps is for a live camera: expected --camera with a URL, - or an image file, and no --once")
    if fps is not None and not limits.DEVICE_MIN_FPS <= fps < math.inf:
        raise UsageError(f"--fps is {fps:g}: expected images a second, at least {limits.DEVICE_MIN_FPS:.5f}")
    if resume and not is_folder:
        raise UsageError("--resume is for a folder: expected one as --input or --camera")
    if path is not None and is_folder:
        answered = Answered(own, path, say) if resume else None
        return Files(
            path,
            ENDINGS if camera is None else IMAGE_ENDINGS,
            answered=answered,
            reading=reading,
            options=options,
            excluded=excluded,
        )
    if camera is not None:
        return _camera(camera, path, fps, stream)
    if input_ == STANDARD_INPUT:
        return StandardInput(stream(), reading, options)
    if path is not None and path.is_file():
        return Files(path, is_watched=False, reading=reading, options=options)
    if input_ is not None:
        raise UsageError(
            f"--input is {video.without_password(input_)!r}: expected a folder, a file, "
            "or - for standard input (a URL is for --camera)"
        )
    return None


def _camera(text: str, path: Path | None, fps: float | None, stream: Callable[[], io.BufferedIOBase]) -> Source:
    if text == STANDARD_INPUT:
        return PipedCamera(stream(), fps)
    if text.lower().startswith(("http://", "https://")):
        return HttpCamera(text, CameraUrl(text).pieces, fps)
    if path is not None and path.is_file() and path.suffix.lower() in IMAGE_ENDINGS:
        return Files(path, IMAGE_ENDINGS, pause=LOOK_SECONDS if fps is None else 1 / fps)
    raise UsageError(
        f"--camera is {video.without_password(text)!r}: expected a folder, an image file, "
        "the URL of a camera (http...), or - for standard input"
    )
