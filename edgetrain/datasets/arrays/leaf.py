"""Read LEAF's JSON layout as a stream: one writer at a time, for files of any size.

`train/*.json` and `test/*.json` contain `users`, `num_samples` and `user_data: {user: {"x": [...], "y": [...]}}`. Each
user, which messages call a writer, is a client. Examples of text are strings, and their labels are characters
(`leaf_text.py`). A task is for text if it has an alphabet, `task.characters`.

The *halves* of a data set are its training files and its test files. A *part* is the examples of one user in one half.

S. Caldas et al.: "LEAF: A Benchmark for Federated Settings" (2018).
"""

import hashlib
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, ClassVar, Final

from edgetrain.common.pieces import sha256_of_file
from edgetrain.common.text.folders import files_in
from edgetrain.common.text.json_reading import read_member, read_members
from edgetrain.common.text.names import listed
from edgetrain.common.text.values import whole_of
from edgetrain.datasets.arrays import leaf_text
from edgetrain.datasets.arrays.leaf_samples import read_samples, read_user_lists
from edgetrain.datasets.sources import MAX_EXAMPLES, ClientPart, ClientSource, check_client_id
from edgetrain.errors import DataFileInvalid
from edgetrain.ids import is_id
from edgetrain.tasks.base import Task

#: The two halves of a data set, and whether they are for testing.
HALVES: Final = {"train": False, "test": True}
LAYOUT: Final = "an object with users, num_samples and user_data"
#: The longest name of a client. Those in LEAF's Shakespeare can be longer, because they join a play and a role.
MAX_NAME_LENGTH: Final = 64


@dataclass(frozen=True)
class LeafFile:
    """What is known of a file before its samples are read.

    Attributes:
        path: Where it is.
        name: Its path below the data set's folder.
        held_out: Whether it belongs to the test half.
        users: The entry of `num_samples` for each user, by the client's id.
        sha256: The SHA-256 of its bytes.
    """

    path: Path
    name: str
    held_out: bool
    users: Mapping[str, int]
    sha256: str


class LeafSource(ClientSource):
    """A folder in LEAF's layout. The constructor reads every file's hash and list of users, but no samples."""

    kind: ClassVar[str] = "LEAF"

    def __init__(self, task: Task, folder: Path) -> None:
        self._task = task
        # One user's samples are in memory together. Texts take less of it than lists of numbers, so more are allowed.
        most = leaf_text.MAX_EXAMPLES if task.characters else MAX_EXAMPLES
        self._files = [_scan_file(path, folder, held_out, most) for path, held_out in _files(folder)]
        for held_out in HALVES.values():
            _check_once([file for file in self._files if file.held_out is held_out])
        learned = {file.sha256: file.path for file in self._files if not file.held_out}
        for file in self._files:
            if file.held_out and file.sha256 in learned:
                raise DataFileInvalid(
                    f"{file.path} is a copy of {learned[file.sha256]}: "
                    "expected different samples for training and testing"
                )

    def description(self) -> Mapping[str, Any]:
        """Return the files by name and hash."""
        return {"kind": self.kind, "files": {file.name: file.sha256 for file in self._files}}

    def __len__(self) -> int:
        """Return the number of parts: one for each user with samples in each file."""
        return sum(map(bool, (count for file in self._files for count in file.users.values())))

    def __iter__(self) -> Iterator[ClientPart]:
        """Yield the parts of the training files and then of the test files, and list skipped users in `notes`."""
        empty = sorted({user for file in self._files for user, count in file.users.items() if not count})
        self.notes = [f"Skipped, because they have no samples: {listed(empty)}"] if empty else []
        for file in self._files:
            yield from _parts(self._task, file)


def _files(folder: Path) -> list[tuple[Path, bool]]:
    """Return the files of both halves: `train/*.json`, or one `train.json`; the same for `test`.

    Letter case is ignored.

    Raises:
        DataFileInvalid: a half is missing.
    """
    entries = {path.name.lower(): path for path in sorted(folder.iterdir())} if folder.is_dir() else {}
    files = []
    for half, held_out in HALVES.items():
        inside = entries.get(half, folder / half)
        single = entries.get(f"{half}.json")
        paths = files_in(inside, {".json"}) if inside.is_dir() else []
        if not paths and single is not None and single.is_file():
            paths = [single]
        if not paths:
            raise DataFileInvalid(
                f"{folder} has no {half}/*.json: expected LEAF's layout, train/*.json and test/*.json"
            )
        files += [(path, held_out) for path in paths]
    return files


