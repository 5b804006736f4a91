"""Access to objects with KMS encryption, by roles' policies and by the key's own policy."""

import json
import uuid
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import pytest
from botocore.exceptions import ClientError

from localcloud.iam.policies import CURRENT
from localcloud.place import ACCOUNT, REGION
from localcloud.tests.helpers.iam import Guarded

TO_ACCOUNT = {
    "Effect": "Allow",
    "Principal": {"AWS": f"arn:aws:iam::{ACCOUNT}:root"},
    "Action": "kms:*",
    "Resource": "*",
}


def policy(*statements: dict[str, Any]) -> str:
    return json.dumps({"Version": CURRENT, "Statement": statements})


@dataclass(frozen=True)
class Encrypted:
    """An encrypted bucket with one object, `old`."""

    cloud: Guarded
    name: str
    key: str
    key_arn: str

    def role(self, *actions: str, bucket: str | None = None) -> Any:
        """Return an S3 client of a role with all permissions on objects, and with these on the key:
        through S3, for one bucket.
        """
        grants: list[dict[str, Any]] = [{"Effect": "Allow", "Action": "s3:*", "Resource": "*"}]
        if actions:
            only = {
                "kms:ViaService": f"s3.{REGION}.amazonaws.com",
                "kms:EncryptionContext:aws:s3:arn": f"arn:aws:s3:::{bucket or self.name}",
            }
            grants.append(
                {"Effect": "Allow", "Action": actions, "Resource": self.key_arn, "Condition": {"StringEquals": only}}
            )
        return self.cloud.may(*grants)("s3")


@pytest.fixture
def encrypted(cloud: Guarded) -> Encrypted:
    s3 = cloud.clients("s3")
    kms = cloud.clients("kms")
    key = kms.create_key(Policy=policy(TO_ACCOUNT))["KeyMetadata"]
    name = f"bucket-{uuid.uuid4().hex[:12]}"
    s3.create_bucket(Bucket=name)
    rule = {
        "ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": key["Arn"]},
        "BucketKeyEnabled": True,
    }
    s3.put_bucket_encryption(Bucket=name, ServerSideEncryptionConfiguration={"Rules": [rule]})
    s3.put_object(Bucket=name, Key="old", Body=b"body")
    return Encrypted(cloud, name, key["KeyId"], key["Arn"])


def refusal(call: Callable[[], Any]) -> tuple[str, str]:
    with pytest.raises(ClientError) as raised:
        call()
    error = raised.value.response["Error"]
    return error["Code"], error.get("Message", "")


def test_reading_needs_the_key(encrypted: Encrypted) -> None:
    old = {"Bucket": encrypted.name, "Key": "old"}
    assert encrypted.role("kms:Decrypt").get_object(**old)["Body"].read() == b"body"
    writer = encrypted.role("kms:GenerateDataKey")
    code, message = refusal(lambda: writer.get_object(**old))
    assert code == "AccessDenied"
    assert f"perform: kms:Decrypt on resource: {encrypted.key_arn} because no identity-based policy" in message
    assert refusal(lambda: writer.copy_object(**{**old, "Key": "copy"}, CopySource=old))[0] == "AccessDenied"
    # Metadata needs no permission for the key, except for the checksum.
    head = writer.head_object(**old)
    assert (head["ServerSideEncryption"], head["SSEKMSKeyId"], head["BucketKeyEnabled"]) == (
        "aws:kms",
        encrypted.key_arn,
        True,
    )
    assert refusal(lambda: writer.head_object(**old, ChecksumMode="ENABLED"))[0] == "403"


