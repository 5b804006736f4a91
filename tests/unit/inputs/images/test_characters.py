"""An image of a digit as an example of the task `digits`. `web/tests/characters.test.ts` has the same numbers."""

import numpy as np
import pytest

from edgetrain.errors import PictureInvalid
from edgetrain.inputs.images.characters import draw_character

#: A letter L of 12 x 6 pixels with strokes of 2, in 4 x 4 cells.
EXPECTED = [[0, 1, 0, 0], [0, 1, 0, 0], [0, 1, 0, 0], [0, 1, 1, 0]]


@pytest.mark.parametrize(("paper", "pen", "top", "left"), [(240, 30, 3, 20), (10, 200, 15, 1)])
def test_place_and_colours_do_not_matter(paper, pen, top, left):
    image = np.full((30, 40, 3), paper, np.uint8)
    image[top : top + 12, left : left + 2] = image[top + 10 : top + 12, left : left + 6] = pen
    assert draw_character(image, (4, 4, 1), 0, 1)[..., 0].tolist() == EXPECTED
    assert draw_character(image, (4, 4, 1), 1, 0)[..., 0].tolist() == (1 - np.array(EXPECTED)).tolist()


def test_a_blank_image_is_refused():
    with pytest.raises(PictureInvalid, match="blank"):
        draw_character(np.random.default_rng(0).integers(200, 220, (9, 9, 3), np.uint8), (8, 8, 1), 0, 1)
