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

#: Seconds to begin, for each function's start, and for each second of training per concurrent function.
TRAINING: Final = (0.1, 0.05, 1.5)
#: Seconds to seal and compute the next model, and for each byte of the updates.
CLOSING: Final = (0.5, 1.5e-7)
#: Weight of these proportions relative to one recorded round.
PRIOR: Final = 0.02


@dataclass(frozen=True, kw_only=True)
class Work:
    """The work in a round. `lanes` is the number of functions that compute concurrently."""

    batches: int
    lanes: int
    client_seconds: float
    update_bytes: int


@dataclass(frozen=True, kw_only=True)
class Duration:
    """Seconds of a round's phases: training, the next model, its evaluation, and the time until the next round."""

    training: float
    closing: float
    evaluating: float
    between: float

    @property
    def seconds(self) -> float:
        """Return the total."""
        return self.training + self.closing + self.evaluating + self.between


def forecast(recorded: Sequence[tuple[Work, Duration]], planned: Work) -> Duration:
    """Return the predicted duration of a round with this work; `recorded` must have at least one round."""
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
    return 1.0, float(work.batches), work.client_seconds / work.lanes


def _of_closing(work: Work) -> tuple[float, ...]:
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
