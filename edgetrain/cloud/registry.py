"""List, download and verify the published versions in ModelsBucket.

A version's manifest lists its files with their checksums, and each download is checked against it. To *stage* files is
to write them into a temporary folder, from which `exporting/saving.py` makes the user's folder.

A `Federation` holds a deployment's buckets and state table. The ONNX files of a version with a user's own trainer are
*attached* after its publication, so its stored manifest does not list them; `add_attached_onnx` adds them.
"""

import hashlib
from collections.abc import Collection, Iterable, Iterator, Mapping
from pathlib import Path

from edgetrain import keys
from edgetrain.cloud.federation import Federation
from edgetrain.common.whole_files import write_files
from edgetrain.contracts import DataIndex, FileEntry, Manifest, TaskSpec
from edgetrain.contracts.coefficients import Coefficients
from edgetrain.contracts.detectors import PRETRAINED_TASK
from edgetrain.contracts.learners import Regression
from edgetrain.documents.models import ModelVersion, VerifiedFile
from edgetrain.errors import DataInvalid, ModelNotFound, ObjectNotFound, ProgramInvalid
from edgetrain.inputs.declarations import find_settings
from edgetrain.models.inference.versions import add_attached_onnx
from edgetrain.server.history.versions import read_version
from edgetrain.server.state.deleted_versions import read_deletion_time, refuse_deleted_version
from edgetrain.server.state.live_version import read_served_pointer
from edgetrain.server.state.published_versions import read_manifests
from edgetrain.storage.base import ObjectStore, find_record, parse_record, read_record, sha256_of


def list_models(federation: Federation, task: str | None = None, *, with_deleted: bool = False) -> Iterator[Manifest]:
    """List published versions by task, newest first. A version is published when its manifest exists."""
    yield from read_manifests(federation.models, task, with_deleted=with_deleted)


def find_model(
    federation: Federation, task: str, version: int | None = None, *, with_deleted: bool = False
) -> Manifest:
    """Return the manifest of a version, by default the newest.

    Raises:
        ModelNotFound: the version does not exist, or was deleted.
    """
    if version is not None:
        if not with_deleted:
            refuse_deleted_version(federation.models.get, task, version)
        try:
            return read_record(federation.models, keys.model_file(task, version, keys.MANIFEST_FILE), Manifest)
        except ObjectNotFound as error:
            raise ModelNotFound(
                f"task {task!r} has no version {version}: `edgetrain models list` lists all versions"
            ) from error
    newest = next(list_models(federation, task), None)
    if newest is None:
        remedy = (
            "register the pretrained one with `edgetrain models import-pretrained`"
            if task == PRETRAINED_TASK
            else f"train one with `edgetrain federate --task {task}`"
        )
        raise ModelNotFound(f"task {task!r} has no published model: {remedy}")
    return newest


def describe_models(federation: Federation, task: str | None = None) -> tuple[ModelVersion, ...]:
    """Return the documents of a task's versions or of all, including deleted ones, by task and newest first."""
    manifests = list(list_models(federation, task, with_deleted=True))
    live = {name: _find_served_version(federation, name) for name in {manifest.task for manifest in manifests}}
    return tuple(_describe_version(federation, manifest, live[manifest.task]) for manifest in manifests)


def describe_model(federation: Federation, manifest: Manifest) -> ModelVersion:
    """Return one version's document, with the input that it takes, and the coefficients of a regression."""
    document = _describe_version(federation, manifest, _find_served_version(federation, manifest.task))
    coefficients = None if document.deleted_at else _tabulate(federation, manifest)
    return document.model_copy(update={"takes": _describe_input(federation, manifest), "coefficients": coefficients})


def _tabulate(federation: Federation, manifest: Manifest) -> Coefficients | None:
    """Return a regression's table. It is None for other models, and for a damaged version, which can still be shown."""
    if manifest.lineage.learner != Regression.name:
        return None
    from edgetrain.federated.weights import decode
    from edgetrain.models.runtime.learners import tabulate_version

    try:
        files = fetch_version_files(federation, manifest, (keys.SPEC_FILE, keys.WEIGHTS_FILE))
        spec = parse_record(files[keys.SPEC_FILE], keys.SPEC_FILE, TaskSpec)
        return tabulate_version(spec, decode(files[keys.WEIGHTS_FILE]), manifest)
    except DataInvalid, ObjectNotFound, ProgramInvalid:
        return None


