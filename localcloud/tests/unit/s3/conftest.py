"""S3, called through boto3 without a socket."""

import uuid
from collections.abc import Callable

import pytest

from localcloud.tests.helpers.s3 import S3, make_s3


@pytest.fixture(scope="module")
def s3(tmp_path_factory: pytest.TempPathFactory) -> S3:
    return make_s3(tmp_path_factory.mktemp("objects"))


@pytest.fixture
def make_bucket(s3: S3) -> Callable[..., str]:
    def make(versioning: str | None = None) -> str:
        name = f"bucket-{uuid.uuid4().hex[:12]}"
        s3.client.create_bucket(Bucket=name)
        if versioning:
            s3.client.put_bucket_versioning(Bucket=name, VersioningConfiguration={"Status": versioning})
        return name

    return make


@pytest.fixture
def bucket(make_bucket: Callable[..., str]) -> str:
    return make_bucket()
