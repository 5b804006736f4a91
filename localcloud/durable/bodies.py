"""Locate the bodies of S3 objects on the disk, and check that neither they nor their store are lost.

The embedded cloud's data directory has the *store*, an SQLite file with the services' records (`store.py`). An object's
content, its *body*, is a separate file that is named after its SHA-256. The store says which objects have which body,
so neither is of use without the other.
"""

from pathlib import Path
from typing import Final

from localcloud.errors import StoreUnreadable

#: The folder of the bodies, which is next to the store.
OBJECTS: Final = "objects"
#: The remedy for a lost or damaged file. Restoring only that file is not enough, because all files of a data directory
#: have to be from the same moment.
RESTORE_ALL: Final = "restore the whole data directory from a backup, or choose another --data-dir"


def locate_body(folder: Path, sha256: str) -> Path:
    """Return the path of a body in the folder of all bodies."""
    # The first two digits spread the bodies over 256 folders, which `refuse_lost_store` matches as `??`.
    return folder / sha256[:2] / sha256


def check_body(path: Path, expected_size: int, bucket: str, key: str) -> None:
    """Raise `StoreUnreadable` if an object's body is missing, or has another size. Its content is not read."""
    try:
        size = path.stat().st_size
    except FileNotFoundError:
        size = -1
    if size != expected_size:
        problem = "is not there" if size < 0 else f"has {size} bytes"
        raise StoreUnreadable(
            f"the body of s3://{bucket}/{key}, {path}, {problem}, expected {expected_size} bytes",
            "put the file back as it was, or choose another --data-dir",
        )


def refuse_lost_store(path: Path) -> None:
    """Raise `StoreUnreadable` if there are bodies next to the store at `path`.

    Call this only if the store is missing or empty. A start with an empty store would delete all bodies as leftovers.
    """
    objects = path.with_name(OBJECTS)
    if any(objects.glob("??/*")):
        raise StoreUnreadable(
            f"{path} is missing or empty, but {objects} has data that belong to it",
            RESTORE_ALL,
        )
