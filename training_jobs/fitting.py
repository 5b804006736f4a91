"""Train with Keras: the core of the central trainer."""

import math
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from types import MappingProxyType
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain.contracts import TaskSpec
from edgetrain.errors import ModelDiverged, TrainingJobInvalid
from edgetrain.runtime.evaluation import scores_of
from edgetrain.tasks.base import Examples, Task
from edgetrain.tasks.building import task_spec
from edgetrain.tasks.calls import build_model
from edgetrain.tasks.silence import quiet
from training_jobs.checkpoints import Checkpoints, State, job_of
from training_jobs.hyperparameters import Hyperparameters
from training_jobs.time_limit import TimeIsUp, TimeLimit

#: Measured parts of the data: prefixes of their metrics' names.
VALIDATION, TEST = "validation", "test"
#: Steps until the learning rate reaches its maximum, but at most a tenth of all steps.
WARM_UP_STEPS: Final = 100
#: Fraction of corrected examples in an epoch: people correct few pictures, and the model is wrong in these.
CORRECTED_SHARE: Final = 0.25
#: Examples whose losses are measured in one call. A call of a detector's loss runs some thousand operators, however small its batch is.
LOSSES_AT_ONCE: Final = 128

Array = npt.NDArray[Any]
Say = Callable[[str], None]


@dataclass(frozen=True)
class Fitted:
    """A trained Keras model with its spec and metrics: those of the test set by their own names, the others as they were printed."""

    model: Any
    spec: TaskSpec
    metrics: dict[str, float]
    history: tuple[dict[str, float], ...]


def fit(
    task: Task,
    name: str,
    data: Examples,
    wanted: Hyperparameters,
    checkpoints: Path,
    say: Say,
    *,
    base: Mapping[str, Array] = MappingProxyType({}),
    corrected: Sequence[int] = (),
    began: float | None = None,
) -> Fitted:
    """Train with Adam until the validation loss has not improved for `patience` epochs, or the time is up; keep the best epoch's weights.

    The same examples and hyperparameters give the same model on one type of machine, however often the job was interrupted. With several
    GPUs each processes one batch, and the learning rate is multiplied by their number (Goyal et al., "Accurate, Large Minibatch SGD", 2017,
    section 2.1). `say` gets a line of metrics for each epoch. `base` are initial weights, by their names in a program. `corrected` are
    examples (by their numbers) that are used more often: they make up at least `CORRECTED_SHARE` of an epoch. `began` is the start of the
    instance's time (default: now).

    Raises:
        TrainingJobInvalid: `base` does not fit this model, or no epoch ended in time.
        ModelDiverged: the loss is not finite.
    """
    train, validation = split(len(data.y), wanted)
    train = more_often(train, corrected)
    with quiet():
        job = _Job(task, name, data, wanted, train)
    job.begin_with(base)
    settings = {**wanted.model_dump(exclude={"max_seconds"}), "model": name}
    identity = job_of(settings, data.x, data.y, *base.values())
    kept = Checkpoints(checkpoints, identity)
    state, checkpoint = State(job=identity), kept.newest()
    limit = TimeLimit(wanted.max_seconds, time.time() if began is None else began)
    if checkpoint is not None:
        state = checkpoint[0]
        job.restore(checkpoint[1])
        limit.resume(state.seconds)
        say(f"continuing after epoch {state.epoch}")
    while state.epoch < wanted.epochs and state.epoch - state.best < wanted.patience:
        if state.epoch and not limit.has_room():
            say(f"stopping after epoch {state.epoch}: the next one would not end within {wanted.max_seconds} seconds")
            break
        try:
            with limit.epoch():
                metrics = {
                    "train_loss": job.epoch(state.epoch),
                    **job.measured(VALIDATION, data.x[validation], data.y[validation]),
                }
        except TimeIsUp as error:
            if not state.epoch:
                raise TrainingJobInvalid(
                    f"no epoch ended within {wanted.max_seconds} seconds: expected a larger max_seconds or a faster instance"
                ) from error
            say(f"stopping in epoch {state.epoch + 1}: {wanted.max_seconds} seconds are over")
            break
        say(f"epoch={state.epoch + 1} {pairs(metrics)}")
        if not all(map(math.isfinite, metrics.values())):
            raise ModelDiverged(
                f"the loss is not finite after {state.epoch + 1} epochs: a smaller learning rate may help"
            )
        history = (*state.history, metrics)
        losses = [epoch[f"{VALIDATION}_loss"] for epoch in history]
        best = 1 + int(np.argmin(losses))
        state = state.model_copy(update={"history": history, "best": best, "seconds": limit.used})
        kept.write(state, job.tensors())
    job.restore(kept.tensors_of(state.best))
    tested = job.measured(TEST, data.test_x, data.test_y)
    say(f"kept epoch={state.best} {pairs(tested)}")
    own = {name.removeprefix(f"{TEST}_"): value for name, value in tested.items()}
    return Fitted(
        job.without_optimiser(),
        job.spec,
        {**own, **state.history[state.best - 1], "epochs": float(state.epoch)},
        state.history,
    )


