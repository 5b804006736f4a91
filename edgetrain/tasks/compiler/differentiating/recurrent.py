"""Trace Keras's recurrent layers as scans: their cells are called once, whatever the length of the sequences.

A *scan* (`scans.py`) applies one traced step to each position of sequences, and passes states from one step to the
next. It later becomes a loop in the training program. Keras's alternative is to *unroll* a layer, which repeats the
cell's operators for every step. Keras's sequences are [examples, steps, ...], and a scan's are [steps, examples, ...].
A *row* is a sequence's slice for one step. A *mask* marks the steps that are not padding.
"""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

import tensorflow as tf
from keras import layers, tree

from edgetrain.tasks.compiler.differentiating.copying import Tensor
from edgetrain.tasks.compiler.differentiating.noise import numbers_for
from edgetrain.tasks.compiler.differentiating.refusals import calls_function
from edgetrain.tasks.compiler.differentiating.scans import ScanStep, Tensors, scan
from edgetrain.tasks.keras_internals import get_stateless_scope, layers_within, replaced_rnn
from edgetrain.tasks.tensorflow_internals import is_taping

#: A cell: its input and its states give its output and its new states.
Cell = Callable[[Any, Any], tuple[Any, Any]]
#: The last output, the outputs of all steps, and the last states.
Results = tuple[Any, Any, Any]


def is_recurrent(model: Any) -> bool:
    """Return whether a model has a recurrent layer."""
    return any(isinstance(layer, layers.RNN) for layer in layers_within(model))


def scanning(layer: Any) -> Callable[..., Results]:
    """Return a replacement of a recurrent layer's `inner_loop`.

    The layer is unrolled if it says so, or if no scan can do its work.
    """
    inner_loop = layer.inner_loop
    is_unrolled = layer.unroll

    # While `replaced_rnn` is in force, Keras calls this in place of its own function `rnn`, which it passes as
    # `keras_rnn`.
    def rnn(keras_rnn: Callable[..., Results], cell: Cell, inputs: Any, states: Any, **settings: Any) -> Results:
        mask = settings.pop("mask", None)
        # The sequences are reversed here, also for unrolling, in which Keras would mask the wrong steps.
        if settings.pop("go_backwards", False):
            inputs, mask = tree.map_structure(lambda one: None if one is None else tf.reverse(one, [1]), (inputs, mask))
        # A scan is not used while a `GradientTape` records (`is_taping`): the layer is then unrolled too.
        scanned = None if is_unrolled or is_taping() else _scanned(layer, cell, inputs, states, mask, settings)
        return scanned or keras_rnn(cell, inputs, states, mask=mask, **settings)

    def replacement(*args: Any, **kwargs: Any) -> Results:
        with replaced_rnn(rnn):
            results: Results = inner_loop(*args, **kwargs)
        return results

    return replacement


def _scanned(layer: Any, cell: Cell, inputs: Any, states: Any, mask: Tensor | None, settings: Any) -> Results | None:
    """Return the results of Keras's `rnn`, or None if a scan cannot compute them.

    `settings` are that function's other keyword arguments.
    """
    if tree.is_nested(inputs) or not _are_plain([inputs, *tree.flatten(states)]):
        return None
    first = tree.flatten(states)
    sequences = [_swapped(inputs)]

    def called(before: Tensors, rows: Tensors) -> tuple[Tensors, Tensors]:
        """Call the cell with flat lists, as a scan passes them, and return its new states and its output."""
        output, after = cell(rows[0], tuple(tree.pack_sequence_as(states, before)))
        return tree.flatten(after), [output]

    step = _pure_step(layer, called, first, sequences)
    if step is None:
        return None
    count = len(first)
    (output,) = step.outputs
    if mask is not None:
        is_zeroed = settings["zero_output_for_mask"]
        # Unless a masked step's output is zero, it repeats the previous one, which a further state has to carry.
        first = first if is_zeroed else [*first, tf.zeros(output.shape)]
        sequences.append(_swapped(tf.cast(tf.cast(mask, tf.bool), tf.float32)))
        step = ScanStep.of(partial(_masked, called, count), first, sequences)
    # The third result has sums that only the scan of a gradient uses.
    last, (outputs,), _ = scan(step, first, sequences)
    # If the output is also a state, as in an LSTM, its last value is taken from there. The loops then need not keep the
    # outputs of all steps for it.
    same = [final for final, new in zip(last, step.new_states, strict=True) if new is step.outputs[0]]
    last_output = same[0] if same else outputs[-1]
    every = _swapped(outputs) if settings["return_all_outputs"] else last_output[:, tf.newaxis]
    return last_output, every, tree.pack_sequence_as(states, last[:count])


