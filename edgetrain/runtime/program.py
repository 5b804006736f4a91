"""Run a training program in this process: train on a client's examples, and infer."""

import math
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain.contracts import ClientSettings, TaskSpec
from edgetrain.detection.centres import BOX_NUMBERS, with_mirrored
from edgetrain.errors import DataInvalid, ProgramInvalid, TrainingFailed
from edgetrain.runtime import signatures
from edgetrain.runtime.engines import Engine, EngineName, native_engine
from edgetrain.runtime.features import Features, Seen
from edgetrain.runtime.labels import CHECKS
from edgetrain.runtime.litert_engine import LiteRTEngine
from edgetrain.runtime.metrics import is_single_logit
from edgetrain.runtime.own_metrics import own_metrics
from edgetrain.runtime.steps import Adam, Rows, add_proximal, batches, clip

Float32 = npt.NDArray[np.float32]
Array = npt.NDArray[Any]
#: Two clients in two processes are faster than one client with two threads.
THREADS: Final = 1
#: Batches whose features are in memory at once during inference.
INFERRED_AT_ONCE: Final = 8


@dataclass(frozen=True)
class Outcome:
    """The result of training.

    `loss` is the mean over all examples of all steps, each measured before its step, or None if there was no step; `stopped` says that the
    deadline ended the training between two batches.
    """

    weights: dict[str, Float32]
    loss: float | None
    steps: int
    stopped: bool


