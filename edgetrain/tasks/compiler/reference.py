"""Run the Keras model that the user gave, with Keras's own methods. A program has to give the same results.

Importing this module imports TensorFlow.
"""

from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass
from typing import Any, Final
from unittest.mock import patch

import keras
import numpy as np
import tensorflow as tf
from keras import tree

from edgetrain.common.array_types import Array
from edgetrain.contracts import TaskSpec
from edgetrain.tasks.compile_settings.losses import CompiledLoss
from edgetrain.tasks.compile_settings.outputs import recover_logits
from edgetrain.tasks.compiler.differentiating.noise import constant_noise
from edgetrain.tasks.compiler.examples import centred_uniform
from edgetrain.tasks.compiler.keras_loops import KerasLoops
from edgetrain.tasks.compiler.losses import KerasLoss, keras_loss_of
from edgetrain.tasks.compiler.variables import program_variables
from edgetrain.tasks.keras_internals import (
    compiled_with,
    declared_outputs,
    layers_within,
    logits_of,
    loss_object,
    set_loss_object,
)
from edgetrain.tasks.models import restore_activations_temporarily, split_into_inputs

Tensor = Any
#: Methods of a model that a subclass may change, and that programs do not call.
METHODS: Final = ("train_step", "compute_loss", "predict_step")


@dataclass(frozen=True)
class Step:
    """A step of SGD with the learning rate 1: the loss without regularizers and the output, if known,
    and by how much each weight fell.
    """

    loss: float | None
    answers: Array | None
    falls: dict[str, Array]


class Reference:
    """The user's model next to the one that a program is built from. It is the same as before after every call."""

    def __init__(
        self, ready: Any, spec: TaskSpec, given: Any = None, original: Any = None, compiled: CompiledLoss | None = None
    ) -> None:
        """`ready` has the layers of `given`, which is the user's model or a copy of their `original`.

        With `compiled`, the user's model learns with its own loss, otherwise with the task's.
        """
        given = ready if given is None else given
        self.ready = ready
        self.model = given if original is None else original
        self.compiled = compiled
        self.is_copied = original is not None
        self.loss: KerasLoss = keras_loss_of(ready, spec)
        self._loops = KerasLoops(self.model)
        self._steps = spec.steps if spec.weighted else ()
        theirs = {id(ours): own for ours, own in zip(given.weights, self.model.weights, strict=True)}
        self._variables = {name: theirs[id(variable)] for name, variable in program_variables(ready).items()}

    def overridden(self, *methods: str) -> list[str]:
        """Return those of these methods that the model's class defines itself."""
        return [name for name in methods if getattr(type(self.model), name) is not getattr(keras.Model, name)]

    def predict(self, x: Array, *, training: bool = False) -> Array:
        """Return the model's output, as one row of numbers if it has several."""
        with self._compiled(has_own_loops=training or self.is_copied):
            parts = split_into_inputs(self.model, x)
            return np.asarray(
                join_outputs(self.model(parts, training=True) if training else self.model.predict_on_batch(parts))
            )

    def step(
        self,
        x: Array,
        labels: Array,
        sample_weight: Array | None,
        nudge: np.random.Generator | None = None,
        size: float = 0,
    ) -> Step:
        """Return the result of `train_on_batch`.

        With `nudge`, inputs and weights are first changed by a relative `size`.
        """
        with self._compiled() as losses:
            before = {name: variable.numpy() for name, variable in self._variables.items()}
            if nudge is not None:
                x = np.where(x == np.rint(x), x, x * (1 + centred_uniform(nudge, x.shape, size)))
                for name, variable in self._variables.items():
                    before[name] = before[name] * (1 + centred_uniform(nudge, variable.shape, size))
                    variable.assign(before[name])
            y: Any = labels.astype(np.float32)
            if self.compiled is not None:
                truths = [*map(np.asarray, self.compiled.outputs.truths(y))]
                outputs = declared_outputs(self.model)
                if outputs is None:  # a subclass
                    outputs = self.compiled.outputs.structure
                y = tree.pack_sequence_as(outputs, truths)
            if self.model.trainable_variables:
                self.model.train_on_batch(split_into_inputs(self.model, x), y, sample_weight)
            falls = {name: before[name] - variable.numpy() for name, variable in self._variables.items()}
            loss, answers = losses[0] if losses else (None, None)
            return Step(loss, answers, falls)

    @contextmanager
    def _compiled(self, *, has_own_loops: bool = True) -> Iterator[list[tuple[float, Array]]]:
        """Compile the model for one eager step, yield the list that receives its losses and outputs,
        and undo everything afterwards.

        Without `has_own_loops`, recurrent layers use the traces that they have for the whole build.
        """
        model = self.model
        losses = list[tuple[float, Array]]()
        attributes = [(vars(one), dict(vars(one))) for one in layers_within(model) if isinstance(one, keras.Model)]
        values = [(variable, variable.numpy()) for variable in (*model.variables, *model.metrics_variables)]
        loss, loss_weights = compiled_with(model) if self.compiled is not None else (None, None)
        if loss is not None and not tree.is_nested(loss) and len(outputs := getattr(model, "outputs", None) or ()) > 1:
            loss = tree.map_structure(lambda _: loss, loss_weights if tree.is_nested(loss_weights) else outputs)
        try:
            keras.Model.compile(
                model, keras.optimizers.SGD(1.0), loss, loss_weights, run_eagerly=True, jit_compile=False
            )
            own = _TaskLoss(self.loss, self._steps) if self.compiled is None else loss_object(model)
            set_loss_object(model, _Recorded(own, losses))
            # As `fit` does, pass weights only if there are any.
            vars(model)["train_step"] = lambda data: type(model).train_step(
                model, tuple(part for part in data if part is not None)
            )
            convolution = patch.object(tf.nn, "convolution", safe_convolution)
            loops = self._loops.traced() if has_own_loops else nullcontext()
            with restore_activations_temporarily(self.ready), constant_noise(), convolution, loops:
                yield losses
        finally:
            for now, before in attributes:
                now.clear()
                now.update(before)
            for variable, value in values:
                variable.assign(value)


