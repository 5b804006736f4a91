"""Choose the engine that runs a training program's steps, and define what an engine provides.

LiteRT runs every program on every machine. Our own engine in C is faster, but needs its compiled library, and a *plan*:
a list of the model's operators, which the build writes into `task.json` if it supports them all (ADR 23).

A *spec* (`TaskSpec`) is the content of `task.json`. A *program batch* is the fixed number of examples that a program
computes at once. `x` has examples, `y` has their labels by name, and a `Part` is such a pair. A `Batch` is all examples
of one step, and may be larger than a program batch. A `Rule` says how gradients change the weights, such as with an
optimiser or clipping.
"""

import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager
from typing import Final, Literal, Protocol

import numpy as np

from edgetrain.common.array_types import Array, Float32, Float64
from edgetrain.contracts import TaskSpec
from edgetrain.errors import UsageError
from edgetrain.models.runtime.native.engine import NativeEngine
from edgetrain.models.runtime.native.library import load_library
from edgetrain.models.runtime.private_steps import NoisyGradients
from edgetrain.models.runtime.steps import Batch, Part, Rule

EngineName = Literal["litert", "native"]
#: With the value `litert` even programs with a plan run in LiteRT.
ENGINE_VARIABLE: Final = "EDGETRAIN_ENGINE"
NAMES: Final = ("litert", "native")


class Engine(Protocol):
    """Holds a network's weights and gradients, and computes steps. A weight's `place` is its position in the spec."""

    @property
    def name(self) -> EngineName: ...

    def weight(self, place: int) -> Float32:
        """Return a view of a weight. Use it only within one statement: LiteRT refuses to run while a view exists."""
        ...

    def set_weights(self, weights: Sequence[Float32]) -> None:
        """Overwrite all weights."""
        ...

    def copied_weights(self) -> list[Float32]:
        """Return a copy of each weight."""
        ...

    def gradient(self, place: int) -> Float32:
        """Return a view of a weight's gradient after the last step; the same restriction applies."""
        ...

    def gradients(self, x: Array, y: Mapping[str, Array], learning_rate: float, draws: np.random.Generator) -> float:
        """Compute learning_rate * the gradients of at most a program batch's mean loss, and return that loss.

        `draws` is for Dropout.
        """
        ...

    def loss(self, x: Array, y: Mapping[str, Array], draws: np.random.Generator) -> float:
        """Return only the loss of `gradients`. Afterwards `gradient` is undefined."""
        ...

    def losses(self, parts: Iterable[Part], draws: np.random.Generator) -> Iterator[float]:
        """Yield the `loss` of each part."""
        ...

    def following(self, rule: Rule) -> AbstractContextManager[None]:
        """Make steps follow a rule, instead of plain SGD."""
        ...

    def step(self, batch: Batch, learning_rate: float, draws: np.random.Generator) -> float:
        """Change the weights for a batch of any size, and return its mean loss. Afterwards `gradient` is undefined."""
        ...

    def private_step(
        self, batch: Batch, noisy: NoisyGradients, learning_rate: float, draws: np.random.Generator
    ) -> None:
        """Change the weights for a batch by DP-SGD. No example affects the gradient of another."""
        ...

    def measure_gradients(self, x: Array, y: Mapping[str, Array], draws: np.random.Generator) -> Float64:
        """Return the norm of each example's gradient, as `private_step` finds it, for at least one example.

        A step's batch may call this and `infer_each` whenever it is asked for a part.
        """
        ...

    def infer_each(self, x: Array) -> Float32:
        """Return the output with the engine's own weights. No example affects a bit of another's output."""
        ...

    def infer(self, weights: Sequence[Float32], x: Array) -> Float32:
        """Return the network's output for any number of examples. Afterwards the engine's own weights are undefined."""
        ...


def engine_of(spec: TaskSpec, wanted: EngineName | None = None) -> EngineName:
    """Return the engine that runs a program's steps on this machine.

    It is LiteRT if the program has no plan, if the machine has no library, or if `wanted` (default:
    the variable EDGETRAIN_ENGINE) says so.

    Raises:
        UsageError: the variable names no engine.
    """
    name = wanted or os.environ.get(ENGINE_VARIABLE) or "native"
    if name not in NAMES:
        raise UsageError(f"{ENGINE_VARIABLE} is {name!r}: expected litert, or native, which is the default")
    return "native" if spec.plan and name == "native" and load_library() is not None else "litert"


def native_engine(
    spec: TaskSpec, wanted: EngineName | None = None, answer: tuple[int, ...] | None = None, threads: int = 1
) -> NativeEngine | None:
    """Return the engine in C, or None if `engine_of` returns LiteRT. `answer` is the shape of one example's output.

    `threads` is the most threads that it uses, which affects no result.

    Raises:
        UsageError: see `engine_of`.
        ProgramInvalid: the plan does not fit the task.
    """
    library = load_library() if engine_of(spec, wanted) == "native" else None
    return None if library is None else NativeEngine(library, spec, answer, threads)
