"""Train with Keras: the core of the central trainer.

`train.py` reads a job's channels and calls `fit`. This module decides what is trained and for how long: the validation
split, early stopping, checkpoints, the time limit and the final evaluation. `learner.py` runs the epochs.

A `Learner` is the Keras model with its optimiser, and has nothing to do with the learners of federated runs. A *spec*
(`TaskSpec`) describes a model's inputs, labels and weights. The *backbone* is its pretrained layers, which are frozen
unless they are *tuned*, and the *head* is the rest. `quiet` suppresses what TensorFlow writes to standard error.
Modules that need TensorFlow are imported inside functions, so that importing this module does not load it.
"""

import math
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.quiet import quiet
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.drift import Reference
from edgetrain.contracts.quality import Findings, Quality
from edgetrain.contracts.results import ModelResults
from edgetrain.datasets.holdout.validation import hold_out_sources
from edgetrain.errors import ModelDiverged, TrainingJobInvalid
from edgetrain.models.detection.baselines import constant_metrics
from edgetrain.models.detection.centres import MIN_SCORE
from edgetrain.models.detection.findings import findings_in, spread_rows
from edgetrain.models.inference.references import sample_reference
from edgetrain.models.runtime.metrics.assessing import assess_answers
from edgetrain.models.runtime.metrics.evaluation import detections_in, thresholds_for
from edgetrain.models.runtime.stored_examples import NOTHING_BESIDE, Beside, name_beside, require_weight
from edgetrain.tasks.base import COMPILE, Examples, Task
from edgetrain.tasks.calls import build_model
from edgetrain.tasks.compiler.building import licence_files
from edgetrain.tasks.example_identity import hold_out_rows
from training_jobs.channels import BaseVersion
from training_jobs.checkpoints import Checkpoints, State, compute_job_hash
from training_jobs.hyperparameters import Hyperparameters
from training_jobs.learner import Learner
from training_jobs.time_limit import TimeIsUp, TimeLimit

#: The seed of the validation split. It is the same in all trainings, so that none validates on what another has trained
#: on. It must differ from the seed with which an import drew the test set: examples are drawn by their content, so the
#: same seed would choose those that the import has already removed.
VALIDATION_SEED: Final = 2**63
#: The prefixes of the metrics' names, for each evaluated part of the data.
VALIDATION = "validation"
TEST = "test"
#: Fraction of corrected examples in an epoch: people correct few images, and the model is wrong in these.
CORRECTED_SHARE: Final = 0.25

LogLine = Callable[[str], None]


@dataclass(frozen=True)
class FitResult:
    """A trained Keras model with its spec and metrics. Test metrics have no prefix; the others are named as in the log.

    For a detector, `min_score` is the threshold for reporting an object,
    and detections below `doubt_score` are doubtful. `quality` describes the results on the test set.
    `licences` are the files with the notices of pretrained layers. `history` has the metrics of each epoch.
    `reference` has histograms of the test set for the monitoring, and is None if the test set is too small.
    """

    model: Any
    spec: TaskSpec
    metrics: dict[str, float]
    history: tuple[dict[str, float], ...]
    min_score: float = MIN_SCORE
    licences: Mapping[str, bytes] = field(default_factory=dict)
    doubt_score: float | None = None
    quality: ModelResults | None = None
    #: What was carried over from a base version, for the user.
    carried: tuple[str, ...] = ()
    reference: Reference | None = None


