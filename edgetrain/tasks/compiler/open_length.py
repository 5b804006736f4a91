"""Let a LiteRT file with a sentence encoder take examples without their padding (ADR 54).

The converter writes the full number of tokens into the shapes of RESHAPE operators. Here it is replaced by -1, with
which LiteRT computes that side itself. `half_precision.py` explains the parts of a LiteRT file.
"""

from typing import Any, Final

import numpy as np
from ai_edge_litert import schema_py_generated as schema
from ai_edge_litert.interpreter import Interpreter

from edgetrain.common.array_types import Array
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.columns import NO_TOKEN, TOKENIZER
from edgetrain.models.runtime.padding import OPEN, cut_padding
from edgetrain.tasks.compiler.half_precision import operator_of, pack_model

#: The tokens of the examples with which a changed file is tried, and the relative difference that counts as rounding.
TRIED_TOKENS: Final = 3
ROUNDING: Final = 1e-4
MATRIX: Final = 2


def open_length(file: bytes, spec: TaskSpec, signature: str | None = None) -> bytes:
    """Return a file whose input has an open length, or `file` itself if padding has any effect on its results.

    Args:
        file: The bytes of a LiteRT file.
        spec: The task's `task.json`. Nothing changes unless its examples end in tokens.
        signature: The function that takes the examples, if the file has several.
    """
    if not spec.token_inputs or spec.input_spec.columns is None:
        return file
    length = spec.input_spec.columns[TOKENIZER]["length"]
    model = schema.ModelT.InitFromPackedBuf(file, 0)
    places = {entry.signatureKey.decode(): entry.subgraphIndex for entry in model.signatureDefs or ()}
    graph = model.subgraphs[0 if signature is None else places[signature]]
    for operator in graph.operators:
        if operator_of(model, operator) == schema.BuiltinOperator.RESHAPE:
            _open_shape(model, graph, operator, length)
    taken = graph.tensors[graph.inputs[0]]
    taken.shapeSignature = [taken.shape[0], OPEN]
    opened = pack_model(model, set(), len(file))
    x = np.random.default_rng(0).integers(1, length, taken.shape).astype(np.float32)
    x[:, x.shape[1] - spec.token_inputs // length * (length - TRIED_TOKENS) :] = NO_TOKEN
    wanted = _run(file, signature, x)
    try:
        results = _run(opened, signature, cut_padding(x))
    except RuntimeError:  # a layer of the user's own needs all tokens
        return file
    is_same = results.shape == wanted.shape and np.abs(results - wanted).max() <= ROUNDING * np.abs(wanted).max()
    return opened if is_same else file


def _open_shape(model: Any, graph: Any, operator: Any, length: int) -> None:
    """Give a RESHAPE a new shape, whose first side of this length is open. Others may share the old constant."""
    data = model.buffers[graph.tensors[operator.inputs[1]].buffer].data
    sides = [] if data is None else np.frombuffer(data, "<i4").tolist()
    if length not in sides:
        return
    # The batch may have been the open side.
    sides = _restore_batch(model, graph, operator.outputs[0])
    sides[sides.index(length)] = OPEN
    tensor = schema.TensorT()
    tensor.type = schema.TensorType.INT32
    tensor.shape = [len(sides)]
    tensor.buffer = len(model.buffers)
    model.buffers.append(schema.BufferT())
    model.buffers[-1].data = np.array(sides, "<i4").view(np.uint8)
    operator.inputs = [operator.inputs[0], len(graph.tensors)]
    graph.tensors.append(tensor)


def _restore_batch(model: Any, graph: Any, place: int) -> list[int]:
    """Give a tensor back the leading sides of 1 that the converter has dropped, and return its shape.

    Its first side is then the batch, which `padding.set_batch` can change.
    """
    tensor = graph.tensors[place]
    for reader in (operator for operator in graph.operators if place in operator.inputs):
        result = graph.tensors[reader.outputs[0]]
        kind = operator_of(model, reader)
        if kind == schema.BuiltinOperator.FULLY_CONNECTED and len(tensor.shape) == len(result.shape) == MATRIX:
            reader.builtinOptions.keepNumDims = True
            result.shape = [1, *result.shape]
        elif kind != schema.BuiltinOperator.ADD:
            continue
        tensor.shape = [*[1] * (len(result.shape) - len(tensor.shape)), *tensor.shape]
    return [*map(int, tensor.shape)]


def _run(file: bytes, signature: str | None, x: Array) -> Array:
    """Return all results of a file for the examples, as one vector."""
    interpreter = Interpreter(model_content=file, num_threads=1)
    if signature is not None:
        runner = interpreter.get_signature_runner(signature)
        results = runner(**dict.fromkeys(runner.get_input_details(), np.ascontiguousarray(x))).values()
    else:
        place = interpreter.get_input_details()[0]["index"]
        interpreter.resize_tensor_input(place, x.shape)
        interpreter.allocate_tensors()
        interpreter.set_tensor(place, x)
        interpreter.invoke()
        results = [interpreter.get_tensor(output["index"]) for output in interpreter.get_output_details()]
    return np.concatenate([result.ravel() for result in results])
