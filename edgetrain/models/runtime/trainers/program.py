"""Wrap a user's own trainer so that it has the methods of a training program (docs/own_trainer.md, ADR 34).

A trainer is a Python file with functions such as `train`, `evaluate`, `predict` and `read`, in any framework. Every
call of one of them takes the same steps:

1. The code is imported anew (`modules.py`), and the random generators are seeded.
2. The function gets copies of the weights and the data, and the settings that its signature names (`parameters.py`).
3. Its result is checked and copied, and any error is reported with the user's file and line (`calls.py`).

A *built* program is the other kind: one that Edgetrain has compiled from a Keras model. `spec` is the task's
description, `task.json`. A trainer either takes arrays, or has `read` and loads its own files; its examples are then an
`OwnData`. Its *frozen* weights do not learn: they are added to the weights that the code gets, and removed from those
that it returns. A `Delivery` fetches such files by their checksums. `blamed` converts whatever its block raises,
including `Misused`, into the given class of error.
"""

import inspect
import math
import time
from collections.abc import Callable, Generator, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from functools import wraps
from itertools import islice
from numbers import Integral
from pathlib import Path
from types import ModuleType
from typing import Any, Final

import numpy as np

from edgetrain.common.array_types import Array, Float32
from edgetrain.contracts import SAMPLE_WEIGHT, ClientSettings, TaskSpec
from edgetrain.contracts.trainers import DP_SGD, EXAMPLES, TrainerSpec
from edgetrain.contracts.tunable import TRAIN_METRICS, convert_values
from edgetrain.errors import DataFileInvalid, DataInvalid, EdgetrainError, ProgramInvalid, TaskInvalid, TrainingFailed
from edgetrain.federated.privacy.example_settings import find_dp_sgd_obstacle
from edgetrain.models.delivery import NO_FILES, Delivery
from edgetrain.models.runtime.optimizers import Optimizer
from edgetrain.models.runtime.own_data import Inputs, OwnData, Reader, Reading, as_array
from edgetrain.models.runtime.programs import Program, load_built
from edgetrain.models.runtime.steps import Correction
from edgetrain.models.runtime.token_inputs import as_inputs
from edgetrain.models.runtime.trainers.answers import pieces_of
from edgetrain.models.runtime.trainers.arrays import array_of, as_given, like
from edgetrain.models.runtime.trainers.boxes import list_objects, pad_detections
from edgetrain.models.runtime.trainers.calls import Misused, blamed, seeded
from edgetrain.models.runtime.trainers.code import Code
from edgetrain.models.runtime.trainers.declarations import read_train_metrics, read_tunable
from edgetrain.models.runtime.trainers.dp_sgd import DpSgd, call_train, check_declared
from edgetrain.models.runtime.trainers.frozen_weights import FrozenWeights
from edgetrain.models.runtime.trainers.modules import anew
from edgetrain.models.runtime.trainers.parameters import Batches, Correct, plain_values
from edgetrain.models.runtime.trainers.reading import SPLIT, describe, read_again, read_parameters
from edgetrain.models.runtime.trainers.supplied import SUPPLIED, complete, examples_in
from edgetrain.models.runtime.training_program import Outcome

#: Seeds are below this, which every framework accepts.
SEEDS: Final = 2**31
#: What `train` may report besides the weights.
REPORTED: Final = ("loss", "steps")


def load_program(body: bytes, spec: TaskSpec, delivery: Delivery = NO_FILES) -> Program:
    """Return a task's program of either kind.

    This executes a trainer's code: the caller checks that `spec.trainer.code` is allowed.

    Raises:
        ProgramInvalid: the program does not match `spec`, or its code cannot be imported here.
    """
    return load_built(body, spec) if spec.trainer is None else TrainerProgram(body, spec, spec.trainer, delivery)


