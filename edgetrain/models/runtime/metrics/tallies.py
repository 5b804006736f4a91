"""Tallies: vectors of whole numbers from which a model's test metrics follow, and which clients can add up.

Most metrics cannot be averaged over sites or devices: the mean of their F1 scores is not the F1 score of all their
examples. So each client counts what the metrics need, the counts are added exactly, and the metrics are computed from
the sum.

A tally begins with the number of examples and of rows. The *parts* that the task's metrics need follow
(`tally_parts.py`). Every client derives the same layout from the task's spec, and these options add to it:

- `constant_box`: a detector's tally also has the counts for its baseline. Devices send these; sites keep the layout of
  earlier releases.
- `detailed`: it also has the counts of each class, or the sums of each number, whichever metrics the task names. Such a
  tally is never sent.

A forecast's tally always has the sums for its constant and its naive answers. That of a model with several heads has
those for the constant answer of each.

Sites and devices call `tally_of`. The server checks their tallies with `contradiction_in`, and reads their sum with
`metrics_of` and `assess_tally` (`server/rounds/reported_metrics.py`). `metrics_on`, `counted_metrics` and `assess_on`
measure examples that are at hand, and use a tally only if the task needs one. Further terms:

- `spec` is the task's `task.json`, and a `Program` runs its model. A `SelfTrainingProgram` wraps a *trainer*, a user's
  own training code. A trainer may return its answers (`spec.predicts`), and may have its *own data*, which only it
  reads (`spec.reads_own_data`) or even counts (`spec.counts_own_data`).
- *Rows* are what a metric averages over: the examples, or their *steps* (positions in a sequence, or pixels) if each
  has a label. Steps that are padding do not count.
- `Tested` has a model's answers with their labels and loss, and a `Sample` offers them to the parts for counting.
- A metric's *recipe* is its `Part` and the `Formula` that computes it from that part's sum. A sum of real numbers is
  stored in fixed point, as several integer *digits*.
- *Heads* are the outputs of a model with several. A *naive answer* is a simple forecast that the model has to beat.
- An `Assessment` has the detailed results behind a verdict, such as the counts of each class and the baseline.
- With `only_defined`, a metric that would divide by 0 is left out, instead of getting a default value.
"""

import math
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass
from typing import Final

import numpy as np
import numpy.typing as npt

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.common.client_results import rank_evaluations
from edgetrain.contracts import ClientEvaluation, TaskSpec, trainers
from edgetrain.contracts.assessment import Assessment
from edgetrain.contracts.metrics import CONSTANT_AP50, metric_of
from edgetrain.contracts.quality import Findings
from edgetrain.errors import DataInvalid, ModelDiverged
from edgetrain.models.detection.findings import findings_of
from edgetrain.models.detection.thresholds import Thresholds, thresholds_of
from edgetrain.models.runtime.metrics.assessing import (
    assess_answers,
    assess_metrics,
    note_unweighted,
    with_head_results,
)
from edgetrain.models.runtime.metrics.calibration import find_shifted_class
from edgetrain.models.runtime.metrics.class_results import assess_counts
from edgetrain.models.runtime.metrics.evaluation import Tested, evaluate, evaluated, join_pieces, predicted, tested
from edgetrain.models.runtime.metrics.head_tallies import find_head_recipe, list_verdict_parts, select_head_sums
from edgetrain.models.runtime.metrics.heads import describe_as_task
from edgetrain.models.runtime.metrics.naive_answers import name_naive_forecasts
from edgetrain.models.runtime.metrics.number_results import assess_errors
from edgetrain.models.runtime.metrics.tally_parts import (
    Formula,
    Part,
    Sample,
    class_counts_of,
    constant_recipe,
    counted_mean,
    errors_in,
    list_rank_logits,
    make_naive_part,
    read_naive_errors,
    recipe_of,
    score_counts_of,
)
from edgetrain.models.runtime.metrics.trades import estimate_trades
from edgetrain.models.runtime.own_data import Inputs, as_array
from edgetrain.models.runtime.programs import Program, SelfTrainingProgram

