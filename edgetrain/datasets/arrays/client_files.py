"""Find out which client each file of a folder belongs to, and read the files that are `.npz` arrays.

`ClientFolder` serves tables and logs too. In an import, the files are named after their clients. At a site or on a
device, all files belong to that one client, the *owner*. `NpzSource` turns `.npz` files into clients' examples.

A *part* is one client's training or test examples. `Remarks` collects notes for the user, each with the files that it
concerns.
"""

import hashlib
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from copy import deepcopy
from dataclasses import asdict, replace
from math import prod
from pathlib import Path
from typing import Any, ClassVar, Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.folders import files_below
from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.option_words import option
from edgetrain.common.text.remarks import Remarks
from edgetrain.contracts import SAMPLE_WEIGHT, SOURCES
from edgetrain.datasets.arrays.copies import SKIPPED_COPIES, Beginnings, find_compressed_copies, find_copies
from edgetrain.datasets.arrays.id_arrays import choose_id_array, read_id_array
from edgetrain.datasets.client_parts import Examples, join_parts, repeat_files
from edgetrain.datasets.holdout.row_sources import ClientRows, RowSources, find_test_sources, join_rows
from edgetrain.datasets.holdout.sides import Sides
from edgetrain.datasets.holdout.sources import replace_source_kind
from edgetrain.datasets.holdout.train_test_split import HoldOut as HoldOut
from edgetrain.datasets.owners import RENAMED, client_ids
from edgetrain.datasets.source_counts import SourceCounts
from edgetrain.datasets.sources import ClientPart, ClientSource, checked_examples
from edgetrain.datasets.splits import TRAINED_ON, are_splits, find_held_out, is_held_out, resembles_held_out
from edgetrain.datasets.tables.listing import (
    hash_folder,
    list_tables,
    list_varying_partitions,
    name_tables,
    recall_hash,
)
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.arrays.examples import array_names, check_form, checked_inputs, name_labels, read_arrays
from edgetrain.inputs.classes import Classes, note_other_classes
from edgetrain.inputs.tables.endings import ENDINGS, strip_table_ending
from edgetrain.inputs.tables.partitions import is_partition, may_name_clients, read_partitions
from edgetrain.inputs.tables.table_files import select_files
from edgetrain.tasks.base import Task
from edgetrain.tasks.example_identity import hash_rows
from edgetrain.tasks.examples import checked_weights

WITHOUT_EXAMPLES: Final = "Skipped, because they have no examples"
LIKE_A_TEST_SET: Final = (
    "looks like a test set, but the test set is drawn from all files: move it elsewhere, "
    "or rename it if its examples may be trained on"
)
FOLDERS: Final = "Folders that are clients, with all files below them"
SKIPPED_ARRAY: Final = "Skipped the array"
NPZ: Final = ".npz"
TEST_WEIGHT: Final = f"test_{SAMPLE_WEIGHT}"
ARRAYS: Final = ("x", "y", "test_x", "test_y", SAMPLE_WEIGHT, TEST_WEIGHT)

#: Files by their names, and remarks about the other files of their folder.
Listing = tuple[Mapping[str, Path], Remarks]


def list_client_files(
    folder: Path,
    endings: Sequence[str],
    owner: str | None,
    remarks: Remarks,
    *,
    names_clients: bool = True,
    joins_parts: bool = True,
) -> dict[str, Path]:
    """Return the files with these endings by their paths in a folder, or a single file. The remarks get the others.

    A warehouse's folder is returned as one table. `list_tables` explains the other arguments.

    Raises:
        DataFileInvalid: no file has one of the endings.
    """
    if folder.is_file():
        return {folder.name: folder}
    if endings == ENDINGS:
        every = name_tables(
            folder, list_tables(folder, names_clients=names_clients and owner is None, joins_parts=joins_parts)
        )
    else:
        every = {path.relative_to(folder).as_posix(): path for path in files_below(folder)}
    selected = {*select_files(every.values(), endings)}
    files = {name: path for name, path in every.items() if path in selected}
    if not files:
        wanted = "one file per client" if owner is None else "at least one such file"
        raise DataFileInvalid(f"{folder} has no {' or '.join(f'*{end}' for end in endings)}: expected {wanted}")
    for name in sorted(every.keys() - files.keys()):
        remarks.name(f"Skipped, because the files of clients end in {' or '.join(endings)}", name)
    for name in find_compressed_copies(_select_loose(files)):
        remarks.name(SKIPPED_COPIES, name)
        del files[name]
    return files


