"""Add examples to a device's training data, for `Device.add`.

One bad file would stop training. So the new files are first read by training's own readers in a temporary *trial*
folder: by themselves, and the first time also together with the earlier files. Only then are they stored.

`data` is the folder that the device trains on, and `settings` are the owner's settings for reading it. A `predictor`
runs the device's current version, and has the task's description, `spec`. `example_files.py` and `example_boxes.py`
convert the caller's rows and labels into files, which are passed around as a mapping from a relative path to the
content. A *format* is a way to store labelled examples, such as `csv`, `images` or `coco`.
"""

import filecmp
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

from edgetrain import limits
from edgetrain.clients.device.data import DataFolder, as_in_a_policy, open_undivided
from edgetrain.clients.device.files import UNFINISHED
from edgetrain.clients.device.keeping import DRAFT
from edgetrain.clients.shared.data import read_opened_examples
from edgetrain.common.locks import locked
from edgetrain.common.text.folders import files_below, folders_in
from edgetrain.common.text.names import listed
from edgetrain.common.whole_files import remove_path, sync_names, sync_to_disk
from edgetrain.contracts import SiteData, TaskSpec
from edgetrain.datasets.one_client import for_the_owner, make_reader_task
from edgetrain.datasets.opening import BOXES
from edgetrain.datasets.splits import Split, splits_among_classes
from edgetrain.errors import DataFileInvalid, InputInvalid, UsageError
from edgetrain.inputs.declarations import find_kind
from edgetrain.inputs.logs.spec import LOGS
from edgetrain.models.inference.predictor import Predictor
from edgetrain.owners.device.example_boxes import are_boxes, convert_boxes
from edgetrain.owners.device.example_files import ExampleFiles, convert_examples, name_typed_csv

#: New rows are added to an earlier CSV file while it is smaller than this. The whole file is replaced each time, so
#: that no reader sees half a row.
MAX_JOINED_BYTES: Final = 32 * limits.KIB


class ExampleFolder:
    """Adds examples to a folder, while other threads and processes may do so, or train on it."""

    def __init__(self) -> None:
        #: The folder, the settings and the task for which `_check_together` has last succeeded.
        self._checked: tuple[Path, SiteData, TaskSpec] | None = None

    def add(
        self, data: Path, settings: SiteData, predictor: Predictor | None, rows: Any, labels: Any
    ) -> tuple[Path, ...]:
        """Check new examples, store them in the folder `data`, and return the written files. This is `Device.add`.

        `rows` are the inputs, such as rows of a table or images. `predictor` is that of the running version. Without
        one the task is unknown, so only the files' form is checked.
        """
        spec = None if predictor is None else predictor.spec
        if spec is not None and spec.reads_own_data:
            raise UsageError(f"the trainer of task {spec.task} reads its own files: write them to {data} in its format")
        if not data.is_dir():
            raise UsageError(f"the device trains on {data}, which is not a folder: train on a folder")
        try:
            with locked(data):  # only one thread or process adds examples at a time
                return _store(data, self._prepare_files(data, settings, predictor, rows, labels))
        except OSError as error:
            raise UsageError(
                f"the examples cannot be stored in {data} ({error.strerror or error}): "
                "expected a writable folder with free space"
            ) from error

    def _prepare_files(
        self, data: Path, settings: SiteData, predictor: Predictor | None, rows: Any, labels: Any
    ) -> Mapping[str, bytes]:
        """Convert the examples into files, check them, and return their contents by their paths below `data`.

        Nothing is written to `data`. A detector's files are not read in a trial folder: `convert_boxes` checks them.
        """
        spec = None if predictor is None else predictor.spec
        classes = () if predictor is None else predictor.interface.labels
        # `present` is the format of the examples that the folder has already, or None if it has none.
        formats = open_undivided(data, settings).formats(None if spec is None else make_reader_task(spec))
        present = formats[0] if formats else None
        # Without a version, only the labels can show whether the examples are a detector's.
        is_detector = are_boxes(labels) if predictor is None else predictor.detector is not None
        if is_detector:
            boxes = convert_boxes(rows, labels, data, classes)
            # `BOXES` has the formats of annotations. A folder that has only images without objects shows none of them.
            if present in BOXES:
                _require_format(data, present, boxes)
            return boxes.files
        new = convert_examples(rows, labels, predictor, settings, present)
        _check_alone(new, settings, spec)
        _require_format(data, present, new)
        place = _choose_place(data, classes)
        # Only rows of a table have a header. They are appended to an earlier file, if one has room.
        files = new.files if new.header is None else _join_rows(data / place, new, settings, spec)
        files = {f"{place}{name}": body for name, body in files.items()}
        # This check reads all earlier files, so it runs only once for a folder, its settings and the task.
        if spec is not None and present is not None and self._checked != (data, settings, spec):
            _check_together(data, files, settings, spec)
            self._checked = data, settings, spec
        return files


def _require_format(data: Path, present: str | None, new: ExampleFiles) -> None:
    """Raise `InputInvalid` if the folder has examples in another format (`present`) than the new ones."""
    if present not in (None, new.format):
        raise InputInvalid(
            f"the examples in {data} have the format {present}, and the new ones {new.format}: "
            "training reads only one, so give them in that form"
        )


def _choose_place(data: Path, classes: tuple[str, ...]) -> str:
    """Return the beginning of new files' paths: the subfolder for training, such as `train/`, or else "".

    A subfolder with the name of one of the task's `classes` is never taken for it.
    """
    splits = splits_among_classes([folder.name for folder in folders_in(data) if folder.name not in classes])
    return next((f"{name}/" for name, split in splits.items() if split is Split.TRAINING), "")


