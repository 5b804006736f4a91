"""Train with Keras: the core of the central trainer."""

import math
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from types import MappingProxyType
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain.contracts import TaskSpec
from edgetrain.contracts.assessment import Assessment
from edgetrain.contracts.quality import Findings, Quality
from edgetrain.detection.baselines import constant_metrics
from edgetrain.detection.centres import MIN_SCORE
from edgetrain.detection.findings import findings_in, spread_rows
from edgetrain.errors import ModelDiverged, TrainingJobInvalid
from edgetrain.runtime.metrics.assessing import assess_answers
from edgetrain.runtime.metrics.evaluation import detections_in, thresholds_for
from edgetrain.tasks.base import COMPILE, Examples, Task
from edgetrain.tasks.calls import build_model
from edgetrain.tasks.compiler.building import licence_files
from edgetrain.tasks.silence import quiet
from training_jobs.checkpoints import Checkpoints, State, job_of
from training_jobs.hyperparameters import Hyperparameters
from training_jobs.learner import Learner
from training_jobs.time_limit import TimeIsUp, TimeLimit

#: Measured parts of the data: prefixes of their metrics' names.
VALIDATION, TEST = "validation", "test"
#: Fraction of corrected examples in an epoch: people correct few images, and the model is wrong in these.
CORRECTED_SHARE: Final = 0.25

Array = npt.NDArray[Any]
Say = Callable[[str], None]


@dataclass(frozen=True)
class Fitted:
    """A trained Keras model with its spec and metrics: those of the test set by their own names, the others as they were printed.

    `min_score` and `doubt_score` are a detector's thresholds, and `quality` is what they give. `licences` are the files with the notices
    of pretrained layers.
    """

    model: Any
    spec: TaskSpec
    metrics: dict[str, float]
    history: tuple[dict[str, float], ...]
    min_score: float = MIN_SCORE
    licences: Mapping[str, bytes] = field(default_factory=dict)
    doubt_score: float | None = None
    quality: Quality | Assessment | None = None


def fit(
    task: Task,
    name: str,
    data: Examples,
    wanted: Hyperparameters,
    checkpoints: Path,
    say: Say,
    *,
    validation: tuple[Array, Array] | None = None,
    base: Mapping[str, Array] = MappingProxyType({}),
    corrected: Sequence[int] = (),
    began: float | None = None,
) -> Fitted:
    """Train until the validation loss has not improved for `patience` epochs, or the time is up; keep the best epoch's weights.

    The same examples and hyperparameters give the same model on one type of machine, however often the job was interrupted. With several
    GPUs each processes one batch, and the learning rate is multiplied by their number (Goyal et al., "Accurate, Large Minibatch SGD", 2017,
    section 2.1). `say` gets a line of metrics for each epoch. `base` are initial weights, by their names in a program. `corrected` are
    examples (by their numbers) that are used more often: they make up at least `CORRECTED_SHARE` of an epoch. `began` is the start of the
    instance's time (default: now). Without `validation`, which are examples and their labels, a part of the training examples is used.
    If the backbone is tuned and there is no `base`, a training with the frozen backbone comes first.

    Raises:
        TrainingJobInvalid: `base` does not fit this model, a setting does not apply to it, or no epoch ended in time.
        ModelDiverged: the loss is not finite.
    """
    if wanted.views and task.kind != "detection":
        raise TrainingJobInvalid(f"views is true: expected false for task {task.name!r}, which is not a detector")
    if wanted.tune_backbone:
        _check_tunable(task, name)
    if wanted.tune_backbone and not base:  # the gradients of an untrained head would spoil the pretrained layers
        from edgetrain.tasks.compiler.variables import program_weights

        say("training the other layers first, with the backbone frozen")
        frozen = wanted.model_copy(update={"tune_backbone": False})
        first = fit(
            task,
            name,
            data,
            frozen,
            checkpoints / "frozen",
            lambda _: None,
            validation=validation,
            corrected=corrected,
            began=began,
        )
        base = program_weights(first.model)
    train, held_out_weight = np.arange(len(data.y)), None
    if validation is None:
        train, held_out = split(len(data.y), wanted)
        validation = data.x[held_out], data.y[held_out]
        held_out_weight = None if data.sample_weight is None else data.sample_weight[held_out]
    with quiet():
        job = Learner(task, name, data.x, data.y, more_often(train, corrected), wanted, data.sample_weight)
    job.begin_with(base)
    validation_weights = job.weights_of(validation[1], held_out_weight)
    if job.task.origins.get("optimizer") == COMPILE:
        say(
            f"the model's compiled optimizer is for federated runs: this training uses {wanted.optimizer.title()} with its own settings"
        )
    settings = {**wanted.model_dump(exclude={"max_seconds"}), "model": name}
    identity = job_of(
        settings,
        data.x,
        data.y,
        *validation,
        *base.values(),
        *([] if data.sample_weight is None else [data.sample_weight]),
    )
    kept = Checkpoints(checkpoints, identity)
    state, checkpoint = State(job=identity), kept.newest()
    limit = TimeLimit(wanted.max_seconds, time.time() if began is None else began)
    if checkpoint is not None:
        state = checkpoint[0]
        job.restore(checkpoint[1])
        limit.resume(state.seconds)
        say(f"continuing after epoch {state.epoch}")
    while state.epoch < wanted.epochs and state.epoch - state.best < max(1, wanted.patience):
        if state.epoch and not limit.has_room():
            say(f"stopping after epoch {state.epoch}: the next one would not end within {wanted.max_seconds} seconds")
            break
        try:
            with limit.epoch():
                metrics = {
                    "train_loss": job.epoch(state.epoch),
                    **job.measured(VALIDATION, *validation, validation_weights),
                }
        except TimeIsUp as error:
            if not state.epoch:
                raise TrainingJobInvalid(
                    f"no epoch ended within {wanted.max_seconds} seconds: expected a larger max_seconds or a faster instance"
                ) from error
            say(f"stopping in epoch {state.epoch + 1}: {wanted.max_seconds} seconds are over")
            break
        say(f"epoch={state.epoch + 1} {pairs(metrics)}")
        if not all(map(math.isfinite, metrics.values())):
            raise ModelDiverged(
                f"the loss is not finite after {state.epoch + 1} epochs: a smaller learning rate may help"
            )
        history = (*state.history, metrics)
        losses = [epoch[f"{VALIDATION}_loss"] for epoch in history]
        best = 1 + int(np.argmin(losses)) if wanted.patience else len(history)
        state = state.model_copy(update={"history": history, "best": best, "seconds": limit.used})
        kept.write(state, job.tensors())
    job.restore(kept.tensors_of(state.best))
    return _finished(job, state, data, train, validation, say)


