"""Depthwise convolutions, written out by rows, against TensorFlow's own operators."""

import numpy as np
import pytest

from edgetrain.contracts import TensorSpec
from edgetrain.tasks.compiler.differentiating.depthwise import Depthwise
from edgetrain.tasks.compiler.differentiating.tracing import Traced

pytestmark = pytest.mark.tensorflow


def written_out(size, stride, padding, multiplier, *, by_rows):
    """Return the operators of a convolution with its gradients, their results, and TensorFlow's results."""
    import tensorflow as tf

    def results(x, filters):
        with tf.GradientTape() as tape:
            tape.watch([x, filters])
            y = tf.raw_ops.DepthwiseConv2dNative(
                input=x, filter=filters, strides=[1, stride, stride, 1], padding=padding
            )
            loss = tf.reduce_sum(tf.sin(y))
        return [y, *tape.gradient(loss, [x, filters])]

    specs = [TensorSpec(name="x", shape=(2, 8, 7, 3)), TensorSpec(name="filters", shape=(*size, 3, multiplier))]
    arrays = [tf.constant(np.random.default_rng(0).standard_normal(spec.shape, np.float32)) for spec in specs]
    traced = Traced.of(results, specs)
    ours = tf.function(lambda *given: traced.repeated(given, Depthwise(by_rows).replacements), autograph=False)
    kinds = [operation.type for operation in ours.get_concrete_function(*arrays).graph.get_operations()]
    return kinds, ours(*arrays), results(*arrays)


@pytest.mark.parametrize(
    ("size", "stride", "padding", "multiplier"),
    [
        ((3, 3), 1, "SAME", 1),
        ((5, 5), 2, "SAME", 1),
        ((3, 2), 2, "VALID", 2),
        ((1, 7), 1, "SAME", 1),
        ((3, 1), 3, "SAME", 1),
        ((1, 1), 1, "VALID", 2),
    ],
)
def test_rows_give_tensorflows_results(size, stride, padding, multiplier):
    kinds, found, wanted = written_out(size, stride, padding, multiplier, by_rows=True)
    assert not any(kind.startswith("Depthwise") for kind in kinds)
    for ours, theirs in zip(found, wanted, strict=True):
        np.testing.assert_allclose(ours, theirs, atol=1e-4)


def test_rows_take_fewer_operators():
    by_rows, by_elements = (len(written_out((5, 5), 1, "SAME", 1, by_rows=way)[0]) for way in (True, False))
    assert by_rows < by_elements / 2
