"""Calls between the accounts of a cloud need the permission of both sides."""

import json
import sys
import urllib.request
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import boto3
import pytest
from botocore.config import Config
from botocore.exceptions import ClientError

from localcloud import process
from localcloud.errors import UsageError
from localcloud.found import running_clouds
from localcloud.place import FIRST
from localcloud.process import RunningCloud
from localcloud.tests.helpers.waiting import eventually

NEAR = "111122223333"
FAR = "444455556666"
FAR_REGION = "eu-central-2"
#: Returns who it is and what it reads at a URL, and stores that in its bucket.
CODE = """
import json, os, urllib.request
import boto3

def handler(event, context):
    if event.get("fails"):
        raise LookupError("as asked")
    read = urllib.request.urlopen(event["url"]).read().decode() if "url" in event else None
    answer = {"account": boto3.client("sts").get_caller_identity()["Account"], "region": os.environ["AWS_REGION"], "read": read}
    boto3.client("s3").put_object(Bucket=os.environ["BUCKET"], Key=event.get("key", "last"), Body=json.dumps(answer))
    return answer
"""  # noqa: E501


def document(*statements: dict[str, Any]) -> dict[str, Any]:
    return {"Version": "2012-10-17", "Statement": list(statements)}


def allow(action: str, resource: Any = "*", **more: Any) -> dict[str, Any]:
    return {"Effect": "Allow", "Action": action, "Resource": resource, **more}


def trust(**principal: str) -> dict[str, Any]:
    return document({"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": principal})


@dataclass(frozen=True)
class Account:
    data_dir: Path

    @property
    def running(self) -> RunningCloud:
        running = process.status(self.data_dir)
        assert running is not None
        return running

    def client(self, service: str, region: str | None = None, keys: tuple[str, ...] = ("admin", "admin")) -> Any:
        config = Config(retries={"total_max_attempts": 1}, signature_version="s3v4" if service == "s3" else None)
        named = dict(zip(("aws_access_key_id", "aws_secret_access_key", "aws_session_token"), keys, strict=False))
        running = self.running
        return boto3.client(
            service, endpoint_url=running.endpoint, region_name=region or running.region, config=config, **named
        )

    def role(self, name: str, trusted: dict[str, Any], *statements: dict[str, Any]) -> str:
        iam = self.client("iam")
        arn: str = iam.create_role(RoleName=name, AssumeRolePolicyDocument=json.dumps(trusted))["Role"]["Arn"]
        iam.put_role_policy(RoleName=name, PolicyName="Grants", PolicyDocument=json.dumps(document(*statements)))
        return arn

    def session(self, name: str, *statements: dict[str, Any], **asked: str) -> tuple[str, ...]:
        """Return the keys of a new role with these statements."""
        arn = self.role(name, trust(AWS=self.running.account), *statements)
        keys = self.client("sts").assume_role(RoleArn=arn, RoleSessionName="test", **asked)["Credentials"]
        return keys["AccessKeyId"], keys["SecretAccessKey"], keys["SessionToken"]

    def deploy(self) -> None:
        """Deploy a bucket, and a function that admits the first account.

        The function has the same name in every account.
        """
        policy = {"PolicyName": "Grants", "PolicyDocument": document(allow("s3:PutObject"), allow("logs:*"))}
        role = {"AssumeRolePolicyDocument": trust(Service="lambda.amazonaws.com"), "Policies": [policy]}
        function = {
            "FunctionName": "answer",
            "Code": {"ZipFile": CODE},
            "Handler": "index.handler",
            "Timeout": 60,
            "Runtime": f"python{sys.version_info.major}.{sys.version_info.minor}",
            "Role": {"Fn::GetAtt": ["Role", "Arn"]},
            "Environment": {"Variables": {"BUCKET": {"Ref": "Bucket"}}},
        }
        permission = {
            "FunctionName": {"Ref": "Function"},
            "Action": "lambda:InvokeFunction",
            "Principal": FIRST.account,
        }
        resources = {
            "Bucket": {"Type": "AWS::S3::Bucket", "Properties": {"BucketName": self.bucket}},
            "Role": {"Type": "AWS::IAM::Role", "Properties": role},
            "Function": {"Type": "AWS::Lambda::Function", "Properties": function},
            "Permission": {"Type": "AWS::Lambda::Permission", "Properties": permission},
        }
        stacks = self.client("cloudformation")
        stacks.create_stack(
            StackName="Site", TemplateBody=json.dumps({"Resources": resources}), Capabilities=["CAPABILITY_IAM"]
        )
        stacks.get_waiter("stack_create_complete").wait(StackName="Site", WaiterConfig={"Delay": 1})

    @property
    def bucket(self) -> str:
        return f"data-{self.running.account}"

    @property
    def function(self) -> str:
        return f"arn:aws:lambda:{self.running.region}:{self.running.account}:function:answer"