Tally = npt.NDArray[np.int64]
#: The positions in a tally of the number of examples, of the number of rows, and of the first part. `HEAD` is thus the
#: length of its header, and has nothing to do with the heads of a model.
EXAMPLES, ROWS, HEAD = range(3)
#: Bins of a histogram of scores. A metric whose histograms would get fewer than MIN_BINS is left out.
MAX_BINS: Final = 1024
MIN_BINS: Final = 64
#: A tally or a sum of tallies that counts more examples than this is taken to be false.
MAX_EXAMPLES: Final = 2**31
#: A metric from 0 to 1 that was computed in float32 may be outside that range by this much.
ROUNDING: Final = 1e-4
#: The most numbers of a tally that the counts for a detector's baseline take. That baseline answers the same box for
#: every image.
CONSTANT_NUMBERS: Final = limits.TALLY_NUMBERS // 4


@dataclass(frozen=True)
class _Layout:
    """The layout of a task's tallies.

    `parts` has the parts by name, in their order in a tally. `metrics` has each metric's part and formula; several
    metrics may share a part. `bins` is the number of bins of every histogram.
    """

    parts: Mapping[str, Part]
    metrics: Mapping[str, tuple[Part, Formula]]
    bins: int

    @property
    def size(self) -> int:
        """Return the length of a tally."""
        return _size(self.parts.values(), self.bins)

    def places(self) -> Iterator[tuple[Part, slice]]:
        """Yield each part with its place in a tally."""
        begin = HEAD
        for part in self.parts.values():
            end = begin + part.size(self.bins)
            yield part, slice(begin, end)
            begin = end


def tally_size(spec: TaskSpec, *, constant_box: bool = False) -> int:
    """Return the length of a task's tallies, at most `limits.TALLY_NUMBERS`."""
    return _layout_of(spec, constant_box).size


def tally_of(
    program: Program,
    weights: Mapping[str, npt.NDArray[np.float32]],
    x: Inputs,
    y: Mapping[str, Array],
    *,
    constant_box: bool = False,
    detailed: bool = False,
) -> Tally:
    """Return a model's tally on test examples; zeros if there are none, or only padding.

    Up to 2,047 tallies can be added without an overflow, because the digits of their sums have 52 of int64's 63 bits.

    Args:
        program: the task's program.
        weights: the model's weights.
        x: the test examples.
        y: their labels, by name.
        constant_box: whether a detector's tally has the counts for its baseline.
        detailed: whether it has the counts of each class, or the sums of each number.

    Raises:
        DataInvalid: examples or weights do not match `program.spec`.
        ModelDiverged: the loss or an answer is not finite, or is too large for a tally.
    """
    layout = _layout_of(program.spec, constant_box, detailed)
    tally = np.zeros(layout.size, np.int64)
    examples = len(x)
    if not examples:
        return tally
    if isinstance(program, SelfTrainingProgram):
        # A user's trainer reports some metrics itself. The others are counted from its predictions, piece by piece.
        reported = evaluated(program, weights, x, y)
        examples = int(reported.get(trainers.EXAMPLES, examples))
        with closing(predicted(program, weights, x, y, for_loss="loss" not in reported)) as pieces:
            for piece in pieces:
                # The rows that were counted so far locate this piece's inputs, which give a forecast's naive answers.
                begin = int(tally[ROWS])
                inputs = x[begin : begin + len(piece.labels)] if isinstance(x, np.ndarray) else None
                _count(tally, layout, Sample(program.spec, piece, x=inputs), reported)
        # Without predictions, no rows were counted, and each example is one row. A mean that the trainer has reported
        # is stored as its sum over the rows, so that clients are weighted by their rows.
        rows = int(tally[ROWS]) if program.spec.predicts else examples
        tally[ROWS] = rows
        for part, place in layout.places():
            if part.name in reported and rows:
                tally[place] = counted_mean(reported[part.name], rows)
    elif (results := tested(program, weights, x, y)) is not None:
        _count(tally, layout, Sample(program.spec, results, program.measure, as_array(x)))
    tally[EXAMPLES] = examples if tally[ROWS] else 0
    return tally