def _select_loose[Value](by_name: Mapping[str, Value]) -> dict[str, Value]:
    """Return the entries of the files outside partitions. Equal files in two partitions have different rows."""
    return {name: value for name, value in by_name.items() if not any(map(is_partition, name.split("/")[:-1]))}


class ClientFolder:
    """The files below a folder, each with its client.

    Each file and each folder at the top is a client: `Station 7.csv` and `Station 7/2025/may.csv` both belong to the
    client `Station-7`. With an `owner`, all files are this client's.

    Attributes:
        files: The files by key. A key is the client's id if the file is named after it, or else the file's relative
            path.
        hashes: The SHA-256 of each file, by key, and of each part of a warehouse's table, by its path.
        clients: The client's id of each file, by key.
        origins: For each file's path, the name of the file or folder at the top that it belongs to.
        partitions: The columns that the tables get from the folders above them.
        tests: An owner's files that are named as a test or validation split.
    """

    def __init__(
        self,
        folder: Path,
        endings: Sequence[str],
        owner: str | None = None,
        listing: Listing | None = None,
        *,
        trains: bool = True,
        names_clients: bool = True,
    ) -> None:
        """List the files, and read their hashes.

        Args:
            folder: The folder, or a single file.
            endings: The endings of the wanted files, in lower case.
            owner: If given, the client of all files.
            listing: The files, if the caller has chosen them already.
            trains: With True, an owner's `tests` are left out. With False, only they are kept, if there are any.
            names_clients: False if an option says who the clients are.

        Raises:
            DataFileInvalid: there are no files, one is empty, or the names do not show their clients.
        """
        if listing is None:
            self._remarks = Remarks()
            files = list_client_files(folder, endings, owner, self._remarks, names_clients=names_clients)
        else:
            self._remarks = deepcopy(listing[1])
            files = dict(listing[0])
        # Drop accidental copies, assign the other files to clients, and then leave out an owner's test files, or with
        # `trains=False` all but these.
        hashes = {name: hash_file(path) for name, path in files.items() if not path.is_dir()}
        for name in sorted(find_copies(_select_loose(hashes))):
            self._remarks.name(SKIPPED_COPIES, name)
            del files[name]
        self.tests = [] if owner is None or folder in files.values() else _find_test_files([*files], self._remarks)
        clients = _assign_clients(folder, [*files], self._remarks) if owner is None else dict.fromkeys(files, owner)
        left_out = {*self.tests}
        reason = "Skipped, because they are a test set"
        if self.tests and not trains:
            left_out = files.keys() - left_out
            reason = "Skipped, because the data have their own test set"
        for name in sorted(left_out):
            self._remarks.name(reason, name)
        keys = {
            name: name if owner is not None or "/" in name else clients[name] for name in files if name not in left_out
        }
        self.files = {key: files[name] for name, key in keys.items()}
        self.origins = {files[name]: name.partition("/")[0] for name in keys}
        self.hashes: dict[str, str] = {}
        for name, key in keys.items():
            self.hashes |= {key: hashes[name]} if name in hashes else hash_folder(files[name], folder)
        self.clients = {key: clients[name] for name, key in keys.items()}
        self._path = folder
        # The column by whose partitions the clients are named. It is no input, unless the task has it.
        tops = {name.partition("/")[0] for name in keys if "/" in name} if names_clients and owner is None else set()
        self._client_columns = [*read_partitions(tops)]
        withheld = self._client_columns if may_name_clients(tops) else []
        self.partitions = [name for name in list_varying_partitions(keys) if name not in withheld]

    def check_clients(self, labels: Collection[str]) -> None:
        """Raise `DataFileInvalid` if the clients would be the partitions by one of these columns of labels."""
        for name in self._client_columns:
            if plain(name) in map(plain, labels):
                raise DataFileInvalid(
                    f"{self._path} is divided by its label, {name}, so its folders are no clients: "
                    f"expected {option('client_column', 'NAME')} or {option('clients', 'N')}"
                )

    def remarks(self, *, are_clients: bool = True) -> Remarks:
        """Return a copy of the remarks, which name the files that are left out, and how the clients are named.

        Without `are_clients`, the files' names do not decide the clients, so the remarks about these are dropped.
        """
        remarks = deepcopy(self._remarks)
        if not are_clients:
            remarks.drop(RENAMED)
            remarks.drop(FOLDERS)
        return remarks


