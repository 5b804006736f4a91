"""The two kinds of program that train and evaluate a task's model, and checks that apply to both.

A `TrainingProgram` was compiled from a Keras model. A `SelfTrainingProgram` wraps a user's own training code
(`edgetrain.models.runtime.trainers`). Code that accepts either takes a `Program`.

Lambda functions, sites and devices all load a program through a `Load` (`server/rounds/train_client.py`,
`clients/shared/turn.py`). `spec` is the program's `task.json`, which describes its inputs, labels and weights. A
*trainer* is a user's training code. A *learner*, such as boosted trees, is fitted from sums over the examples, and not
by gradient steps. A round's *terms* are what a client is told about it, such as the fields of its ticket. An *owner*
runs a site or a device.
"""

import time
from collections.abc import Callable, Generator, Mapping
from pathlib import Path
from typing import Protocol, runtime_checkable

import numpy as np

from edgetrain.common.array_types import Array, Float32
from edgetrain.common.cores import usable_cores
from edgetrain.contracts import ClientSettings, RoundTerms, TaskSpec
from edgetrain.contracts.tasks import Thresholds
from edgetrain.errors import ProgramInvalid
from edgetrain.models.delivery import NO_FILES, Delivery
from edgetrain.models.runtime.learners import StandaloneProgram
from edgetrain.models.runtime.optimizers import Optimizer
from edgetrain.models.runtime.own_data import Inputs, OwnData, Reader
from edgetrain.models.runtime.steps import Correction
from edgetrain.models.runtime.training_program import Outcome, TrainingProgram


@runtime_checkable
class SelfTrainingProgram(Protocol):
    """A program that trains and measures with a user's trainer. `trainers/program.py` implements it."""

    spec: TaskSpec
    #: Whether its `read` divides a folder into the splits itself.
    reads_splits: bool

    def read(self, folders: Mapping[str, Path], reader: Reader) -> list[OwnData]:
        """Return the examples in the folder of each split, if `spec.reads_own_data`.

        See `edgetrain.datasets.own_reading`.
        """
        ...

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
        """Train from the weights `base` on the examples. The arguments are those of `TrainingProgram.train`."""
        ...

    def evaluate(self, weights: Mapping[str, Float32], x: Inputs, y: Mapping[str, Array]) -> dict[str, float]:
        """Return the metrics of `spec.evaluated`, which may be NaN.

        If the trainer predicts, the loss may be missing.
        """
        ...

    def evaluates_weights(self) -> bool:
        """Return whether the trainer's `evaluate` takes the examples' sample weights."""
        ...

    def predict(
        self, weights: Mapping[str, Float32], x: Inputs, y: Mapping[str, Array], *, for_loss: bool
    ) -> Generator[tuple[Array, Array]]:
        """Yield logits or numbers [rows, labels] with their labels, in pieces, if `spec.predicts`.

        The caller closes the generator.
        """
        ...


type Program = TrainingProgram | SelfTrainingProgram
#: A function that loads a program from the bytes of its file and its `task.json`. The `Delivery` provides any further
#: files that a trainer names.
type Load = Callable[[bytes, TaskSpec, Delivery], Program]


def apply_thresholds(spec: TaskSpec, thresholds: Thresholds | None) -> TaskSpec:
    """Return a program's spec with a run's decision thresholds, one for each class, if the run names any.

    A run that measures a version names them if that version has other thresholds than the program.

    Raises:
        ProgramInvalid: they are not one for each class.
    """
    if thresholds is None:
        return spec
    if spec.kind != "classification" or len(thresholds) != len(spec.labels):
        raise ProgramInvalid(
            f"the run has {len(thresholds)} thresholds: expected one for each class of task {spec.task}"
        )
    return spec.with_thresholds(thresholds)


def check_named(spec: TaskSpec, terms: RoundTerms) -> None:
    """Check, before a program is loaded, that it has the trainer and the learner that the round's terms name.

    Owners approve code by what the terms say, so a program with other code must never run.

    Raises:
        ProgramInvalid: it has other code or another learner, or the terms name none.
    """
    # `as_trained` has no learner if these settings train the task's solved layer by gradient steps instead.
    if spec.as_trained(terms.settings).learner != terms.learner:
        raise ProgramInvalid("task.json and the ticket differ in their learner: expected the same one, or none")
    # A trainer is identified by the hash of its code.
    code = None if spec.trainer is None else spec.trainer.code
    if code != terms.trainer:
        raise ProgramInvalid(
            f"task.json has the trainer {code or 'none'}, and the ticket names {terms.trainer or 'none'}"
        )


def on_usable_cores(program: Program) -> Program:
    """Give a compiled program a thread for each core that is usable now, and return it.

    A trainer's program is returned unchanged, because its libraries have their own threads.
    """
    if isinstance(program, TrainingProgram):
        program.use_threads(usable_cores())
    return program


def load_built(body: bytes, spec: TaskSpec, _delivery: Delivery = NO_FILES) -> TrainingProgram:
    """Load a program that was built from Keras, or a learner's. This `Load` never runs a user's code.

    Lambda functions use no other. A *standalone* model, such as a forest, has no network, so `body` is not used.

    Raises:
        ProgramInvalid: the task has a trainer, or the program does not match `spec`.
    """
    if spec.trainer is not None:
        raise ProgramInvalid(f"task {spec.task!r} has its own trainer, which functions do not run")
    return StandaloneProgram(spec) if spec.is_standalone else TrainingProgram(body, spec)
