"""Run a training program in this process: train on a client's examples, and infer.

A *training program* is a .tflite file that was compiled from the task's Keras model, so that training needs no
TensorFlow (ADR 2). This module checks the inputs and runs the loop over the batches. An *engine*, in C or in LiteRT,
computes each step, and `steps.py` has the equations.

If the model begins with frozen layers, their output, the *features*, is computed separately and cached. The engine then
trains only the layers after them.

`spec.seen` describes what a step gets for one example: the features, or else the input. `spec.program_batch` is the
fixed number of examples that the program computes at once. *Statistics* are weights that change without a gradient,
such as moving means. A *view* is a random augmentation of a detector's image. Two other kinds of training occur in
comments: a *trainer* is a user's own training code, and a *learner*, such as boosted trees, needs only sums over the
examples.
"""

import math
import time
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from copy import copy
from dataclasses import dataclass
from functools import partial
from itertools import tee
from pathlib import Path
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain import limits
from edgetrain.common.array_types import Array, Float32
from edgetrain.contracts import SAMPLE_WEIGHT, SOURCES, ClientSettings, TaskSpec
from edgetrain.errors import DataInvalid, TrainingFailed
from edgetrain.federated.privacy.example_settings import find_dp_sgd_obstacle
from edgetrain.federated.scaling.scaler import Scaler
from edgetrain.models.detection.centres import with_mirrored
from edgetrain.models.detection.views import STRONG, Views
from edgetrain.models.runtime import signatures
from edgetrain.models.runtime.engines import Engine, EngineName, native_engine
from edgetrain.models.runtime.features import Features, Seen, SharedCache
from edgetrain.models.runtime.label_free import add_clip_norms, has_surprising_labels
from edgetrain.models.runtime.labels import CHECKS
from edgetrain.models.runtime.litert_engine import LiteRTEngine
from edgetrain.models.runtime.loading import check_signatures, classes_of, load
from edgetrain.models.runtime.metrics.custom_metrics import own_metrics
from edgetrain.models.runtime.optimizers import Optimizer, optimizer_of
from edgetrain.models.runtime.own_data import Inputs, as_array
from edgetrain.models.runtime.private_steps import NoisyGradients, secret_draws
from edgetrain.models.runtime.steps import Batch, Correction, Part, Rows, Rule, batches, count_for_dp_sgd
from edgetrain.models.runtime.viewed import Viewed
from edgetrain.models.runtime.weighting import Weighting, weighting_of

#: Batches, each with its learning rate.
Planned = Iterable[tuple[Rows, float]]
#: The most batches whose features are in memory at once during inference.
INFERRED_AT_ONCE: Final = 8
#: Inputs that are standardised together: enough to amortise the calls, while they stay in a core's cache.
SCALED_AT_ONCE: Final = 1 << 15
#: A batch with at most this many inputs is fetched at once, which is faster than part by part.
MAX_FETCHED_INPUTS: Final = 1 << 18
#: The optimiser of a larger model is not kept between trainings, because of its memory.
MAX_SPARE_PARAMETERS: Final = 1 << 17


@dataclass(frozen=True)
class Outcome:
    """The result of training.

    `loss` is the mean over all examples of all steps, each measured before its step, or None if there was no step
    or the settings have `example_privacy`; `stopped` says that the deadline ended the training between two batches.
    `notes` are for the owner of the examples.
    """

    weights: dict[str, Float32]
    loss: float | None
    steps: int
    stopped: bool
    notes: tuple[str, ...] = ()
    #: The number of examples, from a trainer that counts them itself.
    examples: int | None = None
    #: The figures that a trainer declares.
    train_metrics: dict[str, float] | None = None