class _Job:
    """The model with its optimiser."""

    def __init__(self, task: Task, name: str, data: Examples, wanted: Hyperparameters, rows: Array) -> None:
        import keras
        import tensorflow as tf

        from edgetrain.tasks.exporting import seeded, with_layers_of
        from edgetrain.tasks.variables import weight_specs

        tf.config.experimental.enable_op_determinism()
        devices = gpus()
        strategy = tf.distribute.MirroredStrategy(devices) if len(devices) > 1 else tf.distribute.get_strategy()
        replicas = strategy.num_replicas_in_sync
        self._size, self._data, self._wanted, self._rows = wanted.batch_size * replicas, data, wanted, rows
        steps = wanted.epochs * -(-len(rows) // self._size)
        warm_up = min(WARM_UP_STEPS, steps // 10)
        highest = wanted.learning_rate * replicas
        rate = keras.optimizers.schedules.CosineDecay(
            highest / (warm_up + 1), steps - warm_up, warmup_target=highest, warmup_steps=warm_up
        )

        def loss(labels: Any, answers: Any) -> Any:
            """Compute the loss of a batch. The losses need its size; if Keras does not know it, it is one device's batch."""
            size = answers.shape[0] or wanted.batch_size
            shape = self.model.output_shape[1:]  # Keras drops the axis of a single column
            return self._loss(tf.ensure_shape(labels, [size, *labels.shape[1:]]), tf.reshape(answers, [size, *shape]))

        def on_every_device() -> Any:
            with strategy.scope():
                return build_model(task, name)

        self.model = seeded(on_every_device, wanted.seed)
        self._loss = self.model.loss
        with strategy.scope():
            self.model.compile(keras.optimizers.Adam(rate, global_clipnorm=task.client.clip_norm), loss)
            self.model.optimizer.build(self.model.trainable_variables)
        spec = task_spec(task, name, weight_specs(self.model), self._loss.given)
        self.spec = with_layers_of(self.model, spec)

    def begin_with(self, base: Mapping[str, Array]) -> None:
        """Load the weights of another training."""
        if not base:
            return
        from edgetrain.tasks.variables import program_variables

        variables = program_variables(self.model)
        shapes = {name: tuple(variable.shape) for name, variable in variables.items()}
        # Versions of earlier releases have no statistics: in this case the new model's start from scratch.
        shapes = {name: shape for name, shape in shapes.items() if name in base or name not in self.spec.statistics}
        if {name: array.shape for name, array in base.items()} != shapes:
            raise TrainingJobInvalid("the base version's weights belong to another model, or to other classes")
        for name in shapes:
            variables[name].assign(base[name])

    def epoch(self, number: int) -> float:
        """Train on all examples once; return the mean loss."""
        from training_jobs.batches import batches_of_epoch

        batches = batches_of_epoch(
            self._data.x,
            self._data.y,
            self._rows,
            self._size,
            self._wanted.seed,
            number,
            pictures=self.spec.kind == "detection",
            mirror=self._wanted.mirror,
        )
        return float(self.model.fit(batches, verbose=0, shuffle=False).history["loss"][-1])

    def measured(self, part: str, x: Array, y: Array) -> dict[str, float]:
        """Return the loss and the task's metrics on a part of the data."""
        size = self._wanted.batch_size
        filled = np.arange(-(-len(x) // size) * size) % len(x)  # the losses need complete batches
        answers = np.concatenate([self._predict(x[rows]) for rows in filled.reshape(-1, size)])
        step = size * max(1, LOSSES_AT_ONCE // size)
        parts = [slice(begin, begin + step) for begin in range(0, len(filled), step)]
        losses = np.concatenate([np.asarray(self._loss(y[filled[rows]], answers[rows])) for rows in parts])
        scores = {"loss": float(losses[: len(x)].mean())}
        if math.isfinite(scores["loss"]):
            scores |= scores_of(self.spec, answers[: len(x)], y, self._own_metrics)
        return {f"{part}_{name}": value for name, value in scores.items()}

    def _predict(self, batch: Array) -> Array:
        """Return the model's answers for a batch. Every device computes all of them."""
        return np.asarray(self.model.predict_on_batch(batch.astype(np.float32)))[: len(batch)]

    def _own_metrics(self, y: Array, answers: Array) -> dict[str, float]:
        """Return the metrics that the task defines as functions."""
        own = self.model.own_metrics
        return {name: float(np.mean(measure(y.astype(np.float32), answers))) for name, measure in own.items()}

    def tensors(self) -> dict[str, Array]:
        """Return everything that a step changes."""
        return {variable.path: np.asarray(variable.numpy()) for variable in self._variables()}

    def restore(self, tensors: Mapping[str, Array]) -> None:
        """Restore the result of `tensors`."""
        for variable in self._variables():
            variable.assign(tensors[variable.path])

    def without_optimiser(self) -> Any:
        """Return a model without the optimiser, which can be loaded anywhere: a saved optimiser would include our own loss."""
        alone = type(self.model).from_config(self.model.get_config())
        if not alone.built:  # since Keras 3.16 the caller has to do this
            alone.build(self.model.input_shape)
        alone.set_weights(self.model.get_weights())
        alone.loss, alone.own_metrics = self._loss, self.model.own_metrics
        return alone

    def _variables(self) -> list[Any]:
        return [*self.model.variables, *self.model.optimizer.variables]


def gpus() -> list[str]:
    """Return TensorFlow's names of the machine's GPUs."""
    import tensorflow as tf

    return [device.name for device in tf.config.list_logical_devices("GPU")]


def split(examples: int, wanted: Hyperparameters) -> tuple[Any, Any]:
    """Return the row numbers for training, and those for validation. A single example is used for both."""
    order = np.random.default_rng(wanted.seed).permutation(examples)
    held_out = min(max(1, round(wanted.validation_share * examples)), max(1, examples - 1))
    return (order[held_out:] if examples > 1 else order), order[:held_out]


def more_often(rows: Array, corrected: Sequence[int]) -> Array:
    """Return the rows, with those of `corrected` repeated until they reach their fraction of an epoch."""
    few = rows[np.isin(rows, corrected)]
    if not len(few):
        return rows
    others = len(rows) - len(few)
    times = math.ceil(CORRECTED_SHARE / (1 - CORRECTED_SHARE) * others / len(few))
    return np.concatenate([rows, *[few] * (times - 1)])


def pairs(metrics: Mapping[str, float]) -> str:
    """Format metrics as `name=value`, which `METRIC_DEFINITIONS` match."""
    return " ".join(f"{name}={value:.6g}" for name, value in metrics.items())
