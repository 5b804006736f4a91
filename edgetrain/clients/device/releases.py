"""Store the versions of a task on the device's disk.

A *release* is the folder of one version. It is downloaded under a temporary name and then renamed, so an interruption
never leaves an incomplete release.

`models.py` and `installed.py` decide which releases exist and which one runs. A parameter `release` is the folder's
name, which consists of the version's number and a hash of its manifest. The *manifest* lists the version's files with
their SHA-256, and an `Offer` is a version whose signed manifest has been verified (`offers.py`).

Besides the model, a release has two files. The *self-test* is an input with its
expected output, and the *reference* has the histograms with which the device compares its input to detect drift.
"""

from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from pydantic import ValidationError

from edgetrain import keys
from edgetrain.clients.device.files import UNFINISHED, Download, download_file
from edgetrain.clients.device.offers import Offer, select_device_files
from edgetrain.common.pieces import sha256_of_file
from edgetrain.common.whole_files import remove_path, sync_names, sync_to_disk
from edgetrain.contracts import Manifest, TaskFile
from edgetrain.contracts.versions import ON_DEVICE
from edgetrain.errors import ReleaseRefused
from edgetrain.migrations.folders.devices import list_skipped_files


class Releases:
    """The versions in one folder."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        folder.mkdir(parents=True, exist_ok=True)

    def path(self, release: str) -> Path:
        """Return the folder of a release."""
        return self._folder / release

    def manifest(self, release: str) -> Manifest | None:
        """Return the release's manifest; None if one of its files is missing or damaged. See also `lacks_reference`."""
        folder = self.path(release)
        try:
            manifest = Manifest.model_validate_json((folder / keys.MANIFEST_FILE).read_bytes(), context=ON_DEVICE)
            skipped = list_skipped_files(folder, manifest)
            entries = [entry for entry in select_device_files(manifest) if entry.name not in skipped]
            intact = all(sha256_of_file(folder / entry.name) == entry.sha256 for entry in entries)
        except OSError, ValidationError, ReleaseRefused:
            return None
        return manifest if intact else None

    def lacks_reference(self, release: str) -> bool:
        """Return whether a release's manifest lists a reference for drift detection that is not on the disk."""
        if (self.path(release) / keys.REFERENCE_FILE).exists() or (manifest := self.manifest(release)) is None:
            return False
        return any(entry.name == keys.REFERENCE_FILE for entry in manifest.files)

    def fetch(self, offer: Offer, download: Download) -> None:
        """Download a version unless it exists. The manifest, and then the folder's final name, are written last.

        `download(url, size, start)` yields a file's bytes from the position `start` on.

        Raises:
            ApiUnavailable: a download failed, or differs from the manifest.
                The next call continues with what has arrived.
            OSError: the disk is full or broken. No part of the version remains.
        """
        target = self.path(offer.release)
        files = {entry.name: TaskFile(url=url, sha256=entry.sha256, size=entry.size) for entry, url in offer.files}
        # The release is intact, and can lack only its reference.
        if self.manifest(offer.release) is not None:
            if (name := keys.REFERENCE_FILE) in files:
                with suppress(OSError):  # a full disk must not prevent a rollback; the device reports it
                    download_file(target / name, files[name], download, name)
            return
        unfinished = target.with_name(target.name + UNFINISHED)
        # This removes a damaged release of this name, and the incomplete downloads of other versions. This version's
        # own incomplete download stays, and is continued.
        for path in {target, *self._folder.glob(f"*{UNFINISHED}")} - {unfinished}:
            remove_path(path)
        try:
            unfinished.mkdir(exist_ok=True)
            for name, file in files.items():
                download_file(unfinished / name, file, download, name)
            (unfinished / keys.MANIFEST_FILE).write_bytes(offer.manifest_body)
            sync_to_disk(unfinished / keys.MANIFEST_FILE)
            # The folder's entries reach the disk before the rename, so a power failure cannot leave a partial release.
            sync_names(unfinished)
            unfinished.replace(target)
        except OSError:
            remove_path(unfinished)
            raise
        sync_names(self._folder)

    def sweep(self, keep: Iterable[str | None], *, keeps_download: bool = False) -> None:
        """Remove all releases except those named in `keep`, and also incomplete downloads unless `keeps_download`."""
        kept = set(keep)
        for path in self._folder.iterdir():
            if path.name not in kept and not (keeps_download and path.name.endswith(UNFINISHED)):
                remove_path(path)
