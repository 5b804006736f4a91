"""Check that a trainer's exported `model.onnx` is as good as the trainer itself (ADR 34).

A version's figures are the trainer's, but endpoints and devices answer with the graph. So the graph is run by the
predictor that answers requests, the trainer is run on the same labelled examples, and their scores are compared. The
tolerances below leave room for what a right export may change.

`sdk/models/evaluating.py` and `onnx_records.py` call `measure_onnx`. The terms:

- A *trainer* is a task's own training code, such as a PyTorch script. Its `evaluate` returns metrics. It may also have
  a `predict`, which returns answers (`spec.predicts`), and an `export`, which writes the *graph*: `model.onnx`.
- *Served* results are those of the graph.
- A `Paired` has the same examples twice: as the trainer takes them, and as the inputs of requests.
- *Resizing* happens if a trainer reads its own images. The predictor then scales them with other code than the trainer
  does (`interface.fit`).
- `SHORT_METRICS` maps the short name of a metric, such as `mse`, to its full name.
"""

import math
import tempfile
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from pathlib import Path
from typing import Final

import numpy as np

from edgetrain import keys
from edgetrain.cloud.registry import stage_files
from edgetrain.common.array_types import Array
from edgetrain.common.cores import usable_cores
from edgetrain.common.text.figures import counted
from edgetrain.contracts import SHORT_METRICS, TaskSpec
from edgetrain.contracts.assessment import Assessment
from edgetrain.contracts.metrics import ACCURACIES, MAE, RMSE
from edgetrain.contracts.onnx_checks import OnnxCheck, OnnxScores
from edgetrain.contracts.predictions import OnnxSpec
from edgetrain.errors import DataInvalid, PermanentError
from edgetrain.exporting.exports import NoExport, Weights
from edgetrain.exporting.onnx_examples import Examples, Paired, pair_examples
from edgetrain.models.detection.scoring import average_precision
from edgetrain.models.inference.predictor import Predictor
from edgetrain.models.runtime.metrics.evaluation import Tested, detections_in, evaluated, infer_answers, predicted
from edgetrain.models.runtime.metrics.tallies import assess_tally, metrics_of, tally_answers
from edgetrain.models.runtime.metrics.tally_layout import ROWS
from edgetrain.models.runtime.own_data import as_array
from edgetrain.models.runtime.trainers.answers import pieces_of
from edgetrain.models.runtime.trainers.calls import Misused
from edgetrain.models.runtime.trainers.program import TrainerProgram

MSE = "mean_squared_error"
R2 = "r2_score"
BALANCED = "balanced_accuracy"
#: By the kind of task: the metrics that are compared if the trainer has a `predict`. Where there are two, the second
#: shows if the graph loses a rare class.
COMPARED: Final = {
    "classification": ("accuracy", BALANCED),
    "multilabel": ("binary_accuracy", "f1_score"),
    "regression": (RMSE,),
}
#: The metrics of an `evaluate` whose names mean the same in all libraries.
UNAMBIGUOUS: Final = {
    "classification": {*ACCURACIES, BALANCED},
    "multilabel": {"binary_accuracy"},
    "regression": {MAE, MSE, RMSE, R2},
}
#: A score, such as an accuracy, may differ by this much, as that of a quantised graph does.
SCORE_TOLERANCE = 0.02
#: With few examples, a score may also differ by this many answers: by one, but not by two.
ANSWERS_TOLERANCE = 1.5
#: Another resizing changes some close answers, for better and worse.
#: If it changes 4 % of n answers, the difference of the scores has the standard deviation sqrt(0.04 / n). Three of
#: these are 0.6 / sqrt(n).
RESIZING_TOLERANCE: Final = 0.6
#: A regression's error may differ by the first share of itself, plus the second share of the labels' standard
#: deviation.
ERROR_TOLERANCE = 0.05
DEVIATION_TOLERANCE = 0.01
#: With fewer examples, equal figures show nothing.
MIN_EXAMPLES: Final = 10
#: A detector's threshold may be the very score of a box, which the graph rounds differently. So the comparison lowers
#: the threshold by this much.
SCORE_ROUNDING: Final = 1e-3

#: Scores, with the difference between them that is tolerated.
Compared = tuple[OnnxScores, float]


