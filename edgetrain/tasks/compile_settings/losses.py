"""Translate the losses and the `loss_weights` of a compiled model into a task's loss.

If one of the losses that a task can name does the same, the task gets that name, and its program may use a fast form.
Otherwise Keras's own functions become a `WeightedSum`, which is traced into the program.

A *fast form* is a hand-written forward and backward pass in place of TensorFlow's gradients. A task's *kind* is
`classification` (one class of several), `multilabel` (independent yes-or-no labels) or `regression`. A model's *ending*
is its final softmax or sigmoid, which the program usually leaves out, so that it works on logits. Each output of a
model with several is a *head*. Labels are *sparse* if they are class numbers, and not one-hot.

`loss_named` converts Keras's name of a loss into Edgetrain's, or None, and `LOSSES` has the kind for each of those.
`CLASSES` is the name of the softmax cross-entropy. `OF_LOGITS` are the hinge losses, which take raw scores.
"""

from dataclasses import dataclass, replace
from typing import Any, Final

import keras
import numpy as np
import tensorflow as tf

from edgetrain.contracts import Kind
from edgetrain.contracts.heads import Head
from edgetrain.errors import TaskInvalid
from edgetrain.tasks.compile_settings.heads import describe_head
from edgetrain.tasks.compile_settings.outputs import Outputs, Term, WeightedSum
from edgetrain.tasks.keras_internals import compiled_with, wrapped_arguments
from edgetrain.tasks.kinds import CLASSES, LOSSES, OF_LOGITS, loss_named

#: Reductions that are the mean over a batch.
MEANS: Final = ("sum_over_batch_size", "mean", "auto")
#: The batch size with which a user's loss is tried. No model is likely to have this many classes or steps, so the
#: batch's axis can be recognised in the result.
TRIED: Final = 23


@dataclass(frozen=True)
class CompiledLoss:
    """What a model's `compile` means for its task.

    Attributes:
        loss: Edgetrain's name of the loss, or else the sum of Keras's functions.
        outputs: The model's outputs, with the task's kind and the format of their labels.
        wants_probabilities: Whether Keras would read the model's output as probabilities. It is set only for a name.
    """

    loss: str | WeightedSum
    outputs: Outputs
    wants_probabilities: bool = False


def compiled_loss(model: Any, outputs: Outputs, ending: str | None, kind: Kind | None) -> CompiledLoss | None:
    """Return the loss of a compiled model, or None if it has none.

    Args:
        model: The Keras model.
        outputs: Its outputs. The result has them with their kind, heads and format of labels filled in.
        ending: Its final `softmax` or `sigmoid`, if it has one.
        kind: The task's kind, if the task states one.

    Raises:
        TaskInvalid: the loss is not a mean over examples, or the kind of task is unknown.
    """
    # First the losses are resolved by output, then the kind and the labels' format are derived from them, and last it
    # is decided whether a name can stand for them.
    given, weights = compiled_with(model)
    entries = zip(outputs.for_each(given, "loss"), outputs.for_each(weights, "loss_weights"), strict=True)
    # The position of each output that has a loss -> that loss and its weight.
    losses = {
        at: (_resolve_loss(loss), 1.0 if weight is None else float(weight))
        for at, (loss, weight) in enumerate(entries)
        if loss is not None
    }
    if not losses:
        return None
    names = [_keras_name(loss) for loss, _ in losses.values()]
    outputs = replace(outputs, kind=kind or _infer_kind(names, outputs, ending))
    first, weight = next(iter(losses.values()))
    # This is Edgetrain's name of the first loss. It is None if no loss that a task can name corresponds to it.
    name = loss_named(names[0])
    # Only a number that is one of the classes is refused: no label can have another, such as -1.
    if (ignored := _config(first).get("ignore_class")) in range(outputs.shapes[0][-1]):
        raise TaskInvalid(
            f"the model's loss has ignore_class={ignored}: expected a mask, such as that of mask_zero=True, "
            "or a class_weight of 0"
        )
    if outputs.kind == "classification":
        is_sparse = "sparse" in names[0].lower() if name else _takes_class_numbers(first, outputs)
        outputs = replace(outputs, is_sparse=is_sparse)
    # Several outputs become heads, each with its own kind and format of labels.
    elif len(outputs.names) > 1:
        heads = [
            _describe_head(outputs, at, losses[at][0] if at in losses else None) for at in range(len(outputs.names))
        ]
        outputs = replace(outputs, heads=tuple(heads))
    elif "sparse" in names[0].lower():
        raise TaskInvalid(
            f"the model is compiled with {names[0]}, and the task's kind is {kind}: expected classification"
        )
    # A named loss for classes would get logits. So no name fits if the loss has to see the output of the ending: a
    # hinge loss, which would not apply the ending itself, or a loss for classes in a regression, whose output keeps it.
    needs_ending = (
        ending and name and (name in OF_LOGITS or (outputs.kind == "regression" and LOSSES[name] != "regression"))
    )
    if name and len(outputs.names) == 1 and weight == 1 and _has_defaults(first) and not needs_ending:
        of_probabilities = LOSSES[name] != "regression" and name not in OF_LOGITS
        return CompiledLoss(name, outputs, of_probabilities and not _config(first).get("from_logits"))
    terms = [
        # An object's `call` returns the loss of each example, whereas calling the object would average over the batch.
        Term(at, loss.call if isinstance(loss, keras.losses.Loss) else loss, weight)
        for at, (loss, weight) in losses.items()
    ]
    return CompiledLoss(WeightedSum("the compiled loss", outputs, terms), outputs)


