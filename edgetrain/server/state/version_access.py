"""Decide who may download a version (docs/security.md#who-can-download).

A model's weights can reveal the rows that it was trained on. So a version that sites or devices have trained without
noise is not open to every user, unless an operator has opened it or rolled it out.

A version's `Manifest` is its record in ModelsBucket. Its *lineage* is a dictionary that says how the version was made,
for example by which run (`run_id`), with which `sites`, and from which `base_version`.
"""

from collections.abc import Callable
from typing import Final

from edgetrain import keys
from edgetrain.contracts import Manifest, RunRecord
from edgetrain.contracts.versions import VersionAccess
from edgetrain.errors import ObjectNotFound
from edgetrain.storage.base import Record, parse_record

#: Returns the bytes of an object, or raises `ObjectNotFound`.
Get = Callable[[str], bytes]
#: A lineage has at least one of these entries if its run had differential privacy, for clients or for examples.
OF_PRIVATE_RUNS: Final = ("epsilon", "privacy", "example_uses")


def is_open(manifest: Manifest, get_model: Get, get_run: Get) -> bool:
    """Return whether everybody who can sign in may download a version.

    An operator's decision counts first. Without one, a version is open if it was ever rolled out,
    or reveals no owner's data. `get_model` reads ModelsBucket, and `get_run` RunsBucket.
    """
    task = manifest.task
    version = manifest.version
    if (access := _find(get_model, keys.model_file(task, version, keys.ACCESS_FILE), VersionAccess)) is not None:
        return access.is_open
    if not reveals_owners_data(manifest, get_model, get_run):
        return True
    try:
        # A version gets its signature when it is first rolled out.
        return bool(get_model(keys.model_file(task, version, keys.SIGNATURE_FILE)))
    except ObjectNotFound:
        return False


def reveals_owners_data(manifest: Manifest, get_model: Get, get_run: Get) -> bool:
    """Return whether sites or devices have trained a version, or one that it descends from, without noise.

    Noise in a later run does not protect what its base version has learned, so the whole chain is checked. If a needed
    record of a run or of a base version is missing, the result is True, to be safe.
    """
    current: Manifest | None = manifest
    while current is not None:
        lineage = current.lineage
        has_noise = not lineage.keys().isdisjoint(OF_PRIVATE_RUNS)
        if not has_noise and "sites" in lineage:
            return True
        if not has_noise and lineage.get("architecture") == "federated":
            # A lineage names sites, but only the run's record shows whether devices have trained.
            run = _find(get_run, keys.run_record(lineage["run_id"]), RunRecord)
            if run is None or run.input.devices:
                return True
        base = lineage.get("base_version")
        # A base version is always older, which also guarantees that the loop ends.
        if not isinstance(base, int) or base >= current.version:
            return False
        current = _find(get_model, keys.model_file(current.task, base, keys.MANIFEST_FILE), Manifest)
    # The manifest of a base version is missing.
    return True


def _find(get: Get, key: str, kind: type[Record]) -> Record | None:
    try:
        return parse_record(get(key), key, kind)
    except ObjectNotFound:
        return None
