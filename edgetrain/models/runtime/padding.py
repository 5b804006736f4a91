"""Cut the padding off examples that end in tokens, so that a sentence encoder spends no time on it (ADR 54).

A LiteRT file says that it takes such shorter examples by leaving the length of its input open. The compiler does that
only if the results stay the same (`edgetrain.tasks.compiler.open_length`).
"""

from collections.abc import Mapping
from typing import Any, Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts.columns import NO_TOKEN

#: An open side in LiteRT's shapes.
OPEN: Final = -1


def has_open_length(details: Mapping[str, Any]) -> bool:
    """Return whether the input that LiteRT describes with these details takes examples without their padding."""
    return [*details["shape_signature"][1:]] == [OPEN]


def measure_lengths(x: Array) -> Array:
    """Return how many numbers each example of `x` [examples, width] has before its padding."""
    return np.asarray(x.shape[1] - (x[:, ::-1] != NO_TOKEN).argmax(1))


def cut_padding(x: Array) -> Array:
    """Return examples [examples, width] without the padding that all of them have."""
    return x[:, : measure_lengths(x).max()]


def count_tokens(x: Array, token_inputs: int) -> Array:
    """Return how many of its last `token_inputs` numbers each example keeps. An encoder's time grows with that."""
    return measure_lengths(x[:, -token_inputs:]) if token_inputs else np.zeros(len(x), int)


def set_batch(file: bytes, batch: int) -> bytes:
    """Return a `model.tflite` of open length that takes this many examples at once, in place of one.

    A RESHAPE can leave only one side open, so the batch has to be written into its shape.
    """
    from ai_edge_litert import schema_py_generated as schema

    changed = bytearray(file)
    model = schema.Model.GetRootAs(changed, 0)
    graph = model.Subgraphs(0)
    # These arrays are views of the file's bytes.
    graph.Tensors(graph.Inputs(0)).ShapeAsNumpy()[0] = batch
    for operator in map(graph.Operators, range(graph.OperatorsLength())):
        if model.OperatorCodes(operator.OpcodeIndex()).BuiltinCode() != schema.BuiltinOperator.RESHAPE:
            continue
        shape = model.Buffers(graph.Tensors(operator.Inputs(1)).Buffer())
        if shape.DataLength() and (sides := shape.DataAsNumpy().view("<i4"))[0] == 1:
            sides[0] = batch
    return bytes(changed)
