"""Read files that each have one class, such as images and sounds in folders of classes.

`class_layout.py` finds each file's client and class. `ClassFolders` then holds out whole files for the test set, and
encodes them one client at a time.

A file's *side* is whether it trains or tests. It keeps its side in later imports, so that no published model is tested
on files that it was trained on (ADR 61).

`SoundFolders` (`audio/source.py`) and `ImageClassFolders` (`images/class_folders.py`) are the subclasses. They are
*sources*: iterating over one yields a `ClientPart` with the training examples of each client, and one with its test
examples. `ClientSource` (`sources.py`) documents the attributes that are set here for the caller, such as `notes`.
Other terms:

- A `Sorted` is a file with its client, its class (`label`) and its `split`. The split is set only if the data come with
  their own folders or lists for training and testing.
- Without such a test split, the *hold-out* gives the `share` of files that test. A file's *draw* is a number from 0 to
  1 that follows from its content, and a new file tests if that is below the share. If the files have sources, these
  are divided instead (`holdout/recordings.py`).
- A file is *cut* into examples by the task's *input settings*, such as the length of a sound's clips. An example's
  *key* is a hash of its numbers, under which `earlier_sides` has its side in the task's earlier imports.
- `has_owners` is False if the files name no clients, so that Edgetrain has made some up. `options.owner` is set if a
  site or a device reads all files as its own.
- `Remarks` collects the messages about what was skipped or changed.
"""

import hashlib
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any, ClassVar, Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.memory import usable_memory
from edgetrain.common.text.remarks import Remarks
from edgetrain.datasets.class_layout import ClassFiles, Sorted, find_layout
from edgetrain.datasets.growth import Growth, compare_labels
from edgetrain.datasets.holdout.file_names import describe_names
from edgetrain.datasets.holdout.known_sides import UNKNOWN
from edgetrain.datasets.holdout.new_clients import ClientClasses, RecordingSource
from edgetrain.datasets.holdout.recordings import Recordings
from edgetrain.datasets.holdout.sides import Sides
from edgetrain.datasets.holdout.sources import NO_SOURCES
from edgetrain.datasets.holdout.train_test_split import ImportHoldOut, own_test_set
from edgetrain.datasets.opening import Folder, FolderOptions
from edgetrain.datasets.source_counts import SourceCounts
from edgetrain.datasets.sources import ClientPart, checked_examples
from edgetrain.datasets.splits import Split
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.inputs.base import InputSettings
from edgetrain.inputs.classes import Classes, note_other_classes
from edgetrain.inputs.declarations import find_encoding_settings, find_kind, find_settings
from edgetrain.inputs.examples import ExampleBatch, InputOrigin
from edgetrain.tasks.base import Task
from edgetrain.tasks.example_identity import Mask, hash_contents, hash_rows

#: A client's examples are in memory up to this many times while they are joined and stored.
COPIES: Final = 3


