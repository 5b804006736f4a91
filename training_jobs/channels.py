"""Read a SageMaker input channel: examples as safetensors, in any number of files, or images with a COCO file.

A channel is a folder into which SageMaker downloads one input of a training job. Besides the examples, channels may
have the task's files and the version to start from. `folders.py` lists their names.

`train.py` calls `read_task`, `read_channel` and `read_base` at the start of a central training. A file of examples has
the arrays `x` and `y`, and may have a weight and a source for each example. *Feedback* is images whose boxes users have
corrected, and which a training adds to a detector's data.
"""

import json
import sys
import tarfile
from dataclasses import dataclass, replace
from pathlib import Path

import numpy as np
import safetensors
import safetensors.numpy

from edgetrain import keys
from edgetrain.common.array_types import Array
from edgetrain.contracts import SAMPLE_WEIGHT, SOURCES, DataIndex, TaskSpec
from edgetrain.datasets.arrays.client_files import HoldOut
from edgetrain.datasets.boxes.coco import CocoFolder
from edgetrain.datasets.boxes.images import ImageSource
from edgetrain.errors import DataFileInvalid, DataInvalid, TrainingJobInvalid
from edgetrain.models.runtime.labels import CHECKS
from edgetrain.tasks.base import Task
from edgetrain.tasks.examples import checked_weights
from edgetrain.tasks.files.job_archive import use_archive
from edgetrain.tasks.registry import get_task
from training_jobs.folders import BASE, BASE_PROGRAM, BASE_SPEC, INDEX, TASK, JobFolders

#: Input modes in which a channel's objects are files; `Pipe` provides a stream.
FILE_MODES = ("File", "FastFile")
#: The folder to which an import writes images (`edgetrain.keys.images_prefix`).
#: Otherwise they are next to the COCO file.
IMAGES = "pictures"
#: Images that are decoded at once, so that those of a large client are not in memory twice.
DECODED_AT_ONCE = 64


@dataclass(frozen=True)
class Channel:
    """All examples of a channel, in the task's format.

    Attributes:
        x: the inputs, [n, ...].
        y: their labels, [n, ...].
        labels: the names of the classes, if the data define them.
        corrected: the positions of the examples that come from feedback.
        sample_weight: each example's weight, if they have any.
        sources: the key of each example's source, if they have any.
    """

    x: Array
    y: Array
    labels: tuple[str, ...] = ()
    corrected: tuple[int, ...] = ()
    sample_weight: Array | None = None
    sources: Array | None = None


def read_channel(folders: JobFolders, name: str, task: Task) -> Channel:
    """Return the examples of the channel `name`, such as `train`, in the order of their files' names.

    A detector's channel is read as images if it has a COCO file, `instances*.json`.

    Raises:
        TrainingJobInvalid: the channel is missing, or one of its files has no examples of this task.
    """
    _check_mode(folders.channels, name)
    folder = folders.channel(name)
    annotated = sorted(folder.rglob("instances*.json")) if task.kind == "detection" else []
    if annotated:
        return _read_images(task, folder, annotated)
    files = sorted(path for path in folder.rglob("*.safetensors") if path.is_file()) if folder.is_dir() else []
    if not files:
        raise TrainingJobInvalid(f"channel {name!r} has no .safetensors file in {folder}")
    parts = [_read_examples_file(path, task) for path in files]
    x = np.concatenate([part.x for part in parts])
    y = np.concatenate([part.y for part in parts])
    if not len(x):
        raise TrainingJobInvalid(f"channel {name!r} has no examples")
    return Channel(
        x,
        y,
        sample_weight=_join_optional(name, SAMPLE_WEIGHT, [part.sample_weight for part in parts]),
        sources=_join_optional(name, SOURCES, [part.sources for part in parts]),
    )


def _join_optional(channel: str, tensor: str, parts: list[Array | None]) -> Array | None:
    """Return a tensor of all the channel's files, or None if none of them has it."""
    present = [part for part in parts if part is not None]
    if 0 < len(present) < len(parts):
        raise TrainingJobInvalid(f"channel {channel!r}: only some files have {tensor}: expected all or none")
    return np.concatenate(present) if present else None


def pad_objects(channel: Channel, most: int) -> Channel:
    """Pad a detector's labels to `most` objects for each image. Padding has the class -1."""
    # `y` is [images, objects, 6], and column 0 is an object's class.
    y = np.pad(channel.y, ((0, 0), (0, most - channel.y.shape[1]), (0, 0)))
    y[:, channel.y.shape[1] :, 0] = -1
    return replace(channel, y=y)


def read_task(folders: JobFolders, name: str, folder: Path) -> Task:
    """Return the task that `name` refers to, which is a task's name or the path of its file.

    The channel `task` may have an archive with the parts of the task that the image lacks. It is unpacked into
    `folder`, and a task's file in it takes the place of `name`.

    Raises:
        TrainingJobInvalid: the archive cannot be unpacked.
        TaskNotFound, TaskInvalid: the task is unknown, or its file is wrong.
    """
    archive = next(folders.channel(TASK).rglob("*.tar.gz"), None)
    # `use_archive` returns the task's file if the archive has one, and then makes its folder the current one.
    try:
        file = None if archive is None else use_archive(archive.read_bytes(), folder)
    except (tarfile.TarError, OSError, EOFError) as error:
        raise TrainingJobInvalid(f"channel {TASK!r} does not have a task's archive: {error}") from error
    return get_task(name if file is None else str(file))


@dataclass(frozen=True)
class BaseVersion:
    """The version that a training starts from.

    Attributes:
        weights: its weights, by name.
        spec: its `task.json`. With it, the weights can be carried over to other classes and columns; without it they
            must fit as they are.
        program: its training program, to check that its frozen layers are the new model's.
        index: the index of this job's data, which has the names of their columns.
    """

    weights: dict[str, Array]
    spec: TaskSpec | None = None
    program: bytes | None = None
    index: DataIndex | None = None


