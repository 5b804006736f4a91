"""Erases the test examples that earlier releases have put into versions.

This is part of `edgetrain data erase`, which removes a client's data. Such examples may be in three places:

- A centrally trained detector had a test image for its self-test, the *golden* file.
- The *archive* (model.tar.gz) has the output of a central training's job. A detector's had that image too, and any
  other had the labels of the examples with the worst answers.
- The *reference*, which describes the test set for monitoring, had each column's smallest and largest value.

The model's own files do not change. A version's *manifest* lists its files with their checksums, so it is rewritten,
and signed again if it was signed. Its `lineage` names the data set and the training that the version came from.
"""

from collections.abc import Collection
from functools import partial
from typing import Final

from edgetrain import keys
from edgetrain.contracts import Manifest
from edgetrain.contracts.single_examples import drop_examples
from edgetrain.errors import DataInvalid
from edgetrain.migrations.deployment.references import list_versions_with_references, remove_extremes
from edgetrain.migrations.deployment.rewriting import GetPublisher, pack_archive, read_archive, renew_manifest
from edgetrain.server.state.central.coco_files import JSON
from edgetrain.storage.base import ObjectStore, delete_noncurrent, delete_prefix, find_record, read_record

WITH_EXAMPLES: Final = (keys.GOLDEN_FILE, keys.ARCHIVE_FILE, keys.REFERENCE_FILE)
REWRITTEN: Final = (*WITH_EXAMPLES, keys.MANIFEST_FILE, keys.SIGNATURE_FILE, keys.PUBLIC_SIGNATURE_FILE)


def erase_in_versions(
    models: ObjectStore, task: str, spared: Collection[str], get_publisher: GetPublisher | None
) -> list[int]:
    """Remove the test examples from a task's versions, except for those of the `spared` data sets.

    Returns the changed versions. `spared` has ids of data sets. `get_publisher` returns the signer of manifests, and
    may be None only if no version is signed.

    Raises:
        DataInvalid: a version does not match its manifest or its signature. All others have been changed by then.
    """
    # The pattern matches a golden file, an archive, and the marker of a deleted version, whose manifest remains.
    found = map(keys.VERSION_EXAMPLES.fullmatch, models.keys(keys.models_prefix(task)))
    with_examples = {int(match["version"]) for match in found if match}
    with_reference = {version for _, version in list_versions_with_references(models, task)}
    noncurrent = (one.key for one in models.versions(keys.models_prefix(task)) if not one.is_latest)
    copies = (keys.VERSION_EXAMPLES.fullmatch(key) or keys.VERSION_REFERENCE.fullmatch(key) for key in noncurrent)
    with_copies = {int(match["version"]) for match in copies if match}
    changed = []
    damaged = []
    for version in sorted(with_examples | with_reference | with_copies):
        key = partial(keys.model_file, task, version)
        manifest = find_record(models, key(keys.MANIFEST_FILE), Manifest)
        if manifest is None:  # its registration has failed
            # With a file's whole key as the prefix, `delete_prefix` deletes all S3 versions of that file.
            for name in WITH_EXAMPLES:
                delete_prefix(models, key(name))
        elif manifest.lineage.dataset_id not in spared:
            try:
                had_extremes = version in with_reference and remove_extremes(models, task, version, get_publisher)
                is_central = version in with_examples and manifest.lineage.training_id is not None
                had_examples = is_central and _remove_examples(models, task, version, get_publisher)
            except DataInvalid as error:
                damaged.append(str(error))
                continue
            if had_extremes or had_examples:
                changed.append(version)
            # Replaced and deleted files may still have the examples. All others can be recovered as before.
            for name in REWRITTEN:
                delete_noncurrent(models, key(name))
    if damaged:
        raise DataInvalid(
            f"{'; '.join(damaged)}. The client is erased everywhere else: restore or delete such a version, "
            "and erase again"
        )
    return changed


def _remove_examples(models: ObjectStore, task: str, version: int, get_publisher: GetPublisher | None) -> bool:
    """Remove the examples from a centrally trained version's archive and manifest, and return whether it had any.

    The archive shows that, and is replaced last. So if this call is interrupted, the next one completes it.
    """
    key = partial(keys.model_file, task, version)
    # The manifest is read again, because `remove_extremes` may have changed it.
    manifest = read_record(models, key(keys.MANIFEST_FILE), Manifest)
    # The "golden" file is the test image. A deleted version has no archive, and its signature is never used again, so
    # its manifest is simply rewritten.
    if models.find(key(keys.DELETED_FILE)) and not models.find(key(keys.ARCHIVE_FILE)):
        delete_prefix(models, key(keys.GOLDEN_FILE))
        body = manifest.model_copy(update={"golden": None}).replace_files_in(models.get(key(keys.MANIFEST_FILE)))
        if manifest.golden is not None:
            models.put(key(keys.MANIFEST_FILE), body, content_type=JSON)
        return manifest.golden is not None
    # `listed` is the job's own record of the model, and `packed` has the archive's files by their paths.
    listed, packed = read_archive(models, key(keys.ARCHIVE_FILE))
    had_image = packed.pop(keys.GOLDEN_FILE, None) is not None
    cleaned = drop_examples(listed)
    if cleaned == listed and not had_image:
        return False
    archive = pack_archive(cleaned, packed)
    files = tuple(entry for entry in manifest.files if entry.name != keys.GOLDEN_FILE)
    without_image = manifest.model_copy(update={"files": files, "golden": None})
    renew_manifest(models, without_image, {keys.ARCHIVE_FILE: archive}, get_publisher)
    delete_prefix(models, key(keys.GOLDEN_FILE))
    models.put(key(keys.ARCHIVE_FILE), archive)
    return True