def tally_answers(spec: TaskSpec, pieces: Iterable[Tested], examples: int) -> Tally:
    """Return the detailed tally of answers that the caller has computed, in pieces, for this many examples.

    Raises as `tally_of` does.
    """
    layout = _layout_of(spec, constant_box=False, detailed=True)
    tally = np.zeros(layout.size, np.int64)
    for piece in pieces:
        _count(tally, layout, Sample(spec, piece))
    tally[EXAMPLES] = examples
    return tally


def _count(tally: Tally, layout: _Layout, sample: Sample, given: Collection[str] = ()) -> None:
    """Add a sample to a tally, in place. The parts named in `given` are skipped, because the caller fills them."""
    advice = sample.spec.rate_advice
    if not np.isfinite(sample.answers).all():
        raise ModelDiverged(f"some of the model's answers are not finite{advice}")
    tally[ROWS] += sample.rows
    try:
        for part, place in layout.places():
            if part.name not in given:
                tally[place] = part.added(tally[place], part.count(sample, layout.bins).reshape(-1))
    except OverflowError as error:
        raise ModelDiverged(f"the model's errors cannot be added ({error}){advice}") from error


def metrics_of(
    spec: TaskSpec, tally: Tally, *, only_defined: bool = False, constant_box: bool = False, detailed: bool = False
) -> dict[str, float]:
    """Return the metrics that `evaluate` would give for all examples of a tally or a sum; none without examples.

    AUC and average precision come from histograms, and so are approximate. Metrics that do not fit into a tally,
    or are not numbers, are left out. For `only_defined` see `edgetrain.models.runtime.metrics.task_metrics.measured`.

    Raises:
        DataInvalid: it is not a tally of this task.
    """
    layout = _layout_of(spec, constant_box, detailed)
    sums = _sums(spec, layout, tally)
    if not sums:
        return {}
    with np.errstate(all="ignore"):  # sites report their tallies, so the counts may contradict one another
        values = {
            metric: formula(sums[part.name], int(tally[ROWS]), only_defined)
            for metric, (part, formula) in layout.metrics.items()
        }
    return {metric: value for metric, value in values.items() if math.isfinite(value)}


def metrics_on(
    program: Program,
    weights: Mapping[str, npt.NDArray[np.float32]],
    x: Inputs,
    y: Mapping[str, Array],
    *,
    only_defined: bool = False,
) -> dict[str, float]:
    """Return a model's metrics on these examples, as `evaluation.evaluate` does.

    A trainer's own data are measured by their tally, because its answers may not fit into memory.
    """
    if not program.spec.reads_own_data:
        return evaluate(program, weights, x, y, only_defined=only_defined)
    return metrics_of(program.spec, tally_of(program, weights, x, y), only_defined=only_defined)


def counted_metrics(
    program: Program, weights: Mapping[str, npt.NDArray[np.float32]], x: Inputs, y: Mapping[str, Array]
) -> tuple[dict[str, float], int]:
    """Return a model's defined metrics, and the number of test examples, which a trainer may count itself."""
    if not program.spec.counts_own_data:
        return metrics_on(program, weights, x, y, only_defined=True), len(x)
    tally = tally_of(program, weights, x, y)
    return metrics_of(program.spec, tally, only_defined=True), examples_of(tally)