def fit(
    task: Task,
    name: str,
    data: Examples,
    hyperparameters: Hyperparameters,
    checkpoints: Path,
    log: LogLine,
    *,
    validation: tuple[Array, Array] | None = None,
    sources: Array | None = None,
    test_sources: Array | None = None,
    base: BaseVersion | None = None,
    corrected: Sequence[int] = (),
    began: float | None = None,
) -> FitResult:
    """Train with early stopping, and return the model with the weights of its best epoch.

    Training stops when the validation loss has not improved for `patience` epochs, or when the time is up.
    The same examples and hyperparameters give the same model on one type of machine,
    however often the job was interrupted. With several GPUs each processes one batch, and
    the learning rate is multiplied by their number (Goyal et al., "Accurate, Large Minibatch SGD", 2017, section 2.1).
    If the backbone is tuned and there is no `base`, a training with the frozen backbone comes first.

    Args:
        task: the task whose model is trained.
        name: the name of one of its models.
        data: the training and test examples.
        hyperparameters: the job's settings.
        checkpoints: the folder for checkpoints, from which an interrupted training resumes.
        log: gets a line of metrics for each epoch, and other notes.
        validation: examples and their labels. By default a part of the training examples is held out.
        sources: each training example's source. That part then has whole sources.
        test_sources: each test example's source, over which the intervals are computed.
        base: the version to start from.
        corrected: the indices of examples from feedback.
            They are repeated until they make up `CORRECTED_SHARE` of an epoch.
        began: the Unix time from which this instance's run time counts; by default, now.

    Raises:
        TrainingJobInvalid: `base` does not fit this model, a setting does not apply to it, or no epoch ended in time.
        LayerNotSupported, ProgramInvalid: the model could not be published. This is found before the first epoch.
        ModelDiverged: the loss is not finite.
    """
    # The phases: an optional first training with the frozen backbone, the validation split, building the model with its
    # base weights, resuming from a checkpoint, the epochs, and the evaluation of the best epoch.
    # A view is a strongly augmented copy of an image with its boxes.
    if hyperparameters.views and task.kind != "detection":
        raise TrainingJobInvalid(f"views is true: expected false for task {task.name!r}, which is not a detector")
    if hyperparameters.tune_backbone:
        _check_tunable(task, name)
    # The gradients of an untrained head would spoil the pretrained layers.
    if hyperparameters.tune_backbone and base is None:
        from edgetrain.tasks.compiler.variables import program_weights

        log("training the other layers first, with the backbone frozen")
        frozen = hyperparameters.model_copy(update={"tune_backbone": False})
        with_frozen_backbone = fit(
            task,
            name,
            data,
            frozen,
            checkpoints / "frozen",
            lambda _: None,
            validation=validation,
            sources=sources,
            corrected=corrected,
            began=began,
        )
        base = BaseVersion(program_weights(with_frozen_backbone.model))
    beside = name_beside(data.test_sample_weight, test_sources)
    require_weight(beside)
    train = np.arange(len(data.y))
    held_out_weight = None
    if validation is None:
        train, held_out = split_off_validation(data.x, data.y, hyperparameters, sources)
        validation = data.x[held_out], data.y[held_out]
        held_out_weight = None if data.sample_weight is None else data.sample_weight[held_out]
    with quiet():
        learner = Learner(
            task, name, data.x, data.y, oversample_corrected(train, corrected), hyperparameters, data.sample_weight
        )
        _check_publishable(learner)
    carried = () if base is None else learner.load_base_weights(base)
    for note in carried:
        log(note)
    validation_weights = learner.compute_label_weights(validation[1], held_out_weight)
    validated = name_beside(held_out_weight if held_out_weight is not None and held_out_weight.any() else None)
    # `origins` records where each of the task's settings came from: here, from the model's own `compile` call.
    if learner.task.origins.get("optimizer") == COMPILE:
        log(
            f"the model's compiled optimizer is for federated runs: "
            f"this training uses {hyperparameters.optimizer.title()} with its own settings"
        )
    # A checkpoint is used only by a job with the same hash. The time limit is not part of it, so a job can be continued
    # with more time.
    settings = {**hyperparameters.model_dump(exclude={"max_seconds"}), "model": name}
    job_hash = compute_job_hash(
        settings,
        data.x,
        data.y,
        *validation,
        *(() if base is None else base.weights.values()),
        *([] if data.sample_weight is None else [data.sample_weight]),
    )
    stored_checkpoints = Checkpoints(checkpoints, job_hash)
    state = State(job=job_hash)
    checkpoint = stored_checkpoints.read_newest()
    limit = TimeLimit(hyperparameters.max_seconds, time.time() if began is None else began)
    if checkpoint is not None:
        state, tensors = checkpoint
        learner.restore(tensors)
        limit.resume(state.seconds)
        log(f"continuing after epoch {state.epoch}")
    # With patience 0, the last epoch is always the best, so the difference is 0 and this never stops early.
    while state.epoch < hyperparameters.epochs and state.epoch - state.best < max(1, hyperparameters.patience):
        # The first epoch is always begun, because there would be no model without it.
        if state.epoch and not limit.has_time_for_epoch():
            log(
                f"stopping after epoch {state.epoch}: "
                f"the next one would not end within {hyperparameters.max_seconds} seconds"
            )
            break
        try:
            with limit.epoch():
                metrics = {
                    "train_loss": learner.epoch(state.epoch),
                    **learner.evaluate(VALIDATION, *validation, validation_weights, validated),
                }
        except TimeIsUp as error:
            if not state.epoch:
                raise TrainingJobInvalid(
                    f"no epoch ended within {hyperparameters.max_seconds} seconds: "
                    "expected a larger max_seconds or a faster instance"
                ) from error
            log(f"stopping in epoch {state.epoch + 1}: {hyperparameters.max_seconds} seconds are over")
            break
        log(f"epoch={state.epoch + 1} {format_metrics(metrics)}")
        # The features are the cached output of the frozen layers. A note says why they are computed repeatedly.
        for note in learner.features.take_notes():
            log(note)
        if not all(map(math.isfinite, metrics.values())):
            raise ModelDiverged(
                f"the loss is not finite after {state.epoch + 1} epochs: a smaller learning rate may help"
            )
        history = (*state.history, metrics)
        losses = [epoch[f"{VALIDATION}_loss"] for epoch in history]
        # Epochs count from 1.
        best = 1 + int(np.argmin(losses)) if hyperparameters.patience else len(history)
        state = state.model_copy(update={"history": history, "best": best, "seconds": limit.used})
        stored_checkpoints.write(state, learner.export_state())
    learner.restore(stored_checkpoints.read_tensors(state.best))
    return replace(_evaluate_trained_model(learner, state, data, beside, train, validation, log), carried=carried)


