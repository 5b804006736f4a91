"""Turn an image of one character into an example of a handwriting model.

The example is a small grid, and a *cell* is one of its pixels. `web/src/prediction/characters.ts` does the same in the
browser, so a change here has to be made there too.
"""

from collections.abc import Sequence
from typing import Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Float64
from edgetrain.errors import PictureInvalid

#: A pixel is ink if its brightness differs from the paper's by at least this fraction of the largest such difference.
INK_SHARE = 0.4
#: An image is blank if that largest difference is below this many of 255 levels.
MIN_CONTRAST = 32
#: A cell gets the full value of ink if it has at least this fraction of the best-covered cell's ink, so that thin
#: strokes do not fade.
FULL_SHARE: Final = 0.6


def draw_character(rgb: npt.NDArray[np.uint8], shape: Sequence[int], background: float, ink: float) -> Float64:
    """Return the image's strokes, centred in a square that they fill, as [height, width, 1] from `background` to `ink`.

    `rgb` is [rows, columns, 3], and `shape` begins with the example's height and width. `background` and `ink` are the
    values that the model expects for an empty cell and for a full one.

    The paper has the image's median brightness, so strokes may be dark or light.

    Raises:
        PictureInvalid: the image has no strokes.
    """
    grey = rgb.sum(2, dtype=np.float64) / 3
    # The partition finds the median, which is the brightness of the paper.
    contrast = np.abs(grey - np.partition(grey, grey.size // 2, axis=None)[grey.size // 2])
    if contrast.max() < MIN_CONTRAST:
        raise PictureInvalid("it is blank: expected one character on plain paper")
    strokes = contrast >= INK_SHARE * contrast.max()
    rows = np.flatnonzero(strokes.any(1))
    columns = np.flatnonzero(strokes.any(0))
    side = max(rows[-1] - rows[0], columns[-1] - columns[0]) + 1
    # These two matrices crop the square around the strokes and scale it, by the area that each pixel has in a cell.
    down, across = (
        _compute_overlaps(size, (found[0] + found[-1] + 1 - side) / 2, side, cells)
        for size, found, cells in zip(strokes.shape, (rows, columns), shape[:2], strict=True)
    )
    # [cells down, height] @ [height, width] @ [width, cells across] gives the inked area of each cell.
    covered = down @ strokes @ across.T
    inked = np.minimum(1, covered / (FULL_SHARE * covered.max()))
    return np.asarray(background + (ink - background) * inked)[..., None]


def _compute_overlaps(pixels: int, begin: float, side: float, cells: int) -> Float64:
    """Return how much of each pixel lies in each cell, [cells, pixels]. The cells divide `side` pixels from `begin`."""
    edges = begin + side * np.arange(cells + 1) / cells
    places = np.arange(pixels)
    return np.asarray((np.minimum(edges[1:, None], places + 1) - np.maximum(edges[:-1, None], places)).clip(0))
