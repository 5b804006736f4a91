"""Read live cameras. A device answers only the newest frame, so that its answers never lag behind the scene.

Three threads share a `Camera`, and its condition `_changed` guards their state:

- The receiving thread reads all the time, so that no frame waits in a buffer. Each frame replaces `_newest`.
- The decoding thread moves `_newest` to `_decoded`, just before the model will be ready for it.
- The model's thread takes `_decoded` in `read`.

`Frames` splits a stream of bytes into JPEG and PNG files. A *problem* is a message for the owner, which `read` yields
as a `Refusal` and does not raise, so that the source continues.
"""

import io
import math
import threading
import time
from collections import deque
from collections.abc import Callable, Generator, Iterator
from contextlib import closing
from typing import Final

from edgetrain.clients.device import video
from edgetrain.clients.device.feeds import next_piece
from edgetrain.clients.device.frames import Frames
from edgetrain.clients.device.inputs import LOOK_SECONDS, STANDARD_INPUT, Input, InputImage, Source
from edgetrain.clients.device.refusals import Refusal
from edgetrain.clients.device.threads import WatchedThreads
from edgetrain.common.http import READ_SECONDS
from edgetrain.contracts.predictions import ModelInterface
from edgetrain.errors import ApiUnavailable, InputInvalid, PictureInvalid
from edgetrain.inputs.images.examples import TrustedImage
from edgetrain.models.inference.predictor import Predictor

#: A stream without an image for this many seconds has stalled.
STALL_SECONDS: Final = 10.0
#: Seconds before the first and, at most, before later attempts to reconnect.
RECONNECT_SECONDS: Final = (0.25, 5.0)
#: Seconds before a message is repeated.
REPEAT_SECONDS: Final = 60.0
#: The most messages that wait, as they do while no version runs.
MAX_PROBLEMS: Final = 100
#: Decoding begins this many times its usual duration before the model needs the image.
LEAD: Final = 2.0

#: Requests a camera's URL, and yields its bytes; raises `ApiUnavailable` if none arrive for the given seconds.
Feed = Callable[[float], Generator[bytes]]


