"""Download the shared model that a site has helped to train, for `Site.model`.

Only the site's courier has the key with which to ask the operator. It returns the version's manifest and the URLs of
its files, and the owner's machine downloads these, so a site in an account stores nothing of them.
"""

from collections.abc import Callable, Iterator
from pathlib import Path

from edgetrain import keys
from edgetrain.clients.device.http import Http, verify_pieces
from edgetrain.clients.device.transfers import Transfers
from edgetrain.clients.shared.audit import AuditLog
from edgetrain.cloud.registry import stage_files
from edgetrain.contracts import Manifest, SharedModel
from edgetrain.contracts.versions import ON_DEVICE
from edgetrain.errors import SiteInvalid
from edgetrain.exporting.model_source import ModelSource
from edgetrain.storage.base import ObjectStore


class SharedDownload:
    """The version that the operator has `offered` to a site. `note` gets sentences for the owner."""

    def __init__(self, offered: SharedModel, http: Http, note: Callable[[str], None]) -> None:
        # As with a device, the operator's release may be newer than the site's.
        self.manifest = Manifest.model_validate_json(offered.manifest, context=ON_DEVICE)
        self._files = offered.files
        self._transfers = Transfers(http, note)
        self._note = note

    def open_source(self) -> ModelSource:
        """Return the whole model, as `save_model` takes it."""
        return ModelSource(self._stage, self._note, shared_manifest=self.manifest)

    def download_weights(self) -> Iterator[bytes]:
        """Return the pieces of the weights' file. It is checked after the last one."""
        return self._download(keys.WEIGHTS_FILE)

    def _stage(self, folder: Path) -> None:
        stage_files(folder, ((name, b"".join(self._download(name))) for name in self._files), self.manifest)

    def _download(self, name: str) -> Iterator[bytes]:
        file = self._files[name]
        return verify_pieces(self._transfers.download(file.url, file.size), name, file.size, file.sha256)


def find_last_run(store: ObjectStore) -> str:
    """Return the run for which the site has last sent an update.

    Raises:
        SiteInvalid: it has sent none.
    """
    for record in AuditLog(store).records():
        if record.event == "sent" and record.about is not None and record.about.work == "train":
            return record.about.run_id
    raise SiteInvalid("the site has trained in no run yet, so it has no model: see `edgetrain site log`")
