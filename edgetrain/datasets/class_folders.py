"""Read pictures from folders: one for each client, with one for each class in it."""

import hashlib
from collections import defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any, ClassVar, Final

import numpy as np
import numpy.typing as npt

from edgetrain.datasets.formats import other_format
from edgetrain.datasets.owners import client_ids
from edgetrain.datasets.sources import MOST_EXAMPLES, ClientPart, ClientSource, checked_examples
from edgetrain.datasets.train_test_split import HoldOut
from edgetrain.detection.pictures import read_picture, resize
from edgetrain.errors import DataFileInvalid, PictureInvalid, UsageError
from edgetrain.tasks.base import Task
from edgetrain.text.classes import Classes
from edgetrain.text.folders import files_in, folders_in

ENDINGS: Final = (".jpg", ".jpeg", ".png")
LAYOUT: Final = "CLIENT/CLASS/picture.jpg"
RANK: Final = 3
GREY, COLOURED = 1, 3


class ClassFolders(ClientSource):
    """Pictures scaled to a task's input, with pixels from 0 to 255. A folder's name is the class of its pictures."""

    kind: ClassVar[str] = "pictures"

    def __init__(self, task: Task, folder: Path, hold_out: HoldOut) -> None:
        shape = task.x.shape
        if task.kind != "classification" or len(shape) != RANK or shape[2] not in (GREY, COLOURED):
            boxes = other_format(folder) or "for images with boxes, use --coco, --voc or --yolo"
            raise UsageError(f"task {task.name} is not an image classifier, as --images expects: {boxes}")
        self._task = task
        self._pictures = pictures_in(folder)
        self._hold_out = replace(hold_out, clients=len(self._pictures))

    def description(self) -> Mapping[str, Any]:
        """Return the pictures by hash, and how test examples are chosen."""
        hashes = {
            client: [[label, hashlib.sha256(path.read_bytes()).hexdigest()] for label, path in pictures]
            for client, pictures in self._pictures.items()
        }
        return {"kind": self.kind, "pictures": hashes, "hold_out": asdict(self._hold_out)}

    def __len__(self) -> int:
        """Return the number of parts: a training and a test part for each client."""
        return 2 * len(self._pictures)

    def __iter__(self) -> Iterator[ClientPart]:
        """Yield the parts, client by client."""
        classes = Classes(self._task.labels)
        for client, pictures in self._pictures.items():
            for label, path in pictures:
                if classes.number_of(label) is None:
                    raise DataFileInvalid(f"{path.parent}: {classes.refusal(label)}")
            x = np.stack([self._read(path) for _, path in pictures]).astype(np.float32)
            y = np.array([classes.number_of(label) for label, _ in pictures], np.int64)
            x, y = checked_examples(self._task, f"pictures of {client}", x, y)
            held_out = self._hold_out.rows(client, len(y))
            for part in (False, True):
                if (held_out == part).any():
                    yield ClientPart(client, part, x[held_out == part], y[held_out == part])

    def _read(self, path: Path) -> npt.NDArray[Any]:
        height, width, colours = self._task.x.shape
        try:
            rgb = resize(read_picture(path.read_bytes()).rgb, height, width)
        except PictureInvalid as error:
            raise DataFileInvalid(f"{path}: {error}") from error
        return rgb if colours == COLOURED else rgb.mean(axis=2, keepdims=True)


def pictures_in(folder: Path) -> Mapping[str, list[tuple[str, Path]]]:
    """Return the pictures of each client with their classes.

    Raises:
        DataFileInvalid: the folder has no pictures or has a detector's data, or a client has too many pictures.
    """
    names = client_ids(client.name for client in folders_in(folder))
    by_client: dict[str, list[tuple[str, Path]]] = defaultdict(list)
    for client in folders_in(folder):
        for label in folders_in(client):
            by_client[names[client.name]] += [(label.name, path) for path in files_in(label, ENDINGS)]
    wrong = next((client for client, pictures in by_client.items() if len(pictures) > MOST_EXAMPLES), None)
    if wrong is not None:
        raise DataFileInvalid(f"{folder}: client {wrong} has too many images: expected at most {MOST_EXAMPLES:,}")
    labels = {label for pictures in by_client.values() for label, _ in pictures}
    if len(labels) <= 1 and (boxes := other_format(folder)):  # train/images/ looks like a client with one class
        raise DataFileInvalid(boxes)
    if not labels:
        raise DataFileInvalid(
            f"{folder}: no images in {LAYOUT}: expected one folder per client, with one subfolder per class"
        )
    return {client: pictures for client, pictures in by_client.items() if pictures}
