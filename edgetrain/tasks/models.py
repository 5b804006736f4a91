"""Convert a task's Keras model for training: a single input with the task's shape, and logits as output.

Importing this module imports TensorFlow.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from itertools import pairwise
from typing import Any, Final

from keras import Input, Model, activations, layers, tree

from edgetrain.contracts import Kind, TensorSpec
from edgetrain.errors import LayerNotSupported
from edgetrain.tasks.compiler.differentiating.refusals import unusable
from edgetrain.tasks.compiler.differentiating.settings import check_layers
from edgetrain.tasks.compiler.differentiating.tracing import Traced
from edgetrain.tasks.keras_internals import declared_inputs, layers_within, source_of

#: Kinds whose losses convert logits into probabilities themselves, and TensorFlow's operators that would do so.
LEARNED_BY_LOGITS: Final = ("classification", "multilabel")
SHARES: Final = ("Softmax", "Sigmoid")
SEVERAL: Final = 2
#: Kinds of tasks whose labels are a row of numbers, like several outputs.
JOINED: Final = ("multilabel", "regression")
#: Operators that change no number.
PLAIN: Final = {"Identity", "Reshape", "Squeeze", "ExpandDims", "Transpose"}
#: Operators that concatenate or stack tensors, and which of their inputs these are.
JOINING: Final = {"ConcatV2": slice(-1), "Pack": slice(None)}
#: Last layers that are traced without the rest of their model: they take one tensor, and no mask.
ENDS: Final = (layers.Dense, layers.Activation, layers.Conv1D, layers.Conv2D)
#: Attribute of a layer with the activation that `with_logits` removed.
REMOVED: Final = "removed_activation"


def over_input(model: Any, x: TensorSpec, kind: Kind = "regression") -> Any:
    """Return a model with a single input, which has an example's shape.

    A model without an input gets one. If a model has several, each gets its part of an example's last axis, in their declared order. The
    numbers of several outputs become one row, in order.

    Raises:
        LayerNotSupported: it has a layer that no program can train, its inputs are not parts of an example, or it has several outputs and
            learns classes.
    """
    check_layers(model)
    restore_endings(model)
    if not getattr(model, "inputs", None) and hasattr(model, "add"):
        model.build((None, *x.shape))
    inputs: Sequence[Any] = getattr(model, "inputs", None) or ()
    if len(inputs) != 1 or None in inputs[0].shape[1:] or isinstance(declared_inputs(model), dict):
        example = Input(x.shape, dtype=x.dtype)
        outputs = tree.flatten(model(parts_of(model, example)))
        model = Model(example, outputs if len(outputs) > 1 else outputs[0], name=model.name)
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
    last, _ = source_of(model.outputs[0])
    if isinstance(last, layers.Softmax | layers.Activation):
        return Model(model.inputs[0], last.input, name=model.name)
    for layer in reversed(layers_within(model)):
        activation = getattr(layer, "activation", None)
        if activation in (activations.softmax, activations.sigmoid):
            layer.activation = activations.linear
            left = _ends_in_shares(model)
            if len(left) == len(ends):
                layer.activation = activation
            else:
                vars(layer)[REMOVED] = activation
            if not left:
                return model
            ends = left
    raise unusable(last, f"the model's output ends in a {ends[0].lower()}: expected logits")


def restore_endings(model: Any) -> list[Any]:
    """Give layers the activations back that `with_logits` removed, and return these layers."""
    changed = [layer for layer in layers_within(model) if REMOVED in vars(layer)]
    for layer in changed:
        layer.activation = vars(layer).pop(REMOVED)
    return changed


@contextmanager
def with_endings(model: Any) -> Iterator[None]:
    """Undo `with_logits` for a while."""
    changed = restore_endings(model)
    try:
        yield
    finally:
        for layer in changed:
            vars(layer)[REMOVED], layer.activation = layer.activation, activations.linear


def last_activation(model: Any) -> str | None:
    """Return `softmax` or `sigmoid` if all outputs of a functional model end in it."""
    last = set(last_operators(model))
    return last.pop().lower() if len(last) == 1 and last <= set(SHARES) else None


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
    last = last_operators(model)
    if kind not in LEARNED_BY_LOGITS or not set(last) & set(SHARES):
        return None
    if len(set(last)) > 1:
        raise LayerNotSupported(
            f"model {model.name!r} joins a {' and a '.join(sorted(set(last)))}: expected outputs that all end in a sigmoid, or none"
        )
    return last[0].lower()


def _ends_in_shares(model: Any) -> list[str]:
    return [last for last in last_operators(model) if last in SHARES]


def last_operators(model: Any) -> list[str]:
    """Return TensorFlow's names of the last operators that change numbers: one, or one for each output."""
    last, call = source_of(model.outputs[0])
    if type(last) is layers.TimeDistributed:  # Keras would trace each step
        last = last.layer if type(last.layer) is layers.Dense else last
    # The trace of a whole model also makes the weights of layers that only a call builds, such as those in some cells.
    if len(model.outputs) == 1 and type(last) in ENDS and all(layer.built for layer in layers_within(model)):
        kinds = _last_operators_of(last, call.input_tensors[:1])
        if "Placeholder" not in kinds:
            return kinds

    def outputs(*tensors: Any) -> Any:
        given = (
            tensors[0] if len(tensors) == 1 and not _is_nested(model) else tree.pack_sequence_as(model.input, tensors)
        )
        return model(given, training=False)

    return _last_operators_of(outputs, model.inputs)


