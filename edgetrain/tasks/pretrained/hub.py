"""Get pretrained weights from the Hugging Face hub at a pinned revision, or from a folder that the user names.

Wherever the file comes from, its SHA-256 is checked.
"""

import hashlib
import os
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from edgetrain.common.text.paths import from_home
from edgetrain.common.user_cache import writable_folder
from edgetrain.errors import HubUnavailable, PackageMissing

#: Names a folder with pretrained weights, which replaces the hub.
#: A training job gets one (`edgetrain.tasks.files.job_archive`).
FOLDER_VARIABLE: Final = "EDGETRAIN_PRETRAINED_FOLDER"
WEIGHTS_FILE: Final = "model.safetensors"
#: For a slow mirror, `HF_HUB_ETAG_TIMEOUT` may be set to decades, on which the HTTP library fails.
MAX_TIMEOUT_SECONDS: Final = 86_400


@dataclass(frozen=True)
class HubWeights:
    """A `file` in one revision of a repository on the hub, with its checksum and its size in bytes."""

    repository: str
    revision: str
    sha256: str
    size: int
    #: The checksum of the same file in float16, if the network needs no more digits. A training job gets that one.
    half_sha256: str | None = None
    file: str = WEIGHTS_FILE

    @property
    def name(self) -> str:
        """Return the model's name without its publisher."""
        return self.repository.partition("/")[2]

    @property
    def path(self) -> str:
        """Return where the file is in the folder that `FOLDER_VARIABLE` names."""
        return f"{self.name}/{self.file}"

    def beside(self, file: str, sha256: str, size: int) -> HubWeights:
        """Return another file of the same revision."""
        return HubWeights(self.repository, self.revision, sha256, size, file=file)

    def read(self, say: Callable[[str], None], *, fail_fast: bool = False) -> bytes:
        """Return the file's bytes from the user's folder, from Edgetrain's cache, or through the hub's client.

        Args:
            say: Is called with a line before a download.
            fail_fast: Whether the hub has to answer a first request within the client's time-out,
                `HF_HUB_ETAG_TIMEOUT`. Otherwise the client retries a hub that hangs for minutes.

        Raises:
            HubUnavailable: the download failed.
            PackageMissing: the user's folder lacks the file, or it has other bytes than the published one.
        """
        file = self._find(say, fail_fast=fail_fast)
        try:
            body = file.read_bytes()
        except OSError as error:
            raise PackageMissing(
                f"{file} cannot be read ({error.strerror or error}): "
                f"expected {self.file} of {self.repository} there; without {FOLDER_VARIABLE} it is downloaded"
            ) from error
        if hashlib.sha256(body).hexdigest() not in (self.sha256, self.half_sha256):
            # The hub's cache holds a link; the client would link the damaged file again.
            raise PackageMissing(
                f"{file} is not {self.file} of {self.repository}, which has the SHA-256 {self.sha256}: "
                f"delete {file.resolve()}, and run the command again"
            )
        return body

    def _find(self, say: Callable[[str], None], *, fail_fast: bool) -> Path:
        if folder := os.environ.get(FOLDER_VARIABLE):
            return from_home(folder) / self.path
        # A user whose download has failed is asked to save the file here. Downloads go to the hub client's own cache.
        cached = writable_folder(self.name) / self.file
        return cached if cached.exists() else self._download(cached, say, fail_fast=fail_fast)

    def _download(self, target: Path, say: Callable[[str], None], *, fail_fast: bool) -> Path:
        from huggingface_hub import constants, get_hf_file_metadata, hf_hub_download, hf_hub_url, try_to_load_from_cache

        cached = try_to_load_from_cache(self.repository, self.file, revision=self.revision)
        if isinstance(cached, str):
            return Path(cached)
        # The download reads this constant, whatever it is given.
        constants.HF_HUB_ETAG_TIMEOUT = min(constants.HF_HUB_ETAG_TIMEOUT, MAX_TIMEOUT_SECONDS)
        what = self.repository if self.file == WEIGHTS_FILE else f"{self.file} of {self.repository}"
        say(f"downloading {what} ({max(self.size / 1e6, 1):.0f} MB) from the Hugging Face hub")
        try:
            if fail_fast:
                url = hf_hub_url(self.repository, self.file, revision=self.revision)
                # The answer is not needed: this only raises if the hub does not respond in time.
                get_hf_file_metadata(url, timeout=constants.HF_HUB_ETAG_TIMEOUT)
            return Path(hf_hub_download(self.repository, self.file, revision=self.revision))
        # The client passes on the errors of its HTTP libraries, which differ between its releases.
        except Exception as error:
            cause = error.__cause__ or error
            raise HubUnavailable(
                f"{self.repository} could not be downloaded from the Hugging Face hub ({type(cause).__name__}: "
                f"{cause}): try again, or download its file {self.file} on another machine and save it as {target}"
            ) from error
