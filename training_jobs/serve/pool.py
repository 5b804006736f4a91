"""A pool of interpreters, usually one for each processor, with a queue."""

import math
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from queue import SimpleQueue
from typing import Protocol

import numpy as np
import numpy.typing as npt

from edgetrain import limits
from edgetrain.detection.detections import Detection
from edgetrain.detection.pictures import read_picture
from edgetrain.errors import TransientError

Found = tuple[Detection, ...]


class Detects(Protocol):
    """`edgetrain.runtime.detector.Detector` as it is used here."""

    def detect(
        self, rgb: npt.NDArray[np.uint8], *, min_score: float | None = None, max_detections: int | None = None
    ) -> Found: ...


class Busy(TransientError):
    """A request waited, or would have to wait, for too long."""


def interpreters_for(processors: int, model_bytes: int) -> tuple[int, int]:
    """Return the number of interpreters, and the threads of each. A large model gets fewer interpreters, so that they fit into memory."""
    most = max(limits.SERVING_MODEL_BYTES // max(model_bytes, 1), 1)
    threads = math.ceil(processors / most)
    return processors // threads, threads


class DetectorPool:
    """Runs detections, as many at once as there are detectors. Thread-safe."""

    def __init__(self, make: Callable[[], Detects], *, size: int, waiting: int, seconds: float) -> None:
        """Load `size` detectors. At most `waiting` requests are in progress, each for at most `seconds`."""
        self.seconds = seconds
        self._free: SimpleQueue[Detects] = SimpleQueue()
        for _ in range(size):
            self._free.put(make())
        self._places = threading.BoundedSemaphore(waiting)
        self._workers = ThreadPoolExecutor(size, thread_name_prefix="detector")

    def detect(
        self, pictures: Sequence[bytes], *, min_score: float | None, max_detections: int | None
    ) -> tuple[Found, ...]:
        """Return the objects in each picture (the bytes of a JPEG or PNG file), in order.

        Raises:
            PictureInvalid: one of them is not a picture.
            Busy: it takes longer than `seconds`, or too many requests are waiting. Detections in progress are completed, and their results
                dropped.
        """
        if not self._places.acquire(blocking=False):
            raise Busy("too many requests are under way")
        deadline = time.monotonic() + self.seconds
        under_way: list[Future[Found]] = []
        try:
            under_way.extend(self._workers.submit(self._one, body, min_score, max_detections) for body in pictures)
            return tuple(future.result(deadline - time.monotonic()) for future in under_way)
        except TimeoutError as error:
            raise Busy(f"no answer within {self.seconds:g} seconds") from error
        finally:
            for future in under_way:
                future.cancel()
            self._places.release()

    def _one(self, body: bytes, min_score: float | None, max_detections: int | None) -> Found:
        picture = read_picture(body)
        detector = self._free.get()
        try:
            return detector.detect(picture.rgb, min_score=min_score, max_detections=max_detections)
        finally:
            self._free.put(detector)
