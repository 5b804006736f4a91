"""Draw a detector's boxes, with their labels, on an image.

`edgetrain detect`, the commands for feedback, the demos and the Python API (`sdk/detection/public.py`) call `draw`.
`Boxed` lets it take both a model's detections and the objects of a user's feedback.
"""

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final, Protocol

import numpy as np
from PIL import Image, ImageDraw, ImageFont

if TYPE_CHECKING:
    from edgetrain.inputs.images.decoding import Rgb

#: Light colours of the Okabe-Ito palette, which suits all kinds of colour vision. A class's index chooses its colour,
#: so the colours repeat after five classes.
COLOURS: Final = ("#56B4E9", "#E69F00", "#009E73", "#F0E442", "#CC79A7")
#: The colour of the edges and of the text.
EDGE: Final = "#000000"


class Boxed(Protocol):
    """An object in an image. Edges are fractions of its width and height; `caption` is the text at the box."""

    @property
    def label_index(self) -> int: ...
    @property
    def caption(self) -> str: ...
    @property
    def xmin(self) -> float: ...
    @property
    def ymin(self) -> float: ...
    @property
    def xmax(self) -> float: ...
    @property
    def ymax(self) -> float: ...


def draw(rgb: "Rgb", detections: Sequence[Boxed]) -> Image.Image:
    """Return a new image: `rgb` (uint8 [height, width, 3]) with a labelled box for each detection, the first on top.

    Boxes have a black edge, to be visible on light and dark images. Lines and text scale with the image.
    """
    image = Image.fromarray(np.ascontiguousarray(rgb))
    canvas = ImageDraw.Draw(image)
    # The width of lines and the size of the text, in pixels, with minimums that keep them legible on a small image.
    line = max(2, round(min(image.size) / 200))
    font = ImageFont.load_default(max(12, round(min(image.size) / 28)))
    # The labels are drawn after all boxes, so that no box covers one.
    for detection in reversed(detections):
        _box(canvas, detection, image.size, line)
    for detection in reversed(detections):
        _label(canvas, detection, image.size, line, font)
    return image


def _corners(detection: Boxed, size: tuple[int, int]) -> tuple[int, int, int, int]:
    """Return left, top, right and bottom in pixels, for an image whose `size` is (width, height).

    The fractions 0 and 1 become the first and the last pixel. Right is never less than left, nor bottom than top,
    because Pillow refuses such a rectangle.
    """
    width, height = size
    left = round(detection.xmin * (width - 1))
    top = round(detection.ymin * (height - 1))
    return left, top, max(left, round(detection.xmax * (width - 1))), max(top, round(detection.ymax * (height - 1)))


def _colour(detection: Boxed) -> str:
    return COLOURS[detection.label_index % len(COLOURS)]


def _box(canvas: ImageDraw.ImageDraw, detection: Boxed, size: tuple[int, int], line: int) -> None:
    """Draw a detection's box. `line` is the width of its coloured line, in pixels."""
    left, top, right, bottom = _corners(detection, size)
    edge = max(1, line // 2)
    # The coloured line lies on a wider black one, which shows as its edge on both sides.
    canvas.rectangle((left, top, right, bottom), outline=EDGE, width=line + 2 * edge)
    inner = (left + edge, top + edge, max(left + edge, right - edge), max(top + edge, bottom - edge))
    canvas.rectangle(inner, outline=_colour(detection), width=line)


def _label(
    canvas: ImageDraw.ImageDraw,
    detection: Boxed,
    size: tuple[int, int],
    line: int,
    font: "ImageFont.FreeTypeFont | ImageFont.ImageFont",
) -> None:
    """Draw the label above its box, or inside if there is no room. It stays within the image if it fits."""
    left, top, _, _ = _corners(detection, size)
    # The text's ink begins a little away from the point at which it is drawn. The last line subtracts that offset.
    begin_x, begin_y, end_x, end_y = canvas.textbbox((0, 0), detection.caption, font=font)
    # The label is its text with a margin of two line widths on each side.
    wide = round(end_x - begin_x) + 4 * line
    high = round(end_y - begin_y) + 4 * line
    x = max(0, min(left, size[0] - wide))
    # Above the box, the label overlaps the box's top line by one line width.
    y = top - high + line if top - high + line >= 0 else min(top, max(0, size[1] - high))
    canvas.rectangle((x, y, x + wide - 1, y + high - 1), fill=_colour(detection), outline=EDGE, width=max(1, line // 2))
    canvas.text((x + 2 * line - begin_x, y + 2 * line - begin_y), detection.caption, fill=EDGE, font=font)
