"""Keep a folder equal to the objects under a prefix, so that the readers of files can read data in S3.

The readers in `edgetrain.datasets` need local files. So `places.py` calls `mirror` whenever a site opens a task's data,
and `cloud/s3_copies.py` copies what commands, programs and devices name.
Only what has changed since the last call is downloaded.

An object's *tag* is a value from the store's listing that changes with its content. A *name* is a file's path relative
to the folder. The *record* is a JSON file, which maps the name of each copied file to its tag.
"""

import hashlib
import json
import os
import shutil
import threading
import zlib
from collections.abc import Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from itertools import islice, takewhile
from pathlib import Path, PurePosixPath
from typing import Final

from edgetrain import limits
from edgetrain.common.reporter import Counter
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
#: The keys of a folder among which a table's log has to show.
MAX_LOG_KEYS: Final = 1000
#: How the empty objects end with which Hadoop and EMR mark a folder.
FOLDER_MARK: Final = "_$folder$"


def mirror(store: ObjectStore, prefix: str, folder: Path) -> str:
    """Copy the new and changed objects under `prefix` into `folder`, and delete the files of those that are gone.

    `prefix` is a folder, with or without its `/`, or one object.
    Returns a SHA-256 over the objects' keys and tags, which changes whenever the data do.

    Raises as `data_objects` and `copy_objects` do.
    """
    objects = data_objects(store, prefix)
    copy_objects(store, objects, folder, folder)
    return hashlib.sha256(json.dumps([[listed.key, listed.tag] for listed in objects.values()]).encode()).hexdigest()


def copy_objects(
    store: ObjectStore, objects: Mapping[str, ListedObject], folder: Path, own: Path, count: Counter | None = None
) -> None:
    """Give `folder` exactly these objects, by their names. Each file appears whole, so others may read meanwhile.

    The record and unfinished files are in `own`, which is the folder or one above it. `count` gets the progress.

    Raises:
        DataFileInvalid: the objects do not fit on the disk, or `own` has files but no record, and so is not a mirror.
            No file was changed then. Or the disk does not tell two names apart.
        TransientError: an object changed while it was copied.
    """
    copied = _recorded(own)
    present = _list_sizes(folder)
    # A file is kept if it was copied with the tag that its object has now, and still has the object's size. A tag
    # changes with the object's content.
    kept = {
        name: listed.tag
        for name, listed in objects.items()
        if (copied.get(name), present.get(name)) == (listed.tag, listed.size)
    }
    # A changed object is in both.
    stale = present.keys() - kept.keys()
    missing = [name for name in objects if name not in kept]
    own.mkdir(parents=True, exist_ok=True)
    room = shutil.disk_usage(own).free + sum(_on_disk(present[name]) for name in stale)
    if (needed := sum(_on_disk(objects[name].size) for name in missing)) > room:
        raise DataFileInvalid(
            f"the objects need {-(-needed // limits.MIB):,} MB more on the disk, "
            f"and {room // limits.MIB:,} MB are free: expected a prefix with only the task's files, "
            "or a larger disk for the copy (TMPDIR, or disk_mb for a site in an AWS account)"
        )
    # The record never names a file that is being replaced, so the next call repeats an interrupted copy.
    _record(own, kept)
    folder.mkdir(parents=True, exist_ok=True)
    _delete(folder, stale - objects.keys())
    pool = ThreadPoolExecutor(COPIES, thread_name_prefix="mirror")
    has_ended = threading.Event()

    def copy(name: str) -> str:
        # After an error or Ctrl-C, nobody waits for the rest of a large object.
        pieces = takewhile(lambda _: not has_ended.is_set(), store.pieces(objects[name].key))
        return _write(objects[name], pieces, folder / name, own)

    try:
        copies = pool.map(copy, missing, buffersize=8 * COPIES)
        for name, tag in zip(missing, copies, strict=True):
            kept[name] = tag
            if count is not None:
                count(len(kept), len(objects))
    finally:
        # After an error, start no further copies, and record those whose results have arrived.
        has_ended.set()
        pool.shutdown(cancel_futures=True)
        _record(own, kept)
    # The usual disks of macOS take `A.csv` and `a.csv` for one file.
    if missing and len(_list_sizes(folder)) < len(objects):
        raise DataFileInvalid(
            "some keys differ only in letter case or in the form of an accent, "
            "which this disk does not tell apart: rename one of each pair"
        )


