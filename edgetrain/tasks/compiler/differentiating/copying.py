"""Copy TensorFlow's operators from one graph into another, and replace some of them.

A training step is first traced with its gradients, and then copied into the training program's graph. On the way,
operators that LiteRT lacks or runs slowly are replaced by others that give the same numbers.
"""

from collections.abc import Callable, Container, Mapping, Sequence
from typing import Any, Final

import tensorflow as tf

from edgetrain.tasks.tensorflow_internals import add_operation

Tensor = Any
Operation = Any
#: Computes an operator's outputs from its inputs, which are tensors of the new graph.
#: An output that nothing uses may be None.
Replacement = Callable[[Operation, Sequence[Tensor]], Sequence[Tensor]]
#: The key in `replacements` for a `BiasAdd` along the second of three axes, which the converter lacks. It is not a real
#: operator's type. Replacing every `BiasAdd` would change the operators' names in existing programs, and so the
#: programs' ids, which are hashes of their bytes.
BIAS_OF_STEPS: Final = "BiasAddOfSteps"
#: The number of axes of a batch of series: examples, channels and steps.
SERIES_RANK: Final = 3


def copied(
    outputs: Sequence[Tensor],
    arguments: Mapping[str, Tensor],
    replacements: Mapping[str, Replacement],
    known: Mapping[str, Tensor] | None = None,
) -> list[Tensor]:
    """Copy the operators that compute some tensors of another graph into the current one, and return the new tensors.

    Args:
        outputs: The tensors of the other graph.
        arguments: A tensor of the current graph for each placeholder, by name.
        replacements: A function for each type of operator that is not copied unchanged.
        known: The copies of tensors that are computed already, by the originals' names.
    """
    copies = dict(known or {})
    for operation in operations_for(outputs, copies):
        inputs = [copies[tensor.name] for tensor in operation.inputs]
        results = _result_of(operation, inputs, arguments, replacements)
        for old, new in zip(operation.outputs, results, strict=True):
            if new is not None:
                # A replacement may know less about the shape than the original did.
                new.set_shape(old.shape)
                copies[old.name] = new
    return [copies[output.name] for output in outputs]


def operations_for(outputs: Sequence[Tensor], known: Container[str] = ()) -> list[Operation]:
    """Return the operators that compute these tensors from those named in `known`, each after those that it needs."""
    needed = set[str]()
    waiting = [output.op for output in outputs if output.name not in known]
    while waiting:
        operation = waiting.pop()
        if operation.name not in needed:
            needed.add(operation.name)
            waiting += [tensor.op for tensor in operation.inputs if tensor.name not in known]
    # A graph lists its operators in the order of their creation, in which each follows its inputs.
    return [operation for operation in outputs[0].graph.get_operations() if operation.name in needed]


def _result_of(
    operation: Operation,
    inputs: Sequence[Tensor],
    arguments: Mapping[str, Tensor],
    replacements: Mapping[str, Replacement],
) -> Sequence[Tensor]:
    """Return an operator's outputs in the current graph: an argument, a replacement's results, or those of a copy."""
    if operation.type == "Placeholder":
        return [arguments[operation.name]]
    # NCHW means that the channels are on the second axis.
    is_of_steps = operation.type == "BiasAdd" and operation.get_attr("data_format") == b"NCHW"
    kind = BIAS_OF_STEPS if is_of_steps and inputs[0].shape.rank == SERIES_RANK else operation.type
    if kind in replacements:
        with tf.name_scope(operation.name):
            return replacements[kind](operation, inputs)
    return again(operation, inputs)


def again(operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:
    """Return the outputs of the same operator for other inputs."""
    # Attributes that begin with an underscore are TensorFlow's internal notes, and not settings of the operator.
    attributes = {name: value for name, value in operation.node_def.attr.items() if not name.startswith("_")}
    copy = add_operation(
        operation.type, inputs, [output.dtype for output in operation.outputs], operation.name, attributes
    )
    results: Sequence[Tensor] = copy.outputs
    return results