@dataclass(frozen=True)
class Accounts:
    first: Account
    near: Account
    far: Account


@pytest.fixture(scope="module")
def accounts(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Accounts]:
    data_dir = tmp_path_factory.mktemp("accounts")
    try:
        first = process.start(data_dir, port=0)
        near = process.start_account(data_dir, NEAR)
        far = process.start_account(data_dir, FAR, region=FAR_REGION)
        made = [Account(running.data_dir) for running in (first, near, far)]
        for account in made:
            account.deploy()
        for account in made[:2]:
            account.client("account").enable_region(RegionName=FAR_REGION)
        yield Accounts(*made)
    finally:
        process.stop(data_dir)


def invoke(functions: Any, function: str, **event: Any) -> Any:
    return json.loads(functions.invoke(FunctionName=function, Payload=json.dumps(event))["Payload"].read())


def test_an_opt_in_region_rejects_the_credentials_of_an_account_that_has_not_enabled_it(accounts: Accounts) -> None:
    first = accounts.first
    far = accounts.far
    regions = first.client("account")
    functions = first.client("lambda", FAR_REGION)

    def status(region: str = FAR_REGION) -> str:
        return str(regions.get_region_opt_status(RegionName=region)["RegionOptStatus"])

    regions.disable_region(RegionName=FAR_REGION)
    try:
        assert (status(), status("eu-west-1")) == ("DISABLED", "ENABLED_BY_DEFAULT")
        with pytest.raises(ClientError, match="UnrecognizedClientException"):
            functions.invoke(FunctionName=far.function, InvocationType="DryRun")
        with pytest.raises(ClientError, match="InvalidAccessKeyId"):
            first.client("s3", FAR_REGION).list_objects_v2(Bucket=far.bucket)
        assert invoke(far.client("lambda"), "answer")["region"] == FAR_REGION
    finally:
        regions.enable_region(RegionName=FAR_REGION)
    assert status() == "ENABLED"
    assert functions.invoke(FunctionName=far.function, InvocationType="DryRun")["StatusCode"] == 204
    for region in ("eu-west-1", "zurich"):
        with pytest.raises(ClientError, match="ValidationException"):
            regions.disable_region(RegionName=region)


def test_a_function_runs_in_its_own_account_and_region(accounts: Accounts) -> None:
    first = accounts.first
    assert invoke(first.client("lambda"), "answer")["account"] == FIRST.account
    assert invoke(first.client("lambda"), accounts.near.function)["account"] == NEAR
    assert invoke(first.client("lambda"), f"{NEAR}:function:answer")["account"] == NEAR
    answer = invoke(first.client("lambda", FAR_REGION), accounts.far.function)
    assert (answer["account"], answer["region"]) == (FAR, FAR_REGION)
    failed = first.client("lambda").invoke(FunctionName=accounts.near.function, Payload=b'{"fails": true}')
    assert failed["FunctionError"] == "Unhandled"
    with pytest.raises(ClientError, match=f"Functions from '{FAR_REGION}' are not reachable in this region"):
        invoke(first.client("lambda"), accounts.far.function)


def test_a_woken_function_reads_a_presigned_url_of_the_first_account(accounts: Accounts, name: str) -> None:
    first = accounts.first
    far = accounts.far
    first.client("s3").put_object(Bucket=first.bucket, Key=name, Body=b"the model")
    keys = first.session(
        name, allow("s3:GetObject"), allow("lambda:InvokeFunction", "arn:aws:lambda:*:*:function:ans*")
    )
    url = first.client("s3", keys=keys).generate_presigned_url("get_object", {"Bucket": first.bucket, "Key": name})
    woken = first.client("lambda", FAR_REGION, keys).invoke(
        FunctionName=far.function, InvocationType="Event", Payload=json.dumps({"url": url, "key": name})
    )
    assert woken["StatusCode"] == 202
    s3 = far.client("s3")
    eventually(lambda: s3.list_objects_v2(Bucket=far.bucket, Prefix=name)["KeyCount"], "the function has run")
    assert json.load(s3.get_object(Bucket=far.bucket, Key=name)["Body"])["read"] == "the model"


