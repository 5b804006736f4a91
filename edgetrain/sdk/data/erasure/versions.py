"""Erases the test examples that earlier releases have put into centrally trained versions.

A detector had a test image, and the archive of any other model the labels of its worst examples. The model's own files do not change.
"""

import tarfile
import tempfile
from collections.abc import Callable, Collection
from functools import partial
from pathlib import Path

from edgetrain import keys
from edgetrain.common.archives import pack, unpack
from edgetrain.common.p256 import is_signed
from edgetrain.contracts import Manifest, ServedPointer, TrainedModel
from edgetrain.contracts.single_examples import drop_examples
from edgetrain.errors import DataInvalid
from edgetrain.sdk.data.erasure.results import delete_prefix
from edgetrain.sdk.data.task_data import compute_sha256
from edgetrain.server.state.central.coco_files import JSON
from edgetrain.server.state.fleet.publisher import Publisher
from edgetrain.storage.base import ObjectStore, find_record, parse_record

GetPublisher = Callable[[], Publisher]


def erase_in_versions(
    models: ObjectStore, task: str, spared: Collection[str], get_publisher: GetPublisher | None
) -> list[int]:
    """Remove the test examples from a task's versions, except for those of the `spared` data sets. Returns the changed versions.

    Raises:
        DataInvalid: a version does not match its manifest or its signature. All others have been changed by then.
    """
    found = map(keys.VERSION_EXAMPLES.fullmatch, models.keys(keys.models_prefix(task)))
    changed, damaged = [], []
    for version in sorted({int(match["version"]) for match in found if match}):
        key = partial(keys.model_file, task, version)
        manifest = find_record(models, key(keys.MANIFEST_FILE), Manifest)
        if manifest is None:  # its registration has failed
            for name in (keys.GOLDEN_FILE, keys.ARCHIVE_FILE):
                delete_prefix(models, key(name))
        elif "training_id" in manifest.lineage and manifest.lineage.get("dataset_id") not in spared:
            try:
                if _rewrite_version(models, manifest, get_publisher):
                    changed.append(version)
            except DataInvalid as error:
                damaged.append(str(error))
            else:
                models.delete([stored for stored in models.versions(key("")) if not stored.is_latest])
    if damaged:
        raise DataInvalid(
            f"{'; '.join(damaged)}. The client is erased everywhere else: restore or delete such a version, and erase again"
        )
    return changed


def _rewrite_version(models: ObjectStore, manifest: Manifest, get_publisher: GetPublisher | None) -> bool:
    """Return whether the version had examples. Its archive shows that, and is replaced last, so the next call completes this one."""
    key = partial(keys.model_file, manifest.task, manifest.version)
    files = {entry.name: entry for entry in manifest.files if entry.name != keys.GOLDEN_FILE}
    if models.find(key(keys.DELETED_FILE)) and not models.find(key(keys.ARCHIVE_FILE)):  # no signature is used again
        delete_prefix(models, key(keys.GOLDEN_FILE))
        body = manifest.model_copy(update={"golden": None}).model_dump_json().encode()
        if manifest.golden is not None:
            models.put(key(keys.MANIFEST_FILE), body, content_type=JSON)
        return manifest.golden is not None
    entry = files[keys.ARCHIVE_FILE]
    stored = models.get(entry.key)
    if (archive := _repack(stored, entry.key)) is None:
        return False
    if entry.sha256 not in (compute_sha256(stored), compute_sha256(archive)):
        raise DataInvalid(f"{entry.key} does not match its manifest")
    files[entry.name] = entry.model_copy(update={"sha256": compute_sha256(archive), "size": len(archive)})
    body = manifest.model_copy(update={"files": tuple(files.values()), "golden": None}).model_dump_json().encode()
    if models.find(key(keys.SIGNATURE_FILE)) is not None:
        assert get_publisher is not None, "only a deployment has signed versions"  # noqa: S101
        publisher, signature = get_publisher(), models.get(key(keys.SIGNATURE_FILE))
        either = (models.get(key(keys.MANIFEST_FILE)), body)
        if not any(is_signed(publisher.public_key(), signature, signed) for signed in either):
            raise DataInvalid(f"{key(keys.MANIFEST_FILE)} was changed after it was signed")
        models.put(key(keys.SIGNATURE_FILE), publisher.sign(body))
    models.put(key(keys.MANIFEST_FILE), body, content_type=JSON)
    live = find_record(models, keys.served_pointer(manifest.task), ServedPointer)
    if live is not None and live.version == manifest.version and live.manifest_sha256 != compute_sha256(body):
        live = live.model_copy(update={"manifest_sha256": compute_sha256(body)})
        models.put(keys.served_pointer(manifest.task), live.model_dump_json().encode(), content_type=JSON)
    delete_prefix(models, key(keys.GOLDEN_FILE))
    models.put(entry.key, archive)
    return True


def _repack(archive: bytes, key: str) -> bytes | None:
    """Return a job's archive without single examples, or None if it has none."""
    with tempfile.TemporaryDirectory(prefix="edgetrain-") as name:
        folder = Path(name)
        try:
            unpack(archive, folder)
        except (tarfile.TarError, EOFError) as error:
            raise DataInvalid(f"{key} is damaged: {error}") from error
        listed = parse_record((folder / keys.MANIFEST_FILE).read_bytes(), key, TrainedModel)
        kept = tuple(file for file in listed.files if file.name != keys.GOLDEN_FILE)
        cleaned = drop_examples(listed).model_copy(update={"files": kept})
        if cleaned == listed:
            return None
        (folder / keys.GOLDEN_FILE).unlink(missing_ok=True)
        (folder / keys.MANIFEST_FILE).write_bytes(cleaned.model_dump_json(indent=2).encode())
        paths = (path for path in folder.rglob("*") if path.is_file())
        return pack({path.relative_to(folder).as_posix(): path.read_bytes() for path in paths})
