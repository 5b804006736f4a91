"""The server side of strategies: pure functions of a part of a tensor, so that they can process a model in chunks.

When a round is closed, `federated/next_model.py` calls `Strategy.apply` with the global model's weights (`params`), the
strategy's state, and the `Sums` of the clients' updates. The built-in strategies and a user's own all have this
interface (docs/strategies.md). `client.py` has that of the client side.

The sums are integers, so that they do not depend on the order of the updates (ADR 3). In the formulas, d_k is the
update of client k, n_k its weight, such as its number of examples, and f the number of bits after the binary point.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Final, Protocol, runtime_checkable

import numpy as np
import numpy.typing as npt

#: The name of the setting that a schedule of learning rates changes from round to round, if the strategy has it.
RATE: Final = "server_learning_rate"
#: What a strategy remembers between rounds, such as moments: arrays by name, each with the shape of `params`.
State = Mapping[str, npt.NDArray[np.float64]]


def _refuse_auxiliary_group(group: str) -> npt.NDArray[np.float64]:
    """Raise `KeyError`. This is the default of `Sums.mean_of`, for sums without auxiliary tensors."""
    raise KeyError(group)


@dataclass(frozen=True)
class Sums:
    """The weighted sum of a round's updates for a part of one tensor, as a strategy gets it.

    Attributes:
        total: S = sum_k rint(n_k d_k 2^f), as int64,
            or as float64 if it exceeds that range (`edgetrain.federated.sums.large_numbers`).
        weight: M = sum_k n_k.
        fraction_bits: f.
        tensor: the tensor's name.
        round: the round's number, from 1.
        share: the weight of the round's clients as a fraction of all clients' weight, if known.
        mean_of: returns the mean of what the clients have sent in a group of auxiliary tensors that was
            declared with a shape.
        shape: the tensor's shape, for a strategy that takes whole tensors.
    """

    total: npt.NDArray[np.int64] | npt.NDArray[np.float64]
    weight: int
    fraction_bits: int
    tensor: str = ""
    round: int = 1
    share: float | None = None
    mean_of: Callable[[str], npt.NDArray[np.float64]] = _refuse_auxiliary_group
    shape: tuple[int, ...] = ()

    def mean(self) -> npt.NDArray[np.float64]:
        """Return the average delta, S / (M 2^f)."""
        mean = self.total.astype(np.float64)
        mean /= self.weight * 2.0**self.fraction_bits
        return mean


class Strategy(Protocol):
    """The server side of a round."""

    def init(self, params: npt.NDArray[np.float32]) -> State:
        """Return the state before the first round."""
        ...

    def apply(self, params: npt.NDArray[np.float32], state: State, sums: Sums) -> tuple[npt.NDArray[np.float32], State]:
        """Return the next parameters and state."""
        ...


@runtime_checkable
class WithAuxiliary(Protocol):
    """A strategy that computes the next values of its auxiliary tensors itself.

    Auxiliary tensors travel with the weights, but are not part of the model; SCAFFOLD's control variates are an
    example. Without `apply_further`, they move by the mean of the changes that the clients sent.
    """

    def apply_further(self, values: npt.NDArray[np.float32], sums: Sums) -> npt.NDArray[np.float32]:
        """Return the next values of a part of an auxiliary tensor, from the sums of the clients' changes."""
        ...


def takes_whole_tensors(strategy: Strategy) -> bool:
    """Return whether the strategy must get each tensor in one piece. Others work element by element."""
    return bool(getattr(strategy, "takes_whole_tensors", False))


def state_names(strategy: Strategy) -> tuple[str, ...]:
    """Return the names of the arrays in the state; none for a strategy without memory."""
    # The state of an empty model has all the names, and takes no memory.
    return tuple(strategy.init(np.empty(0, np.float32)))
