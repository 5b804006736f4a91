"""A task's Keras model with its optimiser: it trains an epoch, evaluates, and exports the state for a checkpoint.

`fitting.py` decides how many epochs to run. A model that begins with frozen layers is split in two: the *front* has
those layers and runs under LiteRT, and the *head* is the rest, which Keras trains on the front's output, the
*features*.

*Rounded* features are stored in one byte each, and come from a backbone that is slow to run. A *view* is an augmented
copy of a detector's image with its boxes, and a *mosaic* is a view that combines four images. *Fixed* views are made
once, so that their features can be cached. A *spec* (`TaskSpec`) describes a model's inputs, labels and weights. An
example has *steps* if each of its positions has its own label; these are not training steps.

TensorFlow and the modules that need it are imported inside functions, so that importing this module does not load it.
This `Learner` has nothing to do with the learners of federated runs, such as boosted trees.
"""

import math
import os
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager, nullcontext
from functools import partial
from pathlib import Path
from typing import Any, Final, cast

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.common.cores import usable_cores
from edgetrain.contracts import SAMPLE_WEIGHT, TaskSpec, TensorSpec
from edgetrain.errors import TrainingJobInvalid
from edgetrain.models.detection.centres import with_mirrored
from edgetrain.models.detection.views import GENTLE, STRONG, FixedView, Views, stacked
from edgetrain.models.inference.raw_inputs import add_column_names
from edgetrain.models.runtime.features import Features, Seen, SharedCache, compute_features
from edgetrain.models.runtime.loading import load
from edgetrain.models.runtime.metrics.evaluation import scores_of
from edgetrain.models.runtime.stored_examples import NOTHING_BESIDE, Beside, weigh_answers
from edgetrain.models.runtime.weighting import weighting_of
from edgetrain.models.warm_start.carry import plan_carry
from edgetrain.models.warm_start.layers import CannotCarry
from edgetrain.tasks.base import Task
from edgetrain.tasks.calls import built_model
from edgetrain.tasks.compiler.built_programs import add_input_names
from training_jobs.channels import BaseVersion
from training_jobs.folders import FEATURES_VARIABLE
from training_jobs.hyperparameters import Hyperparameters

#: Steps until the learning rate reaches its maximum, but at most a tenth of all steps.
WARM_UP_STEPS: Final = 100
#: Examples whose losses are measured in one call. A call of a detector's loss runs some thousand operators,
#: however small its batch is.
LOSSES_AT_ONCE: Final = 128
#: The last epochs have no mosaics, so that training ends on realistic images. They are `epochs` divided by this number.
PLAIN_EPOCHS_DIVISOR: Final = 10
#: The views of a detector with rounded features, unless its task has `fixed_views`. Clients use the same.
PLAIN_VIEWS: Final = (FixedView(), FixedView(mirrored=True))