class TrainingProgram:
    """A program with its `task.json`. Not thread-safe."""

    def __init__(self, program: bytes, spec: TaskSpec, engine: EngineName | None = None) -> None:
        """Load `program`, a .tflite file. Its steps run in C if possible, or in the given `engine`.

        Raises:
            ProgramInvalid: it is not a program, or its signatures or its plan do not match `spec`.
        """
        self.spec = spec
        self._bytes = program  # LiteRT uses this buffer without copying it
        self._interpreter = _load(program)
        infer_batch, answer = _check(self._interpreter, spec)
        self.classes = classes_of(spec, answer)
        self._check_labels = CHECKS[spec.kind]
        self._engine: Engine = native_engine(spec, engine) or LiteRTEngine(self._interpreter, spec, infer_batch, answer)
        self._features = Features(self._interpreter, spec)
        #: Positions of the learned weights; the others are statistics.
        self._learned = [i for i, tensor in enumerate(spec.weights) if tensor.name not in spec.statistics]
        self._draws = np.random.default_rng(0)

    def train(
        self,
        base: Mapping[str, Float32],
        x: Float32,
        y: Mapping[str, Array],
        settings: ClientSettings,
        rng: np.random.Generator,
        *,
        deadline: float | None,
        adam: Adam | None = None,
        clock: Callable[[], float] = time.time,
    ) -> Outcome:
        """Train from `base` on batches that `rng` shuffles, with the given `settings` (`edgetrain.runtime.steps` has the equations).

        `x` is [examples, ...] and so is each of `y`, as `spec` defines. A batch smaller than the program's is masked; a larger one is
        split, and the gradients of its parts are added before the step. The returned loss is the client's own, without FedProx's term.
        `deadline` is in seconds of `clock`. For `adam` see `train_on`.

        Raises:
            DataInvalid: the examples or `base` do not match `spec`.
            TrainingFailed: the loss is not finite.
        """
        planned = _planned(x, settings, rng)
        return self.train_on(base, x, y, settings, planned, adam=adam, draws=rng, deadline=deadline, clock=clock)

    def train_on(
        self,
        base: Mapping[str, Float32],
        x: Float32,
        y: Mapping[str, Array],
        settings: ClientSettings,
        planned: Iterable[tuple[Rows, float]],
        *,
        adam: Adam | None = None,
        draws: np.random.Generator | None = None,
        deadline: float | None = None,
        clock: Callable[[], float] = time.time,
    ) -> Outcome:
        """Train as `train` does, on planned batches with their own learning rates; of `settings` only those that change a step are used.

        To continue an earlier training, pass its `adam` (`adam_for`); otherwise a new one is used if `settings` ask for Adam. `draws`
        generates random numbers for layers such as Dropout, and chooses the pictures that are mirrored.

        Raises:
            DataInvalid, TrainingFailed: see `train`.
        """
        y = self._checked(x, y)
        origin = self._checked_weights(base)
        self._set_weights(origin)
        self._draws = draws or np.random.default_rng(0)
        seen = self._features.of(x, mirrored=settings.mirror)
        adam = adam or self.adam_for(settings)
        if settings.mirror:
            y = {name: with_mirrored(objects) for name, objects in y.items()}
        total, examples, steps, stopped = 0.0, 0, 0, False
        for batch, learning_rate in planned:
            if deadline is not None and clock() >= deadline:
                stopped = True
                break
            rows = batch + len(x) * self._draws.integers(2, size=len(batch)) if settings.mirror else batch
            loss = self._step(seen, y, rows, settings, learning_rate, origin, adam)
            self._project()
            steps += 1
            if not math.isfinite(loss):
                raise TrainingFailed(f"the loss became {loss} in step {steps}: expected a number")
            total, examples = total + loss * len(batch), examples + len(batch)
        weights = {tensor.name: self._engine.weight(i).copy() for i, tensor in enumerate(self.spec.weights)}
        return Outcome(weights, total / examples if examples else None, steps, stopped)

    def adam_for(self, settings: ClientSettings) -> Adam | None:
        """Return Adam's state before its first step, or None if the settings use SGD."""
        learned = (self.spec.weights[i].shape for i in self._learned)
        return Adam(learned) if settings.optimizer == "adam" else None

    def loss(self, weights: Mapping[str, Float32], x: Float32, y: Mapping[str, Array]) -> float:
        """Return the mean loss over the examples, without training.

        Raises:
            DataInvalid: see `train`.
        """
        y = self._checked(x, y)
        self._set_weights(self._checked_weights(weights))
        seen = self._features.of(x)
        step, total = self.spec.program_batch, 0.0
        for begin in range(0, len(x), step):
            rows = np.arange(begin, min(begin + step, len(x)))
            total += len(rows) * self._gradients(seen, y, rows, 0.0)
        return total / len(x)

    def infer(self, weights: Mapping[str, Float32], x: Array) -> Float32:
        """Return the network's output for x [examples, ...].

        It is logits [examples, classes], or for a detector [examples, height, width, classes + 4].

        Raises:
            DataInvalid: x or the weights do not match `spec`.
        """
        self._check_x(x)
        arrays = self._checked_weights(weights)
        if self.spec.features is None or not len(x):
            return self._engine.infer(arrays, x)
        seen, step = self._features.of(x), INFERRED_AT_ONCE * self.spec.program_batch
        parts = np.split(np.arange(len(x)), range(step, len(x), step))
        return np.concatenate([self._engine.infer(arrays, seen(rows)) for rows in parts])

    def measure(self, labels: Array, answers: Float32) -> dict[str, float]:
        """Return the metrics that the task defines as functions, for the results of `infer`."""
        if not self.spec.own_metrics:
            return {}
        runner = self._interpreter.get_signature_runner(signatures.MEASURE)
        return own_metrics(runner, self.spec, labels, answers)

    # --- one step -------------------------------------------------------------------------------------------

    def _step(
        self,
        seen: Seen,
        y: Mapping[str, Array],
        batch: Rows,
        settings: ClientSettings,
        learning_rate: float,
        origin: Sequence[Float32],
        adam: Adam | None,
    ) -> float:
        """Do one step in the engine's memory: w -= learning_rate * gradient of the batch's mean loss. Return that loss."""
        scale = learning_rate if adam is None else 1.0
        parts = [batch[i : i + self.spec.program_batch] for i in range(0, len(batch), self.spec.program_batch)]
        if len(parts) == 1 and not settings.proximal_mu and settings.clip_norm is None and adam is None:
            return self._engine.descend(seen(batch), _rows(y, batch), learning_rate, self._draws)
        loss = 0.0
        sums = [np.zeros(tensor.shape, np.float32) for tensor in self.spec.weights]
        for part in parts:
            share = len(part) / len(batch)
            loss += share * self._gradients(seen, y, part, scale * share)
            for i, total in enumerate(sums):
                gradient = self._engine.gradient(i)
                total += gradient if i in self._learned else np.float32(share) * gradient
                del gradient
        learned = [sums[i] for i in self._learned]
        if settings.proximal_mu:
            for i in self._learned:
                add_proximal(sums[i], self._engine.weight(i), origin[i], scale * settings.proximal_mu)
        if settings.clip_norm is not None:
            clip(learned, scale * settings.clip_norm)
        if adam is not None:
            adam.step(learned, learning_rate)
        for i, total in enumerate(sums):
            w = self._engine.weight(i)
            np.subtract(w, total, out=w)
            del w
        return loss

    def _project(self) -> None:
        """Apply the constraints of the weights that have some."""
        if not self.spec.constrained:
            return
        places = [i for i, tensor in enumerate(self.spec.weights) if tensor.name in self.spec.constrained]
        arguments = {signatures.weight(i): self._engine.weight(i).copy() for i in places}
        projected = self._interpreter.get_signature_runner(signatures.PROJECT)(**arguments)
        for i in places:
            self._engine.weight(i)[...] = projected[signatures.weight(i)]

    def _gradients(self, seen: Seen, y: Mapping[str, Array], rows: Rows, learning_rate: float) -> float:
        """Run the program on these rows; the gradients stay in the engine. Return the mean loss."""
        return self._engine.gradients(seen(rows), _rows(y, rows), learning_rate, self._draws)

    # --- checks -----------------------------------------------------------------------------------------------

    def _set_weights(self, weights: Sequence[Float32]) -> None:
        for i, array in enumerate(weights):
            self._engine.weight(i)[...] = array

    def _checked_weights(self, weights: Mapping[str, Float32]) -> list[Float32]:
        """Return the weights in the program's order."""
        names = [tensor.name for tensor in self.spec.weights]
        if weights.keys() != set(names):
            raise DataInvalid(f"the weights are {sorted(weights)[:20]}: expected {names[:20]}")
        for tensor in self.spec.weights:
            _check_array(f"weight {tensor.name}", weights[tensor.name], tensor.shape, np.dtype(np.float32))
        return [np.ascontiguousarray(weights[name]) for name in names]

    def _check_x(self, x: Array) -> None:
        """Check `x`. Pictures may be bytes, which a program converts into the same float32 numbers."""
        if not len(x.shape):
            raise DataInvalid("x is a number: expected an array of examples")
        wanted = x.dtype if x.dtype == np.uint8 else np.dtype(self.spec.x.dtype)
        _check_array("x", x, (len(x), *self.spec.x.shape), wanted)

    def _checked(self, x: Float32, y: Mapping[str, Array]) -> dict[str, Array]:
        """Return `y` in the program's order and dtype (labels are whole numbers on disk, and float32 in a program)."""
        self._check_x(x)
        names = [tensor.name for tensor in self.spec.y]
        if not len(x) or y.keys() != set(names):
            raise DataInvalid(f"{len(x)} examples with {sorted(y)}: expected at least one, with {names}")
        for tensor in self.spec.y:
            labels = y[tensor.name]
            _check_array(tensor.name, labels, (len(x), *tensor.shape), None)
            self._check_labels(tensor.name, labels, self.classes)
        return {tensor.name: y[tensor.name].astype(tensor.dtype) for tensor in self.spec.y}


