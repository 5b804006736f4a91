"""Predict the duration of a round from rounds recorded in the same cloud, for `planning.py`.

A phase of a round is modelled as the dot product `c . x` seconds. `x` counts the work in it, such as invocations and
bytes, and the coefficients `c` are fitted by least squares of the relative errors. Recorded rounds are often so similar
that they do not determine `c`. A weak prior then keeps the proportions that were measured in an embedded cloud.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from statistics import median
from typing import Final

import numpy as np

#: The usual coefficients of the training phase, in the order of `_of_training`: fixed seconds, seconds for each
#: invocation, and seconds for each second that one lane spends on training.
TRAINING: Final = (0.1, 0.05, 1.5)
#: The same for computing the next model, in the order of `_of_closing`: fixed seconds, and seconds for each byte.
CLOSING: Final = (0.5, 1.5e-7)
#: Weight of these proportions relative to one recorded round.
PRIOR: Final = 0.02


@dataclass(frozen=True, kw_only=True)
class Work:
    """The work in a round.

    Attributes:
        batches: The invocations of the training function, each of which trains a batch of clients.
        lanes: The number of functions that compute concurrently.
        client_seconds: The training time of all clients together.
        update_bytes: The size of all updates together.
    """

    batches: int
    lanes: int
    client_seconds: float
    update_bytes: int


@dataclass(frozen=True, kw_only=True)
class Duration:
    """The seconds of a round's phases.

    Attributes:
        training: From the round's start until it is sealed, and so accepts no more updates.
        closing: From then until the next model is computed.
        evaluating: From then until the round's end.
        between: From then until the next round starts.
    """

    training: float
    closing: float
    evaluating: float
    between: float

    @property
    def seconds(self) -> float:
        """Return the total."""
        return self.training + self.closing + self.evaluating + self.between


def forecast(recorded: Sequence[tuple[Work, Duration]], planned: Work) -> Duration:
    """Return the predicted duration of a round with the `planned` work; `recorded` must have at least one round.

    Training and closing are fitted to the work. The other two phases get the median of the recorded rounds.
    """
    works = [work for work, _ in recorded]
    durations = [duration for _, duration in recorded]
    return Duration(
        training=fitted(
            TRAINING, [*map(_of_training, works)], [duration.training for duration in durations], _of_training(planned)
        ),
        closing=fitted(
            CLOSING, [*map(_of_closing, works)], [duration.closing for duration in durations], _of_closing(planned)
        ),
        evaluating=median(duration.evaluating for duration in durations),
        between=median(duration.between for duration in durations),
    )


def _of_training(work: Work) -> tuple[float, ...]:
    """Return `x` for the training phase. The 1 is for the fixed seconds."""
    return 1.0, float(work.batches), work.client_seconds / work.lanes


def _of_closing(work: Work) -> tuple[float, ...]:
    """Return `x` for the closing phase."""
    return 1.0, float(work.update_bytes)


def fitted(
    usual: Sequence[float], counts: Sequence[Sequence[float]], seconds: Sequence[float], planned: Sequence[float]
) -> float:
    """Return the predicted seconds `c . planned`, with `c` fitted to the recorded rounds.

    First `usual` is scaled to match the recorded total. Then each coefficient gets a factor `f`, by ridge regression
    towards 1: it minimises `sum((predicted / measured - 1)^2) + PRIOR * sum((f - 1)^2)`. Negative factors become 0.

    Args:
        usual: The usual coefficients, in seconds for each unit of work.
        counts: The units of work of each recorded round.
        seconds: The duration of each recorded round.
        planned: The units of work of the planned round.
    """
    # `measured` is (rounds,), at least a millisecond because it is a divisor. `expected` and `relative` are (rounds,
    # coefficients): the seconds of each kind of work, and their share of the round's measured time.
    measured = np.maximum(np.array(seconds, np.float64), 1e-3)
    expected = np.array(counts, np.float64) * np.array(usual)
    scale = measured.sum() / expected.sum()
    relative = scale * expected / measured[:, None]
    # The normal equations of that minimum. The target of each round is 1, so their right side is a plain sum.
    factors = np.linalg.solve(
        relative.T @ relative + PRIOR * np.eye(len(usual)), relative.sum(axis=0) + PRIOR * np.ones(len(usual))
    )
    return float(scale * np.array(planned) * np.array(usual) @ np.maximum(factors, 0.0))
