"""Tallies: vectors of whole numbers from which a model's test metrics follow, and which clients can add up.

Most metrics cannot be averaged over sites or devices: the mean of their F1 scores is not the F1 score of all their
examples. So each client counts what the metrics need, the counts are added exactly, and the metrics are computed from
the sum.

A tally begins with the number of examples and of rows. The *parts* that the task's metrics need follow
(`tally_parts.py`). Every client derives the same layout from the task's spec (`tally_layout.py`), and these
options add to it:

- `constant_box`: a detector's tally also has the counts for its baseline. Only devices send these.
- `detailed`: it also has the counts of each class, or the sums of each number, whichever metrics the task names. Such a
  tally is never sent.
- `layout`: it has this layout in place of the task's, as the tally of a group does (`subgroup_tallies.py`).

A forecast's tally always has the sums for its constant and its naive answers. That of a model with several heads has
those for the constant answer of each.

If the examples have sources or sample weights, a *supplement* follows the tally: the sums over the sources
(`source_tallies.py`), and for weights the weighted parts (`weighted_tallies.py`). A supplement of zeros changes
nothing. All functions here take a tally with or without one.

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
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from fractions import Fraction
from typing import Final

import numpy as np
import numpy.typing as npt

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.contracts import SAMPLE_WEIGHT, SHORT_METRICS, SOURCES, ClientEvaluation, TaskSpec, trainers
from edgetrain.contracts.assessment import Assessment
from edgetrain.contracts.metrics import CONCORDANCE, CONSTANT_AP50, MAE, MSE, RMSE, metric_of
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
from edgetrain.models.runtime.metrics.assessing_sums import Totals, assess_totals
from edgetrain.models.runtime.metrics.evaluation import Tested, evaluate, evaluated, join_pieces, predicted, tested
from edgetrain.models.runtime.metrics.heads import describe_as_task
from edgetrain.models.runtime.metrics.source_tallies import (
    SOURCE_NUMBERS,
    Worth,
    estimate_absolute_error,
    explain_impossible_sources,
    find_worth,
    tally_sources,
)
from edgetrain.models.runtime.metrics.tally_layout import EXAMPLES, ROWS, Layout, lay_out
from edgetrain.models.runtime.metrics.tally_parts import (
    PAIRS,
    Sample,
    class_counts_of,
    counted_mean,
    read_pairs,
    recipe_of,
    score_counts_of,
)
from edgetrain.models.runtime.metrics.weighted_tallies import WeightedLayout, lay_out_weighted
from edgetrain.models.runtime.own_data import Inputs, as_array
from edgetrain.models.runtime.programs import Program, SelfTrainingProgram
from edgetrain.models.scoring.client_results import rank_evaluations
from edgetrain.models.scoring.intervals import estimate_share

Tally = npt.NDArray[np.int64]
#: A tally or a sum of tallies that counts more examples than this is taken to be false.
MAX_EXAMPLES: Final = 2**31
#: A metric from 0 to 1 that was computed in float32 may be outside that range by this much.
ROUNDING: Final = 1e-4


def tally_size(spec: TaskSpec, *, constant_box: bool = False) -> int:
    """Return the length of a task's tallies, at most `limits.TALLY_NUMBERS`."""
    return lay_out(spec, constant_box).size


def supplement_size(spec: TaskSpec, *, constant_box: bool = False) -> int:
    """Return the length of the supplement that owners send, at most `limits.SUPPLEMENT_NUMBERS`."""
    has_weights = spec.weighted and spec.kind != "detection"
    return SOURCE_NUMBERS + (_weigh(lay_out(spec, constant_box)).size if has_weights else 0)


def split_supplement(spec: TaskSpec, tally: Tally, *, constant_box: bool = False) -> tuple[Tally, Tally]:
    """Return a tally without its supplement, and that supplement, filled up with zeros to its `supplement_size`."""
    counts, supplement = np.split(tally, [tally_size(spec, constant_box=constant_box)])
    return counts, np.pad(supplement, (0, supplement_size(spec, constant_box=constant_box) - len(supplement)))


