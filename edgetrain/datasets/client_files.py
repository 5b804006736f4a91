"""Read one file for each client. The file's name is the client's."""

import hashlib
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any, ClassVar, Final

from edgetrain.contracts import SAMPLE_WEIGHT
from edgetrain.datasets.client_parts import parts_of
from edgetrain.datasets.copies import Beginnings, copies_among
from edgetrain.datasets.owners import client_ids
from edgetrain.datasets.remarks import Remarks
from edgetrain.datasets.sources import ClientPart, ClientSource, checked_examples
from edgetrain.datasets.splits import SPLIT_NAMES
from edgetrain.datasets.train_test_split import HoldOut as HoldOut
from edgetrain.errors import DataFileInvalid
from edgetrain.runtime.examples import array_names, read_arrays
from edgetrain.tasks.base import Task
from edgetrain.text.classes import listed
from edgetrain.text.folders import files_in, folders_in, shown_in

WITHOUT_EXAMPLES: Final = "Skipped, because they have no examples"


class ClientFolder:
    """The `files` of a folder by client, with their `hashes`. `Station 7.csv` is of the client `Station-7`."""

    def __init__(self, folder: Path, endings: Sequence[str]) -> None:
        """List the files with these endings, and read their hashes. `folder` may be a single file.

        Raises:
            DataFileInvalid: there are none, one is empty, or they are not of different clients.
        """
        paths = [folder] if folder.is_file() else files_in(folder, endings)
        if not paths:
            raise DataFileInvalid(
                f"{folder} has no {' or '.join(f'*{ending}' for ending in endings)}: expected one file per client"
            )
        if len(paths) > 1 and all(path.stem.lower() in SPLIT_NAMES for path in paths):
            raise DataFileInvalid(
                f"{folder}: {listed([path.name for path in paths])} are parts of one data set: expected one file per client, or "
                "one table with --clients or --client-column"
            )
        clients = client_ids(path.stem for path in paths)
        if len(clients) < len(paths):
            stem = next(path.stem for path in paths if sum(other.stem == path.stem for other in paths) > 1)
            same = listed([path.name for path in paths if path.stem == stem])
            raise DataFileInvalid(f"{folder}: {same} belong to client {clients[stem]}: expected one file per client")
        hashes = {path.name: _sha256(path) for path in paths}
        copies = copies_among(hashes)
        self.files = {clients[path.stem]: path for path in paths if path.name not in copies}
        self.hashes = {client: hashes[path.name] for client, path in self.files.items()}
        others: Collection[Path] = {*shown_in(folder), *folders_in(folder)} - {*paths}
        self._skipped = {
            f"Skipped, because the files of clients end in {' or '.join(endings)}": sorted(
                path.name for path in others
            ),
            "Skipped, because they are copies of other files": sorted(copies),
        }

    def remarks(self) -> Remarks:
        """Return new remarks, which name the files that are left out."""
        remarks = Remarks()
        for remark, names in self._skipped.items():
            for name in names:
                remarks.name(remark, name)
        return remarks


class NpzSource(ClientSource):
    """`x` [n, ...], `y` [n] and perhaps `sample_weight` [n] of each client; `test_x` and `test_y`, if present, are its test part."""

    kind: ClassVar[str] = "npz"
    arrays: ClassVar[tuple[str, ...]] = ("x", "y", "test_x", "test_y", SAMPLE_WEIGHT)

    def __init__(self, task: Task, folder: Path, hold_out: HoldOut) -> None:
        self._task, self._folder = task, ClientFolder(folder, (".npz",))
        self._hold_out = replace(hold_out, clients=len(self._folder.files))
        self._names = {path: array_names(path) for path in self._folder.files.values()}
        self.weighted = any(name.lower() == SAMPLE_WEIGHT for names in self._names.values() for name in names)

    def description(self) -> Mapping[str, Any]:
        """Return the files by hash, and how test examples are chosen."""
        return {"kind": self.kind, "files": self._folder.hashes, "hold_out": asdict(self._hold_out)}

    def __len__(self) -> int:
        """Return the number of parts: two for each file (one for a client with one example)."""
        return 2 * len(self._folder.files)

    def __iter__(self) -> Iterator[ClientPart]:
        """Yield the parts, file by file, sorted by name."""
        remarks, beginnings = self._folder.remarks(), Beginnings()
        for client, path in self._folder.files.items():
            arrays = read_arrays(path, self.arrays)
            if arrays["x"].shape[:1] == arrays["y"].shape[:1] == (0,):
                remarks.name(WITHOUT_EXAMPLES, path.name)
                continue
            if ("test_x" in arrays) != ("test_y" in arrays):
                raise DataFileInvalid(
                    f"{path} contains {', '.join(arrays)}: expected x and y, and test_x and test_y or neither"
                )
            if self.weighted and SAMPLE_WEIGHT not in arrays:
                raise DataFileInvalid(f"{path} has no {SAMPLE_WEIGHT}: expected it in all files, or in none")
            for name in self._names[path]:
                if name.lower() not in self.arrays:
                    remarks.name(f"Skipped the array {name}", path.name)
            x, y = checked_examples(self._task, str(path), arrays["x"], arrays["y"])
            beginnings.look_at(path.name, x, y, remarks)
            hold_out = HoldOut(0) if "test_x" in arrays else self._hold_out
            yield from parts_of(self._task, client, str(path), (x, y, arrays.get(SAMPLE_WEIGHT)), hold_out, remarks)
            if "test_x" in arrays:
                yield ClientPart(
                    client, True, *checked_examples(self._task, f"{path}, test set", arrays["test_x"], arrays["test_y"])
                )
        self.notes = remarks.sentences()


def _sha256(path: Path) -> str:
    if not path.stat().st_size:
        raise DataFileInvalid(f"{path} is empty: expected a client's examples")
    with path.open("rb") as opened:
        return hashlib.file_digest(opened, "sha256").hexdigest()
