"""The next process finds exactly the data in buckets and tables."""

import json
from decimal import Context
from pathlib import Path

import pytest
from botocore.exceptions import ClientError

from localcloud import dynamodb_keeping
from localcloud.errors import StoreUnreadable
from localcloud.tests.helpers.durable import Data

PART = 5 << 20


def versions(data: Data, bucket: str) -> list[tuple[object, ...]]:
    listed = data.s3.list_object_versions(Bucket=bucket)
    found = [
        (
            version["Key"],
            version["VersionId"],
            version["IsLatest"],
            version["LastModified"],
            version["ETag"],
            version["Size"],
        )
        for version in listed.get("Versions", [])
    ]
    return found + [
        (marker["Key"], marker["VersionId"], marker["IsLatest"], marker["LastModified"])
        for marker in listed.get("DeleteMarkers", [])
    ]


def test_versions_markers_and_metadata_of_objects(data):
    s3 = data.s3
    s3.create_bucket(Bucket="bucket")
    s3.put_bucket_versioning(Bucket="bucket", VersioningConfiguration={"Status": "Enabled"})
    s3.put_object(Bucket="bucket", Key="a", Body=b"one")
    s3.put_object(
        Bucket="bucket",
        Key="a",
        Body=b"two",
        ContentType="text/x",
        CacheControl="no-store",
        Metadata={"who": "me", "what_is": "it"},
        Tagging="a=1&b=2",
        ChecksumAlgorithm="SHA256",
        ACL="public-read",
        StorageClass="STANDARD_IA",
    )
    s3.put_object(Bucket="bucket", Key="gone/ä b+c", Body=b"one")
    s3.delete_object(Bucket="bucket", Key="gone/ä b+c")
    s3.put_object(Bucket="bucket", Key="tagged", Body=b"x")
    s3.put_object_tagging(Bucket="bucket", Key="tagged", Tagging={"TagSet": [{"Key": "k", "Value": "v"}]})
    before = versions(data, "bucket")
    heads = [s3.head_object(Bucket="bucket", Key=key, ChecksumMode="ENABLED") for key in ("a", "tagged")]
    grants = s3.get_object_acl(Bucket="bucket", Key="a")["Grants"]

    again = data.again()
    assert again.came_back == (2, 0)
    assert versions(again, "bucket") == before
    for key, head in zip(("a", "tagged"), heads, strict=True):
        now = again.s3.head_object(Bucket="bucket", Key=key, ChecksumMode="ENABLED")
        del head["ResponseMetadata"], now["ResponseMetadata"]
        assert now == head
    assert again.s3.get_object(Bucket="bucket", Key="a")["Body"].read() == b"two"
    assert again.s3.get_object_acl(Bucket="bucket", Key="a")["Grants"] == grants
    tags = again.s3.get_object_tagging(Bucket="bucket", Key="tagged")["TagSet"]
    assert tags == [{"Key": "k", "Value": "v"}]
    with pytest.raises(ClientError, match="PreconditionFailed"):
        again.s3.put_object(Bucket="bucket", Key="a", Body=b"three", IfNoneMatch="*")
    assert again.s3.put_object(Bucket="bucket", Key="gone/ä b+c", Body=b"new", IfNoneMatch="*")["VersionId"]


