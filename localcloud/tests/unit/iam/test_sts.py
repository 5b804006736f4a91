"""Sessions of roles: trust policies, transitive tags, session policies, chains and durations."""

import json
from typing import Any

import pytest
from botocore.exceptions import ClientError

from localcloud.place import ACCOUNT
from localcloud.tests.helpers.iam import Guarded, grant

SERVICE = {"Effect": "Allow", "Principal": {"Service": "lambda.amazonaws.com"}, "Action": "sts:AssumeRole"}


def tags(**given: str) -> list[dict[str, str]]:
    return [{"Key": key, "Value": value} for key, value in given.items()]


def test_a_session_returns_its_identity(cloud: Guarded) -> None:
    role = cloud.role()
    answer = cloud.clients("sts").assume_role(RoleArn=role, RoleSessionName="me")
    who = f"arn:aws:sts::{ACCOUNT}:assumed-role/{role.rpartition('/')[2]}/me"
    assert answer["AssumedRoleUser"]["Arn"] == who
    assert answer["AssumedRoleUser"]["AssumedRoleId"].endswith(":me")
    assert cloud.as_role(role, RoleSessionName="me")("sts").get_caller_identity()["Arn"] == who
    assert cloud.clients("sts").get_caller_identity()["Arn"].startswith(f"arn:aws:iam::{ACCOUNT}:user/")


def test_a_role_that_trusts_another_principal_cannot_be_assumed(cloud: Guarded) -> None:
    for role in (cloud.role(trust=SERVICE), "arn:aws:iam::123456789012:role/nobody"):
        with pytest.raises(ClientError, match=f"perform: sts:AssumeRole on resource: {role}") as caught:
            cloud.assume(role)
        assert caught.value.response["Error"]["Code"] == "AccessDenied"
        assert caught.value.response["ResponseMetadata"]["HTTPStatusCode"] == 403


def test_tags_limit_a_sessions_access(cloud: Guarded, bucket: str) -> None:
    for client in ("3", "4"):
        cloud.clients("s3").put_object(Bucket=bucket, Key=f"clients/{client}/data", Body=client.encode())
    own = f"arn:aws:s3:::{bucket}/clients/${{aws:PrincipalTag/client}}/*"
    role = cloud.role(grant("s3:GetObject", own))
    s3 = cloud.as_role(role, Tags=tags(client="3"))("s3")
    assert s3.get_object(Bucket=bucket, Key="clients/3/data")["Body"].read() == b"3"
    with pytest.raises(ClientError, match="not authorized"):
        s3.get_object(Bucket=bucket, Key="clients/4/data")
    with pytest.raises(ClientError, match="tags"):  # tags must not contain wildcards
        cloud.assume(role, Tags=tags(client="*"))
    with pytest.raises(ClientError, match="not authorized"):
        cloud.as_role(role)("s3").get_object(Bucket=bucket, Key="clients/3/data")


def test_tagging_must_be_trusted_and_allowed(cloud: Guarded) -> None:
    untagged = {"Effect": "Allow", "Principal": {"AWS": ACCOUNT}, "Action": "sts:AssumeRole"}
    with pytest.raises(ClientError, match="sts:TagSession"):
        cloud.assume(cloud.role(trust=untagged), Tags=tags(client="3"))
    only_clients = {
        "Effect": "Allow",
        "Principal": {"AWS": ACCOUNT},
        "Action": ["sts:AssumeRole", "sts:TagSession"],
        "Condition": {
            "ForAllValues:StringEquals": {"aws:TagKeys": "client"},
            "StringLike": {"aws:RequestTag/client": "?"},
        },
    }
    role = cloud.role(trust=only_clients)
    cloud.assume(role, Tags=tags(client="3"))
    for refused in (tags(client="33"), tags(client="3", other="4"), []):
        with pytest.raises(ClientError, match="sts:AssumeRole"):
            cloud.assume(role, Tags=refused)


def test_a_function_assumes_a_role_that_names_its_own(cloud: Guarded) -> None:
    function = cloud.role()
    trust = {"Effect": "Allow", "Principal": {"AWS": function}, "Action": ["sts:AssumeRole", "sts:TagSession"]}
    data = cloud.role(trust=trust)
    cloud.assume(data, cloud.as_role(function), Tags=tags(client="3"))
    for other in (cloud.clients, cloud.may(grant("s3:*"))):
        with pytest.raises(ClientError, match="not authorized"):
            cloud.assume(data, other)


