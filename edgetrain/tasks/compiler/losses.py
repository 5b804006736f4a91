"""Keras's losses for tasks: from labels and logits to the loss of each example.

A task gives its loss as a name, as a function, or as a Keras object. The last two are its *own* losses (`OWN`). A final
softmax or sigmoid, the *ending*, is removed from a task's model, so that it returns logits. *Steps* are the positions
of a sequence that has a label at each.

Importing this module imports TensorFlow.
"""

import inspect
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any, Final

import keras
import tensorflow as tf

from edgetrain.contracts import METRICS, SHORT_METRICS, Kind, TaskSpec
from edgetrain.errors import TaskInvalid
from edgetrain.models.detection.centres import BOX_NUMBERS
from edgetrain.models.runtime.metrics.task_metrics import is_single_logit
from edgetrain.tasks.base import Task
from edgetrain.tasks.compile_settings.outputs import one_hot
from edgetrain.tasks.compiler.lowering.losses import DETECTOR_LOSSES
from edgetrain.tasks.kinds import CLASSES, OF_LOGITS, OWN, loss_named

Tensor = Any
LossFunction = Callable[[Tensor, Tensor], Tensor]
#: Activations that convert logits into probabilities.
ENDINGS: Final[Mapping[str, Callable[[Tensor], Tensor]]] = {"softmax": tf.nn.softmax, "sigmoid": tf.nn.sigmoid}
#: Losses that Keras computes only for a whole batch, unless it gets the axes to sum over.
OVER_AXES: Final = ("dice", "tversky")


def softmax_cross_entropy(labels: Tensor, logits: Tensor) -> Tensor:
    """Return the loss for class numbers [batch, ...] and logits [batch, ..., classes]."""
    return tf.nn.sparse_softmax_cross_entropy_with_logits(tf.cast(labels, tf.int32), logits)


def centres(objects: Tensor, answer: Tensor, name: str = "centres") -> Tensor:
    """Return the loss for objects [batch, most, 6] and a detector's output [batch, height, width, classes + 4].

    Each image has `most` places for objects, each with a class, four coordinates, and a flag for a crowd. Despite its
    own name, this computes any of the detectors' losses: `name` is a key of `DETECTOR_LOSSES`. The batch's size must be
    known when the function is traced.
    """

    @tf.custom_gradient  # type: ignore[untyped-decorator]
    def loss(by_place: Tensor) -> tuple[Tensor, Callable[[Tensor], Tensor]]:
        height, width, batch, channels = by_place.shape
        of_map = DETECTOR_LOSSES[name](tf.cast(objects, tf.float32), height, width, channels - BOX_NUMBERS)
        losses, gradient = of_map(by_place)
        return losses, lambda upstream: gradient * tf.reshape(upstream, [1, 1, batch, 1])

    # The detectors' losses take [height, width, batch, channels], and bring their own gradient.
    return loss(tf.transpose(answer, [1, 2, 0, 3]))


#: The named losses that Edgetrain defines itself. Any other name is looked up in `keras.losses`.
KERAS_LOSSES: Final[Mapping[str, LossFunction]] = {
    "softmax_cross_entropy": softmax_cross_entropy,
    **{name: partial(centres, name=name) for name in DETECTOR_LOSSES},
}