class TrainerProgram:
    """A `SelfTrainingProgram` that runs the archive of a trainer's code. Not thread-safe."""

    def __init__(self, body: bytes, spec: TaskSpec, trainer: TrainerSpec, delivery: Delivery) -> None:
        code = self._code = Code.of_program(body, trainer, delivery)
        # The files are fetched and written now, outside `blamed`, because a failed delivery is not the code's fault.
        code.folder()
        self._frozen = FrozenWeights.delivered(trainer, delivery)
        self.spec = spec
        self._trainer = trainer
        self._files = (code.main, *code.files)
        # This also imports the packages, which may draw random numbers, before the first call.
        with self._module(ProgramInvalid) as module, blamed("its import", None, self._files, ProgramInvalid):
            self.reads_splits = trainer.reads and SPLIT in read_parameters(module.read)
            # These are read from the code and not from task.json, because the data's owner may have approved only the
            # code's hash.
            self._tunable = read_tunable(module)
            self._train_metrics = read_train_metrics(module)
            # `from_flower` marks the `train` that it returns with this attribute.
            self._is_of_flower = hasattr(module.train, SUPPLIED)

    def read(self, folders: Mapping[str, Path], reader: Reader) -> list[OwnData]:
        """Call the user's `read` with the folder of each split. It gets the split only if it has this parameter.

        Raises:
            DataFileInvalid: the code raises, or returns nothing that counts examples. The message may quote the files.
            DataInvalid: the trainer takes arrays.
        """
        if not self._trainer.reads:
            raise DataInvalid(f"the trainer of task {self.spec.task!r} has no read: expected examples in arrays")
        readings = [Reading(folder.absolute(), split, reader) for split, folder in folders.items()]
        what = f"read of {' and '.join(dict.fromkeys(map(str, folders.values())))}"
        with self._module(DataFileInvalid) as module, blamed(what, module.read, self._files, DataFileInvalid):
            return describe(module.read, readings)

    def read_pairs(self, data: OwnData, *, of_texts: bool = False) -> Generator[tuple[Array, Array]]:
        """Yield copies of each item's input and label. With `of_texts`, the input has to be a string.

        Only the measuring of an export looks into items. The caller closes the generator.

        Raises:
            TaskInvalid: the code raises, or an item is not a pair of such an input and numbers.
        """
        kinds = ("U" if of_texts else "fiub", "fiub")
        expected = "(text, label) with the label as a number" if of_texts else "(input, label) as numbers"
        with self._module(TaskInvalid) as module, blamed("read", module.read, self._files, TaskInvalid), seeded(0):
            for item in islice(read_again(module.read, data), len(data)):
                pair = [np.array(array_of(one)) for one in item] if isinstance(item, tuple | list) else []
                if len(pair) != 2 or any(one.dtype.kind not in kind for one, kind in zip(pair, kinds, strict=True)):
                    raise Misused(f"read returns items that a request cannot bring: expected {expected}")
                yield pair[0], pair[1]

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
    ) -> Outcome:
        """Call the user's `train`. `steps` of the result is 0 if they are unknown.

        The arguments are those of `TrainingProgram.train`. It first prepares all that `train` may ask for, and passes
        what its signature names. Afterwards it checks the result, and that `train` has done what the round relies on.

        Raises:
            DataInvalid: the examples or `base` do not match `spec`,
                or the settings need what only a built program does.
            TrainingFailed: the code raises, returns something else than weights, or leaves out what the round needs.
        """
        if optimizer is not None:
            raise DataInvalid(f"task {self.spec.task!r} has a trainer, which cannot share moments")
        if (reason := find_dp_sgd_obstacle(self.spec, settings)) is not None:
            raise DataInvalid(reason)
        # The names of the parameters that `train` has after the weights and the examples.
        takes = self._trainer.takes
        arguments = self._arguments(base, x, y)
        if SAMPLE_WEIGHT in y and SAMPLE_WEIGHT not in takes:
            raise DataInvalid(f"the examples have {SAMPLE_WEIGHT}: expected this parameter in the trainer's train")
        seed = int(rng.spawn(1)[0].integers(SEEDS))  # spawned, so that the batches are those of a built program
        batches = Batches(len(x), settings, rng, lambda: deadline is not None and clock() >= deadline)
        # A function that takes the setting adds FedProx's term itself.
        mu = 0.0 if "proximal_mu" in takes else settings.proximal_mu
        # `train` calls `correct` before each step, which adds the strategy's terms to the gradients.
        correct = Correct(base, mu, correction, self._frozen.arrays)
        offered = {
            **plain_values(settings),
            "batches": batches,
            "correct": correct,
            "seed": seed,
            "round": round_number,
            DP_SGD: DpSgd.of(settings, len(x)),
        }
        if SAMPLE_WEIGHT in takes:
            offered[SAMPLE_WEIGHT] = self._copy_sample_weights(x, y)
        try:
            keyword_arguments = {name: offered[name] for name in takes} | convert_values(
                settings.tunable or {}, self._tunable
            )
        except ValueError as error:
            raise DataInvalid(f"the round's setting {error}") from error
        passed_weights = dict(arguments[0])  # the code may remove entries
        with self._calling("train", arguments, TrainingFailed, seed) as train:
            returned, declared = call_train(lambda: train(**keyword_arguments), settings)
            # `counts` means that the trainer loads and counts its examples itself, as a Flower app does. Its result is
            # always (weights, report).
            examples = examples_in("train", returned[1], least=1) if self._trainer.counts else None
            trained, loss, steps = _parts_of(returned, self.spec.rate_advice)
            trained = self._frozen.removed(trained, passed_weights)
            weights = like("train", trained, {tensor.name: base[tensor.name] for tensor in self.spec.weights})
            # If `train` reports no steps, they are inferred: it calls `correct`, and takes a batch, once for each.
            steps = steps or correct.calls or batches.taken
            figures, notes = self._read_figures(returned[1] if isinstance(returned, tuple) else {})
            # A training that the deadline has cut short cannot be expected to have done all this.
            if not batches.stopped:
                notes += check_declared(declared, settings, takes)
                _check_used(takes, batches, correct, mu, correction)
                if self._trainer.uses_sgd and not steps:
                    raise Misused('uses_sgd is set, but the number of steps is unknown: return weights, {"steps": ...}')
        return Outcome(weights, loss, steps, batches.stopped, notes, examples, figures or None)

    def _read_figures(self, report: Mapping[str, Any]) -> tuple[dict[str, float], tuple[str, ...]]:
        """Return the declared figures in the report of `train`, and notes about those that are left out."""
        figures = {}
        notes = []
        for name, value in report.items():
            if name in self._train_metrics and math.isfinite(number := _number("train", name, value)):
                figures[name] = number
            elif name in self._train_metrics:
                notes.append(f"train returns {name} as {value}, so that figure is left out")
            elif name not in REPORTED and not self._is_of_flower:  # whose apps report what their own servers want
                notes.append(
                    f"train returns {name}, which is not sent: "
                    f'to record it, add {TRAIN_METRICS} = ["{name}"] to the file'
                )
        return figures, tuple(notes)

    def evaluate(self, weights: Mapping[str, Float32], x: Inputs, y: Mapping[str, Array]) -> dict[str, float]:
        """Call the user's `evaluate`, if it has one, and return its metrics, which may be NaN.

        If the trainer counts its examples itself, the result also has their number under `EXAMPLES`.

        Raises:
            DataInvalid: the examples or the weights do not match `spec`.
            TaskInvalid: the code raises, or returns other metrics.
        """
        if not self.spec.evaluated:
            return {}
        with self._calling("evaluate", self._arguments(weights, x, y), TaskInvalid) as evaluate:
            # Only the wrapper of a Flower app counts its examples, and it passes the round on to the app.
            settings: dict[str, Any] = {"round": x.round} if self._trainer.counts and isinstance(x, OwnData) else {}
            if SAMPLE_WEIGHT in inspect.signature(evaluate).parameters:
                settings[SAMPLE_WEIGHT] = self._copy_sample_weights(x, y)
            returned = evaluate(**settings)
            counted = {EXAMPLES: examples_in("evaluate", returned, least=0)} if self._trainer.counts else {}
            metrics = {name: _number("evaluate", name, returned[name]) for name in _metrics_in(returned, self.spec)}
            return {**metrics, **counted}

    def evaluates_weights(self) -> bool:
        """Return whether the user's `evaluate` has the parameter `sample_weight`."""
        with self._module(TaskInvalid) as module:
            return bool(self.spec.evaluated) and SAMPLE_WEIGHT in inspect.signature(module.evaluate).parameters

    def _copy_sample_weights(self, x: Inputs, y: Mapping[str, Array]) -> Float32:
        return np.array(y[SAMPLE_WEIGHT] if SAMPLE_WEIGHT in y else np.ones((len(x), *self.spec.steps)), np.float32)

    def predict(
        self, weights: Mapping[str, Float32], x: Inputs, y: Mapping[str, Array], *, for_loss: bool
    ) -> Generator[tuple[Array, Array]]:
        """Call the user's `predict`, and yield its answers with their labels, as `answers.py` converts them.

        Raises:
            DataInvalid: the examples or the weights do not match `spec`.
            TaskInvalid: the code raises, or returns something else.
        """
        weight_copies, inputs, *labels = self._arguments(weights, x, y)
        with self._calling("predict", (weight_copies, inputs), TaskInvalid) as predict:
            if self.spec.kind == "detection":
                yield pad_detections(self.spec, predict(), len(x)), y[self.spec.y[0].name]
            else:
                yield from pieces_of(self.spec, predict(), labels[0] if labels else None, for_loss=for_loss)

    @contextmanager
    def _module(self, kind: type[EdgetrainError]) -> Iterator[ModuleType]:
        """Run the code anew for the block. If that fails, raise this `kind` of error."""
        with ExitStack() as stack:
            with blamed("its import", None, self._files, kind):
                module = stack.enter_context(anew(self._code))
                # A wrapper such as `from_flower` can supply `read` and `metrics` for a file that lacks them.
                complete(module)
            yield module

    @contextmanager
    def _calling(
        self, name: str, arguments: tuple[Any, ...], kind: type[EdgetrainError], seed: int = 0
    ) -> Iterator[Callable[..., Any]]:
        """Yield the user's function `name`, bound to the result of `_arguments`.

        Whatever the block raises becomes an error of the class `kind`. The user's modules are emptied afterwards, so
        nothing that the function returns may outlive the block, unless it is copied.
        """
        with self._module(kind) as module:
            positional = list(arguments)
            if isinstance(data := positional[-1], OwnData):
                with blamed(f"read of {data.reading.folder}", module.read, self._files, kind):
                    positional[-1] = read_again(module.read, data)
            function = getattr(module, name)
            try:
                with blamed(name, function, self._files, kind), seeded(seed):
                    yield wraps(function)(lambda **settings: function(*positional, **settings))
            finally:
                positional.clear()

    def _arguments(self, weights: Mapping[str, Float32], x: Inputs, y: Mapping[str, Array]) -> tuple[Any, ...]:
        """Check the weights and examples, and return the positional arguments of the user's functions.

        These are copies of the weights, the inputs and the labels, which the code may change. For a trainer with
        `read`, they are the weights and the data.
        """
        spec = self.spec
        if {name: array.shape for name, array in weights.items()} != {one.name: one.shape for one in spec.weights}:
            raise DataInvalid(f"the weights are {sorted(weights)[:20]}: expected the names and shapes of task.json")
        weight_copies = as_given({one.name: weights[one.name] for one in spec.weights}, self._trainer.dtypes)
        weight_copies = self._frozen.joined(weight_copies)
        if self._trainer.reads:
            if not isinstance(x, OwnData) or not len(x):
                raise DataInvalid(f"task {spec.task!r} reads its own data: expected examples from the trainer's read")
            return weight_copies, x
        x = as_array(x)
        (tensor,) = spec.y
        labels = y.get(tensor.name)
        if not len(x) or x.shape[1:] != spec.x.shape or labels is None or labels.shape != (len(x), *tensor.shape):
            raise DataInvalid(f"x is {list(x.shape)}: expected examples {list(spec.x.shape)}, each with its label")
        if spec.kind == "detection":
            return weight_copies, np.array(x, np.uint8), list_objects(labels)
        label_type = np.int64 if spec.kind == "classification" else np.float32
        return weight_copies, as_inputs(spec, x), np.array(labels, label_type)


