"""Convert a task's Keras model for training: a single input with the task's shape, and logits as output.

Importing this module imports TensorFlow.
"""

from collections.abc import Sequence
from itertools import pairwise
from typing import Any, Final

from keras import Input, Model, activations, layers, tree

from edgetrain.contracts import Kind, TensorSpec
from edgetrain.errors import LayerNotSupported
from edgetrain.tasks.compiler.differentiating.refusals import unusable
from edgetrain.tasks.compiler.differentiating.settings import check_layers, layers_within
from edgetrain.tasks.compiler.differentiating.tracing import Traced

#: Kinds whose losses convert logits into probabilities themselves, and TensorFlow's operators that would do so.
LEARNED_BY_LOGITS: Final = ("classification", "multilabel")
SHARES: Final = ("Softmax", "Sigmoid")
SEVERAL: Final = 2
#: Kinds of tasks whose labels are a row of numbers, like several outputs.
JOINED: Final = ("multilabel", "regression")
#: Operators that change no number.
PLAIN: Final = {"Identity", "Reshape", "Squeeze", "ExpandDims"}
#: Operators that concatenate tensors; their last input is the axis.
JOINING: Final = {"ConcatV2"}


def over_input(model: Any, x: TensorSpec, kind: Kind = "regression") -> Any:
    """Return a model with a single input, which has an example's shape.

    A model without an input gets one. If a model has several, each gets its part of an example's last axis, in order. The numbers of
    several outputs become one row, in order.

    Raises:
        LayerNotSupported: it has a layer that no program can train, its inputs are not parts of an example, or it has several outputs and
            learns classes.
    """
    check_layers(model)
    if not getattr(model, "inputs", None) and hasattr(model, "add"):
        model.build((None, *x.shape))
    inputs: Sequence[Any] = getattr(model, "inputs", None) or ()
    if len(inputs) != 1 or None in inputs[0].shape[1:]:
        example = Input(x.shape, dtype=x.dtype)
        parts = example if len(inputs) < SEVERAL else _parts(model, example)
        model = Model(example, model(parts), name=model.name)
    if len(model.outputs) >= SEVERAL:
        if kind not in JOINED:
            raise LayerNotSupported(
                f"model {model.name!r} has {len(model.outputs)} outputs, which a task of the kind {kind} cannot have: expected one, or "
                'kind = "regression" with a loss function that takes the numbers of all outputs in a row'
            )
        rows = [layers.Flatten()(output) for output in model.outputs]
        model = Model(model.inputs[0], layers.Concatenate()(rows), name=model.name)
    return model


def with_logits(model: Any, kind: Kind) -> Any:
    """Return a model without its final softmax or sigmoid. A model that learns numbers stays unchanged.

    Raises:
        LayerNotSupported: the softmax or sigmoid is not the activation of a layer.
    """
    ends = _ends_in_shares(model)
    if kind not in LEARNED_BY_LOGITS or not ends:
        return model
    last = model.outputs[0]._keras_history[0]
    if isinstance(last, layers.Softmax | layers.Activation):
        return Model(model.inputs[0], last.input, name=model.name)
    for layer in reversed(layers_within(model)):
        activation = getattr(layer, "activation", None)
        if activation in (activations.softmax, activations.sigmoid):
            layer.activation = activations.linear
            left = _ends_in_shares(model)
            if not left:
                return model
            if len(left) == len(ends):
                layer.activation = activation
            ends = left
    raise unusable(last, f"the model's output ends in a {ends[0].lower()}: expected logits")


def with_ending(model: Any, ending: str | None) -> Any:
    """Return a model with the final softmax or sigmoid that `with_logits` removed."""
    return (
        model
        if ending is None
        else Model(model.inputs[0], layers.Activation(ending)(model.outputs[0]), name=model.name)
    )


def ending_of(model: Any, kind: Kind) -> str | None:
    """Return `softmax` or `sigmoid` if `with_logits` removes one.

    Raises:
        LayerNotSupported: only some of several joined outputs end in one.
    """
    last = _last_operators(model)
    if kind not in LEARNED_BY_LOGITS or not set(last) & set(SHARES):
        return None
    if len(set(last)) > 1:
        raise LayerNotSupported(
            f"model {model.name!r} joins a {' and a '.join(sorted(set(last)))}: expected outputs that all end in a sigmoid, or none"
        )
    return last[0].lower()


def _ends_in_shares(model: Any) -> list[str]:
    return [last for last in _last_operators(model) if last in SHARES]


def _last_operators(model: Any) -> list[str]:
    """Return TensorFlow's names of the last operators that change numbers: one, or one for each joined output."""
    (example,) = model.inputs
    x = TensorSpec(name="x", shape=(1, *example.shape[1:]), dtype=example.dtype)
    kinds, ends = [], [Traced.of(lambda inputs: [model(inputs, training=False)], [x]).outputs[0].op]
    while ends:
        last = ends.pop()
        if last.type in JOINING:
            ends += [part.op for part in reversed(last.inputs[:-1])]
        elif last.type in PLAIN:
            ends.append(last.inputs[0].op)
        else:
            kinds.append(str(last.type))
    return kinds


def _parts(model: Any, example: Any) -> Any:
    """Return the parts of an example's last axis for the model's inputs."""
    shapes = [tuple(tensor.shape[1:]) for tensor in model.inputs]
    ends = [sum(shape[-1] for shape in shapes[:number]) for number in range(len(shapes) + 1)]
    if any((*shape[:-1], ends[-1]) != tuple(example.shape[1:]) for shape in shapes):
        listed = ", ".join(str(list(shape)) for shape in shapes)
        raise LayerNotSupported(
            f"model {model.name!r} has {len(shapes)} inputs, {listed}: expected parts of an example's last axis, "
            f"which has the shape {list(example.shape[1:])}"
        )
    return tree.pack_sequence_as(model.input, [example[..., begin:end] for begin, end in pairwise(ends)])