class ArrayFiles:
    """The `.npz` files of a `folder`, with the `names` of the arrays in each."""

    def __init__(self, folder: ClientFolder) -> None:
        self.folder = folder
        self.names = {path: array_names(path) for path in folder.files.values()}
        self._loaded: dict[Path, dict[str, Array]] = {}

    def load(self) -> int:
        """Read all files now, so that later changes do not matter, and return the number of their training examples.

        Raises:
            DataFileInvalid: one is invalid for any task, or its examples have another size than those of the first.
        """
        shape = None
        for path in self.names:
            arrays = self._loaded[path] = read_arrays(path, ARRAYS)
            x = arrays["x"]
            y = arrays["y"]
            if x.shape[:1] == y.shape[:1] == (0,):
                continue
            check_form(str(path), x, y)
            # Files may shape the same numbers differently. One of another size is refused against the earlier shape.
            if shape is None or x[0].size == prod(shape):
                shape = x.shape[1:]
            checked_inputs(str(path), x, shape)  # only to raise for invalid inputs
            if y.dtype.kind == "f" and not np.isfinite(y).all():
                sample = np.argwhere(~np.isfinite(y))[0][0]
                raise DataFileInvalid(f"{path}, sample {sample}: y is {y[sample]}: expected a label")
        if shape is None:
            raise DataFileInvalid(f"{next(iter(self.names))} has no samples: expected at least one")
        return sum(len(arrays["y"]) for arrays in self._loaded.values())

    def read(self, path: Path) -> dict[str, Array]:
        """Return a file's arrays. Those of `load` are returned once, and then no longer kept."""
        return self._loaded.pop(path, None) or read_arrays(path, ARRAYS)


