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
from edgetrain.common.intervals import combine_intervals, estimate_share
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.assessment import Assessment
from edgetrain.contracts.heads import Head
from edgetrain.models.runtime.metrics.assessing import assess_counts, assess_errors
from edgetrain.models.runtime.metrics.calibration import find_shifted_class
from edgetrain.models.runtime.metrics.head_tallies import select_head_sums
from edgetrain.models.runtime.metrics.naive_answers import name_naive_forecasts
from edgetrain.models.runtime.metrics.source_tallies import Worth
from edgetrain.models.runtime.metrics.tally_parts import errors_in, list_rank_logits, read_naive_errors
from edgetrain.models.runtime.metrics.trades import estimate_trades


class Totals(NamedTuple):
    """A tally's parts by name and its rows: with each row counted once, and with the sample weights."""

    counted: Mapping[str, Array]
    rows: int
    weighted: Mapping[str, Array]
    weight: Fraction

    def select_head(self, head: Head) -> "Totals":
        """Return the totals of one head. Its rows are its steps in all examples."""
        steps = math.prod(head.steps)
        counted, weighted = (select_head_sums(head, sums) for sums in (self.counted, self.weighted))
        return Totals(counted, self.rows * steps, weighted, self.weight * steps)

    def rescale(self, part: str) -> Array:
        """Return a part's weighted counts as if the mean weight were 1."""
        return self.weighted[part] * float(self.rows / self.weight)


def assess_totals(known: Assessment, spec: TaskSpec, totals: Totals, worth: Worth | None) -> Assessment:
    """Return the assessment `known` with what follows from a tally. `worth` is set if it has sources or weights."""
    sums = totals.weighted
    known = known.model_copy(update={"effective_examples": worth and worth.examples})
    if "naive" in sums:
        naive = read_naive_errors(name_naive_forecasts(spec), sums["naive"], totals.weight)
        known = known.model_copy(update={"naive": naive})
    if "labels" in sums and spec.labels:
        found = assess_counts(known, spec.kind, spec.labels, totals.counted["labels"].reshape(3, -1), totals.rows)
        if worth is not None:
            found = _weigh_classes(found, spec, totals, worth)
        return _assess_histograms(found, spec, totals) if spec.kind == "classification" else found
    if "moments" in sums and spec.kind == "regression" and spec.labels:
        return assess_errors(known, dict(zip(spec.labels, errors_in(sums["moments"], totals.weight), strict=True)))
    return known


def _weigh_classes(found: Assessment, spec: TaskSpec, totals: Totals, worth: Worth) -> Assessment:
    """Give the results by class the weighted scores and constant answer, and intervals that count sources."""
    counts = totals.rescale("labels").reshape(3, -1)
    weighted = assess_counts(found, spec.kind, spec.labels, counts, totals.rows)
    found = found.model_copy(update={name: getattr(weighted, name) for name in ("scores", "baseline", "constant")})
    sizes = totals.counted["labels"].reshape(3, -1)[1] * min(1, found.examples / totals.rows) / worth.class_effect
    is_tested = (sizes > 0) & (counts[1] > 0)
    if spec.kind != "classification" or not is_tested.any():
        return found
    recalls = np.clip(counts[0, is_tested] / counts[1, is_tested], 0, 1)
    by_class = [estimate_share(*one) for one in zip(recalls.tolist(), sizes[is_tested].tolist(), strict=True)]
    intervals = {
        "accuracy": estimate_share(found.scores["accuracy"], worth.examples),
        "balanced_accuracy": combine_intervals(recalls, by_class),
    }
    return found.model_copy(update={"intervals": intervals})


def _assess_histograms(found: Assessment, spec: TaskSpec, totals: Totals) -> Assessment:
    """Add what a classifier's histograms of scores show, if the tally has any.

    The histograms can show a class whose probabilities are too high or too low on average (`miscalibration`). For two
    classes they also show the finds and false alarms that other thresholds would give (`trades`).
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
        effects = np.full(len(expected), found.examples / (found.effective_examples or found.examples))
        fault = find_shifted_class(spec, expected, histograms[:, 0].sum(1), totals.rows, effects)
    if not is_binary:
        return found.model_copy(update={"miscalibration": fault})
    # Finds and false alarms are numbers of test examples, like the results by class.
    counts = totals.counted[name].reshape(2, -1)
    trades = estimate_trades(spec, totals.counted["labels"].reshape(3, -1), counts, list_rank_logits(counts.shape[1]))
    return found.model_copy(update={"trades": trades, "miscalibration": fault})
