"""Run the central trainer as a process on this machine, in folders with SageMaker's layout.

`edgetrain train --local` calls `train_locally`, which does what SageMaker would: it writes the channels and the
configuration, starts `training_jobs.train`, and reads the result.

A *channel* is SageMaker's name for a folder of input data, here the training, validation or test examples. `JobFolders`
(`folders.py`) has all paths below a job's base folder. A `ClientSource` reads the user's data client by client, as an
import does; this training pools them.
"""

import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Final, Protocol

import numpy as np

from edgetrain import keys
from edgetrain.common.quiet import quiet
from edgetrain.common.text.printable import shortened
from edgetrain.common.user_cache import cache_folder
from edgetrain.common.whole_folders import list_files, update_folder
from edgetrain.contracts import TaskSpec, TrainedModel
from edgetrain.contracts.assessment import Assessment
from edgetrain.contracts.results import ModelResults, add_caveats
from edgetrain.datasets.sources import ClientSource
from edgetrain.errors import TrainingJobFailed
from edgetrain.federated import weights
from edgetrain.models.evaluation.lacking_classes import name_lacking_classes
from edgetrain.models.runtime.frozen import measure
from edgetrain.tasks.base import Task
from edgetrain.tasks.compiler.building import chosen_model
from edgetrain.tasks.registry import find_task_file, get_task
from training_jobs.folders import BASE_VARIABLE, FEATURES_VARIABLE, TEST, TRAIN, JobFolders
from training_jobs.hyperparameters import as_strings
from training_jobs.local_channels import CHANNELS, write_channels

COMMAND: Final = (sys.executable, "-m", "training_jobs.train")
#: How many characters of a crashed job's standard error are included in our error.
TAIL_CHARACTERS: Final = 1000


@dataclass(frozen=True)
class CentralResult:
    """The result of a central training.

    Attributes:
        metrics: the model's metrics on the test set.
        folder: the folder with the model's files.
        seconds: the time from the start of the job's process until this result was complete.
        quality: the detailed results on the test set, with the caveats about the data, if there are any.
    """

    metrics: dict[str, float]
    folder: Path
    seconds: float
    quality: ModelResults | None = None


class Completion(Protocol):
    """Completes a job's model before it replaces an earlier one."""

    def complete(self, folder: Path, trained: TrainedModel) -> None:
        """Change the staged `folder` with the model's files. `trained` is the job's result."""


def train_locally(
    task: str,
    folder: Path,
    *,
    source: ClientSource | None = None,
    model: str | None = None,
    epochs: int | None = None,
    learning_rate: float | None = None,
    optimizer: str | None = None,
    mirror: bool | None = None,
    views: bool | None = None,
    tune_backbone: bool | None = None,
    seed: int | None = None,
    progress: Callable[[str], None],
    prepare: Callable[[Task, ClientSource | None], Completion] | None = None,
) -> CentralResult:
    """Train a task's model on all data, in a separate process.

    For the hyperparameters, from `model` to `seed`, None leaves the default (see `Hyperparameters`).

    Args:
        task: the task's name, or the path of its file.
        folder: becomes the job's base folder. The job's input and output replace those of an earlier job only after it
            has succeeded.
        source: the data; by default the task's own.
        model: the name of one of the task's models.
        epochs: the most passes over the training examples.
        learning_rate: the peak of the learning rate.
        optimizer: the name of the optimiser.
        mirror: whether images are also used flipped horizontally.
        views: whether a detector's images are augmented anew in each epoch.
        tune_backbone: whether the frozen layers learn, too.
        seed: seeds the initial weights, the shuffling and the augmentation.
        progress: gets each line that the job prints, and the notes of `source`.
        prepare: gets the task as it is trained, and `source`, before the job starts. Without it, the model's files stay
            as the job has written them.

    Raises:
        TaskNotFound, TaskInvalid, UsageError: the task, or its model, is unknown, or its file is wrong.
        DataFileInvalid: the source's files do not have the expected layout.
        TrainingJobFailed: the job failed; the message has the reason that it reported.
    """
    loaded_task = get_task(task)
    # This raises for an unknown model, before any data are read.
    chosen_model(loaded_task, model)
    if source is not None:
        # The task gets the labels and weights of the source's data.
        loaded_task = source.fit(loaded_task, model)
        if source.model_reason:
            progress(source.model_reason)
    file = find_task_file(task)
    name_or_path = task if file is None else str(file.resolve())
    settings = {
        "epochs": epochs,
        "learning_rate": learning_rate,
        "optimizer": optimizer,
        "mirror": mirror,
        "views": views,
        "tune_backbone": tune_backbone,
        "seed": seed,
    }
    hyperparameters = as_strings({"task": name_or_path, "model": chosen_model(loaded_task, model), **settings})
    # The job runs in a staging folder, whose files replace those in `folder` only if the block succeeds.
    with update_folder(folder) as update:
        staged = JobFolders(update.staged)
        completion = None if prepare is None else prepare(loaded_task, source)
        _write_job_input(staged, loaded_task, source, hyperparameters)
        for note in () if source is None else source.notes:
            progress(shortened(note))
        started = time.monotonic()
        _run_job_process(staged, progress)
        trained = _read_result(staged, loaded_task, source)
        if completion is not None:
            completion.complete(staged.model, trained)
        # Files of an earlier job are deleted, unless this one replaces them.
        update.obsolete.extend(_list_job_files(folder))
    model_folder = JobFolders(folder.resolve()).model
    return CentralResult(trained.metrics, model_folder, time.monotonic() - started, trained.quality)


