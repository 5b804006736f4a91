"""Upload the results of a job's program to S3: the model, other output, and checkpoints while it runs.

The job is a SageMaker training job that the embedded cloud runs as a local process. Its `Plan` has the request's
settings, such as the places in S3 for `output` and `checkpoints`. A `Place` is a bucket with a key or a prefix.
"""

import logging
import os
import tarfile
import threading
from contextlib import suppress
from pathlib import Path
from typing import Final

from localcloud.sagemaker.storage import Storage, StorageRefused
from localcloud.sagemaker.training.inputs import fetch_object, keys_below, name_below
from localcloud.sagemaker.training.plan import Place, Plan

logger = logging.getLogger(__name__)

#: Seconds between checks of the checkpoint folder.
LOOK_SECONDS: Final = 0.5
COMPRESSION: Final = 6  # gzip's default


class OutputFailed(Exception):
    """An upload failed; the text follows `ClientError: ` in SageMaker's message."""


def store_archive(folder: Path, name: str, plan: Plan, storage: Storage) -> None:
    """Upload the content of a folder as `<S3OutputPath>/<job>/output/<name>`, unless it is empty.

    Raises:
        OutputFailed: S3 rejects the upload.
    """
    content = sorted(folder.iterdir()) if folder.is_dir() else []
    if not content:
        return
    # The archive is written next to the folder, so that it is not part of its own content.
    archive = folder.parent / f".{name}"
    with tarfile.open(archive, "w:gz", compresslevel=COMPRESSION) as packed:
        for path in content:
            packed.add(path, path.name)
    _store(archive, plan.output.below(f"{plan.name}/output/{name}"), plan, storage)
    archive.unlink()


def _store(path: Path, place: Place, plan: Plan, storage: Storage) -> None:
    try:
        storage.store(path, place.bucket, place.key, plan.kms_key)
    except StorageRefused as error:
        raise OutputFailed(f"Artifact upload failed:Unable to upload file to {place} ({error})") from error


class Checkpoints:
    """Synchronises a job's checkpoint folder with S3: downloads at the start, and uploads while the program runs.

    A file is uploaded once it stays unchanged between two checks, so that a half-written one is not. A deleted file is
    deleted in S3, too.

    The job calls `fetch` before its program, and `start` with it. `leave` only stops the uploads, and `finish` also
    makes the last ones. These four do nothing in S3 if the job has no place for checkpoints. `base` is the job's local
    folder.
    """

    def __init__(self, plan: Plan, base: Path, storage: Storage) -> None:
        self._plan = plan
        self._folder = base / plan.checkpoint_folder
        self._storage = storage
        #: File name -> modification time and size, at the last check and at the last upload.
        self._seen: dict[str, tuple[int, int]] = {}
        self._copied: dict[str, tuple[int, int]] = {}
        self._left = threading.Event()
        self._thread = threading.Thread(target=self._watch, name="checkpoints", daemon=True)

    def fetch(self) -> None:
        """Download the existing checkpoints.

        Raises:
            InputFailed: they cannot be read.
        """
        if self._plan.checkpoints is None:
            return
        # This appends a slash, so that other keys with the same beginning do not match.
        place = self._plan.checkpoints.below("")
        for key in keys_below(self._storage, place):
            fetch_object(self._storage, Place(place.bucket, key), self._folder, name_below(place.key, key))
        self._copied = self._files()

    def start(self) -> None:
        """Start to upload new files."""
        if self._plan.checkpoints is not None:
            self._thread.start()

    def leave(self) -> None:
        """Stop uploading. Files that are not yet in S3 are lost, as with an interrupted instance."""
        self._left.set()
        # The thread has no id if it was never started.
        if self._thread.ident is not None:
            self._thread.join()

    def copy_settled(self) -> None:
        """Upload new files that have not changed since the last check. Raises `OutputFailed`."""
        now = self._files()
        settled = {name: state for name, state in now.items() if self._seen.get(name) == state}
        self._seen = now
        self._copy(settled)
        # Old checkpoints are deleted only once all files are in S3, including those that replace them.
        if settled == now:
            self._delete_others(now)

    def finish(self) -> None:
        """Upload all remaining files.

        Raises:
            OutputFailed: S3 rejects an upload.
        """
        self.leave()
        if self._plan.checkpoints is not None:
            self._copy(files := self._files())
            self._delete_others(files)

    def _watch(self) -> None:
        while not self._left.wait(LOOK_SECONDS):
            try:
                self.copy_settled()
            except OutputFailed as error:  # retried at the next check, and reported at the end
                logger.warning("training job %s: %s", self._plan.name, error)

    def _files(self) -> dict[str, tuple[int, int]]:
        """Return each file's modification time and size. The program may rename or delete files meanwhile."""
        sizes = {}
        for folder, _, names in os.walk(self._folder):
            for name in names:
                path = Path(folder, name)
                with suppress(FileNotFoundError):
                    state = path.stat()
                    sizes[path.relative_to(self._folder).as_posix()] = (state.st_mtime_ns, state.st_size)
        return sizes

    def _delete_others(self, files: dict[str, tuple[int, int]]) -> None:
        # A file that this instance has downloaded or uploaded is deleted in S3 if it is no longer in `files`.
        assert self._plan.checkpoints is not None  # noqa: S101 (the caller has checked it)
        for name in self._copied.keys() - files.keys():
            place = self._plan.checkpoints.below(name)
            try:
                self._storage.delete(place.bucket, place.key)
            except StorageRefused as error:
                raise OutputFailed(f"Unable to delete the checkpoint {place} ({error})") from error
            del self._copied[name]

    def _copy(self, files: dict[str, tuple[int, int]]) -> None:
        """Upload those of the files whose time or size has changed since their last upload. Raises `OutputFailed`."""
        assert self._plan.checkpoints is not None  # noqa: S101 (the caller has checked it)
        for name, state in files.items():
            if self._copied.get(name) == state:
                continue
            try:
                _store(self._folder / name, self._plan.checkpoints.below(name), self._plan, self._storage)
            except FileNotFoundError:  # the program has deleted or renamed it meanwhile
                continue
            self._copied[name] = state
