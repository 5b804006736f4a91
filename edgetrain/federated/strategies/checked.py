"""Wrap a strategy's class: supply the methods that it lacks, and check what the others return.

A user's own strategy (`custom.py`) may define only some methods, and may return anything. The wrappers give it the full
interface of a strategy or a rule. They turn its mistakes into `StrategyInvalid`, with the line of its file.

A *strategy* computes the next model from the sums of a round's updates, and may keep a *state* of arrays between
rounds. A *rule* replaces the plain mean of the updates, to resist outliers. *Auxiliary tensors*, such as SCAFFOLD's
control variates, travel with the model and are summed like it. docs/strategies.md describes the methods.
"""

import inspect
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, Literal

import numpy as np

from edgetrain.common.text.source_lines import line_of
from edgetrain.errors import EdgetrainError, StrategyInvalid
from edgetrain.federated.strategies.base import RATE, State, Sums
from edgetrain.federated.strategies.client import ClientSide, Float32
from edgetrain.federated.strategies.fedavg import FedAvg
from edgetrain.federated.strategies.rule import Float64, Int64, Rule


@dataclass(frozen=True)
class CheckedStrategy:
    """Wraps an object with any of a strategy's methods. Missing server methods default to FedAvg's."""

    strategy: Any
    file: str

    def has(self, method: str) -> bool:
        """Return whether the strategy defines a method."""
        return callable(getattr(self.strategy, method, None))

    @property
    def rule(self) -> Literal["combine", "weigh"] | None:
        """Return `weigh` for a rule that compares updates, `combine` for another rule, and None for no rule."""
        # A subclass of `Rule` inherits a `weigh` that compares nothing, which does not count.
        if self.has("weigh") and type(self.strategy).weigh is not Rule.weigh:
            return "weigh"
        return "combine" if self.has("combine") else None

    def init(self, params: Float32) -> State:
        """Return the state before the first round.

        Raises:
            StrategyInvalid: it fails, or the state is not a mapping of arrays of the parameters' shape.
        """
        state: State = call_user_code(self.file, self.strategy.init, params) if self.has("init") else {}
        self._check_state(state, params)
        return state

    def apply(self, params: Float32, state: State, sums: Sums) -> tuple[Float32, State]:
        """Return the next parameters and state.

        Raises:
            StrategyInvalid: it fails, or what it returns cannot be the next parameters and state.
        """
        if not self.has("apply"):
            # `RATE` is the name of the attribute with the server's learning rate.
            return FedAvg(getattr(self.strategy, RATE, 1.0)).apply(params, state, sums)
        result = call_user_code(self.file, self.strategy.apply, params, state, sums)
        if not isinstance(result, tuple) or len(result) != 2:
            raise StrategyInvalid(f"{self.file}: apply returns {type(result).__name__}: expected (params, state)")
        next_params = self._check_result(params, result[0], "apply", "parameters")
        next_state = result[1]
        self._check_state(next_state, params)
        if next_state.keys() != state.keys():
            raise StrategyInvalid(
                f"{self.file}: apply returns the state {sorted(next_state)}: expected {sorted(state)}"
            )
        return next_params, next_state

    def apply_further(self, values: Float32, sums: Sums) -> Float32:
        """Return the next values of an auxiliary tensor.

        By default, they move by the mean of what the clients have sent.

        Raises:
            StrategyInvalid: the strategy's method fails, or returns another dtype or shape.
        """
        if not self.has("apply_further"):
            # `apply` returns the next values and the next state, which is empty here.
            return FedAvg(1.0).apply(values, {}, sums)[0]
        return self._check_result(
            values, call_user_code(self.file, self.strategy.apply_further, values, sums), "apply_further", "values"
        )

    def client_side(self) -> ClientSide:
        """Return the strategy's `client` and `own_model` methods, wrapped so that errors name the line of its file."""
        own_model = partial(call_user_code, self.file, self.strategy.own_model) if self.has("own_model") else None
        return ClientSide(partial(call_user_code, self.file, self.strategy.client), own_model, self.file)

    def _check_result(self, params: Float32, following: Any, method: str, what: str) -> Float32:
        """Return `following`, the result of `method`, after checking that it is float32 with the shape of `params`."""
        if not isinstance(following, np.ndarray) or (following.dtype, following.shape) != (np.float32, params.shape):
            raise StrategyInvalid(
                f"{self.file}: {method} returns {describe_array(following)} as the next {what}: "
                f"expected {describe_array(params)}"
            )
        return following

    def _check_state(self, state: Any, params: Float32) -> None:
        """Raise `StrategyInvalid` unless the strategy's state is a mapping of arrays with the parameters' shape."""
        if not isinstance(state, Mapping):
            raise StrategyInvalid(f"{self.file}: the state is {type(state).__name__}: expected a dict of arrays")
        for name, array in state.items():
            if np.shape(array) != params.shape:
                raise StrategyInvalid(
                    f"{self.file}: {name!r} of the state is {describe_array(array)}: "
                    f"expected the parameters' shape {list(params.shape)}"
                )


