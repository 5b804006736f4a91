"""The result of building a task's program, and the cache in which such results are kept.

A *program* is a task's model, compiled for training. This module gives it two hashes:

- Its *id* (`program_id_of`) is a hash of its files. An unchanged task has to give the same files, because sites approve
  a program by a hash of its program file and its `task.json` (`edgetrain.contracts.program_hash`).
- Its *key* (`entry_key`) is a hash of what went into the build, and names its entry in the cache. An entry is a folder
  with the program's files and `build.json`.
"""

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
from edgetrain.common.text.python_sources import digest_of, read_sources
from edgetrain.common.whole_files import create_folder, write_files
from edgetrain.contracts import DataIndex, TaskSpec
from edgetrain.errors import DataFileInvalid
from edgetrain.models.delivery import NO_FILES, Delivery
from edgetrain.models.inference.raw_inputs import add_column_names, mark_arrays
from edgetrain.tasks.base import Task
from edgetrain.tasks.files.loading import SOURCE_SHA256

#: The hex digits of a SHA-256 that are kept in an id or a key.
ID_DIGITS: Final = 32
#: Packages whose version affects a program; TensorFlow has two names.
PACKAGES: Final = ("tensorflow", "tensorflow-cpu", "keras", "numpy")
#: The attributes of a built-in task that a data import or a user's code may change. They are part of the key, because
#: the task's source does not show them.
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
#: The file of a cache entry with the program's id, remarks and backbones.
RECORD: Final = "build.json"


@dataclass(frozen=True)
class Ids:
    """The numbers in an example that an embedding layer uses as ids.

    `layer` is the layer's name for messages, and `rows` the size of its table. `places` are positions in the flattened
    example.
    """

    layer: str
    rows: int
    places: tuple[int, ...]


@dataclass(frozen=True)
class BuiltProgram:
    """A training program with its initial weights and `task.json`.

    `files` has their bytes by the names in `edgetrain.keys`. It also has the template for freezing the model with
    trained weights, unless the model cannot be frozen; for a detector `detector.json`; and for a pretrained backbone
    its `LICENSE`. `task` and `model` are names, and `spec` is the parsed `task.json`.

    `key` is the program's name in the cache, or None if that is not known or the files were changed after the build.
    `ids` are the inputs of its embeddings, and are known only for the tasks of users.
    """

    task: str
    model: str
    program_id: str
    spec: TaskSpec
    files: Mapping[str, bytes]
    key: str | None = field(default=None, compare=False)
    ids: tuple[Ids, ...] = field(default=(), compare=False)
    #: Notes for the user from the conversion of their model.
    remarks: tuple[str, ...] = field(default=(), compare=False)
    #: The further files that a task's own training code names. They are not among `files`.
    delivery: Delivery = field(default=NO_FILES, compare=False)
    #: The names of the pretrained backbones in the model.
    backbones: tuple[str, ...] = field(default=(), compare=False)
    #: A Keras model's `ARCHITECTURE_FILE`.
    #: It is not among `files`, because Keras describes one model with varying bytes.
    architecture: bytes | None = field(default=None, compare=False, repr=False)

    def for_data(self, index: DataIndex | None) -> "BuiltProgram":
        """Return the program with the data's column names in its `task.json`.

        Devices and predictions need them to read tables.
        """
        return self._with_spec(add_column_names(self.spec, index))

    def for_task(self, task: Task, index: DataIndex | None = None) -> "BuiltProgram":
        """Return the program with what sites need to read tables for a task that declares no `columns`.

        That is the name of the label column and the names of the inputs. Its `task.json` also records whether examples
        that look like images were imported as arrays.
        """
        spec = add_input_names(mark_arrays(self.spec, index), task)
        # The label column is left out for the default name, which `Task` has.
        if spec.input_spec.columns is None and task.kind == "classification" and task.label_column != Task.label_column:
            spec = spec.with_input(label_column=task.label_column)
        return self._with_spec(spec)

    def _with_spec(self, spec: TaskSpec) -> "BuiltProgram":
        """Return the program with this `task.json`. A change gives it a new id."""
        if spec == self.spec:
            return self
        files = {**self.files, keys.SPEC_FILE: (spec.model_dump_json(indent=2) + "\n").encode()}
        return replace(self, program_id=program_id_of(files), spec=spec, files=files, key=None)

    def check_ids(self, where: str, x: Any) -> None:
        """Check that embeddings have a row for each id in these examples.

        Raises:
            DataFileInvalid: an id has no row. The message calls the examples `where`.
        """
        for ids in self.ids:
            # `values` is [examples, places]: the numbers that this embedding looks up.
            # `x` may be a lazy array, which `x[:]` reads.
            values = x[:].reshape(len(x), -1)[:, ids.places]
            wrong = values[(values < 0) | (values >= ids.rows) | (values % 1 != 0)]
            if wrong.size:
                raise DataFileInvalid(
                    f"{where} has the id {wrong[0]:.10g}, and {ids.layer} has {ids.rows:,} rows: "
                    f"expected whole numbers from 0 to {ids.rows - 1}, or a larger input_dim"
                )


