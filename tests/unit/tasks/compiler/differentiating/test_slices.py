"""The gradients of slices equal TensorFlow's."""

import numpy as np
import pytest
import tensorflow as tf

from edgetrain.contracts import TensorSpec
from edgetrain.tasks.compiler.differentiating.slices import REPLACEMENTS
from edgetrain.tasks.compiler.differentiating.tracing import Traced

pytestmark = pytest.mark.tensorflow

SHAPE = (5, 6, 4)
SLICES = {
    "one row": lambda x: x[2],
    "the last row": lambda x: x[-1],
    "a column": lambda x: x[:, 1, None],
    "some": lambda x: x[1:4, :-1],
    "every other": lambda x: x[::2, 1::3],
    "backwards": lambda x: x[::-1, 4:0:-2],
    "the end": lambda x: x[..., -2:],
    "between": lambda x: x[1, ..., 2],
}


@pytest.mark.parametrize("case", SLICES)
def test_a_slices_gradient(case):
    def gradient(x):
        part = SLICES[case](x)
        return tf.gradients(part, [x], grad_ys=part * part)

    traced = Traced.of(gradient, [TensorSpec(name="x", shape=SHAPE)])
    assert "StridedSliceGrad" in {operation.type for operation in traced.operations}
    x = np.random.default_rng(1).standard_normal(SHAPE).astype(np.float32)
    repeated = Traced.of(lambda x: traced.repeated([x], REPLACEMENTS), [TensorSpec(name="x", shape=SHAPE)])
    assert "StridedSliceGrad" not in {operation.type for operation in repeated.operations}
    np.testing.assert_array_equal(run(repeated, x), run(traced, x))


def run(traced, x):
    (found,) = tf.function(lambda given: traced.repeated([given], {}))(tf.constant(x))
    return found
