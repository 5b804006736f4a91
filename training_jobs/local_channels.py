"""Write the channels of a job on this machine, as `training_jobs.channels` reads them.

`local.py` calls `write_channels` for `edgetrain train --local`. A *channel* is a folder into which SageMaker would
download one input of a training job, and `JobFolders` has their paths. A `ClientSource` reads the user's data, and
yields *parts*: one client's examples for one `split`, whose name is also that of its channel. A central training pools
the clients, so all parts of a split go into one folder. A detector's parts have `pictures`, which are images with their
boxes.
"""

import shutil
from pathlib import Path
from typing import Final

from edgetrain.contracts import SAMPLE_WEIGHT, SOURCES
from edgetrain.datasets.sources import ClientPart, ClientSource
from edgetrain.errors import DataFileInvalid
from edgetrain.federated import weights
from edgetrain.inputs.images.decoding import PNG, media_type
from edgetrain.storage.packed_lists import PackedList, coco_pieces
from edgetrain.tasks.base import Task
from edgetrain.tasks.calls import load_examples
from training_jobs.channels import IMAGES
from training_jobs.folders import TEST, TRAIN, VALIDATION, JobFolders

#: The channels with examples that a job may have.
CHANNELS: Final = (TRAIN, VALIDATION, TEST)


def write_channels(folders: JobFolders, task: Task, source: ClientSource | None) -> list[str]:
    """Replace the channels by the examples of `source`, or by the task's own. Return the names of the channels.

    Raises:
        UsageError: the task has no data of its own.
        DataFileInvalid: a file does not have the expected layout, or there are no training or no test examples.
    """
    if source is not None:
        # The source chooses its default test set, as for an import. None means that there is no earlier data set.
        source.choose_default_test(None)
    parts = _load_task_parts(task) if source is None else source.read_parts()
    for name in CHANNELS:
        shutil.rmtree(folders.channel(name), ignore_errors=True)
    channels: dict[str, _ChannelWriter] = {}
    for part in parts:
        if part.split not in channels:
            channels[part.split] = _ChannelWriter(folders.channel(part.split))
        channels[part.split].add(part)
    for name, what in ((TRAIN, "training"), (TEST, "test")):
        if name not in channels:
            raise DataFileInvalid(f"task {task.name}: the data have no {what} examples: expected at least one")
    for channel in channels.values():
        channel.finish(() if source is None else source.labels)
    return [name for name in CHANNELS if name in channels]


def _load_task_parts(task: Task) -> list[ClientPart]:
    """Return the training and test examples that the task itself provides."""
    data = load_examples(task)
    return [
        # The second argument is whether the part is held out for the test.
        ClientPart(task.name, False, data.x, data.y, sample_weight=data.sample_weight),
        ClientPart(task.name, True, data.test_x, data.test_y, sample_weight=data.test_sample_weight),
    ]


class _ChannelWriter:
    """Writes the folder of a channel: a safetensors file for each part, or the parts' images with one COCO file."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        # The entries of the COCO file, which stay compressed in memory until `finish`.
        self._images = PackedList()
        self._annotations = PackedList()
        self._image_count = 0
        folder.mkdir(parents=True)

    def add(self, part: ClientPart) -> None:
        """Write a client's examples as a safetensors file, or write its images and keep their boxes for `finish`."""
        if not part.pictures:
            # `part.x` may be read on demand, and `[:]` makes it an array.
            tensors = {"x": part.x[:], "y": part.y}
            if part.sample_weight is not None:
                tensors[SAMPLE_WEIGHT] = part.sample_weight
            if part.sources is not None:
                tensors[SOURCES] = part.sources
            # A test part that belongs to no client has an empty id.
            (self._folder / f"{part.client or '_'}.safetensors").write_bytes(weights.encode(tensors))
            return
        (self._folder / IMAGES).mkdir(exist_ok=True)
        for image in part.pictures:
            body = image.read()
            self._image_count += 1
            # The files are numbered, because images of different clients may have the same name.
            name = f"{self._image_count}.{'png' if media_type(body) == PNG else 'jpg'}"
            (self._folder / IMAGES / name).write_bytes(body)
            self._images.add({**image.entry, "file_name": name, "original_name": image.entry["file_name"]})
            for annotation in image.objects:
                self._annotations.add(annotation)

    def finish(self, labels: tuple[str, ...]) -> None:
        """Write the COCO file with the classes `labels`, if images were added."""
        if not self._image_count:
            return
        self._images.close()
        self._annotations.close()
        with (self._folder / "instances.json").open("wb") as file:
            file.writelines(coco_pieces([self._images], [self._annotations], labels))
