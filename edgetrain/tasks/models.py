"""Adapt a task's Keras model for training: give it a single input with the task's shape, and logits as output.

A program takes one array per batch, and its losses start from logits. Users' models often have several inputs or
outputs, or end in a softmax or a sigmoid. The adapted model shares its layers with the user's, so a final activation
that is removed from a layer has to be restored afterwards.

Importing this module imports TensorFlow.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from itertools import pairwise
from typing import Any, Final

from keras import Input, Model, activations, layers, tree

from edgetrain.contracts import Kind, TensorSpec
from edgetrain.errors import LayerNotSupported
from edgetrain.tasks.compiler.differentiating.refusals import unusable
from edgetrain.tasks.compiler.differentiating.settings import check_layers
from edgetrain.tasks.compiler.differentiating.tracing import Traced
from edgetrain.tasks.keras_internals import declared_inputs, layers_within, source_of

#: The kinds of tasks whose losses take logits, and convert them into probabilities themselves.
KINDS_WITH_LOGITS: Final = ("classification", "multilabel")
#: TensorFlow's operators that convert logits into probabilities.
PROBABILITY_OPERATORS: Final = ("Softmax", "Sigmoid")
#: The kinds of tasks whose label is a row of numbers, so that a model's outputs can be concatenated to match it.
KINDS_WITH_SEVERAL_OUTPUTS: Final = ("multilabel", "regression")
#: Operators that only pass on or rearrange values.
RESHAPING_OPERATORS: Final = {"Identity", "Reshape", "Squeeze", "ExpandDims", "Transpose"}
#: Operators that concatenate or stack tensors, each with the slice of its inputs that holds these tensors.
#: The last input of `ConcatV2` is the axis.
JOINING_OPERATORS: Final = {"ConcatV2": slice(-1), "Pack": slice(None)}
#: If a model ends in one of these layers, `find_last_operators` can trace only that layer into TensorFlow's operators,
#: and not the whole model. That works because they take one tensor, and no mask.
LAYERS_TRACED_SEPARATELY: Final = (layers.Dense, layers.Activation, layers.Conv1D, layers.Conv2D)
#: Attribute of a layer with the activation that `remove_final_activation` removed.
REMOVED_ACTIVATION: Final = "removed_activation"


def adapt_to_examples(model: Any, x: TensorSpec, kind: Kind = "regression") -> Any:
    """Return a model with a single input, which has an example's shape.

    A model without an input gets one. If a model has several, each gets its part of an example's last axis,
    in their declared order. The numbers of several outputs become one row, in order.

    Raises:
        LayerNotSupported: it has a layer that no program can train, its inputs are not parts of an example,
            or it has several outputs and learns classes.
    """
    check_layers(model)
    # The same layers may have been adapted before, and then still lack their final activation.
    restore_activations(model)
    # This is a `Sequential` without an `Input`.
    if not getattr(model, "inputs", None) and hasattr(model, "add"):
        model.build((None, *x.shape))
    inputs: Sequence[Any] = getattr(model, "inputs", None) or ()
    # A new input is put in front if the model has none (a subclass of `Model`) or several, if an axis of its input has
    # no fixed size, or if it takes a dict.
    if len(inputs) != 1 or None in inputs[0].shape[1:] or isinstance(declared_inputs(model), dict):
        example = Input(x.shape, dtype=x.dtype)
        outputs = tree.flatten(model(split_into_inputs(model, example)))
        model = Model(example, outputs if len(outputs) > 1 else outputs[0], name=model.name)
    if len(model.outputs) > 1:
        if kind not in KINDS_WITH_SEVERAL_OUTPUTS:
            raise LayerNotSupported(
                f"model {model.name!r} has {len(model.outputs)} outputs, which a task of the kind {kind} cannot have: "
                "expected one, or "
                'kind = "regression" with a loss function that takes the numbers of all outputs in a row'
            )
        # Keras's default names may be those of the model's own layers.
        rows = [layers.Flatten(name=f"flattened_output_{at}")(output) for at, output in enumerate(model.outputs)]
        model = Model(model.inputs[0], layers.Concatenate(name="joined_outputs")(rows), name=model.name)
    return model


def remove_final_activation(model: Any, kind: Kind) -> Any:
    """Return a model without its final softmax or sigmoid. Its layers may be changed in place.

    Only the models of classification and multilabel tasks are converted. Others are returned unchanged.

    Raises:
        LayerNotSupported: the softmax or sigmoid is not the activation of a layer.
    """
    before = _find_probability_operators(model)
    if kind not in KINDS_WITH_LOGITS or not before:
        return model
    last, _ = source_of(model.outputs[0])
    if isinstance(last, layers.Softmax | layers.Activation):
        # The activation is a separate layer, so the new model simply ends before it.
        return Model(model.inputs[0], last.input, name=model.name)
    # The activation may be inside a nested layer. So try each one from the end, and keep it removed only if fewer
    # outputs then end in probabilities.
    for layer in reversed(layers_within(model)):
        activation = getattr(layer, "activation", None)
        if activation in (activations.softmax, activations.sigmoid):
            layer.activation = activations.linear
            after = _find_probability_operators(model)
            if len(after) == len(before):  # not a final activation
                layer.activation = activation
            else:
                # `vars` stores it without Keras's tracking of attributes.
                vars(layer)[REMOVED_ACTIVATION] = activation
            if not after:
                return model
            before = after
    raise unusable(last, f"the model's output ends in a {before[0].lower()}: expected logits")


def restore_activations(model: Any) -> list[Any]:
    """Put back each softmax or sigmoid that was removed from a layer for training, and return the changed layers."""
    changed = [layer for layer in layers_within(model) if REMOVED_ACTIVATION in vars(layer)]
    for layer in changed:
        layer.activation = vars(layer).pop(REMOVED_ACTIVATION)
    return changed


@contextmanager
def restore_activations_temporarily(model: Any) -> Iterator[None]:
    """Within the block, put back each softmax or sigmoid that was removed from a layer for training."""
    changed = restore_activations(model)
    try:
        yield
    finally:
        for layer in changed:
            vars(layer)[REMOVED_ACTIVATION] = layer.activation
            layer.activation = activations.linear


def find_final_activation(model: Any) -> str | None:
    """Return `softmax` or `sigmoid` if all outputs of a functional model end in it."""
    last = set(find_last_operators(model))
    if len(last) == 1 and last <= set(PROBABILITY_OPERATORS):
        return last.pop().lower()
    return None


def find_output_activations(model: Any) -> tuple[str | None, ...]:
    """Return for each output of a functional model `softmax` or `sigmoid` if it ends in one, otherwise None."""
    by_output = [[last] for last in find_last_operators(model)]
    if len(by_output) != len(model.outputs):  # some outputs are concatenations

        def compute_output(at: int, *tensors: Any) -> Any:
            return tree.flatten(model(tree.pack_sequence_as(model.input, tensors), training=False))[at]

        by_output = [
            _trace_last_operators(partial(compute_output, at), model.inputs) for at in range(len(model.outputs))
        ]
    return tuple(
        last[0].lower() if len({*last}) == 1 and last[0] in PROBABILITY_OPERATORS else None for last in by_output
    )


def append_activation(model: Any, activation: str | None) -> Any:
    """Return a model that applies an activation, such as `softmax`, to this model's output.

    With None, return the model itself.
    """
    if activation is None:
        return model
    return Model(model.inputs[0], layers.Activation(activation)(model.outputs[0]), name=model.name)


def find_activation_to_remove(model: Any, kind: Kind) -> str | None:
    """Return `softmax` or `sigmoid` if the model ends in one and this kind of task needs logits, otherwise None.

    Raises:
        LayerNotSupported: only some of several joined outputs end in one.
    """
    last = find_last_operators(model)
    if kind not in KINDS_WITH_LOGITS or not set(last) & set(PROBABILITY_OPERATORS):
        return None
    if len(set(last)) > 1:
        raise LayerNotSupported(
            f"model {model.name!r} joins a {' and a '.join(sorted(set(last)))}: "
            "expected outputs that all end in a sigmoid, or none"
        )
    return last[0].lower()


def _find_probability_operators(model: Any) -> list[str]:
    """Return `Softmax` or `Sigmoid` for each output of the model, or joined part of one, that ends in it."""
    return [last for last in find_last_operators(model) if last in PROBABILITY_OPERATORS]


def find_last_operators(model: Any) -> list[str]:
    """Return TensorFlow's names of the last operators that change numbers, such as `Softmax`.

    There is one for each output. An output that concatenates or stacks tensors has one for each of them.
    """
    # `last` is the layer that computes the first output, and `call` is Keras's record of that call, with its inputs.
    last, call = source_of(model.outputs[0])
    if type(last) is layers.TimeDistributed and type(last.layer) is layers.Dense:
        last = last.layer  # Keras would trace each step
    # Some layers, such as those in some recurrent cells, get their weights only when they are called. Tracing the whole
    # model does that, so it is skipped only if all layers are built.
    if (
        len(model.outputs) == 1
        and type(last) in LAYERS_TRACED_SEPARATELY
        and all(layer.built for layer in layers_within(model))
    ):
        kinds = _trace_last_operators(last, call.input_tensors[:1])
        # A placeholder shows that the layer only passes its input on, so the whole model has to be traced.
        if "Placeholder" not in kinds:
            return kinds

    def call_model(*tensors: Any) -> Any:
        if len(tensors) == 1 and not _is_nested(model):
            return model(tensors[0], training=False)
        return model(tree.pack_sequence_as(model.input, tensors), training=False)

    return _trace_last_operators(call_model, model.inputs)


def _trace_last_operators(function: Callable[..., Any], arguments: Sequence[Any]) -> list[str]:
    """Return the last operator that changes values in each output of a function of tensors like `arguments`."""
    # The trace uses a batch of one example, and the size 1 for each axis without a fixed size.
    inputs = [
        TensorSpec(name=f"x{at}", shape=(1, *(extent or 1 for extent in tensor.shape[1:])))
        for at, tensor in enumerate(arguments)
    ]
    traced = Traced.of(lambda *tensors: list(tree.flatten(function(*tensors))), inputs)
    kinds = []
    # This is a stack, filled in reverse, so that the result is in the order of the outputs.
    ends = [output.op for output in reversed(traced.outputs)]
    while ends:
        last = ends.pop()
        if last.type in JOINING_OPERATORS:
            ends += [part.op for part in reversed(last.inputs[JOINING_OPERATORS[last.type]])]
        elif last.type in RESHAPING_OPERATORS:
            ends.append(last.inputs[0].op)
        else:
            kinds.append(str(last.type))
    return kinds


def get_named_inputs(model: Any) -> dict[str, Any]:
    """Return the inputs of a functional model by name, in their declared order. (Keras sorts those of a dict.)"""
    declared = declared_inputs(model)
    if isinstance(declared, dict) and len(declared) == len(model.inputs):
        return dict(declared)
    return {tensor.name: tensor for tensor in model.inputs}


def split_into_inputs(model: Any, example: Any) -> Any:
    """Split a batch of examples along its last axis into the model's inputs, in the list or dict that the model takes.

    Raises:
        LayerNotSupported: the shapes of the inputs do not add up to the shape of an example.
    """
    if not _is_nested(model):
        return example
    inputs = list(get_named_inputs(model).values())
    shapes = [tuple(tensor.shape[1:]) for tensor in inputs]
    if len(inputs) == 1:
        return tree.pack_sequence_as(model.input, [example])
    # These are the bounds of the inputs on the last axis: 0, and the end of each.
    ends = [sum(shape[-1] for shape in shapes[:number]) for number in range(len(shapes) + 1)]
    if any((*shape[:-1], ends[-1]) != tuple(example.shape[1:]) for shape in shapes):
        listed = ", ".join(str(list(shape)) for shape in shapes)
        raise LayerNotSupported(
            f"model {model.name!r} has {len(shapes)} inputs, {listed}: expected parts of an example's last axis, "
            f"which has the shape {list(example.shape[1:])}"
        )
    parts = {id(tensor): example[..., begin:end] for tensor, (begin, end) in zip(inputs, pairwise(ends), strict=True)}
    # Keras may order the inputs differently in `model.input`, so each part is found by its tensor's identity.
    return tree.map_structure(lambda tensor: parts[id(tensor)], model.input)


def _is_nested(model: Any) -> bool:
    """Return whether a model takes a list or a dict of inputs."""
    # Keras's function has no type annotations. `is True` makes its result a `bool` for the type checker.
    return tree.is_nested(declared_inputs(model)) is True
