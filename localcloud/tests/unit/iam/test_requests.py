"""Derive actions, resources and conditions from requests of boto3."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from botocore.awsrequest import AWSResponse
from botocore.config import Config

from localcloud.iam.authoriser import Observed
from localcloud.iam.composed import ObservationFile, read_lines, read_observations
from localcloud.iam.evaluator import Permissions, Question
from localcloud.iam.needs import Need
from localcloud.iam.policies import Policy
from localcloud.iam.requests import Requests
from localcloud.identity import service_of
from localcloud.loopback import environ_of, session_with
from localcloud.wsgi import Request

MACHINE = "arn:aws:states:us-east-1:123456789012:stateMachine:m"
ACTIVITY = "arn:aws:states:us-east-1:123456789012:activity:a"
HASH_KEYS = {("t", None): "PK", ("t", "by-name"): "name"}


def here(service: str, resource: str) -> str:
    return f"arn:aws:{service}:us-east-1:123456789012:{resource}"


def needs(service: str, ask: Callable[[Any], Any]) -> list[Need]:
    """Return the permissions that a call of boto3 needs."""
    found: list[Need] = []
    asked: list[Request] = []
    reader = Requests(lambda table, index: HASH_KEYS.get((table, index)), {"token": MACHINE}.get)

    def read(request: Any, **_: Any) -> AWSResponse:
        received = Request(environ_of(request))
        if not asked:  # ignore botocore's requests after an error
            found.extend(reader.needs(service_of(received) or service, received))  # some requests are not signed
        asked.append(received)
        raw: Any = type("Raw", (), {"stream": lambda *_, **__: iter([b""]), "read": lambda *_: b""})()
        headers: Any = {"content-type": "application/json"}
        return AWSResponse(request.url, 400, headers, raw)

    config = Config(retries={"total_max_attempts": 1}, parameter_validation=False, s3={"addressing_style": "path"})
    client = session_with("k", "s").client(service, endpoint_url="http://localhost", config=config)
    client.meta.events.register("before-send", read)
    with pytest.raises(Exception):  # noqa: B017 - nobody answers
        ask(client)
    return found


def s3(**about: str) -> dict[str, str]:
    return {f"s3:{key.replace('_', '-')}": value for key, value in about.items()}


BUCKET = "arn:aws:s3:::b"
OBJECT = "arn:aws:s3:::b/k/%20"
KEY = {"Bucket": "b", "Key": "k/%20"}


@pytest.mark.parametrize(
    ("ask", "actions"),
    [
        (lambda c: c.list_buckets(), [("ListAllMyBuckets", "*")]),
        (lambda c: c.create_bucket(Bucket="b"), [("CreateBucket", BUCKET)]),
        (lambda c: c.head_bucket(Bucket="b"), [("ListBucket", BUCKET)]),
        (lambda c: c.list_objects_v2(Bucket="b"), [("ListBucket", BUCKET)]),
        (lambda c: c.list_object_versions(Bucket="b"), [("ListBucketVersions", BUCKET)]),
        (lambda c: c.list_multipart_uploads(Bucket="b"), [("ListBucketMultipartUploads", BUCKET)]),
        (lambda c: c.get_bucket_versioning(Bucket="b"), [("GetBucketVersioning", BUCKET)]),
        (lambda c: c.put_bucket_lifecycle_configuration(Bucket="b"), [("PutLifecycleConfiguration", BUCKET)]),
        (lambda c: c.delete_bucket_lifecycle(Bucket="b"), [("PutLifecycleConfiguration", BUCKET)]),
        (lambda c: c.get_bucket_policy(Bucket="b"), [("GetBucketPolicy", BUCKET)]),
        (lambda c: c.delete_bucket(Bucket="b"), [("DeleteBucket", BUCKET)]),
        (lambda c: c.get_object(**KEY), [("GetObject", OBJECT)]),
        (lambda c: c.head_object(**KEY), [("GetObject", OBJECT)]),
        (lambda c: c.get_object(**KEY, VersionId="v"), [("GetObjectVersion", OBJECT)]),
        (lambda c: c.get_object_tagging(**KEY), [("GetObjectTagging", OBJECT)]),
        (lambda c: c.get_object_tagging(**KEY, VersionId="v"), [("GetObjectVersionTagging", OBJECT)]),
        (
            lambda c: c.get_object_attributes(**KEY, ObjectAttributes=["ETag"]),
            [("GetObjectAttributes", OBJECT), ("GetObject", OBJECT)],
        ),
        (lambda c: c.put_object(**KEY, Body=b""), [("PutObject", OBJECT)]),
        (lambda c: c.put_object(**KEY, Tagging="a=b"), [("PutObject", OBJECT), ("PutObjectTagging", OBJECT)]),
        (lambda c: c.put_object(**KEY, ACL="private"), [("PutObject", OBJECT), ("PutObjectAcl", OBJECT)]),
        (lambda c: c.put_object_acl(**KEY, ACL="private"), [("PutObjectAcl", OBJECT)]),
        (lambda c: c.delete_object(**KEY), [("DeleteObject", OBJECT)]),
        (lambda c: c.delete_object(**KEY, VersionId="v"), [("DeleteObjectVersion", OBJECT)]),
        (lambda c: c.delete_objects(Bucket="b", Delete={"Objects": [{"Key": "k"}]}), []),
        (lambda c: c.create_multipart_upload(**KEY), [("PutObject", OBJECT)]),
        (lambda c: c.upload_part(**KEY, UploadId="u", PartNumber=1), [("PutObject", OBJECT)]),
        (lambda c: c.list_parts(**KEY, UploadId="u"), [("ListMultipartUploadParts", OBJECT)]),
        (lambda c: c.abort_multipart_upload(**KEY, UploadId="u"), [("AbortMultipartUpload", OBJECT)]),
        (
            lambda c: c.copy_object(**KEY, CopySource={"Bucket": "x", "Key": "y"}),
            [("PutObject", OBJECT), ("GetObject", "arn:aws:s3:::x/y")],
        ),
        (
            lambda c: c.upload_part_copy(
                **KEY, UploadId="u", PartNumber=1, CopySource={"Bucket": "x", "Key": "y", "VersionId": "v"}
            ),
            [("PutObject", OBJECT), ("GetObjectVersion", "arn:aws:s3:::x/y")],
        ),
    ],
)
def test_s3(ask: Callable[[Any], Any], actions: list[tuple[str, str]]) -> None:
    assert [(need.action, need.resource) for need in needs("s3", ask)] == [(f"s3:{name}", arn) for name, arn in actions]


def test_requests_for_information_about_s3() -> None:
    (listed,) = needs("s3", lambda c: c.list_objects_v2(Bucket="b", Prefix="p/", Delimiter="/", MaxKeys=5))
    assert listed.context.items() >= s3(prefix="p/", delimiter="/", max_keys="5").items()
    (put,) = needs("s3", lambda c: c.put_object(**KEY, IfNoneMatch="*", ServerSideEncryption="AES256"))
    assert put.context.items() >= {**s3(if_none_match="*", objectcreationoperation="true")}.items()
    assert put.context["s3:x-amz-server-side-encryption"] == "AES256"
    (part,) = needs("s3", lambda c: c.upload_part(**KEY, UploadId="u", PartNumber=1))
    assert part.context["s3:objectcreationoperation"] == "false"


T = here("dynamodb", "table/t")
P = {"PK": {"S": "p"}, "SK": {"S": "s"}}


@pytest.mark.parametrize(
    ("ask", "wanted"),
    [
        (lambda c: c.get_item(TableName="t", Key=P), [("GetItem", T, ("p",))]),
        (lambda c: c.put_item(TableName=T, Item={**P, "PK": {"N": "3"}}), [("PutItem", T, None)]),
        (
            lambda c: c.query(
                TableName="t",
                KeyConditionExpression="PK = :p AND SK > :s",
                ExpressionAttributeValues={":p": {"S": "p"}},
            ),
            [("Query", T, ("p",))],
        ),
        (
            lambda c: c.query(
                TableName="t",
                IndexName="by-name",
                KeyConditionExpression="#n = :n",
                ExpressionAttributeNames={"#n": "name"},
                ExpressionAttributeValues={":n": {"S": "me"}},
            ),
            [("Query", f"{T}/index/by-name", ("me",))],
        ),
        (lambda c: c.scan(TableName="t"), [("Scan", T, None)]),
        (
            lambda c: c.batch_get_item(RequestItems={"t": {"Keys": [P, {**P, "PK": {"S": "q"}}]}}),
            [("BatchGetItem", T, ("p", "q"))],
        ),
        (
            lambda c: c.batch_write_item(
                RequestItems={"t": [{"PutRequest": {"Item": P}}, {"DeleteRequest": {"Key": {**P, "PK": {"S": "q"}}}}]}
            ),
            [("BatchWriteItem", T, ("p", "q"))],
        ),
        (
            lambda c: c.transact_write_items(
                TransactItems=[
                    {"ConditionCheck": {"TableName": "t", "Key": P}},
                    {"Put": {"TableName": "t", "Item": P}},
                    {"Update": {"TableName": "t", "Key": P}},
                    {"Delete": {"TableName": "t", "Key": P}},
                ]
            ),
            [(name, T, ("p",)) for name in ("ConditionCheckItem", "PutItem", "UpdateItem", "DeleteItem")],
        ),
        (
            lambda c: c.transact_get_items(TransactItems=[{"Get": {"TableName": "t", "Key": P}}]),
            [("GetItem", T, ("p",))],
        ),
        (lambda c: c.describe_table(TableName="t"), [("DescribeTable", T, None)]),
        (lambda c: c.list_tables(), [("ListTables", "*", None)]),
    ],
)
def test_dynamodb(ask: Callable[[Any], Any], wanted: list[tuple[str, str, Any]]) -> None:
    found = needs("dynamodb", ask)
    assert [(need.action, need.resource) for need in found] == [(f"dynamodb:{name}", arn) for name, arn, _ in wanted]
    if "N" not in str(wanted):
        assert [need.context.get("dynamodb:leadingkeys") for need in found] == [keys for _, _, keys in wanted]


def test_the_attributes_that_dynamodb_touches() -> None:
    (update,) = needs(
        "dynamodb",
        lambda c: c.update_item(
            TableName="t",
            Key=P,
            UpdateExpression="SET #a = if_not_exists(b, :b) REMOVE c",
            ExpressionAttributeNames={"#a": "answer"},
            ReturnValues="ALL_NEW",
        ),
    )
    assert update.context["dynamodb:attributes"] == ("PK", "SK", "answer", "b", "c")
    assert update.context["dynamodb:returnvalues"] == "ALL_NEW"


EXECUTION = here("states", "execution:m:e")
FUNCTION = here("lambda", "function:f")
ROLE = "arn:aws:iam::123456789012:role/r"
PASS = ("iam:PassRole", ROLE)


@pytest.mark.parametrize(
    ("service", "ask", "wanted"),
    [
        ("stepfunctions", lambda c: c.start_execution(stateMachineArn=MACHINE), [("states:StartExecution", MACHINE)]),
        ("stepfunctions", lambda c: c.stop_execution(executionArn=EXECUTION), [("states:StopExecution", EXECUTION)]),
        ("stepfunctions", lambda c: c.get_activity_task(activityArn=ACTIVITY), [("states:GetActivityTask", ACTIVITY)]),
        ("stepfunctions", lambda c: c.send_task_success(taskToken="token"), [("states:SendTaskSuccess", MACHINE)]),
        ("stepfunctions", lambda c: c.send_task_failure(taskToken="x"), [("states:SendTaskFailure", "*")]),
        ("stepfunctions", lambda c: c.create_state_machine(roleArn=ROLE), [("states:CreateStateMachine", "*"), PASS]),
        ("lambda", lambda c: c.invoke(FunctionName="f"), [("lambda:InvokeFunction", FUNCTION)]),
        ("lambda", lambda c: c.invoke(FunctionName=FUNCTION), [("lambda:InvokeFunction", FUNCTION)]),
        ("lambda", lambda c: c.invoke(FunctionName="f", Qualifier="1"), [("lambda:InvokeFunction", f"{FUNCTION}:1")]),
        ("lambda", lambda c: c.get_function(FunctionName="f"), [("lambda:GetFunction", FUNCTION)]),
        ("lambda", lambda c: c.list_functions(), [("lambda:ListFunctions", "*")]),
        (
            "lambda",
            lambda c: c.create_function(FunctionName="f", Role=ROLE),
            [("lambda:CreateFunction", FUNCTION), PASS],
        ),
        (
            "sagemaker-runtime",
            lambda c: c.invoke_endpoint(EndpointName="End", Body=b""),
            [("sagemaker:InvokeEndpoint", here("sagemaker", "endpoint/End"))],
        ),
        (
            "sagemaker",
            lambda c: c.describe_endpoint(EndpointName="End"),
            [("sagemaker:DescribeEndpoint", here("sagemaker", "endpoint/End"))],
        ),
        (
            "sqs",
            lambda c: c.send_message(QueueUrl="http://localhost/123456789012/q", MessageBody=""),
            [("sqs:SendMessage", here("sqs", "q"))],
        ),
        (
            "logs",
            lambda c: c.put_log_events(logGroupName="/g", logStreamName="s", logEvents=[]),
            [("logs:PutLogEvents", here("logs", "log-group:/g:log-stream:s"))],
        ),
        ("ssm", lambda c: c.get_parameter(Name="/a/b"), [("ssm:GetParameter", here("ssm", "parameter/a/b"))]),
        ("kms", lambda c: c.decrypt(KeyId="k", CiphertextBlob=b""), [("kms:Decrypt", here("kms", "key/k"))]),
        ("iam", lambda c: c.get_role(RoleName="nobody"), [("iam:GetRole", "arn:aws:iam::123456789012:role/nobody")]),
        (
            "cloudformation",
            lambda c: c.create_stack(StackName="s", RoleARN=ROLE),
            [("cloudformation:CreateStack", here("cloudformation", "stack/s/*")), PASS],
        ),
        ("apigatewayv2", lambda c: c.get_apis(), [("apigateway:GET", "arn:aws:apigateway:us-east-1::/apis")]),
        (
            "apigatewayv2",
            lambda c: c.update_authorizer(
                ApiId="a", AuthorizerId="b", AuthorizerCredentialsArn="arn:aws:iam::1:role/r"
            ),
            [
                ("apigateway:PATCH", "arn:aws:apigateway:us-east-1::/apis/a/authorizers/b"),
                ("iam:PassRole", "arn:aws:iam::1:role/r"),
            ],
        ),
        (
            "events",
            lambda c: c.put_events(Entries=[{"Source": "a"}, {"EventBusName": "other"}]),
            [("events:PutEvents", here("events", f"event-bus/{name}")) for name in ("default", "other")],
        ),
        (
            "events",
            lambda c: c.put_targets(
                Rule="r", Targets=[{"Id": "1", "Arn": "a", "RoleArn": ROLE}, {"Id": "2", "Arn": "b"}]
            ),
            [("events:PutTargets", here("events", "rule/r")), PASS],
        ),
        ("ecr", lambda c: c.describe_images(repositoryName="r"), [("ecr:DescribeImages", here("ecr", "repository/r"))]),
        (
            "ecr",
            lambda c: c.describe_repositories(repositoryNames=["r", "s"]),
            [("ecr:DescribeRepositories", here("ecr", f"repository/{name}")) for name in ("r", "s")],
        ),
        ("sts", lambda c: c.get_caller_identity(), []),
        ("cognito-idp", lambda c: c.initiate_auth(AuthFlow="USER_PASSWORD_AUTH", ClientId="c"), []),
        (
            "cognito-idp",
            lambda c: c.admin_get_user(UserPoolId="us-east-1_x", Username="u"),
            [("cognito-idp:AdminGetUser", here("cognito-idp", "userpool/us-east-1_x"))],
        ),
    ],
)
def test_other_services(service: str, ask: Callable[[Any], Any], wanted: list[tuple[str, str]]) -> None:
    assert [(need.action, need.resource) for need in needs(service, ask)] == wanted


def test_metrics_are_put_into_a_namespace() -> None:
    (put,) = needs("cloudwatch", lambda c: c.put_metric_data(Namespace="Edgetrain", MetricData=[]))
    assert (put.action, put.context) == ("cloudwatch:PutMetricData", {"cloudwatch:namespace": "Edgetrain"})


def test_passing_a_role_names_the_service() -> None:
    *_, passed = needs("sagemaker", lambda c: c.create_model(ModelName="m", ExecutionRoleArn=ROLE))
    assert passed.context == {"iam:passedtoservice": "sagemaker.amazonaws.com"}


def test_tags_are_a_right_of_their_own() -> None:
    tags = [{"Key": "a", "Value": "b"}]
    made, tagged, _ = needs("sagemaker", lambda c: c.create_model(ModelName="m", ExecutionRoleArn=ROLE, Tags=tags))
    assert (made.action, tagged.action, tagged.resource) == (
        "sagemaker:CreateModel",
        "sagemaker:AddTags",
        made.resource,
    )


def test_decisions_are_written_down_once_each(tmp_path: Path) -> None:
    file = ObservationFile(tmp_path / "decisions")
    decisions = [Observed("p", "r", "a", str(n), bool(n), ("G[0]",)) for n in range(2)]
    for decision in decisions * 2:
        file(decision)
    assert read_observations(tmp_path / "decisions") == decisions
    assert json.loads((tmp_path / "decisions").read_text().splitlines()[0])["role_arn"] == "r"


def test_a_replayable_file_has_each_context_and_policy_but_not_each_time(tmp_path: Path) -> None:
    file = ObservationFile(path := tmp_path / "decisions", replayable=True)
    statements = [{"Effect": "Allow", "Action": "s3:*", "Resource": "*"}]
    narrowed = Permissions(sessions=(Policy.parse({"Statement": statements}),))
    for time, (prefix, permissions) in enumerate([("a", narrowed), ("b", narrowed), ("b", Permissions())] * 2):
        question = Question("a", "*", {"s3:prefix": prefix, "aws:epochtime": str(time)})
        file(Observed("p", "r", "a", "*", False, (), (question, permissions)))
        file.append({"operation": "GetItem"})
    found = [(line["context"]["s3:prefix"], line["session_policies"]) for line in read_lines(path, "action")]
    assert found == [("a", [statements]), ("b", [statements]), ("b", [])]
    assert (len(read_lines(path, "operation")), len(read_observations(path))) == (6, 3)


@pytest.mark.parametrize(
    ("ask", "action", "resource"),
    [
        (lambda c: c.create_invalidation(DistributionId="E1"), "CreateInvalidation", "distribution/E1"),
        (lambda c: c.get_invalidation(DistributionId="E1", Id="I1"), "GetInvalidation", "distribution/E1"),
        (lambda c: c.get_distribution(Id="E1"), "GetDistribution", "distribution/E1"),
        (lambda c: c.get_cache_policy(Id="P1"), "GetCachePolicy", None),
    ],
)
def test_cloudfront(ask: Callable[[Any], Any], action: str, resource: str | None) -> None:
    arn = f"arn:aws:cloudfront::123456789012:{resource}" if resource else "*"
    assert needs("cloudfront", ask) == [Need(f"cloudfront:{action}", arn)]
