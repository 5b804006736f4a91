"""Trace a Python function into a TensorFlow graph that can be inspected, and copied with some operators replaced."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any, Self

import tensorflow as tf

from edgetrain.contracts import TensorSpec
from edgetrain.tasks.compiler.differentiating.copying import Operation, Replacement, Tensor, copied, operations_for
from edgetrain.tasks.tensorflow_internals import traced_graph


@dataclass(frozen=True, eq=False)
class Traced:
    """A function's operators; `constants` are the values that it used from outside."""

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
        """Return the operators that the outputs need, in order."""
        return operations_for(self.outputs)

    def repeated(self, arguments: Sequence[Tensor], replacements: Mapping[str, Replacement]) -> list[Tensor]:
        """Compute the outputs from other arguments in the current graph, with some operators replaced."""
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
    before = tf.config.functions_run_eagerly()
    tf.config.run_functions_eagerly(True)
    try:
        yield
    finally:
        tf.config.run_functions_eagerly(before)
