"""The convolution with which a build runs Keras's own step."""

import numpy as np
import pytest
import tensorflow as tf

from edgetrain.tasks.compiler.reference import safe_convolution

pytestmark = pytest.mark.tensorflow


@pytest.mark.parametrize("padding", ["SAME", "VALID"])
@pytest.mark.parametrize(("size", "strides"), [((1, 1), (2, 3)), ((1, 1), 2), ((1,), (3,)), ((2, 1), (2, 2))])
def test_it_equals_tensorflows_and_gives_it_no_strided_pixel(size, strides, padding):
    rng = np.random.default_rng(0)
    x = tf.constant(rng.random((2, *(7, 8)[: len(size)], 3)))
    kernel = rng.random((*size, 3, 4))

    def checked(x, kernel, strides, *args):
        assert (strides == 1) == (max(size) == 1)
        return tf.nn.convolution(x, kernel, strides, *args)

    found = safe_convolution(x, kernel, strides, padding, convolve=checked)
    np.testing.assert_allclose(found, tf.nn.convolution(x, kernel, strides, padding), rtol=1e-12)
