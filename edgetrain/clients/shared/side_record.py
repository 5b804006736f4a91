"""Store which examples a site or a device has trained on for a task, and which it has held out (ADR 61).

The record has a `Chapter` for each `Division` that was used. A chapter has *keys*, which are 64-bit hashes of examples,
files and sources, each with its *state*: the time of its first training, or else `HELD`. Where two states
meet, the lower one wins. `kept_sides.py` makes and applies the chapters.

A change is written once under a new name, and only then are the files that it replaces deleted. Readers merge all files
that they find. So neither a kill nor a second process loses an entry.
"""

import hashlib
import io
import zipfile
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace
from typing import Final, Self

import numpy as np

from edgetrain.clients.shared import layout
from edgetrain.common.array_types import Array
from edgetrain.contracts.sites.divisions import Division
from edgetrain.errors import ObjectNotFound
from edgetrain.inputs.equal_rows import Keys
from edgetrain.storage.base import ObjectStore, StoredVersion

#: Trained on at an unknown time, which counts as before every version.
LONG_AGO: Final = 0.0
#: Held out, and never trained on. Every time is below this number.
HELD: Final = 1e18
UNSEEN: Final = np.inf


@dataclass(frozen=True)
class Chapter:
    """The states of sorted, distinct `keys` under one division. The chapter that was used last has the highest turn."""

    division: Division
    turn: int = 0
    keys: Keys = field(default_factory=lambda: np.empty(0, np.uint64))
    states: Array = field(default_factory=lambda: np.empty(0))

    def add(self, keys: Keys, states: Array) -> Self:
        """Return the chapter with further entries."""
        distinct, lowest = find_lowest(np.concatenate([self.keys, keys]), np.concatenate([self.states, states]))
        return replace(self, keys=distinct, states=lowest)

    def select(self, rows: Array) -> Self:
        """Return the chapter with the entries of a mask."""
        return replace(self, keys=self.keys[rows], states=self.states[rows])


@dataclass(frozen=True)
class SideRecord:
    """A task's record.

    Attributes:
        chapters: The chapters, by their turns.
        is_lost: Whether a part is missing or damaged, so that any example may have trained.
        files: The stored files that it was merged from. There are none before the first training.
    """

    chapters: tuple[Chapter, ...] = ()
    is_lost: bool = False
    files: tuple[StoredVersion, ...] = ()


def find_lowest(keys: Array, states: Array) -> tuple[Array, Array]:
    """Return the distinct keys in order, and the lowest state of each."""
    distinct, places = np.unique(keys, return_inverse=True)
    lowest = np.full(len(distinct), UNSEEN)
    np.minimum.at(lowest, places, states)
    return distinct, lowest


def look_up(wanted: Array, keys: Array, states: Array) -> Array:
    """Return the state of each wanted key among sorted, distinct `keys`."""
    if not len(keys):
        return np.full(len(wanted), UNSEEN)
    places = np.minimum(np.searchsorted(keys, wanted), len(keys) - 1)
    return np.where(keys[places] == wanted, states[places], UNSEEN)


def list_files(store: ObjectStore, task: str) -> tuple[StoredVersion, ...]:
    """Return the files of a task's record. Their names change with their content."""
    # In a folder, a file has a hidden name until it is complete.
    return tuple(one for one in store.versions(layout.sides(task)) if one.is_latest and one.key.endswith(".npz"))


def read_record(store: ObjectStore, task: str) -> SideRecord:
    """Return a task's record."""
    while True:
        files = list_files(store, task)
        if not files:
            return SideRecord(is_lost=_has_begun(store, task))
        try:
            parts = [_decode(store.get(file.key)) for file in files]
        except ObjectNotFound:
            if list_files(store, task) != files:  # another process has replaced a file
                continue
            parts = [None]
        return SideRecord(_merge(one for part in parts for one in part or ()), None in parts, files)


def write_record(store: ObjectStore, task: str, chapters: Sequence[Chapter], replaced: SideRecord) -> None:
    """Store a task's record in place of one that was read. Nothing is written if they are the same."""
    body = _encode(chapters)
    key = f"{layout.sides(task)}{hashlib.sha256(body).hexdigest()}.npz"
    if replaced.is_lost:  # a damaged file may have this very name
        store.put(key, body)
    elif key not in [file.key for file in replaced.files]:
        store.put_once(key, body)
    if not replaced.files:
        store.put_once(layout.sides_begun(task), b"")
    if outdated := [file for file in replaced.files if file.key != key]:
        store.delete(outdated)


def forget_training(store: ObjectStore, task: str) -> None:
    """Replace a task's record by an empty one, so that every example counts as new."""
    write_record(store, task, (), read_record(store, task))


def _has_begun(store: ObjectStore, task: str) -> bool:
    # A site's worker may list versions, but not keys, without which S3 does not say that an object is missing.
    key = layout.sides_begun(task)
    return any(version.key == key for version in store.versions(key))


def _merge(chapters: Iterable[Chapter]) -> tuple[Chapter, ...]:
    merged: dict[str, Chapter] = {}
    for chapter in sorted(chapters, key=lambda one: one.turn):
        other = merged.pop(chapter.division.name, None)
        merged[chapter.division.name] = chapter if other is None else chapter.add(other.keys, other.states)
    return tuple(merged.values())


def _encode(chapters: Sequence[Chapter]) -> bytes:
    body = io.BytesIO()
    with zipfile.ZipFile(body, "w") as archive:
        for number, chapter in enumerate(chapters):
            division = np.frombuffer(chapter.division.model_dump_json().encode(), np.uint8)
            for name, array in (
                ("division", division),
                ("turn", np.array(chapter.turn)),
                ("keys", chapter.keys),
                ("states", chapter.states),
            ):
                # Unlike `np.savez`, this writes no date, so that equal records have equal bytes.
                with archive.open(zipfile.ZipInfo(f"{name}{number}.npy"), "w", force_zip64=True) as member:
                    np.save(member, array)
    return body.getvalue()


def _decode(body: bytes) -> list[Chapter] | None:
    """Return the chapters in a file, or None if it is damaged."""
    try:
        with np.load(io.BytesIO(body)) as arrays:
            return [
                Chapter(
                    Division.model_validate_json(arrays[f"division{number}"].tobytes()),
                    int(arrays[f"turn{number}"]),
                    arrays[f"keys{number}"],
                    arrays[f"states{number}"],
                )
                for number in range(sum(name.startswith("division") for name in arrays))
            ]
    except zipfile.BadZipFile, ValueError, KeyError, EOFError, OSError:
        return None
