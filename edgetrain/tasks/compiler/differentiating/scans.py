"""Scans: a function that is applied to each step of sequences, and passes states from one step to the next.

A recurrent layer is traced as a scan (ADR 2). While the model is traced and differentiated, the scan is one placeholder
operator that carries the graph of a single step, so the trace does not grow with the sequence. Afterwards `loops` turns
it into real loops. The first axis of a sequence has its steps, and a *row* is its slice for one step.

Its gradient is another scan, in the opposite direction. That one gets only the states of the first, and computes the
rest of each step again. P. J. Werbos: "Backpropagation Through Time: What It Does and How to Do It" (1990).
"""

import hashlib
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import islice
from typing import Any, Final, Self

import tensorflow as tf

from edgetrain.tasks.compiler.differentiating.copying import Operation, Tensor, operations_for
from edgetrain.tasks.tensorflow_internals import FuncGraph

#: The type of a scan's operator. TensorFlow allows it any inputs and outputs, and it is never run.
SCAN: Final = "PyFuncStateless"
#: The name under which `_gradient` is registered. It replaces the gradient of that type only within `scan`.
GRADIENT: Final = "EdgetrainScan"
#: The type of operator that TensorFlow passes as the gradient of an unused output.
NO_GRADIENT: Final = "ZerosLike"

Tensors = Sequence[Tensor]


@dataclass(frozen=True, eq=False)
class ScanStep:
    """One step of a scan, as tensors of a graph of its own.

    `states` and `rows` are the step's inputs, as placeholders. There is one row for each sequence.
    A scan returns the last `new_states`, the `outputs` of all steps, and the sums of `terms` over the steps.
    Only `_gradient` gives a step terms. With `is_reversed`, the scan runs from the last row to the first.
    """

    graph: Any
    states: Tensors
    rows: Tensors
    new_states: Tensors
    outputs: Tensors
    terms: Tensors = ()
    is_reversed: bool = False

    @classmethod
    def of(
        cls, function: Callable[[Tensors, Tensors], tuple[Tensors, Tensors]], states: Tensors, sequences: Tensors
    ) -> Self:
        """Trace a function from states and rows to new states and outputs.

        The first axis of the sequences has their steps.
        """
        graph = FuncGraph("step")
        with graph.as_default():
            before = _placeholders_like(states)
            rows = _placeholders_like(sequences, first_axis=1)
            after, outputs = ([*map(tf.convert_to_tensor, part)] for part in function(before, rows))
            # The function may return a tensor of the outer graph. `capture` gives it a placeholder in this one.
            return cls(graph, before, rows, [*map(graph.capture, after)], [*map(graph.capture, outputs)])

    @cached_property
    def operations(self) -> list[Operation]:
        """Return the step's operators, in order."""
        return operations_for([*self.new_states, *self.outputs, *self.terms])

    @cached_property
    def shared(self) -> list[tuple[Tensor, Tensor]]:
        """Return the tensors that all steps use, such as weights, each with its placeholder in the step's graph."""
        needed = {operation.name for operation in self.operations}
        return [(outside, inside) for outside, inside in self.graph.captures if inside.op.name in needed]


def scan(step: ScanStep, states: Tensors, sequences: Tensors) -> list[list[Tensor]]:
    """Add a scan that begins with `states` to the current graph.

    Return the last states, the outputs [steps, ...], and the sums of the terms.
    """
    # The gradient needs the states before each step, so they become further outputs.
    kept = replace(step, outputs=[*step.outputs, *step.states])
    # The operator's results are: the last states, the outputs of all steps, the states before each step, and the sums.
    shapes = [
        *(state.shape for state in states),
        *([sequences[0].shape[0], *output.shape] for output in kept.outputs),
        *(term.shape for term in step.terms),
    ]
    inputs = [*states, *sequences, *(outside for outside, _ in kept.shared)]
    with tf.compat.v1.get_default_graph().gradient_override_map({SCAN: GRADIENT}):
        results = tf.raw_ops.PyFuncStateless(
            input=inputs, token=_checksum(kept), Tout=[tf.float32] * len(shapes), name="scan"
        )
    for result, shape in zip(results, shapes, strict=True):
        result.set_shape(shape)
    # The step is attached to the operator as a Python attribute, where `step_of` and `_gradient` find it.
    results[0].op.step = kept
    last, outputs, _, sums = parts(results, states, step.outputs, states, step.terms)
    return [last, outputs, sums]


