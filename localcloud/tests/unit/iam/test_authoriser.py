"""Requests with sessions of roles: allowed ones, and denials in the format of each service."""

import base64
import hashlib
import io
import json
import re
import time
from typing import Any
from urllib.parse import unquote, urlsplit

import pytest
from botocore.config import Config
from botocore.exceptions import ClientError

from localcloud.iam.acting import acting_as
from localcloud.iam.authoriser import NotAuthorised
from localcloud.iam.needs import Need
from localcloud.loopback import session_with
from localcloud.tests.helpers.iam import Guarded, grant
from localcloud.wsgi import Reply, call


def code(caught: pytest.ExceptionInfo[ClientError]) -> tuple[str, int]:
    response = caught.value.response
    return response["Error"]["Code"], response["ResponseMetadata"]["HTTPStatusCode"]


def test_s3_in_awss_words(cloud: Guarded, bucket: str) -> None:
    s3 = cloud.may(grant("s3:GetObject", f"arn:aws:s3:::{bucket}/*"))("s3")
    assert s3.get_object(Bucket=bucket, Key="a/there")["Body"].read() == b"body"
    with pytest.raises(ClientError) as caught:
        s3.put_object(Bucket=bucket, Key="b", Body=b"")
    assert code(caught) == ("AccessDenied", 403)
    message = caught.value.response["Error"]["Message"]
    assert message.startswith("User: arn:aws:sts::123456789012:assumed-role/role-")
    assert message.endswith(
        f'/test is not authorized to perform: s3:PutObject on resource: "arn:aws:s3:::{bucket}/b" because no '
        "identity-based policy allows the s3:PutObject action"
    )


def test_without_permission_to_list_a_missing_key_is_not_reported(cloud: Guarded, bucket: str) -> None:
    arn = f"arn:aws:s3:::{bucket}"
    reads = grant("s3:GetObject", f"{arn}/*")
    listing = grant("s3:ListBucket", arn, StringLike={"s3:prefix": ["a/*"]})
    blind = cloud.may(reads)("s3")
    seeing = cloud.may(reads, listing)("s3")
    for ask in (blind.get_object, blind.head_object):
        with pytest.raises(ClientError) as caught:
            ask(Bucket=bucket, Key="a/missing")
        assert code(caught)[1] == 403
    for key, status in (("a/missing", 404), ("b/missing", 403)):
        with pytest.raises(ClientError) as caught:
            seeing.get_object(Bucket=bucket, Key=key)
        assert code(caught)[1] == status
    assert [entry["Key"] for entry in seeing.list_objects_v2(Bucket=bucket, Prefix="a/")["Contents"]] == ["a/there"]
    with pytest.raises(ClientError, match="s3:ListBucket"):
        seeing.list_objects_v2(Bucket=bucket)


def test_a_copy_needs_to_read_and_to_write(cloud: Guarded, bucket: str) -> None:
    arn = f"arn:aws:s3:::{bucket}"
    source = {"Bucket": bucket, "Key": "a/there"}
    reads = grant("s3:GetObject", f"{arn}/a/*")
    writes = grant("s3:PutObject", f"{arn}/b/*")
    for grants in ((reads,), (writes,)):
        with pytest.raises(ClientError, match="not authorized"):
            cloud.may(*grants)("s3").copy_object(Bucket=bucket, Key="b/copy", CopySource=source)
    cloud.may(reads, writes)("s3").copy_object(Bucket=bucket, Key="b/copy", CopySource=source)


def test_of_many_deletions_each_is_decided(cloud: Guarded, bucket: str) -> None:
    cloud.clients("s3").put_object(Bucket=bucket, Key="b", Body=b"")
    s3 = cloud.may(grant("s3:DeleteObject", f"arn:aws:s3:::{bucket}/b"))("s3")
    answer = s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "a/there"}, {"Key": "b"}]})
    assert [entry["Key"] for entry in answer["Deleted"]] == ["b"]
    assert [(error["Key"], error["Code"]) for error in answer["Errors"]] == [("a/there", "AccessDenied")]