def measure_onnx(
    export: Callable[[], Mapping[str, bytes]],
    load_trainer: Callable[[], TrainerProgram],
    weights: Weights,
    sets: Iterable[Examples],
    note: Callable[[str], None],
) -> OnnxCheck | None:
    """Compare an export with its trainer on labelled examples. Return None if it cannot be measured.

    Args:
        export: Returns the `ONNX_FILES`.
        load_trainer: Returns the trainer's program.
        weights: The weights that were exported.
        sets: The test sets.
        note: Gets a sentence if the two agree, or if they could not be measured, unless the trainer exports no graph at
            all. Reporting a difference is left to the caller.
    """
    try:
        files = export()
        program = load_trainer()
        with tempfile.TemporaryDirectory(prefix="edgetrain-") as folder:
            described = {**files, keys.SPEC_FILE: program.spec.model_dump_json().encode()}
            predictor = Predictor(stage_files(Path(folder), described.items()), usable_cores())
        compare = _compare_answers if predictor.detector is None else _compare_boxes
        compared = compare(predictor, program, weights, pair_examples(program, predictor.interface, sets))
        differing = _select_differing(compared)
        # The first metric that differs is reported, or else the first of all.
        scores = differing[0] if differing else compared[0][0]
        if not differing and scores.examples < MIN_EXAMPLES:
            raise DataInvalid(f"it needs {MIN_EXAMPLES} labelled examples, and has {scores.examples}")
    except (PermanentError, Misused) as error:
        if not isinstance(error, NoExport) or error.is_expected:
            note(f"The figures are the trainer's own, and the served {keys.ONNX_FILE} is not measured: {error}")
        return None
    if not differing:
        note(f"The served {keys.ONNX_FILE} is as good as the trainer on {counted(scores.examples, 'example')}.")
    from edgetrain.exporting.exported_onnx import hash_export  # imports onnx, which only a graph needs

    onnx = OnnxSpec.model_validate_json(files[keys.ONNX_SPEC_FILE])
    return OnnxCheck(
        export_sha256=hash_export(files),
        differs=bool(differing),
        has_image_input=onnx.image is not None,
        has_text_input=None if onnx.text is None else True,
        scores=scores,
    )


def _select_differing(compared: Iterable[Compared]) -> list[OnnxScores]:
    """Return the scores in which the graph and the trainer differ by more than the tolerance, in either direction."""
    return [one for one, tolerance in compared if abs(one.served - one.trainer) > tolerance]


def _compare_boxes(
    predictor: Predictor, program: TrainerProgram, weights: Weights, pairs: Sequence[Paired]
) -> list[Compared]:
    """Compare the AP50 of the boxes that a request gets.

    Boxes below the detector's threshold do not count, because a graph may drop them.
    """
    assert predictor.detector is not None  # noqa: S101
    spec = program.spec
    threshold = max(0.0, predictor.detector.min_score - SCORE_ROUNDING)
    # Only the first test set is used.
    ((x, y),) = pairs[0].trainer
    objects = y[spec.y[0].name]
    predicted = detections_in(spec, infer_answers(program, weights, as_array(x)))
    predicted = [tuple(one for one in found if one.score >= threshold) for found in predicted]
    answers = (predictor.predict(image, min_score=threshold) for image, _ in pairs[0].requests())
    served = [found for answer in answers for found in answer.detections or ()]
    of_served, of_trainer = (average_precision(found, objects, spec.labels)["ap50"] for found in (served, predicted))
    if not of_served and not of_trainer:
        raise DataInvalid("neither finds any of the labelled objects")
    # The number of objects of each class. An object's first number is its class, which is negative in an unused row.
    _, sizes = np.unique(objects[..., 0][objects[..., 0] >= 0], return_counts=True)
    tolerance = _compute_score_tolerance(sizes.tolist(), is_resized=False)
    return [(OnnxScores(metric="ap50", served=of_served, trainer=of_trainer, examples=len(x)), tolerance)]


