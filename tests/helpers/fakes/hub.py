"""The client of the Hugging Face hub, without a network."""

from dataclasses import dataclass, field
from pathlib import Path

import huggingface_hub
import pytest

from edgetrain.tasks.pretrained.hub import FOLDER_VARIABLE


@dataclass
class Hub:
    """`file` is in the client's cache after a download. Without a `body` the hub is unreachable."""

    file: Path
    body: bytes | None
    #: The repository, the file's name and the revision of each download.
    asked: list[tuple[str, str, str]] = field(default_factory=list)

    def install(self, monkeypatch: pytest.MonkeyPatch) -> "Hub":
        monkeypatch.setattr(huggingface_hub, "hf_hub_download", self.download)
        monkeypatch.setattr(huggingface_hub, "try_to_load_from_cache", self.cached)
        monkeypatch.setattr(huggingface_hub, "get_hf_file_metadata", self.describe)
        monkeypatch.delenv(FOLDER_VARIABLE, raising=False)
        return self

    def cached(self, repository, name, *, revision):
        return str(self.file) if self.file.exists() else None

    def describe(self, url, *, timeout):
        if self.body is None:
            raise TimeoutError("no answer")

    def download(self, repository, name, *, revision):
        self.asked.append((repository, name, revision))
        if self.body is None:
            raise OSError("the file is not in the cache") from ConnectionError("no route")
        self.file.write_bytes(self.body)
        return str(self.file)