def _check_publishable(learner: Learner) -> None:
    """Check that the untrained model fits its task, and converts to a `model.tflite` with the same results.

    This runs before the first epoch, so that no time is spent on a model that could not be published.
    """
    from edgetrain.tasks.compiler.exporting import check_answer
    from edgetrain.tasks.export.keras_files import freeze_and_compare

    check_answer(learner.model, learner.spec)
    # A spec has a `plan` if the engine in C can run the model. That needs no trial conversion, because LiteRT has all
    # layers of that engine, and already runs the frozen ones in this training. The call raises if the conversion fails
    # or gives other results.
    if not learner.spec.plan:
        freeze_and_compare(learner.model, learner.spec)


def _check_tunable(task: Task, name: str) -> None:
    """Raise `TrainingJobInvalid` if the task's model `name` has no frozen layers that `tune_backbone` could train."""
    with quiet():
        from edgetrain.tasks.tuning import unfreeze

        if not unfreeze(build_model(task, name)):
            raise TrainingJobInvalid(
                f"tune_backbone is true: expected false for model {name}, which has no frozen layers"
            )


def _evaluate_trained_model(
    learner: Learner,
    state: State,
    data: Examples,
    beside: Beside,
    train: Array,
    validation: tuple[Array, Array],
    log: LogLine,
) -> FitResult:
    """Evaluate the kept weights on the test set, and choose a detector's thresholds.

    `beside` has the test examples' weights and sources, and `train` the training examples' indices.
    """
    from edgetrain.tasks.tuning import round_to_half

    is_detector = learner.spec.kind == "detection"
    min_score = MIN_SCORE
    doubt_score = None
    # Devices and browsers download this model's file, which float16 halves. Rounding comes before the test,
    # so that the metrics are those of the published weights.
    # `tuned` has the backbone's variables if `tune_backbone` has trained them, and is otherwise empty.
    round_to_half(learner.tuned)
    tested = learner.evaluate(TEST, data.test_x, data.test_y, beside=beside)
    log(f"kept epoch={state.best} {format_metrics(tested)}")
    metrics = {name.removeprefix(f"{TEST}_"): value for name, value in tested.items()}
    if is_detector:
        # The baseline for comparison: the AP50 of a constant box.
        metrics |= constant_metrics(data.test_y, learner.spec.labels, data.test_sample_weight)
        validation_x, validation_y = validation
        # The thresholds are chosen on the validation set, and are None if the detector finds none of its objects.
        thresholds = thresholds_for(learner.spec, learner.predict(validation_x), validation_y)
        if thresholds is not None:
            min_score, doubt_score = thresholds
        log(f"score threshold {min_score:g}")
    metrics |= {**state.history[state.best - 1], "epochs": float(state.epoch)}
    licences = licence_files(learner.model)
    quality: ModelResults
    if is_detector:
        quality = _measure_detector_quality(learner, data, beside, train, min_score, is_chosen=doubt_score is not None)
    else:
        answers = learner.predict(data.test_x)
        counted = learner.compute_label_mask(data.test_x)
        quality = assess_answers(learner.spec, metrics, data.test_y, answers, counted, beside=beside)
    # The histograms of test examples and their answers, with which the monitoring compares later input.
    reference = sample_reference(learner.spec, data.test_x, learner.predict, min_score)
    return FitResult(
        # This removes the optimiser and the compiled loss from the model, so it comes after all evaluations.
        learner.release_model(),
        learner.spec,
        metrics,
        state.history,
        min_score,
        licences,
        doubt_score,
        quality,
        reference=reference,
    )


