"""Rules for every resource: those that are checked in each synthesis, and our own."""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.helpers.templates.reading import (
    CENTRAL,
    EDGE,
    FEDERATED,
    IDENTITY,
    INFERENCE,
    OBSERVABILITY,
    STACKS,
    STORAGE,
    Assembly,
    text,
)

#: All resource types that we deploy.
KINDS = {
    STORAGE: {"AWS::S3::Bucket", "AWS::S3::BucketPolicy", "AWS::DynamoDB::Table", "AWS::KMS::Key"},
    FEDERATED: {
        "Custom::EdgetrainMigration",
        "AWS::SSM::Parameter",
        "AWS::IAM::Policy",
        "AWS::IAM::Role",
        "AWS::Lambda::Function",
        "AWS::Lambda::LayerVersion",
        "AWS::Logs::LogGroup",
        "AWS::StepFunctions::StateMachine",
    },
    CENTRAL: {
        "Custom::EdgetrainMigration",
        "AWS::Events::Rule",
        "AWS::Lambda::EventInvokeConfig",
        "AWS::Lambda::Permission",
        "AWS::SSM::Parameter",
        "AWS::IAM::Role",
        "AWS::Lambda::Function",
        "AWS::Lambda::LayerVersion",
        "AWS::Logs::LogGroup",
        "AWS::StepFunctions::StateMachine",
    },
    IDENTITY: {
        "AWS::Cognito::UserPool",
        "AWS::Cognito::UserPoolDomain",
        "AWS::Cognito::UserPoolGroup",
        "AWS::Cognito::UserPoolResourceServer",
    },
    INFERENCE: {
        "AWS::SSM::Parameter",
        "AWS::IAM::Role",
        "AWS::SageMaker::Endpoint",
        "AWS::SageMaker::EndpointConfig",
        "AWS::SageMaker::Model",
    },
    EDGE: {
        "Custom::EdgetrainMigration",
        "Custom::EdgetrainSetup",
        "AWS::Events::Rule",
        "AWS::SSM::Parameter",
        "AWS::ApiGatewayV2::Api",
        "AWS::ApiGatewayV2::Authorizer",
        "AWS::ApiGatewayV2::Integration",
        "AWS::ApiGatewayV2::Route",
        "AWS::ApiGatewayV2::Stage",
        "AWS::CloudFront::Distribution",
        "AWS::CloudFront::OriginAccessControl",
        "AWS::CloudFront::ResponseHeadersPolicy",
        "AWS::CloudWatch::Alarm",
        "AWS::SNS::Topic",
        "AWS::SNS::TopicPolicy",
        "AWS::Cognito::UserPoolClient",
        "AWS::IAM::Policy",
        "AWS::IAM::Role",
        "AWS::Lambda::Function",
        "AWS::Lambda::LayerVersion",
        "AWS::Lambda::EventInvokeConfig",
        "AWS::Lambda::Permission",
        "AWS::Logs::LogGroup",
        "AWS::S3::Bucket",
        "AWS::S3::BucketPolicy",
        "AWS::StepFunctions::StateMachine",
    },
    OBSERVABILITY: {"AWS::CloudWatch::Alarm", "AWS::CloudWatch::Dashboard"},
}
#: Rule -> the constructs on which its findings are accepted.
ACCEPTED = {
    "AwsSolutions-APIG4": {"GetOpenapiRoute", "EnrolDeviceRoute"},
    **{f"AwsSolutions-CFR{number}": {"Distribution"} for number in (1, 2, 3, 4)},
    **{f"AwsSolutions-COG{number}": {"People"} for number in (2, 3, 8)},
    "AwsSolutions-S1": {"DataBucket", "RunsBucket", "ModelsBucket", "Bucket"},
    "AwsSolutions-L1": {"Function", "Provider"},
    "AwsSolutions-IAM5": {"Role", "Executions", "OtherRuns", "Sites", "Answers"},
}


def acknowledgements(assembly: Assembly) -> Iterator[tuple[str, str, str]]:
    """Return (construct, finding, reason) for all accepted findings."""
    for stack in STACKS:
        metadata = json.loads((assembly.folder / f"{stack}.metadata.json").read_text())
        for construct, entries in metadata.items():
            for entry in entries:
                if entry["type"] == "aws:cdk:acknowledged-rules":
                    for finding, reason in entry["data"].items():
                        yield construct, finding, reason


