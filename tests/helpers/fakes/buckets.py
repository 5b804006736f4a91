"""A user's bucket in moto, and a temporary folder that shows which copies are left."""

import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import boto3
import pytest

from tests.helpers.fakes.aws import fake_aws


@dataclass
class Lake:
    """The bucket `lake`."""

    s3: Any
    temporary: Path

    def put(self, key: str, body: bytes | str = b"", **settings: Any) -> None:
        self.s3.put_object(Bucket="lake", Key=key, Body=body, **settings)

    def delete(self, key: str) -> None:
        self.s3.delete_object(Bucket="lake", Key=key)

    def upload(self, folder: Path, prefix: str) -> str:
        """Upload a folder, and return its address."""
        for file in filter(Path.is_file, folder.rglob("*")):
            self.put(f"{prefix}/{file.relative_to(folder)}", file.read_bytes())
        return f"s3://lake/{prefix}"

    def list_copies(self) -> list[Path]:
        return [*self.temporary.glob("edgetrain-s3-*")]


@pytest.fixture
def lake(monkeypatch: pytest.MonkeyPatch, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lake]:
    """Yield the empty bucket. The test fails if it leaves a copy behind."""
    temporary = tmp_path_factory.mktemp("with space")
    monkeypatch.setattr(tempfile, "tempdir", str(temporary))
    for name in ("AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3", "AWS_PROFILE", "AWS_DEFAULT_PROFILE", "AWS_REGION"):
        monkeypatch.delenv(name, raising=False)
    # As the embedded cloud configures it, moto finds a bucket's name only in the path.
    settings = tmp_path_factory.mktemp("aws")
    (settings / "config").write_text("[default]\ns3 =\n  addressing_style = path\n")
    monkeypatch.setenv("AWS_CONFIG_FILE", str(settings / "config"))
    monkeypatch.setenv("AWS_SHARED_CREDENTIALS_FILE", str(settings / "none"))
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    with fake_aws():
        made = Lake(boto3.client("s3", "us-east-1"), temporary)
        made.s3.create_bucket(Bucket="lake")
        yield made
    assert made.list_copies() == []
