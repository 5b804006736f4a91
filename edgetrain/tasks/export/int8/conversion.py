"""Write a detector as a LiteRT file that computes only with int8.

`convertible` reads and rewrites the float network, and `to_int8` calibrates it on images and writes the file. In
LiteRT's scheme, each tensor has a scale and a zero point, here called its `Levels`, and each output channel of a kernel
has a scale.

B. Jacob et al.: "Quantization and Training of Neural Networks for Efficient Integer-Arithmetic-Only Inference" (CVPR
2018).
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, Self

import numpy as np
from ai_edge_litert import schema_py_generated as schema

from edgetrain.common.array_types import Array
from edgetrain.errors import UsageError
from edgetrain.federated.model_writer import ModelWriter, Operator, Tensor, channel_scales
from edgetrain.models.detection.centres import BOXES, LOGITS
from edgetrain.tasks.compiler.half_precision import CONVOLUTIONS
from edgetrain.tasks.export.int8.calibration import Observed, observe
from edgetrain.tasks.export.int8.network import DetectorGraph, Node, read_network
from edgetrain.tasks.export.int8.rewriting import channel_axis, is_convolution, rewrite, weights_of

#: The operators that are written, each with its first version for int8. The Edge TPU's documentation lists all of them.
VERSIONS: Final[Mapping[int, int]] = {
    Operator.ADD: 2,
    Operator.AVERAGE_POOL_2D: 2,
    Operator.CONCATENATION: 2,
    Operator.CONV_2D: 3,
    Operator.DEPTHWISE_CONV_2D: 3,
    Operator.LOGISTIC: 2,
    Operator.MAXIMUM: 2,
    Operator.MAX_POOL_2D: 2,
    Operator.MEAN: 2,
    Operator.MINIMUM: 2,
    Operator.MUL: 2,
    Operator.PAD: 2,
    Operator.QUANTIZE: 1,
    Operator.RELU: 2,
    Operator.RELU6: 2,
    Operator.RESHAPE: 1,
    Operator.RESIZE_BILINEAR: 2,
    Operator.RESIZE_NEAREST_NEIGHBOR: 2,
    Operator.SLICE: 2,
    Operator.SUB: 2,
    Operator.TANH: 2,
}
#: Operators whose result has the levels of their input.
KEEPING: Final = (
    Operator.AVERAGE_POOL_2D,
    Operator.MAX_POOL_2D,
    Operator.PAD,
    Operator.RESHAPE,
    Operator.RESIZE_BILINEAR,
    Operator.RESIZE_NEAREST_NEIGHBOR,
    Operator.SLICE,
)
#: Operators whose inputs must have the levels of their result.
JOINING: Final = (Operator.CONCATENATION, Operator.MAXIMUM, Operator.MINIMUM)
MIN_LEVEL = -128
MAX_LEVEL = 127
STEPS: Final = MAX_LEVEL - MIN_LEVEL
#: The least width of a range, for a tensor that is always 0.
MIN_WIDTH: Final = 1e-6
#: A bias stays below this many of its steps, which leaves room in int32 for the sum of products.
MAX_BIAS: Final = 2.0**30
NAMES: Final = {code: name for name, code in vars(Operator).items() if isinstance(code, int)}


@dataclass(frozen=True)
class Levels:
    """The meaning of a tensor's integers: q stands for (q - zero) * scale."""

    scale: float
    zero: int

    @classmethod
    def between(cls, low: float, high: float) -> Self:
        """Return the levels that cover a range and 0."""
        low = min(low, 0.0)
        high = max(high, 0.0)
        scale = float(np.float32(max(high - low, MIN_WIDTH) / STEPS))
        return cls(scale, MIN_LEVEL + round(-low / scale))


# The input's levels: the pixels 0 to 255 are exactly the integers -128 to 127.
PIXELS: Final = Levels(1.0, MIN_LEVEL)
#: LiteRT prescribes the levels of these operators' results.
FIXED: Final = {Operator.LOGISTIC: Levels(1 / 256, MIN_LEVEL), Operator.TANH: Levels(1 / 128, 0)}


