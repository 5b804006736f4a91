"""Run the user's Keras model with Keras's own methods, to get the results that its training program must reproduce.

`checking` compares each program with these results. They come from the very object that the user gave, because a
comparison with our own copy could not notice what the copy has lost (ADR 29). Up to three models are involved:

- `original` is a model object that the user has made. There is none if the user gave a function that builds one.
- `from_builder` is what the task's builder returned: a copy of `original`, or else the result of that function.
- `adapted` shares the layers of `from_builder`, but has a single input and returns logits. The program is built from
  it.

A program takes an example's inputs joined into one array, which `split_into_inputs` undoes for the user's model. A
model's *ending* is the final softmax or sigmoid that `adapted` lacks.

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
from edgetrain.tasks.tensorflow_internals import unwatched

Tensor = Any
#: Methods of a model that a subclass may override, and that programs do not call. `checking` names them as a possible
#: cause if a program differs from Keras.
METHODS: Final = ("train_step", "compute_loss", "predict_step")


@dataclass(frozen=True)
class KerasStep:
    """The result of one step of SGD in Keras, with the learning rate 1.

    `decreases` says by how much each weight fell, which at this rate is its gradient. `loss` leaves out regularizers,
    and `answers` is the model's output. Both are None if the step did not call the compiled loss.
    """

    loss: float | None
    answers: Array | None
    decreases: dict[str, Array]


class Reference:
    """Predicts and trains with the user's model, which is `model`. Every call leaves that model as it was."""

    def __init__(
        self,
        adapted: Any,
        spec: TaskSpec,
        from_builder: Any = None,
        original: Any = None,
        compiled: CompiledLoss | None = None,
    ) -> None:
        """Match the program's weights with the variables of the user's model.

        Args:
            adapted: The model from which the program is built.
            spec: The program's `task.json`.
            from_builder: The model whose layers `adapted` shares; by default `adapted` itself.
            original: The user's object, if `from_builder` is a copy of it.
            compiled: The loss that the user's model was compiled with, if it is to learn with that. Otherwise it learns
                with the task's loss.
        """
        if from_builder is None:
            from_builder = adapted
        self.adapted = adapted
        self.model = from_builder if original is None else original
        self.compiled = compiled
        self.is_copied = original is not None
        self.loss: KerasLoss = keras_loss_of(adapted, spec)
        # Runs the model's recurrent layers as traced loops, because their eager time steps are slow.
        self._loops = KerasLoops(self.model)
        # A weighted program has a weight for each step of a sequence's labels, so the loss has to keep those axes.
        self._steps = spec.steps if spec.weighted else ()
        # A copy has other variables than its original, but in the same order.
        pairs = zip(from_builder.weights, self.model.weights, strict=True)
        user_variables = {id(variable): user_variable for variable, user_variable in pairs}
        #: The variables of the user's model, by the names that the program has for them.
        self._variables = {name: user_variables[id(variable)] for name, variable in program_variables(adapted).items()}

    def overridden(self, *methods: str) -> list[str]:
        """Return those of these methods that the model's class defines itself."""
        return [name for name in methods if getattr(type(self.model), name) is not getattr(keras.Model, name)]

    @property
    def has_untraced_code(self) -> bool:
        """Return whether the results depend on more than a trace of `adapted`, and so on more than its fingerprint."""
        return self.is_copied or self.compiled is not None or bool(self.overridden(*METHODS))

    def predict(self, x: Array, *, training: bool = False) -> Array:
        """Return the model's output, as one row of numbers if it has several.

        With `training`, layers such as Dropout and BatchNormalization behave as in a training step.
        """
        # The build's traces are of the layers of `adapted`, which the user's model does not share if it was copied.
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
    ) -> KerasStep:
        """Take one step with `train_on_batch`, return its result, and undo it.

        Args:
            x: A batch of examples.
            labels: Their labels, in the program's format.
            sample_weight: A weight for each label, or None.
            nudge: If given, it draws tiny changes of the inputs and weights before the step. This shows how much the
                step depends on rounding.
            size: The standard deviation of these changes, relative to each value.
        """
        with self._compiled() as losses:
            before = {name: variable.numpy() for name, variable in self._variables.items()}
            if nudge is not None:
                # Whole numbers stay as they are, because they may be ids or padding.
                x = np.where(x == np.rint(x), x, x * (1 + centred_uniform(nudge, x.shape, size)))
                for name, variable in self._variables.items():
                    before[name] = before[name] * (1 + centred_uniform(nudge, variable.shape, size))
                    variable.assign(before[name])
            y: Any = labels.astype(np.float32)
            if self.compiled is not None:
                # The user's loss needs labels in Keras's format: an array for each output, nested as the outputs are.
                truths = [*map(np.asarray, self.compiled.outputs.truths(y))]
                outputs = declared_outputs(self.model)
                if outputs is None:  # a subclass of `keras.Model` declares no outputs
                    outputs = self.compiled.outputs.structure
                y = tree.pack_sequence_as(outputs, truths)
            # A model with nothing to train takes no step, so all its decreases are 0.
            if self.model.trainable_variables:
                with unwatched(variable.value for variable in self.model.weights if not variable.trainable):
                    self.model.train_on_batch(split_into_inputs(self.model, x), y, sample_weight)
            decreases = {name: before[name] - variable.numpy() for name, variable in self._variables.items()}
            # If a user's `train_step` computes the loss several times, the first one counts.
            loss, answers = losses[0] if losses else (None, None)
            return KerasStep(loss, answers, decreases)

    @contextmanager
    def _compiled(self, *, has_own_loops: bool = True) -> Iterator[list[tuple[float, Array]]]:
        """Compile the user's model for one eager step of SGD, and restore its attributes and variables afterwards.

        The yielded list receives the loss and the model's output whenever Keras computes the loss. Random layers get
        the same constant that the program gets in a check. With `has_own_loops`, recurrent layers run the traces of
        this object. Otherwise they keep those that `preparing.prepared` has given them for the whole build.
        """
        model = self.model
        losses = list[tuple[float, Array]]()
        # `compile` replaces attributes such as the optimizer and the loss. Those of nested models are saved, too.
        saved_attributes = [
            (vars(layer), dict(vars(layer))) for layer in layers_within(model) if isinstance(layer, keras.Model)
        ]
        saved_values = [(variable, variable.numpy()) for variable in (*model.variables, *model.metrics_variables)]
        loss, loss_weights = compiled_with(model) if self.compiled is not None else (None, None)
        if loss is not None and not tree.is_nested(loss):
            outputs = getattr(model, "outputs", None) or ()
            if len(outputs) > 1:  # one loss that stands for all outputs is repeated for each
                loss = tree.map_structure(lambda _: loss, loss_weights if tree.is_nested(loss_weights) else outputs)
        try:
            # The base class's method is called, because a subclass may define a `compile` with other arguments.
            keras.Model.compile(
                model, keras.optimizers.SGD(1.0), loss, loss_weights, run_eagerly=True, jit_compile=False
            )
            loss_to_record = _TaskLoss(self.loss, self._steps) if self.compiled is None else loss_object(model)
            set_loss_object(model, _RecordingLoss(loss_to_record, losses))
            # As `fit` does, pass weights only if there are any.
            vars(model)["train_step"] = lambda data: type(model).train_step(
                model, tuple(part for part in data if part is not None)
            )
            convolution = patch.object(tf.nn, "convolution", safe_convolution)
            loops = self._loops.traced() if has_own_loops else nullcontext()
            # The ending may have been removed from a layer that `adapted` shares with this model, so it is put back.
            with restore_activations_temporarily(self.adapted), constant_noise(), convolution, loops:
                yield losses
        finally:
            for current, saved in saved_attributes:
                current.clear()
                current.update(saved)
            for variable, value in saved_values:
                variable.assign(value)