def contradiction_in(spec: TaskSpec, tally: Tally, *, constant_box: bool = False) -> str | None:
    """Return why no test examples can have this tally or sum of tallies, or None if it is possible.

    This catches faulty clients. A false tally that is plausible goes unnoticed.
    """
    if not 0 <= tally[EXAMPLES] <= MAX_EXAMPLES or tally[ROWS] < 0:
        return f"it counts {tally[EXAMPLES]} examples and {tally[ROWS]} rows"
    if not tally[EXAMPLES] and tally.any():
        return "it has counts, but no examples"
    for part, place in _layout_of(spec, constant_box).places():
        # These parts have only counts. In others, the digits of a sum may be negative.
        if (part.histograms or part.name == CONSTANT_AP50) and tally[place].min() < 0:
            return f"a count for {part.name} is negative"
    for name, value in metrics_of(spec, tally, constant_box=constant_box).items():
        is_known = name not in (*spec.evaluated, *spec.own_metrics)  # a user's code may mean something else by a name
        if is_known and metric_of(name).is_share and not -ROUNDING <= value <= 1 + ROUNDING:
            return f"its {name} is {value:g}"
    return None


def thresholds_in(spec: TaskSpec, tally: Tally, *, constant_box: bool = False) -> Thresholds | None:
    """Return a detector's score thresholds from a tally or a sum of tallies, to the precision of a histogram's bin.

    They are the score from which a detection is reported, and the score below which it is doubtful. The result is None
    if the model is not a detector, its histograms do not fit into a tally, or no detection was right.

    Raises:
        DataInvalid: it is not a tally of this task.
    """
    sums = _sums(spec, _layout_of(spec, constant_box), tally)
    if spec.kind != "detection" or "ap50" not in sums:
        return None
    return thresholds_of(score_counts_of(sums["ap50"], len(spec.labels), examples_of(tally)))


def findings_at(spec: TaskSpec, tally: Tally, min_score: float, *, constant_box: bool = False) -> Findings | None:
    """Return a detector's numbers of objects, and of right and wrong boxes, at the score threshold `min_score`.

    They come from a tally or a sum of tallies, to the precision of a histogram's bin. The result is None if the model
    is not a detector, its histograms do not fit into a tally, or the tally has no images.

    Raises:
        DataInvalid: it is not a tally of this task.
    """
    sums = _sums(spec, _layout_of(spec, constant_box), tally)
    ap50 = metrics_of(spec, tally, constant_box=constant_box).get("ap50")
    if spec.kind != "detection" or ap50 is None:
        return None
    counts = class_counts_of(sums["ap50"], len(spec.labels), examples_of(tally))
    return findings_of(counts, spec.labels, min_score, images=examples_of(tally), ap50=ap50)


def assess_tally(spec: TaskSpec, tally: Tally, *, detailed: bool = False) -> Assessment:
    """Return what a tally or a sum of tallies shows about a model that is not a detector.

    It has results by class only if the tally is `detailed`, or one of the task's metrics needs the counts of each
    class.

    Raises:
        DataInvalid: it is not a tally of this task.
    """
    sums = _sums(spec, _layout_of(spec, constant_box=False, detailed=detailed), tally)
    rows = int(tally[ROWS])
    known = assess_metrics(spec, metrics_of(spec, tally, detailed=detailed), examples_of(tally))
    by_head = {}
    # Each head with labels is assessed like a separate model. Its rows are its steps in all examples.
    for head in filter(lambda one: one.has_loss, spec.heads):
        head_spec = describe_as_task(spec, head)
        of_head = assess_metrics(head_spec, {}, examples_of(tally))
        by_head[head.name] = _assess_sums(
            of_head, head_spec, select_head_sums(head, sums), rows * math.prod(head.steps)
        )
    return with_head_results(_assess_sums(known, spec, sums, rows), by_head)


def _assess_sums(known: Assessment, spec: TaskSpec, sums: Mapping[str, Tally], rows: int) -> Assessment:
    """Return the assessment `known` with what follows from the parts of a tally that has this many rows.

    The part `naive` has the errors of a forecast's naive answers. `labels` [3, labels] has each label's right answers,
    its examples, and how often it was answered. `moments` has the sums from which the errors of each predicted number
    follow.
    """
    if "naive" in sums:
        known = known.model_copy(update={"naive": read_naive_errors(name_naive_forecasts(spec), sums["naive"], rows)})
    if "labels" in sums and spec.labels:
        found = assess_counts(known, spec.kind, spec.labels, sums["labels"].reshape(3, -1), rows)
        return _assess_histograms(found, spec, sums, rows) if spec.kind == "classification" else found
    if "moments" in sums and spec.kind == "regression" and spec.labels:
        return assess_errors(known, dict(zip(spec.labels, errors_in(sums["moments"], rows), strict=True)))
    return known


