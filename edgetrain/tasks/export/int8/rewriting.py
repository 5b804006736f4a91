"""Rewrite a network, without changing its results, into fewer steps and into operators that accelerators have.

A detector's graph is changed in place, before it is calibrated. Dense layers become convolutions, gains and offsets are
merged into the convolution before them, upsampling becomes one resize, and the last convolution is split in two.

The graph is that of a .tflite file. A *step* is one operator, and tensors are named by their numbers: `network.source`
returns the step that computes a tensor, and `network.readers` those that use it. `network.constant` and
`network.tensor` add a tensor and return its number. The *map* is the detector's output, [1, height, width, channels],
whose channels are the classes' logits and then the `BOX_NUMBERS` of a box.
"""

from copy import copy
from typing import Final

import numpy as np
from ai_edge_litert import schema_py_generated as schema

from edgetrain.common.array_types import Array
from edgetrain.federated.model_writer import Operator
from edgetrain.models.detection.centres import BOX_NUMBERS
from edgetrain.tasks.compiler.half_precision import CONVOLUTIONS
from edgetrain.tasks.export.int8.network import DetectorGraph, Node

#: Axes of a map: batch, height, width, channels.
MAP: Final = 4
#: The steps of Keras's `UpSampling2D`, from the last to the first.
UPSAMPLING: Final = (Operator.RESHAPE, Operator.TILE, Operator.RESHAPE, Operator.TILE, Operator.RESHAPE)


def rewrite(network: DetectorGraph) -> None:
    """Rewrite a network whose output is the map.

    Afterwards its outputs are the logits and the boxes, each from its own convolution.
    """
    for step in [*network.steps]:
        if step.code == Operator.FULLY_CONNECTED:
            _dense_as_convolution(network, step)
        elif step.code in (Operator.MUL, Operator.ADD):
            _fold_into_convolution(network, step)
        elif step.code == Operator.RESHAPE:
            _upsampling_as_resize(network, step)
    _split_map(network)
    network.prune()


def channel_axis(step: Node) -> int:
    """Return the axis of a convolution's kernel that has its output channels: a depthwise one's last."""
    return 0 if step.code == Operator.CONV_2D else MAP - 1


def weights_of(network: DetectorGraph, step: Node) -> tuple[Array, Array]:
    """Return the kernel and the bias of a convolution."""
    kernel, *bias = (network.constants[number] for number in step.inputs[1:])
    return kernel, bias[0] if bias else np.zeros(kernel.shape[channel_axis(step)], np.float32)


def _set_weights(network: DetectorGraph, step: Node, kernel: Array, bias: Array) -> None:
    """Give a convolution new constants: the converter shares equal ones between steps."""
    step.inputs = [step.inputs[0], *(network.constant(values.astype(np.float32)) for values in (kernel, bias))]


def _scale_channels(network: DetectorGraph, step: Node, factors: Array) -> None:
    """Multiply each output channel of a convolution, before its activation."""
    kernel, bias = weights_of(network, step)
    _set_weights(
        network, step, kernel * (factors if channel_axis(step) else factors[:, None, None, None]), bias * factors
    )


def is_convolution(network: DetectorGraph, step: Node) -> bool:
    """Return whether a step is a convolution with constant weights."""
    return step.code in CONVOLUTIONS and all(number in network.constants for number in step.inputs[1:])


def _pointwise() -> schema.Conv2DOptionsT:
    return schema.Conv2DOptionsT(padding=schema.Padding.VALID, strideH=1, strideW=1)


def _dense_as_convolution(network: DetectorGraph, step: Node) -> None:
    kernel = network.constants.get(step.inputs[1])
    options = _pointwise()
    if kernel is not None and len(network.shapes[step.inputs[0]]) == len(network.shapes[step.output]) == MAP:
        options.fusedActivationFunction = step.activation
        step.code = Operator.CONV_2D
        step.options = options
        # A dense layer on each pixel is a 1 x 1 convolution: its kernel [out, in] becomes [out, 1, 1, in].
        step.inputs[1] = network.constant(kernel[:, None, None])


def _fold_into_convolution(network: DetectorGraph, step: Node) -> None:
    """Merge a gain or an offset for each channel into the convolution before it.

    Such steps come from `Rescaling` and `BatchNormalization`.
    """
    # The computed input comes first, and the constant one second.
    x, other = sorted(step.inputs, key=network.constants.__contains__)
    before = network.source(x)
    values = network.constants.get(other)
    # The merge is exact only if no activation comes between, nothing else reads the convolution's result, the constant
    # varies only along the channels, and it does not broadcast the result to a larger shape.
    if before is None or values is None or not is_convolution(network, before) or before.activation:
        return
    if len(network.readers(x)) > 1 or values.shape[:-1].count(1) != len(values.shape[:-1]):
        return
    if network.shapes[x] != network.shapes[step.output]:
        return
    kernel, bias = weights_of(network, before)
    per_channel = np.broadcast_to(values.ravel(), bias.shape)
    if step.code == Operator.MUL:
        _scale_channels(network, before, per_channel)
    else:
        _set_weights(network, before, kernel, bias + per_channel)
    before.output = step.output
    before.options.fusedActivationFunction = step.activation
    network.steps.remove(step)


def _upsampling_as_resize(network: DetectorGraph, last: Node) -> None:
    """Replace the repetition of rows and columns by a resize to the nearest neighbour."""
    x = last.output
    shapes = []
    for code in UPSAMPLING:
        step = network.source(x)
        if step is None or step.code != code:
            return
        shapes.append(network.shapes[x])
        x = step.inputs[0]
    if len(network.shapes[x]) != MAP or len(shapes[0]) != MAP:
        return
    _, height, width, channels = network.shapes[x]
    _, rows, columns, _ = shapes[0]
    # From the last to the first: the columns are repeated along a new axis, and before that the rows. Other chains of
    # reshapes and tiles are left as they are.
    if shapes[1:] == [
        (1, rows, width, columns // width, channels),
        (1, rows, width, 1, channels),
        (1, height, rows // height, width, channels),
        (1, height, 1, width, channels),
    ]:
        last.code = Operator.RESIZE_NEAREST_NEIGHBOR
        last.options = schema.ResizeNearestNeighborOptionsT()
        last.inputs = [x, network.constant(np.array([rows, columns], np.int32))]


def _split_map(network: DetectorGraph) -> None:
    """Compute logits and boxes by separate convolutions, so that each gets its own scale in int8.

    If the map is not the result of a convolution, an identity convolution is appended first.
    """
    (whole,) = network.outputs
    last = network.source(whole)
    *cells, channels = network.shapes[whole]
    if last is None or last.code != Operator.CONV_2D or not is_convolution(network, last):
        identity = network.constant(np.eye(channels, dtype=np.float32)[:, None, None])
        last = Node(Operator.CONV_2D, [whole, identity], whole, _pointwise())
    kernel, bias = weights_of(network, last)
    network.outputs = []
    for part in (slice(-BOX_NUMBERS), slice(-BOX_NUMBERS, None)):
        step = Node(Operator.CONV_2D, last.inputs, network.tensor((*cells, len(bias[part]))), copy(last.options))
        _set_weights(network, step, kernel[part], bias[part])
        network.steps.append(step)
        network.outputs.append(step.output)
