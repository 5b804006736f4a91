"""Decide whether a published version can be run, and which of its files are needed.

A version's *manifest* lists its files with their keys and checksums. Devices and endpoints use this module before they
load a version, and the server before it promotes or rolls out one.

Most versions run as a `.tflite` file. If a task has a *trainer*, which is its own training code, its version runs as
`model.onnx`, and `onnx.json` describes that model. These files are *attached* after the version was published, so the
stored manifest does not list them: `add_attached_onnx` completes the manifest.

This module does not import NumPy.
"""

import hashlib
import json
from collections.abc import Callable

from pydantic import ValidationError

from edgetrain import keys
from edgetrain.contracts import FileEntry, Manifest
from edgetrain.contracts.predictions import OnnxSpec
from edgetrain.contracts.trainers import without_onnx
from edgetrain.errors import DataInvalid, ModelNotFound, ObjectNotFound


def read_attached_onnx(task: str, version: int, get: Callable[[str], bytes]) -> tuple[OnnxSpec, FileEntry] | None:
    """Return a version's `onnx.json`, and a manifest entry for that file; None if no `model.onnx` is attached.

    `get` returns the bytes stored at a key.

    Raises:
        DataInvalid: `onnx.json` is damaged.
    """
    key = keys.model_file(task, version, keys.ONNX_SPEC_FILE)
    try:
        record = OnnxSpec.model_validate_json(body := get(key))
    except ObjectNotFound:
        return None
    except ValidationError as error:
        raise DataInvalid(f"{key} is damaged, or of a later release: {error.errors()[0]['msg']}") from error
    return record, FileEntry(name=keys.ONNX_SPEC_FILE, key=key, sha256=hashlib.sha256(body).hexdigest(), size=len(body))


def add_attached_onnx(manifest: Manifest, get: Callable[[str], bytes]) -> Manifest:
    """Return a manifest that also lists the ONNX files attached after publication.

    `get` returns the bytes stored at a key.

    Raises:
        DataInvalid: the version's `onnx.json` is damaged.
    """
    found = read_attached_onnx(manifest.task, manifest.version, get) if manifest.has_trainer else None
    if found is None:
        return manifest
    onnx_spec, spec_entry = found
    return manifest.model_copy(update={"files": (*manifest.files, *onnx_spec.files, spec_entry)})


def add_attached_files(manifest: bytes, get: Callable[[str], bytes]) -> bytes:
    """Return a manifest's bytes with the ONNX files attached after publication.

    `get` returns the bytes stored at a key.

    Devices get these bytes, and the stored signatures of roll-outs cover them, so their encoding must never change.
    """
    listed = Manifest.model_validate_json(manifest)
    # The attached files follow those that the manifest lists itself.
    attached = add_attached_onnx(listed, get).files[len(listed.files) :]
    if not attached:
        return manifest
    fields = json.loads(manifest)
    fields["files"] += [{"name": one.name, "key": one.key, "sha256": one.sha256, "size": one.size} for one in attached]
    return json.dumps(fields, separators=(",", ":")).encode()


def is_detector(manifest: Manifest) -> bool:
    """Return whether a version finds objects in images."""
    has_detector_files = {keys.MODEL_FILE, keys.DETECTOR_FILE} <= _collect_file_names(manifest)
    # A trainer's version has a score threshold only if it is a detector.
    return has_detector_files or manifest.lineage.min_score is not None


def list_needed_files(manifest: Manifest) -> list[str]:
    """Return the names of the files that are needed to load a version and to test it.

    Those that every such version must have are listed even if the manifest lacks them, so that `explain_unusable` can
    report them. Optional ones are listed only if it has them.
    """
    # The optional reference has the histograms with which monitoring compares. A self-test is an input with its
    # expected output. `golden` is the corresponding test of some detectors: an image with the expected detections.
    reference = {keys.REFERENCE_FILE} & _collect_file_names(manifest)
    if manifest.has_trainer:
        return [keys.ONNX_FILE, keys.SPEC_FILE, keys.ONNX_SPEC_FILE, keys.SELF_TEST_FILE, *reference]
    # The file that describes the model's inputs and outputs.
    described = keys.DETECTOR_FILE if is_detector(manifest) else keys.SPEC_FILE
    tests = [keys.SELF_TEST_FILE] if keys.SELF_TEST_FILE in _collect_file_names(manifest) else []
    return [keys.MODEL_FILE, described, *tests, *reference, *([manifest.golden.picture] if manifest.golden else [])]


def explain_unusable(manifest: Manifest, *, on_devices: bool = False) -> str | None:
    """Return why endpoints, or devices, cannot run a version, or None.

    `manifest` has to come from `add_attached_onnx`. `on_devices` only chooses the command that the message advises.
    """
    names = _collect_file_names(manifest)
    version = f"version {manifest.version} of task {manifest.task!r}"
    command = f"rollout FILE.py {manifest.version}" if on_devices else f"promote FILE.py --version {manifest.version}"
    if manifest.has_trainer and keys.ONNX_FILE not in names:
        return without_onnx(version, f"name its file: `edgetrain models {command}`")
    if missing := [name for name in list_needed_files(manifest) if name not in names]:
        return f"{version} has no {' and no '.join(missing)}, so it cannot be run"
    return None


def check_usable(manifest: Manifest, *, on_devices: bool = False) -> None:
    """Check that endpoints, or devices, can run a version.

    Raises:
        ModelNotFound: they cannot.
    """
    if (why := explain_unusable(manifest, on_devices=on_devices)) is not None:
        raise ModelNotFound(why)


def _collect_file_names(manifest: Manifest) -> set[str]:
    return {entry.name for entry in manifest.files}