def _assess_histograms(found: Assessment, spec: TaskSpec, sums: Mapping[str, Tally], rows: int) -> Assessment:
    """Add what a classifier's histograms of scores show, if the tally has any.

    The histograms can show a class whose probabilities are too high or too low on average (`miscalibration`). For two
    classes they also show the finds and false alarms that other thresholds would give (`trades`).
    """
    is_binary = len(spec.labels) == 2
    # With two classes only the second is counted, so the pooled histograms are the same as its own.
    ranks = sums.get("ranks", sums.get("pooled ranks") if is_binary else None)
    if ranks is None or (spec.steps and spec.thresholds is None):
        return found
    # [counted classes, 2, bins]: the examples that have the class, and the others.
    histograms = ranks.reshape(len(spec.labels) - is_binary, 2, -1)
    logits = list_rank_logits(histograms.shape[-1])
    # The sum of each class's probabilities, taking each example to be in the middle of its bin.
    expected = histograms.sum(1) @ (1 / (1 + np.exp(-logits)))
    fault = None if spec.steps else find_shifted_class(spec, expected, histograms[:, 0].sum(1), rows)
    trades = estimate_trades(spec, sums["labels"].reshape(3, -1), histograms[0], logits) if is_binary else ()
    return found.model_copy(update={"trades": trades, "miscalibration": fault})


def assess_client_tallies(spec: TaskSpec, tallies: Mapping[str, Tally]) -> Assessment:
    """Return the assessment of the clients' detailed tallies together, with the results by client."""
    evaluations = [
        ClientEvaluation(
            client=client,
            examples=examples_of(tally),
            metrics=metrics_of(spec, tally, only_defined=True, detailed=True)
            | assess_tally(spec, tally, detailed=True).scores,
        )
        for client, tally in tallies.items()
        if examples_of(tally)
    ]
    together = assess_tally(spec, np.sum([*tallies.values()], axis=0), detailed=True)
    return together.with_client_results(rank_evaluations(evaluations))


def assess_on(
    program: Program,
    weights: Mapping[str, npt.NDArray[np.float32]],
    x: Inputs,
    y: Mapping[str, Array],
    metrics: Mapping[str, float],
    clients: Sequence[int] = (),
    owners: Sequence[str] = (),
) -> Assessment:
    """Return the assessment of a model that has these `metrics` on these examples. For the errors see `tally_of`.

    If whole clients are the test set, `clients` has a number for each example's client, and these are the sources.
    `owners` has the name of each example's client, for the results by client.
    """
    if program.spec.reads_own_data:
        return assess_tally(program.spec, tally_of(program, weights, x, y, detailed=True), detailed=True)
    if isinstance(program, SelfTrainingProgram):
        found = join_pieces([*predicted(program, weights, x, y, for_loss=False)])
    else:
        found = tested(program, weights, x, y)
    if found is None:
        assessment = assess_metrics(program.spec, metrics, len(x), clients, y)
    else:
        assessment = assess_answers(
            program.spec, metrics, found.labels, found.answers, found.counted, clients, owners, as_array(x), y
        )
    is_weighed = isinstance(program, SelfTrainingProgram) and assessment.is_weighted and program.evaluates_weights()
    return assessment if is_weighed else note_unweighted(assessment, program.spec, metrics)


def with_sum(spec: TaskSpec, tally: Tally, metric: str, total: int) -> Tally:
    """Return a copy of a tally in which a metric that is a mean has the sum `total` over all rows.

    `noisy_tallies.py` stores a count with noise in this way, and reads it with `mean_in`.
    """
    changed = tally.copy()
    changed[_place_of(spec, metric)] = counted_mean(total, 1)
    return changed


