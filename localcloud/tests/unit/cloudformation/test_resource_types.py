"""Features that all resource types in the table share, tested with a few of them."""

from typing import Any

import pytest

from localcloud.tests.helpers.cloudformation import Cloud

TRUST = {
    "Version": "2012-10-17",
    "Statement": [{"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"Service": "lambda.amazonaws.com"}}],
}
ALLOWED = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "s3:GetObject", "Resource": "*"}]}
KEPT = {"Kept": {"Type": "AWS::Logs::LogGroup"}}


def one(kind: str, **properties: Any) -> dict[str, Any]:
    return {**KEPT, "It": {"Type": f"AWS::{kind}", "Properties": properties}}


def role(**properties: Any) -> dict[str, Any]:
    return one("IAM::Role", AssumeRolePolicyDocument=TRUST, **properties)


def test_what_cannot_be_made_whole_is_deleted_again(cloud: Cloud, name: str) -> None:
    cloud.create(name, role(ManagedPolicyArns=["arn:aws:iam::aws:policy/Nothing"]))
    assert "is not attachable" in cloud.failures(name)[0][1]
    assert not [made for made in cloud.client("iam").list_roles()["Roles"] if made["RoleName"].startswith(name)]


def test_a_change_that_fails_halfway_is_undone(cloud: Cloud, name: str) -> None:
    def described() -> tuple[str, list[str], list[dict[str, str]]]:
        found = iam.get_role(RoleName=made)["Role"]
        return found["Description"], iam.list_role_policies(RoleName=made)["PolicyNames"], found.get("Tags", [])

    iam = cloud.client("iam")
    cloud.create(name, role(Description="before", Policies=[{"PolicyName": "a", "PolicyDocument": ALLOWED}]))
    made = cloud.physical(name)["It"]
    before = described()
    wrong = {"ManagedPolicyArns": ["arn:aws:iam::aws:policy/Nothing"], "Tags": [{"Key": "a", "Value": "b"}]}
    cloud.update(name, role(Description="after", Policies=[{"PolicyName": "b", "PolicyDocument": ALLOWED}], **wrong))
    assert cloud.stack(name)["StackStatus"] == "UPDATE_ROLLBACK_COMPLETE"
    assert described() == before == ("before", ["a"], [])


def test_items_of_a_list_come_and_go(cloud: Cloud, name: str) -> None:
    def documents() -> dict[str, Any]:
        names = iam.list_role_policies(RoleName=made)["PolicyNames"]
        return {policy: iam.get_role_policy(RoleName=made, PolicyName=policy)["PolicyDocument"] for policy in names}

    iam = cloud.client("iam")
    cloud.create(name, role(Policies=[{"PolicyName": policy, "PolicyDocument": ALLOWED} for policy in ("a", "b")]))
    made = cloud.physical(name)["It"]
    assert documents() == {"a": ALLOWED, "b": ALLOWED}
    changed = {**ALLOWED, "Id": "changed"}
    cloud.update(name, role(Policies=[{"PolicyName": policy, "PolicyDocument": changed} for policy in ("b", "c")]))
    assert documents() == {"b": changed, "c": changed}
    assert cloud.update(name, KEPT)["StackStatus"] == "UPDATE_COMPLETE"
    assert not cloud.exists("iam", "get_role", RoleName=made)


def test_a_property_that_is_left_out_again_has_its_default(cloud: Cloud, name: str) -> None:
    def described() -> tuple[str, int]:
        found = cloud.client("iam").get_role(RoleName=cloud.physical(name)["It"])["Role"]
        return found["Description"], found["MaxSessionDuration"]

    cloud.create(name, role(Description="ours", MaxSessionDuration="7200"))
    assert described() == ("ours", 7200)
    cloud.update(name, role())
    assert described() == ("", 3600)


def test_attributes_follow_a_change(cloud: Cloud, name: str) -> None:
    output = {"Value": {"Value": {"Fn::GetAtt": ["It", "Value"]}}}
    cloud.create(name, one("SSM::Parameter", Type="String", Value="1"), Outputs=output)
    made = cloud.physical(name)["It"]
    cloud.update(name, one("SSM::Parameter", Type="String", Value="2"), Outputs=output)
    assert (cloud.physical(name)["It"], cloud.outputs(name)) == (made, {"Value": "2"})


@pytest.mark.parametrize(
    ("kind", "properties", "word"),
    [
        (
            "S3::Bucket",
            {"WebsiteConfiguration": {}},
            "does not support the property WebsiteConfiguration of AWS::S3::Bucket",
        ),
        ("ApiGatewayV2::Api", {"Name": "a", "ProtocolType": "WEBSOCKET"}, "ProtocolType is WEBSOCKET"),
        ("CloudWatch::Alarm", {"Period": "often"}, "Invalid type for parameter Period"),
        ("S3::Bucket", {"CorsConfiguration": {"Colour": "red"}}, 'Unknown parameter in CORSConfiguration: "Colour"'),
    ],
)
def test_a_refusal_names_the_property(
    cloud: Cloud, name: str, kind: str, properties: dict[str, Any], word: str
) -> None:
    assert cloud.create(name, one(kind, **properties))["StackStatus"] == "ROLLBACK_COMPLETE"
    assert word in dict(cloud.failures(name))["It"]


def test_what_cannot_be_changed_stays(cloud: Cloud, name: str) -> None:
    keys = {
        "AttributeDefinitions": [{"AttributeName": "PK", "AttributeType": "S"}],
        "KeySchema": [{"AttributeName": "PK", "KeyType": "HASH"}],
        "BillingMode": "PAY_PER_REQUEST",
    }
    cloud.create(name, one("DynamoDB::Table", **keys))
    made = cloud.physical(name)["It"]
    cloud.update(name, one("DynamoDB::Table", **keys, TableClass="STANDARD_INFREQUENT_ACCESS"))
    assert cloud.failures(name) == [("It", "TableClass of AWS::DynamoDB::Table cannot be changed")]
    assert (cloud.stack(name)["StackStatus"], cloud.physical(name)["It"]) == ("UPDATE_ROLLBACK_COMPLETE", made)