class _RecordingLoss:
    """Takes the place of a model's compiled loss, and appends its values to a list, with the model's output."""

    # Keras reads these attributes of a compiled loss.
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
    """A task's loss for the output of the user's model.

    `call` returns the losses [batch, *steps], to which Keras applies masks and weights.
    """

    def __init__(self, loss: KerasLoss, steps: tuple[int, ...]) -> None:
        super().__init__()
        self._loss = loss
        self._steps = steps

    def call(self, labels: Tensor, answers: Any) -> Tensor:
        return self._loss.each(labels, join_outputs([*map(self._logits, tree.flatten(answers))]), self._steps)

    def _logits(self, output: Tensor) -> Tensor:
        """Return the logits behind one output of the user's model, which may end in a softmax or a sigmoid."""
        if self._loss.ending is None:
            return output
        # Keras usually keeps the input of that activation. If not, the logits are computed back from the probabilities.
        if (known := logits_of(output)) is not None:
            return known
        return recover_logits(output, self._loss.ending)


def join_outputs(outputs: Any) -> Tensor:
    """Return a model's only output, or the numbers of its several outputs as one row for each example."""
    parts = tree.flatten(outputs)
    if len(parts) == 1:
        return parts[0]
    return tf.concat([tf.reshape(part, [len(part), -1]) for part in parts], 1)


def safe_convolution(
    x: Any, kernel: Any, strides: Any = None, *args: Any, convolve: Any = tf.nn.convolution, **settings: Any
) -> Any:
    """Do what `tf.nn.convolution` does, but apply the strides of a one-pixel kernel by slicing the input.

    With few channels, oneDNN's gradient of such a kernel writes outside its memory, and the process aborts.

    The default of `convolve` is bound on import, so it stays TensorFlow's own function while this one replaces it.
    """
    axes = len(kernel.shape) - 2
    # The kernel is [*axes, in, out]. The slices assume that the channels come last, as in "NHWC" and by default.
    if strides is not None and set(kernel.shape[:axes]) == {1} and (settings.get("data_format") or "C").endswith("C"):
        x = x[(slice(None), *(slice(None, None, int(step)) for step in np.broadcast_to(strides, axes)))]
        strides = 1
    return convolve(x, kernel, strides, *args, **settings)
