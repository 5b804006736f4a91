"""Queue images on the device's disk until they can be sent to the API.

A device that runs a detector selects some of its images as useful for training. `device.py` adds them here, and later
reads, sends and removes them. So they outlast a restart or a time without a network.

Each image is one file: a line of JSON with its `Sighting`, and then the image's bytes. The names begin with the time,
so they sort by age. If there are too many, the oldest are dropped.
"""

import json
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from pydantic import Field, ValidationError

from edgetrain import limits
from edgetrain.common.whole_files import remove_path, replace_file
from edgetrain.contracts import Contract, Identifier
from edgetrain.models.detection.detections import Detection

ENDING: Final = ".picture"


class Sighting(Contract):
    """An image that is useful for training, with its detections."""

    id: Identifier
    task: Identifier
    # The version of the task's model that has made the detections.
    version: int = Field(ge=1)
    objects: tuple[tuple[int, float, float, float, float], ...] = Field(
        description="Rows [class, xmin, ymin, xmax, ymax]; shares of the upright image."
    )
    # The time by the device's clock, in ISO 8601.
    seen_at: str

    @classmethod
    def rows(cls, detections: tuple[Detection, ...]) -> tuple[tuple[int, float, float, float, float], ...]:
        """Convert detections into `objects`."""
        return tuple(
            (detection.label, detection.xmin, detection.ymin, detection.xmax, detection.ymax)
            for detection in detections
        )


class Queue:
    """Queued images, oldest first. One thread may add while another sends."""

    def __init__(
        self,
        folder: Path,
        *,
        images: int = limits.DEVICE_QUEUE_IMAGES,
        size: int = limits.DEVICE_QUEUE_BYTES,
        clock: Callable[[], int] = time.time_ns,
    ) -> None:
        """Keep at most `images` images with at most `size` bytes in total.

        `clock` returns the time in nanoseconds, for the files' names.
        """
        self._folder = folder
        self._most = images
        self._size = size
        self._clock = clock
        folder.mkdir(parents=True, exist_ok=True)
        # Remove what is left of writes that a crash or a power loss has interrupted.
        for left in {*folder.iterdir()} - {*self._list_files()}:
            remove_path(left)
        #: The number of images that this object has dropped: for lack of room, or because they were damaged.
        self.dropped = 0

    def __len__(self) -> int:
        return len(self._list_files())

    def add(self, sighting: Sighting, image: bytes) -> None:
        """Queue an image, and drop the oldest ones to make room. If the disk is still full, drop the new one."""
        body = sighting.model_dump_json().encode() + b"\n" + image
        # The time is padded with zeros, so that the order of the names is that of the times.
        name = f"{self._clock():020d}-{sighting.id}{ENDING}"
        self._make_room(len(body))
        while True:
            try:
                replace_file(self._folder / name, body)
            except OSError:
                # Each failed write drops one image: the oldest, before another try, or the new one if no other is left.
                waiting = self._list_files()
                self.dropped += 1
                if not waiting:
                    return
                remove_path(waiting[0])
            else:
                return

    def read_images(self) -> Iterator[tuple[Path, Sighting, bytes]]:
        """Yield the queued images, oldest first, each with its file for `remove`. Damaged files are removed."""
        for path in self._list_files():
            try:
                head, _, image = path.read_bytes().partition(b"\n")
                sighting = Sighting.model_validate(json.loads(head))
            except FileNotFoundError:  # dropped to make room
                continue
            except OSError, ValueError, ValidationError:
                self.dropped += 1
                remove_path(path)
                continue
            yield path, sighting, image

    def remove(self, path: Path) -> None:
        """Remove an image that was sent or refused."""
        remove_path(path)

    def _make_room(self, size: int) -> None:
        """Drop the oldest images until one more of `size` bytes fits within both limits, or none is left."""
        sizes = dict[Path, int]()
        for path in self._list_files():
            with suppress(FileNotFoundError):  # it was sent meanwhile
                sizes[path] = path.stat().st_size
        while sizes and (len(sizes) >= self._most or sum(sizes.values()) + size > self._size):
            remove_path(oldest := next(iter(sizes)))
            del sizes[oldest]
            self.dropped += 1

    def _list_files(self) -> list[Path]:
        """Return the queued images' files, oldest first."""
        return sorted(self._folder.glob(f"*{ENDING}"))
