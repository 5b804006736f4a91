"""The result of building a task's program, and the cache folder for such results."""

import hashlib
import inspect
import json
import shutil
import sys
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from importlib import metadata
from pathlib import Path
from typing import Any, Final

from edgetrain import keys
from edgetrain.common.application import artifacts
from edgetrain.common.application.files import CHECKOUT
from edgetrain.common.application.sources import read_files
from edgetrain.common.delivery import NO_FILES, Delivery
from edgetrain.common.text.python_sources import digest_of, read_sources
from edgetrain.common.whole_files import create_folder, write_files
from edgetrain.contracts import INPUT_NAMES, LABEL_COLUMN, TABLE_COLUMNS, DataIndex, TaskSpec
from edgetrain.errors import DataFileInvalid
from edgetrain.models.inference.raw_inputs import add_column_names, make_from_arrays_entry
from edgetrain.tasks.base import Task
from edgetrain.tasks.files.loading import SOURCE_SHA256

#: Hex digits of the SHA-256 that is used as a program's id.
ID_DIGITS: Final = 32
#: Packages whose version affects a program; TensorFlow has two names.
PACKAGES: Final = ("tensorflow", "tensorflow-cpu", "keras", "numpy")
#: Attributes that imports and programs may change in one of Edgetrain's tasks.
SETTINGS: Final = (
    "labels",
    "x",
    "y",
    "client",
    "metrics",
    "program_batch",
    "class_weight",
    "class_thresholds",
    "weighted",
    "average_boxes",
)
RECORD: Final = "build.json"


@dataclass(frozen=True)
class Ids:
    """The `places` in an example, counted through all its axes,
    whose numbers choose one of the `rows` of an embedding `layer`.
    """

    layer: str
    rows: int
    places: tuple[int, ...]


@dataclass(frozen=True)
class BuiltProgram:
    """A training program with its initial weights and `task.json`; the keys of `files` are names from `edgetrain.keys`.

    Unless the model cannot be frozen, there is also the template for freezing it with trained weights,
    and for a detector `detector.json`.
    A model with a pretrained backbone has its `LICENSE`. `key` is its name in the cache.
    `ids` are known for the tasks of users.
    """

    task: str
    model: str
    program_id: str
    spec: TaskSpec
    files: Mapping[str, bytes]
    key: str | None = field(default=None, compare=False)
    ids: tuple[Ids, ...] = field(default=(), compare=False)
    #: What the conversion of a user's model had to say.
    remarks: tuple[str, ...] = field(default=(), compare=False)
    #: Has the files that a trainer names, which are not among `files`.
    delivery: Delivery = field(default=NO_FILES, compare=False)
    #: The names of the pretrained backbones in the model.
    backbones: tuple[str, ...] = field(default=(), compare=False)
    #: A Keras model's `ARCHITECTURE_FILE`.
    #: It is not among `files`, because Keras describes one model with varying bytes.
    architecture: bytes | None = field(default=None, compare=False, repr=False)

    def for_data(self, index: DataIndex | None) -> "BuiltProgram":
        """Return the program with the names of the data's columns in its `task.json`,
        so that devices and predictions can read tables.
        """
        return self._with(add_column_names(self.spec, index))

    def for_task(self, task: Task, index: DataIndex | None = None) -> "BuiltProgram":
        """Return the program with what sites need to read tables without `columns`:
        the labels' column, and the inputs' names.

        It also says whether examples that look like images were arrays.
        """
        known = self.spec.preprocessing | make_from_arrays_entry(self.spec, index)
        if TABLE_COLUMNS not in known:
            if task.kind == "classification" and task.label_column != Task.label_column:
                known[LABEL_COLUMN] = task.label_column
            known |= make_input_names_entry(task)
        return self._with(known)

    def _with(self, known: dict[str, Any]) -> "BuiltProgram":
        if known == self.spec.preprocessing:
            return self
        spec = self.spec.model_copy(update={"preprocessing": known})
        files = {**self.files, keys.SPEC_FILE: (spec.model_dump_json(indent=2) + "\n").encode()}
        return replace(self, program_id=program_id_of(files), spec=spec, files=files, key=None)

    def check_ids(self, where: str, x: Any) -> None:
        """Check that embeddings have a row for each id in these examples.

        Raises:
            DataFileInvalid: one has not.
        """
        for ids in self.ids:
            values = x[:].reshape(len(x), -1)[:, ids.places]
            wrong = values[(values < 0) | (values >= ids.rows) | (values % 1 != 0)]
            if wrong.size:
                raise DataFileInvalid(
                    f"{where} has the id {wrong[0]:.10g}, and {ids.layer} has {ids.rows:,} rows: "
                    f"expected whole numbers from 0 to {ids.rows - 1}, or a larger input_dim"
                )


