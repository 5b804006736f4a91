"""Shrink a LiteRT file without changing any number that it computes.

Pretrained kernels are rounded when they are loaded, but the converter stores them as float32. Here each kernel that
float16 or int8 holds exactly is stored in that type, and an operator DEQUANTIZE restores it.

The compiler calls `shrink_file` on training programs and on the models that it freezes for publication. A *kernel* is a
layer's array of weights. A program's id is a hash of its bytes, and sites approve a program by such a hash.

A LiteRT file is a FlatBuffer, which `schema.ModelT` unpacks into objects that can be changed. A model has `subgraphs`,
each with its `tensors` and `operators`. An operator names its inputs and outputs by their `place`, their index in
`graph.tensors`, and its type by an index in `model.operatorCodes`. A tensor's `buffer` is an index in `model.buffers`.
That buffer has the bytes of a constant, and no data for a tensor that is computed. A buffer is *large* from `MIN_BYTES`
on.
"""

from collections.abc import Callable
from typing import Any, Final

import flatbuffers
import numpy as np
from ai_edge_litert import schema_py_generated as schema

from edgetrain.tasks.pretrained.kernel_grids import MIN_BYTES, fits_half, split_into_levels

CONVOLUTIONS: Final = (schema.BuiltinOperator.CONV_2D, schema.BuiltinOperator.DEPTHWISE_CONV_2D)
#: Dense layers and attention become products of matrices, and in a frozen model so do some convolutions.
WITH_KERNELS: Final = (*CONVOLUTIONS, schema.BuiltinOperator.FULLY_CONNECTED, schema.BuiltinOperator.BATCH_MATMUL)
#: The operators with two operands, of which one may be a single number.
BROADCASTING: Final = tuple(getattr(schema.BuiltinOperator, name) for name in ("ADD", "SUB", "MUL", "DIV"))
#: The first versions of the operator DEQUANTIZE that read float16, and int8 with a scale for each channel.
HALF_VERSION = 3
INT8_VERSION = 5
#: A kernel with fewer weights stays in float16, because int8 would save little.
MIN_INT8_WEIGHTS: Final = 1 << 17


def shrink_file(file: bytes) -> bytes:
    """Return a smaller file that computes the same."""
    # A constant that is the second operand of an addition shrinks like a kernel.
    return halve_kernels(_replace_uniform_constants(file), (*WITH_KERNELS, schema.BuiltinOperator.ADD), tries_int8=True)


def halve_kernels(file: bytes, operators: tuple[int, ...] = WITH_KERNELS, *, tries_int8: bool = False) -> bytes:
    """Return a file with its kernels in float16 wherever that rounds nothing, or `file` if there are none such.

    Args:
        file: The bytes of a LiteRT file.
        operators: The kinds of operators whose second input counts as a kernel.
        tries_int8: Whether large kernels from `round_to_grid` are stored in int8, with one byte for each weight.
    """
    if not _has_buffer(file, _fits):
        return file
    model = schema.ModelT.InitFromPackedBuf(file, 0)
    # This is the index that the code of DEQUANTIZE will have once it is appended, below.
    dequantize = len(model.operatorCodes)
    buffers = set[int]()
    version = HALF_VERSION
    for graph in model.subgraphs:
        kernels = [
            place
            for place in _kernels(model, graph, operators)
            if _fits(model.buffers[graph.tensors[place].buffer].data)
        ]
        buffers |= {graph.tensors[place].buffer for place in kernels}
        # These are the new DEQUANTIZE operators. They go first, because operators run in the order of the list.
        readers = [_narrow_tensor(model, graph, place, dequantize, tries_int8=tries_int8) for place in kernels]
        graph.operators = [*readers, *graph.operators]
        if any(graph.tensors[reader.inputs[0]].type == schema.TensorType.INT8 for reader in readers):
            version = INT8_VERSION
    if not buffers:
        return file
    code = schema.OperatorCodeT()
    code.builtinCode = code.deprecatedBuiltinCode = schema.BuiltinOperator.DEQUANTIZE
    code.version = version
    model.operatorCodes.append(code)
    return pack_model(model, buffers, len(file))


def _replace_uniform_constants(file: bytes) -> bytes:
    """Replace each large constant operand that repeats one number by that single number, which is then broadcast.

    The converter makes such constants for a GELU, in the size of its input.
    """
    if not _has_buffer(file, _is_uniform):
        return file
    model = schema.ModelT.InitFromPackedBuf(file, 0)
    buffers = set[int]()
    for graph in model.subgraphs:
        # A tensor needs its full shape if it is an output, or if any operator that reads it cannot broadcast it.
        is_needed = dict.fromkeys(graph.outputs, True)
        for operator in graph.operators:
            for side, place in enumerate(operator.inputs if operator.inputs is not None else ()):
                is_needed[place] = is_needed.get(place) or not _can_broadcast(model, graph, operator, side)
        for tensor in (graph.tensors[place] for place in is_needed if not is_needed[place]):
            if tensor.type == schema.TensorType.FLOAT32 and _is_uniform(data := model.buffers[tensor.buffer].data):
                buffers.add(tensor.buffer)
                tensor.shape = [1]
                tensor.shapeSignature = None
                tensor.buffer = len(model.buffers)
                model.buffers.append(schema.BufferT())
                # The new buffer has one float32. The old one may be shared with other tensors, so it is not changed.
                model.buffers[-1].data = data[:4]
    return pack_model(model, buffers, len(file)) if buffers else file