def _compare_answers(
    predictor: Predictor, program: TrainerProgram, weights: Weights, pairs: Sequence[Paired]
) -> list[Compared]:
    """Compare the metrics of a model that answers with classes, labels or numbers."""
    spec = _describe_comparison(program.spec, predictor.interface.labels)
    if not program.spec.predicts and SHORT_METRICS.get(spec.metrics[0], spec.metrics[0]) not in {*ACCURACIES, MAE, MSE}:
        # This metric's value for several test sets is not the mean of their values, so only the largest set is used.
        pairs = [max(pairs, key=len)]
    parts = [part for pair in pairs for part in pair.trainer]
    examples = sum(map(len, pairs))

    def ask() -> Iterator[tuple[Array, Array]]:
        """Yield the graph's answers to each request, with the true labels."""
        for pair in pairs:
            with closing(pair.requests()) as requests:
                for inputs, labels in requests:
                    values = predictor.predict(inputs).values
                    yield values, labels if spec.kind == "classification" else labels.reshape(values.shape)

    # The graph's answers are counted by the same code as a trainer's. No loss is compared, so it is given as NaN.
    pieces = pieces_of(spec, ask(), None, for_loss=False)
    tally = tally_answers(spec, (Tested(labels, answers, None, math.nan) for answers, labels in pieces), examples)
    if program.spec.predicts:
        answered = (piece for x, y in parts for piece in predicted(program, weights, x, y, for_loss=False))
        trainer_tally = tally_answers(spec, answered, examples)
        # `ROWS` is the tally's number of labels. The two can be compared only if they have counted equally many.
        if trainer_tally[ROWS] != tally[ROWS]:
            raise DataInvalid(f"predict returns {trainer_tally[ROWS]:,} labels, and the examples have {tally[ROWS]:,}")
        trainer_metrics = metrics_of(spec, trainer_tally, detailed=True)
    else:
        # Without `predict`, the trainer's figure is that of its own `evaluate`, weighted by the sizes of the test sets.
        (name,) = spec.metrics
        trainer_metrics = {
            name: math.fsum(evaluated(program, weights, x, y)[name] * len(x) for x, y in parts) / examples
        }
    served = metrics_of(spec, tally, detailed=True)
    assessment = assess_tally(spec, tally, detailed=True)
    scores = [
        OnnxScores(metric=name, served=served[name], trainer=trainer_metrics[name], examples=examples)
        for name in spec.metrics
        if name in served and math.isfinite(trainer_metrics.get(name, math.nan))
    ]
    if not scores:
        raise DataInvalid(f"{spec.metrics[0]} is not defined on these examples")
    compared = [
        (one, _compute_tolerance(one, assessment, is_resized=predictor.interface.fit is not None)) for one in scores
    ]
    has_one_class = spec.kind == "classification" and sum(one.examples > 0 for one in assessment.classes.values()) == 1
    if has_one_class and not _select_differing(compared):
        raise DataInvalid("all examples have one class, so a graph with a single answer would pass: expected several")
    return compared


def _describe_comparison(spec: TaskSpec, labels: tuple[str, ...]) -> TaskSpec:
    """Return a task's description with the metrics to compare, all computed from answers.

    `labels` are those of the graph.
    """
    assert spec.trainer is not None  # noqa: S101
    known = UNAMBIGUOUS[spec.kind]
    usable = tuple(name for name in spec.metrics if SHORT_METRICS.get(name, name) in known)
    if not spec.predicts and not usable:
        raise DataInvalid("only evaluate knows how its metrics are computed: give the trainer a `predict`")
    changes = {
        "metrics": COMPARED[spec.kind] if spec.predicts else usable[:1],
        "labels": spec.labels or labels,
        "thresholds": None,  # a trainer's own `evaluate` does not know them
        "trainer": spec.trainer.model_copy(update={"predicts": True}),
    }
    return spec.model_copy(update=changes)


def _compute_tolerance(scores: OnnxScores, found: Assessment, *, is_resized: bool) -> float:
    """Return by how much a correct export's metric may differ.

    `found` is the assessment of the graph's answers. Only its facts about the labels are used: their standard
    deviation, and the size of each class.
    """
    name = SHORT_METRICS.get(scores.metric, scores.metric)
    # The baseline's RMSE is the labels' standard deviation.
    floor = DEVIATION_TOLERANCE * found.baseline.get(RMSE, 0)
    if name in (MAE, RMSE):
        return ERROR_TOLERANCE * scores.trainer + floor
    # A square changes by about twice the share of its root. 1 - R2 is the MSE over the labels' variance, so its
    # tolerance is that of the MSE, divided by the variance.
    if name == MSE:
        return 2 * ERROR_TOLERANCE * scores.trainer + floor**2
    if name == R2:
        return 2 * ERROR_TOLERANCE * (1 - scores.trainer) + DEVIATION_TOLERANCE**2
    # These two metrics are means over classes, so a small class makes them less stable than other scores.
    sizes = [one.examples for one in found.classes.values() if one.examples] if name in (BALANCED, "f1_score") else []
    return _compute_score_tolerance(sizes or [scores.examples], is_resized=is_resized)


def _compute_score_tolerance(sizes: Sequence[int], *, is_resized: bool) -> float:
    """Return the tolerance of a mean over groups, such as classes, with these numbers of examples."""
    # One changed answer in the smallest group moves the sum of the groups' scores by 1 / its size, and the groups'
    # variances from resizing add up. Dividing by the number of groups turns the sum into the mean.
    chance = RESIZING_TOLERANCE * math.sqrt(sum(1 / size for size in sizes)) if is_resized else 0
    return max(SCORE_TOLERANCE, max(ANSWERS_TOLERANCE / min(sizes), chance) / len(sizes))
