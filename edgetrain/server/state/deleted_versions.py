"""Recognise the versions that `edgetrain prune` has deleted.

Such a version keeps its manifest, and gets a *mark*: a small file next to it, with the time of the deletion.
"""

from collections.abc import Callable, Iterable

from edgetrain import keys
from edgetrain.contracts.deletions import DeletionMark
from edgetrain.errors import ModelNotFound, ObjectNotFound
from edgetrain.storage.base import parse_record


def read_deletion_time(get: Callable[[str], bytes], task: str, version: int) -> str | None:
    """Return when a version was deleted, in ISO 8601, or None. `get` reads ModelsBucket."""
    key = keys.model_file(task, version, keys.DELETED_FILE)
    try:
        return parse_record(get(key), key, DeletionMark).deleted_at
    except ObjectNotFound:
        return None


def refuse_deleted_version(get: Callable[[str], bytes], task: str, version: int) -> None:
    """Raise `ModelNotFound` if a version was deleted. `get` reads ModelsBucket."""
    if (deleted_at := read_deletion_time(get, task, version)) is not None:
        raise ModelNotFound(
            f"version {version} of task {task!r} was deleted on {deleted_at[:10]}: "
            "choose another from `edgetrain models list`"
        )


def select_manifests(listed: Iterable[str], *, with_deleted: bool = False) -> list[str]:
    """Return the keys of the manifests in a listing of versions; of deleted versions only if `with_deleted`."""
    parts = [key.rpartition("/") for key in listed]
    deleted = {folder for folder, _, name in parts if name == keys.DELETED_FILE and not with_deleted}
    return [f"{folder}/{name}" for folder, _, name in parts if name == keys.MANIFEST_FILE and folder not in deleted]