def _can_broadcast(model: Any, graph: Any, operator: Any, side: int) -> bool:
    """Return whether an operator's result keeps its shape if its input at position `side` becomes one number."""
    if operator_of(model, operator) not in BROADCASTING:
        return False
    other = graph.tensors[operator.inputs[1 - side]]
    result = graph.tensors[operator.outputs[0]]
    # The other operand has to be computed, not constant, and to have the result's full shape already.
    return model.buffers[other.buffer].data is None and np.array_equal(other.shape, result.shape)


def _is_uniform(data: Any) -> bool:
    """Return whether a buffer is large, and repeats its first four bytes."""
    # The bytes equal themselves shifted by four exactly if all float32 numbers are the same.
    return data is not None and len(data) >= MIN_BYTES and np.array_equal(data[4:], data[:-4])


def _has_buffer(file: bytes, is_wanted: Callable[[Any], bool]) -> bool:
    """Return whether a large buffer of a file `is_wanted`. This avoids unpacking the file, which may take a second."""
    packed = schema.Model.GetRootAs(file, 0)
    blocks = (packed.Buffers(place) for place in range(packed.BuffersLength()))
    return any(block.DataLength() >= MIN_BYTES and is_wanted(block.DataAsNumpy()) for block in blocks)


def pack_model(model: Any, replaced: set[int], size: int) -> bytes:
    """Return a model's file of about this `size`, without those `replaced` buffers that no tensor has any longer."""
    for unused in replaced - {tensor.buffer for graph in model.subgraphs for tensor in graph.tensors}:
        model.buffers[unused].data = None
    builder = flatbuffers.Builder(size)
    builder.Finish(model.Pack(builder), file_identifier=b"TFL3")
    return bytes(builder.Output())


def operator_of(model: Any, operator: Any) -> int:
    """Return the `BuiltinOperator` of one of a model's operators."""
    code = model.operatorCodes[operator.opcodeIndex]
    # The schema has an old field of one byte, which stops at 127, and a newer one. The larger value is the code.
    return int(max(code.builtinCode, code.deprecatedBuiltinCode))


def _kernels(model: Any, graph: Any, operators: tuple[int, ...]) -> list[int]:
    """Return the places of the float32 tensors that are kernels of these operators."""
    used = {int(operator.inputs[1]) for operator in graph.operators if operator_of(model, operator) in operators}
    return sorted(place for place in used if graph.tensors[place].type == schema.TensorType.FLOAT32)


def _fits(data: Any) -> bool:
    """Return whether a buffer has a large float32 constant whose numbers float16 holds exactly, and not only zeros."""
    return data is not None and len(data) % 4 == 0 and fits_half(np.frombuffer(data, "<f4"))


def _narrow_tensor(model: Any, graph: Any, place: int, code: int, *, tries_int8: bool) -> Any:
    """Move a tensor's numbers into a new float16 or int8 tensor, and return the DEQUANTIZE that restores them.

    `place` is the tensor's index in the graph, and `code` the index of DEQUANTIZE among the model's operator codes.
    """
    tensor = graph.tensors[place]
    narrow = schema.TensorT()
    buffer = schema.BufferT()
    operator = schema.OperatorT()
    values = np.frombuffer(model.buffers[tensor.buffer].data, "<f4")
    is_large = values.size >= MIN_INT8_WEIGHTS and len(tensor.shape) > 1
    # The first axis is that of the output channels. Each weight is an int8 level times its channel's step, and `grid`
    # is None if the weights do not have that form.
    if tries_int8 and is_large and (grid := split_into_levels(values.reshape(tensor.shape[0], -1))):
        levels, steps = grid
        buffer.data = levels.reshape(-1).view(np.uint8)
        narrow.type = schema.TensorType.INT8
        narrow.quantization = schema.QuantizationParametersT()
        narrow.quantization.scale = steps
        narrow.quantization.zeroPoint = np.zeros(len(steps), np.int64)
    else:
        buffer.data = values.astype("<f2").view(np.uint8)
        narrow.type = schema.TensorType.FLOAT16
    narrow.shape = tensor.shape
    narrow.buffer = len(model.buffers)
    narrow.name = f"half{place}".encode()
    model.buffers.append(buffer)
    # The original tensor is now computed, as the output of DEQUANTIZE. By convention, buffer 0 is the empty one.
    tensor.buffer = 0
    operator.opcodeIndex = code
    operator.inputs = [len(graph.tensors)]
    operator.outputs = [place]
    graph.tensors.append(narrow)
    return operator
