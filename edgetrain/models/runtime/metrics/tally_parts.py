"""The parts of a tally: what a site counts for a metric, and how the metric follows from the sum over sites.

A tally is a vector of whole numbers that clients can add up (`tallies.py`). `recipe_of` returns two things for a
metric: the `Part` that each client counts, and the `Formula` that turns the part's sum into the metric. There are five
kinds of part:

- a sum over the examples, for metrics that are means, such as the loss;
- counts of right answers, examples and answers for each label, for precision, recall and the like;
- sums of values and their products (*moments*), for R² and correlations;
- histograms of scores, for AUC and average precision, which are therefore approximate;
- sums over the pairs of a site's own rows, for a survival model's concordance.

A sum of real numbers is stored in fixed point, as `WIDTH` digits of a *wide sum* (`federated/sums/wide_sums.py`), so
that adding it is exact.

"Site" stands for any client here, also a device. *Answers* are the model's outputs. *Rows* are what a mean is taken
over: examples, or their steps or pixels if each has a label. *Pooled* counts treat each label of each example as one
yes-or-no question, as micro averages do. `Counts` are int64, or floats if they are weighted.

All formulas take the same three arguments, and all `count` functions the same two, so many ignore one as `_`. With
`only_defined`, a metric that would divide by zero is NaN; without it, the metric gets a default such as 0.
"""

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from fractions import Fraction
from functools import cached_property, partial
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts import SHORT_METRICS, TaskSpec
from edgetrain.contracts.assessment import NumberErrors
from edgetrain.contracts.metrics import CONCORDANCE, CONSTANT_AP50, MAE, RMSE
from edgetrain.federated.sums.wide_sums import (
    FRACTION,
    MAX_SUM,
    WIDTH,
    compute_sum,
    compute_sum_of_products,
    decode_digits,
    encode_digits,
)
from edgetrain.models.detection.baselines import best_constant, count_hits, grid_boxes
from edgetrain.models.detection.scoring import Matches, matches_of
from edgetrain.models.detection.thresholds import ScoreCounts
from edgetrain.models.runtime.metrics.class_metrics import Answers, Counts, mean_of, mean_recall, overlap_of, share_of
from edgetrain.models.runtime.metrics.concordance import PairSums, sum_pairs
from edgetrain.models.runtime.metrics.evaluation import MIN_SCORE, Measure, Tested, detections_in
from edgetrain.models.runtime.metrics.heads import split_heads
from edgetrain.models.runtime.metrics.naive_answers import compute_naive_answers
from edgetrain.models.runtime.metrics.number_metrics import OF_VARIANCE, average_rows
from edgetrain.models.runtime.metrics.task_metrics import answers_of, measured, numbers_of
from edgetrain.models.runtime.stored_examples import repeat_for_answers

#: These metrics divide a label's correct predictions by s * its examples + (1 - s) * its predictions. This maps each
#: metric to its s, which is called `of_truth` below.
SHARES: Final = {"precision": 0.0, "recall": 1.0, "f1_score": 0.5}
#: Each cell of the confusion matrix is a linear combination of the four pooled counts: all questions, true positives,
#: actual positives and predicted positives. These are the factors.
CELLS: Final = {
    "true_positives": (0, 1, 0, 0),
    "false_positives": (0, -1, 0, 1),
    "false_negatives": (0, -1, 1, 0),
    "true_negatives": (1, 1, -1, -1),
}
#: Histograms cover the logits of classes from -LOGIT to LOGIT, and the scores of detections from MIN_SCORE to
#: TOP_SCORE. Values beyond these go into the outermost bins.
LOGIT: Final = 32.0
TOP_SCORE: Final = 0.999
#: The number of COCO's thresholds for the overlap of boxes (IoU 0.5 to 0.95), and the recalls at which COCO takes the
#: precision.
OVERLAPS: Final = 10
RECALLS: Final = np.linspace(0, 1, 101)
#: The detections in a bin are taken to be spread evenly over this many scores.
SCORES_IN_BIN: Final = 16
#: The name of the part with a survival model's `PairSums`.
PAIRS: Final = "pairs"
#: A variance up to this counts as 0, because it may be only the rounding of the sums, which have `FRACTION` bits behind
#: the point.
NO_VARIANCE: Final = Fraction(2**20, 2**FRACTION)


