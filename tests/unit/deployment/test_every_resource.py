"""Create, update and delete every resource of the project's templates in the embedded cloud, without sockets."""

import json
import re
from pathlib import Path
from typing import Any

import pytest

from localcloud.tests.helpers.cloudformation import Cloud, make_cloud
from tests.helpers.templates.reading import SNAPSHOTS

#: In order of their dependencies.
STACKS = (
    "Storage",
    "Identity",
    "MaskKeeper",
    "Inference",
    "Federated",
    "Central",
    "Edge",
    "Observability",
    "Site",
    "SiteWithJobs",
)
ASSETS = "cdk-hnb659fds-assets-123456789012-us-east-1"
ASSET = "a1" * 32
EMPTY_ZIP = b"PK\x05\x06" + b"\0" * 18
DOCUMENT = {"PolicyDocument": {"Id": "changed"}}
#: A change for each type. SageMaker's types are updated in tests with containers.
CHANGES: dict[str, dict[str, Any]] = {
    "AWS::ApiGatewayV2::Api": {"Description": "changed"},
    "AWS::ApiGatewayV2::Authorizer": {"Name": "changed"},
    "AWS::ApiGatewayV2::Integration": {"TimeoutInMillis": 20_000},
    "AWS::ApiGatewayV2::Route": {"OperationName": "changed"},
    "AWS::ApiGatewayV2::Stage": {"Description": "changed"},
    "AWS::CloudFront::Distribution": {"DistributionConfig": {"Comment": "changed"}},
    "AWS::CloudFront::OriginAccessControl": {"OriginAccessControlConfig": {"Description": "changed"}},
    "AWS::CloudFront::ResponseHeadersPolicy": {"ResponseHeadersPolicyConfig": {"Comment": "changed"}},
    "AWS::CloudWatch::Alarm": {"AlarmDescription": "changed"},
    "AWS::CloudWatch::Dashboard": {"DashboardBody": '{"widgets": []}'},
    "AWS::Cognito::UserPool": {"EmailVerificationSubject": "changed"},
    "AWS::Cognito::UserPoolClient": {"AccessTokenValidity": 30},
    "AWS::Cognito::UserPoolDomain": {"ManagedLoginVersion": 2},
    "AWS::Cognito::UserPoolGroup": {"Description": "changed"},
    "AWS::Cognito::UserPoolResourceServer": {"Name": "changed"},
    "AWS::DynamoDB::Table": {"DeletionProtectionEnabled": True},
    **{
        f"AWS::EC2::{name}": {"Tags": [{"Key": "changed", "Value": "yes"}]}
        for name in ("RouteTable", "SecurityGroup", "Subnet", "VPC")
    },
    "AWS::EC2::SubnetRouteTableAssociation": {},  # it has nothing that can change in place
    "AWS::EC2::VPCEndpoint": DOCUMENT,
    "AWS::Events::Rule": {"Description": "changed"},
    "AWS::IAM::Policy": DOCUMENT,
    "AWS::IAM::Role": {"Description": "changed"},
    "AWS::KMS::Key": {"Description": "changed"},
    "AWS::Lambda::Function": {"Timeout": 7},
    "AWS::Lambda::LayerVersion": {"Description": "changed"},
    "AWS::Lambda::EventInvokeConfig": {"MaximumRetryAttempts": 1},
    "AWS::Lambda::Permission": {"SourceAccount": "123456789012"},
    "AWS::Logs::LogGroup": {"RetentionInDays": 30},
    "AWS::S3::Bucket": {"Tags": [{"Key": "changed", "Value": "yes"}]},
    "AWS::S3::BucketPolicy": DOCUMENT,
    "AWS::SageMaker::Endpoint": {},
    "AWS::SageMaker::EndpointConfig": {},
    "AWS::SageMaker::Model": {},
    "AWS::SNS::Topic": {"DisplayName": "changed"},
    "AWS::SNS::TopicPolicy": DOCUMENT,
    "AWS::SSM::Parameter": {"Description": "changed"},
    "AWS::StepFunctions::StateMachine": {"TracingConfiguration": {"Enabled": False}},
}
#: Any change of these types replaces the resource.
REPLACED = {"AWS::Lambda::LayerVersion", "AWS::Lambda::Permission"}