@dataclass(frozen=True)
class CheckedRule(Rule):
    """A user's robust rule in one round.

    Its methods get `round`, and `combine` also `tensor`, if they have such a parameter.
    """

    own: CheckedStrategy
    round: int = 1
    tensor: str = ""

    @property
    def compares_updates(self) -> bool:  # type: ignore[override]
        """Return whether the rule has its own `weigh`."""
        return self.own.rule == "weigh"

    def for_tensor(self, tensor: str) -> Rule:
        """Return a copy of the rule that passes this tensor's name to the user's `combine`."""
        return replace(self, tensor=tensor)

    def weigh(self, distances: Float64) -> Float64:
        """Return the user's weight for each update, after checking that none is negative and one is positive.

        `distances` [updates, updates] has the squared Euclidean distances between the updates.
        """
        shares = self._call_and_check("weigh", len(distances), distances)
        if shares.min() < 0 or not shares.any():
            raise StrategyInvalid(
                f"{self.own.file}: weigh returns {shares.min()}: expected weights of 0 or more, and one above 0"
            )
        return shares

    def combine(self, deltas: Float32, weights: Int64, fraction_bits: int) -> Float64:
        """Return the user's combination of `deltas`, or their weighted mean if the rule has no `combine`.

        `deltas` [updates, numbers] has only the updates with a positive weight, but `weights` has an entry for every
        update. `fraction_bits` is the precision of the round's fixed-point sums. The result is [numbers].
        """
        if not self.own.has("combine"):
            return super().combine(deltas, weights, fraction_bits)
        return self._call_and_check("combine", deltas.shape[1], deltas, weights, fraction_bits)

    def _call_and_check(self, name: str, count: int, *arguments: Any) -> Float64:
        """Call the user's method `name`, and return its result after checking that it is `count` finite numbers."""
        method = getattr(self.own.strategy, name)
        file = self.own.file
        wanted = {key: getattr(self, key) for key in ("round", "tensor") if key in inspect.signature(method).parameters}
        result = call_user_code(file, partial(method, **wanted), *arguments)
        if not isinstance(result, np.ndarray) or result.shape != (count,) or result.dtype.kind not in "biuf":
            raise StrategyInvalid(f"{file}: {name} returns {describe_array(result)}: expected float64 [{count}]")
        if not np.isfinite(result).all():
            raise StrategyInvalid(f"{file}: {name} returns NaN or an infinite value: expected numbers")
        return result.astype(np.float64)


def call_user_code[Result](file: str, function: Callable[..., Result], *arguments: Any) -> Result:
    """Call a user's function, and convert its errors to `StrategyInvalid` with the line in `file`.

    Other Edgetrain errors pass through.
    """
    try:
        return function(*arguments)
    except StrategyInvalid as error:
        raise StrategyInvalid(f"{file}{line_of(error, file)}: {error}") from error
    except EdgetrainError:
        raise
    # A `sys.exit` in the user's code is reported as its mistake, and must not end the process.
    except (Exception, SystemExit) as error:
        text = error.msg if isinstance(error, SyntaxError) else str(error)
        raise StrategyInvalid(f"{file}{line_of(error, file)}: {type(error).__name__}: {text}") from error


def describe_array(value: Any) -> str:
    """Describe a value for an error message: an array's or a number's dtype and shape, or else its type's name."""
    if isinstance(value, np.ndarray | np.generic | int | float):
        return f"{np.asarray(value).dtype} {list(np.shape(value))}"
    return type(value).__name__
