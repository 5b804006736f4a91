"""Apply Keras's losses and metrics to the labels and outputs of a program, whose formats differ from Keras's.

A program has one array of labels and one of outputs, in which several outputs of a model are joined into one row.
Keras's functions expect each output separately, and classes either as numbers or one-hot. `Outputs` converts to that,
and `WeightedSum` calls the functions.

`losses.py` and `metrics.py` build a `WeightedSum` from what a user has passed to Keras's `compile`. The compiler traces
it into the *program*, the task's compiled model, so it runs on tensors whose batch has a fixed size.

A *head* (`contracts/heads.py`) describes one of several outputs, with its own kind and labels. A model with one output
has no heads. The *steps* of an example are the positions of a sequence, or the pixels of an image.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from itertools import accumulate, pairwise
from math import prod
from typing import Any, Final, NamedTuple

import tensorflow as tf
from keras import activations, tree

from edgetrain.contracts import Kind
from edgetrain.contracts.heads import Head
from edgetrain.errors import TaskInvalid

Tensor = Any
#: A loss or a metric of Keras. It takes the labels, and then the outputs.
Function = Callable[[Tensor, Tensor], Tensor]
#: The lower bound of a probability whose logarithm is taken. It is near the smallest normal float32.
TINY: Final = 1e-37


@dataclass(frozen=True)
class Outputs:
    """The outputs of a Keras model.

    Attributes:
        names: Their names in Keras.
        shapes: Their shapes without the batch.
        kind: The kind of the task.
        keys: Their keys, if the model returns a dict.
        is_sparse: Whether Keras gets classes as numbers, and not one-hot.
        endings: If there are several, each one's final activation: `softmax`, `sigmoid` or None.
        heads: If there are several, each one's head. It is empty until their losses are known.
    """

    names: tuple[str, ...]
    shapes: tuple[tuple[int, ...], ...]
    kind: Kind
    keys: tuple[str, ...] = ()
    is_sparse: bool = True
    endings: tuple[str | None, ...] = ()
    heads: tuple[Head, ...] = ()

    @property
    def head_names(self) -> tuple[str, ...]:
        """Return the names by which `fit` takes the labels of the outputs."""
        return self.keys if len(self.keys) == len(self.names) else self.names

    @property
    def structure(self) -> Any:
        """Return the nesting in which the model returns its outputs, with a 0 in place of each."""
        if self.keys:
            return dict.fromkeys(self.keys, 0)
        return [0] * len(self.names) if len(self.names) > 1 else 0

    def select(self, at: int) -> "Outputs":
        """Return the head at this position as if it were the only output."""
        head = self.heads[at]
        return Outputs((head.name,), (head.shape,), head.kind, is_sparse=head.is_sparse)

    def split(self, rows: Tensor) -> list[Tensor]:
        """Split a batch [batch, numbers of all outputs] into one tensor for each output, in that output's shape."""
        if len(self.shapes) == 1:
            return [rows]
        ends = pairwise(accumulate(map(prod, self.shapes), initial=0))
        return [
            tf.reshape(rows[:, begin:end], [-1, *shape]) for (begin, end), shape in zip(ends, self.shapes, strict=True)
        ]

    def truths(self, labels: Tensor) -> list[Tensor]:
        """Return a batch of labels as Keras expects them for each output."""
        labels = tf.cast(labels, tf.float32)
        classes = self.shapes[0][-1]
        # A head's classes are stored one-hot. Those of a single output are stored as numbers.
        if self.heads:
            parts = zip(self.heads, self.split(labels), strict=True)
            return [_number_classes(part) if head.is_sparse else part for head, part in parts]
        if self.kind != "classification":
            return self.split(labels)
        # A single logit stands for two classes. Keras then expects labels [batch, 1], like the output.
        if classes == 1:
            return [labels[..., tf.newaxis]]
        return [labels if self.is_sparse else one_hot(labels, classes)]

    def for_each(self, given: Any, what: str) -> list[Any]:
        """Return each output's entry of an argument of `compile`: one for all, a list, or a dict by name.

        An output that a dict lacks gets None. `what` is the argument's name, for the error.

        Raises:
            TaskInvalid: it does not match the outputs.
        """
        if not tree.is_nested(given):
            return [given] * len(self.names)
        if isinstance(given, dict):
            names = self.keys if self.keys and given.keys() <= set(self.keys) else self.names
            if given.keys() <= set(names):
                return [given.get(name) for name in names]
        elif len(given) == len(self.names):
            return list(given)
        raise TaskInvalid(
            f"the model is compiled with {what}={given!r}: expected an entry for each output ({', '.join(self.names)})"
        )


