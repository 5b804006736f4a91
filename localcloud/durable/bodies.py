"""Where the bodies of objects are, and checks that neither they nor their store are lost."""

from pathlib import Path
from typing import Final

from localcloud.errors import StoreUnreadable

#: The folder of the bodies, beside the store.
OBJECTS: Final = "objects"
#: The remedy for a lost or damaged file. The files of a data directory fit only those of the same time.
RESTORE_ALL: Final = "restore the whole data directory from a backup, or choose another --data-dir"


def locate_body(folder: Path, sha256: str) -> Path:
    """Return the path of a body in the folder of all bodies."""
    # The first two digits spread the bodies over 256 folders, which `refuse_lost_store` matches as `??`.
    return folder / sha256[:2] / sha256


def check_body(path: Path, expected_size: int, bucket: str, key: str) -> None:
    """Raise `StoreUnreadable` if an object's body is missing, or has another size."""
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
    """Raise `StoreUnreadable` if there are bodies next to a missing or empty store.

    A start with an empty store would delete them all as leftovers.
    """
    objects = path.with_name(OBJECTS)
    if any(objects.glob("??/*")):
        raise StoreUnreadable(
            f"{path} is missing or empty, but {objects} has data that belong to it",
            RESTORE_ALL,
        )