class NpzSource(ClientSource):
    """Clients' examples in `.npz` files.

    A file has `x` [n, ...], `y` [n], and perhaps `sample_weight` [n]. If it also has `test_x` and `test_y`, and perhaps
    `test_sample_weight`, these are the client's test part, and nothing else of that client is held out. A further array
    may have ids.
    """

    kind: ClassVar[str] = "npz"

    def __init__(
        self, task: Task, files: Path | ArrayFiles, hold_out: HoldOut, *, skips_new_classes: bool = False
    ) -> None:
        # With `skips_new_classes`, examples of classes that the task lacks are left out and counted, not refused. That
        # needs a single class for each example.
        self._skips_new_classes = skips_new_classes and task.kind == "classification" and not task.y[0].shape
        self._task = task
        self._files = ArrayFiles(ClientFolder(files, (NPZ,))) if isinstance(files, Path) else files
        self._folder = self._files.folder
        self._names = self._files.names
        self._hold_out = replace(hold_out, clients=len({*self._folder.clients.values()}))
        self.weighted = any(name.lower() == SAMPLE_WEIGHT for names in self._names.values() for name in names)
        self._has_test_weights = any(TEST_WEIGHT in map(str.lower, names) for names in self._names.values())
        self._id_array = choose_id_array(self._names, hold_out)

    def description(self) -> Mapping[str, Any]:
        """Return the files by hash, and how test examples are chosen."""
        return {"kind": self.kind, "files": self._folder.hashes, "hold_out": asdict(self._hold_out)}

    def list_columns(self) -> Sequence[str]:
        """Return the arrays that all files have."""
        return sorted(set.intersection(*map(set, self._names.values())))

    def __len__(self) -> int:
        """Return two parts for each client. There are fewer if a client has no examples, or none are held out."""
        return 2 * self._hold_out.clients

    def __iter__(self) -> Iterator[ClientPart]:
        """Yield the parts, client by client, sorted by name."""
        remarks = self._folder.remarks()
        sides = Sides(self.earlier_sides)
        self._counts = counts = SourceCounts()
        # `_read` fills this with the runs of consecutive rows, each as its top-level file or folder and its length.
        self.origins = {"train": [], "test": []}
        have_tests = all("test_x" in map(str.lower, names) for names in self._names.values())
        sources = RowSources(replace(self._hold_out, share=0) if have_tests else self._hold_out, self._task)
        sources.column = self._id_array or ""
        tests = dict[str, ClientPart]()
        for rows in sources.mark(self._read_clients(remarks, counts, tests)):
            if (test := tests.pop(rows.client, None)) is None:
                yield from rows.split(self._task, self._hold_out, sides)
                continue
            # A share of 0 holds nothing out, because this client's files bring their own test set.
            yield from replace(rows, later=None).split(self._task, HoldOut(0), sides)
            if rows.has_keys:
                keys = find_test_sources(test.x[:], test.y, None)
                test = replace(test, sources=hash_rows(test.x).view(np.int64) if keys is None else keys)
            yield test
        note_other_classes(counts.other, remarks)
        self.has_own_test = any(self.origins["test"])
        self.id_column = sources.id_column
        self.tests_latest = sources.tests_latest
        if sources.has_ids:
            remarks.drop(f"{SKIPPED_ARRAY} {sources.column}")
        self.notes = [*remarks.sentences(), *sources.describe(), *sides.describe_copies()]
        if self.has_own_test:
            self.notes = replace_source_kind(self.notes, "")

    def _read_clients(
        self, remarks: Remarks, counts: SourceCounts, tests: dict[str, ClientPart]
    ) -> Iterator[ClientRows]:
        """Yield each client's examples. If its files have a test set, that is added to `tests`."""
        # This notes a file that begins with the same examples as an earlier one, and so may be a copy.
        beginnings = Beginnings()
        paths_by_client = defaultdict[str, list[Path]](list)
        for key, path in self._folder.files.items():
            paths_by_client[self._folder.clients[key]].append(path)
        for client, paths in paths_by_client.items():
            contents = {
                path: content
                for path in paths
                if (content := self._read(path, remarks, beginnings, counts)) is not None
            }
            if own := {path: test for path, (_, test) in contents.items() if test is not None}:
                x, y, weights = join_parts([*own.values()])
                files = repeat_files([(path, len(test[1])) for path, test in own.items()])
                tests[client] = ClientPart(client, True, x, y, sample_weight=weights, files=files)
            if contents:
                yield join_rows([rows for rows, _ in contents.values()], client, str(paths[0]))

    def _read(
        self, path: Path, remarks: Remarks, beginnings: Beginnings, counts: SourceCounts
    ) -> tuple[ClientRows, Examples | None] | None:
        """Return a file's examples, and its test set if it has one; None if it is empty."""
        arrays = self._files.read(path)
        task = self._task
        if self._id_array and (ids := read_id_array(path, self._id_array, arrays["x"], self._hold_out)) is not None:
            arrays = {**arrays, SOURCES: ids}
        if self._skips_new_classes:
            arrays = _skip_new_classes(arrays, task.labels, counts)
        if arrays["x"].shape[:1] == arrays["y"].shape[:1] == (0,):
            remarks.name(WITHOUT_EXAMPLES, path.name)
            return None
        if ("test_x" in arrays) != ("test_y" in arrays):
            raise DataFileInvalid(
                f"{path} contains {', '.join(arrays)}: expected x and y, and test_x and test_y or neither"
            )
        if self.weighted and SAMPLE_WEIGHT not in arrays:
            raise DataFileInvalid(f"{path} has no {SAMPLE_WEIGHT}: expected it in all files, or in none")
        for name in self._names[path]:
            if name.lower() not in ARRAYS:
                remarks.name(f"{SKIPPED_ARRAY} {name}", path.name)
        x, y = checked_examples(task, str(path), arrays["x"], arrays["y"])
        beginnings.note_repeat(path.name, x, y, remarks)
        weights = checked_weights(task, str(path), arrays[SAMPLE_WEIGHT], len(y)) if self.weighted else None
        self.origins["train"].append((self._folder.origins[path], len(y)))
        counts.add(len(y), {})
        rows = ClientRows("", "", (x, y, weights), files=repeat_files([(path, len(y))]), sources=arrays.get(SOURCES))
        if "test_x" not in arrays:
            if TEST_WEIGHT in arrays or (self._has_test_weights and not self.weighted):
                raise DataFileInvalid(f"{path} has no test_x: expected a test set in each file, for {TEST_WEIGHT}")
            return rows, None
        test = checked_examples(task, f"{path}, test set", arrays["test_x"], arrays["test_y"])
        self.origins["test"].append((self._folder.origins[path], len(test[1])))
        counts.add(len(test[1]), {}, is_test=True)
        return rows, (*test, self._read_test_weights(path, arrays, len(test[1])))

    def _read_test_weights(self, path: Path, arrays: Mapping[str, Array], examples: int) -> Array | None:
        """Return the weights of a file's test set. If only training examples have any, its examples count alike."""
        if not self._has_test_weights:
            # Other files may hold weighted examples out, and all parts of a test set need the same tensors.
            return checked_weights(self._task, str(path), np.ones(examples), examples) if self.weighted else None
        if TEST_WEIGHT not in arrays:
            raise DataFileInvalid(f"{path} has no {TEST_WEIGHT}: expected it in all files, or in none")
        return checked_weights(self._task, f"{path}, test set", arrays[TEST_WEIGHT], examples)


