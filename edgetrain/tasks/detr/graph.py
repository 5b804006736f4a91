"""Write a LiteRT model operator by operator. The same calls give the same bytes."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

import flatbuffers
import numpy as np
import numpy.typing as npt
from ai_edge_litert import schema_py_generated as schema

Array = npt.NDArray[Any]
Operator: Final = schema.BuiltinOperator
TYPES: Final = {
    "float16": schema.TensorType.FLOAT16,
    "float32": schema.TensorType.FLOAT32,
    "int32": schema.TensorType.INT32,
    "int8": schema.TensorType.INT8,
}
SCHEMA_VERSION: Final = 3
IDENTIFIER: Final = b"TFL3"
#: LiteRT reads constants in place, with vector instructions.
ALIGNMENT: Final = 16
INT8_LEVELS: Final = 127
#: The scale of a channel whose weights are all 0: LiteRT refuses a scale of 0.
SMALLEST_SCALE: Final = 1e-12


@dataclass(frozen=True)
class Tensor:
    """A tensor of a graph."""

    index: int
    shape: tuple[int, ...]


class _Buffer(schema.BufferT):  # type: ignore[misc]
    """The bytes of a constant. The generated class does not align them."""

    def Pack(self, builder: Any) -> Any:  # noqa: N802 (the schema's name)
        if self.data is not None:
            builder.Prep(ALIGNMENT, len(self.data))
        return super().Pack(builder)


class Graph:
    """A graph with one input, fixed shapes and float32 activations. Each operator's method returns its result.

    If it is `compact`, convolutions have weights of int8, which halves their time. Dense layers and the convolution of the picture itself
    then have float16: with int8 in its transformer, DETR loses five points of AP.
    """

    def __init__(self, input_name: str, input_shape: Sequence[int], *, compact: bool) -> None:
        self._compact = compact
        self._tensors: list[Any] = []
        self._operators: list[Any] = []
        self._codes: list[int] = []
        self._buffers = [_Buffer()]  # by convention, the first one is empty
        self.input = self._tensor(input_shape)
        self._tensors[self.input.index].name = input_name

    def constant(self, values: npt.ArrayLike) -> Tensor:
        """Return a constant of float32."""
        return self._stored(np.asarray(values, np.float32))

    def convolution(self, x: Tensor, kernel: Array, bias: Array, *, stride: int = 1, relu: bool = False) -> Tensor:
        """Convolve [1, height, width, in] with `kernel` [out, side, side, in], with side // 2 zeros at every edge."""
        side = kernel.shape[1]
        padding = schema.Padding.SAME
        if stride > 1:  # SAME would put fewer zeros before the picture than after it
            x, padding = self._padded(x, side // 2), schema.Padding.VALID
        extents = x.shape[1:3] if stride == 1 else _windows(x, side, stride)
        options = schema.Conv2DOptionsT(
            padding=padding, strideH=stride, strideW=stride, fusedActivationFunction=_activation(relu)
        )
        is_first = Operator.CONV_2D not in self._codes
        weights = self._quantised(kernel) if self._compact and not is_first else self._floats(kernel)
        inputs = [x, weights, self.constant(bias)]
        return self._apply(Operator.CONV_2D, inputs, (1, *extents, len(kernel)), options)

    def max_pool(self, x: Tensor, *, side: int, stride: int) -> Tensor:
        """Pool [1, height, width, channels], with side // 2 zeros at every edge; `x` must not be negative."""
        x = self._padded(x, side // 2)
        options = schema.Pool2DOptionsT(
            padding=schema.Padding.VALID, strideH=stride, strideW=stride, filterHeight=side, filterWidth=side
        )
        return self._apply(Operator.MAX_POOL_2D, [x], (1, *_windows(x, side, stride), x.shape[3]), options)

    def dense(self, x: Tensor, kernel: Array, bias: Array, *, relu: bool = False) -> Tensor:
        """Multiply [rows, in] by `kernel` [out, in], and add the bias."""
        options = schema.FullyConnectedOptionsT(fusedActivationFunction=_activation(relu))
        inputs = [x, self._floats(kernel), self.constant(bias)]
        return self._apply(Operator.FULLY_CONNECTED, inputs, (x.shape[0], len(kernel)), options)

    def matmul(self, x: Tensor, y: Tensor, *, transposed: bool = False) -> Tensor:
        """Multiply [batch, m, k] by [batch, k, n], or by the transposes of [batch, n, k]."""
        shape = (*x.shape[:2], y.shape[1 if transposed else 2])
        return self._apply(Operator.BATCH_MATMUL, [x, y], shape, schema.BatchMatMulOptionsT(adjY=transposed))

    def add(self, x: Tensor, y: Tensor, *, relu: bool = False) -> Tensor:
        return self._broadcast(Operator.ADD, x, y, schema.AddOptionsT(fusedActivationFunction=_activation(relu)))

    def subtract(self, x: Tensor, y: Tensor) -> Tensor:
        return self._broadcast(Operator.SUB, x, y, schema.SubOptionsT())

    def multiply(self, x: Tensor, y: Tensor) -> Tensor:
        return self._broadcast(Operator.MUL, x, y, schema.MulOptionsT())

    def rsqrt(self, x: Tensor) -> Tensor:
        return self._apply(Operator.RSQRT, [x], x.shape)

    def log(self, x: Tensor) -> Tensor:
        return self._apply(Operator.LOG, [x], x.shape)

    def sigmoid(self, x: Tensor) -> Tensor:
        return self._apply(Operator.LOGISTIC, [x], x.shape)

    def softmax(self, x: Tensor) -> Tensor:
        """Return the softmax over the last axis."""
        return self._apply(Operator.SOFTMAX, [x], x.shape, schema.SoftmaxOptionsT(beta=1.0))

    def mean(self, x: Tensor) -> Tensor:
        """Return the mean over the last axis, which remains with length 1."""
        inputs = [x, self._integers([len(x.shape) - 1])]
        return self._apply(Operator.MEAN, inputs, (*x.shape[:-1], 1), schema.ReducerOptionsT(keepDims=True))

    def reshape(self, x: Tensor, shape: Sequence[int]) -> Tensor:
        """Reshape as NumPy does; one extent may be -1."""
        rest = math.prod(x.shape) // abs(math.prod(shape))
        known = [rest if extent == -1 else extent for extent in shape]
        return self._apply(Operator.RESHAPE, [x, self._integers(known)], known)

    def transpose(self, x: Tensor, axes: Sequence[int]) -> Tensor:
        return self._apply(Operator.TRANSPOSE, [x, self._integers(axes)], [x.shape[axis] for axis in axes])

    def columns(self, x: Tensor, which: Sequence[int]) -> Tensor:
        """Select columns of a matrix."""
        inputs = [x, self._integers(which)]
        return self._apply(Operator.GATHER, inputs, (x.shape[0], len(which)), schema.GatherOptionsT(axis=1))

    def join(self, x: Tensor, y: Tensor) -> Tensor:
        """Return the columns of `x`, followed by those of `y`."""
        shape = (x.shape[0], x.shape[1] + y.shape[1])
        return self._apply(Operator.CONCATENATION, [x, y], shape, schema.ConcatenationOptionsT(axis=1))

    def model(self, outputs: Mapping[str, Tensor]) -> bytes:
        """Return the `.tflite` file that computes these outputs, by name."""
        for name, tensor in outputs.items():
            self._tensors[tensor.index].name = name
        graph = schema.SubGraphT(
            tensors=self._tensors,
            inputs=[self.input.index],
            outputs=[tensor.index for tensor in outputs.values()],
            operators=self._operators,
        )
        greater = Operator.PLACEHOLDER_FOR_GREATER_OP_CODES
        codes = [
            schema.OperatorCodeT(builtinCode=code, deprecatedBuiltinCode=min(code, greater)) for code in self._codes
        ]
        model = schema.ModelT(version=SCHEMA_VERSION, operatorCodes=codes, subgraphs=[graph], buffers=self._buffers)
        builder = flatbuffers.Builder()
        builder.Finish(model.Pack(builder), file_identifier=IDENTIFIER)
        return bytes(builder.Output())

    def _floats(self, kernel: Array) -> Tensor:
        """Store weights as floating-point numbers. LiteRT converts float16 to float32 when it loads the model."""
        if not self._compact:
            return self.constant(kernel)
        return self._apply(Operator.DEQUANTIZE, [self._stored(kernel.astype(np.float16))], kernel.shape)

    def _quantised(self, kernel: Array) -> Tensor:
        """Store weights as int8, with a scale for each output channel. LiteRT then quantises the operator's input in each run."""
        largest = np.abs(kernel).max(axis=(1, 2, 3), keepdims=True)
        scale = np.maximum(largest / INT8_LEVELS, SMALLEST_SCALE).astype(np.float32)
        tensor = self._stored(np.rint(kernel / scale).astype(np.int8))
        self._tensors[tensor.index].quantization = schema.QuantizationParametersT(
            scale=scale.ravel(), zeroPoint=np.zeros(len(kernel), np.int64), quantizedDimension=0
        )
        return tensor

    def _padded(self, x: Tensor, zeros: int) -> Tensor:
        if not zeros:
            return x
        edges = [[0, 0], [zeros, zeros], [zeros, zeros], [0, 0]]
        shape = [extent + sum(edge) for extent, edge in zip(x.shape, edges, strict=True)]
        return self._apply(Operator.PAD, [x, self._integers(edges)], shape)

    def _broadcast(self, code: int, x: Tensor, y: Tensor, options: Any) -> Tensor:
        return self._apply(code, [x, y], np.broadcast_shapes(x.shape, y.shape), options)

    def _apply(self, code: int, inputs: Sequence[Tensor], shape: Sequence[int], options: Any = None) -> Tensor:
        if code not in self._codes:
            self._codes.append(code)
        result = self._tensor(shape)
        kind = "NONE" if options is None else type(options).__name__.removesuffix("T")
        self._operators.append(
            schema.OperatorT(
                opcodeIndex=self._codes.index(code),
                inputs=[tensor.index for tensor in inputs],
                outputs=[result.index],
                builtinOptionsType=getattr(schema.BuiltinOptions, kind),
                builtinOptions=options,
            )
        )
        return result

    def _integers(self, values: npt.ArrayLike) -> Tensor:
        return self._stored(np.asarray(values, np.int32))

    def _stored(self, values: Array) -> Tensor:
        self._buffers.append(_Buffer(data=np.frombuffer(values.tobytes(), np.uint8)))
        return self._tensor(values.shape, values.dtype.name, len(self._buffers) - 1)

    def _tensor(self, shape: Sequence[int], dtype: str = "float32", buffer: int = 0) -> Tensor:
        index = len(self._tensors)
        self._tensors.append(schema.TensorT(shape=list(shape), type=TYPES[dtype], buffer=buffer, name=str(index)))
        return Tensor(index, tuple(shape))


def _windows(x: Tensor, side: int, stride: int) -> tuple[int, ...]:
    """Return how many windows fit into the height and the width of `x`."""
    return tuple((extent - side) // stride + 1 for extent in x.shape[1:3])


def _activation(relu: bool) -> int:
    return int(schema.ActivationFunctionType.RELU if relu else schema.ActivationFunctionType.NONE)
