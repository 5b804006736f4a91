"""Train a task's Keras model on all data at once: `python -m training_jobs.train`, as SageMaker runs it.

It uses the folders of `training_jobs.folders`, prints one line of metrics for each epoch, and returns 0,
or 1 with the reason in `output/failure`.

A *channel* is a named folder of input that SageMaker provides:

- `train`, `validation` and `test` have examples, and `test` is only for the final measurement. Without `validation`, a
  part of `train` is used, chosen by the examples' content.
- `task` may have the parts of the task that the container's image lacks.
- `base` may have initial weights. If `base_spec` has their `task.json`, they are carried over to a task whose classes
  or columns have changed since.
"""

import os
import platform
import sys
import tempfile
import traceback
from pathlib import Path

from edgetrain import limits
from edgetrain.common.gc_tuning import collect_rarely
from edgetrain.contracts import TrainedModel, TrainingDefaults
from edgetrain.errors import EdgetrainError, TrainingJobInvalid
from edgetrain.tasks.base import Examples, Task
from edgetrain.tasks.compiler.building import chosen_model
from edgetrain.tasks.label_signs import count_signs, describe_signs, fit_to_signs
from training_jobs.channels import Channel, pad_objects, read_base, read_channel, read_task
from training_jobs.fitting import fit
from training_jobs.folders import TEST, TRAIN, VALIDATION, JobFolders
from training_jobs.gpus import check_gpus
from training_jobs.hyperparameters import Hyperparameters, read_hyperparameters
from training_jobs.outputs import save
from training_jobs.tensorflow_gpus import list_tensorflow_gpus


def main() -> int:
    """Run the job of this container, and return its exit code."""
    folders = JobFolders.from_environment()
    try:
        run(folders)
    except Exception as error:
        # Edgetrain's own errors are written for the user. Any other is unexpected, so its type and traceback are shown.
        reason = str(error) if isinstance(error, EdgetrainError) else f"{type(error).__name__}: {error}"
        folders.write_failure(reason)
        sys.stderr.write(f"{reason}\n" if isinstance(error, EdgetrainError) else traceback.format_exc())
        return 1
    return 0


def run(folders: JobFolders) -> TrainedModel:
    """Train, measure and save. Return the content of `result.json`.

    Raises:
        TrainingJobInvalid: a hyperparameter or a channel is wrong.
        TrainingJobFailed: the instance has GPUs, but TensorFlow finds none.
        ModelDiverged: the loss is not finite.
        TaskNotFound, TaskInvalid, UsageError: the task, or its model, is unknown, or its file is wrong.
    """
    hyperparameters = read_hyperparameters(folders.hyperparameters)
    check_gpus(folders, list_tensorflow_gpus, _say)
    # The task's files from the channel `task` are unpacked into this folder, which must exist while the task is used.
    with tempfile.TemporaryDirectory() as unpacked:
        return _train(folders, read_task(folders, hyperparameters.task, Path(unpacked)), hyperparameters)


def _train(folders: JobFolders, task: Task, hyperparameters: Hyperparameters) -> TrainedModel:
    """Read the job's channels, train the chosen model, save its files, and return its record."""
    # A task may have several models, each with its own input and settings. So the model is chosen before data are read.
    name = chosen_model(task, hyperparameters.model)
    task, channels = _read_data(folders, task.with_model(name))
    train = channels[TRAIN]
    test = channels[TEST]
    validation = channels.get(VALIDATION)
    validated = "" if validation is None else f"{len(validation.y)} to validate, "
    _say(f"{len(train.y)} examples to train on, {validated}{len(test.y)} to test, model {task.name}/{name}")
    hyperparameters = _with_defaults(hyperparameters, task.training_defaults, len(train.y))
    fitted = fit(
        task,
        name,
        Examples(train.x, train.y, test.x, test.y, train.sample_weight, test_sample_weight=test.sample_weight),
        hyperparameters,
        folders.checkpoints,
        _say,
        validation=None if validation is None else (validation.x, validation.y),
        sources=train.sources,
        test_sources=test.sources,
        base=read_base(folders),
        # These are the positions of the examples from users' feedback, which `fit` repeats in each epoch.
        corrected=train.corrected,
        # The job's time limit counts from `began`. SageMaker writes the file of hyperparameters when the instance's
        # time begins, and downloads the data after that.
        began=folders.hyperparameters.stat().st_mtime,
    )
    return save(folders, fitted, hyperparameters.model_dump(mode="json"), _say)


def _with_defaults(
    hyperparameters: Hyperparameters, defaults: TrainingDefaults | None, examples: int
) -> Hyperparameters:
    """Add the task's own defaults, and print the rule for the number of epochs if that depends on the data."""
    if defaults is None:
        return hyperparameters
    # A task's default number of epochs may depend on the number of examples. `fill` keeps what the job has set.
    for_this_size = defaults.for_examples(examples)
    hyperparameters = for_this_size.fill(hyperparameters)
    if defaults.examples_seen is not None:
        # `for_examples` aims at `examples_seen`, with at least `MIN_EPOCHS` and never more than `defaults.epochs`
        # epochs.
        least = min(limits.MIN_EPOCHS, defaults.epochs)
        _say(
            f"Epochs: {hyperparameters.epochs}. By default a training sees about {defaults.examples_seen:,} examples, "
            f"in {least} to {defaults.epochs} epochs: {for_this_size.epochs} for these {examples:,}. "
            "--epochs sets another number."
        )
    return hyperparameters


def _read_data(folders: JobFolders, task: Task) -> tuple[Task, dict[str, Channel]]:
    """Return the task as the data define it, and the examples of each channel in its format."""
    names = (TRAIN, TEST, *([VALIDATION] if folders.channel(VALIDATION).is_dir() else []))
    channels = {name: read_channel(folders, name, task) for name in names}
    # Only COCO files name their classes. For other data the labels are empty, and the task keeps its own.
    labels = channels[TRAIN].labels
    for name, channel in channels.items():
        if channel.labels != labels:
            raise TrainingJobInvalid(
                f"channel {name} has the classes {channel.labels[:20]}: expected {labels[:20]}, as train"
            )
    task = task.with_labels(labels) if labels else task
    if task.kind != "detection":
        if channels[TRAIN].sample_weight is not None:
            task = task.changed(weighted=True)
        task = fit_to_signs(task, describe_signs(task, count_signs(channels[TRAIN].y)))[0]
        return task, channels
    # The model's labels have one shape, so every channel is padded to the most objects that any image has.
    # A detector's `y` is [images, objects, 6].
    most = max(channel.y.shape[1] for channel in channels.values())
    return task.with_objects(most), {name: pad_objects(channel, most) for name, channel in channels.items()}


def _say(line: str) -> None:
    """Write a line to the job's log."""
    sys.stdout.write(line + "\n")
    sys.stdout.flush()


if __name__ == "__main__":
    # This keeps the messages of TensorFlow's C++ code out of the job's log, unless they are fatal.
    os.environ.setdefault("TF_CPP_MIN_LOG_LEVEL", "3")
    if platform.machine() == "x86_64":
        # TensorFlow chooses oneDNN only since Cascade Lake, but it also speeds up a detector on Skylake,
        # which ml.m5 and ml.c5 may have.
        os.environ.setdefault("TF_ENABLE_ONEDNN_OPTS", "1")
    # This makes Python's full garbage collections rare.
    collect_rarely()
    sys.exit(main())
