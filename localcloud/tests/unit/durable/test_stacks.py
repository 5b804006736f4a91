"""Stacks are deployed again under their names, with the restored data."""

import json
from typing import Any

import pytest
from botocore.exceptions import ClientError

from localcloud.tests.helpers.durable import Data

PASSWORD = "Correct-horse-1"


def resources(**more: Any) -> dict[str, Any]:
    table = {
        "KeySchema": [{"AttributeName": "pk", "KeyType": "HASH"}],
        "AttributeDefinitions": [{"AttributeName": "pk", "AttributeType": "S"}],
        "BillingMode": "PAY_PER_REQUEST",
    }
    cors = {"CorsRules": [{"AllowedMethods": ["GET"], "AllowedOrigins": ["http://web"]}]}
    pool = {"Ref": "Pool"}
    server = {"UserPoolId": pool, "Identifier": "edge", "Name": "edge", "Scopes": []}
    return {
        "Bucket": {
            "Type": "AWS::S3::Bucket",
            "Properties": {"CorsConfiguration": cors},
            "DeletionPolicy": "Retain",
        },
        "Table": {"Type": "AWS::DynamoDB::Table", "Properties": table},
        "Pool": {"Type": "AWS::Cognito::UserPool", "Properties": {"DeletionProtection": "ACTIVE"}},
        "Client": {"Type": "AWS::Cognito::UserPoolClient", "Properties": {"UserPoolId": pool}},
        "Server": {"Type": "AWS::Cognito::UserPoolResourceServer", "Properties": server},
        "Group": {"Type": "AWS::Cognito::UserPoolGroup", "Properties": {"UserPoolId": pool, "GroupName": "judges"}},
        "Domain": {"Type": "AWS::Cognito::UserPoolDomain", "Properties": {"UserPoolId": pool, "Domain": "edge"}},
        "Told": {"Type": "AWS::SSM::Parameter", "Properties": {"Type": "String", "Value": {"Ref": "Bucket"}}},
        **more,
    }


def template(**more: Any) -> str:
    exported = {"Value": {"Ref": "Bucket"}, "Export": {"Name": "the-bucket"}}
    return json.dumps({"Resources": resources(**more), "Outputs": {"Bucket": exported}})


def ids(data: Data, stack: str = "S") -> dict[str, str]:
    listed = data.client("cloudformation").list_stack_resources(StackName=stack)["StackResourceSummaries"]
    return {resource["LogicalResourceId"]: resource["PhysicalResourceId"] for resource in listed}


def status(data: Data, stack: str = "S") -> str:
    description: str = data.client("cloudformation").describe_stacks(StackName=stack)["Stacks"][0]["StackStatus"]
    return description


def test_a_stack_comes_back_with_its_names_its_data_and_its_people(data):
    formation = data.client("cloudformation")
    formation.create_stack(StackName="S", TemplateBody=template(), Tags=[{"Key": "k", "Value": "v"}])
    assert status(data) == "CREATE_COMPLETE"
    names = ids(data)
    before = formation.describe_stacks(StackName="S")["Stacks"][0]
    data.s3.put_object(Bucket=names["Bucket"], Key="k", Body=b"x")
    idp = data.client("cognito-idp")
    idp.create_group(UserPoolId=names["Pool"], GroupName="admins")
    person = idp.admin_create_user(UserPoolId=names["Pool"], Username="ann", MessageAction="SUPPRESS")["User"]
    idp.admin_set_user_password(UserPoolId=names["Pool"], Username="ann", Password=PASSWORD, Permanent=True)
    idp.admin_add_user_to_group(UserPoolId=names["Pool"], Username="ann", GroupName="admins")
    idp.admin_create_user(UserPoolId=names["Pool"], Username="gone", MessageAction="SUPPRESS")
    idp.admin_delete_user(UserPoolId=names["Pool"], Username="gone")

    again = data.again()
    assert (again.came_back, again.people, again.stacks) == ((1, 0), 1, (1, []))
    assert ids(again) == names
    after = formation.describe_stacks(StackName="S")["Stacks"][0]
    for name in ("StackId", "StackStatus", "CreationTime", "Tags", "Outputs"):
        assert after[name] == before[name], name
    assert again.s3.get_object(Bucket=names["Bucket"], Key="k")["Body"].read() == b"x"
    (listed,) = idp.list_users(UserPoolId=names["Pool"])["Users"]
    assert (listed["Username"], listed["UserStatus"]) == ("ann", "CONFIRMED")
    assert listed["Attributes"] == person["Attributes"]
    (group,) = idp.admin_list_groups_for_user(UserPoolId=names["Pool"], Username="ann")["Groups"]
    assert group["GroupName"] == "admins"
    (member,) = idp.list_users_in_group(UserPoolId=names["Pool"], GroupName="admins")["Users"]
    assert member["Username"] == "ann"
    # Resources without saved data were created again, and the same template would change nothing.
    assert again.client("ssm").get_parameter(Name=names["Told"])["Parameter"]["Value"] == names["Bucket"]
    with pytest.raises(ClientError, match="No updates are to be performed"):
        formation.update_stack(StackName="S", TemplateBody=template(), Tags=[{"Key": "k", "Value": "v"}])


