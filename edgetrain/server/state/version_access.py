"""Decide who may download a version (docs/security.md#who-can-download).

A model's weights can reveal the rows that it was trained on. So a version that was trained without enough noise is not
open to every user, unless an operator has opened it or rolled it out. Only those that the web app is made to run are
open: detectors and the tasks of handwriting, provided that no site or device has trained them.

A version's `Manifest` is its record in ModelsBucket. Its *lineage* says how the version was made,
for example by which run (`run_id`), with which `sites`, and from which `base_version`.
"""

from collections.abc import Callable
from typing import Final

from edgetrain import keys
from edgetrain.contracts import Manifest, RunRecord
from edgetrain.contracts.lineage import Epsilons
from edgetrain.contracts.versions import VersionAccess
from edgetrain.errors import ObjectNotFound
from edgetrain.server.state.lapses import apply_lapse
from edgetrain.server.validation.new_tests import list_ancestors
from edgetrain.storage.base import Record, parse_record

#: Returns the bytes of an object, or raises `ObjectNotFound`.
Get = Callable[[str], bytes]
#: A weaker guarantee opens no version. Otherwise an administrator could get the owners' model with token noise.
MAX_OPEN_EPSILON: Final = 10
MAX_OPEN_DELTA: Final = 0.001
#: The lineage's `architecture` of a version that was trained on the user's data.
TRAINED: Final = ("federated", "central", "simulated")
#: The built-in tasks that guess what people draw. Their data are public.
HANDWRITING: Final = ("digits", "femnist")


def is_open(manifest: Manifest, get_model: Get, get_run: Get) -> bool:
    """Return whether everybody who can sign in may download a version.

    An operator's decision counts first. Without one, a version is open if it was ever rolled out, or if it reveals no
    owner's data and descends from no version that an operator has closed. `get_model` reads ModelsBucket, and `get_run`
    RunsBucket.
    """
    if (access := _find_access(manifest, get_model)) is not None:
        return access.is_open
    if not _descends_from_closed(manifest, get_model) and not reveals_owners_data(manifest, get_model, get_run):
        return True
    try:
        # A version gets its signature when it is first rolled out.
        return bool(get_model(keys.model_file(manifest.task, manifest.version, keys.SIGNATURE_FILE)))
    except ObjectNotFound:
        return False


def is_closed_by_operator(manifest: Manifest, get_model: Get) -> bool:
    """Return whether an operator has closed a version, or else the nearest ancestor on which one has decided."""
    access = _find_access(manifest, get_model)
    return _descends_from_closed(manifest, get_model) if access is None else not access.is_open


def reveals_owners_data(manifest: Manifest, get_model: Get, get_run: Get) -> bool:
    """Return whether a version, or one that it descends from, has learned owners' data without enough noise.

    Noise in a later run does not protect what its base version has learned, so the whole chain is checked. If a needed
    record of a run or of a base version is missing, the result is True, to be safe.
    """
    for version in (manifest, *list_ancestors(manifest, get_model)):
        if version is None:
            return True
        lineage = apply_lapse(version, get_model).lineage
        if _has_enough_noise(lineage.simulated_privacy or lineage):
            continue
        if lineage.sites:
            return True
        if lineage.architecture in TRAINED and not _is_for_browsers(version):
            return True
        if lineage.architecture == "federated":
            # A lineage names sites, but only the run's record shows whether devices have trained.
            run = None if lineage.run_id is None else _find(get_run, keys.run_record(lineage.run_id), RunRecord)
            if run is None or run.input.devices:
                return True
    return False


def _is_for_browsers(manifest: Manifest) -> bool:
    return manifest.task in HANDWRITING or any(file.name == keys.DETECTOR_FILE for file in manifest.files)


def _has_enough_noise(stated: Epsilons) -> bool:
    guarantees = filter(None, (stated.for_clients, stated.for_examples))
    return any(epsilon <= MAX_OPEN_EPSILON and delta <= MAX_OPEN_DELTA for epsilon, delta in guarantees)


def _descends_from_closed(manifest: Manifest, get_model: Get) -> bool:
    """Return whether the nearest ancestor on which an operator has decided is closed."""
    for ancestor in list_ancestors(manifest, get_model):
        if ancestor is not None and (access := _find_access(ancestor, get_model)) is not None:
            return not access.is_open
    return False


def _find_access(manifest: Manifest, get_model: Get) -> VersionAccess | None:
    return _find(get_model, keys.model_file(manifest.task, manifest.version, keys.ACCESS_FILE), VersionAccess)


def _find(get: Get, key: str, kind: type[Record]) -> Record | None:
    try:
        return parse_record(get(key), key, kind)
    except ObjectNotFound:
        return None
