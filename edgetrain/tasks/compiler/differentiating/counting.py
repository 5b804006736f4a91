"""Count numbers by value, as CategoryEncoding does; LiteRT has no operator for this."""

from collections.abc import Mapping, Sequence
from typing import Final

import tensorflow as tf

from edgetrain.tasks.compiler.differentiating.copying import Operation, Replacement, Tensor


def _counted(operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:
    """Return how often, or with which total weight, each number below `size` occurs in a row: [..., size]."""
    numbers, size, weights = inputs
    # The number of distinct values is fixed, but Keras limits it by the largest value, which is not.
    largest = size.op.inputs[0] if size.op.type == "Minimum" else size
    values = tf.range(tf.get_static_value(largest), dtype=numbers.dtype)
    matches = tf.cast(tf.equal(numbers[..., tf.newaxis], values), operation.get_attr("T"))
    if weights.shape.num_elements():
        matches *= weights[..., tf.newaxis]
    if operation.get_attr("binary_output"):
        return [tf.reduce_max(matches, -2)]
    return [tf.reduce_sum(matches, -2)]


REPLACEMENTS: Final[Mapping[str, Replacement]] = {"DenseBincount": _counted}
