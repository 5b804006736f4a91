"""The parameters of a user's `train`. Its signature says which settings it reads, and has their defaults.

`train` gets only the arguments that it names, so a run can refuse settings that would have no effect. Two of them are
objects from this module: `batches` yields the rows of each step, and `correct` applies a strategy's change to the
gradients. Both count their uses, so that the caller notices if `train` ignores them.

`PARAMETERS` has the names that `train` may ask for. `PLAIN_SETTINGS` are those among them that simply get the value of
a client setting, such as `epochs` or `learning_rate`. `Misused` is the error for a mistake in the user's code.
"""

import inspect
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, MutableMapping
from typing import Any, Final

import numpy as np

from edgetrain.common.array_types import Float32
from edgetrain.contracts import ClientSettings
from edgetrain.contracts.trainers import PARAMETERS, PLAIN_SETTINGS
from edgetrain.models.runtime.steps import Correction, Rows, batches
from edgetrain.models.runtime.trainers.calls import Misused

#: The arguments that `train` and `evaluate` get by position.
FIRST: Final = ("weights", "x", "y")
#: The same in a file that has its own `read`, whose result takes the place of `x` and `y`.
WITH_READ: Final = ("weights", "data")
Parameter = inspect.Parameter


def parameters_of(
    what: str, function: Callable[..., Any], first: tuple[str, ...] = FIRST, offered: Collection[str] = PARAMETERS
) -> dict[str, Parameter]:
    """Return those of a function's parameters after the `first` that are `offered`.

    Others need a default, which they keep. `what` is the function's name in messages.

    Raises:
        Misused: it cannot be called with these, or it has `**kwargs`, which would hide the settings that it reads.
    """
    signature = inspect.signature(function)
    try:
        # The names serve as dummy values, to find out which parameters the positional arguments fill.
        bound = signature.bind_partial(*first).arguments
    except TypeError as error:
        raise Misused(f"{what} takes {signature}: expected {what}({', '.join(first)}, ...)", function) from error
    named = (Parameter.POSITIONAL_OR_KEYWORD, Parameter.KEYWORD_ONLY)
    rest = {name: parameter for name, parameter in signature.parameters.items() if name not in bound}
    for name, parameter in rest.items():
        is_filled = name in offered and parameter.kind in named
        if parameter.kind is Parameter.VAR_KEYWORD or (not is_filled and parameter.default is Parameter.empty):
            raise Misused(
                f"{what} has the parameter {parameter}: expected one with a default, or one of {', '.join(offered)}",
                function,
            )
    return {name: parameter for name, parameter in rest.items() if name in offered and parameter.kind in named}


def defaults_of(parameters: Mapping[str, Parameter]) -> dict[str, Any]:
    """Return the client settings that have a default in the signature."""
    return {
        name: one.default
        for name, one in parameters.items()
        if name in PLAIN_SETTINGS and one.default is not Parameter.empty
    }


def plain_values(settings: ClientSettings) -> dict[str, Any]:
    """Return the value of each plain setting."""
    # `of_optimizer` comes first, because it has the optimiser's defaults for the settings that the run leaves open.
    return {name: settings.of_optimizer.get(name, getattr(settings, name)) for name in PLAIN_SETTINGS}


class Batches:
    """The parameter `batches`: iterating over it gives the row numbers of each batch of the whole round.

    It ends early, and sets `stopped`, as soon as `is_late` returns True. `taken` counts the batches that it has given.
    """

    def __init__(
        self, examples: int, settings: ClientSettings, rng: np.random.Generator, is_late: Callable[[], bool]
    ) -> None:
        self._rows = batches(examples, settings, rng)
        self._is_late = is_late
        self._is_begun = False
        self.taken = 0
        self.stopped = False

    def __iter__(self) -> Iterator[Rows]:
        if self._is_begun:
            raise Misused("train loops over batches again: expected one loop, because it has the batches of all epochs")
        self._is_begun = True
        for rows in self._rows:
            if self._is_late():
                self.stopped = True
                return
            self.taken += 1
            yield rows


