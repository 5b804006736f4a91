"""Register a pretrained detector as a version of a task, as if a training had published it.

Each function can be repeated, and continues an interrupted call: the version's number is claimed for the detector's
source, its files are written once, and the manifest, which makes it a version, comes last.

A deployment's setup and `operating/setup/pretrained.py` call these functions. The *small detector* becomes version 1 of
the task `objects` (`PRETRAINED_TASK`). Other detectors get the next free number. The setup's function receives each
detector as an *archive*, whose entries `to_entries` makes.

`models` is ModelsBucket. A version's *manifest* lists its files, and its *lineage* is the part of it that records
the model's origin. `claim_version` gives the next free number to an *owner*, which is any text, and the same number
whenever that owner asks again. A *golden* test is an image with the detections that the model must give for it.
"""

import hashlib
import json
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Final, NamedTuple, Self

from edgetrain import keys
from edgetrain.contracts import FileEntry, GoldenTest, Lineage, Manifest
from edgetrain.contracts.detectors import PRETRAINED_TASK
from edgetrain.errors import DataInvalid, UsageError
from edgetrain.notes import mark_routine
from edgetrain.server.state.published_versions import read_manifests
from edgetrain.server.state.state_table import StateTable
from edgetrain.storage.base import ObjectStore, find_record, write_record

#: The endpoint of task `objects` serves the small detector under this number, whether it is registered or not.
FIRST_VERSION: Final = 1
#: The entry of a detector's archive with its lineage and its self-test.
ABOUT: Final = "about.json"

Clock = Callable[[], float]


@dataclass(frozen=True, kw_only=True)
class PretrainedDetector:
    """A pretrained detector.

    Attributes:
        lineage: Its origin, for the manifest. The entry `source` identifies it.
        golden: The detections that it must give for `golden_image`, as its self-test at an endpoint.
        golden_image: The image of that test.
        load: Returns its files by name. That may be a download, so it is only called if they are needed.
    """

    lineage: Lineage
    golden: GoldenTest
    golden_image: bytes
    load: Callable[[], Mapping[str, bytes]]

    @property
    def source(self) -> str:
        """Return the text that identifies the detector."""
        return str(self.lineage.source)

    def is_version(self, manifest: Manifest) -> bool:
        """Return whether a version is this detector."""
        return manifest.lineage.source == self.source

    def to_entries(self) -> dict[str, bytes]:
        """Return name -> content for an archive."""
        about = {"lineage": self.lineage.model_dump(mode="json"), "golden": self.golden.model_dump(mode="json")}
        return {**self.load(), keys.GOLDEN_FILE: self.golden_image, ABOUT: json.dumps(about).encode()}

    @classmethod
    def from_entries(cls, entries: Mapping[str, bytes]) -> Self:
        """Read the result of `to_entries`."""
        files = dict(entries)
        about = json.loads(files.pop(ABOUT))
        image = files.pop(keys.GOLDEN_FILE)
        golden = GoldenTest.model_validate_json(json.dumps(about["golden"]))
        return cls(
            lineage=Lineage.model_validate(about["lineage"]), golden=golden, golden_image=image, load=lambda: files
        )


class Registered(NamedTuple):
    """A detector's version, and whether this call has registered it."""

    manifest: Manifest
    is_new: bool


def register_first_version(
    models: ObjectStore, state_table: StateTable, detector: PretrainedDetector, clock: Clock = time.time
) -> Registered:
    """Register a detector as version 1 of task `objects`, unless it is registered.

    Raises:
        UsageError: version 1 of the task is another model.
        DataInvalid: a stored file has other content.
    """
    manifest = find_record(models, keys.model_file(PRETRAINED_TASK, FIRST_VERSION, keys.MANIFEST_FILE), Manifest)
    if manifest is not None:
        if detector.is_version(manifest):
            return Registered(manifest, is_new=False)
        lineage = manifest.lineage
        origin = lineage.run_id or lineage.source or lineage.architecture
        raise _make_version_taken_error(detector, f"it was published on {manifest.created_at} from {origin}")
    # The files are loaded first, so that a failed download claims no number.
    files = detector.load()
    # The same owner, here the detector's source, always gets the same number, so a repeated call gets 1 again.
    if state_table.claim_version(PRETRAINED_TASK, detector.source) != FIRST_VERSION:
        raise _make_version_taken_error(detector, "another run has claimed it")
    return _publish(models, PRETRAINED_TASK, FIRST_VERSION, detector, files, clock)


def register_next_version(
    models: ObjectStore, state_table: StateTable, task: str, detector: PretrainedDetector, clock: Clock = time.time
) -> Registered:
    """Register a detector as the next version of a task, unless it is registered.

    Raises:
        DataInvalid: a stored file has other content.
    """
    for manifest in read_manifests(models, task):
        if detector.is_version(manifest):
            return Registered(manifest, is_new=False)
    files = detector.load()
    # Imports of the same bytes get the same number, so an interrupted one is continued,
    # and concurrent ones write the same files.
    digest = hashlib.sha256(b"".join(files[name] for name in sorted(files))).hexdigest()
    version = state_table.claim_version(task, f"{detector.source}#{digest}")
    return _publish(models, task, version, detector, files, clock)


def _publish(
    models: ObjectStore, task: str, version: int, detector: PretrainedDetector, files: Mapping[str, bytes], clock: Clock
) -> Registered:
    """Store the files and the test image of a version. The manifest is written last."""
    bodies = sorted({**files, keys.GOLDEN_FILE: detector.golden_image}.items())
    manifest = Manifest(
        task=task,
        version=version,
        files=tuple(store_version_file(models, task, version, name, body, detector.source) for name, body in bodies),
        created_at=datetime.fromtimestamp(clock(), UTC).isoformat(timespec="milliseconds"),
        metrics={},
        lineage=detector.lineage,
        golden=detector.golden,
    )
    return Registered(write_record(models, keys.model_file(task, version, keys.MANIFEST_FILE), manifest), is_new=True)


def store_version_file(models: ObjectStore, task: str, version: int, name: str, body: bytes, source: str) -> FileEntry:
    """Store a file from `source` in a version, and return its entry.

    `source` only names the origin in the error. A file that is already stored with the same content is accepted.

    Raises:
        DataInvalid: the version has a file of this name with other content.
    """
    key = keys.model_file(task, version, name)
    if not models.put_once(key, body).created and models.get(key) != body:
        raise DataInvalid(f"{key} has unexpected content: it differs from the file in {source}")
    return FileEntry(name=name, key=key, sha256=hashlib.sha256(body).hexdigest(), size=len(body))


def _make_version_taken_error(detector: PretrainedDetector, why: str) -> UsageError:
    return UsageError(
        f"version {FIRST_VERSION} of task {PRETRAINED_TASK!r} is not the pretrained detector {detector.source} "
        f"({why}): the pretrained detector can only be registered as the first version"
    )


def register_small_detector(
    models: ObjectStore, state_table: StateTable, detector: PretrainedDetector, say: Callable[[str], None]
) -> bool:
    """Register the small detector, unless the deployment has a version of its task.

    Returns whether it was registered. `say` then gets a note, which `mark_routine` marks as one that may be hidden.
    """
    if read_manifests(models, PRETRAINED_TASK):
        return False
    manifest = register_first_version(models, state_table, detector).manifest
    say(mark_routine(f"registered {manifest.task} version {manifest.version} from {detector.source}"))
    return True