def _planned(x: Float32, settings: ClientSettings, rng: np.random.Generator) -> Iterator[tuple[Rows, float]]:
    """Yield a client's batches, all with the same learning rate. `x` is not used before it is checked."""
    for rows in batches(len(x), settings, rng):
        yield rows, settings.learning_rate


def _rows(y: Mapping[str, Array], rows: Rows) -> dict[str, Array]:
    return {name: values[rows] for name, values in y.items()}


def _load(program: bytes) -> Any:
    from ai_edge_litert.interpreter import Interpreter

    try:
        return Interpreter(model_content=program, num_threads=THREADS)
    except (ValueError, RuntimeError) as error:
        raise ProgramInvalid(f"{len(program)} bytes are not a program that LiteRT can load: {error}") from error


def _check(interpreter: Any, spec: TaskSpec) -> tuple[int, tuple[int, ...]]:
    """Check the signatures against `spec`. Return `infer`'s batch size and the shape of one example's output."""
    present = sorted(interpreter.get_signature_list())
    own = [signatures.MEASURE] if spec.own_metrics else []
    front = [signatures.INFER_FEATURES] if spec.features else []
    bounds = [signatures.PROJECT] if spec.constrained else []
    wanted = [signatures.GRADIENTS, signatures.INFER, *front, *own, *bounds, signatures.TRAIN]
    if present != wanted:
        raise ProgramInvalid(f"the program has the signatures {present}: expected {wanted}")
    for name in (signatures.GRADIENTS, signatures.TRAIN):
        runner = interpreter.get_signature_runner(name)
        signatures.check_tensors(f"arguments of {name}", runner.get_input_details(), signatures.step_inputs(spec))
        signatures.check_tensors(f"results of {name}", runner.get_output_details(), signatures.step_outputs(spec, name))
    if spec.features:
        runner = interpreter.get_signature_runner(signatures.INFER_FEATURES)
        taken, returned = signatures.features_inputs(spec, spec.program_batch), [signatures.features_output(spec)]
        signatures.check_tensors("arguments of infer_features", runner.get_input_details(), taken)
        signatures.check_tensors("results of infer_features", runner.get_output_details(), returned)
    if spec.constrained:
        runner, tensors = interpreter.get_signature_runner(signatures.PROJECT), signatures.constrained_tensors(spec)
        signatures.check_tensors("arguments of project", runner.get_input_details(), tensors)
        signatures.check_tensors("results of project", runner.get_output_details(), tensors)
    runner = interpreter.get_signature_runner(signatures.INFER)
    inputs, outputs = runner.get_input_details(), runner.get_output_details()
    batch = _extent(inputs.get(signatures.X), 0)
    signatures.check_tensors("arguments of infer", inputs, signatures.infer_inputs(spec, batch))
    answer = (
        tuple(int(extent) for extent in outputs[signatures.LOGITS]["shape"][1:])
        if signatures.LOGITS in outputs
        else (0,)
    )
    classes = classes_of(spec, answer)
    if spec.labels and classes != len(spec.labels):
        raise ProgramInvalid(f"the program has {classes} classes, but task.json has {len(spec.labels)}")
    return batch, answer


def classes_of(spec: TaskSpec, answer: Sequence[int]) -> int:
    """Return how many labels a network with this output shape has: a single logit distinguishes two classes."""
    if is_single_logit(spec.kind, len(spec.labels), answer[-1]):
        return len(spec.labels)
    return answer[-1] - (BOX_NUMBERS if spec.kind == "detection" else 0)


def _extent(detail: Mapping[str, Any] | None, axis: int) -> int:
    """Return the extent of a tensor along `axis`, or 0 if there is none, which matches nothing."""
    return int(detail["shape"][axis]) if detail is not None and len(detail["shape"]) else 0


def _check_array(what: str, array: Array, shape: Sequence[int], dtype: np.dtype[Any] | None) -> None:
    if array.shape != tuple(shape) or (dtype is not None and array.dtype != dtype):
        raise DataInvalid(f"{what} is {array.dtype} {list(array.shape)}: expected {dtype or 'any'} {list(shape)}")