class Correct:
    """The parameter `correct`: adds `constant + mu (w - anchor)` to the gradients of a step.

    Strategies such as FedProx and SCAFFOLD change each gradient, and Edgetrain cannot see a trainer's steps. So `train`
    calls this before each step. `calls` counts these calls.

    Args:
        base: the weights from which the training starts, by name. They are the default anchor.
        mu: the strength of the pull of the current weights `w` towards the anchor, as in FedProx. 0 turns it off.
        correction: a strategy's constants, as in SCAFFOLD, and other anchors, each by the weight's name.
        frozen: the names of weights that are not trained, and get no correction.
    """

    def __init__(
        self, base: Mapping[str, Float32], mu: float, correction: Correction | None, frozen: Collection[str] = ()
    ) -> None:
        self._frozen = frozen
        self._constant = (correction.constant if correction else None) or {}
        self._anchor = {**base, **((correction.anchor if correction else None) or {})}
        self._mu = mu
        #: The constant and the anchor of each PyTorch parameter, as tensors on its device, such as a GPU.
        self._moved: dict[str, tuple[Any, Any]] = {}
        self.calls = 0

    def __call__(
        self, weights: Mapping[str, Any] | Iterable[tuple[str, Any]], gradients: MutableMapping[str, Any] | None = None
    ) -> None:
        """Correct the gradients of one step, in place.

        Args:
            weights: PyTorch's `named_parameters()`, whose `grad` are changed; or the weights by name.
            gradients: with weights by name, their gradients by name. The entries are replaced.
        """
        self.calls += 1
        named = self._named(weights)
        if gradients is not None:
            for name in [name for name in gradients if name not in self._frozen]:
                self._check(name, named)
                if name in self._constant:
                    gradients[name] = gradients[name] + self._constant[name]
                if self._mu:
                    gradients[name] = gradients[name] + self._mu * (named[name] - self._anchor[name])
            return
        # Without `gradients`, the weights are PyTorch's parameters, which have their own.
        for name, parameter in named.items():
            if not hasattr(parameter, "requires_grad"):
                raise Misused(f"correct gets {name} without a gradient: expected correct(weights, gradients)")
            if parameter.requires_grad and name not in self._frozen:
                self._check(name, named)
                if self._constant or self._mu:
                    self._add_to(name, parameter)

    def _add_to(self, name: str, parameter: Any) -> None:
        """Add the correction to a PyTorch parameter's `grad`. Its constant and anchor move to its device only once."""
        if name not in self._moved:
            constant = parameter.new_tensor(self._constant[name]) if name in self._constant else 0.0
            anchor = parameter.new_tensor(self._anchor[name]) if self._mu else None
            self._moved[name] = constant, anchor
        constant, anchor = self._moved[name]
        # A parameter that this step's loss has not used has no gradient, but still gets the correction.
        if parameter.grad is None:
            parameter.grad = parameter.new_zeros(parameter.shape)
        parameter.grad += constant
        if self._mu:
            parameter.grad += self._mu * (parameter.detach() - anchor)

    @staticmethod
    def _named(weights: Mapping[str, Any] | Iterable[tuple[str, Any]]) -> Mapping[str, Any]:
        if isinstance(weights, Mapping):
            return weights
        pairs = list(weights) if isinstance(weights, Iterable) else []
        if not pairs or not all(isinstance(pair, tuple) for pair in pairs):
            raise Misused(
                "correct gets no names: expected correct(net.named_parameters()), or correct(weights, gradients)"
            )
        return dict(pairs)

    def _check(self, name: str, named: Mapping[str, Any]) -> None:
        if name not in self._anchor or name not in named:
            raise Misused(f"correct gets a gradient of {name}: expected the names of initial_weights")
