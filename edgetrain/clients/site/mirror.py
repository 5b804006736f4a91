"""Keep a folder equal to the objects under a prefix, so that the readers of files can read a site's data.

A site's data may be in its owner's S3 bucket, but the readers in `edgetrain.datasets` need local files. So `places.py`
calls `mirror` whenever the site opens a task's data. Only what has changed since the last call is downloaded.

An object's *tag* is a value from the store's listing that changes with its content. A *name* is a file's path relative
to the folder. The *record* is a JSON file in the folder, which maps the name of each copied file to its tag.
"""

import hashlib
import json
import shutil
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path, PurePosixPath
from typing import Final

from edgetrain import limits
from edgetrain.errors import DataFileInvalid, ObjectNotFound, TransientError
from edgetrain.storage.base import ListedObject, ObjectStore

#: The file with the tag of each copied object. The readers ignore it, because it is hidden.
RECORD: Final = ".edgetrain-mirror.json"
#: Objects that are copied at a time.
COPIES: Final = 8
#: A file takes whole blocks of this size on the disk.
BLOCK: Final = 4096
#: The longest name of a file or folder that common file systems allow.
MAX_NAME_BYTES: Final = 255


def mirror(store: ObjectStore, prefix: str, folder: Path) -> str:
    """Copy the new and changed objects under `prefix` into `folder`, and delete the files of those that are gone.

    `prefix` is a folder, with or without its `/`, or one object.
    Returns a SHA-256 over the objects' keys and tags, which changes whenever the data do.

    Raises:
        DataFileInvalid: a key is not a path inside the folder, the objects do not fit on the disk, or the folder has
            files but no record, and so is not a mirror. No file was changed.
        TransientError: an object changed while it was copied.
    """
    objects = data_objects(store, prefix)
    copied = _recorded(folder)
    present = {path.relative_to(folder).as_posix(): path.stat().st_size for path in folder.rglob("*") if path.is_file()}
    present.pop(RECORD, None)
    # A file is kept if it was copied with the tag that its object has now, and still has the object's size. A tag
    # changes with the object's content.
    kept = {
        name: listed.tag
        for name, listed in objects.items()
        if (copied.get(name), present.get(name)) == (listed.tag, listed.size)
    }
    # A changed object is in both: its old file is deleted, and the new one is copied.
    stale = present.keys() - kept.keys()
    missing = [name for name in objects if name not in kept]
    folder.mkdir(parents=True, exist_ok=True)
    room = shutil.disk_usage(folder).free + sum(_on_disk(present[name]) for name in stale)
    if (needed := sum(_on_disk(objects[name].size) for name in missing)) > room:
        raise DataFileInvalid(
            f"the data under {prefix} need {-(-needed // limits.MIB):,} MB more on the disk, "
            f"and {room // limits.MIB:,} MB are free: expected a larger disk, or a prefix with only the task's files"
        )
    # The record never names a file that is being replaced, so the next call repeats an interrupted copy.
    _record(folder, kept)
    _delete(folder, stale)
    pool = ThreadPoolExecutor(COPIES, thread_name_prefix="mirror")
    try:
        for name in pool.map(lambda name: _copy(store, objects[name], folder, name), missing):
            kept[name] = objects[name].tag
    finally:
        # After an error, start no further copies, and record those whose results have arrived.
        pool.shutdown(cancel_futures=True)
        _record(folder, kept)
    return hashlib.sha256(json.dumps([[listed.key, listed.tag] for listed in objects.values()]).encode()).hexdigest()


def data_objects(store: ObjectStore, prefix: str) -> dict[str, ListedObject]:
    """Return the objects under `prefix` by the names of their files.

    Keys that end in `/` are the folders that S3's console creates, and are left out.

    Raises:
        DataFileInvalid: a key cannot be a file's path inside the mirror.
    """
    below = prefix if not prefix or prefix.endswith("/") else f"{prefix}/"
    found = [listed for listed in store.listing(prefix) if not listed.key.endswith("/")]
    objects = {listed.key.removeprefix(below): listed for listed in found if listed.key.startswith(below)}
    # If nothing is below the prefix, it may be the key of a single object.
    objects = objects or {prefix.rpartition("/")[2]: listed for listed in found if listed.key == prefix}
    for name, listed in objects.items():
        parts = name.split("/")
        if name == RECORD or any(
            part in ("", ".", "..") or "\0" in part or len(part.encode()) > MAX_NAME_BYTES for part in parts
        ):
            raise DataFileInvalid(
                f"the key {listed.key!r} is not a valid path below {below}: rename the object, without `//`, "
                f"`./` and `../`, and with names of at most {MAX_NAME_BYTES} bytes"
            )
        # S3 allows both `a` and `a/b`, but on a disk `a` cannot be both a file and a folder.
        if any(str(parent) in objects for parent in PurePosixPath(name).parents):
            raise DataFileInvalid(
                f"a folder of the key {listed.key!r} is also the key of an object: rename one of them"
            )
    return objects


def _recorded(folder: Path) -> dict[str, str]:
    """Return the folder's record. It is empty for a new folder, and if a process ended while it wrote the record.

    A folder with files but no record is refused, because `mirror` would delete those files.
    """
    if not (folder / RECORD).exists():
        if folder.exists() and any(folder.iterdir()):
            raise DataFileInvalid(f"{folder} has files that are not copies of objects: expected a new or empty folder")
        return {}
    text = (folder / RECORD).read_text()
    # `_record` ends with a newline, so a text without one was cut short.
    return dict(json.loads(text)) if text.endswith("\n") else {}


def _record(folder: Path, tags: Mapping[str, str]) -> None:
    (folder / RECORD).write_text(json.dumps(tags) + "\n")


def _delete(folder: Path, names: set[str]) -> None:
    """Delete files, and the folders that are then empty."""
    for name in names:
        (folder / name).unlink()
    # In reverse order, a folder comes after its subfolders.
    for path in sorted(folder.rglob("*/"), reverse=True):
        if path.is_dir() and not any(path.iterdir()):
            path.rmdir()


def _copy(store: ObjectStore, listed: ListedObject, folder: Path, name: str) -> str:
    """Copy an object, and return the name of its file."""
    try:
        body = store.get(listed.key)
    except ObjectNotFound as error:
        raise TransientError(f"{listed.key} was deleted while the data were copied") from error
    if len(body) != listed.size:
        raise TransientError(f"{listed.key} changed while the data were copied")
    (folder / name).parent.mkdir(parents=True, exist_ok=True)
    (folder / name).write_bytes(body)
    return name


def _on_disk(size: int) -> int:
    """Return the bytes that a file of this size takes on the disk: its size, rounded up to whole blocks."""
    return -(-size // BLOCK) * BLOCK
