"""Measure a published version on labelled examples, in this process.

A *frozen* model is the version's `model.tflite`: it has its weights inside, and can only infer. The version may have
other classes than the examples' task, for example when it is compared with its successor. Its answers are then moved to
the task's classes before they are scored.

*Answers* are logits or predicted numbers, [examples, ..., classes or labels]. A classifier's *thresholds* are one
number for each class: it predicts the class with the largest probability / threshold. The *training program* is the
version's other file, which can also compute the task's own metrics.
"""

import math
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

import numpy as np

from edgetrain import keys
from edgetrain.common.array_types import Array
from edgetrain.contracts import SAMPLE_WEIGHT, TaskSpec
from edgetrain.contracts.assessment import Assessment
from edgetrain.errors import ProgramInvalid
from edgetrain.models.detection.centres import LOGITS
from edgetrain.models.detection.detections import Detection
from edgetrain.models.detection.scoring import average_precision, precision_by_class
from edgetrain.models.runtime import row_batches
from edgetrain.models.runtime.detector import Detector
from edgetrain.models.runtime.frozen_model import FrozenModel
from edgetrain.models.runtime.metrics.answer_rows import find_sources
from edgetrain.models.runtime.metrics.assessing import assess_answers, note_unweighted
from edgetrain.models.runtime.metrics.evaluation import Measure, compute_loss, scores_of
from edgetrain.models.runtime.metrics.other_classes import move_answers, reduce_to_two
from edgetrain.models.runtime.metrics.paired import SourcedAnswers
from edgetrain.models.runtime.metrics.subgroups import ModelAnswers
from edgetrain.models.runtime.metrics.task_metrics import accuracy_by_label, is_single_logit
from edgetrain.models.runtime.stored_examples import NOTHING_BESIDE, Beside, require_weight, weigh_answers
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.models.scoring.decisions import move_thresholds

#: The lowest score of a detection that is measured. It is low because average precision ranks all detections, also
#: those below the detector's own threshold.
MIN_SCORE: Final = 0.01


@dataclass(frozen=True)
class Measured:
    """A model's metrics, those of each class or label if there are any, and a detector's detections in each image."""

    metrics: dict[str, float]
    by_class: dict[str, float]
    found: tuple[Sequence[Detection], ...] = ()
    #: The detector's own score threshold; `found` also has detections below it.
    min_score: float = 0.0
    #: The figures for a verdict on a model that is not a detector.
    assessment: Assessment | None = None
    #: Sentences on how a version was measured on examples of another one. Callers add them.
    caveats: tuple[str, ...] = ()
    #: For a paired comparison, if the examples have sources and one answer each.
    sourced: SourcedAnswers | None = None
    #: For the results by subgroup, if the examples have one answer each.
    answers: ModelAnswers | None = None


def measure(
    folder: Path,
    spec: TaskSpec,
    x: Array,
    y: Array,
    clients: Sequence[int] = (),
    classes: Mapping[str, int | None] | None = None,
    owners: Sequence[str] = (),
    deadline: float = math.inf,
    stored_x: Array | None = None,
    beside: Beside = NOTHING_BESIDE,
) -> Measured:
    """Measure the `model.tflite` in `folder` by the metrics that `spec` names.

    Args:
        folder: has the version's files.
        spec: describes the examples. Its thresholds are the model's, in the order of the model's own classes.
        x: the examples, as the model takes them.
        y: their labels.
        clients: the client of each example, if whole clients were held out. These are then the sources.
        classes: the model's classes if they differ from those of `spec`, each with its position in `spec` or None. The
            task's own metrics are then left out, because they are functions of other classes.
        owners: the name of each example's client, for the results by client.
        deadline: a time of `time.monotonic` by which all examples must be answered.
        stored_x: if `x` was converted for a model with other inputs, the examples as `spec` describes them.
        beside: the examples' dict of labels, which may have their weights and sources.

    Raises:
        ProgramInvalid: it is not a model of this task.
        TimeoutError: examples are left at `deadline`.
    """
    if spec.kind == "detection":
        detector = Detector(folder)
        detections = [
            detector.detect(image, min_score=MIN_SCORE)
            for image in _yield_until(x.astype(np.uint8, copy=False), deadline)
        ]
        return measure_detections(spec, detections, y, detector.spec.min_score, classes, beside)
    model = (folder / keys.MODEL_FILE).read_bytes()
    answers = None
    # Many rows of a table are faster in batches. These do not watch the clock, so they are used only without a
    # deadline. `run` returns None if batches fail, or answer differently from single rows.
    fewest = row_batches.MIN_TEXTS if spec.token_inputs else row_batches.MIN_ROWS
    if spec.input_spec.columns is not None and len(x) >= fewest and deadline == math.inf:
        loaded = FrozenModel(model, in_place=spec.is_standalone)
        answers = row_batches.RowBatches(folder, spec, loaded, loaded.output(LOGITS)).run(x)
    if answers is None:
        answers = answers_of(model, _yield_until(x, deadline), LOGITS, in_place=spec.is_standalone)
    class_count = len(classes or spec.labels)
    # A classifier with two classes may have a single logit.
    if answers.shape[-1] != class_count and not is_single_logit(spec.kind, class_count, answers.shape[-1]):
        raise ProgramInvalid(f"the model answers with {list(answers.shape[1:])} numbers: expected {class_count}")
    measure_custom = None
    counted = None
    # Only the training program can compute the task's own metrics, and find the labels that are padding (`masked`).
    if spec.own_metrics or spec.masked:
        program = TrainingProgram((folder / keys.PROGRAM_FILE).read_bytes(), spec)
        measure_custom = program.measure
        counted = program.counted(x)
    inputs = x if stored_x is None else stored_x
    return measure_answers(
        spec, answers, y, clients, classes, x=inputs, owners=owners, own=measure_custom, counted=counted, beside=beside
    )