def has_loss_for_classes(model: Any) -> bool:
    """Return whether a model has one output, and is compiled with one of Keras's losses for classes or labels."""
    given = keras.tree.flatten(compiled_with(model)[0])
    if len(given) != 1 or given[0] is None or len(getattr(model, "outputs", None) or ()) > 1:
        return False
    return LOSSES.get(loss_named(_keras_name(_resolve_loss(given[0]))) or "") in ("classification", "multilabel")


def apply_to_probabilities(name: str) -> Any:
    """Return the loss of this name for a regression whose model ends in a sigmoid or a softmax.

    A cross-entropy becomes Keras's object, because under its name it would take the probabilities for logits.
    """
    known = loss_named(name)
    if known == CLASSES:
        return keras.losses.CategoricalCrossentropy()
    return keras.losses.BinaryCrossentropy() if known == "binary_crossentropy" else name


def _describe_head(outputs: Outputs, at: int, loss: Any) -> Head:
    """Return the head of the output at this position, which may have no loss."""
    if loss is None:
        return describe_head(outputs, at, None, wants_probabilities=False).model_copy(update={"has_loss": False})
    name = loss_named(_keras_name(loss))
    learned = LOSSES.get(name or "")
    of_probabilities = learned not in (None, "regression") and name not in OF_LOGITS
    head = describe_head(
        outputs, at, learned, wants_probabilities=of_probabilities and not _config(loss).get("from_logits")
    )
    if (ignored := _config(loss).get("ignore_class")) is not None:
        raise TaskInvalid(f"the loss of head {head.name} has ignore_class={ignored}: expected a class for every label")
    # Only a head with an output for each class can take its labels in two formats.
    if not head.is_one_hot:
        return head
    alone = Outputs((head.name,), (head.shape,), head.kind)
    is_sparse = "sparse" in _keras_name(loss).lower() if name else _takes_class_numbers(loss, alone)
    return head.model_copy(update={"is_sparse": is_sparse})


def _resolve_loss(given: Any) -> Any:
    """Return a loss as a function or an object."""
    try:
        loss = keras.losses.get(given)
    except ValueError as error:
        raise TaskInvalid(f"the model is compiled with the loss {given!r}: expected one that Keras has") from error
    loss = loss() if isinstance(loss, type) else loss
    if (reduction := getattr(loss, "reduction", MEANS[0])) not in MEANS:
        raise TaskInvalid(
            f'the model\'s loss {type(loss).__name__} has reduction={reduction!r}: expected "{MEANS[0]}", the default'
        )
    return loss


def _keras_name(loss: Any) -> str:
    """Return the name of one of Keras's own losses, or an empty string for a user's."""
    named = type(loss) if isinstance(loss, keras.losses.Loss) else loss
    return str(named.__name__) if getattr(named, "__module__", "").startswith("keras.") else ""


def _config(loss: Any) -> dict[str, Any]:
    """Return the settings of a loss object. The config of some, such as Huber, lacks their arguments."""
    return {**loss.get_config(), **wrapped_arguments(loss)} if isinstance(loss, keras.losses.Loss) else {}


def _has_defaults(loss: Any) -> bool:
    """Return whether one of Keras's losses equals that of its name, apart from `from_logits`."""
    config = _config(loss)
    defaults = _config(type(loss)()) if config else {}
    return all(config[key] == defaults[key] for key in config.keys() - {"name", "reduction", "from_logits"})


def _infer_kind(names: list[str], outputs: Outputs, ending: str | None) -> Kind:
    """Return the kind of task by the losses' names, or else by the model's last activation.

    Several outputs are joined into one row: of labels if all have a binary loss and end alike, and else of numbers.
    """
    kinds = {LOSSES.get(loss_named(name) or "") for name in names}
    size = outputs.shapes[0][-1]
    if len(outputs.names) > 1:
        is_binary = kinds == {"multilabel"} and {*outputs.endings} in ({"sigmoid"}, {None})
        return "multilabel" if is_binary else "regression"
    by_ending: dict[str | None, Kind] = {"softmax": "classification", "sigmoid": "multilabel"}
    # A user's own loss has the kind None. The ending then decides, and a single number without one is a regression.
    kind = kinds.pop() or by_ending.get(ending) or ("regression" if size == 1 else None)
    if kind is None:
        raise TaskInvalid(
            "the model is compiled with a loss of your own, which does not show what the labels are: "
            'expected kind = "classification" or kind = "regression" as well'
        )
    # A sigmoid on an output with several axes and more than two channels predicts numbers from 0 to 1, and not labels.
    if kind == "multilabel" and size > 2 and len(outputs.shapes[0]) > 1 and ending == "sigmoid":
        return "regression"  # such as the colours of each pixel
    if kind == "multilabel" and size <= 2:  # a binary loss on one or two outputs means two classes
        return "classification"
    return kind


def _takes_class_numbers(loss: Any, outputs: Outputs) -> bool:
    """Return whether a user's loss takes classes as numbers, and not as a column for each class.

    The loss is tried with such columns. If it fails or returns a strange shape, it is taken to want numbers.
    """
    shape = (TRIED, *outputs.shapes[0])
    ones = tf.constant(np.ones(shape, np.float32))
    try:
        # The labels are all ones, and the predictions are equal probabilities. Only the result's shape matters.
        values = (loss.call if isinstance(loss, keras.losses.Loss) else loss)(ones, ones / shape[-1])
    except ValueError, tf.errors.InvalidArgumentError:
        return True
    # A proper result keeps the first axes of the labels: it is one number, one for each example, and so on.
    return tuple(values.shape) not in [shape[:end] for end in range(len(shape) + 1)]
