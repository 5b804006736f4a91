"""A client's batches, and the changes to a step before it is applied.

`training_program.py` divides a client's examples with `batches`, builds a `Rule` from the run's `ClientSettings`, and
passes both to an engine. Planning and the checks of an owner's policy use the functions that only count steps. A *step*
is the training on one batch, and also the array that it subtracts from a weight. A *pass* is one epoch. *DP-SGD* is
training with `example_privacy`: each example joins a batch at random with the `sampling_rate`, and the sum of the
clipped gradients gets noise (`private_steps.py`).

A training program returns s = lr * grad F_k(w): the gradient of client k's loss on the batch at the weights w, times
the learning rate. That is plain SGD's step. Other optimisers need the gradient itself, so the program then gets lr = 1
(`edgetrain.models.runtime.optimizers`).

FedProx (Li, Sahu, Zaheer, Sanjabi, Talwalkar, Smith: "Federated Optimization in Heterogeneous Networks",
MLSys 2020, equation 2) lets a client minimise h_k(w) = F_k(w) + mu/2 |w - g|^2 with g the global model of the round.
The proximal term is added outside the training program, so it works with every program:

    w <- w - lr (grad F_k(w) + mu (w - g))                    (`add_proximal`)

Clipping by global norm (Pascanu, Mikolov, Bengio: "On the difficulty of training recurrent neural networks",
ICML 2013) treats the whole gradient, all tensors together, as one vector.
If its norm is above C, it is scaled down to C (`clip`).

The constant of a strategy's correction is added after the clipping (`Correction`).

FedSGD (McMahan et al. 2017, B = infinity and E = 1) is one batch with all examples (`batches`).

The engine in C applies the same `Rule` (`native/source/updates.c`).
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import lru_cache
from itertools import count, islice, pairwise
from typing import Any

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Float32
from edgetrain.contracts import ClientSettings
from edgetrain.federated.bounds import compute_norm
from edgetrain.models.runtime.optimizers import Optimizer
from edgetrain.models.runtime.private_steps import poisson_batches

#: The positions of a batch's examples.
Rows = npt.NDArray[np.int64]
#: Examples, and their labels by name.
Part = tuple[npt.NDArray[Any], Mapping[str, npt.NDArray[Any]]]


@dataclass(frozen=True)
class Correction:
    """What a strategy adds to each gradient: `constant + proximal_mu (w - anchor)`.

    Both have their arrays by the weight's name. By default the anchor is the weights from which the training starts.
    """

    constant: Mapping[str, Float32] | None = None
    anchor: Mapping[str, Float32] | None = None


@dataclass(frozen=True)
class Batch:
    """The `size` examples of one step. `part` returns a slice of them, so a large batch is never in memory at once.

    An engine asks for each example once, in their order.
    """

    size: int
    part: Callable[[slice], Part]

    @classmethod
    def of(cls, x: npt.NDArray[Any], y: Mapping[str, npt.NDArray[Any]]) -> "Batch":
        """Return a batch of examples that are in memory."""
        return cls(len(x), lambda which: (x[which], {name: values[which] for name, values in y.items()}))

    def parts(self, most: int) -> Iterator[Part]:
        """Yield all examples, at most `most` at a time."""
        return (self.part(slice(begin, begin + most)) for begin in range(0, self.size, most))

    def fetch(self) -> "Batch":
        """Return the batch with all its examples in memory."""
        return Batch.of(*self.part(slice(0, self.size)))

    def convert(self, conversion: Callable[[Part], Part], at_once: int) -> "Batch":
        """Return a batch whose examples pass through `conversion` when they are asked for.

        They are converted in blocks of `at_once`, which must be a multiple of the size of every part.
        """

        @lru_cache(maxsize=1)
        def convert_block(first: int) -> Part:
            return conversion(self.part(slice(first, first + at_once)))

        def part(which: slice) -> Part:
            # The first example of the block in which the slice lies. Only the latest block is cached.
            first = which.start - which.start % at_once
            x, y = convert_block(first)
            within = slice(which.start - first, which.stop - first)
            return x[within], {name: values[within] for name, values in y.items()}

        return Batch(self.size, part)


@dataclass(frozen=True)
class Rule:
    """How a step's gradients change the weights. A weight is identified by its position in the program's list.

    Attributes:
        learned: the positions of the trainable weights. The others are statistics, such as moving means, for which the
            program returns the change itself instead of a gradient.
        optimizer: turns gradients into steps; None for plain SGD.
        weight_decay: each step shrinks the trainable weights by this fraction, times the learning rate.
        proximal_mu: FedProx's mu, the strength of the pull towards the `anchor`.
        clip_norm: the largest norm of the gradient of all trainable weights together, or None for no clipping.
        anchor: an array for each position, towards which that weight is pulled.
        constants: by position, what a strategy adds to the gradient (`Correction`).
    """

    learned: Sequence[int] = ()
    optimizer: Optimizer | None = None
    weight_decay: float = 0.0
    proximal_mu: float = 0.0
    clip_norm: float | None = None
    anchor: Sequence[Float32] = ()
    constants: Mapping[int, Float32] = field(default_factory=dict)

    @property
    def is_plain(self) -> bool:
        """Return whether a step only subtracts the learning rate times the gradient."""
        return not (self.optimizer or self.weight_decay or self.proximal_mu or self.clip_norm or self.constants)

    def arrays(self) -> dict[tuple[int, str], Float32]:
        """Return the arrays that the engine in C needs in addition to the weights, by (weight's position, name)."""
        arrays = {(i, "constant"): constant for i, constant in self.constants.items()}
        if self.proximal_mu:
            arrays |= {(i, "anchor"): self.anchor[i] for i in self.learned}
        # An optimiser's first and second moments have one array for each trainable weight. Plain SGD has neither.
        for name in ("first", "second"):
            if moments := getattr(self.optimizer, name, ()):
                arrays |= {(i, name): moment for i, moment in zip(self.learned, moments, strict=True)}
        return arrays

    def scale(self, learning_rate: float) -> float:
        """Return the factor of the gradients for `apply`: the learning rate, or 1 if an optimiser applies that."""
        return learning_rate if self.optimizer is None else 1.0

    def apply(self, weight: Callable[[int], Float32], sums: Sequence[Float32], learning_rate: float) -> None:
        """Take one step, by changing the weights in place with NumPy. The engine for LiteRT calls this.

        `weight(i)` returns a writable view of the weight at position i. `sums` has for each position the batch's
        gradient times `scale`, or the change of a statistic. These arrays are overwritten.
        """
        scale = self.scale(learning_rate)
        # These are the same arrays as in `sums`, so clipping and the optimiser change those.
        learned = [sums[i] for i in self.learned]
        if self.proximal_mu:
            for i in self.learned:
                add_proximal(sums[i], weight(i), self.anchor[i], scale * self.proximal_mu)
        if self.clip_norm is not None:
            clip(learned, scale * self.clip_norm)
        for i, constant in self.constants.items():
            np.add(sums[i], np.float32(scale) * constant, out=sums[i])
        if self.optimizer is not None:
            self.optimizer.step(learned, learning_rate)
        for i, total in enumerate(sums):
            w = weight(i)
            if self.weight_decay and i in self.learned:
                w -= w * np.float32(self.weight_decay * learning_rate)
            np.subtract(w, total, out=w)
            del w  # LiteRT refuses to run while a view of its memory exists


class EvenBatches(ClientSettings):
    """Settings with which each pass is shuffled, and divided evenly into batches of at least `least` examples.

    A site or a device uses them (`clients/shared/drawing.py`), so that no step rests on fewer examples than its owner's
    policy allows. They exist only within the client, and are never sent.
    """

    least: int

    @classmethod
    def of(cls, settings: ClientSettings, least: int) -> "EvenBatches":
        """Return a copy of the run's `settings` with even batches of at least `least` examples."""
        changed: dict[str, Any] = {"batch_size": max(settings.batch_size, least), "shuffle": True, "least": least}
        return cls.model_construct(**(dict(settings) | changed))


class DeclaredSize(ClientSettings):
    """Settings with which DP-SGD divides its sums by a declared number of `examples`, and not by their true number.

    They exist only within a client, and are never sent.
    """

    examples: int


def count_for_dp_sgd(settings: ClientSettings, examples: int) -> int:
    """Return the number of examples with which DP-SGD calculates: the declared one, or else the true `examples`.

    DP-SGD divides a sum of gradients by this number times the sampling rate, which is the expected size of a batch.
    """
    return settings.examples if isinstance(settings, DeclaredSize) else examples


def batches(examples: int, settings: ClientSettings, rng: np.random.Generator) -> Iterator[Rows]:
    """Yield the row numbers of each batch of a round, for a client with this number of `examples`.

    There are `settings.epochs` passes, or as many as `settings.steps` batches need. Rows are shuffled in each pass
    unless `settings.shuffle` is off. A pass may end with a smaller batch, except with `EvenBatches`.

    With `full_batch`, there is one batch of all rows. With `example_privacy`, each batch is drawn from secret random
    numbers, and `rng` is not used.
    """
    if settings.example_privacy is not None:
        return poisson_batches(examples, settings.example_privacy.sampling_rate, steps_of(examples, settings))
    if settings.full_batch:
        return iter([np.arange(examples)])
    if settings.steps is not None:
        return islice((batch for _ in count() for batch in _one_pass(examples, settings, rng)), settings.steps)
    return (batch for _ in range(settings.epochs) for batch in _one_pass(examples, settings, rng))


def steps_of(examples: int, settings: ClientSettings) -> int:
    """Return the number of steps that a client with `examples` takes in a round."""
    return 1 if settings.full_batch else settings.steps or settings.epochs * _batches_of_pass(examples, settings)


def examples_trained(examples: int, settings: ClientSettings) -> int:
    """Return how many examples a client with `examples` processes in a round, counting each as often as it is used.

    The random batches of DP-SGD count with their expected size.
    """
    if settings.example_privacy is not None:
        return max(1, round(steps_of(examples, settings) * settings.example_privacy.sampling_rate * examples))
    if settings.full_batch:
        return examples
    if settings.steps is None:
        return settings.epochs * examples
    passes, more = divmod(settings.steps, _batches_of_pass(examples, settings))
    return passes * examples + _before_batch(more, examples, settings)


def _batches_of_pass(examples: int, settings: ClientSettings) -> int:
    """Return the number of batches in one pass over the examples."""
    # The division is rounded up. `EvenBatches` takes fewer batches if one would have less than `least` examples.
    usual = -(-examples // settings.batch_size)
    return max(1, min(usual, examples // settings.least)) if isinstance(settings, EvenBatches) else usual


def _before_batch(number: int, examples: int, settings: ClientSettings) -> int:
    """Return how many examples the first `number` batches of a pass have. For a whole pass, it may be too high."""
    if isinstance(settings, EvenBatches):
        return number * examples // _batches_of_pass(examples, settings)
    return number * settings.batch_size


def _one_pass(examples: int, settings: ClientSettings, rng: np.random.Generator) -> Iterator[Rows]:
    """Yield the row numbers of each batch of one pass."""
    order = rng.permutation(examples) if settings.shuffle else np.arange(examples)
    ends = (_before_batch(number, examples, settings) for number in range(_batches_of_pass(examples, settings) + 1))
    return (order[begin:end] for begin, end in pairwise(ends))


def add_proximal(step: Float32, w: Float32, origin: Float32, pull: float) -> None:
    """Add pull (w - origin) to `step`, in place. `pull` is mu times `Rule.scale`, which is lr mu for plain SGD."""
    away = w - origin
    away *= np.float32(pull)
    step += away


def clip(steps: Sequence[Float32], longest: float) -> None:
    """Scale all steps in place by one factor, so that their joint norm is at most `longest`. NaN stays NaN.

    `longest` is C times `Rule.scale`, which is lr C for plain SGD.
    """
    norm = compute_norm(steps)
    if norm > longest:
        for step in steps:
            step *= np.float32(longest / norm)
