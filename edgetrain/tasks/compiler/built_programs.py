"""The result of building a task's program, and the cache folder for such results."""

import hashlib
import inspect
import json
import shutil
import sys
import tempfile
from collections.abc import Mapping
from dataclasses import dataclass
from importlib import metadata
from pathlib import Path
from typing import Any, Final

import edgetrain
from edgetrain import keys
from edgetrain.contracts import TaskSpec
from edgetrain.tasks.base import Task
from edgetrain.tasks.own import SOURCE_SHA256
from edgetrain.tasks.sources import digest_of, read_sources

#: Hex digits of the SHA-256 that is used as a program's id.
ID_DIGITS: Final = 32
#: Source files of Edgetrain that affect a program, in addition to the task's own.
SOURCES: Final = (
    "contracts/base.py",
    "contracts/detectors.py",
    "contracts/metrics.py",
    "contracts/plans.py",
    "contracts/tasks.py",
    "detection/centres.py",
    "federated/headers.py",
    "federated/templates.py",
    "federated/weights.py",
    "runtime/class_metrics.py",
    "runtime/metrics.py",
    "runtime/number_metrics.py",
    "runtime/native/layout.py",
    "runtime/native/library.py",
    "runtime/native/matrices.py",
    "runtime/signatures.py",
    "tasks/backbones.py",
    "tasks/base.py",
    "tasks/compiler/building.py",
    "tasks/calls.py",
    "tasks/compiler/converting.py",
    "tasks/detection.py",
    "tasks/compiler/differentiating/*.py",
    "tasks/compiler/exporting.py",
    "tasks/compiler/freezing.py",
    "tasks/compiler/half_precision.py",
    "tasks/kinds.py",
    "tasks/letters.safetensors",
    "tasks/compiler/losses.py",
    "tasks/compiler/lowering/*.py",
    "tasks/mobilenet.py",
    "tasks/model_shapes.py",
    "tasks/models.py",
    "tasks/objects.py",
    "tasks/photographs.py",
    "tasks/model_file.py",
    "tasks/compiler/frozen_prefix.py",
    "tasks/compiler/templates.py",
    "tasks/compiler/variables.py",
)
#: Packages whose version affects a program; TensorFlow has two names.
PACKAGES: Final = ("tensorflow", "tensorflow-cpu", "keras", "numpy")
RECORD: Final = "build.json"


@dataclass(frozen=True)
class BuiltProgram:
    """A training program with its initial weights and `task.json`; the keys of `files` are names from `edgetrain.keys`.

    Unless the model cannot be frozen, there is also the template for freezing it with trained weights, and for a detector `detector.json`.
    A model with a pretrained backbone has its `LICENSE`.
    """

    task: str
    model: str
    program_id: str
    spec: TaskSpec
    files: Mapping[str, bytes]


def task_sha256(task: Task) -> str | None:
    """Return the SHA-256 of the sources that define a task, in hex, as they were when executed; None if they are not available."""
    module = type(task).__module__
    run: str | None = vars(sys.modules[module]).get(SOURCE_SHA256)
    if run is not None:
        return run
    try:
        file = Path(inspect.getfile(type(task)))
    except (OSError, TypeError):
        return None
    return digest_of(read_sources(file, module)) if file.is_file() else None


def entry_key(task: Task, model: str) -> str | None:
    """Return a hash of everything that affects the program, without importing TensorFlow. None: the task's source is not available."""
    task = task.with_model(model)
    own = task_sha256(task)
    if own is None:
        return None
    root = Path(edgetrain.__file__).parent
    sources = {str(path.relative_to(root)): path.read_bytes() for part in SOURCES for path in sorted(root.glob(part))}
    digests = {name: hashlib.sha256(body).hexdigest() for name, body in sources.items()} | {"task": own}
    return _digest(
        {
            "model": model,
            "class": type(task).__qualname__,
            "labels": task.labels,
            "y": [tensor.shape for tensor in task.y],
            "sources": digests,
            "packages": _versions(),
        }
    )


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
        program_id = json.loads(files.pop(RECORD))["program_id"]
        if program_id != program_id_of(files):
            return None
        return BuiltProgram(task, model, program_id, TaskSpec.model_validate_json(files[keys.SPEC_FILE]), files)
    except (OSError, ValueError, KeyError, TypeError):
        return None


def write_entry(entry: Path, built: BuiltProgram) -> None:
    """Write an entry atomically: fill a new folder, then rename it."""
    entry.parent.mkdir(parents=True, exist_ok=True)
    fresh = Path(tempfile.mkdtemp(prefix=".fresh-", dir=entry.parent))
    try:
        for name, body in built.files.items():
            (fresh / name).write_bytes(body)
        (fresh / RECORD).write_text(json.dumps({"program_id": built.program_id}))
        if read_entry(entry, built.task, built.model) is None:
            shutil.rmtree(entry, ignore_errors=True)  # damaged, or missing
        try:
            fresh.rename(entry)
        except OSError:
            somebody_was_quicker = read_entry(entry, built.task, built.model) is not None
            if not somebody_was_quicker:
                raise
    finally:
        shutil.rmtree(fresh, ignore_errors=True)


def program_id_of(files: Mapping[str, bytes]) -> str:
    """Return the id of the program with these files, which is a hash of their bytes."""
    return _digest({name: hashlib.sha256(body).hexdigest() for name, body in files.items()})


def _digest(document: Mapping[str, Any]) -> str:
    return hashlib.sha256(json.dumps(document, sort_keys=True).encode()).hexdigest()[:ID_DIGITS]
