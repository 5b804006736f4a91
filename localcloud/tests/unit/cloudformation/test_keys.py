"""KMS keys in stacks, and log groups that use them."""

from typing import Any

from localcloud.tests.helpers.cloudformation import Cloud

ROOT = {"Effect": "Allow", "Principal": {"AWS": "arn:aws:iam::123456789012:root"}, "Action": "kms:*", "Resource": "*"}
LOGS = {
    "Effect": "Allow",
    "Principal": {"Service": "logs.us-east-1.amazonaws.com"},
    "Action": ["kms:Encrypt", "kms:Decrypt"],
    "Resource": "*",
    "Condition": {"ArnLike": {"kms:EncryptionContext:aws:logs:arn": "arn:aws:logs:us-east-1:123456789012:*"}},
}


def key(*statements: dict[str, Any], **properties: Any) -> dict[str, Any]:
    document = {"Version": "2012-10-17", "Statement": [ROOT, *statements]}
    return {"Type": "AWS::KMS::Key", "Properties": {"KeyPolicy": document, **properties}}


def log_group() -> dict[str, Any]:
    return {"Type": "AWS::Logs::LogGroup", "Properties": {"KmsKeyId": {"Fn::GetAtt": ["Key", "Arn"]}}}


def test_a_key_is_made_changed_and_deleted_after_a_while(cloud: Cloud, name: str) -> None:
    kms = cloud.client("kms")
    tags = [{"Key": "a", "Value": "1"}, {"Key": "b", "Value": "2"}]
    assert cloud.create(name, {"Key": key(EnableKeyRotation=True, Tags=tags)})["StackStatus"] == "CREATE_COMPLETE"
    made = cloud.physical(name)["Key"]
    assert kms.get_key_rotation_status(KeyId=made)["KeyRotationEnabled"]
    cloud.update(name, {"Key": key(LOGS, Description="ours", Tags=tags[:1], PendingWindowInDays=7)})
    assert cloud.physical(name)["Key"] == made
    about = kms.describe_key(KeyId=made)["KeyMetadata"]
    assert (about["Description"], about["KeyState"]) == ("ours", "Enabled")
    assert not kms.get_key_rotation_status(KeyId=made)["KeyRotationEnabled"]
    assert "logs.us-east-1" in kms.get_key_policy(KeyId=made, PolicyName="default")["Policy"]
    assert kms.list_resource_tags(KeyId=made)["Tags"] == [{"TagKey": "a", "TagValue": "1"}]
    cloud.update(name, {"Key": key(KeySpec="RSA_2048", KeyUsage="SIGN_VERIFY")})
    assert ("Key", "KeySpec, KeyUsage of AWS::KMS::Key cannot be changed") in cloud.failures(name)
    cloud.cloudformation.delete_stack(StackName=name)
    assert kms.describe_key(KeyId=made)["KeyMetadata"]["KeyState"] == "PendingDeletion"


def test_a_log_group_needs_a_key_that_lets_cloudwatch_in(cloud: Cloud, name: str) -> None:
    """A mistake that makes a first deployment fail on AWS fails here with the same message."""
    cloud.create(name, {"Key": key(), "Group": log_group()})
    (failed, reason), *_ = cloud.failures(name)
    assert (failed, "does not exist or is not allowed to be used with Arn" in reason) == ("Group", True)
    assert cloud.client("logs").describe_log_groups(logGroupNamePrefix=name)["logGroups"] == []
    assert cloud.create(f"{name}B", {"Key": key(LOGS), "Group": log_group()})["StackStatus"] == "CREATE_COMPLETE"
    group = cloud.physical(f"{name}B")["Group"]
    (about,) = cloud.client("logs").describe_log_groups(logGroupNamePrefix=group)["logGroups"]
    assert about["kmsKeyId"].endswith(cloud.physical(f"{name}B")["Key"])


def test_a_table_gets_a_key_later_and_loses_it(cloud: Cloud, name: str) -> None:
    def table(**encryption: Any) -> dict[str, Any]:
        schema = {"AttributeName": "PK", "KeyType": "HASH"}
        properties = {
            "KeySchema": [schema],
            "AttributeDefinitions": [{"AttributeName": "PK", "AttributeType": "S"}],
            "BillingMode": "PAY_PER_REQUEST",
            **encryption,
        }
        return {"Type": "AWS::DynamoDB::Table", "Properties": properties}

    arn = {"Fn::GetAtt": ["Key", "Arn"]}
    under_it = {"SSESpecification": {"SSEEnabled": True, "SSEType": "KMS", "KMSMasterKeyId": arn}}
    cloud.create(name, {"Key": key(), "Table": table()})
    cloud.update(name, {"Key": key(), "Table": table(**under_it)})
    made = cloud.physical(name)
    about = cloud.client("dynamodb").describe_table(TableName=made["Table"])["Table"]["SSEDescription"]
    assert (about["SSEType"], about["KMSMasterKeyArn"].endswith(made["Key"])) == ("KMS", True)
    assert cloud.update(name, {"Key": key(), "Table": table()})["StackStatus"] == "UPDATE_COMPLETE"
    assert "SSEDescription" not in cloud.client("dynamodb").describe_table(TableName=made["Table"])["Table"]