class Learner:
    """A task's model with its optimiser and its training examples.

    If the model begins with frozen layers, a step runs only the rest of it.
    Unless `views` asks for new augmentations in each epoch, the frozen layers' output is computed once and cached.

    Args:
        task: the task whose model is trained.
        name: the name of one of its models.
        x: the examples.
        y: their labels.
        rows: the indices of the examples that an epoch trains on. An index may occur several times.
        hyperparameters: the job's settings.
        sample_weight: the weight of each example in the loss, if they have any.
    """

    def __init__(
        self,
        task: Task,
        name: str,
        x: Array,
        y: Array,
        rows: Array,
        hyperparameters: Hyperparameters,
        sample_weight: Array | None = None,
    ) -> None:
        import keras
        import tensorflow as tf

        from edgetrain.tasks.compiler.exporting import seeded
        from edgetrain.tasks.compiler.preparing import program_spec
        from edgetrain.tasks.tuning import unfreeze
        from training_jobs.optimizer import Optimizer

        # A job that resumes from a checkpoint must arrive at the same model as one that was never interrupted.
        tf.config.experimental.enable_op_determinism()
        # The steps: choose the devices and the schedule of the learning rate, build the model, split off its frozen
        # front, compile the head, and open the cache of features.
        devices = gpus()
        strategy = tf.distribute.MirroredStrategy(devices) if len(devices) > 1 else tf.distribute.get_strategy()
        replicas = strategy.num_replicas_in_sync
        self._batch_size = hyperparameters.batch_size * replicas
        self._x = x
        self._y = y
        self._hyperparameters = hyperparameters
        self._rows = rows
        # `-(-a // b)` rounds up, because the last batch of an epoch is filled up.
        steps = hyperparameters.epochs * -(-len(rows) // self._batch_size)
        warm_up = min(WARM_UP_STEPS, steps // 10)
        # Each GPU adds a batch to the step, so the rate grows with their number.
        peak_rate = hyperparameters.learning_rate * replicas
        # The rate rises linearly to its peak in `warm_up` steps, and then falls to zero along a half cosine.
        rate = keras.optimizers.schedules.CosineDecay(
            peak_rate / (warm_up + 1), steps - warm_up, warmup_target=peak_rate, warmup_steps=warm_up
        )

        def loss(labels: Any, answers: Any) -> Any:
            """Return the loss of each example of a batch, or of each of its steps. Keras weights and averages them.

            The task's loss needs a fixed batch size. If Keras does not know it, it is that of one device.
            """
            size = answers.shape[0] or hyperparameters.batch_size
            shape = self.model.output_shape[1:]  # Keras drops the axis of a single column
            return self._loss.each(
                tf.ensure_shape(labels, [size, *labels.shape[1:]]), tf.reshape(answers, [size, *shape]), self._steps
            )

        # "Mirrored" means copied to each GPU here, and has nothing to do with flipped images.
        def build_mirrored() -> Any:
            with strategy.scope():
                return built_model(task, name)

        built = seeded(build_mirrored, hyperparameters.seed)
        task = self.task = built.task
        # The model without a final softmax or sigmoid. Its loss and metrics are attached to it.
        self.model = built.adapted
        self._loss = self.model.loss
        #: The variables of pretrained layers that learn.
        self.tuned = unfreeze(self.model) if hyperparameters.tune_backbone else []
        with strategy.scope():
            # `halves` has the frozen front and the trainable head, or is None if the model is not split.
            spec, halves = program_spec(task, name, self.model)
            self.spec = add_input_names(spec, task)
            self._head = self.model if halves is None else halves.head
            muon = hyperparameters.optimizer == "muon"
            self._head.compile(Optimizer(rate, self.tuned, muon=muon, global_clipnorm=task.client.clip_norm), loss)
            self._head.optimizer.build(self._head.trainable_variables)
        self.model.loss = self._loss  # `compile` may have replaced it
        #: The steps of an example if each has its own weight or mask, which Keras applies.
        self._steps = self.spec.steps if self.spec.weighted else ()
        self._weights = self.compute_label_weights(y, sample_weight)
        # The front is exported for a fixed batch size, `program_batch`. One image is enough work for a call, and fills
        # a batch of any size without a remainder.
        front_spec = self.spec.model_copy(update={"program_batch": 1}) if self.spec.kind == "detection" else self.spec
        self.features = _open_features(None if halves is None else halves.front, front_spec)
        self._infer = tf.function(partial(self._head, training=False))
        #: The features and the labels of all fixed views of the training examples, and the first row of each view.
        self._fixed: tuple[Seen, Array, Array] | None = None

    def load_base_weights(self, base: BaseVersion) -> tuple[str, ...]:
        """Start from the weights of an earlier training, and return what the user should know about that.

        `plan_carry` adapts the weights if the classes, the columns or the network have changed since then.

        Raises:
            TrainingJobInvalid: they cannot be carried over to this model.
        """
        from edgetrain.tasks.compiler.variables import program_variables, program_weights

        variables = program_variables(self.model)
        tuned = {id(variable) for variable in self.tuned}
        # The new spec gets the names of the data's columns, by which weights are carried over to other columns.
        new = add_column_names(self.spec, base.index)
        # The base weights' shapes, in the order of this model's variables. They describe a base that has no spec.
        tensors = [TensorSpec(name=name, shape=array.shape) for name, array in base.weights.items()]
        places = {name: place for place, name in enumerate(variables)}
        tensors.sort(key=lambda tensor: places.get(tensor.name, -1))
        # Weights without a description are taken to belong to this very task and model.
        # Their `plan`, the list of the model's operators, is unknown.
        old = base.spec or new.model_copy(update={"weights": tuple(tensors), "plan": ()})
        # Functions that run the old and the new frozen layers, so that `plan_carry` can compare their output.
        fronts = None
        if base.program is not None and old.features and new.features:
            fronts = partial(compute_features, base.program, old), self.features.uncached
        try:
            # The tuned variables are optional: a base version in which they were frozen does not have them.
            carry = plan_carry(
                old, new, fronts, [name for name, variable in variables.items() if id(variable) in tuned]
            )
        except CannotCarry as error:
            raise TrainingJobInvalid(f"the base version cannot be used: {error}") from error
        for name, array in carry.apply(base.weights, program_weights(self.model)).items():
            variables[name].assign(array)
        return () if base.spec is None else carry.notes

    def epoch(self, number: int) -> float:
        """Train for one epoch, and return the mean loss.

        `number` counts from 0, and seeds the shuffling and the augmentation.
        """
        with self._make_batches(number) as batches:
            return float(self._head.fit(batches, verbose=0, shuffle=False).history["loss"][-1])

    def _make_batches(self, epoch: int) -> AbstractContextManager[Any]:
        """Return a context manager that yields an epoch's shuffled batches as a `tf.data` data set."""
        from training_jobs.batches import gather_batches, prefetch_batches, shuffle_into_batches

        rng = np.random.default_rng([self._hyperparameters.seed, epoch])
        order = shuffle_into_batches(self._rows, self._batch_size, rng)
        weights = [] if self._weights is None else [self._weights]
        # A detector gets new views in each epoch if `views` asks for them, or if it has no features to cache. Other
        # models without features train on their examples as they are, and all the rest on cached features.
        if self.spec.kind == "detection" and (self._hyperparameters.views or self.spec.features is None):
            return prefetch_batches(len(order), self._make_view_batcher(order, epoch))
        if self.spec.features is None:
            return nullcontext(gather_batches(order, self._x, self._y, *weights))
        # `seen(rows)` returns features. `order` is [batches, batch size], and `starts` has the first row of each view.
        seen, labels, starts = self._get_fixed_views()
        # Each example appears in one of its fixed views, drawn at random.
        order = order + starts[rng.integers(len(starts), size=order.shape)]
        return prefetch_batches(
            len(order), lambda at: (seen(order[at]), *(each[order[at]] for each in (labels, *weights)))
        )

    def _make_view_batcher(self, order: Array, epoch: int) -> Callable[[int], tuple[Array, Array]]:
        """Return a function that makes batch n of `order` from newly augmented images.

        Mosaics never include a validation image.
        """
        hyperparameters = self._hyperparameters
        has_mosaics = (
            hyperparameters.views and epoch < hyperparameters.epochs - hyperparameters.epochs // PLAIN_EPOCHS_DIVISOR
        )
        strength = STRONG if hyperparameters.views else GENTLE
        # A mosaic combines an image with others, which are drawn from `partners`.
        partners = self._rows if has_mosaics else ()
        views = Views(self._x, self._y, strength, hyperparameters.mirror, partners)

        def make_batch(number: int) -> tuple[Array, Array]:
            # Each batch has its own generator, so that its views do not depend on when the background thread makes it.
            rng = np.random.default_rng([hyperparameters.seed, epoch, 1 + number])
            images, objects = stacked([views.of(row, rng) for row in order[number]])
            return self.features.compute_views(images), objects

        return make_batch

    def _get_fixed_views(self) -> tuple[Seen, Array, Array]:
        """Return the cached features and labels of the fixed views of all examples, and the first row of each view."""
        from training_jobs.batches import add_fixed_views

        # Only detectors have augmented views. Other models have one view, the examples themselves, from row 0.
        if self._fixed is None and self.spec.kind != "detection":
            self._fixed = self.features.of(self._x), self._y, np.zeros(1, np.int64)
        if self._fixed is None:
            seed = self._hyperparameters.seed
            mirror = self._hyperparameters.mirror
            # None asks for the default views, which are mild random changes.
            wanted = getattr(self.task, "fixed_views", PLAIN_VIEWS if self.spec.has_rounded_features else None)
            x, y, starts = add_fixed_views(self._x, self._y, seed, mirror=mirror, wanted=wanted)
            # Flipped images are not stored: with `mirror`, row `len(x) + i` means image `i` flipped, and
            # `with_mirrored` appends the boxes for these rows.
            self._fixed = self.features.of(x, mirrored=mirror), with_mirrored(y) if mirror else y, starts
        return self._fixed

    def compute_label_weights(self, y: Array, sample_weight: Array | None) -> Array | None:
        """Return the weight of each label in the loss, or None if the task has no weights."""
        spec = self.spec
        return weighting_of(y, self._steps, None, spec.class_weight, sample_weight).weights if spec.weighted else None

    def evaluate(
        self, part: str, x: Array, y: Array, weights: Array | None = None, beside: Beside = NOTHING_BESIDE
    ) -> dict[str, float]:
        """Return the loss and the task's metrics on `x` and `y`, prefixed with `part`.

        `part` names the examples, such as "validation". `weights` are those of the labels in a loss as in training. The
        sample weights in `beside` count in the metrics, and without `weights` in the loss, too.
        """
        size = self._hyperparameters.batch_size
        answers = self.predict(x)
        # The losses are computed on whole batches, so examples are repeated to fill the last one, and cut off below.
        filled = _pad_to_whole_batches(len(x), size)
        step = size * max(1, LOSSES_AT_ONCE // size)
        parts = [filled[begin : begin + step] for begin in range(0, len(filled), step)]
        losses = np.concatenate([np.asarray(self._loss.each(y[rows], answers[rows], self._steps)) for rows in parts])
        counted = self.compute_label_mask(x)
        if weights is not None:
            scores = {"loss": _compute_masked_mean(losses[: len(x)] * weights, counted)}
        else:
            factors = (
                beside.get(SAMPLE_WEIGHT) if self.spec.kind == "detection" else weigh_answers(beside, answers, counted)
            )
            scores = {"loss": _compute_masked_mean(losses[: len(x)], counted if factors is None else factors)}
        # A diverged model gets no further metrics. `fit` raises an error for its loss.
        if math.isfinite(scores["loss"]):
            scores |= scores_of(self.spec, answers, y, self._compute_custom_metrics, counted, beside=beside)
        return {f"{part}_{name}": value for name, value in scores.items()}

    def predict(self, x: Array) -> Array:
        """Return the model's outputs for `x` in inference mode."""
        seen = self.features.of(x)
        size = self._hyperparameters.batch_size
        # All batches have the same shape, so that TensorFlow traces the function only once.
        batches = (np.asarray(seen(rows), np.float32) for rows in _pad_to_whole_batches(len(x), size).reshape(-1, size))
        with _disable_fusion():
            answers = np.concatenate([np.asarray(self._infer(batch)) for batch in batches])[: len(x)]
        return np.maximum(answers, 0) if self.spec.non_negative else answers

    def compute_label_mask(self, x: Array) -> Array | None:
        """Return which labels are not padding, or None if the model masks nothing."""
        from edgetrain.tasks.keras_internals import get_keras_mask

        # `masked` refers to Keras's mask of padded steps, and not to the masks of secure aggregation.
        if not self.spec.masked:
            return None
        batches = np.split(x.astype(np.float32), range(LOSSES_AT_ONCE, len(x), LOSSES_AT_ONCE))
        return np.concatenate([np.asarray(get_keras_mask(self.model(batch, training=False))) for batch in batches])

    def _compute_custom_metrics(self, y: Array, answers: Array, counted: Array | None) -> dict[str, float]:
        """Return the metrics that the task defines as functions."""
        custom_metrics = self.model.own_metrics
        return {
            name: _compute_masked_mean(np.asarray(measure.each(y.astype(np.float32), answers, self._steps)), counted)
            for name, measure in custom_metrics.items()
        }

    def export_state(self) -> dict[str, Array]:
        """Return everything that a training step changes, by variable path: the weights and the optimiser's state."""
        return {variable.path: np.asarray(variable.numpy()) for variable in self._list_variables()}

    def restore(self, tensors: Mapping[str, Array]) -> None:
        """Set the weights and the optimiser's state to those from `export_state`."""
        for variable in self._list_variables():
            variable.assign(tensors[variable.path])

    def release_model(self) -> Any:
        """End the training, and return the model without its optimiser and compiled loss, which others could not load.

        It is not a copy, because Keras cannot copy every layer of a user.
        """
        from edgetrain.tasks.keras_internals import undo_compile

        undo_compile(self.model)
        return self.model

    def _list_variables(self) -> list[Any]:
        """Return the variables of the part of the model that is trained, followed by those of its optimizer."""
        return [*self._head.variables, *self._head.optimizer.variables]


@contextmanager
def _disable_fusion() -> Iterator[None]:
    """Keep TensorFlow from fusing the operators of graphs: with oneDNN, it gets some slopes of LeakyReLU wrong."""
    import tensorflow as tf

    before = tf.config.optimizer.get_experimental_options().get("remapping")
    tf.config.optimizer.set_experimental_options({"remapping": False})
    try:
        yield
    finally:
        tf.config.optimizer.set_experimental_options({"remapping": before})


def _compute_masked_mean(values: Array, counted: Array | None) -> float:
    """Return the mean of the values, each by its weight in `counted`, which is 0 or false for padding."""
    if counted is None:
        return float(values.mean())
    # The value of a whole example counts by the weights of its steps.
    factors = counted.reshape(*values.shape, -1).sum(-1)
    return float(np.average(values[factors > 0], weights=factors[factors > 0]))


def _pad_to_whole_batches(examples: int, size: int) -> Array:
    """Return the indices of all examples, followed by the first ones again until the last batch of `size` is full."""
    return np.arange(-(-examples // size) * size) % examples


def _open_features(front: Any, spec: TaskSpec) -> Features:
    """Return the cache for the output of a model's frozen first layers, if any.

    LiteRT runs them several times as fast as TensorFlow.
    """
    from edgetrain.tasks.compiler.exporting import export_front

    if front is None:
        # Without frozen layers, the spec has no features, and `Features` never uses its interpreters.
        return Features(cast("Any", None), spec)
    program = export_front(front, spec)
    # `train --local` names a folder in which rounded features are shared with other processes.
    folder = os.environ.get(FEATURES_VARIABLE)
    shared = SharedCache(Path(folder), program) if folder and spec.has_rounded_features else None
    return Features(load(program, usable_cores()), spec, limits.JOB_FEATURES_BYTES, shared)


def gpus() -> list[str]:
    """Return TensorFlow's names of the machine's GPUs."""
    import tensorflow as tf

    return [device.name for device in tf.config.list_logical_devices("GPU")]
