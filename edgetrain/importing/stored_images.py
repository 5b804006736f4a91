"""Store the original images of a detection task, for central training.

Images are named by the hash of their content, so all data sets of a task share them in DataBucket. Each data set gets
COCO files with its annotations, and manifests that list its images for a training job.

The word *part* has two meanings here. A `ClientPart` has one client's images of one split. A `part` that is a string is
the name of a split, one of `PARTS`.
"""

import hashlib
from threading import Lock
from typing import Any, Final

from edgetrain import keys
from edgetrain.contracts import SOURCES, FileEntry, PictureData
from edgetrain.datasets.sources import ClientPart, SourceImage
from edgetrain.errors import DataFileInvalid, DataNotFound
from edgetrain.importing.task_data import PRUNED_MEANWHILE
from edgetrain.inputs.images.decoding import JPEG, PNG, media_type
from edgetrain.server.state.central.coco_files import write_manifest, write_pieces
from edgetrain.storage.base import ObjectStore
from edgetrain.storage.packed_lists import PackedList, coco_pieces

EXTENSIONS: Final = {JPEG: "jpg", PNG: "png"}
TRAIN, VALIDATION, TEST = PARTS = "train", "validation", "test"


class StoredImages:
    """The images of one import. `put` is thread-safe."""

    def __init__(self, data: ObjectStore, bucket: str, task: str, labels: tuple[str, ...]) -> None:
        """Store images in `data`, whose bucket has the name `bucket`."""
        self._data = data
        self._bucket = bucket
        self._task = task
        self._labels = labels
        self._prefix = keys.images_prefix(task)
        #: The keys of the task's images that were stored before this import. An image that occurs twice within the
        #: import is left to `put_once`.
        self._existing = set(data.keys(self._prefix))
        self._lock = Lock()
        #: Split -> client -> its COCO entries of images, and those of annotations. A `PackedList` keeps them in memory
        #: as compressed JSON, and can be read only after `close`.
        self._lists: dict[str, dict[str, tuple[PackedList, PackedList]]] = {part: {} for part in PARTS}
        #: Split -> the names under which its images are stored.
        self._names: dict[str, set[str]] = {part: set() for part in PARTS}

    def put(self, part: ClientPart) -> None:
        """Store the new images of a part, and record their annotations.

        Raises:
            DataFileInvalid: an image has changed during the import.
        """
        images = PackedList()
        annotations = PackedList()
        names = set[str]()
        for row, image in enumerate(part.pictures):
            entry = self._store_image(image)
            if part.sources is not None:
                entry[SOURCES] = int(part.sources[row])
            names.add(entry["file_name"])
            images.add(entry)
            for thing in image.objects:
                annotations.add(thing)
        images.close()
        annotations.close()
        with self._lock:
            self._lists[part.split][part.client] = images, annotations
            self._names[part.split] |= names

    def finish(self, dataset_id: str) -> PictureData:
        """Write the COCO files of the data set, and the manifests for training jobs."""
        # Images that were already there were not uploaded again, and `edgetrain prune` may have deleted them since.
        shared = self._existing.intersection(self._prefix + name for names in self._names.values() for name in names)
        if shared and shared.difference(self._data.keys(self._prefix)):
            raise DataNotFound(PRUNED_MEANWHILE)
        train, train_manifest = self._write(dataset_id, TRAIN)
        test, test_manifest = self._write(dataset_id, TEST)
        # Only validation images are optional. The files of the other two splits are written even if they are empty.
        validation = self._write(dataset_id, VALIDATION) if self._lists[VALIDATION] else (None, None)
        return PictureData(
            train=train,
            train_manifest=train_manifest,
            test=test,
            test_manifest=test_manifest,
            validation=validation[0],
            validation_manifest=validation[1],
        )

    def _store_image(self, image: SourceImage) -> dict[str, Any]:
        """Store an image, and return its entry for the COCO file, with its new and its original name."""
        body = image.read()
        kind = media_type(body)
        if kind is None:
            raise DataFileInvalid(
                f"{image.entry['file_name']} is not an image any longer: the file changed during the import"
            )
        name = keys.image_name(hashlib.sha256(body).hexdigest(), EXTENSIONS[kind])
        key = self._prefix + name
        if key not in self._existing:
            self._data.put_once(key, body, content_type=kind)
        return {**image.entry, "file_name": name, "original_name": image.entry["file_name"]}

    def _write(self, dataset_id: str, part: str) -> tuple[FileEntry, FileEntry]:
        """Write the COCO file and the manifest of one split, and return both.

        The clients are sorted, so the file does not depend on the order of the calls of `put`. It is written in pieces
        of bytes, because it may not fit in memory.
        """
        clients = [self._lists[part][client] for client in sorted(self._lists[part])]
        pieces = coco_pieces((images for images, _ in clients), (things for _, things in clients), self._labels)
        annotated = write_pieces(self._data, self._task, dataset_id, part, pieces)
        return annotated, write_manifest(self._data, self._bucket, self._task, dataset_id, part, self._names[part])