def test_an_invocation_needs_both_policies(accounts: Accounts, name: str) -> None:
    first = accounts.first
    near = accounts.near
    only_its_own = first.session(name, allow("lambda:InvokeFunction", first.function))
    with pytest.raises(ClientError, match=f"{near.function} because no identity-based policy allows"):
        invoke(first.client("lambda", keys=only_its_own), near.function)
    for function in (near.function, first.function):
        with pytest.raises(ClientError, match=f"{FAR}:user/admin .* because no resource-based policy allows"):
            invoke(accounts.far.client("lambda", FIRST.region), function)
    with pytest.raises(ClientError, match="AccessDeniedException"):
        first.client("lambda").delete_function(FunctionName=near.function)
    assert invoke(first.client("lambda"), "answer")["account"] == FIRST.account


@pytest.mark.parametrize("missing", [f"{NEAR}:function:gone", "999999999999:function:answer", f"{FAR}:function:answer"])
def test_a_missing_function_is_denied_as_on_aws(accounts: Accounts, missing: str) -> None:
    with pytest.raises(ClientError, match=r"AccessDeniedException.* no resource-based policy"):
        accounts.first.client("lambda").invoke(
            FunctionName=f"arn:aws:lambda:us-east-1:{missing}", InvocationType="Event"
        )


def test_a_state_machine_invokes_a_function_of_another_account(accounts: Accounts, name: str) -> None:
    first = accounts.first
    steps = accounts.first.client("stepfunctions")
    definition = {
        "StartAt": "Ask",
        "States": {"Ask": {"Type": "Task", "Resource": accounts.near.function, "End": True}},
    }

    def run(machine: str, function: str) -> Any:
        role = first.role(machine, trust(Service="states.amazonaws.com"), allow("lambda:InvokeFunction", function))
        made = steps.create_state_machine(name=machine, definition=json.dumps(definition), roleArn=role)
        arn = steps.start_execution(stateMachineArn=made["stateMachineArn"])["executionArn"]
        eventually(lambda: steps.describe_execution(executionArn=arn)["status"] != "RUNNING", "it has ended")
        return steps.describe_execution(executionArn=arn)

    assert json.loads(run(name, accounts.near.function)["output"])["account"] == NEAR
    assert "no identity-based policy" in run(f"{name}-denied", first.function)["cause"]


def test_a_bucket_is_closed_to_the_administrators_of_other_accounts(accounts: Accounts) -> None:
    s3 = accounts.first.client("s3")
    bucket = accounts.far.bucket
    accounts.far.client("s3").put_object(Bucket=bucket, Key="patients", Body=b"secret")
    opening = json.dumps(document(allow("s3:*", Principal="*")))
    for call in (
        lambda: s3.get_object(Bucket=bucket, Key="patients"),
        lambda: s3.get_object(Bucket=bucket, Key="missing"),
        lambda: s3.list_objects_v2(Bucket=bucket),
        lambda: s3.put_object(Bucket=bucket, Key="patients", Body=b"other"),
        lambda: s3.put_bucket_policy(Bucket=bucket, Policy=opening),
    ):
        with pytest.raises(ClientError, match=r"\(AccessDenied\).* no resource-based policy allows"):
            call()
    (refused,) = s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "patients"}]})["Errors"]
    assert refused["Code"] == "AccessDenied"
    with pytest.raises(ClientError, match="BucketAlreadyExists"):
        s3.create_bucket(Bucket=bucket)
    with pytest.raises(ClientError, match="NoSuchBucket"):
        s3.list_objects_v2(Bucket="in-no-account")
    assert bucket not in [listed["Name"] for listed in s3.list_buckets()["Buckets"]]


def test_a_bucket_policy_opens_what_the_callers_policies_also_allow(accounts: Accounts, name: str) -> None:
    first = accounts.first
    owner = accounts.near.client("s3")
    key = "shared/a b/../ü"
    owner.create_bucket(Bucket=name)
    objects = f"arn:aws:s3:::{name}/shared/*"
    roles = [f"arn:aws:iam::{FIRST.account}:role/{name}{end}" for end in ("", "-without", "-session")]
    owner.put_bucket_policy(
        Bucket=name, Policy=json.dumps(document(allow("s3:*Object", objects, Principal={"AWS": roles})))
    )
    in_that_account = {"StringEquals": {"s3:ResourceAccount": NEAR}}
    s3 = first.client("s3", keys=first.session(name, allow("s3:*", Condition=in_that_account)))
    s3.put_object(Bucket=name, Key=key, Body=b"\x1f\x8b bytes", Metadata={"a_b": "c"}, ContentEncoding="gzip")
    assert owner.get_object(Bucket=name, Key=key)["Body"].read() == b"\x1f\x8b bytes"
    head = s3.head_object(Bucket=name, Key=key)
    assert (head["ContentLength"], head["Metadata"]) == (8, {"a_b": "c"})
    with urllib.request.urlopen(s3.generate_presigned_url("get_object", {"Bucket": name, "Key": key})) as answer:  # noqa: S310
        assert answer.read() == b"\x1f\x8b bytes"
    with pytest.raises(ClientError, match="no resource-based policy"):
        s3.put_object(Bucket=name, Key="private", Body=b"")
    with pytest.raises(ClientError, match="AccessDenied"):  # it may not list the bucket
        s3.get_object(Bucket=name, Key="shared/missing")
    without = first.session(f"{name}-without", allow("sqs:*"))
    limited = first.session(f"{name}-session", allow("s3:*"), Policy=json.dumps(document(allow("sqs:*"))))
    for keys, lacking in ((without, "identity-based policy"), (limited, "session policy")):
        with pytest.raises(ClientError, match=f"no {lacking} allows"):
            first.client("s3", keys=keys).get_object(Bucket=name, Key=key)