def _measure_detector_quality(
    learner: Learner, data: Examples, beside: Beside, train: Array, min_score: float, *, is_chosen: bool
) -> Quality:
    """Measure a detector at `min_score`, on the test set and on a sample of its training images.

    `train` has the indices of the training examples, which are measured without augmentation. `is_chosen` is whether
    the threshold was chosen on the validation set.
    """

    def measure(x: Array, y: Array, beside: Beside = NOTHING_BESIDE) -> Findings:
        detected = detections_in(learner.spec, learner.predict(x))
        return findings_in(detected, y, learner.spec.labels, min_score, beside=beside)

    # An evenly spread sample of the training examples, of limited size.
    rows = np.sort(train)[spread_rows(len(train))]
    return Quality(
        task=learner.spec.task,
        model=learner.spec.model,
        min_score=min_score,
        chosen_on="validation" if is_chosen else "nothing",
        test=measure(data.test_x, data.test_y, beside),
        training=measure(data.x[rows], data.y[rows]),
    )


def split_off_validation(
    x: Array, y: Array, hyperparameters: Hyperparameters, sources: Array | None = None
) -> tuple[Any, Any]:
    """Return the row numbers for training, and those for validation, chosen by source or else by content.

    If no source can be spared, such as the only one, its examples are divided. A single example is used for both.
    """
    share = hyperparameters.validation_share
    held_out = None if sources is None else hold_out_sources(sources, y, share, VALIDATION_SEED)
    if held_out is None or not held_out.any():
        held_out = hold_out_rows(x, y, share, VALIDATION_SEED)
    return np.flatnonzero(~held_out), np.flatnonzero(held_out | (len(y) == 1))


def oversample_corrected(rows: Array, corrected: Sequence[int]) -> Array:
    """Return the row indices, with those in `corrected` repeated until they make up `CORRECTED_SHARE` of an epoch."""
    corrected_rows = rows[np.isin(rows, corrected)]
    if not len(corrected_rows):
        return rows
    others = len(rows) - len(corrected_rows)
    # This solves `times * corrected / (times * corrected + others) >= CORRECTED_SHARE`. `rows` has them once already.
    times = math.ceil(CORRECTED_SHARE / (1 - CORRECTED_SHARE) * others / len(corrected_rows))
    return np.concatenate([rows, *[corrected_rows] * (times - 1)])


def format_metrics(metrics: Mapping[str, float]) -> str:
    """Format metrics as `name=value`, by which SageMaker finds them in the log (`JOB_METRICS`)."""
    return " ".join(f"{name}={value:.6g}" for name, value in metrics.items())
