"""Write the operators of DETR, a pretrained object detector with a transformer, into a LiteRT model.

Nothing is computed here. A `Tensor` stands for a value in the graph, and has its shape. From `ModelWriter`, `stored`
and `integers` add a constant, and `apply` adds an operator. That infers no shapes, so each method states its result's.
"""

import math
from collections.abc import Sequence
from typing import Any

import numpy as np
import numpy.typing as npt
from ai_edge_litert import schema_py_generated as schema

from edgetrain.common.array_types import Array
from edgetrain.federated.model_writer import ModelWriter, Operator, Tensor, channel_scales


class Graph(ModelWriter):
    """A graph with one input, fixed shapes and float32 activations. Each operator's method returns its result.

    If it is `compact`, convolutions have weights of int8, which halves their time. Dense layers and the convolution of
    the image itself then have float16: with int8 in its transformer, DETR loses five points of average
    precision.
    """

    def __init__(self, input_name: str, input_shape: Sequence[int], *, compact: bool) -> None:
        super().__init__(input_name, input_shape)
        self._compact = compact

    def constant(self, values: npt.ArrayLike) -> Tensor:
        """Return a constant of float32."""
        return self.stored(np.asarray(values, np.float32))

    def convolution(self, x: Tensor, kernel: Array, bias: Array, *, stride: int = 1, relu: bool = False) -> Tensor:
        """Convolve [1, height, width, in] with `kernel` [out, side, side, in], with side // 2 zeros at every edge."""
        # With stride 1 and an odd side, LiteRT's SAME adds exactly these zeros.
        side = kernel.shape[1]
        padding = schema.Padding.SAME
        if stride > 1:  # SAME would put fewer zeros before the image than after it
            x = self._padded(x, side // 2)
            padding = schema.Padding.VALID
        extents = x.shape[1:3] if stride == 1 else _windows(x, side, stride)
        options = schema.Conv2DOptionsT(
            padding=padding, strideH=stride, strideW=stride, fusedActivationFunction=_activation(relu)
        )
        # `_codes` has the kinds of operators written so far, so this is the convolution of the image itself.
        is_first = Operator.CONV_2D not in self._codes
        weights = self._quantised(kernel) if self._compact and not is_first else self._floats(kernel)
        inputs = [x, weights, self.constant(bias)]
        return self.apply(Operator.CONV_2D, inputs, (1, *extents, len(kernel)), options)

    def max_pool(self, x: Tensor, *, side: int, stride: int) -> Tensor:
        """Pool [1, height, width, channels], with side // 2 zeros at every edge; `x` must not be negative.

        The padding has zeros, which would be the maximum of a window of negative numbers.
        """
        x = self._padded(x, side // 2)
        options = schema.Pool2DOptionsT(
            padding=schema.Padding.VALID, strideH=stride, strideW=stride, filterHeight=side, filterWidth=side
        )
        return self.apply(Operator.MAX_POOL_2D, [x], (1, *_windows(x, side, stride), x.shape[3]), options)

    def dense(self, x: Tensor, kernel: Array, bias: Array, *, relu: bool = False) -> Tensor:
        """Multiply [rows, in] by `kernel` [out, in], and add the bias."""
        options = schema.FullyConnectedOptionsT(fusedActivationFunction=_activation(relu))
        inputs = [x, self._floats(kernel), self.constant(bias)]
        return self.apply(Operator.FULLY_CONNECTED, inputs, (x.shape[0], len(kernel)), options)

    def matmul(self, x: Tensor, y: Tensor, *, transposed: bool = False) -> Tensor:
        """Multiply [batch, m, k] by [batch, k, n], or by the transposes of [batch, n, k]."""
        shape = (*x.shape[:2], y.shape[1 if transposed else 2])
        return self.apply(Operator.BATCH_MATMUL, [x, y], shape, schema.BatchMatMulOptionsT(adjY=transposed))

    def add(self, x: Tensor, y: Tensor, *, relu: bool = False) -> Tensor:
        return self._broadcast(Operator.ADD, x, y, schema.AddOptionsT(fusedActivationFunction=_activation(relu)))

    def subtract(self, x: Tensor, y: Tensor) -> Tensor:
        return self._broadcast(Operator.SUB, x, y, schema.SubOptionsT())

    def multiply(self, x: Tensor, y: Tensor) -> Tensor:
        return self._broadcast(Operator.MUL, x, y, schema.MulOptionsT())

    def rsqrt(self, x: Tensor) -> Tensor:
        return self.apply(Operator.RSQRT, [x], x.shape)

    def log(self, x: Tensor) -> Tensor:
        return self.apply(Operator.LOG, [x], x.shape)

    def sigmoid(self, x: Tensor) -> Tensor:
        return self.apply(Operator.LOGISTIC, [x], x.shape)

    def softmax(self, x: Tensor) -> Tensor:
        """Return the softmax over the last axis."""
        return self.apply(Operator.SOFTMAX, [x], x.shape, schema.SoftmaxOptionsT(beta=1.0))

    def mean(self, x: Tensor) -> Tensor:
        """Return the mean over the last axis, which remains with length 1."""
        inputs = [x, self.integers([len(x.shape) - 1])]
        return self.apply(Operator.MEAN, inputs, (*x.shape[:-1], 1), schema.ReducerOptionsT(keepDims=True))

    def reshape(self, x: Tensor, shape: Sequence[int]) -> Tensor:
        """Reshape as NumPy does; one extent may be -1."""
        # With a -1 among the extents, the product's magnitude is that of the others.
        rest = math.prod(x.shape) // abs(math.prod(shape))
        known = [rest if extent == -1 else extent for extent in shape]
        return self.apply(Operator.RESHAPE, [x, self.integers(known)], known)

    def transpose(self, x: Tensor, axes: Sequence[int]) -> Tensor:
        return self.apply(Operator.TRANSPOSE, [x, self.integers(axes)], [x.shape[axis] for axis in axes])

    def columns(self, x: Tensor, which: Sequence[int]) -> Tensor:
        """Select columns of a matrix."""
        inputs = [x, self.integers(which)]
        return self.apply(Operator.GATHER, inputs, (x.shape[0], len(which)), schema.GatherOptionsT(axis=1))

    def join(self, x: Tensor, y: Tensor) -> Tensor:
        """Return the columns of `x`, followed by those of `y`."""
        shape = (x.shape[0], x.shape[1] + y.shape[1])
        return self.apply(Operator.CONCATENATION, [x, y], shape, schema.ConcatenationOptionsT(axis=1))

    def _floats(self, kernel: Array) -> Tensor:
        """Store weights as floating-point numbers. LiteRT converts float16 to float32 when it loads the model."""
        if not self._compact:
            return self.constant(kernel)
        return self.apply(Operator.DEQUANTIZE, [self.stored(kernel.astype(np.float16))], kernel.shape)

    def _quantised(self, kernel: Array) -> Tensor:
        """Store weights as int8, with a scale for each output channel.

        LiteRT then quantises the operator's input in each run.
        """
        return self.quantised(kernel, channel_scales(kernel))

    def _padded(self, x: Tensor, zeros: int) -> Tensor:
        """Add this many zeros at each of the four edges of [1, height, width, channels]."""
        if not zeros:
            return x
        edges = [[0, 0], [zeros, zeros], [zeros, zeros], [0, 0]]
        shape = [extent + sum(edge) for extent, edge in zip(x.shape, edges, strict=True)]
        return self.apply(Operator.PAD, [x, self.integers(edges)], shape)

    def _broadcast(self, code: int, x: Tensor, y: Tensor, options: Any) -> Tensor:
        """Apply the elementwise operator `code` to two tensors, whose shapes are broadcast as in NumPy."""
        return self.apply(code, [x, y], np.broadcast_shapes(x.shape, y.shape), options)


def _windows(x: Tensor, side: int, stride: int) -> tuple[int, ...]:
    """Return how many windows fit into the height and the width of `x`."""
    return tuple((extent - side) // stride + 1 for extent in x.shape[1:3])


def _activation(relu: bool) -> int:
    return int(schema.ActivationFunctionType.RELU if relu else schema.ActivationFunctionType.NONE)
