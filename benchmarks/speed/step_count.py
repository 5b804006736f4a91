"""Count the multiply-adds of a Keras model's plain forward and backward pass. Importing this module imports TensorFlow.

Only matrix products and convolutions count, as their definitions compute them, with the padding.
The backward pass of a product is two products of the same size: one for each operand's gradient.
The first layer needs no gradient for its input.
"""

from collections.abc import Callable
from contextlib import ExitStack
from math import prod
from typing import Any, Final
from unittest.mock import patch

import numpy as np
from keras import layers

from edgetrain.tasks.keras_internals import layers_within

WITH_ONE_KERNEL: Final = (layers.Dense, layers.Conv1D, layers.Conv2D, layers.DepthwiseConv1D, layers.DepthwiseConv2D)


def multiply_adds(model: Any) -> int:
    """Return the multiply-adds for one example. The model is called once, so layers inside other layers count, too."""
    products: list[int] = []

    def counting(layer: Any, call: Callable[..., Any]) -> Callable[..., Any]:
        def replacement(*inputs: Any, **options: Any) -> Any:
            output = call(*inputs, **options)
            products.extend(_products(layer, [*inputs, *options.values()], output))
            return output

        return replacement

    with ExitStack() as stack:
        for layer in layers_within(model):
            stack.enter_context(patch.object(layer, "call", counting(layer, layer.call)))
        model(np.zeros((1, *model.input_shape[1:]), np.float32))
    directions = 2 if isinstance(model.layers[0], layers.Bidirectional) else 1
    return 3 * sum(products) - directions * products[0]


def _products(layer: Any, inputs: list[Any], output: Any) -> list[int]:
    """Return the sizes of the products in one call of a layer, without those of the layers in it."""
    if isinstance(layer, WITH_ONE_KERNEL):
        return [prod(output.shape[:-1]) * prod(layer.kernel.shape)]
    if isinstance(layer, layers.SeparableConv1D | layers.SeparableConv2D):
        kernels = layer.depthwise_kernel, layer.pointwise_kernel
        return [prod(output.shape[:-1]) * prod(kernel.shape) for kernel in kernels]
    if isinstance(layer, layers.EinsumDense):  # attention's projections, which are applied to each step
        return [output.shape[1] * prod(layer.kernel.shape)]
    if isinstance(layer, layers.MultiHeadAttention):
        pairs = layer.num_heads * inputs[0].shape[1] * inputs[1].shape[1]
        return [pairs * layer.key_dim, pairs * layer.value_dim]
    if isinstance(layer, layers.RNN):
        kernels = layer.cell.kernel, layer.cell.recurrent_kernel
        return [inputs[0].shape[1] * prod(kernel.shape) for kernel in kernels]
    if isinstance(layer, layers.Embedding):  # no product, but the next layer is no longer the first
        return [0]
    return []