def _yield_until(x: Array, deadline: float) -> Iterator[Array]:
    """Yield the examples one by one, and raise `TimeoutError` if some are left at `deadline`."""
    for done, example in enumerate(x):
        if time.monotonic() > deadline:
            raise TimeoutError(f"it answered only {done:,} of {len(x):,} test examples in time")
        yield example


def measure_detections(
    spec: TaskSpec,
    detections: Sequence[Sequence[Detection]],
    y: Array,
    min_score: float,
    classes: Mapping[str, int | None] | None = None,
    beside: Beside = NOTHING_BESIDE,
) -> Measured:
    """Measure the detections in each image against the true objects `y`.

    `min_score` is the detector's own threshold, which is only passed on. `classes` and `beside` are as in `measure`.
    """
    if classes:  # objects of a further class are not labelled, so its detections are neither right nor wrong
        places = [*classes.values()]
        detections = [
            tuple(replace(one, label=place) for one in found if (place := places[one.label]) is not None)
            for found in detections
        ]
    weights = beside.get(SAMPLE_WEIGHT)
    by_class = precision_by_class(detections, y, spec.labels, weights)
    return Measured(average_precision(detections, y, spec.labels, weights), by_class, tuple(detections), min_score)


def measure_answers(
    spec: TaskSpec,
    answers: Array,
    y: Array,
    clients: Sequence[int] = (),
    classes: Mapping[str, int | None] | None = None,
    *,
    x: Array | None = None,
    owners: Sequence[str] = (),
    own: Measure | None = None,
    counted: Array | None = None,
    beside: Beside = NOTHING_BESIDE,
) -> Measured:
    """Measure logits or predicted numbers.

    `own` computes the metrics that the task defines as functions, and `counted` marks the labels that are not padding.
    `x` gives a regression's naive answers: those that need no model, such as a forecast's last reading. The other
    arguments are as in `measure`.
    """
    require_weight(beside)
    # Classes that only the model has are placed after those of the task.
    extra_classes = [name for name, place in (classes or {}).items() if place is None]
    places = [
        len(spec.labels) + extra_classes.index(name) if place is None else place
        for name, place in (classes or {}).items()
    ]
    # `places` now has the new position of each of the model's classes. `kept` leaves out padding, unless its weight
    # of 0 does.
    weights = weigh_answers(beside, answers, counted)
    kept = slice(None) if counted is None or weights is not None else counted
    is_binary = spec.kind == "classification" and len(spec.labels) == 2
    if classes:
        own = None
        answers = move_answers(spec.kind, answers, places, len(spec.labels) + len(extra_classes))
        if spec.kind == "classification":
            spec = spec.model_copy(update={"labels": (*spec.labels, *extra_classes)})
            spec = spec.with_thresholds(move_thresholds(spec.thresholds, places, len(spec.labels)))
        # A classifier's labels now include its extra classes, because answering one is an error. With several labels
        # per example, the extra ones have no truth, and are cut off here.
        answers = answers[..., : len(spec.labels)]
    scored_spec = spec
    scored = answers
    if is_binary and extra_classes:
        # The metrics of a binary task need exactly two classes, so an answer of an extra class becomes the wrong one of
        # these two. Thresholds that are None stay None.
        scored_spec = spec.with_thresholds(spec.thresholds and spec.thresholds[:2])
        scored = reduce_to_two(answers, y, spec.thresholds)
    metrics = scores_of(scored_spec, scored, y, own, counted, beside=beside)
    # `score` is the metric by which versions are compared. `compute_loss` returns None for a loss that only the
    # training program can compute.
    loss = compute_loss(spec.kind, spec.loss, scored[kept], y[kept], weights) if spec.score == "loss" else None
    if loss is not None:
        metrics = {"loss": loss, **metrics}
    by_class = accuracy_by_label(spec.kind, spec.labels, y[kept], answers[kept], spec.thresholds, weights)
    assessment = assess_answers(spec, metrics, y, answers, counted, clients, owners, x, beside)
    sourced = None
    # Answers for each step or pixel are too large to keep, and to score many times.
    if (
        not spec.steps
        and counted is None
        and (sources := find_sources(spec, len(y), beside, clients, owners)) is not None
    ):
        sourced = SourcedAnswers(metrics, scored_spec, scored, y, own, beside, sources)
    of_rows = None if spec.steps or counted is not None else ModelAnswers(scored_spec, y, scored, beside, clients, own)
    assessment = note_unweighted(assessment, spec, metrics)
    return Measured(metrics, by_class, assessment=assessment, sourced=sourced, answers=of_rows)


def answers_of(model: bytes, x: Iterable[Array], preferred: str | None = None, *, in_place: bool = False) -> Array:
    """Return a `model.tflite`'s output for each example: the `preferred` one if it exists, else the Keras model's.

    The file has the output of the Keras model from which it was made, and may also have one with the logits before that
    model's final activation, which is named `LOGITS`. `in_place` is that of `FrozenModel`.

    Raises:
        ProgramInvalid: it is not a model for such examples.
    """
    loaded = FrozenModel(model, in_place=in_place)
    return np.stack([loaded.run(example, loaded.output(preferred)) for example in x])