def convertible(file: bytes) -> DetectorGraph:
    """Return the network of a detector's `model.tflite`, ready for `to_int8`.

    Raises:
        UsageError: it has an operator that cannot be written; the message names it.
    """
    network = read_network(file)
    rewrite(network)
    if unknown := sorted({NAMES[step.code] for step in network.steps if not _is_known(network, step)}):
        raise UsageError(
            f"the model cannot be converted to int8, because of its operators {', '.join(unknown)}: "
            "expected convolutions, pooling, upsampling, batch normalisation, sums, products, concatenations, "
            "and the activations relu, leaky_relu, sigmoid, swish and tanh"
        )
    return network


def to_int8(network: DetectorGraph, images: Iterable[Array]) -> bytes:
    """Return a file with the inputs and outputs of `model.tflite`, in int8.

    `images` are for calibration, in the model's size.

    Raises:
        ModelDiverged: the network returns numbers that are not finite.
    """
    return _Int8Writer(network, observe(network, images)).detector()


def _is_known(network: DetectorGraph, step: Node) -> bool:
    if step.code == Operator.LEAKY_RELU:
        # It is written as max(x, alpha * x), which is a leaky relu only for such slopes.
        return bool(0 <= step.options.alpha <= 1)
    return is_convolution(network, step) if step.code in CONVOLUTIONS else step.code in VERSIONS


