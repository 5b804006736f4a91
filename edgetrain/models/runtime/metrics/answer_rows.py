"""The answers that count in a test, as rows with their weights and sources.

A *row* is an example, or one of its steps if each has its own answer. Padding and rows of weight 0 are left out.
"""

from collections.abc import Sequence
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts import SOURCES, TaskSpec
from edgetrain.inputs.declarations import is_forecast
from edgetrain.models.runtime.stored_examples import Beside, repeat_for_answers, weigh_answers

#: Neighbouring forecasts err alike, also at different clients, so their sources are this many periods of time.
PERIODS: Final = 10


class AnswerRows(NamedTuple):
    """Labels and answers, and for each of their rows the weight, the source, and the number of its example.

    `weights` is None if all rows count alike, and `sources` if each example is its own source.
    """

    labels: Array
    answers: Array
    weights: Array | None
    sources: Array | None
    examples: Array

    @property
    def total_weight(self) -> float | None:
        """Return the sum of the weights, if there are any."""
        return None if self.weights is None else float(self.weights.sum())


def list_rows(
    labels: Array, answers: Array, counted: Array | None, beside: Beside, sources: Array | None
) -> AnswerRows:
    """Return the rows that count. `counted` is false for padding, and `sources` has a key for each example."""
    weights = weigh_answers(beside, answers, counted)
    if weights is not None and not weights.all():
        counted = weights > 0
    kept = slice(None) if counted is None else counted
    examples = repeat_for_answers(np.arange(len(answers)), answers)[kept].ravel()
    return AnswerRows(
        labels[kept],
        answers[kept],
        None if weights is None or not np.ptp(weights[kept]) else weights[kept].ravel(),
        None if sources is None else sources[examples],
        examples,
    )


def find_sources(
    spec: TaskSpec, examples: int, beside: Beside, clients: Sequence[int] = (), owners: Sequence[str] = ()
) -> Array | None:
    """Return each test example's source, or None if each is its own.

    Whole `clients` are the sources if they are the test set. For a forecast, the sources are otherwise equal periods of
    each of the `owners`' examples, which are in the order of time.
    """
    if len(clients):
        return np.asarray(clients)
    if not is_forecast(spec):
        return beside.get(SOURCES)
    _, codes, sizes = np.unique(owners or [""] * examples, return_inverse=True, return_counts=True)
    # `codes` numbers each row's client. Sorting twice gives a row's position if all were grouped by client, and
    # subtracting the start of its group gives its position within the client.
    places = np.argsort(codes, kind="stable").argsort() - (sizes.cumsum() - sizes)[codes]
    return np.asarray(places * PERIODS // sizes[codes])


def name_columns(spec: TaskSpec, width: int) -> Sequence[str]:
    """Return the task's labels, or positions from 0 if a trainer's answers have another `width` than their number."""
    return spec.labels if len(spec.labels) == width else [*map(str, range(width))]
