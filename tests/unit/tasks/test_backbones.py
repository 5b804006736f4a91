"""The pretrained backbone recognises strokes better than a new network."""

import numpy as np
import pytest
from keras import utils
from PIL import Image

from edgetrain.tasks.backbones import SIDE, letters
from edgetrain.tasks.registry import get_task

pytestmark = pytest.mark.tensorflow

#: Number of labelled examples for each digit.
FEW = 3
#: Height in pixels.
HEIGHT = 14


@pytest.fixture(scope="module")
def handwriting():
    """Return handwritten digits in the size of letters in an image: paper is 1.0, ink is 0.0."""
    data = get_task("digits").load()
    x = np.ones((300, SIDE, SIDE, 1), np.float32)
    edge = (SIDE - HEIGHT) // 2
    for image, digit in zip(x, data.x, strict=False):
        enlarged = Image.fromarray(1 - digit[..., 0]).resize((HEIGHT, HEIGHT), Image.Resampling.BILINEAR)
        image[edge:-edge, edge:-edge, 0] = enlarged
    return x, data.y[: len(x)]


def recognised(model, x, y):
    """Return the fraction of digits whose features are closest to the mean of a few digits of the same class."""
    features = np.array(model(x))
    features /= np.linalg.norm(features, axis=1, keepdims=True)
    known = [np.flatnonzero(y == digit)[:FEW] for digit in range(10)]
    means = np.stack([features[rows].mean(0) for rows in known])
    others = np.setdiff1d(np.arange(len(y)), np.concatenate(known))
    return np.mean(np.argmax(features[others] @ means.T, 1) == y[others])


def test_a_few_examples_are_enough_for_letters(handwriting):
    utils.set_random_seed(1)
    pretrained = letters()
    new = letters(pretrained=False)
    assert (pretrained.output_shape, pretrained.trainable_variables) == ((None, 576), [])
    assert [variable.shape for variable in new.trainable_variables] == [
        variable.shape for variable in pretrained.variables
    ]
    assert recognised(pretrained, *handwriting) > recognised(new, *handwriting) + 0.1