def task_sha256(task: Task) -> str | None:
    """Return the SHA-256 of the sources that define a task, in hex, as they were when executed;
    None if they are not available.
    """
    module = type(task).__module__
    run: str | None = vars(sys.modules[module]).get(SOURCE_SHA256)
    if run is not None:
        return run
    try:
        file = Path(inspect.getfile(type(task)))
    except (OSError, TypeError):
        return None
    return digest_of(read_sources(file, module)) if file.is_file() else None


def entry_key(task: Task, model: str, fingerprint: str | None = None) -> str:
    """Return a hash of everything that affects the program, without importing TensorFlow.

    A user's model may depend on anything, so it needs its `fingerprint`.
    One of Edgetrain's follows from the task's source and settings.
    """
    task = task.with_model(model)
    sources = read_files(CHECKOUT, artifacts.PROGRAM)
    digests = {name: hashlib.sha256(body).hexdigest() for name, body in sources.items()}
    own = fingerprint or [task_sha256(task), type(task).__qualname__, *(repr(getattr(task, name)) for name in SETTINGS)]
    return _digest({"model": model, "task": own, "sources": digests, "packages": _versions()})


def _versions() -> dict[str, str]:
    versions = {}
    for package in PACKAGES:
        try:
            versions[package] = metadata.version(package)
        except metadata.PackageNotFoundError:
            versions[package] = "none"
    return versions


def read_entry(entry: Path, task: str, model: str) -> BuiltProgram | None:
    """Return the entry, or None if there is none or it is damaged."""
    try:
        files = {path.name: path.read_bytes() for path in entry.iterdir()}
        record = json.loads(files.pop(RECORD))
        architecture = files.pop(keys.ARCHITECTURE_FILE, None)
        program_id = record["program_id"]
        remarks = tuple(record["remarks"])
        if program_id != program_id_of(files):
            return None
        spec = TaskSpec.model_validate_json(files[keys.SPEC_FILE])
        built = BuiltProgram(task, model, program_id, spec, files, remarks=remarks, architecture=architecture)
        return replace(built, backbones=tuple(record["backbones"]))
    except (OSError, ValueError, KeyError, TypeError):
        return None


def write_entry(entry: Path, built: BuiltProgram) -> None:
    """Write an entry atomically. An existing one is kept, unless it is damaged."""
    record = {"program_id": built.program_id, "remarks": built.remarks, "backbones": built.backbones}
    with create_folder(entry) as unfinished:
        unfinished.chmod(0o700)  # a program may have values from its user's data
        write_files(unfinished, {**built.files, RECORD: json.dumps(record).encode()})
        if built.architecture is not None:
            write_files(unfinished, {keys.ARCHITECTURE_FILE: built.architecture})
        if entry.exists() and read_entry(entry, built.task, built.model) is None:
            shutil.rmtree(entry, ignore_errors=True)


def make_input_names_entry(task: Task) -> dict[str, list[str]]:
    """Return the `preprocessing` entry with the names of a model's inputs,
    if each is one number and the task has no `columns`.
    """
    names = getattr(getattr(task, "shapes", None), "inputs", ())
    return {INPUT_NAMES: [*names]} if len(names) == task.x.size and TABLE_COLUMNS not in task.preprocessing else {}


def program_id_of(files: Mapping[str, bytes]) -> str:
    """Return the id of the program with these files, which is a hash of their bytes."""
    return _digest(
        {name: hashlib.sha256(body).hexdigest() for name, body in files.items() if name != keys.NOTICES_FILE}
    )


def _digest(document: Mapping[str, Any]) -> str:
    return hashlib.sha256(json.dumps(document, sort_keys=True).encode()).hexdigest()[:ID_DIGITS]