def data_objects(store: ObjectStore, prefix: str) -> dict[str, ListedObject]:
    """Return the objects under `prefix` by the names of their files.

    Objects that only mark a folder are left out: those that end in `/`, as S3's console creates them, and empty ones
    with a folder's name or with `FOLDER_MARK`.

    Raises:
        DataFileInvalid: a key cannot be a file's path inside the mirror, or the objects are only a part of a table
            with a log.
    """
    below = prefix if not prefix or prefix.endswith("/") else f"{prefix}/"
    found = {listed.key.removeprefix(below): listed for listed in store.listing(below)}
    folders = {name[:at] for name in found for at, letter in enumerate(name) if letter == "/"}
    objects = {
        name: listed
        for name, listed in found.items()
        if not listed.key.endswith("/") and (listed.size or not (name in folders or name.endswith(FOLDER_MARK)))
    }
    # If nothing is below the prefix, it may be the key of a single object, which is listed before all longer keys.
    if not objects and prefix != below:
        first = islice(store.listing(prefix), 1)
        objects = {prefix.rpartition("/")[2]: listed for listed in first if listed.key == prefix}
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
    if any(name.lower().endswith(".parquet") for name in objects):
        _refuse_part_of_table(store, prefix)
    return objects


def _refuse_part_of_table(store: ObjectStore, prefix: str) -> None:
    """Raise `DataFileInvalid` if a table with a log lies above the prefix. A copy would lack that log."""
    from botocore.exceptions import ClientError

    from edgetrain.inputs.tables.table_logs import LOG_FORMATS
    from edgetrain.storage.failures import code_of

    parts = prefix.strip("/").split("/") if prefix else []
    for above in ("".join(f"{part}/" for part in parts[:depth]) for depth in reversed(range(len(parts)))):
        for log in LOG_FORMATS:
            try:
                keys = islice(store.keys(f"{above}{log.folder}/"), MAX_LOG_KEYS)
                has_log = any(PurePosixPath(key).match(log.files) for key in keys)
            except ClientError as error:
                if code_of(error) != "AccessDenied":
                    raise
                return  # the reader's rights end here, and so does what it can know
            if has_log:
                raise DataFileInvalid(
                    f"the objects at {prefix} are a part of {log.name}, and may have deleted rows: "
                    f"expected the whole table, at {above or 'the top of the bucket'}"
                )


def _list_sizes(folder: Path) -> dict[str, int]:
    """Return the size of each file below a folder by its name, without the record."""
    sizes = {path.relative_to(folder).as_posix(): path.stat().st_size for path in folder.rglob("*") if path.is_file()}
    sizes.pop(RECORD, None)
    return sizes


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


def _write(listed: ListedObject, pieces: Iterable[bytes], target: Path, own: Path) -> str:
    """Write the file of an object, and return its tag."""
    unfinished = own / f"{RECORD}.{threading.get_ident()}"
    try:
        with unfinished.open("wb") as file:
            file.writelines(pieces)
        if unfinished.stat().st_size != listed.size:
            raise TransientError(f"{listed.key} changed while the data were copied")
        if listed.written_at is not None:
            # A device recognises a file by its time and its size, also after a new start. S3 has only whole seconds,
            # in which an object may be replaced, so the tag gives the fraction.
            written_ns = int(listed.written_at) * 10**9 + zlib.crc32(listed.tag.encode()) % 10**9
            os.utime(unfinished, ns=(written_ns, written_ns))
        target.parent.mkdir(parents=True, exist_ok=True)
        unfinished.replace(target)
    except ObjectNotFound as error:
        raise TransientError(f"{listed.key} was deleted while the data were copied") from error
    finally:
        unfinished.unlink(missing_ok=True)
    return listed.tag


def _on_disk(size: int) -> int:
    """Return the bytes that a file of this size takes on the disk: its size, rounded up to whole blocks."""
    return -(-size // BLOCK) * BLOCK
