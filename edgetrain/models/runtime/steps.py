"""A client's batches, and the changes to a step before it is applied.

A program returns s = lr * grad F_k(w): the gradient of the client's loss on the batch, times the learning rate.
That is plain SGD's step.
Other optimisers need the gradient itself, so the program then gets lr = 1 (`edgetrain.models.runtime.optimizers`).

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

Rows = npt.NDArray[np.int64]
#: Examples, and their labels by name.
Part = tuple[npt.NDArray[Any], Mapping[str, npt.NDArray[Any]]]


@dataclass(frozen=True)
class Correction:
    """What a strategy adds to each gradient: `constant + proximal_mu (w - anchor)`.

    By default the anchor is the weights from which the training starts.
    """

    constant: Mapping[str, Float32] | None = None
    anchor: Mapping[str, Float32] | None = None


@dataclass(frozen=True)
class Batch:
    """The examples of a step. `part` returns some of them, so that a large batch is never in memory at once.

    An engine asks for each example once, in their order.
    """

    size: int
    part: Callable[[slice], Part]

    def parts(self, most: int) -> Iterator[Part]:
        """Yield all examples, at most `most` at a time."""
        return (self.part(slice(begin, begin + most)) for begin in range(0, self.size, most))

    def fetch(self) -> "Batch":
        """Return the batch with all its examples in memory."""
        x, y = self.part(slice(0, self.size))
        return Batch(self.size, lambda which: (x[which], {name: values[which] for name, values in y.items()}))

    def convert(self, conversion: Callable[[Part], Part], at_once: int) -> "Batch":
        """Return a batch whose examples pass through `conversion` when they are asked for.

        They are converted in blocks of `at_once`, which must be a multiple of the size of every part.
        """

        @lru_cache(maxsize=1)
        def convert_block(first: int) -> Part:
            return conversion(self.part(slice(first, first + at_once)))

        def part(which: slice) -> Part:
            first = which.start - which.start % at_once
            x, y = convert_block(first)
            within = slice(which.start - first, which.stop - first)
            return x[within], {name: values[within] for name, values in y.items()}

        return Batch(self.size, part)


@dataclass(frozen=True)
class Rule:
    """How a step's gradients change the weights.

    `learned` has the positions of the trainable weights. The others are statistics, such as moving means.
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
        """Return the arrays that a step needs besides the weights, by their weight's position and their name."""
        arrays = {(i, "constant"): constant for i, constant in self.constants.items()}
        if self.proximal_mu:
            arrays |= {(i, "anchor"): self.anchor[i] for i in self.learned}
        for name in ("first", "second"):
            if moments := getattr(self.optimizer, name, ()):
                arrays |= {(i, name): moment for i, moment in zip(self.learned, moments, strict=True)}
        return arrays

    def scale(self, learning_rate: float) -> float:
        """Return the factor of the gradients for `apply`: an optimiser applies the learning rate itself."""
        return learning_rate if self.optimizer is None else 1.0

    def apply(self, weight: Callable[[int], Float32], sums: Sequence[Float32], learning_rate: float) -> None:
        """Change the weights in NumPy. `sums` are a batch's gradients times `scale`, and are overwritten."""
        scale = self.scale(learning_rate)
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

    They exist only within a client, and are never sent.
    """

    least: int

    @classmethod
    def of(cls, settings: ClientSettings, least: int) -> "EvenBatches":
        """Return these settings with such batches."""
        changed = {"batch_size": max(settings.batch_size, least), "shuffle": True, "least": least}
        return cls.model_construct(**(dict(settings) | changed))


class DeclaredSize(ClientSettings):
    """Settings with which DP-SGD divides its sums by a declared number of `examples`, and not by their true number.

    They exist only within a client, and are never sent.
    """

    examples: int


def count_for_dp_sgd(settings: ClientSettings, examples: int) -> int:
    """Return the number by which, times the sampling rate, DP-SGD divides a sum of gradients.

    `examples` is their true number.
    """
    return settings.examples if isinstance(settings, DeclaredSize) else examples


def batches(examples: int, settings: ClientSettings, rng: np.random.Generator) -> Iterator[Rows]:
    """Yield the row numbers of each batch.

    Rows are shuffled in each pass unless `settings.shuffle` is off; a pass may end with a smaller batch,
    except with `EvenBatches`. There are `settings.epochs` passes; or as many as `settings.steps` batches need;
    or with `full_batch` one batch of all rows. With `example_privacy` they are drawn in secret, and `rng` is not used.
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
    """Return on how many examples a client with `examples` trains in a round; each pass counts.

    Random batches count as their mean.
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
    # The division is rounded up. `EvenBatches` takes fewer batches if one would have less than `least` examples.
    usual = -(-examples // settings.batch_size)
    return max(1, min(usual, examples // settings.least)) if isinstance(settings, EvenBatches) else usual


def _before_batch(number: int, examples: int, settings: ClientSettings) -> int:
    """Return how many examples the first `number` batches of a pass have."""
    if isinstance(settings, EvenBatches):
        return number * examples // _batches_of_pass(examples, settings)
    return number * settings.batch_size


def _one_pass(examples: int, settings: ClientSettings, rng: np.random.Generator) -> Iterator[Rows]:
    order = rng.permutation(examples) if settings.shuffle else np.arange(examples)
    ends = (_before_batch(number, examples, settings) for number in range(_batches_of_pass(examples, settings) + 1))
    return (order[begin:end] for begin, end in pairwise(ends))


def add_proximal(step: Float32, w: Float32, origin: Float32, pull: float) -> None:
    """Add pull (w - origin) to `step`, with pull = lr mu."""
    away = w - origin
    away *= np.float32(pull)
    step += away


def clip(steps: Sequence[Float32], longest: float) -> None:
    """Scale all steps by the same factor if their common norm is above `longest` = lr C. NaN stays NaN."""
    norm = compute_norm(steps)
    if norm > longest:
        for step in steps:
            step *= np.float32(longest / norm)