def test_an_encrypted_object_also_needs_the_policy_of_its_key(accounts: Accounts, name: str) -> None:
    owner = accounts.near.client("s3")
    keys = accounts.near.client("kms")
    reader = accounts.first.client("s3")
    own = allow("kms:*", Principal={"AWS": NEAR})
    key = keys.create_key(Policy=json.dumps(document(own)))["KeyMetadata"]["Arn"]
    owner.create_bucket(Bucket=name)
    owner.put_object(Bucket=name, Key="a", Body=b"sealed", ServerSideEncryption="aws:kms", SSEKMSKeyId=key)
    shared = allow("s3:GetObject", f"arn:aws:s3:::{name}/*", Principal={"AWS": FIRST.account})
    owner.put_bucket_policy(Bucket=name, Policy=json.dumps(document(shared)))
    with pytest.raises(ClientError, match="no resource-based policy allows the kms:Decrypt action"):
        reader.get_object(Bucket=name, Key="a")
    opened = allow("kms:Decrypt", Principal="*", Condition={"StringEquals": {"kms:CallerAccount": FIRST.account}})
    keys.put_key_policy(KeyId=key, PolicyName="default", Policy=json.dumps(document(own, opened)))
    assert reader.get_object(Bucket=name, Key="a")["Body"].read() == b"sealed"


def test_a_role_of_another_account_cannot_be_assumed(accounts: Accounts, name: str) -> None:
    accounts.first.role(name, trust(AWS=FIRST.account), allow("*"))
    foreign = accounts.near.role(name, trust(AWS=NEAR), allow("*"))
    with pytest.raises(ClientError, match="AccessDenied"):
        accounts.first.client("sts").assume_role(RoleArn=foreign, RoleSessionName="test")


def test_an_account_is_started_once_and_keeps_its_region(accounts: Accounts) -> None:
    data_dir = accounts.first.data_dir
    assert process.start_account(data_dir, FAR) == accounts.far.running
    with pytest.raises(UsageError, match=f"account {FAR} is in {FAR_REGION}, not in eu-west-1"):
        process.start_account(data_dir, FAR, region="eu-west-1")
    assert [cloud.data_dir for cloud in running_clouds() if cloud.data_dir.is_relative_to(data_dir)] == [data_dir]


def test_a_stopped_account_gives_an_error_until_it_starts_again(accounts: Accounts) -> None:
    functions = accounts.first.client("lambda")
    function = accounts.near.function
    process.stop(accounts.near.data_dir)
    with pytest.raises(ClientError, match=f"Account {NEAR} of the embedded cloud is not running"):
        functions.invoke(FunctionName=function, InvocationType="Event")
    with ThreadPoolExecutor() as threads:
        one, other = threads.map(lambda _: process.start_account(accounts.first.data_dir, NEAR), range(2))
    assert one == other
    assert invoke(functions, function)["account"] == NEAR


def test_further_accounts_stop_and_start_with_the_first(accounts: Accounts, name: str) -> None:
    first = accounts.first
    far = accounts.far
    far.client("s3").put_object(Bucket=far.bucket, Key=name, Body=b"kept")
    process.stop(first.data_dir)
    assert [process.status(account.data_dir) for account in (first, accounts.near, far)] == [None] * 3
    damaged = first.data_dir / "accounts" / "777788889999"
    damaged.mkdir()
    (damaged / "account.json").write_text("{")
    (failure,) = process.start(first.data_dir, port=0).failures
    assert failure.startswith(f"account 777788889999: {damaged}/account.json cannot be read")
    assert far.client("s3").get_object(Bucket=far.bucket, Key=name)["Body"].read() == b"kept"
    assert invoke(first.client("lambda", FAR_REGION), far.function)["account"] == FAR
