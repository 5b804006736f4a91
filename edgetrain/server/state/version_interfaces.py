"""Find out whether a new version has another interface than an old one, such as other columns or classes.

Such a change may break the programs that use the model, so promotions and roll-outs report it. This module does not
import NumPy.

An *interface* is what a model takes and returns. It follows from the version's `task.json`, or from a detector's
`detector.json`. A `Manifest` lists a version's files with their hashes, and `models` is ModelsBucket. A *trainer* is a
task's own training code, whose versions answer through an exported ONNX file.
"""

from collections.abc import Callable

from edgetrain import keys
from edgetrain.contracts import DetectorSpec, Manifest, ServedPointer, StoredFile, TaskSpec
from edgetrain.contracts.detectors import PRETRAINED_TASK
from edgetrain.contracts.predictions import ModelInterface
from edgetrain.contracts.verdicts import InterfaceChange
from edgetrain.errors import DataInvalid, ObjectNotFound
from edgetrain.models.evaluation.interface_changes import describe_change
from edgetrain.models.inference.interfaces import describe_interface, read_served_interface
from edgetrain.models.inference.versions import explain_unusable
from edgetrain.storage.base import ObjectStore, StoredObject, find_record, parse_record, read_record


def find_live(models: ObjectStore, task: str) -> Manifest | None:
    """Return the manifest of the version that answers now, or None if no version can.

    The task's pointer, `served.json`, names it. Version 1 of the pretrained detectors' task answers without a pointer.
    """
    pointer = find_record(models, keys.served_pointer(task), ServedPointer)
    if pointer is None and task != PRETRAINED_TASK:
        return None
    key = keys.model_file(task, 1 if pointer is None else pointer.version, keys.MANIFEST_FILE)
    live = find_record(models, key, Manifest)
    # A version that lacks files cannot answer. A trainer's version counts in spite of that, because its ONNX file can
    # be attached later, and is then not in this manifest.
    return None if live is None or (explain_unusable(live) and not live.has_trainer) else live


def read_version_spec(models: ObjectStore, task: str, version: int) -> TaskSpec:
    """Return the `task.json` with which a version was published."""
    return read_record(models, keys.model_file(task, version, keys.SPEC_FILE), TaskSpec)


def locate_architecture(find: Callable[[str], StoredObject | None], manifest: Manifest) -> StoredFile | None:
    """Return the file with the architecture of a version's program. `find` looks in ModelsBucket.

    Return None if there is none, or if the version's own files include an architecture or a Keras file.
    """
    program_id = manifest.lineage.program_id
    if program_id is None or any(file.name in (keys.ARCHITECTURE_FILE, keys.KERAS_FILE) for file in manifest.files):
        return None
    found = find(keys.program_file(manifest.task, program_id, keys.ARCHITECTURE_FILE))
    return None if found is None else StoredFile(key=found.key, sha256=found.sha256, size=found.size)


def find_change(get: Callable[[str], bytes], new: Manifest | TaskSpec, old: Manifest | None) -> InterfaceChange | None:
    """Return how the interface of `new` differs from that of the version `old`; None if it does not, or without `old`.

    `new` is a version, or the `task.json` of a model that is not yet published. `get` returns the bytes at a key of
    ModelsBucket.

    A damaged version must not prevent its own replacement. So if a description is missing or invalid, nothing is
    raised, and the result's summary names the damage.
    """
    if old is None:
        return None
    # Equal descriptions mean equal interfaces, except with a trainer, whose interface also depends on its export.
    if isinstance(new, Manifest) and _list_descriptions(new) == _list_descriptions(old) and not new.has_trainer:
        return None
    try:
        interface = describe_interface(new) if isinstance(new, TaskSpec) else _read_interface(get, new)
        return describe_change(interface, _read_interface(get, old), old.version)
    except (DataInvalid, ObjectNotFound) as error:
        summary = f"The interface cannot be compared with that of version {old.version}: {error}."
        return InterfaceChange(other_version=old.version, refuses_input=False, summary=summary)


def find_live_change(models: ObjectStore, spec: TaskSpec) -> InterfaceChange | None:
    """Return how a model of this `task.json` would differ from the live version."""
    return find_change(models.get, spec, find_live(models, spec.task))


def _list_descriptions(version: Manifest) -> dict[str, str]:
    """Return the SHA-256 of the files that describe a version's interface, by name."""
    return {file.name: file.sha256 for file in version.files if file.name in (keys.SPEC_FILE, keys.DETECTOR_FILE)}


def _read_interface(get: Callable[[str], bytes], version: Manifest) -> ModelInterface:
    """Return a version's interface: from its `detector.json` if it has one, and otherwise from its `task.json`."""
    if keys.DETECTOR_FILE in _list_descriptions(version):
        key = keys.model_file(version.task, version.version, keys.DETECTOR_FILE)
        return describe_interface(parse_record(get(key), key, DetectorSpec))
    key = keys.model_file(version.task, version.version, keys.SPEC_FILE)
    return read_served_interface(parse_record(get(key), key, TaskSpec), version.version, get)