def test_a_multipart_object_a_copy_and_the_parts_of_an_incomplete_upload(data):
    s3 = data.s3
    s3.create_bucket(Bucket="bucket")
    upload = s3.create_multipart_upload(Bucket="bucket", Key="large", Metadata={"a": "b"})["UploadId"]
    bodies = [bytes([65]) * PART, b"end"]
    parts = [
        s3.upload_part(Bucket="bucket", Key="large", UploadId=upload, PartNumber=number, Body=body)["ETag"]
        for number, body in enumerate(bodies, 1)
    ]
    listed = [{"PartNumber": number, "ETag": etag} for number, etag in enumerate(parts, 1)]
    etag = s3.complete_multipart_upload(
        Bucket="bucket", Key="large", UploadId=upload, MultipartUpload={"Parts": listed}
    )
    s3.copy_object(Bucket="bucket", Key="copy", CopySource="bucket/large")
    left = s3.create_multipart_upload(Bucket="bucket", Key="left")["UploadId"]
    s3.upload_part(Bucket="bucket", Key="left", UploadId=left, PartNumber=1, Body=b"of an upload that never ended")
    assert data.bodies() == 2

    again = data.again()
    assert again.came_back == (2, 0)
    found = again.s3.get_object(Bucket="bucket", Key="large")
    assert (found["ETag"], found["Metadata"], found["Body"].read()) == (etag["ETag"], {"a": "b"}, b"".join(bodies))
    assert again.s3.get_object(Bucket="bucket", Key="large", PartNumber=2)["Body"].read() == b"end"
    assert again.s3.get_object(Bucket="bucket", Key="copy")["Body"].read() == b"".join(bodies)
    assert again.bodies() == 1
    with pytest.raises(ClientError, match="NoSuchUpload"):
        again.s3.list_parts(Bucket="bucket", Key="left", UploadId=left)


def test_a_body_stays_for_as_long_as_something_has_it(data):
    data.s3.create_bucket(Bucket="bucket")
    for key in ("1", "2"):
        data.s3.put_object(Bucket="bucket", Key=key, Body=b"the same")
    assert data.bodies() == 1
    data.s3.delete_object(Bucket="bucket", Key="1")
    assert data.bodies() == 1
    again = data.again()
    assert again.s3.get_object(Bucket="bucket", Key="2")["Body"].read() == b"the same"
    again.s3.delete_objects(Bucket="bucket", Delete={"Objects": [{"Key": "2"}]})
    assert again.bodies() == 0
    assert again.again().came_back == (0, 0)


def test_a_buckets_settings_and_its_end(data):
    s3 = data.s3
    policy = {
        "Version": "2012-10-17",
        "Statement": [
            {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::bucket/no*"}
        ],
    }
    for name in ("bucket", "other"):
        s3.create_bucket(Bucket=name)
        s3.put_bucket_policy(Bucket=name, Policy=json.dumps(policy).replace(":::bucket", f":::{name}"))
        s3.put_bucket_tagging(Bucket=name, Tagging={"TagSet": [{"Key": "k", "Value": name}]})
        s3.put_public_access_block(Bucket=name, PublicAccessBlockConfiguration={"BlockPublicAcls": True})
    s3.delete_bucket_policy(Bucket="other")
    s3.delete_bucket_tagging(Bucket="other")
    s3.create_bucket(Bucket="gone")
    s3.delete_bucket(Bucket="gone")

    s3 = data.again().s3
    assert [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]] == ["bucket", "other"]
    assert json.loads(s3.get_bucket_policy(Bucket="bucket")["Policy"]) == policy
    assert s3.get_bucket_tagging(Bucket="bucket")["TagSet"] == [{"Key": "k", "Value": "bucket"}]
    assert s3.get_public_access_block(Bucket="other")["PublicAccessBlockConfiguration"]["BlockPublicAcls"] is True
    for absent in (s3.get_bucket_policy, s3.get_bucket_tagging):
        with pytest.raises(ClientError):
            absent(Bucket="other")


@pytest.mark.parametrize(("how", "message"), [("missing", "is not there"), ("cut", "has 2 bytes")])
def test_a_body_that_is_not_whole_is_named(data, how, message):
    data.s3.create_bucket(Bucket="bucket")
    data.s3.put_object(Bucket="bucket", Key="k", Body=b"whole")
    (body,) = [path for path in (data.folder / "objects").rglob("*") if path.is_file()]
    if how == "missing":
        body.unlink()
    else:
        body.write_bytes(b"wh")
    with pytest.raises(StoreUnreadable, match=rf"s3://bucket/k, .*{body.name}, {message}, expected 5 bytes"):
        data.again()


def key(number: str) -> dict[str, dict[str, str]]:
    return {"pk": {"S": "p"}, "n": {"N": number}}