class _Recorded:
    """Takes the place of a model's compiled loss, and appends its values to a list, with the model's output."""

    metrics = variables = ()
    built = True

    def __init__(self, loss: Any, values: list[tuple[float, Array]]) -> None:
        self._loss = loss
        self._values = values

    def __call__(self, labels: Any, answers: Any, *weights: Any) -> Tensor:
        value = self._loss(labels, answers, *weights)
        self._values.append((float(value), np.asarray(join_outputs(answers))))
        return value


class _TaskLoss(keras.losses.Loss):  # type: ignore[misc]
    """A task's loss for the output of the user's model. Keras applies masks and weights."""

    def __init__(self, loss: KerasLoss, steps: tuple[int, ...]) -> None:
        super().__init__()
        self._loss = loss
        self._steps = steps

    def call(self, labels: Tensor, answers: Any) -> Tensor:
        return self._loss.each(labels, join_outputs([*map(self._logits, tree.flatten(answers))]), self._steps)

    def _logits(self, output: Tensor) -> Tensor:
        if self._loss.ending is None:
            return output
        if (known := logits_of(output)) is not None:
            return known
        return recover_logits(output, self._loss.ending)


def join_outputs(outputs: Any) -> Tensor:
    """Return a model's only output, or the numbers of its several outputs as one row for each example."""
    first, *others = parts = tree.flatten(outputs)
    return tf.concat([tf.reshape(part, [len(part), -1]) for part in parts], 1) if others else first


def safe_convolution(
    x: Any, kernel: Any, strides: Any = None, *args: Any, convolve: Any = tf.nn.convolution, **settings: Any
) -> Any:
    """Do what `tf.nn.convolution` does, but the strides of a kernel of one pixel by slicing.

    With few channels, oneDNN's gradient of such a kernel writes outside its memory, and the process aborts.
    """
    axes = len(kernel.shape) - 2
    if strides is not None and set(kernel.shape[:axes]) == {1} and (settings.get("data_format") or "C").endswith("C"):
        x = x[(slice(None), *(slice(None, None, int(step)) for step in np.broadcast_to(strides, axes)))]
        strides = 1
    return convolve(x, kernel, strides, *args, **settings)
