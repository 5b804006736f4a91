"""Registers the pretrained detectors: the small one as version 1 of task `objects`, and DETR as a version of a given task."""

import hashlib
import time
from collections.abc import Callable, Mapping
from datetime import UTC, datetime
from typing import Any

from edgetrain import keys
from edgetrain.contracts import FileEntry, GoldenTest, Manifest
from edgetrain.errors import DataInvalid, UsageError
from edgetrain.sdk.cloud.federation import Federation, Registry
from edgetrain.sdk.models.documents import PretrainedDocument
from edgetrain.sdk.models.registry import list_models
from edgetrain.storage.base import ObjectStore, find_record, write_record
from edgetrain.tasks.builtin import objects
from edgetrain.tasks.pretrained.detr import description as detr

VERSION = 1

#: Returns the files of a detector by name. It is only called if they are needed.
Load = Callable[[], Mapping[str, bytes]]


def import_pretrained(
    registry: Registry | Federation, load: Load = objects.pretrained_files, *, clock: Callable[[], float] = time.time
) -> PretrainedDocument:
    """Register the small pretrained detector as version 1 of task `objects`, unless it is registered.

    Raises:
        UsageError: version 1 of the task is another model.
        PackageMissing: the npm package with the detector is not installed.
        DataInvalid: a stored file has other content.
    """
    registered = _find_first_manifest(registry.models)
    if registered is not None:
        return _document(registered, imported=False)
    files = load()
    if registry.state_table.claim_version(objects.TASK, objects.SOURCE) != VERSION:
        raise _make_version_taken_error("another run has claimed it")
    return _publish(registry.models, objects.TASK, VERSION, files, objects.LINEAGE, objects.GOLDEN, clock)


def import_detr(
    federation: Federation, load: Load, *, task: str = objects.TASK, clock: Callable[[], float] = time.time
) -> PretrainedDocument:
    """Register DETR as the next version of a task, unless it is registered.

    If the task is `objects` and has no version yet, the small detector is registered first: the endpoint serves it as version 1.

    Raises:
        PackageMissing: the files of one of the two are not available.
        DataInvalid: a stored file has other content.
    """
    versions = list(list_models(federation, task))
    for manifest in versions:
        if detr.is_detr(manifest):
            return _document(manifest, imported=False)
    files = load()
    if task == objects.TASK and not versions:
        import_pretrained(federation, clock=clock)
    # Imports of the same bytes get the same number, so an interrupted one is continued, and concurrent ones write the same files.
    digest = hashlib.sha256(b"".join(files[name] for name in sorted(files))).hexdigest()
    version = federation.state_table.claim_version(task, f"{detr.SOURCE}#{digest}")
    return _publish(federation.models, task, version, files, detr.LINEAGE, detr.GOLDEN, clock)


def _publish(
    models: ObjectStore,
    task: str,
    version: int,
    files: Mapping[str, bytes],
    lineage: Mapping[str, Any],
    golden: GoldenTest,
    clock: Callable[[], float],
) -> PretrainedDocument:
    """Store the files and the test image of a version. The manifest is written last."""
    bodies = sorted({**files, keys.GOLDEN_FILE: objects.golden_image()}.items())
    manifest = Manifest(
        task=task,
        version=version,
        files=tuple(_store(models, task, version, name, body, lineage["source"]) for name, body in bodies),
        created_at=datetime.fromtimestamp(clock(), UTC).isoformat(timespec="milliseconds"),
        metrics={},
        lineage=dict(lineage),
        golden=golden,
    )
    return _document(write_record(models, _manifest_key(task, version), manifest), imported=True)


def _find_first_manifest(models: ObjectStore) -> Manifest | None:
    """Return the manifest of version 1, or None if it does not exist.

    Raises:
        UsageError: version 1 is another model.
    """
    manifest = find_record(models, _manifest_key(objects.TASK, VERSION), Manifest)
    if manifest is None:
        return None
    if manifest.lineage.get("source") != objects.SOURCE:
        origin = (
            manifest.lineage.get("run_id") or manifest.lineage.get("source") or manifest.lineage.get("architecture")
        )
        raise _make_version_taken_error(f"it was published on {manifest.created_at} from {origin}")
    return manifest


def _make_version_taken_error(why: str) -> UsageError:
    return UsageError(
        f"version {VERSION} of task {objects.TASK!r} is not the pretrained detector {objects.SOURCE} ({why}): "
        "the pretrained detector can only be registered as the first version"
    )


def _manifest_key(task: str, version: int) -> str:
    return keys.model_file(task, version, keys.MANIFEST_FILE)


def _store(models: ObjectStore, task: str, version: int, name: str, body: bytes, source: str) -> FileEntry:
    key = keys.model_file(task, version, name)
    if not models.put_once(key, body).created and models.get(key) != body:
        raise DataInvalid(f"{key} has unexpected content: it differs from the file in {source}")
    return FileEntry(name=name, key=key, sha256=hashlib.sha256(body).hexdigest(), size=len(body))


def _document(manifest: Manifest, *, imported: bool) -> PretrainedDocument:
    return PretrainedDocument(
        task=manifest.task,
        version=manifest.version,
        imported=imported,
        manifest_key=_manifest_key(manifest.task, manifest.version),
        source=manifest.lineage["source"],
        licence=manifest.lineage["licence"],
        files=manifest.files,
    )


def register_first_detector(federation: Federation, say: Callable[[str], None]) -> bool:
    """Register the small detector, unless the deployment has a version of its task. Returns whether it was registered."""
    if next(list_models(federation, objects.TASK), None) is not None:
        return False
    detector = import_pretrained(federation)
    say(f"registered {detector.task} version {detector.version} from {detector.source}")
    return True