def test_only_transitive_tags_are_inherited(cloud: Guarded, bucket: str) -> None:
    second = cloud.role(grant("s3:GetObject", f"arn:aws:s3:::{bucket}/${{aws:PrincipalTag/client}}/*"))
    first = cloud.role(grant("sts:*"))
    by = cloud.as_role(first, Tags=tags(client="a", other="a"), TransitiveTagKeys=["client"])
    chained = cloud.as_role(second, by)("s3")
    assert chained.get_object(Bucket=bucket, Key="a/there")["Body"].read() == b"body"
    with pytest.raises(ClientError, match="transitive tag key") as caught:
        cloud.assume(second, by, Tags=tags(Client="b"))
    assert caught.value.response["Error"]["Code"] == "InvalidParameterValue"
    forgotten = cloud.as_role(first, Tags=tags(client="a"))
    with pytest.raises(ClientError, match="not authorized"):
        cloud.as_role(second, forgotten)("s3").get_object(Bucket=bucket, Key="a/there")


def test_the_roles_own_tags_are_the_sessions_unless_it_has_others(cloud: Guarded, bucket: str) -> None:
    reads = grant("s3:GetObject", f"arn:aws:s3:::{bucket}/${{aws:PrincipalTag/client}}/*")
    role = cloud.role(reads, Tags=tags(client="a"))
    cloud.as_role(role)("s3").get_object(Bucket=bucket, Key="a/there")
    with pytest.raises(ClientError, match="not authorized"):
        cloud.as_role(role, Tags=tags(client="b"))("s3").get_object(Bucket=bucket, Key="a/there")


def test_a_sessions_policy_cuts_it_down(cloud: Guarded, bucket: str) -> None:
    document = json.dumps({"Version": "2012-10-17", "Statement": grant("s3:ListBucket")})
    s3 = cloud.as_role(cloud.role(grant("s3:*")), Policy=document)("s3")
    s3.list_objects_v2(Bucket=bucket)
    with pytest.raises(ClientError, match="no session policy allows the s3:GetObject action"):
        s3.get_object(Bucket=bucket, Key="a/there")
    with pytest.raises(ClientError, match="MalformedPolicyDocument"):
        cloud.assume(cloud.role(), Policy='{"Statement": 3}')


@pytest.mark.parametrize(
    ("asked", "error", "words"),
    [
        ({"DurationSeconds": 7200}, "ValidationError", "MaxSessionDuration"),
        ({"RoleSessionName": "not this"}, "ValidationError", "roleSessionName"),
        ({"Tags": tags(client="1", Client="2")}, "InvalidParameterValue", "Duplicate tag keys"),
        ({"Tags": tags(**{f"k{n}": "" for n in range(51)})}, "ValidationError", "tags"),
        ({"Tags": tags(a="<"), "TransitiveTagKeys": []}, "ValidationError", "tags"),
        ({"TransitiveTagKeys": ["other"]}, "InvalidParameterValue", "transitive"),
        ({"Policy": json.dumps({"Statement": [], "Id": "x" * 2048})}, "PackedPolicyTooLarge", "2048"),
    ],
)
def test_what_is_refused(cloud: Guarded, asked: dict[str, Any], error: str, words: str) -> None:
    with pytest.raises(ClientError, match=words) as caught:
        cloud.assume(cloud.role(), **asked)
    assert caught.value.response["Error"]["Code"] == error


def test_durations(cloud: Guarded) -> None:
    role = cloud.role(grant("sts:*"), MaxSessionDuration=7200)
    now = cloud.iam.sessions.clock()
    for seconds in (900, 7200):
        lasts = cloud.assume(role, DurationSeconds=seconds)["Expiration"].timestamp() - now  # type: ignore[attr-defined]
        assert seconds <= lasts < seconds + 60
    with pytest.raises(ClientError, match="role chaining"):
        cloud.assume(role, cloud.as_role(role), DurationSeconds=7200)
    with pytest.raises(ClientError, match="Cannot call GetSessionToken"):
        cloud.as_role(role)("sts").get_session_token()


def test_sessions_of_strangers_are_refused(cloud: Guarded) -> None:
    with pytest.raises(ClientError, match="no identity providers"):
        cloud.clients("sts").get_federation_token(Name="anybody")