def tally_of(
    program: Program,
    weights: Mapping[str, npt.NDArray[np.float32]],
    x: Inputs,
    y: Mapping[str, Array],
    *,
    constant_box: bool = False,
    detailed: bool = False,
    min_group: int = 1,
    layout: Layout | None = None,
) -> Tally:
    """Return a model's tally on test examples; zeros if there are none, or only padding.

    Up to 2,047 tallies can be added without an overflow, because the digits of their sums have 52 of int64's 63 bits.

    Args:
        program: the task's program.
        weights: the model's weights.
        x: the test examples.
        y: their labels by name, with any weights and sources. Examples with the weight 0 do not count.
        constant_box: whether a detector's tally has the counts for its baseline.
        detailed: whether it has the counts of each class, or the sums of each number.
        min_group: the fewest sources whose results the supplement sums up, and with the event for any pair.
        layout: replaces the task's.

    Raises:
        DataInvalid: examples or weights do not match `program.spec`.
        ModelDiverged: the loss or an answer is not finite, or is too large for a tally.
    """
    layout = layout or lay_out(program.spec, constant_box, detailed)
    has_weights = SAMPLE_WEIGHT in y and program.spec.kind != "detection"
    if not has_weights and SOURCES not in y:
        return _count_examples(program, weights, x, y, layout, min_group)
    if has_weights:
        is_counted = y[SAMPLE_WEIGHT].any(axis=tuple(range(1, y[SAMPLE_WEIGHT].ndim)))
        x = as_array(x)[is_counted]
        y = {name: values[is_counted] for name, values in y.items()}
    pieces = list[Tested]()
    tally = _count_examples(program, weights, x, y, layout, min_group, pieces.append)
    weighted = _weigh(layout) if has_weights else None
    if not examples_of(tally):
        return np.pad(tally, (0, SOURCE_NUMBERS + (weighted.size if weighted else 0)))
    results = pieces[0] if len(pieces) == 1 else join_pieces(pieces)
    measure = None if isinstance(program, SelfTrainingProgram) else program.measure
    sample = None
    if results is not None:
        sample = Sample(
            program.spec, results, measure, as_array(x), is_weighted=True, sources=y.get(SOURCES), min_group=min_group
        )
    with _refusing_overflow(program.spec):
        numbers = [tally, tally_sources(program.spec, sample, y, len(x), min_group)]
        if weighted is not None and sample is not None:
            numbers.append(weighted.count(sample, _sums(program.spec, layout, tally), int(tally[ROWS])))
        elif weighted is not None:  # a trainer without `predict` has only its own means
            numbers.append(np.zeros(weighted.size, np.int64))
    return np.concatenate(numbers)


def _count_examples(
    program: Program,
    weights: Mapping[str, npt.NDArray[np.float32]],
    x: Inputs,
    y: Mapping[str, Array],
    layout: Layout,
    min_group: int,
    keep: Callable[[Tested], None] = lambda _: None,
) -> Tally:
    """Return a tally without a supplement. `keep` gets the model's answers, piece by piece."""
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
                keep(piece)
        # Without predictions, no rows were counted, and each example is one row. A mean that the trainer has reported
        # is stored as its sum over the rows, so that clients are weighted by their rows.
        rows = int(tally[ROWS]) if program.spec.predicts else examples
        tally[ROWS] = rows
        for part, place in layout.places():
            if part.name in reported and rows:
                tally[place] = counted_mean(reported[part.name], rows)
    elif (results := tested(program, weights, x, y)) is not None:
        sample = Sample(
            program.spec, results, program.measure, as_array(x), sources=y.get(SOURCES), min_group=min_group
        )
        _count(tally, layout, sample)
        keep(results)
    tally[EXAMPLES] = examples if tally[ROWS] else 0
    return tally


def tally_answers(spec: TaskSpec, pieces: Iterable[Tested], examples: int) -> Tally:
    """Return the detailed tally of answers that the caller has computed, in pieces, for this many examples.

    Raises as `tally_of` does.
    """
    layout = lay_out(spec, constant_box=False, detailed=True)
    tally = np.zeros(layout.size, np.int64)
    for piece in pieces:
        _count(tally, layout, Sample(spec, piece))
    tally[EXAMPLES] = examples
    return tally


def _count(tally: Tally, layout: Layout, sample: Sample, given: Collection[str] = ()) -> None:
    """Add a sample to a tally, in place. The parts named in `given` are skipped, because the caller fills them."""
    if not np.isfinite(sample.answers).all():
        raise ModelDiverged(f"some of the model's answers are not finite{sample.spec.rate_advice}")
    tally[ROWS] += int(sample.rows)
    with _refusing_overflow(sample.spec):
        for part, place in layout.places():
            if part.name not in given:
                tally[place] = part.added(tally[place], part.count(sample, layout.bins).reshape(-1))