@dataclass(frozen=True)
class KerasLoss:
    """A task's loss, as a function from labels and logits (or predicted numbers) to the loss of each example [batch].

    `given` is the task's setting: a name, a function or a Keras object. `ending` is the final activation that was
    removed from the task's model. Functions and objects get the model's original output, and class numbers; Keras's
    non-sparse losses get 1 and 0 for each class instead.
    """

    given: Any
    kind: Kind
    ending: str | None = None

    def __call__(self, labels: Tensor, logits: Tensor) -> Tensor:
        """Return the losses.

        Raises:
            TaskInvalid: the task's own function does not return a loss for each example.
        """
        return self.each(labels, logits, ())

    def each(self, labels: Tensor, logits: Tensor, steps: tuple[int, ...]) -> Tensor:
        """Return the losses [batch, *steps]. `steps` has the sizes of the axes to keep, and further axes are averaged.

        Raises:
            TaskInvalid: the task's own function does not return a loss for each example, or for each step.
        """
        name = loss_named(self.given) or OWN
        losses = self._own(labels, logits) if name == OWN else self._named(name, labels, logits)
        wanted = (logits.shape[0], *steps)
        if tuple(losses.shape[: len(wanted)]) != wanted:
            called = getattr(self.given, "__name__", name)
            unit = "step" if steps else "example"
            raise TaskInvalid(
                f"{called} returns {losses.shape} for a batch of {logits.shape[0]}: expected a number for each {unit}"
            )
        return tf.reduce_mean(tf.reshape(losses, [*wanted, -1]), -1)

    def _named(self, name: str, labels: Tensor, logits: Tensor) -> Tensor:
        """Compute a loss that the task gives by name, from logits or from probabilities as that loss expects."""
        if name in KERAS_LOSSES:
            return KERAS_LOSSES[name](labels, logits)
        function = getattr(keras.losses, name)
        truth = tf.reshape(self._flags(labels, logits), tf.shape(logits))
        # `OF_LOGITS` has the three hinge losses, which take raw scores.
        if name in OF_LOGITS:
            # The plain hinge losses take labels of -1 and 1, and the categorical one takes 0 and 1.
            return function(2 * truth - 1 if name != "categorical_hinge" else truth, logits)
        if "from_logits" in inspect.signature(function).parameters:
            return function(truth, logits, from_logits=True)
        predicted = logits
        if self.kind != "regression":
            predicted = ENDINGS["softmax" if self._is_exclusive(logits) else "sigmoid"](logits)
        axes = {"axis": tuple(range(1, logits.shape.rank))} if name in OVER_AXES else {}
        return function(truth, predicted, **axes)

    def _own(self, labels: Tensor, logits: Tensor) -> Tensor:
        """Compute a loss that the task gives as a function or an object."""
        # Keras's own activation is used, because it attaches the logits to its result, from which Keras's losses
        # compute more stably. For an `ending` of None, it is the identity.
        answers = keras.activations.get(self.ending)(logits)
        if not isinstance(self.given, keras.losses.Loss):
            return self.given(tf.cast(labels, tf.int32) if self.kind == "classification" else labels, answers)
        # A sparse loss takes class numbers. `call` returns the loss of each example, whereas calling the object would
        # reduce them to one number.
        is_sparse = "sparse" in type(self.given).__name__.lower()
        return self.given.call(labels if is_sparse else self._flags(labels, logits), answers)

    def _flags(self, labels: Tensor, logits: Tensor) -> Tensor:
        """Return 1 for each label that applies, and 0 for the others; learned numbers stay unchanged."""
        labels = tf.cast(labels, tf.float32)
        if not self._is_exclusive(logits):
            return labels
        return one_hot(labels, logits.shape[-1])

    def _is_exclusive(self, logits: Tensor) -> bool:
        """Return whether each example has one class, and a logit for each."""
        return self.kind == "classification" and logits.shape[-1] > 1


def loss_for(task: Task, model: Any, ending: str | None) -> KerasLoss:
    """Return the loss of one of the task's models, whose final activation `ending` was removed.

    For two classes with a single logit, the binary cross-entropy replaces the default loss, `CLASSES`.
    """
    loss = _get_function(task, "loss")
    if loss_named(loss) == CLASSES and is_single_logit(task.kind, len(task.labels), model.output_shape[-1]):
        loss = "binary_crossentropy"
    return KerasLoss(loss, task.kind, ending)


def metrics_for(task: Task, ending: str | None) -> dict[str, KerasLoss]:
    """Return the metrics that a task defines as functions. They are computed like losses, with the same arguments."""
    known = {*METRICS, *(name for head in task.output_heads for name in head.metrics)}
    # `SHORT_METRICS` maps abbreviations to full names. A name that is not a known metric names a function of the task.
    own = [name for name in task.metrics if SHORT_METRICS.get(name, name) not in known]
    return {name: KerasLoss(_get_function(task, name), task.kind, ending) for name in own}


def _get_function(task: Task, name: str) -> Any:
    """Return a task's attribute with a loss or a metric, in a form that is called with labels and outputs.

    A function with these two parameters is returned unbound. One that also takes `self` is returned as a bound method.
    """
    member = inspect.getattr_static(type(task), name)
    if not inspect.isfunction(member):
        return getattr(task, name)
    needed = [
        parameter for parameter in inspect.signature(member).parameters.values() if parameter.default is parameter.empty
    ]
    return getattr(task, name) if len(needed) > 2 else member  # labels, answers


def keras_loss_of(model: Any, spec: TaskSpec) -> KerasLoss:
    """Return the `KerasLoss` that `edgetrain.tasks.calls` has stored in a model's `loss`, or else the one in `spec`."""
    return model.loss if isinstance(model.loss, KerasLoss) else KerasLoss(spec.loss, spec.kind)
