"""Add to an assessment what the parts of a tally show (`tallies.py`).

The part `naive` has the errors of a forecast's naive answers. `labels` [3, labels] has each label's right answers, its
examples, and how often it was answered. `moments` has the sums from which the errors of each predicted number follow.
"""

import math
from collections.abc import Mapping
from fractions import Fraction
from typing import NamedTuple

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.assessment import Assessment
from edgetrain.contracts.heads import Head
from edgetrain.models.runtime.metrics.calibration import find_shifted_class
from edgetrain.models.runtime.metrics.class_results import assess_counts
from edgetrain.models.runtime.metrics.concordance import assess_pairs
from edgetrain.models.runtime.metrics.head_tallies import select_head_sums
from edgetrain.models.runtime.metrics.naive_answers import name_naive_forecasts
from edgetrain.models.runtime.metrics.number_results import assess_errors
from edgetrain.models.runtime.metrics.source_tallies import Worth
from edgetrain.models.runtime.metrics.tally_parts import (
    PAIRS,
    errors_in,
    list_rank_logits,
    read_naive_errors,
    read_pairs,
)
from edgetrain.models.runtime.metrics.trades import BinnedScores, estimate_trades
from edgetrain.models.scoring.intervals import combine_intervals, estimate_share


class Totals(NamedTuple):
    """A tally's parts by name and its rows: with each row counted once, and with the sample weights."""

    counted: Mapping[str, Array]
    rows: int
    weighted: Mapping[str, Array]
    weight: Fraction
    is_weighted: bool

    def select_head(self, head: Head) -> "Totals":
        """Return the totals of one head. Its rows are its steps in all examples."""
        steps = math.prod(head.steps)
        counted, weighted = (select_head_sums(head, sums) for sums in (self.counted, self.weighted))
        return Totals(counted, self.rows * steps, weighted, self.weight * steps, self.is_weighted)

    def rescale(self, part: str) -> Array:
        """Return a part's weighted counts as if the mean weight were 1."""
        return self.weighted[part] * float(self.rows / self.weight)


def assess_totals(known: Assessment, spec: TaskSpec, totals: Totals, worth: Worth | None) -> Assessment:
    """Return the assessment `known` with what follows from a tally. `worth` is set if it has sources or weights."""
    found = _assess_parts(known, spec, totals, worth)
    if worth is None:
        return found
    fields = {"effective_examples": worth.examples, "sources": worth.sources, "is_weighted": totals.is_weighted}
    # A single source cannot show how sources differ.
    return found.model_copy(update=fields | ({"intervals": {}} if worth.sources == 1 else {}))


def _assess_parts(known: Assessment, spec: TaskSpec, totals: Totals, worth: Worth | None) -> Assessment:
    sums = totals.weighted
    if PAIRS in sums:
        return assess_pairs(known, read_pairs(sums[PAIRS]))
    if "naive" in sums:
        naive = read_naive_errors(name_naive_forecasts(spec), sums["naive"], totals.weight)
        known = known.model_copy(update={"naive": naive})
    if "labels" in sums and spec.labels:
        counts, amounts = (one["labels"].reshape(3, -1) for one in (totals.counted, sums))
        weights = amounts if totals.is_weighted else None
        found = assess_counts(known, spec.kind, spec.labels, counts, totals.rows, weights, float(totals.weight))
        if spec.kind != "classification":
            return found
        if worth is not None and found.classes:
            found = _count_sources(found, totals.rows, worth)
        return _assess_histograms(found, spec, totals, 1.0 if worth is None else found.examples / worth.examples)
    if "moments" in sums and spec.kind == "regression" and spec.labels:
        return assess_errors(known, dict(zip(spec.labels, errors_in(sums["moments"], totals.weight), strict=True)))
    return known


def _count_sources(found: Assessment, rows: int, worth: Worth) -> Assessment:
    """Replace the intervals of a classifier's scores by those of the effective numbers of examples."""
    tested = [one for one in found.classes.values() if one.examples and one.recall is not None]
    if not tested:
        return found
    recalls = np.array([one.recall for one in tested])
    # The steps of one example count as one.
    sizes = np.array([one.examples for one in tested]) * min(1, found.examples / rows) / worth.class_effect
    by_class = [estimate_share(*one) for one in zip(recalls.tolist(), sizes.tolist(), strict=True)]
    intervals = {
        "accuracy": estimate_share(found.scores["accuracy"], worth.examples),
        "balanced_accuracy": combine_intervals(recalls, by_class),
    }
    return found.model_copy(update={"intervals": intervals})


def _assess_histograms(found: Assessment, spec: TaskSpec, totals: Totals, effect: float) -> Assessment:
    """Add what a classifier's histograms of scores show, if the tally has any.

    The histograms can show a class whose probabilities are too high or too low on average (`miscalibration`). For two
    classes they also show the finds and false alarms that other thresholds would give (`trades`). `effect` is the
    number of examples for each independent one.
    """
    is_binary = len(spec.labels) == 2
    # With two classes only the second is counted, so the pooled histograms are the same as its own.
    names = ("ranks", "pooled ranks") if is_binary else ("ranks",)
    name = next((one for one in names if one in totals.weighted), None)
    if name is None or (spec.steps and spec.thresholds is None):
        return found
    fault = None
    if not spec.steps:
        # [counted classes, 2, bins]: the examples that have the class, and the others.
        histograms = totals.rescale(name).reshape(len(spec.labels) - is_binary, 2, -1)
        # The sum of each class's probabilities, taking each example to be in the middle of its bin.
        expected = histograms.sum(1) @ (1 / (1 + np.exp(-list_rank_logits(histograms.shape[-1]))))
        effects = np.full(len(expected), effect)
        fault = find_shifted_class(spec, expected, histograms[:, 0].sum(1), totals.rows, effects)
    if not is_binary:
        return found.model_copy(update={"miscalibration": fault})
    counted, weighted = (
        BinnedScores(sums["labels"].reshape(3, -1), sums[name].reshape(2, -1), list_rank_logits(len(sums[name]) // 2))
        for sums in (totals.counted, totals.weighted)
    )
    trades = estimate_trades(spec, counted, weighted)
    return found.model_copy(update={"trades": trades, "miscalibration": fault})
