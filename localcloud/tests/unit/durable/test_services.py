"""Resources that were created without a stack have the same description after a restart."""

import io
import json
import time
import zipfile
from collections.abc import Callable
from mmap import mmap
from typing import Any

import pytest
from moto.awslambda.models import lambda_backends

from localcloud.durable import Row
from localcloud.moto_keeping import BACKEND, WRITTEN_BY
from localcloud.place import ACCOUNT, REGION
from localcloud.tests.helpers.durable import Data, RecordingFiles

TRUSTED = {"Effect": "Allow", "Principal": {"Service": "lambda.amazonaws.com"}, "Action": "sts:AssumeRole"}
TRUST = json.dumps({"Version": "2012-10-17", "Statement": [TRUSTED]})
ALLOWED = {"Effect": "Allow", "Action": "s3:GetObject", "Resource": "*"}
POLICY = json.dumps({"Version": "2012-10-17", "Statement": [ALLOWED]})
QUEUE = "http://sqs.us-east-1.amazonaws.com/123456789012/q"


def package() -> bytes:
    """Return a package that exceeds the size of a row."""
    written = io.BytesIO()
    with zipfile.ZipFile(written, "w") as opened:
        opened.writestr("index.py", "def handler(event, context): return event\n" + "# more\n" * 1000)
    return written.getvalue()


def make(client: Callable[[str], Any]) -> None:
    iam = client("iam")
    events = client("events")
    lambda_ = client("lambda")
    role = iam.create_role(RoleName="r", AssumeRolePolicyDocument=TRUST)["Role"]["Arn"]
    iam.put_role_policy(RoleName="r", PolicyName="p", PolicyDocument=POLICY)
    iam.create_user(UserName="ann")
    iam.create_group(GroupName="all")
    iam.add_user_to_group(GroupName="all", UserName="ann")
    layer = lambda_.publish_layer_version(LayerName="l", Content={"ZipFile": package()})["LayerVersionArn"]
    lambda_.create_function(
        FunctionName="f",
        Runtime="python3.11",
        Role=role,
        Handler="index.handler",
        Code={"ZipFile": package()},
        Layers=[layer],
    )
    lambda_.add_permission(
        FunctionName="f", StatementId="s", Action="lambda:InvokeFunction", Principal="events.amazonaws.com"
    )
    events.put_rule(Name="rule", EventPattern=json.dumps({"source": ["me"]}))
    events.put_targets(Rule="rule", Targets=[{"Id": "t", "Arn": "arn:aws:lambda:us-east-1:123456789012:function:f"}])
    client("ssm").put_parameter(Name="told", Type="String", Value="1")
    topic = client("sns").create_topic(Name="alarms")["TopicArn"]
    client("sqs").create_queue(QueueName="q")
    client("sqs").send_message(QueueUrl=QUEUE, MessageBody="hello")
    client("sns").subscribe(TopicArn=topic, Protocol="sqs", Endpoint="arn:aws:sqs:us-east-1:123456789012:q")
    client("logs").create_log_group(logGroupName="lines")
    client("secretsmanager").create_secret(Name="s", SecretString="x")
    client("cloudwatch").put_metric_alarm(
        AlarmName="a",
        Namespace="n",
        MetricName="m",
        Period=60,
        EvaluationPeriods=1,
        Threshold=1,
        Statistic="Sum",
        ComparisonOperator="GreaterThanThreshold",
    )
    client("stepfunctions").create_state_machine(name="machine", definition=json.dumps({"States": {}}), roleArn=role)
    api = client("apigatewayv2").create_api(Name="api", ProtocolType="HTTP")["ApiId"]
    client("apigatewayv2").create_route(ApiId=api, RouteKey="GET /")
    client("apigatewayv2").create_deployment(ApiId=api)
    client("ecr").create_repository(repositoryName="images")
    container = {"Image": "image"}
    client("sagemaker").create_model(ModelName="model", ExecutionRoleArn=role, PrimaryContainer=container)


def described(client: Callable[[str], Any]) -> dict[str, Any]:
    (api,) = client("apigatewayv2").get_apis()["Items"]
    (topic,) = client("sns").list_topics()["Topics"]
    function = client("lambda").get_function(FunctionName="f")
    answers = {
        "role": client("iam").get_role(RoleName="r"),
        "policy": client("iam").get_role_policy(RoleName="r", PolicyName="p"),
        "group": client("iam").get_group(GroupName="all"),
        "function": {name: function[name] for name in ("Configuration", "Code")},
        "permission": client("lambda").get_policy(FunctionName="f"),
        "layers": client("lambda").list_layer_versions(LayerName="l"),
        "rule": client("events").describe_rule(Name="rule"),
        "targets": client("events").list_targets_by_rule(Rule="rule"),
        "parameter": client("ssm").get_parameter(Name="told"),
        "topic": client("sns").get_topic_attributes(TopicArn=topic["TopicArn"]),
        "subscriptions": client("sns").list_subscriptions_by_topic(TopicArn=topic["TopicArn"]),
        "queue": client("sqs").get_queue_attributes(QueueUrl=QUEUE, AttributeNames=["All"]),
        "groups": client("logs").describe_log_groups(),
        "secret": client("secretsmanager").get_secret_value(SecretId="s"),
        "alarms": client("cloudwatch").describe_alarms(),
        "machines": client("stepfunctions").list_state_machines(),
        "api": api,
        "routes": client("apigatewayv2").get_routes(ApiId=api["ApiId"]),
        "deployments": client("apigatewayv2").get_deployments(ApiId=api["ApiId"]),
        "repositories": client("ecr").describe_repositories(),
        "model": client("sagemaker").describe_model(ModelName="model"),
    }
    for answer in answers.values():
        answer.pop("ResponseMetadata", None)
    return answers


