"""Remember what the kept images showed, so that a camera with a fixed view does not keep one scene again and again.

A *sight* is a doubtful detection's box, with a tiny copy of the pixels in it. `Keeper` stores an image only if one of
its sights is new. Only the boxes count, so a clock or a passing car elsewhere does not make a new scene.

A device may keep the images on which its model was *doubtful*, so that the owner can label them. `Keeper` is in
`keeping.py`.
"""

import time
from collections import deque
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

import numpy as np
import numpy.typing as npt
from PIL import Image

from edgetrain import limits
from edgetrain.common.whole_files import remove_path, replace_file
from edgetrain.inputs.images.decoding import Rgb
from edgetrain.models.detection.detections import Detection
from edgetrain.models.detection.suppression import overlaps

#: Pixels along each side of a box's copy.
SIDE: Final = 10
#: A sight in memory and in a file: (xmin, ymin, xmax, ymax) as fractions of the image, and the copy's RGB bytes.
SIGHT: Final = np.dtype([("box", "<f4", 4), ("pixels", "u1", 3 * SIDE * SIDE)])
#: Two sights are the same if their boxes have at least this intersection over union, and if 1 minus the correlation of
#: their pixels is below `SAME_LOOK`.
SAME_PLACE: Final = 0.5
SAME_LOOK: Final = 0.15
#: Differences of pixels that count as a camera's noise, and not as a pattern.
NOISE: Final = 8.0

Sights = npt.NDArray[Any]


def as_rgb(example: npt.NDArray[Any]) -> Rgb:
    """Return a model's example of an image as pixels.

    `example` is [height, width, 1 or 3], and grey is repeated to three channels. An image with more than 8 bits is
    float32. Its values are stretched to the range from 0 to 255, since it may otherwise be almost black.
    """
    if example.dtype == np.float32:
        example = (example - example.min()) * (255 / (float(np.ptp(example)) or 1))
    return np.broadcast_to(example.astype(np.uint8, copy=False), (*example.shape[:2], 3))


def compute_sights(rgb: Rgb, detections: Sequence[Detection]) -> Sights:
    """Return the sights of detections in an upright image."""
    image = Image.fromarray(rgb)
    sights = np.zeros(len(detections), SIGHT)
    for sight, detection in zip(sights, detections, strict=True):
        place = (
            detection.xmin * image.width,
            detection.ymin * image.height,
            detection.xmax * image.width,
            detection.ymax * image.height,
        )
        sight["box"] = detection.xmin, detection.ymin, detection.xmax, detection.ymax
        sight["pixels"] = np.asarray(image.resize((SIDE, SIDE), Image.Resampling.BILINEAR, place)).ravel()
    return sights


class Scenes:
    """The sights of the last kept images, one file for each, and `most` files in all.

    They outlast a restart, and the images' move to another folder.
    """

    def __init__(self, folder: Path, most: int = limits.DEVICE_KEEP_SCENES) -> None:
        self._folder = folder
        self._most = most
        self._scenes = deque[tuple[Path, Sights]]()
        for path in sorted(folder.glob("*")):
            if path.name.isdigit() and not path.stat().st_size % SIGHT.itemsize:
                self._scenes.append((path, np.frombuffer(path.read_bytes(), SIGHT)))
            else:  # its writing was interrupted
                remove_path(path)
        self._known = self._join_sights()

    def has_all(self, sights: Sights) -> bool:
        """Return whether each of the sights is the same as one in a kept image."""
        # [sights, known sights]: whether two boxes are at the same place. Only such pairs have their pixels compared.
        near = overlaps(sights["box"], self._known["box"]) >= SAME_PLACE
        # For patterns with variance 1, half the mean squared difference is 1 minus their correlation.
        return all(
            (((_patterns(self._known["pixels"][places]) - pattern) ** 2).mean(1) / 2 < SAME_LOOK).any()
            for pattern, places in zip(_patterns(sights["pixels"]), near, strict=True)
        )

    def add(self, sights: Sights) -> None:
        """Remember the sights of a kept image, and forget those of the oldest if there are too many."""
        # The name is padded with zeros, so that sorting the files puts the oldest first.
        path = self._folder / f"{time.time_ns():020d}"
        self._scenes.append((path, sights))
        with suppress(OSError):  # on a full disk they are remembered until the program ends
            while len(self._scenes) > self._most:
                remove_path(self._scenes.popleft()[0])
            self._folder.mkdir(exist_ok=True)
            replace_file(path, sights.tobytes())
        self._known = self._join_sights()

    def _join_sights(self) -> Sights:
        return np.concatenate([np.zeros(0, SIGHT), *(sights for _, sights in self._scenes)])


def _patterns(pixels: npt.NDArray[np.uint8]) -> npt.NDArray[np.float32]:
    """Return the pixels of each sight without its brightness and contrast, which change with the daylight."""
    # [sights, 3 * SIDE * SIDE]. `NOISE` in the divisor keeps the noise of a plain surface from being amplified.
    centred = pixels - pixels.mean(1, np.float32, keepdims=True)
    return np.asarray(centred / np.hypot(centred.std(1, keepdims=True), NOISE), np.float32)
