"""Which published versions are detectors."""

from typing import Final

from edgetrain import keys
from edgetrain.contracts import Manifest
from edgetrain.errors import ModelNotFound

#: The files that endpoints and devices need.
NEEDED: Final = (keys.MODEL_FILE, keys.DETECTOR_FILE)


def missing_files(manifest: Manifest) -> list[str]:
    """Return the files of a detector that a version lacks."""
    names = {entry.name for entry in manifest.files}
    return [name for name in NEEDED if name not in names]


def check_detector(manifest: Manifest, runners: str) -> None:
    """Check that a version can run on `runners`: endpoints or devices.

    Raises:
        ModelNotFound: it is not a detector.
    """
    if missing := missing_files(manifest):
        raise ModelNotFound(
            f"version {manifest.version} of task {manifest.task!r} has no {' and no '.join(missing)}: {runners} can only run detectors"
        )