def _check_tunable(task: Task, name: str) -> None:
    with quiet():
        from edgetrain.tasks.tuning import unfreeze

        if not unfreeze(build_model(task, name)):
            raise TrainingJobInvalid(
                f"tune_backbone is true: expected false for model {name}, which has no frozen layers"
            )


def _finished(
    job: Learner, state: State, data: Examples, train: Array, validation: tuple[Array, Array], say: Say
) -> Fitted:
    """Measure the kept weights on the test set, and choose a detector's thresholds. It was trained on the rows `train`."""
    from edgetrain.tasks.tuning import round_to_half

    is_detector, min_score, doubt_score = job.spec.kind == "detection", MIN_SCORE, None
    if is_detector:  # devices and browsers download its file
        round_to_half(job.tuned)
    tested = job.measured(TEST, data.test_x, data.test_y)
    say(f"kept epoch={state.best} {pairs(tested)}")
    metrics = {name.removeprefix(f"{TEST}_"): value for name, value in tested.items()}
    if is_detector:
        metrics |= constant_metrics(data.test_y, job.spec.labels)
        min_score, doubt_score = thresholds_for(job.spec, job.answers(validation[0]), validation[1]) or (
            min_score,
            None,
        )
        say(f"score threshold {min_score:g}")
    metrics |= {**state.history[state.best - 1], "epochs": float(state.epoch)}
    licences = licence_files(job.model)
    quality: Quality | Assessment
    if is_detector:
        quality = _quality(job, data, train, min_score, is_chosen=doubt_score is not None)
    else:
        quality = assess_answers(job.spec, metrics, data.test_y, job.answers(data.test_x), job.counted(data.test_x))
    return Fitted(job.without_optimiser(), job.spec, metrics, state.history, min_score, licences, doubt_score, quality)


def _quality(job: Learner, data: Examples, train: Array, min_score: float, *, is_chosen: bool) -> Quality:
    """Return what a detector's threshold gives on the test set, and on some of the rows `train`, without random changes."""

    def findings(x: Array, y: Array) -> Findings:
        return findings_in(detections_in(job.spec, job.answers(x)), y, job.spec.labels, min_score)

    rows = np.sort(train)[spread_rows(len(train))]
    return Quality(
        task=job.spec.task,
        model=job.spec.model,
        min_score=min_score,
        chosen_on="validation" if is_chosen else "nothing",
        test=findings(data.test_x, data.test_y),
        training=findings(data.x[rows], data.y[rows]),
    )


def split(examples: int, wanted: Hyperparameters) -> tuple[Any, Any]:
    """Return the row numbers for training, and those for validation. A single example is used for both."""
    order = np.random.default_rng(wanted.seed).permutation(examples)
    held_out = min(max(1, round(wanted.validation_share * examples)), max(1, examples - 1))
    return (order[held_out:] if examples > 1 else order), order[:held_out]


def more_often(rows: Array, corrected: Sequence[int]) -> Array:
    """Return the rows, with those of `corrected` repeated until they reach their fraction of an epoch."""
    few = rows[np.isin(rows, corrected)]
    if not len(few):
        return rows
    others = len(rows) - len(few)
    times = math.ceil(CORRECTED_SHARE / (1 - CORRECTED_SHARE) * others / len(few))
    return np.concatenate([rows, *[few] * (times - 1)])


def pairs(metrics: Mapping[str, float]) -> str:
    """Format metrics as `name=value`, which `METRIC_DEFINITIONS` match."""
    return " ".join(f"{name}={value:.6g}" for name, value in metrics.items())