def _find_served_version(federation: Federation, task: str) -> int | None:
    """Return the version with which a task's endpoint answers, as `GET /models` does."""
    if (pointer := read_served_pointer(federation.models, task)) is not None:
        return pointer.version
    # Before any promotion, the pretrained detector's own endpoint serves it as version 1.
    return 1 if task == PRETRAINED_TASK and task in federation.outputs.endpoints else None


def _describe_version(federation: Federation, manifest: Manifest, live: int | None) -> ModelVersion:
    """Return a version as the API does for an operator, with its files' keys, and whether it is live or deleted."""
    lineage = manifest.lineage
    index = None
    # If an epsilon's origins are not recorded, its data set shows what it covers.
    if lineage.epsilon is not None and lineage.dataset_id is not None:
        index = find_record(federation.data, keys.dataset_index(manifest.task, lineage.dataset_id), DataIndex)
    get = federation.models.get
    whole = add_attached_onnx(manifest, get)
    return ModelVersion(
        **dict(read_version(whole, get, names_sites=True, index=index)) | {"files": whole.files},
        task=manifest.task,
        is_live=manifest.version == live,
        deleted_at=read_deletion_time(get, manifest.task, manifest.version),
    )


def _describe_input(federation: Federation, manifest: Manifest) -> str | None:
    """Return the input that a version declares, or why that is unknown: a damaged version can still be shown."""
    try:
        spec = find_record(
            federation.models, keys.model_file(manifest.task, manifest.version, keys.SPEC_FILE), TaskSpec
        )
        settings = None if spec is None else find_settings(spec)
    except (DataInvalid, ProgramInvalid) as error:
        return f"unknown: {error}"
    return None if settings is None else settings.describe()


def stage_version(federation: Federation, manifest: Manifest, folder: Path) -> Path:
    """Write a version's files and its manifest into a staged or temporary folder.

    Raises `DataInvalid` if one does not match.
    """
    return stage_files(folder, ((entry.name, _fetch_file(federation, entry)) for entry in manifest.files), manifest)


def stage_files(folder: Path, files: Iterable[tuple[str, bytes]], manifest: Manifest | None = None) -> Path:
    """Write files by name, and their manifest, into a staged or temporary folder.

    Only one of them is in memory at a time.
    """
    for name, body in files:
        write_files(folder, {name: body})
    if manifest is not None:
        write_files(folder, {keys.MANIFEST_FILE: manifest.model_dump_json(indent=2).encode()})
    return folder


def describe_local_files(files: Mapping[str, bytes]) -> tuple[FileEntry, ...]:
    """Describe files that are made on this machine, and therefore have no key."""
    return tuple(
        FileEntry(name=name, key="", sha256=hashlib.sha256(body).hexdigest(), size=len(body))
        for name, body in files.items()
    )


def fetch_version_files(federation: Federation, manifest: Manifest, names: Collection[str]) -> dict[str, bytes]:
    """Return those of the files `names` that the version has. The others are left out without an error.

    Raises:
        DataInvalid: one does not match the manifest.
    """
    return {entry.name: _fetch_file(federation, entry) for entry in manifest.files if entry.name in names}


def verify_model(federation: Federation, manifest: Manifest) -> tuple[VerifiedFile, ...]:
    """Compare every stored file of a version with its manifest, or with the record that has attached it."""
    return tuple(
        _verify_stored_file(federation, entry) for entry in add_attached_onnx(manifest, federation.models.get).files
    )


def _verify_stored_file(federation: Federation, entry: FileEntry) -> VerifiedFile:
    stored = federation.models.find(entry.key)
    digest = size = None
    if stored is not None:
        size = stored.size
        digest = sha256_of(federation.models.open(entry.key, version_id=stored.version_id, size=size))
    intact = (digest, size) == (entry.sha256, entry.size)
    return VerifiedFile(**entry.model_dump(), stored_sha256=digest, stored_size=size, intact=intact)


def _fetch_file(federation: Federation, entry: FileEntry) -> bytes:
    # Callers write the file under this name, so it must not lead out of their folder or replace a hidden file.
    if Path(entry.name).name != entry.name or entry.name.startswith("."):
        raise DataInvalid(f"the manifest contains the file name {entry.name!r}: expected one without a folder")
    body = federation.models.get(entry.key)
    if len(body) != entry.size or hashlib.sha256(body).hexdigest() != entry.sha256:
        raise DataInvalid(f"{entry.key}: the stored file does not match the SHA-256 {entry.sha256} in the manifest")
    return body


def version_file(models: ObjectStore, task: str, version: int, name: str) -> bytes | None:
    """Return a version's file, or None if it has none of this name."""
    key = keys.model_file(task, version, name)
    return None if models.find(key) is None else models.get(key)