def _skip_new_classes(arrays: dict[str, Array], labels: Sequence[str], counts: SourceCounts) -> dict[str, Array]:
    """Return a file's arrays without the examples of further classes, and count those.

    Invalid arrays stay as they are.
    """
    # `y` is the name of an array of labels, and `others` are the names of the arrays with the same rows.
    for y, *others in (("y", "x", SAMPLE_WEIGHT, SOURCES), ("test_y", "test_x", TEST_WEIGHT)):
        names = name_labels(arrays.get(y, np.empty(0)), labels)
        is_new = np.isin(names, Classes(labels).find_new(np.unique(names).tolist()))
        others = [name for name in others if name in arrays]
        if is_new.any() and all(arrays[name].shape[:1] == names.shape for name in others):
            counts.add(0, Counter(names[is_new].tolist()), is_test=y == "test_y")
            arrays = {**arrays, y: names[~is_new], **{name: arrays[name][~is_new] for name in others}}
            # Nothing is left of the file's test set, so the file counts as having none.
            if y == "test_y" and is_new.all():
                arrays = {name: array for name, array in arrays.items() if name not in (y, *others)}
    return arrays


def _assign_clients(folder: Path, paths: Sequence[str], remarks: Remarks) -> dict[str, str]:
    """Return the client of each file, by the first part of its path."""
    # `tops` has each path's first part, with a slash if that is a folder. `names` has the client's name for each.
    tops = {path: path.partition("/")[0] + "/" if "/" in path else path for path in paths}
    names = {top: top[:-1] if top.endswith("/") else strip_table_ending(top) for top in tops.values()}
    if len(names) > 1 and are_splits(names.values()):
        raise DataFileInvalid(
            f"{folder}: {listed([*names])} are parts of one data set: expected one file per client, or "
            "one table with --clients or --client-column. --public-test FILE names a test set"
        )
    clients = client_ids(names.values(), remarks)
    name, count = Counter(names.values()).most_common(1)[0]
    if count > 1:
        same = listed([top for top in names if names[top] == name])
        raise DataFileInvalid(f"{folder}: {same} belong to client {clients[name]}: expected one file per client")
    for top in filter(lambda top: top.endswith("/"), names):
        if is_held_out(names[top]):
            raise DataFileInvalid(
                f"{folder}: {top} may be a test set or a client: "
                "move it elsewhere, or rename it if its examples may be trained on"
            )
        remarks.name(FOLDERS, top)
    if tests := _find_test_files(paths, remarks):
        raise DataFileInvalid(f"{folder}: {tests[0]} {LIKE_A_TEST_SET}")
    return {path: clients[names[top]] for path, top in tops.items()}


def _find_test_files(paths: Sequence[str], remarks: Remarks) -> list[str]:
    """Return the files of a test or validation split, and add those that only resemble one to the remarks."""
    parts = {path: Path(strip_table_ending(path)).parts for path in paths}
    # Whether a name such as `test` means a split depends on the names next to it. So the names are collected for each
    # folder, and a file is a test file if any part of its path is such a split.
    siblings = defaultdict[tuple[str, ...], set[str]](set)
    for names in parts.values():
        for depth, name in enumerate(names):
            siblings[names[:depth]].add(name)
    held_out = {above: find_held_out(names) for above, names in siblings.items()}
    tests = []
    for path, names in parts.items():
        if any(name in held_out[names[:depth]] for depth, name in enumerate(names)):
            tests.append(path)
        elif any(map(resembles_held_out, names)):
            remarks.name(TRAINED_ON, path)
    return tests


def hash_file(path: Path) -> str:
    """Return a file's SHA-256, or that of a warehouse's files. Raises `DataFileInvalid` if a file is empty."""
    if path.is_dir():
        return hashlib.sha256(repr(hash_folder(path, path)).encode()).hexdigest()
    if not path.stat().st_size:
        raise DataFileInvalid(f"{path} is empty: expected a client's examples")
    return recall_hash(path)