def _scan_file(path: Path, folder: Path, held_out: bool, most: int) -> LeafFile:
    """Read a file's hash and its list of users, none of whom may have more than `most` samples."""
    if not path.stat().st_size:
        raise DataFileInvalid(f"{path} is empty: expected {LAYOUT}")
    digest = sha256_of_file(path)
    users, counts = (_list(path, name) for name in ("users", "num_samples"))
    if len(users) != len(counts):
        raise DataFileInvalid(f"{path}: {len(users)} users and {len(counts)} num_samples: expected the same number")
    if not users:
        raise DataFileInvalid(f"{path} has no users: expected at least one")
    sizes: dict[str, int] = {}
    for position, (user, count) in enumerate(zip(users, counts, strict=True)):
        writer = _name(user)
        if writer is None:
            raise DataFileInvalid(f"{path}: users[{position}] is {user!r}: expected a name")
        where = f"{path}, writer {writer}"
        if writer in sizes:
            raise DataFileInvalid(f"{where} is in users twice: expected each writer only once")
        samples = whole_of(count)
        if samples is None or not 0 <= samples <= most:
            raise DataFileInvalid(f"{where}: num_samples is {count!r}: expected 0 to {most:,}")
        sizes[check_client_id(writer, where)] = samples
    return LeafFile(path, path.relative_to(folder).as_posix(), held_out, sizes, digest)


def _name(user: Any) -> str | None:
    """Return a writer's name, or None if `user` is neither text nor a whole number. 7 and 7.0 become "7"."""
    if isinstance(user, str):
        return _shorten_name(user)
    number = whole_of(user)
    return None if number is None else str(number)


def _shorten_name(name: str) -> str:
    """Replace the end of a long name by a hash."""
    # A name that would not be a valid id anyway stays whole, and is refused later.
    if len(name) <= MAX_NAME_LENGTH or not is_id(name[:MAX_NAME_LENGTH]):
        return name
    digits = hashlib.sha256(name.encode()).hexdigest()[:8]
    return f"{name[: MAX_NAME_LENGTH - len(digits) - 1]}-{digits}"


def _check_once(files: list[LeafFile]) -> None:
    """Raise `DataFileInvalid` if a user is in two of these files, which are those of one half."""
    seen: dict[str, Path] = {}
    for file in files:
        for user in file.users:
            if user in seen:
                raise DataFileInvalid(
                    f"{file.path}, writer {user} is also in {seen[user]}: expected each writer only once"
                )
            seen[user] = file.path


def _list(path: Path, name: str) -> list[Any]:
    """Return a top-level list of the file, without reading beyond it."""
    entries = read_member(path, name)
    if not isinstance(entries, list):
        raise DataFileInvalid(f"{path}: the list {name} is missing: expected {LAYOUT}")
    return entries


def _parts(task: Task, file: LeafFile) -> Iterator[ClientPart]:
    """Yield the writers of one file: exactly those in `users`, with as many samples as `num_samples` says.

    The exception is text in the test half. LEAF removes a writer's first samples there, because they share characters
    with the training half, but still counts them in `num_samples`.
    """
    seen: set[str] = set()
    for name, data in read_members(file.path, "user_data"):
        # A JSON key is always text, so the user 7 of `users` may be "7.0" here.
        number = whole_of(name)
        user = _shorten_name(name) if name in file.users or number is None else str(number)
        where = f"{file.path}, writer {name}"
        if user not in file.users:
            raise DataFileInvalid(f"{where} is in user_data but not in users: expected the same writers in both")
        if user in seen:
            raise DataFileInvalid(f"{where} is in user_data twice: expected each writer only once")
        seen.add(user)
        # These are the user's lists `x` and `y`, which `read_samples` turns into two arrays.
        samples = read_user_lists(where, data)
        samples_found = len(samples[0])
        counted = file.users[user]
        # Each text has `task.x.size` characters, and begins one character after the previous text. So the first
        # `task.x.size - 1` test texts overlap with the last training text.
        is_shortened_text = file.held_out and task.characters and samples_found == counted - task.x.size + 1
        if samples_found != counted and not is_shortened_text:
            raise DataFileInvalid(
                f"{where}: {samples_found} samples, but num_samples is {counted}: expected the same number"
            )
        if samples_found:
            yield ClientPart(user, file.held_out, *read_samples(task, where, *samples))
    missing = next((user for user, count in file.users.items() if count and user not in seen), None)
    if missing is not None:
        raise DataFileInvalid(
            f"{file.path}, writer {missing} is in users but not in user_data: expected the same writers in both"
        )