class TrainingProgram:
    """A program with its `task.json`. Not thread-safe."""

    def __init__(
        self,
        program: bytes,
        spec: TaskSpec,
        engine: EngineName | None = None,
        threads: int = 1,
        cache: Path | None = None,
    ) -> None:
        """Load a program.

        Args:
            program: the .tflite file.
            spec: its `task.json`.
            engine: the engine for its steps. By default they run in C if possible.
            threads: the most threads to compute in. No result depends on their number.
            cache: a folder in which features outlast this process.

        Raises:
            ProgramInvalid: it is not a program, or its signatures or its plan do not match `spec`.
        """
        self.spec = spec
        self._interpreters = load(program, threads)
        self._interpreter = self._interpreters.first
        # These are the batch size of inference, and the shape of the output for one example.
        self._infer_batch, self._answer = check_signatures(self._interpreter, spec)
        self.classes = classes_of(spec, self._answer)
        self._check_labels = CHECKS[spec.kind]
        self._engine = self._new_engine(engine)
        self._features = Features(
            self._interpreters, spec, shared=None if cache is None else SharedCache(cache, program)
        )
        #: Positions of the learned weights; the others are statistics.
        self._learned = [i for i, tensor in enumerate(spec.weights) if tensor.name not in spec.statistics]
        #: Positions of the weights that training must not change.
        self._fixed: Sequence[int] = ()
        self._draws = np.random.default_rng(0)
        #: The last optimiser's settings, and the optimiser itself, for `_restart_optimizer`.
        self._spare: tuple[object, Optimizer | None] = None, None

    @property
    def threads(self) -> int:
        """Return in how many threads it computes at most."""
        return self._interpreters.threads

    def use_threads(self, threads: int) -> None:
        """Change the number of threads.

        The features that it has computed are kept. Do not call it during a training.
        """
        if threads != self.threads:
            self._interpreters.use_threads(threads)
            self._engine = self._new_engine(self._engine.name)

    def skip_frozen_layers(self) -> "TrainingProgram":
        """Return a program that takes the output of the frozen layers as its examples.

        It shares this one's engine and threads.
        """
        head = copy(self)
        head.spec = self.spec.model_copy(update={"x": self.spec.seen, "features": None})
        head._features = Features(self._interpreters, head.spec)
        return head

    def fix_other_weights(self, trained: Collection[str]) -> "TrainingProgram":
        """Return a program whose steps change only the `trained` weights. It shares this one's engine and threads."""
        limited = copy(self)
        limited._fixed = [i for i, tensor in enumerate(self.spec.weights) if tensor.name not in trained]
        return limited

    def _new_engine(self, name: EngineName | None) -> Engine:
        return native_engine(self.spec, name, self._answer, self.threads) or LiteRTEngine(
            self._interpreters, self.spec, self._infer_batch, self._answer
        )

    def train(
        self,
        base: Mapping[str, Float32],
        x: Inputs,
        y: Mapping[str, Array],
        settings: ClientSettings,
        rng: np.random.Generator,
        *,
        deadline: float | None,
        optimizer: Optimizer | None = None,
        correction: Correction | None = None,
        clock: Callable[[], float] = time.time,
        round_number: int = 1,
        scaler: Scaler | None = None,
    ) -> Outcome:
        """Train from `base` on shuffled batches of the examples.

        A batch smaller than the program's is masked. A larger one is split, and the gradients of its parts are added
        before the step. The returned loss is the client's own, without FedProx's term. With `example_privacy` the steps
        are those of DP-SGD (`edgetrain.models.runtime.private_steps`), and nothing depends on `rng`.

        Args:
            base: the weights to start from, by name.
            x: the inputs, [examples, ...].
            y: the targets by name, each [examples, ...]. A weighted program also takes `sample_weight`.
            settings: the learning rate, batch size, optimiser and so on.
            rng: shuffles the batches, and draws the numbers of layers such as Dropout.
            deadline: when to stop between two batches, in seconds of `clock`, or None.
            optimizer: the optimiser of an earlier training, to continue it. By default a new one is used.
            correction: a strategy's change to each step, such as a constant that is added to the gradient.
            clock: returns the time.
            round_number: the round, which decides whether DP-SGD clips label-free.
            scaler: standardises each example, after the frozen layers.

        Raises:
            DataInvalid: the examples or `base` do not match `spec`, or `example_privacy` cannot cover the program.
            TrainingFailed: the loss is not finite.
        """
        x = as_array(x)
        planned = _planned(x, settings, rng)
        return self.train_on(
            base,
            x,
            y,
            settings,
            planned,
            optimizer=optimizer,
            correction=correction,
            draws=rng,
            deadline=deadline,
            clock=clock,
            scaler=scaler,
            is_label_free=settings.label_free_from is not None and round_number >= settings.label_free_from,
        )

    def train_on(
        self,
        base: Mapping[str, Float32],
        x: Float32,
        y: Mapping[str, Array],
        settings: ClientSettings,
        planned: Planned,
        *,
        optimizer: Optimizer | None = None,
        correction: Correction | None = None,
        draws: np.random.Generator | None = None,
        deadline: float | None = None,
        clock: Callable[[], float] = time.time,
        scaler: Scaler | None = None,
        is_label_free: bool = False,
    ) -> Outcome:
        """Train as `train` does, but on `planned` batches, each with its own learning rate.

        Of `settings`, only those that change a single step are used. To continue an earlier training, pass its
        `optimizer` (`optimizer_for`); otherwise a new one is used. `draws` generates random numbers for layers such as
        Dropout, and chooses the views of images. With `is_label_free`, DP-SGD clips as in `label_free.py`.

        Raises:
            DataInvalid: the examples or `base` do not match `spec`, or `example_privacy` cannot cover the program.
            TrainingFailed: the loss is not finite.
        """
        sample_weights = y.get(SAMPLE_WEIGHT)
        y = self._checked(x, y)
        # First prepare the weights of the labels, the rule and the source of examples, and then take the steps.
        # `noisy_gradients` is None unless these are steps of DP-SGD.
        noisy_gradients = self._noisy_gradients(settings, len(x), 1.0 if scaler is None else scaler.gradient_unit)
        weighting = self._weighting(x, y, sample_weights, is_training=True)
        weigh = None
        if weighting is not None:
            weigh = weighting.of if noisy_gradients is None else weighting.of_each
        start = self._checked_weights(base)
        self._engine.set_weights(start)
        rule = self._rule(settings, optimizer or self._restart_optimizer(settings), start, correction or Correction())
        if noisy_gradients is None:
            self._draws = draws or np.random.default_rng(0)
        else:  # DP-SGD needs draws that cannot be repeated from the round's seed
            self._draws = secret_draws()
        planned, examples_of = self._examples(x, y, settings, planned)
        # A batch of several parts is fetched at once only if its inputs are plain rows of `x`, and few enough.
        is_in_memory = self.spec.features is None and not settings.views
        fetched_rows = MAX_FETCHED_INPUTS // self.spec.x.size if is_in_memory else 0
        loss_sum = 0.0
        examples = 0
        steps = 0
        stopped = False
        with self._engine.following(rule):
            for rows, learning_rate in planned:
                if deadline is not None and clock() >= deadline:
                    stopped = True
                    break
                batch = _batch(examples_of, weigh, rows)
                steps = steps + 1
                if scaler is not None:
                    batch = self._scale(batch, scaler)
                elif self.spec.program_batch < len(rows) <= fetched_rows:
                    batch = batch.fetch()
                if noisy_gradients is None:
                    loss = self._engine.step(batch, learning_rate, self._draws)
                    if not math.isfinite(loss):
                        raise TrainingFailed(f"the loss became {loss} in step {steps}: expected a number")
                    loss_sum = loss_sum + loss * len(rows)
                    examples = examples + len(rows)
                else:
                    if is_label_free:
                        batch = self._add_clip_norms(batch, settings)
                    self._engine.private_step(batch, noisy_gradients, learning_rate, self._draws)
                self._project()
                for i in self._fixed:
                    self._engine.weight(i)[...] = start[i]
        weights = dict(zip((tensor.name for tensor in self.spec.weights), self._engine.copied_weights(), strict=True))
        return Outcome(weights, loss_sum / examples if examples else None, steps, stopped, self._features.take_notes())

    def optimizer_for(self, settings: ClientSettings) -> Optimizer | None:
        """Return the optimiser before its first step, or None for plain SGD."""
        return optimizer_of((self.spec.weights[i].shape for i in self._learned), settings)

    def _restart_optimizer(self, settings: ClientSettings) -> Optimizer | None:
        """Return an optimiser before its first step, or None for plain SGD.

        A small model reuses the last one, because making it costs a client as much as a step.
        """
        kind = settings.optimizer, settings.of_optimizer
        last_kind, optimizer = self._spare
        if optimizer is not None and kind == last_kind:
            optimizer.restart()
            return optimizer
        optimizer = self.optimizer_for(settings)
        if self.spec.parameters <= MAX_SPARE_PARAMETERS:
            self._spare = kind, optimizer
        return optimizer

    def loss(
        self, weights: Mapping[str, Float32], x: Float32, y: Mapping[str, Array], sample_weight: Array | None = None
    ) -> float:
        """Return the mean loss over the examples, without training and without the weights of classes.

        `sample_weight` has a weight for each label, with 0 for padding. It applies if the program is `weighted`.

        Raises:
            DataInvalid: see `train`.
        """
        y = self._checked(x, y)
        self._engine.set_weights(self._checked_weights(weights))
        seen = self._features.of(x)
        step = self.spec.program_batch
        total = 0.0
        if sample_weight is not None and self.spec.weighted:
            y[SAMPLE_WEIGHT] = (sample_weight / sample_weight.mean()).astype(np.float32)
        elif (weighting := self._weighting(x, y, None, is_training=False)) is not None:
            y[SAMPLE_WEIGHT] = weighting.of(np.arange(len(x)))
        batches_of_rows = np.split(np.arange(len(x)), range(step, len(x), step))
        losses = self._engine.losses(((seen(rows), _rows(y, rows)) for rows in batches_of_rows), self._draws)
        for rows, loss in zip(batches_of_rows, losses, strict=True):
            total += len(rows) * loss
        return total / len(x)

    def infer(self, weights: Mapping[str, Float32], x: Array) -> Float32:
        """Return the network's output for x [examples, ...].

        It is logits [examples, classes], or for a detector [examples, height, width, classes + 4].

        Raises:
            DataInvalid: x or the weights do not match `spec`.
        """
        self._check_x(x)
        answers = self._infer(self._checked_weights(weights), x)
        return np.maximum(answers, 0) if self.spec.non_negative else answers

    def _infer(self, arrays: Sequence[Float32], x: Array) -> Float32:
        if self.spec.features is None or not len(x):
            return self._engine.infer(arrays, x)
        # The features of a few batches are in memory at once: as many as fit, at 4 bytes for each number, or one for
        # each thread if that is more.
        fitting = limits.KEPT_FEATURES_BYTES // (4 * self.spec.seen.size * self.spec.program_batch)
        seen = self._features.of(x)
        # Texts are batched by their length, which needs many of them.
        most = len(x) if self.spec.token_inputs else INFERRED_AT_ONCE
        step = min(most, max(fitting, self.threads)) * self.spec.program_batch
        answers = np.empty((len(x), *self._answer), np.float32)
        for rows in np.split(np.arange(len(x)), range(step, len(x), step)):
            answers[rows] = self._engine.infer(arrays, seen(rows))
        return answers

    def features_of(self, x: Array, keys: Sequence[bytes] | None = None) -> Seen:
        """Return a function from rows of `x` to the output of the frozen layers. For `keys` see `Features.of`."""
        return self._features.of(x, keys=keys)

    @contextmanager
    def guard_features(self, guard: Callable[[], None]) -> Iterator[None]:
        """Within the block, call `guard` whenever the frozen layers are about to run. Its errors end the work."""
        self._features.guard = guard
        try:
            yield
        finally:
            self._features.guard = None

    def weigh_labels(self, x: Array, y: Mapping[str, Array]) -> tuple[Float32, Float32 | None]:
        """Check a learner's examples, and return their labels and weights; None for a program without weights.

        Classes are not `balanced`, which depends on other examples.

        Raises:
            DataInvalid: see `train`.
        """
        labels = self._checked(x, y)
        # `is_training` only decides whether the classes' weights apply.
        weighting = self._weighting(x, labels, y.get(SAMPLE_WEIGHT), is_training=self.spec.class_weight != "balanced")
        return labels[self.spec.y[0].name], None if weighting is None else weighting.weights

    def counted(self, x: Array) -> npt.NDArray[np.bool_] | None:
        """Return which labels are not padding, [examples, *steps], or None if the model masks nothing."""
        if not self.spec.masked:
            return None
        seen = self._features.of(x)
        size = self.spec.program_batch
        # The program takes only full batches, so the last one is filled with copies of the last row.
        batches_of_rows = np.minimum(np.arange(-(-len(x) // size) * size), len(x) - 1).reshape(-1, size)
        arguments = ({signatures.X: seen(rows).astype(np.float32)} for rows in batches_of_rows)
        parts = [one[signatures.COUNTED] > 0 for one in self._interpreters.map(signatures.UNMASKED, arguments)]
        return np.concatenate(parts)[: len(x)]

    def measure(self, labels: Array, answers: Float32, counted: Array | None = None) -> dict[str, float]:
        """Return the metrics that the task defines as functions, for the results of `infer` and `counted`."""
        if not self.spec.own_metrics:
            return {}
        runner = self._interpreter.get_signature_runner(signatures.MEASURE)
        return own_metrics(runner, self.spec, labels, answers, counted)

    # --- one step -------------------------------------------------------------------------------------------

    def _examples(
        self, x: Array, y: Mapping[str, Array], settings: ClientSettings, planned: Planned
    ) -> tuple[Planned, Callable[[Rows], Part]]:
        """Return the planned batches, and a function that returns the examples for a batch's rows.

        Both include the augmentation of images that the settings ask for: random views, or horizontal flips.
        """
        if settings.views:
            draws = self._draws
            # `noise` is how many random numbers a step needs for layers such as Dropout.
            if self.spec.noise and self.spec.features:
                # More threads draw views further ahead, which must not change the numbers of Dropout.
                planned = list(planned)
                draws = draws.spawn(1)[0]
            # Only detectors have views, and their one target is the objects. `ahead` is a second pass over the batches,
            # from which views are prepared before their steps.
            name, objects = next(iter(y.items()))
            planned, ahead = tee(planned)
            # DP-SGD bounds the influence of one example, which in mosaics would change the gradients of others.
            partners = range(len(x) if settings.example_privacy is None else 0)
            views = Views(x, objects, STRONG, settings.mirror, partners)
            viewed = Viewed(views, (rows for rows, _ in ahead), self._features, draws)

            def next_views(rows: Rows) -> Part:
                inputs, moved = viewed.take(len(rows))
                return inputs, {name: moved}

            return planned, next_views
        seen = self._features.of(x, mirrored=settings.mirror)
        if settings.mirror:
            y = {name: with_mirrored(objects) for name, objects in y.items()}
            # The flipped copy of row i is row len(x) + i. Each row of a batch is flipped with probability 1/2.
            planned = ((rows + len(x) * self._draws.integers(2, size=len(rows)), rate) for rows, rate in planned)
        return planned, lambda rows: (seen(rows), {name: values.take(rows, 0) for name, values in y.items()})

    def _scale(self, batch: Batch, scaler: Scaler) -> Batch:
        """Return a batch with standardised examples."""
        name = self.spec.y[0].name

        def scale(part: Part) -> Part:
            x, y = part
            x, labels = scaler.scale_examples(x, y[name])
            return x, {**y, name: labels}

        return self._convert(batch, scale)

    def _add_clip_norms(self, batch: Batch, settings: ClientSettings) -> Batch:
        """Return a batch whose examples have label-free clip norms, if the task's kind of labels allows that."""
        if not has_surprising_labels(self.spec, settings):
            return batch
        return self._convert(batch, partial(add_clip_norms, self._engine, self.spec, settings, self._draws))

    def _convert(self, batch: Batch, conversion: Callable[[Part], Part]) -> Batch:
        """Return a batch whose examples pass through `conversion`, in blocks of whole program batches."""
        calls = max(1, SCALED_AT_ONCE // (self.spec.seen.size * self.spec.program_batch))
        return batch.convert(conversion, calls * self.spec.program_batch)

    def _rule(
        self, settings: ClientSettings, optimizer: Optimizer | None, start: Sequence[Float32], correction: Correction
    ) -> Rule:
        """Return how a step turns gradients into new weights. FedProx pulls them towards `start` by default."""
        names = [tensor.name for tensor in self.spec.weights]
        by_name = correction.constant or {}
        anchor = start if correction.anchor is None else self._checked_weights(correction.anchor)
        constants = {
            i: np.ascontiguousarray(by_name[names[i]], np.float32) for i in self._learned if names[i] in by_name
        }
        decay = settings.of_optimizer["weight_decay"]
        return Rule(self._learned, optimizer, decay, settings.proximal_mu, settings.clip_norm, anchor, constants)

    def _noisy_gradients(self, settings: ClientSettings, examples: int, gradient_unit: float) -> NoisyGradients | None:
        """Return the source of the steps' gradients if the settings have `example_privacy`.

        `gradient_unit` is the factor by which the program's gradients exceed those for standardised labels.
        """
        if (reason := find_dp_sgd_obstacle(self.spec, settings)) is not None:
            raise DataInvalid(reason)
        privacy = settings.example_privacy
        if privacy is None:
            return None
        return NoisyGradients(privacy, self.spec.weights, count_for_dp_sgd(settings, examples), gradient_unit)

    def _project(self) -> None:
        """Apply the constraints of the weights that have some."""
        if not self.spec.constrained:
            return
        places = [i for i, tensor in enumerate(self.spec.weights) if tensor.name in self.spec.constrained]
        arguments = {signatures.weight(i): self._engine.weight(i).copy() for i in places}
        projected = self._interpreter.get_signature_runner(signatures.PROJECT)(**arguments)
        for i in places:
            self._engine.weight(i)[...] = projected[signatures.weight(i)]

    def _weighting(
        self, x: Array, y: Mapping[str, Array], sample_weights: Array | None, *, is_training: bool
    ) -> Weighting | None:
        """Return each label's weight in the loss, from its class and its example; None if the program takes none."""
        spec = self.spec
        if not spec.weighted:
            if sample_weights is not None:
                raise DataInvalid(
                    f"the examples have {SAMPLE_WEIGHT}, and task {spec.task!r} was built without: "
                    "expected `weighted = True` in its file"
                )
            return None
        if sample_weights is not None:
            _check_array(SAMPLE_WEIGHT, sample_weights, (len(x), *spec.steps), None)
        return weighting_of(
            y[spec.y[0].name], spec.steps, self.counted(x), spec.class_weight if is_training else None, sample_weights
        )

    # --- checks -----------------------------------------------------------------------------------------------

    def _checked_weights(self, weights: Mapping[str, Float32]) -> list[Float32]:
        """Return the weights in the program's order."""
        names = [tensor.name for tensor in self.spec.weights]
        if weights.keys() != set(names):
            raise DataInvalid(f"the weights are {sorted(weights)[:20]}: expected {names[:20]}")
        for tensor in self.spec.weights:
            _check_array(f"weight {tensor.name}", weights[tensor.name], tensor.shape, np.dtype(np.float32))
        return [np.ascontiguousarray(weights[name]) for name in names]

    def _check_x(self, x: Array) -> None:
        """Check `x`. Images may be bytes, which a program converts into the same float32 numbers."""
        if not len(x.shape):
            raise DataInvalid("x is a number: expected an array of examples")
        wanted = x.dtype if x.dtype == np.uint8 else np.dtype(self.spec.x.dtype)
        _check_array("x", x, (len(x), *self.spec.x.shape), wanted)

    def _checked(self, x: Float32, y: Mapping[str, Array]) -> dict[str, Array]:
        """Return `y` in the program's order and dtype (labels are whole numbers on disk, and float32 in a program)."""
        self._check_x(x)
        names = [tensor.name for tensor in self.spec.y]
        if not len(x) or y.keys() - {SAMPLE_WEIGHT, SOURCES} != set(names):
            raise DataInvalid(f"{len(x)} examples with {sorted(y)}: expected at least one, with {names}")
        for tensor in self.spec.y:
            labels = y[tensor.name]
            _check_array(tensor.name, labels, (len(x), *tensor.shape), None)
            self._check_labels(tensor.name, labels, self.classes)
        return {tensor.name: y[tensor.name].astype(tensor.dtype, order="C") for tensor in self.spec.y}


def _planned(x: Float32, settings: ClientSettings, rng: np.random.Generator) -> Iterator[tuple[Rows, float]]:
    """Yield a client's batches, all with the same learning rate.

    As a generator, it does not touch `x` before `train_on` has checked it.
    """
    for rows in batches(len(x), settings, rng):
        yield rows, settings.learning_rate


def _batch(examples_of: Callable[[Rows], Part], weigh: Callable[[Rows], Float32] | None, rows: Rows) -> Batch:
    """Return a batch of `rows` that fetches its examples only when the engine asks for a part of it."""
    weights = {} if weigh is None else {SAMPLE_WEIGHT: weigh(rows)}

    def part(which: slice) -> Part:
        x, labels = examples_of(rows[which])
        if not weights:
            return x, labels
        return x, {**labels, **_rows(weights, which)}

    return Batch(len(rows), part)


def _rows(y: Mapping[str, Array], rows: Rows | slice) -> dict[str, Array]:
    return {name: values[rows] for name, values in y.items()}


def _check_array(what: str, array: Array, shape: Sequence[int], dtype: np.dtype[Any] | None) -> None:
    if array.shape != tuple(shape) or (dtype is not None and array.dtype != dtype):
        raise DataInvalid(f"{what} is {array.dtype} {list(array.shape)}: expected {dtype or 'any'} {list(shape)}")