def _last_operators_of(function: Callable[..., Any], arguments: Sequence[Any]) -> list[str]:
    """Return `last_operators` for a function of Keras's symbolic tensors."""
    inputs = [
        TensorSpec(name=f"x{at}", shape=(1, *(extent or 1 for extent in tensor.shape[1:])))
        for at, tensor in enumerate(arguments)
    ]
    traced = Traced.of(lambda *tensors: list(tree.flatten(function(*tensors))), inputs)
    kinds, ends = [], [output.op for output in reversed(traced.outputs)]
    while ends:
        last = ends.pop()
        if last.type in JOINING:
            ends += [part.op for part in reversed(last.inputs[JOINING[last.type]])]
        elif last.type in PLAIN:
            ends.append(last.inputs[0].op)
        else:
            kinds.append(str(last.type))
    return kinds


def inputs_of(model: Any) -> dict[str, Any]:
    """Return the inputs of a functional model by name, in their declared order. (Keras sorts those of a dict.)"""
    declared = declared_inputs(model)
    if isinstance(declared, dict) and len(declared) == len(model.inputs):
        return dict(declared)
    return {tensor.name: tensor for tensor in model.inputs}


def parts_of(model: Any, example: Any) -> Any:
    """Return a batch of examples as a model takes it: its inputs get parts of an example's last axis.

    Raises:
        LayerNotSupported: they are not such parts.
    """
    if not _is_nested(model):
        return example
    inputs = list(inputs_of(model).values())
    shapes = [tuple(tensor.shape[1:]) for tensor in inputs]
    if len(inputs) == 1:
        return tree.pack_sequence_as(model.input, [example])
    ends = [sum(shape[-1] for shape in shapes[:number]) for number in range(len(shapes) + 1)]
    if any((*shape[:-1], ends[-1]) != tuple(example.shape[1:]) for shape in shapes):
        listed = ", ".join(str(list(shape)) for shape in shapes)
        raise LayerNotSupported(
            f"model {model.name!r} has {len(shapes)} inputs, {listed}: expected parts of an example's last axis, "
            f"which has the shape {list(example.shape[1:])}"
        )
    parts = {id(tensor): example[..., begin:end] for tensor, (begin, end) in zip(inputs, pairwise(ends), strict=True)}
    return tree.map_structure(lambda tensor: parts[id(tensor)], model.input)


def _is_nested(model: Any) -> bool:
    """Return whether a model takes a list or a dict of inputs."""
    return tree.is_nested(declared_inputs(model)) is True
