"""Try a user's strategy on a few numbers, before a run starts.

Two methods that run on the server are tried. `apply` computes the next model from the sum of a round's updates. The
optional `combine` is a robust *rule*, which replaces the mean of the updates. The code for clients is not run.
"""

from collections.abc import Callable, Sequence
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain.contracts import ClientHalf
from edgetrain.errors import StrategyInvalid
from edgetrain.federated.strategies.base import Sums
from edgetrain.federated.strategies.checked import CheckedRule, CheckedStrategy

#: Number of parameters of the test model, and the position at which it is cut into two pieces.
SIZE: Final = 12
CUT: Final = 5
#: The number of updates that `combine` gets. Some rules need a dozen.
UPDATES: Final = 15
#: The sums are fixed-point integers, scaled by 2 to this power.
FRACTION_BITS: Final = 4


def try_strategy(strategy: CheckedStrategy, client_side: ClientHalf | None = None, tensor: str = "") -> None:
    """Run a strategy for two rounds on a few parameters of a `tensor`, as a whole and in two pieces.

    Large models are processed in pieces, so a strategy that looks at more than one number at a time would silently give
    wrong results.

    Args:
        strategy: The user's strategy.
        client_side: What it adds to the work of clients. Only `further` is used: the groups of auxiliary tensors, which
            clients send along with their updates, each with its shape.
        tensor: The name of one of the task's weights, which the strategy may look at; empty if none is known.

    Raises:
        StrategyInvalid: it fails, or the pieces differ from the whole.
    """
    params = np.linspace(-1, 3, SIZE, dtype=np.float32)
    # The sum of the updates has negative numbers, a zero and positive numbers.
    total = np.arange(SIZE, dtype=np.int64) - CUT
    # `Sums.mean_of` offers only the groups with a shape of their own. "weights" means one tensor for each weight.
    means = {
        group: np.ones(shape)
        for group, shape in ({} if client_side is None else client_side.further).items()
        if shape != "weights"
    }

    def run_two_rounds(piece: slice) -> npt.NDArray[Any]:
        values = params[piece]
        state = strategy.init(params[piece])
        for number in (1, 2):
            # The weight, the share of 0.5 and the auxiliary means are arbitrary: only the pieces' agreement matters.
            sums = Sums(total[piece], number + 1, FRACTION_BITS, tensor, number, 0.5, means.__getitem__)
            values, state = strategy.apply(values, state, sums)
        return values

    _check_pieces(strategy, "apply", run_two_rounds)
    if strategy.has("combine"):
        deltas = np.sin(np.arange(UPDATES * SIZE, dtype=np.float32)).reshape(UPDATES, SIZE)
        rule = CheckedRule(strategy, tensor=tensor)
        weights = np.ones(UPDATES, np.int64)
        # Each call gets a copy, so a rule that changes its argument cannot affect the next call.
        _check_pieces(strategy, "combine", lambda piece: rule.combine(deltas[:, piece].copy(), weights, FRACTION_BITS))


def _check_pieces(strategy: CheckedStrategy, method: str, compute: Callable[[slice], npt.NDArray[Any]]) -> None:
    """Check that `compute` gives the same numbers for the whole test model as for its two pieces."""
    pieces: Sequence[npt.NDArray[Any]]
    whole, *pieces = map(compute, (slice(SIZE), slice(CUT), slice(CUT, SIZE)))
    if not np.array_equal(whole, np.concatenate(pieces), equal_nan=True):
        raise StrategyInvalid(
            f"{strategy.file}: {method} returns different numbers for a part of a model than for the whole model: "
            "expected a rule that handles each number separately, because large models are processed in parts"
        )
