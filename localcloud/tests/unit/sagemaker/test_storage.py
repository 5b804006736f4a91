"""Access to S3 with a role's permissions, through the cloud's S3 and IAM."""

import json
import uuid
from types import SimpleNamespace
from typing import Any

import pytest

from localcloud.durable import Store
from localcloud.front import Front
from localcloud.iam.composed import Iam
from localcloud.iam.iam_api import IamApi
from localcloud.loopback import Loopback
from localcloud.moto_app import MotoApplication
from localcloud.s3 import S3Api
from localcloud.sagemaker import storage
from localcloud.sagemaker.storage import RoleRefused, RoleStorage, StorageRefused


def document(*statements: dict[str, Any]) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


@pytest.fixture(scope="module")
def cloud(tmp_path_factory):
    folder = tmp_path_factory.mktemp("storage")
    moto = MotoApplication()
    iam = Iam(lambda _: None)
    front = Front(moto, b"{}", iam.authoriser)
    s3 = S3Api(moto, folder / "objects", Store(folder / "store"))
    front.serve("s3", s3)
    front.serve("iam", IamApi(moto))
    return SimpleNamespace(s3=s3, authoriser=iam.authoriser, client=Loopback(front).client)


@pytest.fixture
def make(cloud):
    """Create a bucket, and access to it with the given permissions."""

    def make(*actions: str, service: str = "sagemaker.amazonaws.com") -> tuple[str, RoleStorage]:
        name = f"storage-{uuid.uuid4().hex[:8]}"
        trust = {"Effect": "Allow", "Principal": {"Service": service}, "Action": "sts:AssumeRole"}
        role = cloud.client("iam").create_role(RoleName=name, AssumeRolePolicyDocument=document(trust))["Role"]["Arn"]
        grant = {"Effect": "Allow", "Action": list(actions), "Resource": "*"}
        cloud.client("iam").put_role_policy(RoleName=name, PolicyName="p", PolicyDocument=document(grant))
        cloud.client("s3").create_bucket(Bucket=name)
        return name, RoleStorage(role, cloud.s3, cloud.client, cloud.authoriser)

    return make


@pytest.mark.parametrize("size", [0, 1, 5 << 20, (5 << 20) + 1, 11 << 20])
def test_a_file_goes_there_and_back(make, tmp_path, monkeypatch, size):
    """This includes multipart uploads, whose last part may be small or missing."""
    monkeypatch.setattr(storage, "PART_BYTES", 5 << 20)
    bucket, files = make("s3:PutObject", "s3:GetObject", "s3:ListBucket")
    (tmp_path / "there").write_bytes((b"0123456789abcde" * (size // 15 + 1))[:size])
    files.store(tmp_path / "there", bucket, "a/b")
    files.fetch(bucket, "a/b", tmp_path / "back")
    assert (tmp_path / "back").read_bytes() == (tmp_path / "there").read_bytes()
    assert (files.keys(bucket, "a/"), files.keys(bucket, "b")) == (["a/b"], [])


def test_the_buckets_key_does_not_count_unless_it_is_named(make, cloud, tmp_path):
    """SageMaker names a key in each request. If the job has none, it is S3's own, which needs no permission."""
    bucket, files = make("s3:PutObject")
    key = cloud.client("kms").create_key()["KeyMetadata"]["Arn"]
    default = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": key}}
    cloud.client("s3").put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={"Rules": [default]})
    (tmp_path / "file").write_bytes(b"model")
    files.store(tmp_path / "file", bucket, "k")
    description = cloud.client("s3").head_object(Bucket=bucket, Key="k")
    assert (description["ServerSideEncryption"], description.get("SSEKMSKeyId")) != ("aws:kms", key)
    with pytest.raises(StorageRefused, match=r"^AccessDenied: .*kms:GenerateDataKey"):
        files.store(tmp_path / "file", bucket, "k", key)


def test_what_the_role_may_not(make, cloud, tmp_path):
    bucket, files = make("s3:GetBucketLocation")
    cloud.client("s3").put_object(Bucket=bucket, Key="k", Body=b"")
    (tmp_path / "file").write_bytes(b"")
    for action, ask in (
        ("GetObject", lambda: files.read(bucket, "k")),
        ("ListBucket", lambda: files.keys(bucket, "k")),
        ("PutObject", lambda: files.store(tmp_path / "file", bucket, "new")),
    ):
        with pytest.raises(StorageRefused, match=f"^AccessDenied: .* is not authorized to perform: s3:{action} "):
            ask()


def test_what_is_not_there(make, cloud):
    bucket, files = make("s3:*")
    with pytest.raises(StorageRefused, match=r"^NoSuchKey: "):
        files.read(bucket, "gone")
    with pytest.raises(StorageRefused, match=r"^NoSuchBucket: "):
        files.keys("no-such-bucket", "")
    cloud.client("s3").put_object(Bucket=bucket, Key="k", Body=b"")
    cloud.client("s3").delete_object(Bucket=bucket, Key="k")
    assert files.keys(bucket, "") == []


def test_a_role_that_trusts_another_service(make):
    with pytest.raises(RoleRefused, match=r"allows principal 'sagemaker\.amazonaws\.com' to assume the role"):
        make("s3:*", service="lambda.amazonaws.com")