class HeadMetric(NamedTuple):
    """One of Edgetrain's metrics, by its `name`, for the output at this position."""

    output: int
    name: str


@dataclass(frozen=True)
class Term:
    """A function of the labels and the values of one output, by its position, and the function's weight in a sum."""

    output: int
    function: Function
    weight: float = 1.0


class WeightedSum:
    """A task's loss or metric that is a weighted sum of Keras's functions, each applied to one output."""

    def __init__(self, name: str, outputs: Outputs, terms: Sequence[Term]) -> None:
        # The compiler reads a loss's name from this attribute, as it does for a plain function.
        self.__name__ = name
        self.outputs = outputs
        self._terms = terms

    @property
    def output(self) -> int:
        """Return the position of the output that a metric is for."""
        return self._terms[0].output

    def __call__(self, labels: Tensor, answers: Tensor) -> Tensor:
        """Return the value of each example, or of each of its steps if the model has one output."""
        truths = self.outputs.truths(labels)
        parts = self.outputs.split(answers)
        for at, head in enumerate(self.outputs.heads):
            if head.kind != "regression" and (ending := self.outputs.endings[at]) is not None:
                # Keras's cross-entropies use the logits if the probabilities come straight from its softmax or sigmoid.
                # Otherwise they clip them, and lose their gradient. So the activation is undone and applied again.
                parts[at] = activations.get(ending)(recover_logits(parts[at], ending))
        values = [
            term.weight * _call_per_example(term.function, truths[term.output], parts[term.output])
            for term in self._terms
        ]
        # Outputs may have different shapes, so each term becomes [batch] before they are added.
        if len(parts) > 1:
            values = [tf.reduce_mean(tf.reshape(value, [value.shape[0], -1]), 1) for value in values]
        return sum(values[1:], values[0])


def one_hot(labels: Tensor, classes: int) -> Tensor:
    """Return class numbers [...] as one-hot rows [..., classes], using only operators that XNNPACK has."""
    # For whole numbers, relu(1 - |label - class|) is 1 if they are equal, and otherwise 0. XNNPACK is LiteRT's fast
    # backend.
    return tf.nn.relu(1.0 - tf.abs(labels[..., tf.newaxis] - tf.constant([float(number) for number in range(classes)])))


def recover_logits(probabilities: Tensor, ending: str) -> Tensor:
    """Return logits whose `softmax` or `sigmoid` gives these probabilities."""
    logits = tf.math.log(tf.maximum(probabilities, TINY))
    return logits if ending == "softmax" else logits - tf.math.log(tf.maximum(1 - probabilities, TINY))


def _number_classes(flags: Tensor) -> Tensor:
    """Return the numbers of one-hot classes."""
    return tf.reduce_sum(flags * tf.constant([float(number) for number in range(flags.shape[-1])]), -1)


def _call_per_example(function: Function, truth: Tensor, answers: Tensor) -> Tensor:
    """Return a function's value for each example of a batch.

    A function that returns one number for the whole batch, such as a mean, is called again for each example.
    """
    values = tf.cast(function(truth, answers), tf.float32)
    if values.shape.rank:
        return values
    return tf.stack([function(truth[at : at + 1], answers[at : at + 1]) for at in range(answers.shape[0])])