def task_sha256(task: Task) -> str | None:
    """Return the SHA-256 of the sources that define a task, in hex, or None if they are not available.

    For a task's file, these are the sources as they were executed, even if the file has changed since.
    """
    module = type(task).__module__
    executed_sha256: str | None = vars(sys.modules[module]).get(SOURCE_SHA256)
    if executed_sha256 is not None:
        return executed_sha256
    try:
        file = Path(inspect.getfile(type(task)))
    except OSError, TypeError:
        return None
    return digest_of(read_sources(file, module)) if file.is_file() else None


def entry_key(task: Task, model: str, fingerprint: str | None = None) -> str:
    """Return a program's name in the cache: a hash of everything that affects it. This needs no TensorFlow.

    Args:
        task: The task.
        model: The name of one of its models.
        fingerprint: The checksum of the traced model (`edgetrain.tasks.compiler.fingerprints`). A user's model needs
            one, because it may depend on anything. A built-in model follows from its task's source and `SETTINGS`.
    """
    task = task.with_model(model)
    # These are Edgetrain's own sources that take part in a build, so any change in them gives new keys.
    sources = read_files(CHECKOUT, artifacts.PROGRAM)
    digests = {name: hashlib.sha256(body).hexdigest() for name, body in sources.items()}
    identity = fingerprint or [
        task_sha256(task),
        type(task).__qualname__,
        *(repr(getattr(task, name)) for name in SETTINGS),
    ]
    return _digest({"model": model, "task": identity, "sources": digests, "packages": _versions()})


def _versions() -> dict[str, str]:
    """Return the installed version of each of `PACKAGES`, or `none`."""
    versions = {}
    for package in PACKAGES:
        try:
            versions[package] = metadata.version(package)
        except metadata.PackageNotFoundError:
            versions[package] = "none"
    return versions


def read_entry(entry: Path, task: str, model: str) -> BuiltProgram | None:
    """Return the program in a cache entry's folder, or None if the entry is missing or damaged."""
    try:
        files = {path.name: path.read_bytes() for path in entry.iterdir()}
        record = json.loads(files.pop(RECORD))
        architecture = files.pop(keys.ARCHITECTURE_FILE, None)
        program_id = record["program_id"]
        remarks = tuple(record["remarks"])
        # The id is a hash of the files, so a mismatch shows that one is damaged or missing.
        if program_id != program_id_of(files):
            return None
        spec = TaskSpec.model_validate_json(files[keys.SPEC_FILE])
        built = BuiltProgram(task, model, program_id, spec, files, remarks=remarks, architecture=architecture)
        return replace(built, backbones=tuple(record["backbones"]))
    except OSError, ValueError, KeyError, TypeError:
        return None


def write_entry(entry: Path, built: BuiltProgram) -> None:
    """Write an entry atomically. An existing one is kept, unless it is damaged."""
    record = {"program_id": built.program_id, "remarks": built.remarks, "backbones": built.backbones}
    with create_folder(entry) as unfinished:
        unfinished.chmod(0o700)  # a program may have values from its user's data
        write_files(unfinished, {**built.files, RECORD: json.dumps(record).encode()})
        if built.architecture is not None:
            write_files(unfinished, {keys.ARCHITECTURE_FILE: built.architecture})
        # At the end of the block, the folder is renamed to `entry` unless that exists. So a damaged one is removed
        # first.
        if entry.exists() and read_entry(entry, built.task, built.model) is None:
            shutil.rmtree(entry, ignore_errors=True)


def add_input_names(spec: TaskSpec, task: Task) -> TaskSpec:
    """Return the spec with the names of the model's inputs, if each input is one number and it has no `columns`."""
    # Only a task that was made from a model's file has `shapes`. It has names if the model has several inputs.
    names = getattr(getattr(task, "shapes", None), "inputs", ())
    return spec.with_input(names=names) if len(names) == task.x.size and spec.input_spec.columns is None else spec


def program_id_of(files: Mapping[str, bytes]) -> str:
    """Return the id of the program with these files, which is a hash of their bytes.

    The file with licence notices is left out, so that adding a notice does not change the id of a stored program.
    """
    return _digest(
        {name: hashlib.sha256(body).hexdigest() for name, body in files.items() if name != keys.NOTICES_FILE}
    )


def _digest(document: Mapping[str, Any]) -> str:
    return hashlib.sha256(json.dumps(document, sort_keys=True).encode()).hexdigest()[:ID_DIGITS]
