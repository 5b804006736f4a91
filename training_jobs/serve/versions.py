"""Find the version of a task to serve (docs/adr/0008), and download its files.

This runs in the container of a SageMaker endpoint. `models.py` asks the `Registry` for the live version, and `pool.py`
loads the model from its `files`.

The pointer `models/<task>/served.json` in ModelsBucket names the live version, with the hash of its *manifest*. The
manifest lists the version's files with their hashes, so every download is verified.

Without a pointer, no version was ever promoted. The shared endpoint, which serves all tasks, then has no model for the
task. An endpoint for only one task serves the model that SageMaker has unpacked into the container's *model folder*, as
version 1, unless that folder is empty.
"""

import hashlib
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from edgetrain import keys
from edgetrain.contracts import GoldenTest, Manifest, ServedPointer
from edgetrain.errors import DataInvalid, ObjectNotFound
from edgetrain.models.inference.versions import add_attached_onnx, check_usable, list_needed_files
from edgetrain.storage.base import ObjectStore, find_record, parse_record, read_verified

FIRST_VERSION: Final = 1


@dataclass(frozen=True)
class Version:
    """A version of a task. `manifest_sha256` is None for the model in the model folder."""

    task: str
    number: int
    manifest_sha256: str | None = None


@dataclass(frozen=True)
class Registry:
    """Finds and downloads published versions.

    The store's errors are not caught, so that an outage is never mistaken for a task without a live version.

    Attributes:
        store: the models' bucket. Without it, there is only the model in `first`.
        task: the only task that is served, or None for all tasks.
        first: the container's model folder, which may have the model that is served before any promotion.
    """

    store: ObjectStore | None
    task: str | None
    first: Path

    def find_live_version(self, task: str) -> Version | None:
        """Return the task's live version, or the model in `first` if none was promoted; None if there is neither.

        Raises:
            DataInvalid: the pointer is damaged.
        """
        if self.task not in {None, task}:  # this endpoint serves only another task
            return None
        if self.store is None:
            return Version(task, FIRST_VERSION)
        key = keys.served_pointer(task)
        pointer = find_record(self.store, key, ServedPointer)
        if pointer is None:
            has_first = self.task == task and self.first.is_dir() and any(self.first.iterdir())
            return Version(task, FIRST_VERSION) if has_first else None
        if pointer.task != task:
            raise DataInvalid(f"{key} is of task {pointer.task!r}: expected {task!r}")
        return Version(task, pointer.version, pointer.manifest_sha256)

    def read_version(self, task: str, number: int) -> Version:
        """Return a published version with the hash of its manifest, whether or not it was promoted.

        The self-test before a promotion uses this.

        Raises:
            ObjectNotFound: the version does not exist, or this container cannot read it.
        """
        if self.store is None or self.task not in {None, task}:
            raise ObjectNotFound(f"this container cannot read the versions of task {task}")
        body = self.store.get(keys.model_file(task, number, keys.MANIFEST_FILE))
        return Version(task, number, hashlib.sha256(body).hexdigest())

    @contextmanager
    def files(self, version: Version) -> Iterator[tuple[Path, GoldenTest | None]]:
        """Yield a folder with the files that run a version, and the detections expected in its test image, or None.

        Downloaded files are deleted at the end of the block. The model folder is yielded as it is.

        Raises:
            ObjectNotFound, DataInvalid: a file is missing, or has changed.
            ModelNotFound: the version cannot be run.
        """
        if self.store is None or version.manifest_sha256 is None:
            yield self.first, None
            return
        key = keys.model_file(version.task, version.number, keys.MANIFEST_FILE)
        manifest = parse_record(read_verified(self.store, key, version.manifest_sha256), key, Manifest)
        # The ONNX files of a version with its own trainer are attached after publication, and listed separately.
        manifest = add_attached_onnx(manifest, self.store.get)
        check_usable(manifest)
        entries = {entry.name: entry for entry in manifest.files}
        with tempfile.TemporaryDirectory(prefix="edgetrain-model-") as folder:
            for name in list_needed_files(manifest):
                Path(folder, name).write_bytes(read_verified(self.store, entries[name].key, entries[name].sha256))
            # `golden` is the test image with its expected detections, which the self-test uses.
            yield Path(folder), manifest.golden
