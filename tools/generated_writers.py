"""Draw the samples of three generated writers."""

from pathlib import Path
from typing import Final

import numpy as np
from PIL import Image, ImageDraw, ImageFont

from edgetrain.datasets.arrays.client_files import HoldOut
from edgetrain.datasets.synthetic.writers import GeneratedWriters
from edgetrain.tasks.builtin.femnist import SIDE, Femnist

IMAGE: Final = Path(__file__).parents[1] / "docs" / "images" / "generated-writers.png"
WRITERS: Final = (3, 5, 11)
COLUMNS = 20
ROWS = 4
ENLARGED = 2
MARGIN = 16
LINE = 26


def sheet() -> Image.Image:
    """Return an image with the name, the number of samples and the first samples of three writers."""
    source = GeneratedWriters(Femnist(), max(WRITERS) + 1, 0, HoldOut())
    block = ROWS * SIDE * ENLARGED + LINE + MARGIN
    size = (COLUMNS * SIDE * ENLARGED + 2 * MARGIN, len(WRITERS) * block + MARGIN)
    image = Image.new("L", size, 255)
    drawing = ImageDraw.Draw(image)
    font = ImageFont.load_default(15)
    for place, number in enumerate(WRITERS):
        x, y = source.writer(number)
        top = MARGIN + place * block
        drawing.text((MARGIN, top), f"generated-{number:05d}: {len(y)} samples", fill=90, font=font)
        image.paste(_tiled(x), (MARGIN, top + LINE))
    return image


def _tiled(x: np.ndarray) -> Image.Image:
    shown = x[: ROWS * COLUMNS].reshape(ROWS, COLUMNS, SIDE, SIDE).transpose(0, 2, 1, 3)
    pixels = np.rint(shown.reshape(ROWS * SIDE, COLUMNS * SIDE) * 255).astype(np.uint8)
    return Image.fromarray(pixels).resize((COLUMNS * SIDE * ENLARGED, ROWS * SIDE * ENLARGED), Image.Resampling.NEAREST)


def write() -> None:
    """Write the manual's image, unless it has these pixels already: other versions of zlib give other bytes."""
    drawn = sheet()
    if not IMAGE.exists() or not np.array_equal(np.asarray(Image.open(IMAGE)), np.asarray(drawn)):
        drawn.save(IMAGE, optimize=True)
