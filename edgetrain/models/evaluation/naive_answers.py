"""Compare a model of numbers with its best naive answer, in words.

A naive answer needs no model: it copies one of the inputs, for example the last reading of a series. A slowly changing
series makes any model look good against a constant, so a model must beat these answers, too (ADR 53).
"""

import math
from collections.abc import Mapping
from dataclasses import dataclass

from edgetrain.contracts.assessment import AnswerResults
from edgetrain.contracts.metrics import choose_naive_metric
from edgetrain.models.scoring.metric_words import format_apart, format_metric, name_metric


@dataclass(frozen=True)
class NaiveComparison:
    """The best naive answer's `name` and `error`, and the model's `own` error, both in this `metric`."""

    name: str
    metric: str
    error: float
    own: float

    @property
    def is_lost(self) -> bool:
        """Whether the model loses: its error is at least that of the naive answer."""
        return self.own >= self.error

    def describe(self, named_metric: str) -> str:
        """Return a clause with the naive answer's error, for a sentence that has last spoken of `named_metric`."""
        own, error = format_apart(self.metric, self.own, self.error)
        clause = f"the best naive answer ({self.name}) gives {error}"
        if self.metric != named_metric:
            return f"{clause} in {name_metric(self.metric)}, against the model's {own}"
        # If both would look alike, only further digits show why one model gets a warning and another does not.
        return clause if own == format_metric(self.metric, self.own) else f"{clause}, against the model's {own}"

    def describe_loss(self) -> str:
        """Return both errors in a phrase that follows "this model"."""
        own, error = format_apart(self.metric, self.own, self.error)
        return f"is no better than copying {self.name} ({name_metric(self.metric)} {own} and {error})"


def compare_with_naive(scores: Mapping[str, float], found: AnswerResults) -> NaiveComparison | None:
    """Return the comparison for a model with these `scores`, or None if no naive answer beats the constant one."""
    metric = choose_naive_metric(found.metric)
    if not found.naive or metric not in scores:
        return None
    name = min(found.naive, key=lambda answer: found.naive[answer][metric])
    error = found.naive[name][metric]
    # Most tables have no column that measures the same thing as the label. A copy of one, such as an age in place of a
    # price, loses even to the constant answer, and says nothing about the model.
    if error >= found.baseline.get(metric, math.inf):
        return None
    return NaiveComparison(name, metric, error, scores[metric])