class Camera(Source):
    """A live source. With `fps`, it yields at most that many images a second. `clock` must be monotonic."""

    is_live = True

    def __init__(self, name: str, fps: float | None, clock: Callable[[], float] = time.monotonic) -> None:
        self._name = name
        self._period = 0.0 if fps is None else 1 / fps
        self._clock = clock
        self._changed = threading.Condition()
        self._closed = threading.Event()
        self._newest: InputImage | None = None
        self._decoded: InputImage | None = None
        self._problems: deque[InputInvalid] = deque(maxlen=MAX_PROBLEMS)
        # This has the time at which each recent message was passed on.
        self._reported: dict[str, float] = {}
        self._watched = WatchedThreads(self._wake_all)
        # This counts the frames that have arrived. `_interface` says what the model takes, which decoding needs.
        self._frames = 0
        self._interface: ModelInterface | None = None
        #: When `fps` allows the next image, and when the model will probably be ready for it.
        self._allowed_at = self._needed_at = -math.inf
        # These are the durations for the last frame.
        self._decoding_seconds = self._answering_seconds = 0.0
        self._threads: list[threading.Thread] = []
        # `_is_once`: the first `read` is also the last, so the camera is requested only once. `_has_all_arrived`: the
        # receiving thread has ended. `_is_drained`: so has the decoding thread.
        self._is_once = self._has_all_arrived = self._is_drained = False

    def _receive(self) -> None:
        """Give the camera's bytes to `_split`, until there are no more or the source is closed."""
        raise NotImplementedError

    # --- the model's thread

    def read(self, predictor: Predictor, *, is_last: bool = False) -> Iterator[Input]:
        """Yield the problems since the last call, and then the newest decoded frame, if there is one.

        The first call starts the threads. A call waits `LOOK_SECONDS` at most. `is_last` means that no call follows,
        and it then waits until it has a frame or a problem, or the stream has ended.
        """
        with self._changed:
            self._interface = predictor.interface
            # The model is waiting now, so the next frame may be decoded at once.
            self._needed_at = -math.inf
            self._start(is_once=is_last)
            if self._decoded is None:
                self._changed.notify_all()
            # A damaged frame may be followed by an intact one, so at first a problem does not end the last call's wait.
            if is_last:
                self._changed.wait_for(self._has_outcome, STALL_SECONDS)
            self._changed.wait_for(lambda: self._has_outcome() or self._problems, None if is_last else LOOK_SECONDS)
            frame = self._decoded
            self._decoded = None
            problems = [self._problems.popleft() for _ in range(len(self._problems))]
            self.has_ended = self._is_drained
            began = self._clock()
            if frame is not None:
                # This frame will probably take as long to answer as the last one did.
                self._needed_at = began + self._answering_seconds - LEAD * self._decoding_seconds
                self._changed.notify_all()
        # This raises if one of the two threads has died.
        self._watched.check()
        yield from problems
        if frame is not None:
            yield frame
            # The generator resumes here once the caller has answered the frame.
            self._answering_seconds = self._clock() - began

    def close(self) -> None:
        """Ask both threads to end, without waiting for them."""
        with self._changed:
            self._closed.set()
            self._changed.notify_all()

    def _has_outcome(self) -> bool:
        """Return whether a frame is ready, or none will come."""
        return self._decoded is not None or self._is_drained or self._watched.has_failed

    def _start(self, *, is_once: bool) -> None:
        if not self._threads:
            self._is_once = is_once
            for name, work in {"camera": self._receive_all, "decoder": self._decode_all}.items():
                self._threads.append(self._watched.start(name, work))

    def _wake_all(self) -> None:
        with self._changed:
            self._changed.notify_all()

    def _report(self, message: str) -> None:
        """Pass a problem on, unless that was done a moment ago."""
        with self._changed:
            now = self._clock()
            self._reported = {text: at for text, at in self._reported.items() if now - at < REPEAT_SECONDS}
            if message not in self._reported:
                self._reported[message] = now
                self._problems.append(Refusal(message, "camera"))
                self._changed.notify_all()

    # --- the receiving thread

    def _receive_all(self) -> None:
        self._receive()
        with self._changed:
            self._has_all_arrived = True
            self._changed.notify_all()

    def _split(self, frames: Frames, piece: bytes, *, is_last: bool = False) -> bool:
        """Make each frame that `piece` completes the newest one, and return whether there was any.

        `piece` is the stream's next bytes, and `is_last` marks its end. If it completes several frames, the last stays.
        """
        before = self._frames
        for frame in frames.read(piece, is_last=is_last):
            if isinstance(frame, PictureInvalid):
                self._report(f"{self._name}: a frame was skipped: {frame}")
                continue
            with self._changed:
                self._frames += 1
                self._newest = InputImage(self._name, TrustedImage(frame), self._frames, time.time())
                self._changed.notify_all()
        return self._frames > before

    def _wait_until(self, moment: Callable[[], float]) -> bool:
        """Wait for a moment that other threads may change, and return False if the source was closed meanwhile.

        The caller holds `_changed`.
        """
        while not self._closed.is_set() and (left := moment() - self._clock()) > 0:
            self._changed.wait(min(left, threading.TIMEOUT_MAX) if left < math.inf else None)
        return not self._closed.is_set()

    # --- the decoding thread

    def _decode_all(self) -> None:
        while (frame := self._take_newest()) is not None and self._interface is not None:
            began = self._clock()
            try:
                # The image caches the result, so the model's thread does not have to decode it.
                frame.image.example(self._interface)
            except PictureInvalid as error:
                self._report(f"{self._name}: a frame was skipped: {error}")
                continue
            with self._changed:
                self._decoded = frame
                self._decoding_seconds = self._clock() - began
                self._changed.notify_all()
        with self._changed:
            self._is_drained = True
            self._changed.notify_all()

    def _take_newest(self) -> InputImage | None:
        """Return the newest frame when it is due; None if no more will come."""
        with self._changed:
            if not self._wait_until(self._compute_due_time):
                return None
            frame = self._newest
            self._newest = None
            now = self._clock()
            # A small delay is made up for, so that the rate is the one asked for.
            self._allowed_at = (self._allowed_at if now - self._allowed_at < self._period else now) + self._period
            self._changed.notify_all()
            return frame

    def _compute_due_time(self) -> float:
        """Return when `_take_newest` should go on: infinity to wait for another thread, minus infinity to end."""
        if self._decoded is not None:
            return math.inf
        if self._newest is None:
            return -math.inf if self._has_all_arrived else math.inf
        return max(self._allowed_at, self._needed_at)


