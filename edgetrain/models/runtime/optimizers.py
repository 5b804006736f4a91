"""The clients' optimisers, with the equations of Keras's.

`training_program.py` creates one with `optimizer_of`. An optimiser never touches the weights: it turns gradients into
*steps*, which `steps.py` then subtracts. In the equations, w is a weight, g its gradient and lr the learning rate, and
m and v are the first and the second moment.

`steps.py` also applies `weight_decay`, before it subtracts the step: w <- w - w weight_decay lr. That turns Adam into
AdamW (I. Loshchilov, F. Hutter: "Decoupled Weight Decay Regularization", ICLR 2019), so both use the class `Adam`.
"""

from abc import ABC, abstractmethod
from collections.abc import Iterable, Mapping, Sequence
from math import sqrt
from typing import ClassVar

import numpy as np

from edgetrain.common.array_types import Float32
from edgetrain.contracts import OPTIMIZERS, ClientSettings
from edgetrain.models.runtime.aligned import allocate_tensors


class Optimizer(ABC):
    """An optimiser with its state.

    If it needs them, it has a `first` moment (or velocity) and a `second` moment for each tensor. The engine in C
    changes this state itself, and calls only `next_rate`.
    """

    #: The name by which the engine in C selects its own code for this optimiser.
    name: ClassVar[str]
    first: Sequence[Float32] = ()
    second: Sequence[Float32] = ()

    def __init__(self, shapes: Iterable[tuple[int, ...]], settings: Mapping[str, float]) -> None:
        """Allocate the moments that the `settings` call for, as zeros with the `shapes` of the learned weights."""
        self.settings = settings
        shapes = list(shapes)
        if settings.get("momentum") or "beta_1" in settings:
            self.first = allocate_tensors(shapes)
        if "beta_2" in settings:
            self.second = allocate_tensors(shapes)

    def restart(self) -> None:
        """Return to the state before the first step."""
        for moment in (*self.first, *self.second):
            moment.fill(0)

    def next_rate(self, learning_rate: float) -> float:
        """Count a step, and return its learning rate with the optimiser's corrections."""
        return learning_rate

    @abstractmethod
    def step(self, gradients: Sequence[Float32], learning_rate: float) -> None:
        """Convert gradients into what is subtracted from the weights, in place.

        The tensors must have the same order each time.
        """


def optimizer_of(shapes: Iterable[tuple[int, ...]], settings: ClientSettings) -> Optimizer | None:
    """Return the optimiser before its first step, or None for SGD without momentum, which has no state."""
    optimizer_settings = settings.of_optimizer
    if settings.optimizer == "sgd":
        return Momentum(shapes, optimizer_settings) if optimizer_settings["momentum"] else None
    return RmsProp(shapes, optimizer_settings) if settings.optimizer == "rmsprop" else Adam(shapes, optimizer_settings)


class Momentum(Optimizer):
    """SGD with momentum: m <- momentum m + lr g. The step is m, or with the setting `nesterov` lr g + momentum m."""

    name = "momentum"

    def step(self, gradients: Sequence[Float32], learning_rate: float) -> None:
        """Turn the gradients into steps, in place, and update the velocities."""
        momentum = np.float32(self.settings["momentum"])
        for step in gradients:
            step *= np.float32(learning_rate)
        # `RmsProp` may have no momentum, and then has no velocities.
        for step, velocity in zip(gradients if momentum else (), self.first, strict=True):
            velocity *= momentum
            velocity += step
            step[...] = step + momentum * velocity if self.settings.get("nesterov") else velocity


class RmsProp(Momentum):
    """RMSprop: v <- beta_2 v + (1 - beta_2) g^2.

    Then g / sqrt(v + epsilon) takes the place of the gradient in `Momentum`.
    """

    name = "rmsprop"

    def step(self, gradients: Sequence[Float32], learning_rate: float) -> None:
        """Divide the gradients by their moving root mean squares, and turn them into steps, in place."""
        for step, square in zip(gradients, self.second, strict=True):
            square += np.float32(1 - self.settings["beta_2"]) * (step * step - square)
            step /= np.sqrt(square + np.float32(self.settings["optimizer_epsilon"]))
        super().step(gradients, learning_rate)


class Adam(Optimizer):
    """Adam: algorithm 1 of the paper, with the order of computation of its section 2.

    D. P. Kingma, J. Ba: "Adam: A Method for Stochastic Optimization" (ICLR 2015).

    With g the gradient of step t = 1, 2, ...:

        m <- m + (1 - beta_1) (g - m),   v <- v + (1 - beta_2) (g^2 - v)
        w <- w - lr sqrt(1 - beta_2^t) / (1 - beta_1^t) m / (sqrt(v) + epsilon)

    A strategy may pass on v from earlier rounds (`continue_from`). The t in beta_2^t then includes the `earlier` steps,
    but that in beta_1^t does not, because m starts from zero.
    """

    name = "adam"

    def __init__(self, shapes: Iterable[tuple[int, ...]], settings: Mapping[str, float] = OPTIMIZERS["adam"]) -> None:
        self._beta_1 = settings["beta_1"]
        self._beta_2 = settings["beta_2"]
        self._epsilon = settings["optimizer_epsilon"]
        super().__init__(shapes, settings)
        self._steps = self._earlier = 0

    def restart(self) -> None:
        """Clear the moments and the count of steps."""
        super().restart()
        self._steps = self._earlier = 0

    def continue_from(self, roots: Iterable[Float32], earlier: int) -> None:
        """Begin with second moments that count as the mean of `earlier` steps. Call this before the first step.

        `roots` has the form that the method `roots` returns, so this squares them and undoes the bias correction.
        """
        self._earlier = earlier
        for root, second in zip(roots, self.second, strict=True):
            np.multiply(root * root, np.float32(self._correction), out=second)

    def roots(self) -> list[Float32]:
        """Return the root of each tensor's bias-corrected second moment, after at least one step."""
        return [np.sqrt(second / np.float32(self._correction)) for second in self.second]

    @property
    def _correction(self) -> float:
        """Return 1 - beta_2^t. The second moment starts at zero, and so is too small by this factor."""
        return 1 - self._beta_2 ** (self._earlier + self._steps)

    def next_rate(self, learning_rate: float) -> float:
        """Count a step, and return its learning rate with the bias corrections of both moments."""
        self._steps += 1
        return learning_rate * sqrt(self._correction) / (1 - self._beta_1**self._steps)

    def step(self, gradients: Sequence[Float32], learning_rate: float) -> None:
        """Update both moments, and turn the gradients into steps, in place."""
        rate = np.float32(self.next_rate(learning_rate))
        for step, first, second in zip(gradients, self.first, self.second, strict=True):
            first += np.float32(1 - self._beta_1) * (step - first)
            second += np.float32(1 - self._beta_2) * (step * step - second)
            # step = rate m / (sqrt(v) + epsilon), computed in the gradient's own memory.
            np.sqrt(second, out=step)
            step += np.float32(self._epsilon)
            np.divide(first, step, out=step)
            step *= rate