@pytest.fixture(scope="module")
def over_a_restart(tmp_path_factory: pytest.TempPathFactory) -> tuple[dict[str, Any], dict[str, Any]]:
    data = Data(tmp_path_factory.mktemp("services"))
    make(data.client)
    before = described(data.client)
    return before, described(data.again().client)


def test_everything_is_described_as_before(over_a_restart):
    before, after = over_a_restart
    assert after == before
    assert before["queue"]["Attributes"]["ApproximateNumberOfMessages"] == "1"


def test_code_is_in_a_file_after_a_restart_and_over_the_next_one(data):
    content = package()
    arn = data.client("lambda").publish_layer_version(LayerName="l", Content={"ZipFile": content})["LayerVersionArn"]
    again = data.again()
    for _ in range(2):
        code = lambda_backends[ACCOUNT][REGION].layers_versions_by_arn(arn).code_bytes
        assert isinstance(code, mmap)
        assert bytes(code) == content
        again.client("lambda").publish_layer_version(LayerName="l", Content={"ZipFile": package()})
        again = again.again()


def test_a_queue_of_a_stack_is_there_with_its_messages_and_can_be_deleted(data):
    template = {
        "Resources": {
            "Queue": {"Type": "AWS::SQS::Queue"},
            "Told": {
                "Type": "AWS::SSM::Parameter",
                "Properties": {"Type": "String", "Value": {"Fn::GetAtt": ["Queue", "Arn"]}},
            },
        }
    }
    formation = data.client("cloudformation")
    formation.create_stack(StackName="S", TemplateBody=json.dumps(template))
    (queue,) = data.client("sqs").list_queues()["QueueUrls"]
    data.client("sqs").send_message(QueueUrl=queue, MessageBody="hello")
    again = data.again()
    assert again.stacks == (1, [])
    (message,) = again.client("sqs").receive_message(QueueUrl=queue)["Messages"]
    assert message["Body"] == "hello"
    formation.delete_stack(StackName="S")
    assert "QueueUrls" not in again.client("sqs").list_queues()


def test_services_that_another_version_of_moto_wrote_are_made_again_by_their_stacks(data):
    data.client("cloudformation").create_stack(
        StackName="S",
        TemplateBody=json.dumps(
            {"Resources": {"Told": {"Type": "AWS::SSM::Parameter", "Properties": {"Type": "String", "Value": "1"}}}}
        ),
    )
    (description,) = data.client("cloudformation").list_stack_resources(StackName="S")["StackResourceSummaries"]
    name = description["PhysicalResourceId"]
    data.client("kms").create_alias(
        AliasName="alias/k", TargetKeyId=data.client("kms").create_key()["KeyMetadata"]["KeyId"]
    )
    data.client("ssm").put_parameter(Name=name, Type="String", Value="2", Overwrite=True)
    assert data.again().client("ssm").get_parameter(Name=name)["Parameter"]["Value"] == "2"
    data.store.put(Row(WRITTEN_BY, "", "", "moto 1.0"))
    data.store.settle()
    again = data.again()
    assert again.client("ssm").get_parameter(Name=name)["Parameter"]["Value"] == "1"
    assert again.client("kms").describe_key(KeyId="alias/k")["KeyMetadata"]["Enabled"]


def test_services_that_cannot_be_read_are_made_again_by_their_stacks(data):
    parameter = {"Type": "AWS::SSM::Parameter", "Properties": {"Type": "String", "Value": "1", "Name": "told"}}
    data.client("cloudformation").create_stack(
        StackName="S", TemplateBody=json.dumps({"Resources": {"Told": parameter}})
    )
    written = {"n": 0, "record": "localcloud.gone:Gone", "fields": {}}
    data.store.put(Row(BACKEND, "sqs/us-east-1", "", json.dumps({"queues": written})))
    data.store.settle()
    again = data.again()
    assert again.stacks == (1, [])
    assert again.client("ssm").get_parameter(Name="told")["Parameter"]["Value"] == "1"
    assert again.again().stacks == (1, [])


def test_lines_metrics_and_questions_write_nothing(tmp_path):
    files = RecordingFiles()
    client = Data(tmp_path, files).client
    client("logs").create_log_group(logGroupName="g")
    assert [name for name, _ in files.steps[-1:]] == ["commit"]
    del files.steps[:]
    client("logs").create_log_stream(logGroupName="g", logStreamName="s")
    line = {"timestamp": int(time.time() * 1000), "message": "x"}
    client("logs").put_log_events(logGroupName="g", logStreamName="s", logEvents=[line])
    client("cloudwatch").put_metric_data(Namespace="n", MetricData=[{"MetricName": "m", "Value": 1}])
    client("logs").describe_log_groups()
    assert files.steps == []