def read_base(folders: JobFolders) -> BaseVersion | None:
    """Return the version that the training starts from; None if there is no channel `base`.

    Raises:
        TrainingJobInvalid: its file of weights is not in the safetensors format.
    """
    files = sorted(folders.channel(BASE).rglob("*.safetensors"))
    if not files:
        return None
    try:
        tensors: dict[str, Array] = safetensors.numpy.load_file(files[0])
    except (OSError, safetensors.SafetensorError) as error:
        raise TrainingJobInvalid(f"{files[0].name} is not a safetensors file: {error}") from error
    # Each of these optional channels has at most one file.
    spec, program, index = (
        next((path.read_bytes() for path in folders.channel(name).rglob("*") if path.is_file()), None)
        for name in (BASE_SPEC, BASE_PROGRAM, INDEX)
    )
    return BaseVersion(
        tensors,
        None if spec is None else TaskSpec.model_validate_json(spec),
        program,
        None if index is None else DataIndex.model_validate_json(index),
    )


def _check_mode(config: Path, name: str) -> None:
    """Check in `config`, SageMaker's inputdataconfig.json, that the job has the channel `name` as files."""
    try:
        channels = json.loads(config.read_text())
    except (OSError, ValueError) as error:
        raise TrainingJobInvalid(f"{config} cannot be read as JSON: {error}") from error
    if not isinstance(channels, dict) or not isinstance(channels.get(name), dict):
        raise TrainingJobInvalid(f"{config} has no channel {name!r}: expected train and test")
    mode = channels[name].get("TrainingInputMode", "File")
    if mode not in FILE_MODES:
        raise TrainingJobInvalid(f"channel {name!r} comes in mode {mode}: expected {' or '.join(FILE_MODES)}")


def _read_images(task: Task, folder: Path, annotated: list[Path]) -> Channel:
    """Decode a COCO folder into the task's examples.

    `annotated` are its files instances*.json, of which there must be one.
    """
    if len(annotated) > 1:
        raise TrainingJobInvalid(f"{folder} holds {len(annotated)} files instances*.json: expected one")
    imported = folder / IMAGES
    try:
        images = imported if imported.is_dir() else annotated[0].parent
        # The channel is already one part of the split, so all its images are taken, and none are held out.
        collection = CocoFolder(annotated[0], images, most_images=sys.maxsize)
        source = ImageSource(task.with_objects(collection.most_objects), collection, HoldOut(share=0), is_whole=True)
        parts = list(source)
    except DataFileInvalid as error:
        raise TrainingJobInvalid(str(error)) from error
    y = np.concatenate([part.y for part in parts])
    # Each part has the images of one client. They are decoded into one array, a few at a time.
    x = np.empty((len(y), *task.x.shape), np.uint8)
    begin = 0
    for part in parts:
        for first in range(0, len(part.y), DECODED_AT_ONCE):
            # `part.x` decodes its images when it is sliced.
            decoded = part.x[first : first + DECODED_AT_ONCE]
            x[begin : begin + len(decoded)] = decoded
            begin = begin + len(decoded)
    # Images from feedback have a reserved camera, which is their client here.
    clients = [part.client for part in parts for _ in part.y]
    corrected = tuple(number for number, client in enumerate(clients) if client == keys.FEEDBACK_CAMERA)
    sources = _join_optional(folder.name, SOURCES, [part.sources for part in parts])
    return Channel(x, y, collection.labels, corrected, sources=sources)


def _read_examples_file(path: Path, task: Task) -> Channel:
    """Read `x`, `y` and any sample weights and sources from a safetensors file.

    Raise `TrainingJobInvalid` if they do not fit the task.
    """
    try:
        tensors: dict[str, Array] = safetensors.numpy.load_file(path)
    except (OSError, safetensors.SafetensorError) as error:
        raise TrainingJobInvalid(f"{path.name} is not a safetensors file: {error}") from error
    x = tensors.get("x")
    y = tensors.get("y")
    # `task.x` and `task.y` describe one example. The task must have exactly one array of labels.
    (label_spec,) = task.y
    is_x_valid = (
        x is not None
        and y is not None
        and x.dtype in (np.float32, np.uint8)
        and x.ndim > 0
        and x.shape[1:] == task.x.shape
    )
    if x is None or y is None or not is_x_valid or y.shape != (len(x), *label_spec.shape):
        shapes = {name: f"{array.dtype} {list(array.shape)}" for name, array in tensors.items()}
        raise TrainingJobInvalid(
            f"{path.name} holds {shapes}: expected x float32 {['n', *task.x.shape]} and y {['n', *label_spec.shape]}"
        )
    if not np.isfinite(x).all():
        raise TrainingJobInvalid(f"{path.name}: expected finite x")
    sources = tensors.get(SOURCES)
    if sources is not None and (sources.dtype != np.int64 or sources.shape != (len(x),)):
        raise TrainingJobInvalid(f"{path.name}: expected {SOURCES} int64 {[len(x)]}, one key for each example")
    try:
        # This raises if the labels are invalid for the task's kind and its number of classes.
        CHECKS[task.kind](f"{path.name}: y", y, len(task.labels))
        sample_weight = tensors.get(SAMPLE_WEIGHT)
        return Channel(
            x,
            y,
            sample_weight=None if sample_weight is None else checked_weights(task, path.name, sample_weight, len(y)),
            sources=sources,
        )
    except (DataInvalid, DataFileInvalid) as error:
        raise TrainingJobInvalid(str(error)) from error
