"""Write a LiteRT (`.tflite`) file tensor by tensor and operator by operator, without TensorFlow.

Create a `ModelWriter`, add constants with `stored` and operators with `apply`, starting from its `input`, and get the
file from `model`. The file is a FlatBuffer; the classes of LiteRT's schema that end in `T` are its mutable objects. The
same calls give the same bytes.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

import flatbuffers
import numpy as np
import numpy.typing as npt
from ai_edge_litert import schema_py_generated as schema

from edgetrain.common.array_types import Array

Operator: Final = schema.BuiltinOperator
TYPES: Final = {
    "bool": schema.TensorType.BOOL,
    "float16": schema.TensorType.FLOAT16,
    "float32": schema.TensorType.FLOAT32,
    "int32": schema.TensorType.INT32,
    "int8": schema.TensorType.INT8,
}
SCHEMA_VERSION: Final = 3
IDENTIFIER: Final = b"TFL3"
#: LiteRT reads constants in place, with vector instructions.
ALIGNMENT: Final = 16
# Quantised weights go from -127 to 127, so that 0 is in the middle.
INT8_LEVELS: Final = 127
#: The scale of a channel whose weights are all 0: LiteRT refuses a scale of 0.
MIN_SCALE: Final = 1e-12


@dataclass(frozen=True)
class Tensor:
    """A tensor of a graph. `index` is its position in the graph's list, by which operators refer to it."""

    index: int
    shape: tuple[int, ...]
    dtype: str


class _Buffer(schema.BufferT):  # type: ignore[misc]
    """The bytes of a constant. The generated class does not align them."""

    def Pack(self, builder: Any) -> Any:  # noqa: N802 (the schema's name)
        if self.data is not None:
            # A FlatBuffer is written from its end. This pads it so that the bytes, once written, begin at an aligned
            # offset.
            builder.Prep(ALIGNMENT, len(self.data))
        return super().Pack(builder)


class ModelWriter:
    """A graph under construction, with one input and fixed shapes.

    Args:
        input_name: The name of the input tensor.
        input_shape: Its shape.
        dtype: The type of the input, and by default of each operator's result.
        versions: The version of each operator that needs a later one than 1, by its code.
    """

    def __init__(
        self,
        input_name: str,
        input_shape: Sequence[int],
        dtype: str = "float32",
        versions: Mapping[int, int] | None = None,
    ) -> None:
        self._dtype = dtype
        self._versions = versions or {}
        self._tensors: list[Any] = []
        self._operators: list[Any] = []
        self._codes: list[int] = []
        self._buffers = [_Buffer()]  # by convention, the first one is empty
        self.input = self._tensor(input_shape, dtype)
        self._tensors[self.input.index].name = input_name

    def stored(self, values: Array) -> Tensor:
        """Return a constant with the type of `values`."""
        self._buffers.append(_Buffer(data=np.frombuffer(values.tobytes(), np.uint8)))
        return self._tensor(values.shape, values.dtype.name, len(self._buffers) - 1)

    def integers(self, values: npt.ArrayLike) -> Tensor:
        """Return a constant of int32."""
        return self.stored(np.asarray(values, np.int32))

    def scaled(self, tensor: Tensor, scale: npt.ArrayLike, zero: int = 0, axis: int = 0) -> Tensor:
        """Declare that a tensor's integer q means (q - zero) * scale, and return it.

        Several scales are for the places along `axis`.
        """
        scales = np.asarray(scale, np.float32).ravel()
        self._tensors[tensor.index].quantization = schema.QuantizationParametersT(
            scale=scales, zeroPoint=np.full(len(scales), zero, np.int64), quantizedDimension=axis
        )
        return tensor

    def quantised(self, kernel: Array, scales: Array, axis: int = 0) -> Tensor:
        """Store a kernel as int8, with the result of `channel_scales` or larger scales.

        `axis` is that of the output channels. Smaller scales would overflow int8, because nothing is clipped.
        """
        return self.scaled(self.stored(np.rint(kernel / scales).astype(np.int8)), scales, axis=axis)

    def apply(
        self, code: int, inputs: Sequence[Tensor], shape: Sequence[int], options: Any = None, dtype: str | None = None
    ) -> Tensor:
        """Add an operator to the graph, and return its result.

        Args:
            code: The operator, such as `Operator.ADD`.
            inputs: Its input tensors.
            shape: The shape of its result, which is not inferred.
            options: The schema's object with its options, such as `AddOptionsT`, if it has any.
            dtype: The type of its result. Default: the graph's.
        """
        if code not in self._codes:
            self._codes.append(code)
        result = self._tensor(shape, dtype or self._dtype)
        # The file also has to name the options' type, which is their class's name without the `T`.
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
        # The schema's older field for the code has only one byte, and takes this placeholder for larger codes.
        greater = Operator.PLACEHOLDER_FOR_GREATER_OP_CODES
        codes = [
            schema.OperatorCodeT(
                builtinCode=code, deprecatedBuiltinCode=min(code, greater), version=self._versions.get(code, 1)
            )
            for code in self._codes
        ]
        model = schema.ModelT(version=SCHEMA_VERSION, operatorCodes=codes, subgraphs=[graph], buffers=self._buffers)
        builder = flatbuffers.Builder()
        builder.Finish(model.Pack(builder), file_identifier=IDENTIFIER)
        return bytes(builder.Output())

    def _tensor(self, shape: Sequence[int], dtype: str, buffer: int = 0) -> Tensor:
        """Add a tensor, named by its index. The buffer 0 is for one that is computed, and has no stored bytes."""
        index = len(self._tensors)
        self._tensors.append(schema.TensorT(shape=list(shape), type=TYPES[dtype], buffer=buffer, name=str(index)))
        return Tensor(index, tuple(shape), dtype)


def channel_scales(kernel: Array, axis: int = 0) -> Array:
    """Return the least scale with which each output channel of a kernel fits into int8.

    The result has the kernel's number of axes.
    """
    largest = np.abs(kernel).max(axis=tuple(other for other in range(kernel.ndim) if other != axis), keepdims=True)
    scales: Array = np.maximum(largest / INT8_LEVELS, MIN_SCALE).astype(np.float32)
    return scales
