"""The clients' optimisers, with the equations of Keras's.

With `weight_decay`, each of them first shrinks the weights: w <- w - w weight_decay lr. That makes Adam AdamW (I. Loshchilov, F. Hutter:
"Decoupled Weight Decay Regularization", ICLR 2019).
"""

from collections.abc import Iterable, Mapping, Sequence
from math import sqrt
from typing import Protocol

import numpy as np
import numpy.typing as npt

from edgetrain.contracts import OPTIMIZERS, ClientSettings

Float32 = npt.NDArray[np.float32]


class Optimizer(Protocol):
    """An optimiser with its state."""

    def step(self, gradients: Sequence[Float32], learning_rate: float) -> None:
        """Convert gradients into what is subtracted from the weights, in place. The tensors must have the same order each time."""
        ...


def optimizer_of(shapes: Iterable[tuple[int, ...]], settings: ClientSettings) -> Optimizer | None:
    """Return the optimiser before its first step, or None for SGD without momentum, which has no state."""
    own = settings.of_optimizer
    if settings.optimizer == "sgd":
        return Momentum(shapes, own) if own["momentum"] else None
    return RmsProp(shapes, own) if settings.optimizer == "rmsprop" else Adam(shapes, own)


class Momentum:
    """SGD with momentum: m <- momentum m + lr g. The step is m, or with Nesterov's momentum lr g + momentum m."""

    def __init__(self, shapes: Iterable[tuple[int, ...]], settings: Mapping[str, float]) -> None:
        self._momentum, self._nesterov = np.float32(settings["momentum"]), settings.get("nesterov", False)
        self._velocities = [np.zeros(shape, np.float32) for shape in shapes]

    def step(self, gradients: Sequence[Float32], learning_rate: float) -> None:
        """See `Optimizer`."""
        for step, velocity in zip(gradients, self._velocities, strict=True):
            step *= np.float32(learning_rate)
            velocity *= self._momentum
            velocity += step
            step[...] = step + self._momentum * velocity if self._nesterov else velocity


class RmsProp:
    """RMSprop: v <- beta_2 v + (1 - beta_2) g^2. Then g / sqrt(v + epsilon) takes the place of the gradient in `Momentum`."""

    def __init__(self, shapes: Iterable[tuple[int, ...]], settings: Mapping[str, float]) -> None:
        self._rho, self._epsilon = settings["beta_2"], np.float32(settings["optimizer_epsilon"])
        self._squares = [np.zeros(shape, np.float32) for shape in shapes]
        self._momentum = Momentum((square.shape for square in self._squares), settings)

    def step(self, gradients: Sequence[Float32], learning_rate: float) -> None:
        """See `Optimizer`."""
        for step, square in zip(gradients, self._squares, strict=True):
            square += np.float32(1 - self._rho) * (step * step - square)
            step /= np.sqrt(square + self._epsilon)
        self._momentum.step(gradients, learning_rate)


class Adam:
    """D. P. Kingma, J. Ba: "Adam: A Method for Stochastic Optimization" (ICLR 2015), algorithm 1 with the order of section 2.

    With g the gradient of step t = 1, 2, ...:

        m <- m + (1 - beta_1) (g - m),   v <- v + (1 - beta_2) (g^2 - v)
        w <- w - lr sqrt(1 - beta_2^t) / (1 - beta_1^t) m / (sqrt(v) + epsilon)

    If v continues from `earlier` steps, its t is larger by that number.
    """

    def __init__(self, shapes: Iterable[tuple[int, ...]], settings: Mapping[str, float] = OPTIMIZERS["adam"]) -> None:
        self._beta_1, self._beta_2, self._epsilon = (
            settings[name] for name in ("beta_1", "beta_2", "optimizer_epsilon")
        )
        self._moments = [(np.zeros(shape, np.float32), np.zeros(shape, np.float32)) for shape in shapes]
        self._steps = self._earlier = 0

    def continue_from(self, roots: Iterable[Float32], earlier: int) -> None:
        """Begin with second moments that count as the mean of `earlier` steps, given as the result of `roots`."""
        self._earlier = earlier
        for root, (_, second) in zip(roots, self._moments, strict=True):
            np.multiply(root * root, np.float32(self._correction), out=second)

    def roots(self) -> list[Float32]:
        """Return the root of each tensor's bias-corrected second moment, after at least one step."""
        return [np.sqrt(second / np.float32(self._correction)) for _, second in self._moments]

    @property
    def _correction(self) -> float:
        return 1 - self._beta_2 ** (self._earlier + self._steps)

    def step(self, gradients: Sequence[Float32], learning_rate: float) -> None:
        """See `Optimizer`."""
        self._steps += 1
        rate = np.float32(learning_rate * sqrt(self._correction) / (1 - self._beta_1**self._steps))
        for step, (first, second) in zip(gradients, self._moments, strict=True):
            first += np.float32(1 - self._beta_1) * (step - first)
            second += np.float32(1 - self._beta_2) * (step * step - second)
            np.sqrt(second, out=step)
            step += np.float32(self._epsilon)
            np.divide(first, step, out=step)
            step *= rate
