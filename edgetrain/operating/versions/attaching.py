"""Attach a trainer's `model.onnx` to its version, so that endpoints and devices can answer with it.

Only the user's machine can run the trainer's `export`, so the file is added when the version first goes live. It is
attached once, with a separate record: the version's own files and its manifest stay as they are.

A *trainer* is a task's own training code, and `Exporter` calls its function `export`. An export has three files: the
model, the record `OnnxSpec` that describes it, and a *self-test*, which is a made-up input with the model's answer.
`measure_once` tests an export on the imported test set, unless that has been done.
"""

import hashlib
from collections.abc import Mapping

import numpy as np

from edgetrain import keys, limits
from edgetrain.cloud.federation import Federation
from edgetrain.cloud.registry import fetch_version_files
from edgetrain.common.text.option_words import option
from edgetrain.contracts import FileEntry, Manifest
from edgetrain.contracts.predictions import OnnxSpec, SelfTest
from edgetrain.errors import ModelNotFound, UsageError
from edgetrain.exporting.exports import Exporter, NoExport
from edgetrain.exporting.onnx_records import measure_once
from edgetrain.federated.weights import decode_as_views
from edgetrain.models.inference.interfaces import answer_fits
from edgetrain.models.inference.versions import add_attached_onnx, read_attached_onnx
from edgetrain.storage.base import ObjectStore


def attach_onnx(
    federation: Federation, manifest: Manifest, exporter: Exporter, *, compare: bool, on_devices: bool = False
) -> Manifest:
    """Export and attach the version's `model.onnx` unless it has one, and return its manifest with the attached files.

    With `compare`, a model that is already attached has to answer like the one that the current `export` writes, if
    that can be called. The model's size is checked against the limits of endpoints, or with `on_devices` of devices.

    Raises:
        ModelNotFound: it has none, and there is no `export` here that writes one.
        TaskInvalid: `export` fails, or its model does not fit the task.
        UsageError: the model or its answer is too large, or `export` writes another one than is attached.
    """
    attached = read_attached_onnx(manifest.task, manifest.version, federation.models.get)
    whole = add_attached_onnx(manifest, federation.models.get)
    is_attached = attached is not None
    if attached is not None:
        # `attached[0]` is the record that `_store` has written. Its first file is `model.onnx`.
        _check_size(attached[0], attached[0].files[0].size, on_devices=on_devices)
    if is_attached and not compare:
        return whole
    weights = decode_as_views(fetch_version_files(federation, manifest, [keys.WEIGHTS_FILE])[keys.WEIGHTS_FILE])
    try:
        files = exporter.export_onnx(weights)
    # `export` cannot be called here. That only matters if the version has no attached model, and so none to run.
    except NoExport as error:
        if is_attached:
            return whole
        raise ModelNotFound(exporter.without_onnx(error)) from error
    if not is_attached:
        _check_size(_parse_onnx_spec(files), len(files[keys.ONNX_FILE]), on_devices=on_devices)
        measure_once(federation, manifest, exporter, files, weights)
        _store(federation.models, manifest, files)
        whole = add_attached_onnx(manifest, federation.models.get)  # another process may have been first
    if not _answer_alike(fetch_version_files(federation, whole, (keys.ONNX_SPEC_FILE, keys.SELF_TEST_FILE)), files):
        task = manifest.task
        version = manifest.version
        raise UsageError(
            f"version {version} has the {keys.ONNX_FILE} of an earlier export, "
            f"which answers differently and cannot be replaced: serve that with `edgetrain models promote {task} "
            f"--version {version}`, or publish a new version, as by a run with {option('base_version', version)}"
        )
    if is_attached:
        # The trainer's code is at hand, so an attached model that was never measured can be measured now.
        # `exporter.attached` returns the stored files, which are the ones that the version serves.
        measure_once(federation, manifest, exporter, exporter.attached(), weights)
    return whole


def _parse_onnx_spec(files: Mapping[str, bytes]) -> OnnxSpec:
    return OnnxSpec.model_validate_json(files[keys.ONNX_SPEC_FILE])


def _check_size(described: OnnxSpec, size: int, *, on_devices: bool) -> None:
    """Raise `UsageError` if a model of `size` bytes is too large, or if one answer exceeds an endpoint's reply."""
    interface = described.interface
    here = "or apply it on your own machine, with `edgetrain predict`"
    taker, most = ("a device", limits.DEVICE_MODEL_BYTES) if on_devices else ("an endpoint", limits.ONNX_BYTES)
    if size > most:
        raise UsageError(
            f"{keys.ONNX_FILE} has {size:,} bytes, and {taker} takes {most:,}: export a smaller model, {here}"
        )
    if not on_devices and not answer_fits(interface):
        raise UsageError(
            f"one answer of {keys.ONNX_FILE} has {[*interface.steps, len(interface.labels)]} numbers, and an "
            f"endpoint's reply at most {limits.PREDICTION_BYTES:,} bytes: export a model with a smaller output, {here}"
        )


def _store(models: ObjectStore, manifest: Manifest, files: Mapping[str, bytes]) -> None:
    """Store the files by their content, and last the record that names them.

    So an attempt that fails leaves no half of a model.
    """
    entries = []
    for name in (keys.ONNX_FILE, keys.SELF_TEST_FILE):
        digest = hashlib.sha256(files[name]).hexdigest()
        models.put_once(key := keys.attached_file(manifest.task, manifest.version, digest, name), files[name])
        entries.append(FileEntry(name=name, key=key, sha256=digest, size=len(files[name])))
    record = _parse_onnx_spec(files).model_copy(update={"files": tuple(entries)})
    key = keys.model_file(manifest.task, manifest.version, keys.ONNX_SPEC_FILE)
    models.put_once(key, record.model_dump_json(indent=2).encode(), content_type="application/json")


def _answer_alike(one: Mapping[str, bytes], other: Mapping[str, bytes]) -> bool:
    """Return whether two exports have the same meaning and the same self-test.

    Their bytes may differ by the code's line numbers.
    """
    # Only a stored record has `files`, and `largest_tensor` is an estimate of memory. Neither changes an answer.
    meant = [_parse_onnx_spec(files).model_dump(exclude={"files", "largest_tensor"}) for files in (one, other)]
    first, second = (SelfTest.model_validate_json(files[keys.SELF_TEST_FILE]) for files in (one, other))
    return (
        meant[0] == meant[1]
        and (first.input, len(first.answer)) == (second.input, len(second.answer))
        and np.allclose(first.answer, second.answer, rtol=0, atol=first.tolerance)
    )