class Sample:
    """A model's answers for a site's test set, in the forms that the parts count. Padding is left out.

    `tested` has the labels, the answers and the mean loss. `measure` computes the metrics that a Keras task defines as
    functions. The inputs `x` give the *naive answers*, which need no model, such as a forecast's last reading.
    Rows with the sample weight 0 are left out too. The others count once, or by their weights if `is_weighted`.
    Only the pairs of a survival model need each example's key in `sources`, and the owner's `min_group`.
    """

    def __init__(
        self,
        spec: TaskSpec,
        tested: Tested,
        measure: Measure | None = None,
        x: Array | None = None,
        *,
        is_weighted: bool = False,
        sources: Array | None = None,
        min_group: int = 1,
    ) -> None:
        self.sources = sources
        self.min_group = min_group
        self.x = x
        self._measure = measure
        self.tested = tested
        self.spec = spec
        weights = None if spec.kind == "detection" else tested.sample_weight
        self._counted = tested.counted if weights is None or weights.all() else weights > 0
        #: Selects the rows that count.
        self.kept = slice(None) if self._counted is None else self._counted
        self.labels = tested.labels[self.kept]
        self.answers = tested.answers[self.kept]
        #: The weight of each of `answers`, or None if all count once.
        self.weights = weights[self.kept] if is_weighted and weights is not None else None
        #: The weight of a site's mean: its examples, or their steps that count.
        self.rows: float = self.labels.size if spec.kind == "classification" else len(self.labels)
        # Each step or pixel has its own numbers, which are on the last axis.
        if spec.has_shaped_numbers:
            self.rows = self.labels.size // self.labels.shape[-1]
        if self.weights is not None:
            self.rows = float(self.weights.sum())

    @cached_property
    def classes(self) -> Answers:
        """Return the answers in the format of the class metrics."""
        answers = answers_of(self.spec.kind, self.labels, self.answers, self.spec.thresholds)
        return answers if self.weights is None else replace(answers, weights=self.weights.ravel())

    @cached_property
    def heads(self) -> dict[str, "Sample"]:
        """Return the sample of each head, by its name. A *head* is one output of a model that has several."""
        samples = {}
        for name, one in split_heads(self.spec, self.labels, self.answers).items():
            weights = None if self.weights is None else repeat_for_answers(self.weights, one.answers)
            samples[name] = Sample(one.spec, Tested(one.labels, one.answers, None, math.nan, weights), is_weighted=True)
        return samples

    @cached_property
    def matches(self) -> dict[int, Matches]:
        """Return a detector's detections by class, each marked as right or wrong at each overlap."""
        return matches_of(detections_in(self.spec, self.answers), self.labels, self.spec.labels)

    def mean(self, metric: str) -> float:
        """Return the site's own value of a metric."""
        if metric == "loss":
            return self.tested.loss
        if metric in self.spec.own_metrics:
            return self._own[metric]
        spec = self.spec
        return measured(spec.kind, [metric], self.labels, self.answers, spec.thresholds, weights=self.weights)[metric]

    @cached_property
    def _own(self) -> dict[str, float]:
        """Return the metrics that the task defines as functions."""
        tested = self.tested
        weights = self._counted if self.weights is None else tested.sample_weight
        return {} if self._measure is None else self._measure(tested.labels, tested.answers, weights)


@dataclass(frozen=True)
class Part:
    """A section of a tally. It has `fixed` numbers, followed by `histograms` histograms with equally many bins.

    `count` returns its numbers for a sample and a number of bins. Metrics that need the same counts share the part with
    that `name`.
    """

    name: str
    count: Callable[[Sample, int], Array]
    fixed: int = 0
    histograms: int = 0
    #: The position from which its numbers are the digits of wide sums.
    digits_from: int | None = None

    def added(self, one: Counts, other: Counts) -> Counts:
        """Return the sum of two values of this part. Wide sums are carried, so that their digits do not grow.

        Raises:
            OverflowError: a sum is too large.
        """
        total = one + other
        if self.digits_from is not None:
            total[self.digits_from :] = encode_digits(decode_digits(total[self.digits_from :]))
        return total

    def size(self, bins: int) -> int:
        """Return its length in a tally."""
        return self.fixed + self.histograms * bins