class _Int8Writer(ModelWriter):
    """Writes a calibrated network.

    The float network identifies its tensors by number. `_observed` has the range and the channel means that calibration
    saw for each number, and `_written` the int8 tensor that replaces it. `_levels` has the levels of each int8 tensor.
    """

    def __init__(self, network: DetectorGraph, observed: dict[int, Observed]) -> None:
        super().__init__("input", network.shapes[network.input], "int8", VERSIONS)
        self._network = network
        self._observed = observed
        self._levels: dict[Tensor, Levels] = {}
        self._written = {network.input: self._with_levels(self.input, PIXELS)}

    def detector(self) -> bytes:
        """Return the file."""
        for step in self._network.steps:
            self._written[step.output] = self._step(step)
        logits, boxes = (self._written[number] for number in self._network.outputs)
        rows = self._rows(boxes)
        # The float file keeps only the local maxima of its map of logits, so this file has to do the same.
        if self._network.only_peaks:
            logits = self._peaks(logits)
        return self.model({BOXES: rows, LOGITS: self._rows(logits)})

    def _step(self, step: Node) -> Tensor:
        shape = self._network.shapes[step.output]
        levels = self._levels_of(step.output)
        inputs = self._with_weights(step) if step.code in CONVOLUTIONS else [*map(self._operand, step.inputs)]
        if step.code == Operator.LEAKY_RELU:  # accelerators lack it
            (x,) = inputs
            sloped = self._times(x, step.options.alpha, self._levels[x])
            return self._result(Operator.MAXIMUM, [x, sloped], shape, self._levels[x])
        if step.code in JOINING:
            inputs = [self._requantised(x, levels) for x in inputs]
        levels = self._levels[inputs[0]] if step.code in KEEPING else FIXED.get(step.code, levels)
        return self._result(step.code, inputs, shape, levels, step.options)

    def _levels_of(self, number: int) -> Levels:
        """Return the levels that cover a tensor's observed range.

        A tensor that only a concatenation reads gets the concatenation's levels, so that it need not be requantised.
        """
        readers = self._network.readers(number)
        if len(readers) == 1 and readers[0].code == Operator.CONCATENATION:
            number = readers[0].output
        return Levels.between(self._observed[number].low, self._observed[number].high)

    def _with_weights(self, step: Node) -> list[Tensor]:
        """Return the inputs of a convolution. Its bias makes up for the mean error of the rounded kernel."""
        x = self._written[step.inputs[0]]
        axis = channel_axis(step)
        kernel, bias = weights_of(self._network, step)
        input_scale = self._levels[x].scale
        scales = channel_scales(kernel, axis)
        # A channel with a tiny kernel gets a coarser scale, or else its bias would overflow.
        scales = np.maximum(scales, np.abs(bias).reshape(scales.shape) / (MAX_BIAS * input_scale))
        error = np.rint(kernel / scales) * scales - kernel
        mean = self._observed[step.inputs[0]].means
        # An output's mean error is the sum of each weight's error times the mean of the input channel that it reads.
        # After this sum over the window, `error` is [outputs, inputs], or [1, outputs] for a depthwise convolution,
        # whose `axis` is not 0, and whose input channels may each have several outputs.
        error = error.sum(axis=(1, 2))
        shift = error[0] * mean.repeat(len(bias) // len(mean)) if axis else error @ np.resize(mean, error.shape[1])
        # LiteRT requires a bias in int32, in the scale of the products: that of the kernel times that of the input.
        bias_scales = scales.ravel() * np.float32(input_scale)
        offsets = self.integers(np.rint((bias - shift) / bias_scales))
        return [x, self.quantised(kernel, scales, axis), self.scaled(offsets, bias_scales)]

    def _operand(self, number: int) -> Tensor:
        """Return the written tensor for a number of the float network. A constant is written now."""
        values = self._network.constants.get(number)
        if values is None:
            return self._written[number]
        # Constants that are whole numbers, such as shapes and paddings, are not quantised.
        return self._constant(values) if values.dtype.kind == "f" else self.stored(values)

    def _constant(self, values: Array) -> Tensor:
        levels = Levels.between(float(values.min()), float(values.max()))
        integers = np.clip(np.rint(values / levels.scale) + levels.zero, MIN_LEVEL, MAX_LEVEL)
        return self._with_levels(self.stored(np.asarray(integers, np.int8)), levels)

    def _requantised(self, x: Tensor, levels: Levels) -> Tensor:
        return x if self._levels[x] == levels else self._result(Operator.QUANTIZE, [x], x.shape, levels)

    def _times(self, x: Tensor, factor: float, levels: Levels) -> Tensor:
        inputs = [x, self._constant(np.array([factor]))]
        return self._result(Operator.MUL, inputs, x.shape, levels, schema.MulOptionsT())

    def _peaks(self, logits: Tensor) -> Tensor:
        """Move logits below their highest neighbour's to the lowest level.

        The Edge TPU has no comparison.
        But integers differ by at least one step, which times STEPS reaches that level from any other.
        """
        levels = self._levels[logits]
        shape = logits.shape
        window = schema.Pool2DOptionsT(padding=schema.Padding.SAME, strideH=1, strideW=1, filterHeight=3, filterWidth=3)
        highest = self._result(Operator.MAX_POOL_2D, [logits], shape, levels, window)
        # A gap is never negative, so all 255 steps lie above 0. It is 0 at a peak, whose logit therefore stays.
        gaps = Levels(levels.scale, MIN_LEVEL)
        gap = self._result(Operator.SUB, [highest, logits], shape, gaps, schema.SubOptionsT())
        return self._result(Operator.SUB, [logits, self._times(gap, STEPS, gaps)], shape, levels, schema.SubOptionsT())

    def _rows(self, x: Tensor) -> Tensor:
        """Reshape a map to [batch, cells, channels], the form of the file's outputs."""
        batch, height, width, channels = x.shape
        shape = (batch, height * width, channels)
        return self._result(Operator.RESHAPE, [x, self.integers(shape)], shape, self._levels[x])

    def _result(
        self, code: int, inputs: Sequence[Tensor], shape: Sequence[int], levels: Levels, options: Any = None
    ) -> Tensor:
        return self._with_levels(self.apply(code, inputs, shape, options), levels)

    def _with_levels(self, tensor: Tensor, levels: Levels) -> Tensor:
        self._levels[tensor] = levels
        return self.scaled(tensor, levels.scale, levels.zero)