def template(stack: str) -> dict[str, Any]:
    """Return a template as CloudFormation receives it: with an asset, and the definition of a state machine as text."""
    read: dict[str, Any] = json.loads((SNAPSHOTS / f"Edgetrain{stack}.json").read_text().replace("<asset>", ASSET))
    # A custom resource needs a function that runs: tests/walkthroughs/test_aws.py creates, changes and deletes it.
    read["Resources"] = {name: one for name, one in read["Resources"].items() if not one["Type"].startswith("Custom::")}
    read.get("Outputs", {}).pop("SetupResult", None)
    for resource in read["Resources"].values():
        if resource["Type"] == "AWS::StepFunctions::StateMachine":
            text = json.dumps(resource["Properties"]["DefinitionString"]).replace("${AWS::Partition}", "aws")
            text = re.sub(r"\$\{(\w+)\.Arn\}", r"arn:aws:lambda:us-east-1:123456789012:function:\1", text)
            resource["Properties"]["DefinitionString"] = re.sub(r"\$\{([\w:.]+)\}", r"\1", text)
    return read


def merged(value: dict[str, Any], change: dict[str, Any]) -> dict[str, Any]:
    """Merge a change into a nested value."""
    both = {name: merged(value[name], new) for name, new in change.items() if isinstance(new, dict) and name in value}
    return {**value, **change, **both}


def changed(stack: str) -> dict[str, Any]:
    read = template(stack)
    for resource in read["Resources"].values():
        resource["Properties"] = merged(resource["Properties"], CHANGES[resource["Type"]])
    return read


@pytest.fixture
def cloud(tmp_path: Path) -> Cloud:
    """Return a cloud for the application."""
    cloud = make_cloud(tmp_path)
    cloud.client("ssm").put_parameter(Name="/cdk-bootstrap/hnb659fds/version", Value="30", Type="String")
    cloud.client("s3").create_bucket(Bucket=ASSETS)
    cloud.client("s3").put_object(Bucket=ASSETS, Key=f"{ASSET}.zip", Body=EMPTY_ZIP)
    for stack in STACKS:
        cloud.cloudformation.create_stack(StackName=f"Edgetrain{stack}", TemplateBody=json.dumps(template(stack)))
    return cloud


def test_every_resource_is_made_changed_and_deleted(cloud: Cloud) -> None:
    assert {f"Edgetrain{stack}.json" for stack in STACKS} == {file.name for file in SNAPSHOTS.iterdir()}
    for stack in STACKS:
        name = f"Edgetrain{stack}"
        resources = template(stack)["Resources"]
        assert (cloud.stack(name)["StackStatus"], cloud.failures(name)) == ("CREATE_COMPLETE", [])
        before = cloud.physical(name)
        assert before.keys() == resources.keys()
        cloud.cloudformation.update_stack(StackName=name, TemplateBody=json.dumps(changed(stack)))
        assert (cloud.stack(name)["StackStatus"], cloud.failures(name)) == ("UPDATE_COMPLETE", [])
        after = cloud.physical(name)
        replaced = {resources[logical_id]["Type"] for logical_id in after if after[logical_id] != before[logical_id]}
        assert replaced == REPLACED & {resource["Type"] for resource in resources.values()}
    for stack in reversed(STACKS):
        cloud.cloudformation.delete_stack(StackName=f"Edgetrain{stack}")
        assert f"Edgetrain{stack}" not in {
            stack["StackName"] for stack in cloud.cloudformation.describe_stacks()["Stacks"]
        }