class ClassFolders(RecordingSource):
    """Files whose paths or a table give their classes. Each gives any number of examples, and is held out as a whole.

    A subclass sets `kind` and `files`, and may override `encode_file`, `add_copies` and `measure_file`.
    """

    #: The endings of the files, and what messages call them (`noun`).
    files: ClassVar[ClassFiles]
    #: How many of the examples just before one share a part of the file with it.
    overlap = 0

    def __init__(self, task: Task, folder: Path, options: FolderOptions) -> None:
        """Find the client and the class of each file in `folder` with `find_layout`, whose errors are passed on.

        Raises:
            UsageError: the task is not a classifier, or a test share is given for data with their own test split.
        """
        if task.kind != "classification":
            raise UsageError(f"task {task.name} is not a classifier, as {self.files.noun} in folders of classes need")
        layout = find_layout(
            folder, self.files, options.clients, options.owner, Classes(task.labels), options=options.labels
        )
        # The number of files of each class that the task lacks. An owner cannot change the task, and so skips those
        # files. Otherwise this stays empty, and `_number_classes` refuses them.
        new_classes: dict[str, int] = {}
        if options.skips_new_classes:
            counts = Counter(file.label for file in layout.files)
            new_classes = {label: counts[label] for label in Classes(task.labels).find_new(counts)}
            note_other_classes(new_classes, layout.remarks)
        # Files in a known but unsupported format, such as HEIC, count as unreadable too.
        unreadable = len(layout.damaged) + layout.remarks.count(*set(self.files.unsupported.values()))
        # An owner reports to the operator how many files it has used and left out.
        self._counts = SourceCounts(unlabelled=layout.unlabelled, unreadable=unreadable)
        for file in layout.files:
            is_new = file.label in new_classes
            self._counts.add(not is_new, {file.label: 1} if is_new else {}, is_test=file.split is Split.TEST)
        layout = replace(layout, files=[file for file in layout.files if file.label not in new_classes])
        self._task = task
        self._options = options
        self._damaged = layout.damaged
        self._finds_sources = options.labels.source_column != NO_SOURCES
        self.has_owners = layout.has_owners
        self._left_out = layout.remarks.sentences()
        self.notes = self._left_out
        self._by_client = defaultdict[str, list[Sorted]](list)
        for file in layout.files:
            self._by_client[file.client].append(file)
        # Whether the data have their own test split.
        self.has_own_test = any(file.split is Split.TEST for file in layout.files)
        if self.has_own_test and options.has_share and options.hold_out.share:
            raise own_test_set()
        self._hold_out = replace(options.hold_out, clients=len(self._by_client))

    def encode_file(self, path: Path, remarks: Remarks) -> Array:
        """Return a file's examples [n, ...], as a prediction encodes them. `remarks` gets the decoder's messages."""
        batches = [*self._cut_file(path, find_settings(self._task))]
        for note in (note for batch in batches for note in (*batch.notes, *batch.faults)):
            remarks.add(note, path.name)
        # The empty array gives the result its shape if the file has no examples.
        return np.concatenate([np.empty((0, *self._task.x.shape), np.float32), *(batch.x for batch in batches)])

    def add_copies(self, x: Array, remarks: Remarks) -> Array:  # noqa: ARG002 (for subclasses)
        """Return training examples. A subclass may put equally many altered copies after each (augmentation)."""
        return x

    def measure_file(self, path: Path) -> tuple[bytes, int]:
        """Return a digest of a file that is the same in another lossless format, and about its number of examples."""
        x = self.encode_file(path, Remarks())
        return hashlib.sha256(x.tobytes()).digest(), len(x)

    def _cut_file(self, path: Path, settings: InputSettings | None) -> Iterator[ExampleBatch]:
        """Yield a file's examples in batches, as the task's kind of input encodes them with these settings."""
        with path.open("rb") as file:
            origin = InputOrigin(str(path), options=self._options.input_options)
            yield from find_kind(self._task).encode.encode_file(settings, file, origin)

    def description(self) -> Mapping[str, Any]:
        """Return all that determines the parts: the files' hashes by client, and the settings of the hold-out."""
        hashes = {client: [*map(_describe_file, files)] for client, files in self._by_client.items()}
        described = {"kind": self.kind, "files": hashes, "hold_out": asdict(self._hold_out)}
        # Names decide the sources, and with them the sides.
        if self._finds_sources:
            named = [file.named for files in self._by_client.values() for file in files]
            described["names"] = hashlib.sha256(ascii(describe_names(named)).encode()).hexdigest()
        # Damaged files give no examples, but have to change the description: an import with the same description would
        # repeat the notes of the earlier one.
        if self._damaged:
            described["damaged"] = hashlib.sha256(ascii(self._damaged).encode()).hexdigest()
        return described

    def list_clients(self) -> set[str]:
        """Return the clients that have files, without reading any."""
        return {*self._by_client}

    def list_classes(self) -> ClientClasses:
        """Return the numbers of each client's classes, from which the base class chooses whole clients for testing.

        The result is empty if the data have their own test split, so that no client is chosen.
        """
        if self.has_own_test:
            return {}
        return {client: {*self._number_classes(files).tolist()} for client, files in self._by_client.items()}

    def __len__(self) -> int:
        """Return the largest possible number of parts: a training and a test part for each client."""
        return 2 * len(self._by_client)

    def __iter__(self) -> Iterator[ClientPart]:
        """Yield the parts, client by client."""
        seen = Remarks()
        sides = Sides(self.earlier_sides)
        # `_earlier` has the other input settings of the task's earlier data. `_choose_test` removes a setting from
        # `_untraced` when it recognises a file that is cut with it.
        self._earlier = self.restore_settings(find_encoding_settings(self._task))
        self._untraced = [*self._earlier]
        # Made-up clients are treated as one pool, so that no side depends on how the files were spread.
        if not self.has_owners:
            sides.pooled = sum(map(len, self._by_client.values()))
        ordered = [file for _, files in sorted(self._by_client.items()) for file in files]
        measures = [self.measure_file(file.path) for file in ordered]
        found = Recordings(ordered, self._number_classes(ordered), measures, self._hold_out, has_owners=self.has_owners)
        if self._finds_sources:
            found.find_sources()
        self.tests_latest = bool(found.is_cut.any())
        end = 0
        for client, files in sorted(self._by_client.items()):
            rows = np.arange(end, end := end + len(files))
            tested = self._choose_test(sides, client, rows, found)
            # The training part comes first. A file that is cut gives its start to that, and its end to the test part.
            for held_out, chosen in ((False, ~tested | found.is_cut[rows]), (True, tested)):
                part = self._read_part(client, found, rows[chosen], tested[chosen], seen, held_out=held_out)
                if part is not None:
                    yield part
        # True if there were other settings, and files were recognised under every one of them.
        self.has_traced_sides = bool(self._earlier) and not self._untraced
        self.notes = [*self._left_out, *seen.sentences(), *sides.describe_copies(), *found.describe(self.files.noun)]

    def _number_classes(self, files: list[Sorted]) -> Array:
        """Return the number of each file's class, or raise `DataFileInvalid` if the task lacks one."""
        classes = Classes(self._task.labels)
        for file in files:
            if classes.number_of(file.label) is None:
                # The error names the folder if that gives the class, and otherwise the file.
                where = file.path.parent if file.label in file.path.parent.parts else file.path
                raise DataFileInvalid(f"{where}: {classes.refusal(file.label)}")
        return np.array([classes.number_of(file.label) for file in files], np.int32)

    def _choose_test(self, sides: Sides, client: str, rows: Array, found: Recordings) -> Mask:
        """Return for each of a client's files whether it is held out for testing, or its end if it is cut.

        A file keeps the side that it had in an earlier import, even if that import had other input settings.
        """
        hold_out = self._hold_out
        if not found.is_drawn:
            return np.asarray(found.is_test[rows])
        # In a task for private runs, one client's sides must not depend on another's data. So only the client's own
        # earlier examples are looked up.
        is_apart = isinstance(hold_out, ImportHoldOut) and hold_out.is_apart and self.has_owners
        earlier = np.full(len(rows), UNKNOWN)
        # Earlier imports remember examples, not files. So a file is cut again with each of their settings.
        all_settings = (find_settings(self._task), *self._earlier) if len(self.earlier_sides) else ()
        for settings in all_settings:
            file_sides = [
                self._find_side(found.files[row].path, settings, client if is_apart else None, at_end=found.is_cut[row])
                for row in rows.tolist()
            ]
            # The sides are ordered training, validation, test, unknown. So a known side wins, and training wins over
            # test.
            earlier = np.minimum(earlier, file_sides)
            # At least one file was recognised with these settings.
            if min(file_sides) != UNKNOWN and settings in self._untraced:
                self._untraced.remove(settings)
        return found.choose_test(sides, client, rows, earlier)

    def _find_side(self, path: Path, settings: InputSettings | None, owner: str | None, *, at_end: bool) -> int:
        """Return the side that a file, or its end, had when it was cut with these settings, even if it has grown since.

        The result is `UNKNOWN` if none of its examples is known. With an `owner`, only that client's earlier examples
        count.
        """
        # Constant examples, such as silence, may be in other files too. They count only if the file has no others.
        varying = list[int]()
        constant = list[int]()
        for batch in self._cut_file(path, settings):
            for example, key in zip(batch.x, hash_rows(batch.x).tolist(), strict=True):
                # `ptp` is the maximum minus the minimum, which is 0 for a constant example.
                if np.ptp(example):
                    varying.append(key)
                else:
                    constant.append(key)
        sides = self.earlier_sides.find(np.array(varying or constant, np.uint64), owner=owner)["side"]
        known = sides[sides != UNKNOWN]
        return int(known[-1 if at_end else len(known) // 2]) if len(known) else UNKNOWN

    def _read_part(
        self, client: str, found: Recordings, rows: Array, tested: Mask, seen: Remarks, *, held_out: bool
    ) -> ClientPart | None:
        """Return one side's examples of the files at these `rows`, or None if they have none."""
        files = [found.files[row] for row in rows.tolist()]
        where = f"the {self.files.noun} of {client or 'the test split'}"
        # `trains` is False if the files are only measured. All files of one of the `test_clients` become test examples.
        is_training = self._options.trains and not held_out and client not in self.test_clients
        examples = list[Array]()
        size = 0
        room = usable_memory() // COPIES
        sources = list[Array]()
        for file, row, is_tested in zip(files, rows.tolist(), tested.tolist(), strict=True):
            x = self.encode_file(file.path, Remarks() if held_out and found.is_cut[row] else seen)
            x, keys = found.select_side(row, x, self.overlap, is_tested=is_tested, held_out=held_out)
            examples.append(self.add_copies(x, seen) if is_training and len(x) else x)
            sources.append(np.repeat(keys, len(examples[-1]) // max(len(x), 1)))
            size += examples[-1].nbytes
            if size > room:
                raise DataFileInvalid(
                    f"{where} give more than {room // 10**6:,} MB of examples, "
                    "which is all that fits into this machine's memory: move some to another folder"
                )
        counts = [*map(len, examples)]
        persons = None
        if not any(counts):
            return None
        # All examples of one file get the same number in `persons`, a hash of their content, so that a site or a device
        # treats them as one unit.
        if self._options.owner is not None:
            # `origins` has the client to which an import would give each file, with the file's number of examples.
            origins = [(file.origin, count) for file, count in zip(files, counts, strict=True)]
            self.origins = {**self.origins, "test" if held_out else "train": origins}
            persons = np.repeat(hash_contents(x.tobytes() for x in examples).view(np.int64), counts)
        x, labels = checked_examples(
            self._task, where, np.concatenate(examples), np.repeat(found.classes[rows], counts)
        )
        paths = np.repeat(np.array([file.path for file in files], object), counts)
        joined = np.concatenate(sources) if found.has_sources else None
        return ClientPart(client, held_out, x, labels, persons=persons, files=paths, sources=joined)


def _describe_file(file: Sorted) -> list[str]:
    """Return a file's class, its hash, and its split if it has one."""
    described = [file.label, hashlib.sha256(file.path.read_bytes()).hexdigest()]
    return described if file.split is None else [*described, str(file.split)]


def find_class_growth(task: Task, folder: Folder, files: ClassFiles) -> Growth:
    """Return the classes in the `folder` that the task lacks, with their numbers of files.

    The `Growth` is empty if the task is not a classifier. `files` says which files count.
    """
    if task.kind != "classification":
        return Growth()
    layout = find_layout(
        folder.path, files, folder.options.clients, classes=Classes(task.labels), options=folder.options.labels
    )
    return compare_labels(task, Counter(one.label for one in layout.files))