#: A number of rows, or their total weight.
Rows = int | Fraction
#: Returns a metric for a part's sums, the rows of all sites, and `only_defined`. NaN: it is undefined.
Formula = Callable[[Counts, Rows, bool], float]


def recipe_of(spec: TaskSpec, metric: str) -> tuple[Part, Formula]:
    """Return what sites count for a metric, and its formula."""
    # A task's own trainer returns these metrics as finished values, so there are no answers to count.
    if metric in spec.evaluated:
        return _mean_part(metric), _mean
    name = SHORT_METRICS.get(metric, metric)
    width = len(spec.labels)
    first = int(spec.kind == "classification" and width == 2)  # of two classes, only the second counts
    foreground = slice(int(spec.kind == "classification"), None)  # class 0 is the background
    # `labels` is [3, labels]: each label's correct predictions, examples and predictions. `pooled labels` has the
    # number of all questions, and then those three counts once. `moments` has five wide sums for each predicted number
    # (`_count_moments`). `pooled ranks` has two histograms: the scores of the positives, and those of the negatives.
    by_label = Part("labels", lambda sample, _: sample.classes.counts, 3 * width)
    pooled = Part("pooled labels", _count_pooled, 4)
    moments = Part("moments", _count_moments, 5 * WIDTH * width, digits_from=0)
    ranks = Part("pooled ranks", lambda sample, bins: _count_ranks(sample.classes.pooled, bins), histograms=2)
    recipes: dict[str, tuple[Part, Formula]] = {
        **{key: (by_label, partial(_share, of_truth, slice(first, None), 0)) for key, of_truth in SHARES.items()},
        **{f"micro_{key}": (pooled, partial(_share, of_truth, slice(None), 1)) for key, of_truth in SHARES.items()},
        **{cell: (pooled, partial(_cell, factors)) for cell, factors in CELLS.items()},
        **{key: (moments, partial(_of_moments, key)) for key in OF_VARIANCE},
        "balanced_accuracy": (by_label, lambda sums, *_: mean_recall(sums.reshape(3, -1))),
        "mean_io_u": (by_label, lambda sums, *_: overlap_of(sums.reshape(3, -1))),
        "dice": (by_label, partial(_share, SHARES["f1_score"], foreground, 0)),
        "iou": (by_label, partial(_overlap, foreground)),
        "auc": (
            Part("ranks", lambda sample, bins: _count_ranks(sample.classes, bins), histograms=2 * (width - first)),
            partial(_auc, width - first),
        ),
        "micro_auc": (ranks, partial(_auc, 1)),
        "pr_auc": (ranks, _pr_auc),
        CONCORDANCE: (
            Part(PAIRS, _count_pairs, WIDTH * len(PairSums._fields), digits_from=0),
            lambda sums, *_: read_pairs(sums).concordance,
        ),
        "root_mean_squared_error": (_mean_part("mean_squared_error"), lambda *sums: float(np.sqrt(_mean(*sums)))),
    }
    # Each class has its number of objects, and for each overlap a histogram of right and one of wrong detections.
    for key, overlaps in (("ap50", 1), ("ap", OVERLAPS)):
        part = Part(key, partial(_count_detections, overlaps), width, 2 * overlaps * width)
        recipes[key] = part, partial(_average_precision, overlaps, width)
    # Any other metric, such as the loss or the accuracy, is a mean over the rows.
    return recipes.get(name) or (_mean_part(name), _mean)