def test_a_stack_that_was_updated_comes_back_as_it_was_last(data):
    formation = data.client("cloudformation")
    formation.create_stack(StackName="S", TemplateBody=template())
    # A parameter of another type is a new resource with a new name.
    listed = {"Told": {"Type": "AWS::SSM::Parameter", "Properties": {"Type": "StringList", "Value": "a,b"}}}
    formation.update_stack(StackName="S", TemplateBody=template(**listed))
    names = ids(data)
    again = data.again()
    assert (status(again), ids(again)) == ("UPDATE_COMPLETE", names)
    assert again.client("ssm").get_parameter(Name=names["Told"])["Parameter"]["Value"] == "a,b"


def test_stacks_that_read_each_others_exports_come_back_whichever_was_made_first(data):
    formation = data.client("cloudformation")
    first = {"Resources": {"B": {"Type": "AWS::S3::Bucket"}}}
    formation.create_stack(StackName="First", TemplateBody=json.dumps(first))
    formation.create_stack(StackName="S", TemplateBody=template())
    reader = {
        "Type": "AWS::SSM::Parameter",
        "Properties": {"Type": "String", "Value": {"Fn::ImportValue": "the-bucket"}},
    }
    first["Resources"]["Reader"] = reader
    formation.update_stack(StackName="First", TemplateBody=json.dumps(first))
    again = data.again()
    assert again.stacks == (2, [])
    result = ids(again, "First")["Reader"]
    assert again.client("ssm").get_parameter(Name=result)["Parameter"]["Value"] == ids(again)["Bucket"]


def test_a_deleted_stack_stays_deleted_and_its_retained_resources_stay(data):
    formation = data.client("cloudformation")
    formation.create_stack(StackName="S", TemplateBody=json.dumps({"Resources": {"Bucket": resources()["Bucket"]}}))
    bucket = ids(data)["Bucket"]
    data.s3.put_object(Bucket=bucket, Key="k", Body=b"kept")
    formation.delete_stack(StackName="S")
    again = data.again()
    assert again.stacks == (0, [])
    assert again.s3.get_object(Bucket=bucket, Key="k")["Body"].read() == b"kept"
    formation.create_stack(StackName="S", TemplateBody=template())
    assert ids(again)["Bucket"] != bucket


def test_where_the_web_is_elsewhere_now_the_buckets_settings_follow(data):
    data.client("cloudformation").create_stack(StackName="S", TemplateBody=template())
    bucket = ids(data)["Bucket"]

    def moved(value: Any) -> Any:
        return json.loads(json.dumps(value).replace("http://web", "http://elsewhere"))

    again = data.again(moved)
    (rule,) = again.s3.get_bucket_cors(Bucket=bucket)["CORSRules"]
    assert rule["AllowedOrigins"] == ["http://elsewhere"]


class Ended(BaseException):
    """The simulated process has ended."""


def test_resources_of_an_unfinished_operation_cause_no_conflict(data, monkeypatch):
    """The process ends after all resources are created, before the stack is acknowledged."""
    ended = data.formation._keeper

    def end(_stacks: object) -> None:
        raise Ended

    monkeypatch.setattr(ended, "keep", end)
    formation = data.client("cloudformation")
    with pytest.raises(Ended):
        formation.create_stack(StackName="S", TemplateBody=template())
    assert len(data.s3.list_buckets()["Buckets"]) == 1
    again = data.again()
    assert again.stacks == (0, [])
    assert again.s3.list_buckets()["Buckets"] == []
    assert again.dynamodb.list_tables()["TableNames"] == []
    formation.create_stack(StackName="S", TemplateBody=template())
    assert status(again) == "CREATE_COMPLETE"


def test_a_stack_that_cannot_be_restored_is_reported_and_can_be_updated(data):
    formation = data.client("cloudformation")
    given = {"Type": "AWS::SSM::Parameter", "Properties": {"Type": "String", "Value": "x", "Name": "taken"}}
    formation.create_stack(StackName="S", TemplateBody=template(Given=given))
    bucket = ids(data)["Bucket"]
    data.s3.put_object(Bucket=bucket, Key="k", Body=b"x")

    def unknown(value: Any) -> Any:
        if "taken" in json.dumps(value):
            raise ValueError("nobody knows what this is here")
        return value

    broken = data.again(unknown)
    count, (failure,) = broken.stacks
    assert (count, status(broken)) == (1, "UPDATE_FAILED")
    assert failure.startswith("stack S is not whole: ")
    assert "nobody knows" in failure
    again = broken.again()
    assert (status(again), again.stacks) == ("CREATE_COMPLETE", (1, []))
    assert again.s3.get_object(Bucket=bucket, Key="k")["Body"].read() == b"x"


def test_a_bucket_that_was_made_by_hand_in_place_of_a_lost_one_does_not_stop_a_start(data):
    named = {"Type": "AWS::S3::Bucket", "Properties": {"BucketName": "lost"}}
    data.client("cloudformation").create_stack(StackName="S", TemplateBody=template(Named=named))
    data.s3.delete_bucket(Bucket="lost")

    def unknown(value: Any) -> Any:
        if "lost" in json.dumps(value):
            raise ValueError("nobody knows what this is here")
        return value

    broken = data.again(unknown)
    broken.s3.create_bucket(Bucket="lost")
    broken.s3.put_object(Bucket="lost", Key="k", Body=b"x")
    again = broken.again()
    assert (status(again), len(again.stacks[1])) == ("UPDATE_FAILED", 1)
    assert again.s3.get_object(Bucket="lost", Key="k")["Body"].read() == b"x"
