"""Replace files of a published version, to remove what they contain about single examples (ADR 69).

That is needed when a client's data are erased. A version's *manifest* lists
its files with their checksums. Its signatures and the *pointer* to the live version both depend on the manifest's
bytes, so they have to be renewed with it. A version from a central training also has the training job's *archive*, with
a manifest of its own inside.
"""

import hashlib
import tarfile
import tempfile
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path

from edgetrain import keys
from edgetrain.common.archives import pack, unpack
from edgetrain.common.p256 import is_signed
from edgetrain.contracts import Manifest, ServedPointer, TrainedFile, TrainedModel
from edgetrain.errors import DataInvalid
from edgetrain.server.state.central.coco_files import JSON
from edgetrain.server.state.fleet.publisher import Publisher
from edgetrain.server.state.fleet.rollouts import list_signed_manifests
from edgetrain.storage.base import ObjectStore, find_record, parse_record

# Returns the signer of manifests. It is called only if a version has signatures.
GetPublisher = Callable[[], Publisher]


def compute_sha256(content: bytes) -> str:
    """Return a checksum as a manifest has it."""
    return hashlib.sha256(content).hexdigest()


def renew_manifest(
    models: ObjectStore, manifest: Manifest, bodies: Mapping[str, bytes], get_publisher: GetPublisher | None
) -> None:
    """Store a manifest with the checksums of these new files, and renew its signatures and the live version's pointer.

    `bodies` has the new content of files, by their names in the manifest. The caller stores these files afterwards, so
    that after an interruption the old ones show that the call has to be repeated. `get_publisher` may be None only if
    the version is not signed.

    Raises:
        DataInvalid: a stored file does not match the manifest, or the manifest was changed after it was signed.
    """
    files = {entry.name: entry for entry in manifest.files}
    for name, content in bodies.items():
        entry = files[name]
        sha256 = compute_sha256(content)
        # After an interrupted call, the manifest may have the new checksum already, while the file is still the old
        # one.
        if entry.sha256 not in (compute_sha256(models.get(entry.key)), sha256):
            raise DataInvalid(f"{entry.key} does not match its manifest")
        files[name] = entry.model_copy(update={"sha256": sha256, "size": len(content)})
    key = keys.model_file(manifest.task, manifest.version, keys.MANIFEST_FILE)
    body = manifest.model_copy(update={"files": tuple(files.values())}).replace_files_in(models.get(key))
    _renew_signatures(models, manifest, body, get_publisher)
    models.put(key, body, content_type=JSON)
    live = find_record(models, keys.served_pointer(manifest.task), ServedPointer)
    if live is not None and live.version == manifest.version and live.manifest_sha256 != compute_sha256(body):
        live = live.model_copy(update={"manifest_sha256": compute_sha256(body)})
        models.put(keys.served_pointer(manifest.task), live.model_dump_json().encode(), content_type=JSON)


def _renew_signatures(models: ObjectStore, manifest: Manifest, body: bytes, get_publisher: GetPublisher | None) -> None:
    """Replace the signatures that a version has by those for the manifest `body`, if all of them are valid."""
    key = partial(keys.model_file, manifest.task, manifest.version)
    # Both map the name of a signature's file to the signed bytes: the stored manifest, and the form that devices get.
    before = list_signed_manifests(models.get(key(keys.MANIFEST_FILE)), models)
    after = {name: signed for name, signed in list_signed_manifests(body, models).items() if models.find(key(name))}
    if not after:
        return
    assert get_publisher is not None, "only a deployment has signed versions"  # noqa: S101
    publisher = get_publisher()
    for name, signed in after.items():
        signature = models.get(key(name))
        # After an interrupted call, a signature may be for the new manifest already.
        if not any(is_signed(publisher.public_key(), signature, one) for one in (before[name], signed)):
            raise DataInvalid(f"{key(keys.MANIFEST_FILE)} was changed after it was signed")
    for name, signed in after.items():
        models.put(key(name), publisher.sign(signed))


def read_archive(models: ObjectStore, key: str) -> tuple[TrainedModel, dict[str, bytes]]:
    """Return the manifest of a training job's archive, and its files by their paths.

    Raises:
        DataInvalid: it is damaged.
    """
    with tempfile.TemporaryDirectory(prefix="edgetrain-") as name:
        folder = Path(name)
        try:
            unpack(models.get(key), folder)
        except (tarfile.TarError, EOFError) as error:
            raise DataInvalid(f"{key} is damaged: {error}") from error
        files = {path.relative_to(folder).as_posix(): path.read_bytes() for path in folder.rglob("*") if path.is_file()}
    return parse_record(files[keys.MANIFEST_FILE], key, TrainedModel), files


def pack_archive(listed: TrainedModel, files: Mapping[str, bytes]) -> bytes:
    """Return a training job's archive of these files.

    Its manifest gets their checksums, and loses the files that are gone.

    `listed` is the archive's manifest, as `read_archive` returns it.
    """
    entries = tuple(
        TrainedFile(name=one.name, sha256=compute_sha256(files[one.name]), size=len(files[one.name]))
        for one in listed.files
        if one.name in files
    )
    manifest = listed.model_copy(update={"files": entries}).model_dump_json(indent=2).encode()
    return pack({**files, keys.MANIFEST_FILE: manifest})