def mean_in(spec: TaskSpec, tally: Tally, metric: str, rows: int) -> float:
    """Return the value of a metric that is a mean: its sum in the tally divided by `rows`, or NaN if it has none."""
    # The recipe's second item is its formula, whose last argument is `only_defined`.
    return recipe_of(spec, metric)[1](tally[_place_of(spec, metric)], rows, False)


def examples_of(tally: Tally) -> int:
    """Return the number of test examples in a tally or a sum of tallies."""
    return int(tally[EXAMPLES])


def _place_of(spec: TaskSpec, metric: str) -> slice:
    """Return the place of a metric's part in a tally that is not detailed and has no constant box."""
    name = recipe_of(spec, metric)[0].name
    return next(place for part, place in _layout_of(spec, constant_box=False).places() if part.name == name)


def _sums(spec: TaskSpec, layout: _Layout, tally: Tally) -> dict[str, Tally]:
    """Return a tally's parts by name; none if it has no examples."""
    if tally.shape != (layout.size,):
        raise DataInvalid(
            f"a tally has the shape {list(tally.shape)}: expected {layout.size} numbers for task {spec.task}"
        )
    return {part.name: tally[place] for part, place in layout.places() if min(tally[EXAMPLES], tally[ROWS]) > 0}


def _layout_of(spec: TaskSpec, constant_box: bool, detailed: bool = False) -> _Layout:
    """Lay out a task's tally within `limits.TALLY_NUMBERS`.

    The metrics are taken in their order, as far as they fit with `MIN_BINS` bins. The remaining room is then shared
    among their histograms.
    """
    parts = dict[str, Part]()
    metrics = dict[str, tuple[Part, Formula]]()
    for metric in ("loss", *(("ap50", "ap") if spec.kind == "detection" else spec.metrics)):
        part, formula = find_head_recipe(spec, metric) or recipe_of(spec, metric)
        if _size({**parts, part.name: part}.values(), MIN_BINS) <= limits.TALLY_NUMBERS:
            parts[part.name] = part
            metrics[metric] = (part, formula)
    # After the metrics come the parts for the baselines: of each head, of a detector, and of a forecast. A forecast's
    # are added without a check of the room.
    for part in list_verdict_parts(spec):
        if _size({**parts, part.name: part}.values(), MIN_BINS) <= limits.TALLY_NUMBERS:
            parts[part.name] = part
    if constant_box and spec.kind == "detection" and "ap50" in metrics:
        room = limits.TALLY_NUMBERS - _size(parts.values(), MIN_BINS)
        part, formula = constant_recipe(spec, min(room, CONSTANT_NUMBERS))
        if part.fixed <= room:
            parts[part.name] = part
            metrics[part.name] = (part, formula)
    if names := name_naive_forecasts(spec):
        moments, _ = recipe_of(spec, "r2_score")
        parts |= {part.name: part for part in (moments, make_naive_part(names))}
    # With 0 bins, `_size` counts only the numbers outside the histograms.
    histograms = sum(part.histograms for part in parts.values())
    bins = min(MAX_BINS, (limits.TALLY_NUMBERS - _size(parts.values(), 0)) // max(histograms, 1))
    # This part is added after the bins are fixed, so it changes no metric. It may exceed the limit, because a detailed
    # tally is never sent. It is needed only for a trainer that returns its answers.
    if detailed and spec.predicts and spec.kind != "detection":
        part, _ = recipe_of(spec, "r2_score" if spec.kind == "regression" else "balanced_accuracy")
        parts.setdefault(part.name, part)
    return _Layout(parts, metrics, bins)


def _size(parts: Collection[Part], bins: int) -> int:
    """Return the length of a tally with these parts, if each histogram has this many bins."""
    return HEAD + sum(part.size(bins) for part in parts)