def constant_recipe(spec: TaskSpec, room: int) -> tuple[Part, Formula]:
    """Return the part and the formula for a detector's baseline, which draws the same box of a class in every image.

    Clients count how often each box of a fixed grid hits an object, in about `room` numbers. The formula returns the
    AP50 of the best boxes.
    """
    classes = len(spec.labels)
    # Each class takes one number for its objects, and one for each box.
    boxes = grid_boxes(room // classes - 1)
    part = Part(CONSTANT_AP50, lambda sample, _: count_hits(sample.labels, classes, boxes), classes * (1 + len(boxes)))
    return part, lambda sums, images, _: best_constant(sums.reshape(classes, -1), int(images))


# --- means over examples ------------------------------------------------------------------------------------------


def _mean_part(metric: str) -> Part:
    # The first number counts the clients whose value is not a number. The digits of the sum follow.
    return Part(metric, partial(_count_mean, metric), 1 + WIDTH, digits_from=1)


def _count_mean(metric: str, sample: Sample, _: int) -> Counts:
    return counted_mean(sample.mean(metric), sample.rows)


def counted_mean(mean: float, rows: float) -> Counts:
    """Return a client's numbers for a mean: a flag, followed by the digits of `mean * rows`.

    If that product is NaN or too large, the flag is 1 and the digits are zeros.
    """
    total = mean * rows
    is_number = abs(total) < MAX_SUM
    return np.array([not is_number, *encode_digits([Fraction(total if is_number else 0)])], np.int64)


def _mean(sums: Counts, rows: Rows, _: bool) -> float:
    """Return the mean over all rows, or NaN if any client has set the flag of `counted_mean`."""
    return math.nan if sums[0] else float(decode_digits(sums[1:])[0] / rows)


# --- counts of predictions ----------------------------------------------------------------------------------------


def _count_pooled(sample: Sample, _: int) -> Counts:
    """Return the four pooled counts to which the factors of `CELLS` apply."""
    pooled = sample.classes.pooled
    return np.append(pooled.count(np.ones_like(pooled.truth)), pooled.counts[:, 0])


def _share(of_truth: float, counted: slice, begin: int, sums: Counts, _: Rows, only_defined: bool) -> float:
    """Return `share_of` for the `counted` labels, whose counts begin at position `begin` of the sums."""
    return share_of(sums[begin:].reshape(3, -1)[:, counted], of_truth=of_truth, only_defined=only_defined)


def _overlap(counted: slice, sums: Counts, _: Rows, only_defined: bool) -> float:
    """Return the mean intersection over union of the `counted` labels."""
    return overlap_of(sums.reshape(3, -1)[:, counted], only_defined=only_defined)


def _cell(factors: tuple[int, ...], sums: Counts, *_: Rows) -> float:
    return float(sums @ factors)


# --- variances ----------------------------------------------------------------------------------------------------


def _count_moments(sample: Sample, _: int) -> Counts:
    """Return for each number the sums of t, t², e, e² and t e, where t is the truth and e the prediction minus t."""
    truth, predicted = numbers_of(
        sample.labels, sample.answers, None if sample.spec.kind == "regression" else sample.classes
    )
    weights = None if sample.weights is None else sample.weights.ravel()
    return encode_digits(
        total
        for t, e in zip(truth.T, (predicted - truth).T, strict=True)
        for total in (
            compute_sum(t, weights),
            compute_sum_of_products(t, t, weights),
            compute_sum(e, weights),
            compute_sum_of_products(e, e, weights),
            compute_sum_of_products(t, e, weights),
        )
    )


def errors_in(sums: Counts, rows: Rows) -> list[NumberErrors]:
    """Return the errors of each predicted number, from the sums of the part `moments`."""
    errors = []
    for digits in sums.reshape(-1, 5 * WIDTH):
        # The means of the truth t, of t², of the error e and of e², as exact fractions.
        t, tt, e, ee, _ = (total / rows for total in decode_digits(digits))
        variance = tt - t * t if tt - t * t > NO_VARIANCE else 0
        errors.append(
            NumberErrors(
                mean=float(t), deviation=math.sqrt(variance), rmse=math.sqrt(max(float(ee), 0.0)), bias=float(e)
            )
        )
    return errors


def _of_moments(metric: str, sums: Counts, rows: Rows, only_defined: bool) -> float:
    """Return R² or a correlation (`edgetrain.models.runtime.metrics.number_metrics`), averaged over the numbers."""
    values = []
    for digits in sums.reshape(-1, 5 * WIDTH):
        t, tt, e, ee, te = (total / rows for total in decode_digits(digits))
        true_variance = tt - t * t if tt - t * t > NO_VARIANCE else Fraction(0)
        # The prediction is t + e, so its covariance with t, and its variance, follow from the moments of t and e.
        covariance = true_variance + te - t * e
        predicted_variance = max(2 * covariance - true_variance + ee - e * e, Fraction(0))
        if only_defined and not true_variance:
            return math.nan
        if metric == "r2_score":
            # If the truth is constant, R² is 1 for exact predictions, and otherwise 0.
            values.append(float(1 - ee / true_variance) if true_variance else float(not ee))
        elif metric == "pearson_correlation":
            values.append(
                max(-1, min(1, covariance / math.sqrt(true_variance * predicted_variance)))
                if true_variance and predicted_variance
                else 0.0
            )
        else:  # the concordance correlation
            values.append(
                float(2 * covariance / (true_variance + predicted_variance + e * e)) if true_variance else 0.0
            )
    return float(np.mean(values))


# --- pairs of times -----------------------------------------------------------------------------------------------


def _count_pairs(sample: Sample, _: int) -> Counts:
    """Return the sums over a site's pairs, or zeros if so few sources have the event that they would show ranks."""
    sources = None if sample.sources is None else sample.sources[sample.kept]
    sums = sum_pairs(sample.labels, sample.answers, sample.weights, sources)
    return encode_digits(map(Fraction, sums if sums.sources >= sample.min_group else PairSums()))


def read_pairs(sums: Counts) -> PairSums:
    """Return the sums of the part `PAIRS`."""
    return PairSums(*map(float, decode_digits(sums)))


# --- naive forecasts ----------------------------------------------------------------------------------------------


def make_naive_part(names: Sequence[str]) -> Part:
    """Return the part with the errors of the naive answers that have these `names`."""
    return Part("naive", partial(_count_naive_errors, names), 3 * WIDTH * len(names), digits_from=0)


def _count_naive_errors(names: Sequence[str], sample: Sample, _: int) -> Counts:
    """Return three sums for each naive answer: the rows that it answered, its absolute and its squared errors."""
    answers = {} if sample.x is None else compute_naive_answers(sample.spec, sample.x)
    sums: list[float] = []
    for name in names:
        if name in answers and np.isfinite(answers[name]).all():
            errors = answers[name].astype(np.float64) - sample.labels.reshape(answers[name].shape)
            sums += [
                sample.rows,
                *(sample.rows * average_rows(one, sample.weights) for one in (abs(errors), errors**2)),
            ]
        else:
            sums += [0, 0, 0]
    return encode_digits(map(Fraction, sums))


def read_naive_errors(names: Sequence[str], sums: Counts, rows: Rows) -> dict[str, dict[str, float]]:
    """Return the errors of the naive answers that cover all `rows`, from the sums of the part `naive`."""
    errors = {}
    for name, digits in zip(names, sums.reshape(len(names), -1), strict=True):
        answered, absolute, squares = decode_digits(digits)
        if answered == rows and min(absolute, squares) >= 0:  # clients report their sums, which may be impossible
            errors[name] = {MAE: float(absolute / rows), RMSE: math.sqrt(squares / rows)}
    return errors


# --- histograms of scores -----------------------------------------------------------------------------------------


def _bins_of(values: Array, low: float, high: float, bins: int) -> Array:
    """Return each value's bin, counted from the highest values."""
    return np.clip((high - values) / (high - low) * bins, 0, bins - 1).astype(np.int64)


def _count_ranks(answers: Answers, bins: int) -> Counts:
    """Return [labels, 2, bins], flattened: histograms of the scores of the examples with and without each label.

    Bins are narrowest at a probability of 1/2.
    """
    chances = answers.log_chances[:, answers.counted]
    # `chances` are log p. If an example has exactly one class, the score is log(p / (1 - p)): this class or not.
    with np.errstate(divide="ignore"):  # the logit of a certain class is infinite
        logits = chances - np.log(-np.expm1(chances)) if answers.is_exclusive else answers.logits
    # Bins are equally wide in arcsinh(logit). Then each example gets the number of its histogram, 2 * label if it has
    # the label and one more if not, so that a single `bincount` fills them all.
    places = _bins_of(np.arcsinh(logits), -math.asinh(LOGIT), math.asinh(LOGIT), bins)
    histograms = 2 * np.arange(chances.shape[1]) + ~answers.truth[:, answers.counted]
    weights = None if answers.weights is None else np.repeat(answers.weights, chances.shape[1])
    return np.bincount((histograms * bins + places).reshape(-1), weights, 2 * chances.shape[1] * bins)


def list_rank_logits(bins: int) -> Array:
    """Return the logit in the middle of each bin of a histogram of scores."""
    return np.asarray(np.sinh(math.asinh(LOGIT) * (1 - (2 * np.arange(bins) + 1) / bins)))


def _auc(labels: int, sums: Counts, _: Rows, only_defined: bool) -> float:
    """Return the AUC; the examples in a bin count as having equal scores."""
    # Bins go from high scores to low ones. An example without the label is outranked by those with it in earlier bins,
    # and by half of those in its own.
    areas = [
        float(lacks @ (has.cumsum() - has / 2) / (has.sum() * lacks.sum()))
        for has, lacks in sums.reshape(labels, 2, -1).astype(np.float64)
        if has.any() and lacks.any()
    ]
    return mean_of(areas, 0.5, only_defined=only_defined)


def _pr_auc(sums: Counts, _: Rows, only_defined: bool) -> float:
    """Return the area under the precision-recall curve: the mean, over the positives, of the precision at their bin."""
    has, lacks = sums.reshape(2, -1)
    return mean_of([has @ _precisions(has, lacks) / has.sum()] if has.any() else [], 0.0, only_defined=only_defined)


def _precisions(right: Counts, wrong: Counts) -> Array:
    """Return for each bin the precision of all predictions in that bin and in those with higher scores."""
    return np.asarray(right.cumsum() / np.maximum((right + wrong).cumsum(), np.finfo(float).tiny))


def _count_detections(overlaps: int, sample: Sample, bins: int) -> Counts:
    """Return the number of objects of each class, followed by histograms of the detections' scores.

    The histograms are [classes, overlaps, 2, bins], with one for the right detections and one for the wrong ones.
    """
    objects = np.zeros(len(sample.spec.labels), np.int64)
    counts = np.zeros((len(objects), overlaps, 2, bins), np.int64)
    for label, matches in sample.matches.items():
        scores = np.minimum(matches.scores, TOP_SCORE)
        places = _bins_of(_logit(scores), float(_logit(MIN_SCORE)), float(_logit(TOP_SCORE)), bins)
        objects[label] = matches.objects
        for overlap in range(overlaps):
            counts[label, overlap] = [
                np.bincount(places[kind[overlap]], minlength=bins) for kind in (matches.right, matches.wrong)
            ]
    return np.concatenate([objects, counts.reshape(-1)])


def score_counts_of(sums: Counts, classes: int, images: int) -> ScoreCounts:
    """Return the right and wrong detections of all classes by their scores, from the sums of the part `ap50`.

    `images` is the number of test images. A detector's score threshold can be chosen from the result.
    """
    # [classes, 2, bins] is summed over the classes, and each bin is then divided into `SCORES_IN_BIN` equal parts.
    right, wrong = np.maximum(sums[classes:], 0).reshape(classes, 2, -1).sum(0, np.float64).repeat(SCORES_IN_BIN, 1)
    edges = np.linspace(_logit(TOP_SCORE), _logit(MIN_SCORE), len(right) + 1)
    scores = 1 / (1 + np.exp(-(edges[1:] + edges[:-1]) / 2))
    return ScoreCounts(scores, right / SCORES_IN_BIN, wrong / SCORES_IN_BIN, int(sums[:classes].sum()), images)


def class_counts_of(sums: Counts, classes: int, images: int) -> dict[int, ScoreCounts]:
    """Return the detections of each class by their scores, from the same sums."""
    histograms = sums[classes:].reshape(classes, -1)
    return {
        label: score_counts_of(np.append(sums[label], histogram), 1, images)
        for label, histogram in enumerate(histograms)
    }


def _logit(scores: Array | float) -> Array:
    return np.asarray(np.log(scores) - np.log1p(-scores))


def _average_precision(overlaps: int, classes: int, sums: Counts, _: Rows, only_defined: bool) -> float:
    """Return COCO's average precision: at each recall, the best precision at this or a higher one."""
    values = []
    for objects, by_overlap in zip(sums[:classes], sums[classes:].reshape(classes, overlaps, 2, -1), strict=True):
        if not objects:
            continue
        for right, wrong in by_overlap:
            best = np.maximum.accumulate(_precisions(right, wrong)[::-1])[::-1]
            # For each recall, take the first bin that reaches it. One that is never reached gets the appended 0.
            values.append(np.append(best, 0)[np.searchsorted(right.cumsum() / objects, RECALLS)].mean())
    return mean_of(values, 0.0, only_defined=only_defined)
