"""Interpret the settings of a Keras layer, and refuse those that no block supports.

This package *lowers* a model: it rewrites it in LiteRT's fast operators. A *block* is the replacement for one or a few
layers, with a backward pass that is written by hand. To *refuse* a layer is to raise `NoFastForm`; the model is then
differentiated by TensorFlow instead.
"""

from collections.abc import Sequence
from math import prod
from typing import Any, Final

from keras import activations, layers

from edgetrain.tasks.compiler.lowering.blocks import ImageShape
from edgetrain.tasks.compiler.lowering.convolution import Kernel
from edgetrain.tasks.compiler.lowering.pooling import Pool
from edgetrain.tasks.compiler.lowering.rows import refused

#: Settings that change a layer's loss, which no block supports.
EXTRAS: Final = (
    "kernel_regularizer",
    "bias_regularizer",
    "activity_regularizer",
)


def weight_names(layer: Any) -> tuple[str, ...]:
    """Return the names of a layer's weights in a program."""
    return tuple(f"{layer.name}/{variable.name}" for variable in layer.trainable_variables)


def require(layer: Any, holds: bool, otherwise: str) -> None:
    """Raise `NoFastForm` for a layer, with the reason `otherwise`, unless the condition `holds`."""
    if not holds:
        raise refused(layer, otherwise)


def check_common(layer: Any) -> None:
    """Refuse settings that no block supports, for any type of layer."""
    for name in EXTRAS:
        require(layer, getattr(layer, name, None) is None, f"{name}: expected none")
    require(layer, layer.dtype_policy.name == "float32", f"dtype {layer.dtype_policy.name}: expected float32")
    data_format = getattr(layer, "data_format", "channels_last")
    require(layer, data_format == "channels_last", f"data format {data_format}: expected channels_last")
    trainable = [variable.name for variable in layer.trainable_variables]
    weights = [variable.name for variable in layer.weights]
    require(layer, trainable == weights, "it is frozen: expected trainable layers")
    require(
        layer,
        weights in ([], ["kernel"], ["kernel", "bias"]),
        f"its weights are {', '.join(weights)}: expected kernel and bias",
    )


def check_kernel(layer: Any) -> None:
    """Refuse a convolution with dilation, or with a padding other than same or valid."""
    require(layer, set(layer.dilation_rate) == {1}, f"dilation {tuple(layer.dilation_rate)}: expected 1")
    require(layer, layer.padding in ("same", "valid"), f"padding {layer.padding!r}: expected same or valid")


def kernel_of(layer: Any, source: ImageShape, filters: int) -> Kernel:
    """Return the geometry of a convolution on images of the shape `source`.

    The padding is TensorFlow's: if its total is odd, there is one more zero after the image than before it.
    """
    height, width = extents(layer.kernel_size)
    down, right = extents(layer.strides)
    if layer.padding == "same":
        # This divides and rounds up. The padding is what the last window reaches beyond the image, half of it in front.
        rows = -(-source.height // down)
        columns = -(-source.width // right)
        top = max((rows - 1) * down + height - source.height, 0) // 2
        left = max((columns - 1) * right + width - source.width, 0) // 2
    else:
        rows = (source.height - height) // down + 1
        columns = (source.width - width) // right + 1
        top = left = 0
    return Kernel(height, width, top, left, source, ImageShape(rows, columns, filters, source.batch))


def taps_of(kernel: Kernel, pool: Pool | None) -> int:
    """Return how many input numbers one output of a convolution with stride 1 and its pooling depends on.

    The pool chooses among neighbouring results, whose windows together cover a larger patch of the image.
    """
    height, width = (pool.height, pool.width) if pool else (1, 1)
    return prod((kernel.height + height - 1, kernel.width + width - 1, kernel.source.channels))


def pool_of(layer: Any) -> Pool:
    """Return the windows of a pooling layer, and refuse those that overlap or are padded."""
    size = extents(layer.pool_size)
    strides = extents(layer.strides)
    require(layer, size == strides, f"windows {size} with strides {strides}: expected windows that do not overlap")
    require(layer, layer.padding == "valid", f"padding {layer.padding!r}: expected valid")
    return Pool(*size)


def extents(sizes: Sequence[int]) -> tuple[int, int]:
    """Return height and width."""
    height, width = map(int, sizes)
    return height, width


def is_relu(layer: Any) -> bool:
    """Return whether a layer is a plain relu, without a cap, a slope or a threshold."""
    # The types are compared exactly, because a subclass may compute something else.
    if type(layer) is layers.Activation:
        return layer.activation is activations.relu
    plain = type(layer) is layers.ReLU and layer.max_value is None
    return plain and not float(layer.negative_slope) and not float(layer.threshold)
