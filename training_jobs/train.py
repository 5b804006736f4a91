"""Train a task's Keras model on all data at once: `python -m training_jobs.train`, as SageMaker runs it.

It uses the folders of `training_jobs.folders`, prints one line of metrics for each epoch, and returns 0, or 1 with the reason in
`output/failure`.
Channels: `train` and `test`; a part of `train`, chosen by the seed, is used for validation, and `test` only for the final measurement.
"""

import os
import platform
import sys
import traceback

from edgetrain.contracts import TrainedModel
from edgetrain.errors import EdgetrainError, TrainingJobInvalid
from edgetrain.garbage import collect_rarely
from edgetrain.tasks.base import Examples
from edgetrain.tasks.building import chosen_model
from edgetrain.tasks.registry import get_task
from training_jobs.channels import read_base, read_channel
from training_jobs.fitting import fit
from training_jobs.folders import FAILURE_CHARACTERS, TEST, TRAIN, JobFolders
from training_jobs.hyperparameters import read_hyperparameters
from training_jobs.outputs import save


def main() -> int:
    """Run the job of this container, and return its exit code."""
    folders = JobFolders.from_environment()
    try:
        run(folders)
    except Exception as error:
        reason = str(error) if isinstance(error, EdgetrainError) else f"{type(error).__name__}: {error}"
        folders.failure.parent.mkdir(parents=True, exist_ok=True)
        folders.failure.write_text(reason[:FAILURE_CHARACTERS])
        sys.stderr.write(f"{reason}\n" if isinstance(error, EdgetrainError) else traceback.format_exc())
        return 1
    return 0


def run(folders: JobFolders) -> TrainedModel:
    """Train, measure and save. Return the content of `manifest.json`.

    Raises:
        TrainingJobInvalid: a hyperparameter or a channel is wrong.
        ModelDiverged: the loss is not finite.
        TaskNotFound, TaskInvalid, UsageError: the task, or its model, is unknown, or its file is wrong.
    """
    wanted = read_hyperparameters(folders.hyperparameters)
    task = get_task(wanted.task)
    name = chosen_model(task, wanted.model)
    train, test = read_channel(folders, TRAIN, task), read_channel(folders, TEST, task)
    if train.labels != test.labels:
        raise TrainingJobInvalid(
            f"channel test has the classes {test.labels[:20]}: expected {train.labels[:20]}, as train"
        )
    if train.labels:
        task = task.with_labels(train.labels)
    _say(f"{len(train.y)} examples to train on, {len(test.y)} to test, model {task.name}/{name}")
    data = Examples(train.x, train.y, test.x, test.y)
    base = read_base(folders)
    # SageMaker writes the configuration when the instance's time begins, and downloads the data after it.
    began = folders.hyperparameters.stat().st_mtime
    fitted = fit(task, name, data, wanted, folders.checkpoints, _say, base=base, corrected=train.corrected, began=began)
    return save(folders, fitted, wanted.model_dump(mode="json"), data.test_x, _say)


def _say(line: str) -> None:
    """Write a line to the job's log."""
    sys.stdout.write(line + "\n")
    sys.stdout.flush()


if __name__ == "__main__":
    os.environ.setdefault("TF_CPP_MIN_LOG_LEVEL", "3")
    if platform.machine() == "x86_64":
        # TensorFlow chooses oneDNN only since Cascade Lake, but it also speeds up a detector on Skylake, which ml.m5 and ml.c5 may have.
        os.environ.setdefault("TF_ENABLE_ONEDNN_OPTS", "1")
    collect_rarely()
    sys.exit(main())
