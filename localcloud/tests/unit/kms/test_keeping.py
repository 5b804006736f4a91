"""Keys are restored from the store, and decrypt earlier ciphertexts."""

import hashlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from botocore.exceptions import ClientError

from localcloud.durable import Store
from localcloud.front import Front
from localcloud.kms import KmsApi, keys
from localcloud.loopback import Loopback
from localcloud.moto_app import MotoApplication
from localcloud.moto_keeping import MotoKeeper
from localcloud.s3.blobs import BlobStore


def start(data_dir: Path) -> Any:
    """Start KMS as in a new process."""
    keys().clear()
    moto = MotoApplication()
    store = Store(data_dir)
    keeper = MotoKeeper(store, BlobStore(data_dir / "objects", store.files))
    front = Front(moto, b"{}", keeper=keeper)
    front.serve("kms", KmsApi(moto))
    keeper.restore()
    return Loopback(front).client("kms")


@pytest.fixture(autouse=True)
def no_keys_left() -> Iterator[None]:
    yield
    keys().clear()


def test_what_was_encrypted_is_read_after_a_restart(tmp_path: Path) -> None:
    kms = start(tmp_path / "one")
    tags = [{"TagKey": "of", "TagValue": "ours"}]
    key = kms.create_key(Description="data", Tags=tags)["KeyMetadata"]
    kms.create_alias(AliasName="alias/data", TargetKeyId=key["KeyId"])
    kms.enable_key_rotation(KeyId=key["KeyId"])
    grant = kms.create_grant(
        KeyId=key["KeyId"], GranteePrincipal="arn:aws:iam::123456789012:role/r", Operations=["Decrypt"]
    )
    closed = kms.encrypt(KeyId="alias/data", Plaintext=b"secret", EncryptionContext={"for": "me"})["CiphertextBlob"]
    gone = kms.create_key()["KeyMetadata"]["KeyId"]
    kms.schedule_key_deletion(KeyId=gone, PendingWindowInDays=7)

    again = start(tmp_path / "one")
    assert again.describe_key(KeyId="alias/data")["KeyMetadata"] == key
    assert again.get_key_rotation_status(KeyId=key["KeyId"])["KeyRotationEnabled"]
    assert again.list_resource_tags(KeyId=key["KeyId"])["Tags"] == tags
    assert [grant["GrantId"] for grant in again.list_grants(KeyId=key["KeyId"])["Grants"]] == [grant["GrantId"]]
    assert again.decrypt(CiphertextBlob=closed, EncryptionContext={"for": "me"})["Plaintext"] == b"secret"
    assert again.describe_key(KeyId=gone)["KeyMetadata"]["KeyState"] == "PendingDeletion"


def test_a_signing_key_signs_as_before(tmp_path: Path) -> None:
    kms = start(tmp_path / "one")
    key = kms.create_key(KeySpec="ECC_NIST_P256", KeyUsage="SIGN_VERIFY")["KeyMetadata"]["KeyId"]
    signing = {"KeyId": key, "Message": b"model", "SigningAlgorithm": "ECDSA_SHA_256"}
    public = kms.get_public_key(KeyId=key)["PublicKey"]
    signature = kms.sign(**signing)["Signature"]

    again = start(tmp_path / "one")
    assert again.get_public_key(KeyId=key)["PublicKey"] == public
    assert again.verify(**signing, Signature=signature)["SignatureValid"]


def test_a_digest_is_signed_as_its_message_is(tmp_path: Path) -> None:
    """Long messages are signed by their digest, because KMS accepts at most 4,096 bytes."""
    kms = start(tmp_path / "one")
    key = kms.create_key(KeySpec="ECC_NIST_P256", KeyUsage="SIGN_VERIFY")["KeyMetadata"]["KeyId"]
    message = {"KeyId": key, "Message": b"model", "SigningAlgorithm": "ECDSA_SHA_256"}
    digest = {**message, "Message": hashlib.sha256(b"model").digest(), "MessageType": "DIGEST"}
    signature = kms.sign(**digest)["Signature"]
    assert kms.verify(**message, Signature=signature)["SignatureValid"]
    assert kms.verify(**digest, Signature=signature)["SignatureValid"]
    other = {**digest, "Message": hashlib.sha256(b"other").digest()}
    with pytest.raises(ClientError, match="KMSInvalidSignatureException"):
        kms.verify(**other, Signature=signature)
    with pytest.raises(ClientError, match="Digest is invalid length"):
        kms.sign(**{**digest, "Message": b"model"})
