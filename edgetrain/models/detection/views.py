"""Random views of a detector's training images: other sizes, positions and colours, and mosaics of four images.

Mosaics are from Bochkovskiy et al., "YOLOv4" (2020), section 3.4. The same random numbers give the same view.

A *view* is an augmented copy of an image, of the same size, with its boxes moved to match. Clients train on views if
the setting `views` is on (`models/runtime/training_program.py`), and central trainings use them, too
(`training_jobs/`). `Views.of` makes one view from one `_Piece`, or from four for a mosaic.

A *row* is an example's index. An image's *objects* are [most, 6], where `most` is the room for objects in an example.
Each is (class, xmin, ymin, xmax, ymax, 1 for a crowd), with the box in fractions of the image. The class -1 marks an
unused entry. A *crowd* is one box around many objects.
"""

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array, Float64

#: Left, top, right and bottom, in pixels of a view.
Region = tuple[int, int, int, int]

#: The grey of the pixels that no image covers.
OUTSIDE: Final = 114
#: The fraction of views that are mosaics, and the range of their middle, as fractions of a side.
MOSAIC_SHARE: Final = 0.5
MOSAIC_MIDDLE: Final = (0.3125, 0.6875)


class View(NamedTuple):
    """An image uint8 [height, width, 3], and its objects float32 [most, 6] (`edgetrain.models.detection.centres`)."""

    image: Array
    objects: Array


@dataclass(frozen=True)
class Strength:
    """The settings of an augmentation.

    `place` takes a random generator, the image's (width, height), and the region of the view that shows the image. It
    returns a random left, top, right and bottom of the whole image in the view's pixels, which may reach beyond the
    region.
    `colours` returns a random matrix [3, 4] that is applied to (red, green, blue, 1).
    An object loses its box unless more than `least_share` of the box's area is visible.
    """

    place: Callable[[np.random.Generator, Float64, Region], Float64]
    colours: Callable[[np.random.Generator], Float64]
    least_share: float


def _anywhere(rng: np.random.Generator, sides: Float64, region: Region) -> Float64:
    """Zoom and stretch the image, and shift it as far as it still covers the region, or lies inside it."""
    zoom = math.exp(rng.uniform(math.log(0.55), math.log(1.7)))
    stretch = math.exp(rng.uniform(-0.2, 0.2))
    size = sides * (zoom * stretch, zoom / stretch)
    # For an image that is larger than the region, the difference is negative, so the corner lies before the region's.
    corner = region[:2] + rng.random(2) * (np.subtract(region[2:], region[:2]) - size)
    return np.concatenate([corner, corner + size])


def _near_middle(rng: np.random.Generator, sides: Float64, _region: Region) -> Float64:
    """Show a window with 0.75 to 1.25 times the image's sides, whose centre is up to 0.12 sides from the image's."""
    window = rng.uniform(0.75, 1.25)
    # The image's left and top edge in the view, such that the drawn point of the image lies at the view's middle.
    corner = (0.5 - rng.uniform(0.38, 0.62, 2) / window) * sides
    return np.concatenate([corner, corner + sides / window])


def _tinted(rng: np.random.Generator) -> Float64:
    """Change the saturation, the brightness, and the gain of each channel."""
    saturation = rng.uniform(0.5, 1.4)
    gains = rng.uniform(0.7, 1.3) * rng.uniform(0.88, 1.12, (3, 1))
    # Each channel is mixed with the mean of all three, which is grey. The last column, the offset, is 0.
    return np.hstack([gains * (saturation * np.eye(3) + (1 - saturation) / 3), np.zeros((3, 1))])


def _lit(rng: np.random.Generator) -> Float64:
    """Change the contrast and the brightness."""
    contrast = rng.uniform(0.7, 1.3)
    brightness = rng.uniform(-30, 30)
    # The offset keeps the middle grey, 128, where it is while the contrast changes.
    return np.hstack([contrast * np.eye(3), np.full((3, 1), 128 * (1 - contrast) + brightness)])


#: `STRONG` is used with the setting `views`. A central training without that setting uses `GENTLE`.
STRONG: Final = Strength(_anywhere, _tinted, least_share=0.3)
GENTLE: Final = Strength(_near_middle, _lit, least_share=0.6)


class FixedView(NamedTuple):
    """A view that a central training makes only once of each image.

    The image is augmented with the `strength`, if there is one, and is then flipped horizontally if `mirrored` is set.
    """

    strength: Strength | None = None
    mirrored: bool = False