def step_of(operation: Operation) -> ScanStep | None:
    """Return the step of a scan's operator; None for any other operator. The step's `outputs` end with its states."""
    return getattr(operation, "step", None)


def parts(values: Iterable[Tensor], *like: Sequence[Any]) -> list[list[Tensor]]:
    """Cut values into lists with the lengths of others."""
    left = iter(values)
    return [[*islice(left, len(other))] for other in like]


@tf.RegisterGradient(GRADIENT)  # type: ignore[untyped-decorator]
def _gradient(operation: Operation, *upstream: Tensor) -> list[Tensor | None]:
    """Return the gradients of a scan's inputs, computed by a scan that runs backwards.

    A name such as `of_states` means the gradient with respect to the states. The backward scan passes these gradients
    on as its own states, and its `terms` add up the gradients of the shared weights over the steps.
    """
    step: ScanStep = operation.step
    # `step` is the one that `scan` has attached, so its outputs end with the states.
    of_last, of_outputs, of_sums = parts(map(tf.convert_to_tensor, upstream), step.states, step.outputs, step.terms)
    # `d` is an output's gradient. Outputs that nothing uses, such as the stored states, are not differentiated.
    used = [(output, d) for output, d in zip(step.outputs, of_outputs, strict=True) if d.op.type != NO_GRADIENT]
    of_used = [d for _, d in used]
    float_shared = [inside for _, inside in step.shared if inside.dtype == tf.float32]
    # The gradient of one step is added to the step's own graph, so it can use all of the forward operators.
    with step.graph.as_default():
        of_states = _placeholders_like(step.states)
        of_rows = _placeholders_like(of_used, first_axis=1)
        ends = [*step.new_states, *(output for output, _ in used), *step.terms]
        upstream_of_step = [*of_states, *of_rows, *map(step.graph.capture, of_sums)]
        derived = tf.gradients(
            ends, [*step.states, *step.rows, *float_shared], upstream_of_step, unconnected_gradients="zero"
        )
        # These are the gradients of the states before the step, of its rows, and of the shared tensors.
        earlier, outputs, terms = parts(map(tf.convert_to_tensor, derived), step.states, step.rows, float_shared)
    # The backward scan reads three kinds of sequences: the stored states, the forward inputs, and the outputs'
    # gradients.
    rows = [*step.states, *step.rows, *of_rows]
    back = ScanStep(step.graph, of_states, rows, earlier, outputs, terms, is_reversed=not step.is_reversed)
    _, sequences = parts(operation.inputs, step.states, step.rows)
    # Only the length of the middle list matters: it skips the step's real outputs, to reach the stored states.
    _, _, states = parts(operation.outputs, step.states, step.outputs[len(step.states) :], step.states)
    of_first, of_sequences, of_numbers = scan(back, of_last, [*states, *sequences, *of_used])
    # Shared tensors that are not float32, such as indices, have no gradient.
    of_shared = [of_numbers.pop(0) if inside.dtype == tf.float32 else None for _, inside in step.shared]
    return [*of_first, *of_sequences, *of_shared]


def _placeholders_like(tensors: Tensors, first_axis: int = 0) -> list[Tensor]:
    """Return a placeholder for each tensor, or with a `first_axis` of 1 for one of its rows."""
    return [tf.compat.v1.placeholder(tensor.dtype, tensor.shape[first_axis:]) for tensor in tensors]


def _checksum(step: ScanStep) -> str:
    """Return the SHA-256 of what a step computes.

    It is an attribute of the operator, so that a model's fingerprint covers it. That is the checksum of the traced
    model by which compiled programs are cached. Otherwise models that differ only in a step would share a program.
    """
    total = hashlib.sha256(" ".join(end.name for end in (*step.new_states, *step.outputs, *step.terms)).encode())
    for operation in step.operations:
        total.update(operation.node_def.SerializeToString(deterministic=True))
    return total.hexdigest()