def test_a_bucket_policy_lets_in_and_shuts_out(cloud: Guarded, bucket: str) -> None:
    arn = f"arn:aws:s3:::{bucket}"
    role = cloud.role()
    statements: list[dict[str, Any]] = [
        {"Effect": "Allow", "Principal": {"AWS": role}, "Action": "s3:GetObject", "Resource": f"{arn}/*"},
        {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": f"{arn}/secret"},
    ]
    cloud.clients("s3").put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": statements}))
    assert cloud.as_role(role)("s3").get_object(Bucket=bucket, Key="a/there")["Body"].read() == b"body"
    with pytest.raises(ClientError, match="explicit deny in a resource-based policy"):
        cloud.clients("s3").get_object(Bucket=bucket, Key="secret")  # applies to the administrator, too


def raw(cloud: Guarded, url: str, method: str = "GET", body: bytes = b"", **headers: str) -> Reply:
    """Send a request with the given URL."""
    parts = urlsplit(url)
    named = {f"HTTP_{name.upper()}": value for name, value in headers.items()}
    environ = {
        "REQUEST_METHOD": method,
        "PATH_INFO": unquote(parts.path),
        "QUERY_STRING": parts.query,
        "HTTP_HOST": "localhost",
    }
    environ |= {"wsgi.input": io.BytesIO(body), "CONTENT_LENGTH": str(len(body))}  # type: ignore[dict-item]
    return call(cloud.front, {**environ, **named})


@pytest.mark.parametrize("version", ["s3v4", "s3"])
def test_a_presigned_url_acts_as_its_signer_and_ends(
    cloud: Guarded, bucket: str, version: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    given = cloud.assume(cloud.role(grant("s3:GetObject", f"arn:aws:s3:::{bucket}/a/*")))
    session = session_with(given["AccessKeyId"], given["SecretAccessKey"], given["SessionToken"])
    s3 = session.client("s3", endpoint_url="http://localhost", config=Config(signature_version=version))
    sign = s3.generate_presigned_url
    there = sign("get_object", Params={"Bucket": bucket, "Key": "a/there"})
    assert b"".join(raw(cloud, there).body) == b"body"
    assert raw(cloud, sign("get_object", Params={"Bucket": bucket, "Key": "b"})).status == 403
    brief = sign("get_object", Params={"Bucket": bucket, "Key": "a/there"}, ExpiresIn=10)
    monkeypatch.setattr(cloud.iam.sessions, "clock", lambda: time.time() + 20)
    ended = raw(cloud, brief)
    assert (ended.status, b"Request has expired" in b"".join(ended.body)) == (403, True)


def test_a_presigned_upload_accepts_the_announced_body_once(cloud: Guarded, bucket: str) -> None:
    given = cloud.assume(cloud.role(grant("s3:PutObject", f"arn:aws:s3:::{bucket}/*")))
    session = session_with(given["AccessKeyId"], given["SecretAccessKey"], given["SessionToken"])
    client = session.client("s3", endpoint_url="http://localhost", config=Config(signature_version="s3v4"))
    checksum = base64.b64encode(hashlib.sha256(b"update").digest()).decode()
    headers = {"If-None-Match": "*", "x-amz-checksum-sha256": checksum}
    params = {"Bucket": bucket, "Key": "up load", "ContentLength": 6, "ChecksumSHA256": checksum, "IfNoneMatch": "*"}
    url = client.generate_presigned_url("put_object", Params=params, ExpiresIn=60)
    sent = {name.replace("-", "_"): value for name, value in headers.items()}

    def put(at: str = url, body: bytes = b"update", method: str = "PUT", **changed: str) -> tuple[int, str]:
        answer = raw(cloud, at, method, body, **{**sent, **changed})
        found = re.search(r"<Code>(\w+)</Code>", b"".join(answer.body).decode())
        return answer.status, found[1] if found else ""

    changed = (403, "SignatureDoesNotMatch")
    assert put(body=b"update and more") == changed
    assert put(x_amz_checksum_sha256="AAAA") == changed
    assert put(If_None_Match="") == changed
    assert put(url.replace("up%20load", "elsewhere")) == changed
    assert put(url.replace("X-Amz-Expires=60", "X-Amz-Expires=600")) == changed
    assert put(body=b"upDATE") == (400, "BadDigest")
    assert put() == (200, "")
    assert put() == (412, "PreconditionFailed")


def test_without_a_bucket_policy_there_is_no_access(cloud: Guarded, bucket: str) -> None:
    assert raw(cloud, f"/{bucket}/a/there").status == 403
    statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}/*"}
    cloud.clients("s3").put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": statement}))
    assert b"".join(raw(cloud, f"/{bucket}/a/there").body) == b"body"
    assert raw(cloud, "/", HTTP="", X_AMZ_TARGET="DynamoDB_20120810.ListTables", method="POST").status == 400


def test_unknown_credentials(cloud: Guarded, bucket: str, monkeypatch: pytest.MonkeyPatch) -> None:
    given = cloud.assume(cloud.role(grant("*")))
    key = given["AccessKeyId"]
    secret = given["SecretAccessKey"]
    token = given["SessionToken"]
    cases = {
        ("ASIAUNKNOWN", "t"): ("InvalidAccessKeyId", "UnrecognizedClientException", "InvalidClientTokenId"),
        (key, "other"): ("InvalidToken", "UnrecognizedClientException", "InvalidClientTokenId"),
        (key, None): ("InvalidToken", "UnrecognizedClientException", "InvalidClientTokenId"),
    }
    for (named, with_token), codes in cases.items():
        assert refused_everywhere(cloud, bucket, named, secret, with_token) == codes
    now = cloud.iam.sessions.clock()
    monkeypatch.setattr(cloud.iam.sessions, "clock", lambda: now + 3601)
    assert refused_everywhere(cloud, bucket, key, secret, token) == (
        *("ExpiredToken", "ExpiredTokenException", "ExpiredToken"),
    )


def refused_everywhere(cloud: Guarded, bucket: str, key: str, secret: str, token: str | None) -> tuple[str, ...]:
    clients = cloud.with_keys(key, secret, token)
    codes = []
    for ask in (
        lambda: clients("s3").list_objects_v2(Bucket=bucket),
        lambda: clients("dynamodb").list_tables(),
        lambda: clients("iam").list_roles(),
    ):
        with pytest.raises(ClientError) as caught:
            ask()
        codes.append(code(caught)[0])
    return tuple(codes)


def test_dynamodb_by_leading_keys_in_transactions_too(cloud: Guarded, table: str) -> None:
    arn = f"arn:aws:dynamodb:us-east-1:123456789012:table/{table}"
    own = {"ForAllValues:StringEquals": {"dynamodb:LeadingKeys": "client#${aws:PrincipalTag/client}"}}
    role = cloud.role(grant(["dynamodb:PutItem", "dynamodb:Query"], arn, **own))
    dynamodb = cloud.as_role(role, Tags=[{"Key": "client", "Value": "3"}])("dynamodb")

    def item(client: int) -> dict[str, Any]:
        return {"PK": {"S": f"client#{client}"}, "SK": {"S": "x"}}

    dynamodb.put_item(TableName=table, Item=item(3))
    query = {"KeyConditionExpression": "#p = :p", "ExpressionAttributeNames": {"#p": "PK"}}
    assert dynamodb.query(TableName=table, **query, ExpressionAttributeValues={":p": {"S": "client#3"}})["Count"] == 1
    for refused in (
        lambda: dynamodb.put_item(TableName=table, Item=item(4)),
        lambda: dynamodb.query(TableName=table, **query, ExpressionAttributeValues={":p": {"S": "client#4"}}),
        lambda: dynamodb.transact_write_items(TransactItems=[{"Put": {"TableName": table, "Item": item(4)}}]),
        lambda: dynamodb.get_item(TableName=table, Key=item(3)),
    ):
        with pytest.raises(ClientError) as caught:
            refused()
        assert code(caught) == ("AccessDeniedException", 400)
    check = {"ConditionCheck": {"TableName": table, "Key": item(3), "ConditionExpression": "attribute_exists(PK)"}}
    with pytest.raises(ClientError, match="dynamodb:ConditionCheckItem"):
        dynamodb.transact_write_items(TransactItems=[check])
    dynamodb.transact_write_items(TransactItems=[{"Put": {"TableName": table, "Item": item(3)}}])


def test_what_is_mapped_to_no_resource_is_denied_by_its_name(cloud: Guarded, table: str) -> None:
    clients = cloud.may(grant("dynamodb:*", "arn:aws:dynamodb:us-east-1:123456789012:table/x"))
    with pytest.raises(ClientError, match="perform: dynamodb:ListTables on resource: \\* because"):
        clients("dynamodb").list_tables()
    with pytest.raises(ClientError, match="perform: sqs:ListQueues on resource: \\*") as caught:
        clients("sqs").list_queues()
    assert code(caught)[1] == 400


def test_a_change_of_a_role_is_seen_at_once(cloud: Guarded, bucket: str) -> None:
    role = cloud.role()
    s3 = cloud.as_role(role)("s3")
    for _ in range(2):
        with pytest.raises(ClientError):
            s3.get_object(Bucket=bucket, Key="a/there")
        cloud.grant(role.rpartition("/")[2], grant("s3:GetObject"))
        s3.get_object(Bucket=bucket, Key="a/there")
        cloud.grant(role.rpartition("/")[2], grant("s3:PutObject"))


def test_boundaries_and_users(cloud: Guarded, bucket: str) -> None:
    iam = cloud.clients("iam")
    document = json.dumps({"Version": "2012-10-17", "Statement": grant("s3:ListBucket")})
    boundary = iam.create_policy(PolicyName=f"bound-{bucket}", PolicyDocument=document)["Policy"]["Arn"]
    with pytest.raises(ClientError, match="no permissions boundary allows"):
        cloud.as_role(cloud.role(grant("s3:*"), PermissionsBoundary=boundary))("s3").get_object(
            Bucket=bucket, Key="a/there"
        )
    iam.create_user(UserName=bucket)
    iam.attach_user_policy(UserName=bucket, PolicyArn=boundary)
    key = iam.create_access_key(UserName=bucket)["AccessKey"]
    s3 = cloud.with_keys(key["AccessKeyId"], key["SecretAccessKey"], None)("s3")
    s3.list_objects_v2(Bucket=bucket)
    with pytest.raises(ClientError, match=f"User: arn:aws:iam::123456789012:user/{bucket} is not authorized"):
        s3.get_object(Bucket=bucket, Key="a/there")


def test_a_policy_that_cannot_be_decided_is_refused(cloud: Guarded) -> None:
    name = cloud.role().rpartition("/")[2]
    with pytest.raises(ClientError, match="s3:unheard-of") as caught:
        cloud.grant(name, grant("s3:GetObject", StringLike={"s3:unheard-of": "a"}))
    assert code(caught) == ("MalformedPolicyDocument", 400)


def test_passing_a_role_needs_to_be_allowed(cloud: Guarded) -> None:
    machines = cloud.may(grant("states:*"))("stepfunctions")
    role = cloud.role()
    with pytest.raises(ClientError, match=f"perform: iam:PassRole on resource: {role} because"):
        machines.create_state_machine(name="m", definition="{}", roleArn=role)


def test_the_cloud_acts_on_behalf_of_a_role(cloud: Guarded, bucket: str) -> None:
    service = {"Effect": "Allow", "Principal": {"Service": "states.amazonaws.com"}, "Action": "sts:AssumeRole"}
    role = cloud.role(grant("s3:GetObject"), trust=service)
    taken = cloud.iam.authoriser.role_of_service(role, "states.amazonaws.com", "run")
    with acting_as(taken):
        cloud.clients("s3").get_object(Bucket=bucket, Key="a/there")
        with pytest.raises(ClientError, match=r"assumed-role/.*/run is not authorized"):
            cloud.clients("s3").put_object(Bucket=bucket, Key="b", Body=b"")
    cloud.clients("s3").put_object(Bucket=bucket, Key="b", Body=b"")
    other = cloud.iam.authoriser.role_of_service(role, "states.amazonaws.com", "other")
    assert other.principal.arn.endswith("/other")
    with pytest.raises(NotAuthorised):
        cloud.iam.authoriser.role_of_service(role, "lambda.amazonaws.com", "run")
    with pytest.raises(NotAuthorised, match="sqs:SendMessage"):
        cloud.iam.authoriser.require(taken, Need("sqs:SendMessage", "arn:aws:sqs:us-east-1:123456789012:q"))


def test_a_role_may_trust_a_service_for_one_source_only(cloud: Guarded) -> None:
    """The CDK writes such a trust policy for a state machine's role."""
    machines = "arn:aws:states:us-east-1:123456789012:stateMachine:"
    trust = {
        "Effect": "Allow",
        "Principal": {"Service": "states.amazonaws.com"},
        "Action": "sts:AssumeRole",
        "Condition": {
            "ArnLike": {"aws:SourceArn": f"{machines}mine*"},
            "StringEquals": {"aws:SourceAccount": "123456789012"},
        },
    }
    role = cloud.role(trust=trust)
    take = cloud.iam.authoriser.role_of_service
    assert take(role, "states.amazonaws.com", "run", f"{machines}mine-1").principal.role_arn == role
    for other in (f"{machines}other", ""):
        with pytest.raises(NotAuthorised):
            take(role, "states.amazonaws.com", "run", other)


def test_each_decision_is_reported(cloud: Guarded, bucket: str) -> None:
    role = cloud.role(grant("s3:PutObject"), grant("s3:GetObject"))
    s3 = cloud.as_role(role)("s3")
    del cloud.observed[:]
    s3.get_object(Bucket=bucket, Key="a/there")
    with pytest.raises(ClientError):
        s3.delete_object(Bucket=bucket, Key="a/there")
    result = [
        (decision.role_arn, decision.action, decision.resource, decision.allowed, decision.statements)
        for decision in cloud.observed
    ]
    arn = f"arn:aws:s3:::{bucket}/a/there"
    assert result == [(role, "s3:GetObject", arn, True, ("Grants[1]",)), (role, "s3:DeleteObject", arn, False, ())]