@contextmanager
def _refusing_overflow(spec: TaskSpec) -> Iterator[None]:
    try:
        yield
    except OverflowError as error:
        raise ModelDiverged(f"the model's errors cannot be added ({error}){spec.rate_advice}") from error


def metrics_of(
    spec: TaskSpec,
    tally: Tally,
    *,
    only_defined: bool = False,
    constant_box: bool = False,
    detailed: bool = False,
    layout: Layout | None = None,
) -> dict[str, float]:
    """Return the metrics that `evaluate` would give for all examples of a tally or a sum; none without examples.

    AUC and average precision come from histograms, and so are approximate. Metrics that do not fit into a tally,
    or are not numbers, are left out. For `only_defined` see `edgetrain.models.runtime.metrics.task_metrics.measured`.

    Raises:
        DataInvalid: it is not a tally of this task.
    """
    layout = layout or lay_out(spec, constant_box, detailed)
    sums, rows = _weighted_sums(spec, layout, tally)
    with np.errstate(all="ignore"):  # sites report their tallies, so the counts may contradict one another
        values = {
            metric: formula(sums[part.name], rows, only_defined)
            for metric, (part, formula) in layout.metrics.items()
            if part.name in sums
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


def contradiction_in(
    spec: TaskSpec, tally: Tally, *, constant_box: bool = False, layout: Layout | None = None
) -> str | None:
    """Return why no test examples can have this tally or sum of tallies, or None if it is possible.

    This catches faulty clients. A false tally that is plausible goes unnoticed.
    """
    if not 0 <= tally[EXAMPLES] <= MAX_EXAMPLES or tally[ROWS] < 0:
        return f"it counts {tally[EXAMPLES]} examples and {tally[ROWS]} rows"
    if not tally[EXAMPLES] and tally.any():
        return "it has counts, but no examples"
    layout = layout or lay_out(spec, constant_box)
    if len(tally) > layout.size:
        if (why := explain_impossible_sources(_read_sources(layout, tally), examples_of(tally))) is not None:
            return why
        if min(tally[EXAMPLES], tally[ROWS]) > 0 and _weighted_sums(spec, layout, tally)[1] <= 0:
            return "its examples have no weight"
    for part, place in layout.places():
        # These parts have only counts. In others, the digits of a sum may be negative.
        if (part.histograms or part.name == CONSTANT_AP50) and tally[place].min() < 0:
            return f"a count for {part.name} is negative"
        if part.name == PAIRS and min(read_pairs(tally[place])) < 0:
            return "a sum over its pairs is negative"
    for name, value in metrics_of(spec, tally, layout=layout).items():
        is_known = name not in (*spec.evaluated, *spec.own_metrics)  # a user's code may mean something else by a name
        if is_known and (metric_of(name).is_share or name == CONCORDANCE) and not -ROUNDING <= value <= 1 + ROUNDING:
            return f"its {name} is {value:g}"
    return None


def thresholds_in(spec: TaskSpec, tally: Tally, *, constant_box: bool = False) -> Thresholds | None:
    """Return a detector's score thresholds from a tally or a sum of tallies, to the precision of a histogram's bin.

    They are the score from which a detection is reported, and the score below which it is doubtful. The result is None
    if the model is not a detector, its histograms do not fit into a tally, or no detection was right.

    Raises:
        DataInvalid: it is not a tally of this task.
    """
    sums = _sums(spec, lay_out(spec, constant_box), tally)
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
    sums = _sums(spec, lay_out(spec, constant_box), tally)
    ap50 = metrics_of(spec, tally, constant_box=constant_box).get("ap50")
    if spec.kind != "detection" or ap50 is None:
        return None
    counts = class_counts_of(sums["ap50"], len(spec.labels), examples_of(tally))
    findings = findings_of(counts, spec.labels, min_score, images=examples_of(tally), ap50=ap50)
    worth = _find_worth(spec, lay_out(spec, constant_box), tally)
    return findings.model_copy(update={"effective_examples": worth.examples, "sources": worth.sources} if worth else {})


def assess_tally(spec: TaskSpec, tally: Tally, *, detailed: bool = False, layout: Layout | None = None) -> Assessment:
    """Return what a tally or a sum of tallies shows about a model that is not a detector.

    It has results by class only if the tally is `detailed`, or one of the task's metrics needs the counts of each
    class.

    Raises:
        DataInvalid: it is not a tally of this task.
    """
    layout = layout or lay_out(spec, constant_box=False, detailed=detailed)
    metrics = metrics_of(spec, tally, layout=layout)
    totals = read_totals(spec, tally, layout)
    worth = _find_worth(spec, layout, tally)
    known = assess_metrics(spec, metrics, examples_of(tally))
    if worth is not None:  # only an accuracy has an interval here
        intervals = {name: estimate_share(metrics[name], worth.examples) for name in known.intervals}
        known = known.model_copy(update={"intervals": intervals})
    by_head = {}
    # Each head with labels is assessed like a separate model. Its rows are its steps in all examples.
    for head in filter(lambda one: one.has_loss, spec.heads):
        head_spec = describe_as_task(spec, head)
        of_head = assess_metrics(head_spec, {}, examples_of(tally))
        by_head[head.name] = assess_totals(of_head, head_spec, totals.select_head(head), worth)
    found = assess_totals(known, spec, totals, worth)
    if spec.kind == "regression" and not spec.heads:
        found = _add_error_interval(found, spec, layout, tally, metrics)
    return with_head_results(found, by_head)


def read_totals(spec: TaskSpec, tally: Tally, layout: Layout) -> Totals:
    """Return the parts of a tally or a sum of tallies, both without and with their sample weights."""
    is_weighted = bool(tally[layout.size + SOURCE_NUMBERS :].any())
    return Totals(_sums(spec, layout, tally), int(tally[ROWS]), *_weighted_sums(spec, layout, tally), is_weighted)


def _add_error_interval(
    found: Assessment, spec: TaskSpec, layout: Layout, tally: Tally, metrics: Mapping[str, float]
) -> Assessment:
    """Add the interval of a regression's mean absolute error.

    That of the RMSE would need the errors' fourth powers, whose sum shows little but the largest one.
    """
    scores = dict(found.scores)
    for name, value in metrics.items():
        if name not in (*spec.evaluated, *spec.own_metrics):  # a user's code may mean something else by a name
            meaning = spec.loss if name == "loss" and spec.trainer is None else name
            scores.setdefault(SHORT_METRICS.get(meaning, meaning), value)
    if MAE not in scores:
        return found
    mse = scores[RMSE] ** 2 if RMSE in scores else scores.get(MSE)
    numbers = _read_sources(layout, tally) if len(tally) > layout.size else np.zeros(SOURCE_NUMBERS, np.int64)
    interval = estimate_absolute_error(numbers, examples_of(tally), int(tally[ROWS]), scores[MAE], mse)
    return found if interval is None else found.model_copy(update={"intervals": {MAE: interval}})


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
    return next(place for part, place in lay_out(spec, constant_box=False).places() if part.name == name)


def _sums(spec: TaskSpec, layout: Layout, tally: Tally) -> dict[str, Tally]:
    """Return a tally's parts by name; none if it has no examples."""
    if tally.shape != (layout.size,) and tally.shape not in _list_supplemented_shapes(layout):
        raise DataInvalid(
            f"a tally has the shape {list(tally.shape)}: expected {layout.size} numbers for task {spec.task}"
        )
    return {part.name: tally[place] for part, place in layout.places() if min(tally[EXAMPLES], tally[ROWS]) > 0}


def _weighted_sums(spec: TaskSpec, layout: Layout, tally: Tally) -> tuple[Mapping[str, Array], Fraction]:
    """Return a tally's parts by name, and its rows, both with their sample weights if there are any."""
    sums = _sums(spec, layout, tally)
    differences = tally[layout.size + SOURCE_NUMBERS :]
    if not sums or not differences.any():
        return sums, Fraction(int(tally[ROWS]))
    return _weigh(layout).read(differences, sums, int(tally[ROWS]))


def _find_worth(spec: TaskSpec, layout: Layout, tally: Tally) -> Worth | None:
    if len(tally) == layout.size:
        return None
    return find_worth(spec, _read_sources(layout, tally), examples_of(tally), int(tally[ROWS]))


def _read_sources(layout: Layout, tally: Tally) -> Tally:
    return tally[layout.size : layout.size + SOURCE_NUMBERS]


def _weigh(layout: Layout) -> WeightedLayout:
    return lay_out_weighted(layout, layout.weighted_room or limits.SUPPLEMENT_NUMBERS - SOURCE_NUMBERS)


def _list_supplemented_shapes(layout: Layout) -> list[tuple[int]]:
    """Return the shapes of a tally with sources, and of one with weights."""
    return [(layout.size + SOURCE_NUMBERS + size,) for size in (0, _weigh(layout).size)]
