"""Remove each column's smallest and largest test value from the references of earlier releases (ADR 69).

A version's `reference.json` describes its test data, so that drift and outliers can be noticed. An extreme is the value
of a single example, which everybody who gets the version could read. It is replaced by a range that follows from the
column's histogram.
"""

from collections.abc import Iterator
from functools import partial

from edgetrain import keys
from edgetrain.contracts import Manifest
from edgetrain.contracts.drift import Reference
from edgetrain.errors import DataInvalid, ObjectNotFound
from edgetrain.migrations.deployment.rewriting import GetPublisher, pack_archive, read_archive, renew_manifest
from edgetrain.migrations.deployment.stores import Stores
from edgetrain.models.inference.outliers import compute_ranges
from edgetrain.storage.base import ObjectStore, delete_noncurrent, find_record, parse_record


def run(stores: Stores, position: str | None) -> Iterator[str]:
    """Remove the extremes from all versions. No backup is made, because an erasure could not find them there."""
    for task, version in list_versions_with_references(stores.models):
        if (key := keys.model_file(task, version, keys.REFERENCE_FILE)) <= (position or ""):
            continue
        try:
            remove_extremes(stores.models, task, version, stores.get_publisher)
        except (DataInvalid, ObjectNotFound) as error:
            stores.warn(
                f"Version {version} of task {task} may still show its smallest and largest test values: {error}"
            )
        yield key


def renew_ranges(reference: Reference) -> Reference:
    """Return a reference with the ranges of its histograms."""
    return Reference(counts=reference.counts, ranges=compute_ranges(reference.counts))


def list_versions_with_references(models: ObjectStore, task: str | None = None) -> list[tuple[str, int]]:
    """Return the task and number of each version that has a reference, in one task or in all."""
    found = map(keys.VERSION_REFERENCE.fullmatch, models.keys(keys.models_prefix(task)))
    return [(match["task"], int(match["version"])) for match in found if match]


def remove_extremes(models: ObjectStore, task: str, version: int, get_publisher: GetPublisher | None) -> bool:
    """Give a version's reference the ranges of its histograms, and return whether it had others.

    The model does not change. The manifest gets new checksums, so its signatures are renewed with the publisher that
    `get_publisher` returns.

    Raises:
        DataInvalid: the version is damaged.
    """
    key = partial(keys.model_file, task, version)
    stored = models.get(key(keys.REFERENCE_FILE))
    renewed = _renew_file(stored, key(keys.REFERENCE_FILE))
    if renewed == stored:
        return False
    manifest = find_record(models, key(keys.MANIFEST_FILE), Manifest)
    if manifest is None:  # its publication may resume, and then lists the checksum of these bytes
        return False
    bodies = {}
    # A training job's archive has a copy of the reference, and its own manifest, `listed`.
    if models.find(key(keys.ARCHIVE_FILE)) is not None:
        listed, files = read_archive(models, key(keys.ARCHIVE_FILE))
        files[keys.REFERENCE_FILE] = _renew_file(files[keys.REFERENCE_FILE], key(keys.ARCHIVE_FILE))
        bodies[keys.ARCHIVE_FILE] = pack_archive(listed, files)
    bodies[keys.REFERENCE_FILE] = renewed  # last, because it shows whether anything is left to do
    renew_manifest(models, manifest, bodies, get_publisher)
    for name, body in bodies.items():
        models.put(key(name), body)
        delete_noncurrent(models, key(name))
    return True


def _renew_file(body: bytes, key: str) -> bytes:
    """Return a `reference.json` with the ranges of its histograms. One that has them keeps its bytes."""
    reference = parse_record(body, key, Reference)
    renewed = renew_ranges(reference)
    return body if renewed == reference else renewed.model_dump_json().encode()