def test_writing_needs_it_otherwise_and_parts_as_reading_does(encrypted: Encrypted) -> None:
    new = {"Bucket": encrypted.name, "Key": "new"}
    reader = encrypted.role("kms:Decrypt")
    writer = encrypted.role("kms:GenerateDataKey")
    writer.put_object(**new, Body=b"x")
    assert "kms:GenerateDataKey" in refusal(lambda: reader.put_object(**new, Body=b"x"))[1]
    assert "kms:GenerateDataKey" in refusal(lambda: reader.create_multipart_upload(**new))[1]
    upload = {**new, "UploadId": writer.create_multipart_upload(**new)["UploadId"]}
    part = {**upload, "PartNumber": 1, "Body": b"x"}
    assert "kms:Decrypt" in refusal(lambda: writer.upload_part(**part))[1]
    parts = {"Parts": [{"PartNumber": 1, "ETag": reader.upload_part(**part)["ETag"]}]}
    assert refusal(lambda: writer.complete_multipart_upload(**upload, MultipartUpload=parts))[0] == "AccessDenied"
    reader.complete_multipart_upload(**upload, MultipartUpload=parts)
    assert reader.head_object(**new)["SSEKMSKeyId"] == encrypted.key_arn


def test_an_object_stays_under_the_key_that_its_alias_meant_then(cloud: Guarded, encrypted: Encrypted) -> None:
    kms = cloud.clients("kms")
    s3 = cloud.clients("s3")
    alias = f"alias/{encrypted.name}"
    kms.create_alias(AliasName=alias, TargetKeyId=encrypted.key)
    put = {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": alias, "BucketKeyEnabled": True}
    s3.put_object(Bucket=encrypted.name, Key="k", Body=b"x", **put)
    kms.delete_alias(AliasName=alias)
    assert s3.head_object(Bucket=encrypted.name, Key="k")["SSEKMSKeyId"] == encrypted.key_arn
    assert encrypted.role("kms:Decrypt").get_object(Bucket=encrypted.name, Key="k")["Body"].read() == b"x"


def test_who_names_no_key_gets_s3s_own_which_needs_no_grant(encrypted: Encrypted) -> None:
    new = {"Bucket": encrypted.name, "Key": "new", "ServerSideEncryption": "aws:kms"}
    encrypted.role().put_object(**new, Body=b"x")
    encrypted.role().put_object(**new, Body=b"x", SSEKMSKeyId="alias/aws/s3")
    assert encrypted.role().get_object(Bucket=encrypted.name, Key="new")["Body"].read() == b"x"


def test_a_grant_for_another_bucket_has_no_effect(encrypted: Encrypted) -> None:
    other = encrypted.role("kms:Decrypt", bucket="another")
    assert refusal(lambda: other.get_object(Bucket=encrypted.name, Key="old"))[0] == "AccessDenied"


def test_the_keys_own_policy_has_to_open_it(encrypted: Encrypted) -> None:
    """The key's policy names the account, which delegates to its identity policies. Without that, nobody has access."""
    reader = encrypted.role("kms:Decrypt")
    to_nobody = {**TO_ACCOUNT, "Action": ["kms:Put*", "kms:Describe*"]}
    encrypted.cloud.clients("kms").put_key_policy(KeyId=encrypted.key, PolicyName="default", Policy=policy(to_nobody))
    code, message = refusal(lambda: reader.get_object(Bucket=encrypted.name, Key="old"))
    assert (code, "because no resource-based policy allows the kms:Decrypt action" in message) == ("AccessDenied", True)


def test_a_key_that_is_off_or_gone_reads_nothing(encrypted: Encrypted) -> None:
    kms = encrypted.cloud.clients("kms")
    s3 = encrypted.cloud.clients("s3")
    kms.disable_key(KeyId=encrypted.key)
    assert refusal(lambda: s3.get_object(Bucket=encrypted.name, Key="old"))[0] == "KMS.DisabledException"
    kms.enable_key(KeyId=encrypted.key)
    s3.get_object(Bucket=encrypted.name, Key="old")
    kms.schedule_key_deletion(KeyId=encrypted.key, PendingWindowInDays=7)
    assert refusal(lambda: s3.get_object(Bucket=encrypted.name, Key="old"))[0] == "KMS.KMSInvalidStateException"
    put = {"Bucket": encrypted.name, "Key": "k", "ServerSideEncryption": "aws:kms", "SSEKMSKeyId": "none"}
    assert refusal(lambda: s3.put_object(**put))[0] == "KMS.NotFoundException"


def test_an_object_that_was_there_before_the_key_needs_none(cloud: Guarded, encrypted: Encrypted) -> None:
    s3 = cloud.clients("s3")
    s3.put_object(Bucket=encrypted.name, Key="plain", Body=b"x", ServerSideEncryption="AES256")
    assert encrypted.role().get_object(Bucket=encrypted.name, Key="plain")["Body"].read() == b"x"


def test_a_policy_that_cannot_be_decided_is_refused(cloud: Guarded) -> None:
    odd = {**TO_ACCOUNT, "Condition": {"StringEquals": {"kms:GrantIsForAWSResources": "true"}}}
    code, message = refusal(lambda: cloud.clients("kms").create_key(Policy=policy(odd)))
    assert (code, "kms:grantisforawsresources" in message) == ("MalformedPolicyDocumentException", True)


def test_a_key_policy_must_keep_access_for_its_administrator(cloud: Guarded) -> None:
    closed = policy({**TO_ACCOUNT, "Action": "kms:Decrypt"})
    code, message = refusal(lambda: cloud.clients("kms").create_key(Policy=closed))
    assert (code, "will not allow you to update" in message) == ("MalformedPolicyDocumentException", True)
    assert cloud.clients("kms").create_key(Policy=closed, BypassPolicyLockoutSafetyCheck=True)["KeyMetadata"]["Enabled"]


def test_a_ciphertext_can_be_decrypted_with_access_to_its_key(encrypted: Encrypted) -> None:
    kms = encrypted.cloud.clients("kms")
    closed = kms.encrypt(KeyId=encrypted.key, Plaintext=b"secret")["CiphertextBlob"]
    may = {"Effect": "Allow", "Action": "kms:Decrypt", "Resource": encrypted.key_arn}
    assert encrypted.cloud.may(may)("kms").decrypt(CiphertextBlob=closed)["Plaintext"] == b"secret"
    other = kms.create_key(Policy=policy(TO_ACCOUNT))["KeyMetadata"]["Arn"]
    stranger = encrypted.cloud.may({**may, "Resource": other})("kms")
    assert refusal(lambda: stranger.decrypt(CiphertextBlob=closed))[0] == "AccessDeniedException"


def test_the_items_of_a_table_need_its_customer_managed_key(cloud: Guarded, encrypted: Encrypted) -> None:
    own = encrypted.name
    managed = f"{encrypted.name}-managed"
    for name, key in ((own, {"KMSMasterKeyId": encrypted.key_arn}), (managed, {})):
        cloud.clients("dynamodb").create_table(
            TableName=name,
            KeySchema=[{"AttributeName": "PK", "KeyType": "HASH"}],
            AttributeDefinitions=[{"AttributeName": "PK", "AttributeType": "S"}],
            BillingMode="PAY_PER_REQUEST",
            SSESpecification={"Enabled": True, "SSEType": "KMS", **key},
        )
    tables = {"Effect": "Allow", "Action": "dynamodb:*", "Resource": "*"}
    item = {"PK": {"S": "p"}}
    through = {"StringEquals": {"kms:ViaService": f"dynamodb.{REGION}.amazonaws.com"}}
    decrypts = {"Effect": "Allow", "Action": "kms:Decrypt", "Resource": encrypted.key_arn, "Condition": through}
    cloud.may(tables, decrypts)("dynamodb").put_item(TableName=own, Item=item)
    without = cloud.may(tables)("dynamodb")
    without.put_item(TableName=managed, Item=item)
    without.describe_table(TableName=own)
    code, message = refusal(lambda: without.get_item(TableName=own, Key=item))
    assert (code, "kms:Decrypt" in message) == ("AccessDeniedException", True)
