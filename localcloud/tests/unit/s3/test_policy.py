"""Bucket policies: those of the project's stacks, and unsupported ones."""

import json

import pytest
from botocore.exceptions import ClientError

from localcloud.iam.composed import Iam
from localcloud.s3.errors import S3Error
from localcloud.s3.policy import BucketPolicy
from localcloud.tests.helpers.s3 import make_s3


@pytest.fixture(scope="module")
def s3(tmp_path_factory):
    """Return S3 with policy enforcement."""
    return make_s3(tmp_path_factory.mktemp("objects"), Iam(lambda token: None).authoriser)


def write_once(bucket: str) -> dict[str, object]:
    return {
        "Sid": "WriteOnce",
        "Effect": "Deny",
        "Principal": {"AWS": "*"},
        "Action": "s3:PutObject",
        "Resource": f"arn:aws:s3:::{bucket}/*",
        "Condition": {"Null": {"s3:if-none-match": "true"}, "Bool": {"s3:ObjectCreationOperation": "true"}},
    }


def policy(*statements: object) -> BucketPolicy:
    return BucketPolicy.parse(json.dumps({"Version": "2012-10-17", "Statement": list(statements)}))


@pytest.mark.parametrize(
    ("change", "word"),
    [
        ({"Condition": {"StringResembles": {"aws:SourceIp": "10.0.0.0/8"}}}, "StringResembles"),
        ({"Condition": {"StringEquals": {"s3:LocationConstraint": "eu"}}}, "s3:locationconstraint"),
        ({"Principal": "somebody"}, "Principal"),
        ({"Principal": {"Somebody": "*"}}, "Somebody"),
        ({"Resources": "*"}, "Resources"),
        ({"Effect": "Forbid"}, "Forbid"),
    ],
)
def test_what_cannot_be_decided_is_refused(change, word):
    with pytest.raises(S3Error, match=word) as caught:
        policy(write_once("runs") | change)
    assert caught.value.code == "MalformedPolicy"


def test_a_bucket_policy_names_whom_it_means():
    statement = {name: value for name, value in write_once("runs").items() if name != "Principal"}
    with pytest.raises(S3Error, match="Principal"):
        policy(statement)


def test_a_bucket_that_is_written_once(s3, make_bucket):
    bucket = make_bucket("Enabled")
    s3.client.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": [write_once(bucket)]}))
    key = {"Bucket": bucket, "Key": "k"}
    with pytest.raises(ClientError) as caught:
        s3.client.put_object(**key, Body=b"")
    error = caught.value.response["Error"]
    assert error["Code"] == "AccessDenied"
    assert error["Message"].endswith("with an explicit deny in a resource-based policy")
    s3.client.put_object(**key, Body=b"once", IfNoneMatch="*")
    with pytest.raises(ClientError, match="AccessDenied"):
        s3.client.copy_object(**key, CopySource=key, MetadataDirective="REPLACE")
    upload = s3.client.create_multipart_upload(Bucket=bucket, Key="p")["UploadId"]
    target = {"Bucket": bucket, "Key": "p", "UploadId": upload}
    etag = s3.client.upload_part(**target, PartNumber=1, Body=b"x")["ETag"]
    parts = {"Parts": [{"PartNumber": 1, "ETag": etag}]}
    with pytest.raises(ClientError, match="AccessDenied"):
        s3.client.complete_multipart_upload(**target, MultipartUpload=parts)
    s3.client.complete_multipart_upload(**target, MultipartUpload=parts, IfNoneMatch="*")
    assert json.loads(s3.client.get_bucket_policy(Bucket=bucket)["Policy"])["Statement"][0]["Sid"] == "WriteOnce"
    s3.client.delete_bucket_policy(Bucket=bucket)
    s3.client.put_object(**key, Body=b"twice")


def test_many_deletes_are_denied_one_by_one(s3, bucket):
    statement = {
        "Effect": "Deny",
        "Principal": "*",
        "Action": "s3:DeleteObject",
        "Resource": f"arn:aws:s3:::{bucket}/kept/*",
    }
    s3.client.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": statement}))
    for key in ("kept/a", "b"):
        s3.client.put_object(Bucket=bucket, Key=key, Body=b"")
    answer = s3.client.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "kept/a"}, {"Key": "b"}]})
    assert [entry["Key"] for entry in answer["Deleted"]] == ["b"]
    assert [(error["Key"], error["Code"]) for error in answer["Errors"]] == [("kept/a", "AccessDenied")]