def _parts_of(returned: Any, advice: str) -> tuple[Any, float | None, int]:
    """Return the weights, the loss and the steps (0: unknown) of what `train` has returned."""
    if not isinstance(returned, tuple):
        return returned, None, 0
    report = returned[1] if len(returned) == 2 else None  # weights, report
    if not isinstance(report, Mapping):
        raise Misused('train returns another tuple: expected weights, or weights, {"loss": ..., "steps": ...}')
    loss = _number("train", "loss", report["loss"]) if "loss" in report else None
    steps = report.get("steps")
    if loss is not None and not math.isfinite(loss):
        raise Misused(f"train returns the loss {loss}: expected a number{advice}")
    if steps is not None and (not isinstance(steps, Integral) or int(steps) < 1):
        raise Misused(f"train returns {steps!r} steps: expected a whole number from 1")
    return returned[0], loss, int(steps or 0)


def _metrics_in(returned: Any, spec: TaskSpec) -> list[str]:
    """Return the names of the metrics that `evaluate` has returned, in the task's order."""
    names = spec.evaluated
    if not isinstance(returned, Mapping):
        has_answers = isinstance(returned, Iterator | list | tuple) or len(getattr(returned, "shape", ()))
        remedy = "; if it returns the model's answers, name it `predict`" if has_answers else ""
        raise Misused(f"evaluate returns {type(returned).__name__}: expected a dict with {', '.join(names)}{remedy}")
    if computed := [name for name in returned if name in spec.metrics and name not in names]:
        raise Misused(
            f"evaluate returns {computed[0]}, which is computed from the answers of predict: "
            "remove it, or give yours a name that ends in _score or _error"
        )
    # It must return exactly these names, except that the loss is optional if `predict` can supply it.
    if returned.keys() | ({"loss"} if spec.predicts else set()) != set(names):
        which = "`metrics` that do not follow from predict" if spec.predicts else "`metrics`"
        unlisted = [name for name in returned if name not in names]
        remedy = f". To have {unlisted[0]} measured, add it to that list" if unlisted else ""
        raise Misused(
            f"evaluate returns {list(returned)}: expected a dict with {', '.join(names)}, "
            f"which is the loss and the file's {which}{remedy}"
        )
    return [name for name in names if name in returned]


def _number(what: str, name: str, value: Any) -> float:
    array = array_of(value)
    if array.size != 1 or array.dtype.kind not in "fiub":
        raise Misused(f"{what} returns {name} as {type(value).__name__} {list(array.shape)}: expected one number")
    return float(array.item())


def _check_used(
    takes: tuple[str, ...], batches: Batches, correct: Correct, mu: float, correction: Correction | None
) -> None:
    """Raise `Misused` if `train` has ignored something that the round relies on."""
    if "batches" in takes and not batches.taken:
        raise Misused("train takes batches, but has not used them: expected `for rows in batches`")
    if correction is not None and correction.anchor is not None and "proximal_mu" in takes:
        raise Misused(
            "the strategy pulls towards other weights than the first: expected `correct` in place of proximal_mu"
        )
    if (mu or (correction is not None and correction.constant is not None)) and not correct.calls:
        raise Misused(
            "the strategy changes each gradient, but train has not called correct: expected the parameter `correct`, "
            "and correct(net.named_parameters()) before each step"
        )