class HttpCamera(Camera):
    """A camera that answers a GET request with an MJPEG stream, or with its current image.

    `feed` makes the requests. `url` is only for messages.
    """

    def __init__(self, url: str, feed: Feed, fps: float | None, clock: Callable[[], float] = time.monotonic) -> None:
        super().__init__("camera", fps, clock)
        self._url = url
        self._feed = feed

    def _receive(self) -> None:
        """Request the camera again and again. The pause after a failure doubles while no frame arrives."""
        first_pause, longest_pause = RECONNECT_SECONDS
        pause = first_pause
        # A slow request waits `READ_SECONDS` for bytes in place of `STALL_SECONDS`. A single one has no second try.
        is_slow = self._is_once
        while self._is_wanted():
            began = self._clock()
            before = self._frames
            try:
                self._request(READ_SECONDS if is_slow else STALL_SECONDS)
            except ApiUnavailable as error:
                self._report(str(error) if self._is_once else f"{error}; reconnecting")
                # After a request that has timed out without an image, the next one is slow, because a snapshot may take
                # long, such as one with a long exposure.
                is_slow = self._frames == before and self._clock() - began >= STALL_SECONDS
                pause = first_pause if self._frames > before else min(2 * pause, longest_pause)
                self._closed.wait(0 if self._is_once else pause)
            else:
                pause = first_pause
            if self._is_once:
                return

    def _is_wanted(self) -> bool:
        """Wait until another image is wanted, so that no snapshot is requested in vain."""
        with self._changed:
            return self._wait_until(lambda: self._allowed_at if self._newest is None else math.inf)

    def _request(self, seconds: float) -> None:
        """Receive the images of one answer. Raise `ApiUnavailable` if it fails, stalls, or has none."""
        frames = Frames()
        before = self._frames
        last = self._clock()
        start = b""
        with closing(self._feed(seconds)) as pieces:
            for piece in pieces:
                # `start` collects the first bytes, by which `MARKS` recognises video that a device does not decode.
                start += piece[: video.MARK_BYTES - len(start)]
                if not self._frames and video.MARKS.match(start):
                    raise video.not_mjpeg("the camera sends video", self._url)
                if self._split(frames, piece):
                    last = self._clock()
                if self._closed.is_set():
                    return
                # The first image of an answer may take `READ_SECONDS`, and each later one `seconds`.
                if self._clock() - last > (seconds if self._frames > before else READ_SECONDS):
                    raise ApiUnavailable("the camera sends data, but no complete JPEG or PNG: expected MJPEG")
        self._split(frames, b"", is_last=True)
        if self._frames == before:
            raise ApiUnavailable(
                "the camera's answer has no JPEG or PNG: expected the URL of its stream or snapshot, "
                "not that of a web page"
            )


class PipedCamera(Camera):
    """MJPEG on standard input."""

    def __init__(
        self, stream: io.BufferedIOBase, fps: float | None, clock: Callable[[], float] = time.monotonic
    ) -> None:
        super().__init__(STANDARD_INPUT, fps, clock)
        self._stream = stream

    def close(self) -> None:
        """Close the source and wait for its threads: Python aborts at its exit if one is reading standard input."""
        super().close()
        for thread in self._threads:
            thread.join()

    def _receive(self) -> None:
        frames = Frames()
        last = self._clock()
        start = b""
        # `next_piece` returns None while the pipe is silent, and no bytes at its end.
        while not self._closed.is_set() and (piece := next_piece(self._stream)) != b"":
            start += (piece or b"")[: video.MARK_BYTES - len(start)]
            # This raises `UsageError` if the first bytes are those of video that a device does not decode.
            video.refuse_piped(start)
            if piece is not None and self._split(frames, piece):
                last = self._clock()
            elif self._clock() - last > STALL_SECONDS:
                self._report(f"standard input has had no JPEG or PNG for {STALL_SECONDS:g} seconds: expected MJPEG")
        self._split(frames, b"", is_last=True)
        if not self._frames:
            self._report("standard input ended without a JPEG or PNG: expected MJPEG, as from `ffmpeg -f mjpeg`")
