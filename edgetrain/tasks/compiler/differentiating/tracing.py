"""Trace a Python function into a TensorFlow graph that can be inspected, and copied with some operators replaced."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any, Self

import tensorflow as tf

from edgetrain.contracts import TensorSpec
from edgetrain.tasks.compiler.differentiating.copying import Operation, Replacement, Tensor, copied, operations_for
from edgetrain.tasks.tensorflow_internals import traced_graph


# Instances are compared by identity, because `==` on tensors compares their elements.
@dataclass(frozen=True, eq=False)
class Traced:
    """The graph of a traced function.

    Attributes:
        arguments: The graph's placeholders for the function's arguments.
        outputs: The graph's tensors for its results.
        constants: The eager tensors that the function has captured from outside, by the names of their placeholders.
    """

    arguments: Sequence[Tensor]
    outputs: Sequence[Tensor]
    constants: Mapping[str, Any]

    @classmethod
    def of(cls, function: Callable[..., Sequence[Tensor]], arguments: Sequence[TensorSpec]) -> Self:
        """Trace a function of tensors."""
        with functions_inside():
            graph = traced_graph(function, specs_of(arguments))
        constants = {placeholder.op.name: outside for outside, placeholder in graph.captures}
        # The graph's further inputs are the placeholders of the captured values.
        return cls(graph.inputs[: len(arguments)], graph.outputs, constants)

    @property
    def operations(self) -> list[Operation]:
        """Return the operators that the outputs need, each after those that compute its inputs."""
        return operations_for(self.outputs)

    def repeated(self, arguments: Sequence[Tensor], replacements: Mapping[str, Replacement]) -> list[Tensor]:
        """Copy the operators into the graph that is being built, apply them to `arguments`, and return the outputs.

        `replacements` maps a type of operator to a function that builds something else in its place. Captured values
        become constants, with the values that they have now.
        """
        tensors = {
            placeholder.op.name: argument for placeholder, argument in zip(self.arguments, arguments, strict=True)
        }
        tensors |= {name: tf.constant(value.numpy()) for name, value in self.constants.items()}
        return copied(self.outputs, tensors, replacements)


def specs_of(arguments: Sequence[TensorSpec]) -> list[Any]:
    """Return a function's arguments as TensorFlow describes them."""
    return [tf.TensorSpec(argument.shape, argument.dtype, name=argument.name) for argument in arguments]


@contextmanager
def functions_inside() -> Iterator[None]:
    """Inline the functions that are called while tracing, instead of creating operators that call them."""
    # With this setting, a nested `tf.function` runs as plain Python. During a trace, its operators thus go directly
    # into the outer graph.
    before = tf.config.functions_run_eagerly()
    tf.config.run_functions_eagerly(True)
    try:
        yield
    finally:
        tf.config.run_functions_eagerly(before)