@contextmanager
def _open_trial(files: Mapping[str, bytes], earlier: Path | None = None) -> Iterator[Path]:
    """Yield a temporary folder with new files, and with links to those of an `earlier` folder.

    A new file replaces an earlier one of the same name. A `DataFileInvalid` from the block becomes an `InputInvalid`,
    whose message says "the input" or names `earlier` in place of the temporary paths.
    """
    with tempfile.TemporaryDirectory(prefix="edgetrain-") as temporary:
        trial = Path(temporary).resolve()
        links = {} if earlier is None else {str(file.relative_to(earlier)): file for file in files_below(earlier)}
        for name in {*links, *files}:
            (trial / name).parent.mkdir(parents=True, exist_ok=True)
            if name in files:
                (trial / name).write_bytes(files[name])
            else:
                (trial / name).symlink_to(links[name])
        try:
            yield trial
        except DataFileInvalid as error:
            message = str(error)
            for name in files:
                message = message.replace(str(trial / name), "the input").replace(name, "the input")
            raise InputInvalid(
                f"nothing was added: {message.replace(str(trial), str(earlier or 'the input'))}"
            ) from error


def _check_alone(new: ExampleFiles, settings: SiteData, spec: TaskSpec | None) -> None:
    """Read only the new files, and raise `InputInvalid` unless training would use all their examples."""
    with _open_trial(new.files) as trial:
        if spec is None:
            if new.format in ("csv", "npz"):  # images and sounds have been opened
                # Opening the folder is the check: without a task, only the files' form can be checked.
                DataFolder(trial, lambda _: None, settings)
            return
        read = read_opened_examples(open_undivided(trial, settings), spec, settings, as_in_a_policy)
        # `read.files` has the file of each example, so a file that is missing there has given no example.
        lacks_file = read.files is not None and len({*read.files}) < len(new.files)
        if len(read.x) < new.count or (lacks_file and not _joins_files(spec)):
            raise DataFileInvalid(". ".join(["training would skip some examples", *read.notes]))


def _check_together(data: Path, files: Mapping[str, bytes], settings: SiteData, spec: TaskSpec) -> None:
    """Raise `InputInvalid` unless training takes both the new files and those that it took before.

    A reader chooses one layout for a whole folder. So it may skip files that it can read by themselves, if they are
    next to files in another layout.
    """
    if not any(files_below(data)):
        return
    before = [file.relative_to(data) for file in _list_used_files(data, settings, spec)]
    with _open_trial(files, data) as trial:
        used = _list_used_files(trial, settings, spec)
        skipped = {trial / name for name in (*map(str, before), *files)} - used
        # A skipped file is no loss if it is a copy of one that is used.
        lost = [file for file in skipped if not any(filecmp.cmp(file, other, shallow=False) for other in used)]
        if lost and not _joins_files(spec):
            raise DataFileInvalid(
                f"{data} has another layout, so training would skip {listed(sorted(file.name for file in lost))}: "
                "write the files in that layout, or keep one folder for each class"
            )


def _joins_files(spec: TaskSpec) -> bool:
    """Return whether training may read several files as one recording, whose examples then name only one of them."""
    return find_kind(spec) is LOGS


def _list_used_files(data: Path, settings: SiteData, spec: TaskSpec) -> set[Path]:
    """Return the files in a folder from which training would get at least one example."""
    with for_the_owner(as_in_a_policy):
        parts = open_undivided(data, settings).source(make_reader_task(spec))
        return {file for part in parts if part.files is not None for file in part.files}


def _join_rows(folder: Path, new: ExampleFiles, settings: SiteData, spec: TaskSpec | None) -> Mapping[str, bytes]:
    """Return the one CSV file to write for new rows, by its name in `folder`.

    It is the latest file with the same header, extended by the new rows. If there is none, or that one is full or was
    edited, it is a new file with the next number.
    """
    (body,) = new.files.values()
    header = new.header or b""
    # The files are numbered with six digits, so the last name is the latest file.
    latest = max(folder.glob(name_typed_csv(header, "[0-9]" * 6)), default=None)
    if latest is not None and latest.stat().st_size < MAX_JOINED_BYTES:
        earlier = latest.read_bytes()
        if earlier.startswith(header) and earlier.endswith(b"\n"):  # the owner may have edited it
            joined = {latest.name: earlier + body.removeprefix(header)}
            _check_alone(ExampleFiles(new.format, joined), settings, spec)
            return joined
    number = 1 if latest is None else int(latest.stem.rpartition("-")[2]) + 1
    return {name_typed_csv(header, f"{number:06}"): body}


def _store(data: Path, files: Mapping[str, bytes]) -> tuple[Path, ...]:
    """Write all files under hidden names, rename them in their order, and return their paths.

    Training skips hidden files, so it never reads half a file. No file is renamed unless all could be written.
    """
    drafts = {data / f"{DRAFT}{at}{UNFINISHED}": name for at, name in enumerate(files)}
    try:
        for draft, name in drafts.items():
            (data / name).parent.mkdir(exist_ok=True)
            draft.write_bytes(files[name])
            sync_to_disk(draft)
        for draft, name in drafts.items():
            draft.replace(data / name)
            sync_names((data / name).parent)
    finally:
        for draft in drafts:
            remove_path(draft)
    return tuple(data / name for name in files)
