"""The interface for the client side of a strategy (docs/strategies.md).

Some strategies, such as SCAFFOLD, change how a client trains. They have a method `client`, which gets the client's
`Work`, calls `work.train` as it likes, and returns the update. It can keep state between rounds, and exchange
*auxiliary tensors* with the server: values that travel with the weights, but are not part of the model. They come in
named *groups*, such as SCAFFOLD's control variates, and a group has either one array or one for each weight.

This module has only the types. `models/runtime/client_side.py` makes the `Work` and calls the strategy, and `base.py`
has the server side. `Tensors` are arrays by the names of the model's weights.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any, Protocol

import numpy as np
import numpy.typing as npt

from edgetrain.contracts import AUXILIARY, ONLY, ClientSettings
from edgetrain.errors import StrategyInvalid

Float32 = npt.NDArray[np.float32]
Tensors = Mapping[str, Float32]
#: Any arrays by name.
ClientState = dict[str, npt.NDArray[Any]]


@dataclass(frozen=True)
class Trained:
    """The result of one local training from the weights `start`.

    `steps` counts the optimizer's steps. If `train` was given `moments`, `moments` has Adam's after the training.
    """

    start: Tensors
    weights: Tensors
    steps: int
    settings: ClientSettings
    moments: Tensors = field(default_factory=dict)

    @cached_property
    def update(self) -> dict[str, Float32]:
        """The change of each weight."""
        return {name: self.weights[name] - values for name, values in self.start.items()}

    @cached_property
    def effective_steps(self) -> float:
        """How far SGD has followed a constant gradient, in plain steps.

        For plain SGD this is `steps`. Momentum makes the steps longer, and FedProx's pull towards the global weights
        makes them shorter. SCAFFOLD and FedNova divide an update by this, so that it does not grow with the steps.

        Raises:
            StrategyInvalid: the optimizer is not SGD.
        """
        settings = self.settings
        if settings.optimizer != "sgd":
            raise StrategyInvalid(
                f"the strategy needs the length of steps, which {settings.optimizer} adapts: expected the optimizer sgd"
            )
        momentum, nesterov = (settings.of_optimizer[name] for name in ("momentum", "nesterov"))
        # Replay the steps for a gradient of 1, in units of the learning rate.
        moved = velocity = 0.0
        for _ in range(self.steps):
            # FedProx adds mu (w - g) to the gradient, and w - g is -learning_rate * moved.
            gradient = 1 - settings.learning_rate * settings.proximal_mu * moved
            velocity = momentum * velocity + gradient
            moved += gradient + momentum * velocity if nesterov else velocity
        return moved


class Train(Protocol):
    """Trains on the client's examples, with the run's settings."""

    def __call__(
        self,
        start: Tensors | None = None,
        *,
        correction: Tensors | None = None,
        pull: float | None = None,
        moments: Tensors | None = None,
    ) -> Trained:
        """Train from `start`, by default the global weights g. Each gradient gets `correction + pull (w - g)` added.

        w are the current weights. A weight that `correction` does not name gets none. `pull` replaces the run's
        `proximal_mu`. `moments` are the square roots of Adam's second moments, from which it continues as if the client
        had trained in every round.
        """
        ...


@dataclass
class Work:
    """One client's work in a round, as a strategy's `client` method gets it.

    `client` is the client's name, and `examples` the number of its training examples.
    `weights` is the global model, and `learned` names its trainable weights.
    `received` has each group of auxiliary tensors, either by the names of the weights or as one array.
    `state` is empty in the client's first round. Changes to it are kept if the update counts.
    """

    round: int
    client: str
    examples: int
    settings: ClientSettings
    weights: Tensors
    learned: tuple[str, ...]
    received: Mapping[str, Any]
    state: ClientState
    train: Train
    #: The auxiliary tensors given to `send`, by their names in an update.
    sent: dict[str, Any] = field(default_factory=dict)

    def send(self, group: str, change: Mapping[str, npt.ArrayLike] | npt.ArrayLike) -> None:
        """Add a group of auxiliary tensors to the update, in the form in which it is received.

        What is not sent counts as zeros.
        """
        # A group that is one array has a single tensor, named `ONLY`. `AUXILIARY` separates the two names.
        parts = change if isinstance(change, Mapping) else {ONLY: change}
        self.sent |= {group + AUXILIARY + name: values for name, values in parts.items()}


@dataclass(frozen=True)
class ClientSide:
    """A strategy's client side.

    `client` returns the update. `own_model` returns a client's own weights, from the global ones and its state.
    """

    client: Callable[[Work], Mapping[str, Any]]
    own_model: Callable[[Tensors, ClientState], Mapping[str, Any]] | None
    #: The name by which error messages refer to the strategy: its file, or the name of a built-in one.
    file: str