def _masked(
    called: Callable[[Tensors, Tensors], tuple[Tensors, Tensors]], count: int, before: Tensors, rows: Tensors
) -> tuple[Tensors, Tensors]:
    """Call a cell, but keep the old states of the examples whose mask is 0 at this step.

    The mask is the last of the `rows`. The first `count` states are the cell's own. If there is one more, it carries
    the previous output, which a masked step repeats; otherwise a masked step's output is zero.
    """
    after, (output,) = called(before[:count], rows)
    is_kept = rows[-1] > 0

    def chosen(new: Tensor, old: Tensor) -> Tensor:
        return tf.where(tf.reshape(is_kept, [*is_kept.shape, *[1] * (new.shape.rank - is_kept.shape.rank)]), new, old)

    # `map` stops at the end of `before`, so the output becomes a state only if there is one for it.
    states = [*map(chosen, [*after, output], before, strict=False)]
    return states, states[count:] or [chosen(output, tf.zeros_like(output))]


def _pure_step(
    layer: Any, called: Callable[[Tensors, Tensors], tuple[Tensors, Tensors]], states: Tensors, sequences: Tensors
) -> ScanStep | None:
    """Trace a cell's step, or return None if a loop cannot repeat it.

    A loop's step may only compute an output and new states of the same shapes. If the trace has also added losses or
    changed variables or attributes, that is undone, so that the layer can be unrolled instead.
    """
    # The model is traced in Keras's stateless scope, which collects added losses and new values of variables. `stores`
    # has those values, and the attributes of the layer and of those within it.
    scope = get_stateless_scope()
    stores = [scope.state_mapping, *(vars(one) for one in layers_within(layer))]
    before = [dict(store) for store in stores]
    losses = len(scope.losses)
    try:
        step = ScanStep.of(called, states, sequences)
    # A cell with several outputs fails here, for example. If it has a real fault, unrolling raises the error again.
    except TypeError, ValueError:
        step = None
    changed = [
        new for store, old in zip(stores, before, strict=True) for key, new in store.items() if new is not old.get(key)
    ]
    if (
        step is not None
        and len(scope.losses) == losses
        and not any(map(tf.is_tensor, tree.flatten(changed)))
        and _fits(step)
    ):
        return step
    del scope.losses[losses:]
    for store, old in zip(stores, before, strict=True):
        store.clear()
        store.update(old)
    return None


def _fits(step: ScanStep) -> bool:
    """Return whether a loop can repeat a step's operators.

    The states must keep their shapes. No operator may draw random numbers (`numbers_for` counts them), have a state of
    its own, or call a function.
    """
    return (
        _are_plain([*step.new_states, *step.outputs])
        and [state.shape for state in step.new_states] == [state.shape for state in step.states]
        and not numbers_for(step.operations)
        and not any(operation.op_def.is_stateful or calls_function(operation) for operation in step.operations)
    )


def _are_plain(tensors: Sequence[Tensor]) -> bool:
    """Return whether all tensors are float32 with known shapes, as a scan needs them."""
    return all(tensor.dtype == tf.float32 and tensor.shape.is_fully_defined() for tensor in tensors)


def _swapped(sequences: Tensor) -> Tensor:
    """Exchange the axes of examples and of steps."""
    return tf.transpose(sequences, [1, 0, *range(2, sequences.shape.rank)])