def _read_result(folders: JobFolders, task: Task, source: ClientSource | None) -> TrainedModel:
    """Return the job's result, with what only `source` knows about its test set."""
    trained = TrainedModel.model_validate_json(folders.result.read_bytes())
    quality = trained.quality
    # If whole clients were held out for the test, the intervals must be computed over clients, not over examples.
    if source is not None and source.test_clients and isinstance(quality, Assessment):
        quality = _assess_test_clients(folders)
    # The results name the classes without training examples, and repeat the source's warnings about its data.
    if source is not None and quality is not None:
        untrained = _list_untrained(folders, task) if task.kind == "classification" else []
        quality = add_caveats(name_lacking_classes(quality, task.labels, untrained), source.caveats)
    return trained.model_copy(update={"quality": quality})


def _assess_test_clients(folders: JobFolders) -> Assessment | None:
    """Measure the job's model again, with confidence intervals over clients.

    The test channel has one file for each client, so a file's position is the client's number.
    """
    parts = [weights.decode_as_views(file.read_bytes()) for file in sorted(folders.channel(TEST).iterdir())]
    tensors = {name: np.concatenate([part[name] for part in parts]) for name in parts[0]}
    clients = [number for number, part in enumerate(parts) for _ in part["y"]]
    spec = TaskSpec.model_validate_json((folders.model / keys.SPEC_FILE).read_bytes())
    with quiet():  # LiteRT prints a greeting
        return measure(folders.model, spec, tensors["x"], tensors["y"], clients, beside=tensors).assessment


def _list_untrained(folders: JobFolders, task: Task) -> list[str]:
    """Return the classes that the training channel lacks."""
    files = folders.channel(TRAIN).iterdir()
    trained = {int(label) for file in files for label in np.unique(weights.decode_as_views(file.read_bytes())["y"])}
    return [name for number, name in enumerate(task.labels) if number not in trained]


def _list_job_files(folder: Path) -> list[str]:
    """Return the relative paths of the examples and results that an earlier job has left in a base folder."""
    # With an empty base, the layout gives relative paths.
    layout = JobFolders(Path())
    parts = (layout.model, layout.checkpoints, *map(layout.channel, CHANNELS))
    return [str(layout.failure), *(f"{part}/{name}" for part in parts for name in list_files(folder / part))]


def _write_job_input(
    folders: JobFolders, task: Task, source: ClientSource | None, hyperparameters: dict[str, str]
) -> None:
    """Write a job's channels and configuration files."""
    names = write_channels(folders, task, source)
    # This is a channel's entry in SageMaker's `inputdataconfig.json`: plain files, all of them on each instance.
    channel = {"TrainingInputMode": "File", "S3DistributionType": "FullyReplicated", "RecordWrapperType": "None"}
    folders.channels.parent.mkdir(parents=True, exist_ok=True)
    folders.channels.write_text(json.dumps(dict.fromkeys(names, channel), indent=2))
    folders.hyperparameters.write_text(json.dumps(hyperparameters, indent=2))


def _run_job_process(folders: JobFolders, progress: Callable[[str], None]) -> None:
    """Run the training job in a child process until it ends, and pass each line that it prints to `progress`.

    The process is killed if an exception interrupts the wait.

    Raises:
        TrainingJobFailed: its exit code is not 0. The message has the job's reason.
    """
    # The child finds `training_jobs` through PYTHONPATH. The two other variables give it its base folder, and the cache
    # for the outputs of a model's frozen layers.
    project = str(Path(__file__).parents[1])
    paths = [project, *filter(None, [os.environ.get("PYTHONPATH")])]
    environment = {**os.environ, BASE_VARIABLE: str(folders.base), "PYTHONPATH": os.pathsep.join(paths)}
    environment[FEATURES_VARIABLE] = str(cache_folder("features").resolve())
    # Standard error goes to a file, because a second pipe that is not read could fill up and block the job.
    with tempfile.TemporaryFile() as errors:
        job = subprocess.Popen(COMMAND, env=environment, stdout=subprocess.PIPE, stderr=errors, text=True)
        try:
            assert job.stdout is not None  # noqa: S101 (for the type checker)
            for line in job.stdout:
                progress(line.rstrip("\n"))
            code = job.wait()
        finally:
            if job.poll() is None:  # after an exception here the job must not continue
                job.kill()
                job.wait()
        if code != 0:
            raise TrainingJobFailed(f"the training job ended with {code}: {_read_failure_reason(folders, errors)}")


def _read_failure_reason(folders: JobFolders, errors: IO[bytes]) -> str:
    """Return the content of `output/failure`, or else the end of the job's standard error."""
    if folders.failure.is_file():
        return folders.failure.read_text()
    errors.seek(0)
    return errors.read().decode(errors="replace")[-TAIL_CHARACTERS:].strip() or "it gave no reason"