def test_items_whatever_wrote_them(data):
    data.make_table()
    db = data.dynamodb
    db.put_item(TableName="t", Item={**key("1"), "b": {"B": b"\x00\xff"}, "s": {"SS": ["x", "y"]}, "z": {"NULL": True}})
    db.put_item(TableName="t", Item={**key("2"), "m": {"M": {"l": {"L": [{"N": "1.50"}, {"BOOL": False}]}}}})
    db.update_item(
        TableName="t",
        Key=key("1.0"),  # the same number
        UpdateExpression="ADD hits :one",
        ExpressionAttributeValues={":one": {"N": "3"}},
    )
    writes = [{"PutRequest": {"Item": key("3")}}, {"PutRequest": {"Item": key("4")}}]
    db.batch_write_item(RequestItems={"t": writes})
    db.batch_write_item(RequestItems={"t": [{"DeleteRequest": {"Key": key("3")}}]})
    db.transact_write_items(
        TransactItems=[
            {"Put": {"TableName": "t", "Item": key("5")}},
            {"Delete": {"TableName": "t", "Key": key("4")}},
            {"ConditionCheck": {"TableName": "t", "Key": key("9"), "ConditionExpression": "attribute_not_exists(pk)"}},
        ]
    )
    db.put_item(TableName="t", Item=key("6"))
    db.delete_item(TableName="t", Key=key("6"))
    db.execute_statement(Statement="INSERT INTO \"t\" VALUE {'pk': 'q', 'n': 1}")
    before = data.items()
    assert [item["n"]["N"] for item in before] == ["1", "2", "5", "1"]

    again = data.again()
    assert again.came_back == (0, 4)
    assert again.items() == before
    again.dynamodb.delete_item(TableName="t", Key=key("1.00"))
    assert again.again().came_back == (0, 3)


def test_keys_that_differ_in_their_38th_digit_are_two_items(data):
    data.make_table()
    numbers = ["1" * 37 + last for last in "12"]
    for number in numbers:
        data.dynamodb.put_item(TableName="t", Item=key(number))
    assert [item["n"]["N"] for item in data.again().items()] == numbers


def test_an_item_that_was_saved_under_a_rounded_key_stays_deleted(data, monkeypatch):
    data.make_table()
    with monkeypatch.context() as earlier_release:
        earlier_release.setattr(dynamodb_keeping, "NUMBERS", Context(prec=28))
        data.dynamodb.put_item(TableName="t", Item=key("1" * 38))
    again = data.again().again()
    assert [item["n"]["N"] for item in again.items()] == ["1" * 38]
    again.dynamodb.delete_item(TableName="t", Key=key("1" * 38))
    assert again.again().items() == []


def test_tables_their_settings_and_their_end(data):
    for name in ("kept", "gone"):
        data.make_table(name)
        data.dynamodb.put_item(TableName=name, Item=key("1"))
    db = data.dynamodb
    db.update_time_to_live(TableName="kept", TimeToLiveSpecification={"Enabled": True, "AttributeName": "expires"})
    db.update_table(TableName="kept", DeletionProtectionEnabled=True)
    key_arn = "arn:aws:kms:us-east-1:123456789012:key/k"
    under_a_key = {"Enabled": True, "SSEType": "KMS", "KMSMasterKeyId": key_arn}
    db.update_table(TableName="kept", SSESpecification=under_a_key)
    arn = db.describe_table(TableName="kept")["Table"]["TableArn"]
    db.tag_resource(ResourceArn=arn, Tags=[{"Key": "k", "Value": "v"}])
    db.delete_table(TableName="gone")

    db = data.again().dynamodb
    assert db.list_tables()["TableNames"] == ["kept"]
    assert db.describe_time_to_live(TableName="kept")["TimeToLiveDescription"]["AttributeName"] == "expires"
    assert db.describe_table(TableName="kept")["Table"]["DeletionProtectionEnabled"] is True
    assert db.describe_table(TableName="kept")["Table"]["SSEDescription"]["KMSMasterKeyArn"] == key_arn
    assert db.list_tags_of_resource(ResourceArn=arn)["Tags"] == [{"Key": "k", "Value": "v"}]


def test_a_table_of_the_name_of_one_that_is_gone_is_empty(data, tmp_path: Path):
    data.make_table()
    data.dynamodb.put_item(TableName="t", Item=key("1"))
    data.dynamodb.delete_table(TableName="t")
    data.make_table()
    assert Data(tmp_path).items() == []