@pytest.mark.parametrize("stack", KINDS)
def test_a_stack_holds_these_kinds_of_resources(aws: Assembly, stack: str) -> None:
    assert {resource["Type"] for resource in aws.template(stack)["Resources"].values()} == KINDS[stack]


@pytest.mark.parametrize("stack", KINDS)
def test_nothing_has_a_physical_name(aws: Assembly, stack: str) -> None:
    for name, resource in aws.template(stack)["Resources"].items():
        kind = resource["Type"].rsplit("::", 1)[-1]
        names = {f"{kind}Name", "BucketName", "TableName", "FunctionName", "LogGroupName", "RoleName", "LayerName"}
        if kind == "Policy":  # an inline policy requires a name, which is unique only within its role
            names.remove("PolicyName")
        if kind == "Stage":  # it is part of each path, and unique only within its API
            names.remove("StageName")
        if "vendedlogs" in json.dumps(resource["Properties"].get("LogGroupName")):
            names.remove("LogGroupName")
        if kind in ("Permission", "EventInvokeConfig"):  # it refers to the function
            names.remove("FunctionName")
        assert not names & set(resource["Properties"]), name


def test_delivered_logs_need_no_line_of_their_own_in_the_regions_policy(aws: Assembly) -> None:
    """CloudWatch keeps the entries of deleted groups, and has room for some thirty.

    Names with a common prefix share one entry.
    """
    groups = {}
    for stack in KINDS:
        logs = {name: resource["Properties"] for name, resource in aws.resources(stack, "AWS::Logs::LogGroup").items()}
        for machine in aws.resources(stack, "AWS::StepFunctions::StateMachine").values():
            (destination,) = machine["Properties"]["LoggingConfiguration"]["Destinations"]
            name = text(destination["CloudWatchLogsLogGroup"]["LogGroupArn"])
            groups[stack, name] = logs[name.removeprefix("${").removesuffix(".Arn}")]
        for stage in aws.resources(stack, "AWS::ApiGatewayV2::Stage").values():
            name = text(stage["Properties"]["AccessLogSettings"]["DestinationArn"])
            groups[stack, name] = logs[name.removeprefix("${").removesuffix(".Arn}")]
    assert {stack for stack, _ in groups} == {FEDERATED, CENTRAL, EDGE}
    for group in groups.values():
        words = json.dumps(group["LogGroupName"])
        assert words.startswith('{"Fn::Join": ["/", ["/aws/vendedlogs/')
        assert "AWS::StackName" in words
        assert "AWS::StackId" in words, "new in the stack's next life"


def test_deleting_the_federated_stack_loses_no_data(aws: Assembly) -> None:
    storage, federated = (aws.template(stack) for stack in (STORAGE, FEDERATED))
    assert "Fn::ImportValue" not in json.dumps(storage), "storage stands alone"
    assert "Fn::ImportValue" in json.dumps(federated)
    for resource in storage["Resources"].values():
        if resource["Type"] != "AWS::S3::BucketPolicy":
            assert resource["DeletionPolicy"] == "Retain"


def test_every_exception_to_a_rule_has_a_reason_and_a_known_place(aws: Assembly) -> None:
    found = list(acknowledgements(aws))
    assert found
    for construct, finding, reason in found:
        rule = finding.split("::", 1)[-1].split("[", 1)[0]
        assert construct.rsplit("/", 1)[-1] in ACCEPTED[rule], finding
        assert len(reason.split()) >= 8, f"{finding}: {reason}"
    assert {finding.split("::", 1)[-1].split("[", 1)[0] for _, finding, _ in found} == set(ACCEPTED)


def test_a_finding_without_a_reason_fails_the_synth(tmp_path: Path) -> None:
    from aws_cdk import Stack
    from aws_cdk import aws_s3 as s3

    from stacks import nag
    from stacks.application import make_app

    app = make_app(outdir=str(tmp_path))
    s3.Bucket(Stack(app, "Open"), "Bucket")
    nag.check(app)
    with pytest.raises(RuntimeError, match="AwsSolutions-S10"):
        app.synth()


def test_a_pattern_of_a_grant_is_accepted_by_name(aws: Assembly) -> None:
    """There are no general exceptions: each one is for one resource, as it is spelled in one role."""
    patterns = [finding for _, finding, _ in acknowledgements(aws) if "IAM5" in finding]
    assert patterns
    assert all("IAM5[Resource::" in finding for finding in patterns)