@dataclass(frozen=True)
class Views:
    """The views of `images` [n, height, width, 3], with pixels from 0 to 255, and their `objects` [n, most, 6].

    With `mirror`, each image is flipped horizontally with a probability of one half. `partners` are the rows that a
    mosaic may add to an image; without any there are no mosaics, and a view depends on one example only.
    """

    images: Array
    objects: Array
    strength: Strength
    mirror: bool = False
    partners: Sequence[int] | Array = ()

    def of(self, row: int, rng: np.random.Generator) -> View:
        """Return a new view of this row.

        A mosaic with more objects than there is room for is replaced by a view of the row alone.
        """
        height, width = self.images.shape[1:3]
        room = self.objects.shape[1]
        pieces = self._mosaic(row, rng) if len(self.partners) and rng.random() < MOSAIC_SHARE else []
        if not pieces or sum(len(piece.objects) for piece in pieces) > room:
            pieces = [self._piece(row, (0, 0, width, height), rng)]
        view = View(np.full((height, width, 3), OUTSIDE, np.uint8), np.zeros(self.objects.shape[1:], np.float32))
        for piece in pieces:
            piece.draw_on(view.image)
        seen = np.concatenate([piece.objects for piece in pieces])
        view.objects[: len(seen)] = seen
        # The class -1 marks a row without an object.
        view.objects[len(seen) :, 0] = -1
        return view

    def _mosaic(self, row: int, rng: np.random.Generator) -> list["_Piece"]:
        """Return the four pieces of a mosaic: this row and three random partners, around a random middle."""
        height, width = self.images.shape[1:3]
        x, y = (round(side * rng.uniform(*MOSAIC_MIDDLE)) for side in (width, height))
        rows = rng.permutation([row, *(self.partners[at] for at in rng.integers(len(self.partners), size=3))])
        regions = ((0, 0, x, y), (x, 0, width, y), (0, y, x, height), (x, y, width, height))
        return [self._piece(one, region, rng) for one, region in zip(rows, regions, strict=True)]

    def _piece(self, row: int, region: Region, rng: np.random.Generator) -> "_Piece":
        """Place one image at random in a region of the view, and return the visible part with its boxes."""
        image = self.images[row]
        objects = self.objects[row]
        # (width, height)
        sides = np.array(image.shape[1::-1], np.float64)
        # `whole` is where the entire image would lie, and `shown` is its part within the region, both in the view's
        # pixels. `window` is that same part, in fractions of the image.
        whole = self.strength.place(rng, sides, region)
        shown = np.concatenate([np.maximum(np.ceil(whole[:2]), region[:2]), np.minimum(whole[2:] // 1, region[2:])])
        window = (shown.reshape(2, 2) - whole[:2]) / (whole[2:] - whole[:2])
        is_flipped = self.mirror and rng.random() < 0.5
        # An object is (class, xmin, ymin, xmax, ymax, 1 for a crowd). Its box goes from fractions of the window,
        # through the view's pixels, to fractions of the view.
        moved = _moved(objects[objects[:, 0] >= 0], window, self.strength.least_share)
        if is_flipped:
            moved[:, [1, 3]] = 1 - moved[:, [3, 1]]
        moved[:, 1:5] = (moved[:, 1:5] * np.tile(shown[2:] - shown[:2], 2) + np.tile(shown[:2], 2)) / np.tile(sides, 2)
        boxes = moved.astype(np.float32)
        left, top, right, bottom = map(int, shown)
        return _Piece(
            image,
            np.clip(window, 0, 1) * sides,
            (left, top, right, bottom),
            is_flipped,
            self.strength.colours(rng),
            # Only boxes that still have a width and a height in float32 are kept.
            boxes[(boxes[:, 1:3] < boxes[:, 3:5]).all(axis=1)],
        )


@dataclass(frozen=True)
class _Piece:
    """The part of one image that a view shows.

    `window` [2, 2] has its corners in the image's pixels, and `shown` is its place in the view. `objects` are its
    boxes, as fractions of the view.
    """

    image: Array
    window: Float64
    shown: Region
    is_flipped: bool
    colours: Float64
    objects: Array

    def draw_on(self, view: Array) -> None:
        """Crop, resize, flip and recolour the part, and write it into the pixels of `view`, [height, width, 3]."""
        from PIL import Image  # only processes that train with views need it

        left, top, right, bottom = self.shown
        # Only the whole pixels around the window are converted, and `box` is its exact place within them.
        x0, y0 = np.floor(self.window[0]).astype(int)
        x1, y1 = np.ceil(self.window[1]).astype(int)
        pixels = self.image[y0:y1, x0:x1]
        if pixels.dtype != np.uint8:
            pixels = np.rint(pixels).clip(0, 255).astype(np.uint8)
        box = tuple((self.window - (x0, y0)).ravel().tolist())
        part = Image.fromarray(np.ascontiguousarray(pixels))
        part = part.resize((right - left, bottom - top), Image.Resampling.BILINEAR, box)
        if self.is_flipped:
            part = part.transpose(Image.Transpose.FLIP_LEFT_RIGHT)
        view[top:bottom, left:right] = np.asarray(part.convert("RGB", tuple(self.colours.ravel().tolist())))


def _moved(objects: Array, window: Float64, least_share: float) -> Float64:
    """Return the objects that a window shows, with their boxes clipped to it and in fractions of it.

    `window` [2, 2] has the top left and the bottom right corner, in fractions of the image. An object is kept if more
    than `least_share` of its area is inside. A crowd is kept if any part of it is.
    """
    moved: Float64 = objects.astype(np.float64)
    # [objects, 2, 2]: the two corners of each box, in fractions of the window.
    whole = (moved[:, 1:5].reshape(-1, 2, 2) - window[0]) / (window[1] - window[0])
    inside = whole.clip(0, 1)
    moved[:, 1:5] = inside.reshape(-1, 4)
    # The areas of each box, with and without clipping.
    seen, of_whole = ((corners[:, 1] - corners[:, 0]).prod(axis=1) for corners in (inside, whole))
    kept: Float64 = moved[seen > np.where(moved[:, 5] > 0, 0, least_share) * of_whole]
    return kept


def stacked(views: Sequence[View]) -> tuple[Array, Array]:
    """Return the images and the objects of some views as two arrays."""
    return np.stack([view.image for view in views]), np.stack([view.objects for view in views])
