"""`FederatedTraining` in applications that are not ours."""

import json
from pathlib import Path

import pytest
from aws_cdk import App, Stack
from aws_cdk import aws_ec2 as ec2
from aws_cdk import aws_iam as iam
from aws_cdk import aws_kms as kms
from aws_cdk import aws_lambda as lambda_
from aws_cdk import aws_s3 as s3

from edgetrain.cdk import FederatedTraining
from edgetrain.deployment.constructs import federated_training
from edgetrain.errors import UsageError
from stacks import nag
from tests.helpers.templates.assemblies import stand_ins
from tests.helpers.templates.reading import grants, text


@pytest.fixture
def stack(tmp_path, monkeypatch):
    monkeypatch.delenv("EDGETRAIN_TARGET", raising=False)
    monkeypatch.setattr(federated_training, "build_layers", lambda *_: stand_ins(tmp_path / "layers", ""))
    return Stack(App(outdir=str(tmp_path / "out"), context={"target": "production"}), "Shop")


def synthesised(stack):
    return stack.node.root.synth().get_stack_by_name("Shop")


def of_type(template, kind):
    return {name: one["Properties"] for name, one in template["Resources"].items() if one["Type"] == f"AWS::{kind}"}


def test_with_defaults_it_passes_cdk_nag_and_exports_nothing(stack):
    made = FederatedTraining(stack, "Federation")
    nag.check(stack.node.root)
    template = synthesised(stack).template
    assert len(of_type(template, "S3::Bucket")) == 3
    assert len(of_type(template, "Lambda::Function")) == len([*made.functions, "Migrate"]) == 14
    assert all(name.startswith("Edgetrain") and "Export" not in one for name, one in template["Outputs"].items())
    with pytest.raises(UsageError, match=r"has a FederatedTraining already \(Shop/Federation\)"):
        FederatedTraining(stack, "Second")


@pytest.mark.parametrize("image_uri", [None, "123456789012.dkr.ecr.eu-west-1.amazonaws.com/serve:v1"])
def test_serving_adds_the_shared_endpoint_which_callers_may_only_invoke(stack, image_uri):
    made = FederatedTraining(stack, "Federation", encryption_key=kms.Key(stack, "Key", enable_key_rotation=True))
    caller = iam.Role(stack, "Caller", assumed_by=iam.AccountRootPrincipal())
    with pytest.raises(UsageError, match="expected a call of add_serving"):
        made.grant_predict(caller)
    made.add_serving(memory_size=1024, max_concurrency=2, image_uri=image_uri)
    made.grant_predict(caller)
    with pytest.raises(UsageError, match="has an endpoint already"):
        made.add_serving()
    nag.check(stack.node.root)
    template = synthesised(stack).template
    (endpoint,), (config,), (model,) = (
        of_type(template, f"SageMaker::{kind}").items() for kind in ("Endpoint", "EndpointConfig", "Model")
    )
    assert template["Outputs"]["EdgetrainSharedEndpoint"]["Value"] == {"Fn::GetAtt": [endpoint[0], "EndpointName"]}
    assert config[1]["ProductionVariants"][0]["ServerlessConfig"] == {"MaxConcurrency": 2, "MemorySizeInMB": 1024}
    container = model[1]["PrimaryContainer"]
    assert (container["Environment"]["LOADED_MODELS_MB"], container["Image"] == image_uri) == ("341", bool(image_uri))
    assert "kms:Decrypt" in json.dumps(template["Resources"][model[1]["ExecutionRoleArn"]["Fn::GetAtt"][0]])
    (policy,) = (one for name, one in of_type(template, "IAM::Policy").items() if name.startswith("Caller"))
    assert policy["PolicyDocument"]["Statement"] == [
        {"Action": "sagemaker:InvokeEndpoint", "Effect": "Allow", "Resource": {"Ref": endpoint[0]}}
    ]


def test_a_wrong_setting_of_serving_is_named(stack):
    made = FederatedTraining(stack, "Federation")
    for name, value in {"memory_size": 1000, "max_concurrency": 0, "image_uri": "python:3.13"}.items():
        with pytest.raises(UsageError, match=f"^{name} is {value!r}: expected"):
            made.add_serving(**{name: value})


def test_updates_can_expire_by_a_function_that_cannot_read_them(stack):
    FederatedTraining(stack, "Federation", keep_updates_days=30)
    nag.check(stack.node.root)
    resources = synthesised(stack).template["Resources"]
    (rule,) = (one["Properties"] for one in resources.values() if one["Type"] == "AWS::Events::Rule")
    assert (rule["ScheduleExpression"], rule["Targets"][0]["Input"]) == ("rate(1 hour)", '{"days":30}')
    (role,) = (one for name, one in resources.items() if "ExpireUpdatesFunctionRole" in name)
    on_updates = {line.split()[0] for line in grants(role) if "/updates/" in line}
    assert on_updates == {"s3:DeleteObjectVersion"}


@pytest.mark.parametrize("days", [0, 1.5, True, "30"])
def test_an_invalid_time_for_updates(stack, days):
    with pytest.raises(UsageError, match=r"^keep_updates_days is .*: expected a whole number from 1 to 3650"):
        FederatedTraining(stack, "Federation", keep_updates_days=days)


def test_every_prop_reaches_its_resources(stack):
    key = kms.Key.from_key_arn(stack, "Key", "arn:aws:kms:eu-west-1:111122223333:key/mine")
    vpc = ec2.Vpc.from_vpc_attributes(
        stack, "Vpc", vpc_id="vpc-1", availability_zones=["a"], private_subnet_ids=["subnet-1"]
    )
    FederatedTraining(
        stack,
        "Federation",
        data_bucket=s3.Bucket.from_bucket_name(stack, "Data", "ward-data"),
        encryption_key=key,
        vpc=vpc,
        architecture=lambda_.Architecture.ARM_64,
        client_memory_size=4096,
        server_memory_size=2048,
    )
    artifact = synthesised(stack)
    functions = of_type(artifact.template, "Lambda::Function")
    for function in functions.values():
        assert (function["Architectures"], function["VpcConfig"]["SubnetIds"]) == (["arm64"], ["subnet-1"])
        assert function["Environment"]["Variables"]["DATA_BUCKET"] == "ward-data"
        role = artifact.template["Resources"][function["Role"]["Fn::GetAtt"][0]]
        assert "ec2:CreateNetworkInterface" in json.dumps(role)
    assert [one["Description"] for one in functions.values() if one["MemorySize"] == 4096] == [
        "Edgetrain: state TrainClient"
    ]
    servers = {one["Description"].split()[-1]: one for one in functions.values() if one["MemorySize"] == 2048}
    assert servers.keys() == {"StartRun", "EvaluateModel", "PublishModel", "PromoteResult"}
    known = servers["StartRun"]["Environment"]["Variables"]
    assert (known["CLIENT_MEMORY_MB"], known["SERVER_MEMORY_MB"]) == ("4096", "2048")
    encrypted = [
        *of_type(artifact.template, "S3::Bucket").values(),
        *of_type(artifact.template, "Logs::LogGroup").values(),
    ]
    encrypted += of_type(artifact.template, "DynamoDB::Table").values()
    assert [key.key_arn in json.dumps(one) for one in encrypted] == [True] * (2 + 15 + 1)
    # `artifact.messages` fails unless jsii has loaded the schema's types before.
    assert "encryption_key is imported" in Path(stack.node.root.outdir, "Shop.metadata.json").read_text()


@pytest.mark.parametrize("known", ["name", "alias", "key", "no key"])
def test_the_key_of_an_existing_bucket_is_granted_only_for_that_bucket(stack, known):
    arn = "arn:aws:kms:eu-west-1:111122223333:key/ward"
    key = {
        "alias": kms.Alias.from_alias_name(stack, "Alias", "alias/ward"),
        "key": kms.Key.from_key_arn(stack, "Key", arn),
    }
    bucket = (
        s3.Bucket(stack, "Data")
        if known == "no key"
        else s3.Bucket.from_bucket_attributes(stack, "Data", bucket_name="ward-data", encryption_key=key.get(known))
    )
    assert FederatedTraining(stack, "Federation", data_bucket=bucket).data_bucket is bucket
    if known == "name":
        nag.check(stack.node.root)
    any_key = "arn:${AWS::Partition}:kms:${AWS::Region}:${AWS::AccountId}:key/*"
    granted = {}
    for name, role in of_type(synthesised(stack).template, "IAM::Role").items():
        statements = role["Policies"][0]["PolicyDocument"]["Statement"]
        if any("s3:GetObject" in one["Action"] and "/datasets/" in json.dumps(one) for one in statements):
            granted[name] = [one for one in statements if "kms:Decrypt" in one["Action"]]
    assert len(granted) >= 3
    for statements in granted.values():
        assert [text(one["Resource"]) for one in statements] == {"key": [arn], "no key": []}.get(known, [any_key])
        for one in statements:
            context = one["Condition"]["StringLike"]["kms:EncryptionContext:aws:s3:arn"]
            assert [text(place).rpartition(":")[2] for place in context] == ["ward-data", "ward-data/*"]


@pytest.mark.parametrize(
    ("props", "words"),
    [
        ({"client_memory_size": 64}, "client_memory_size is 64: expected 256 to"),
        ({"server_memory_size": 20_000}, "server_memory_size is 20000: expected 256 to 10240"),
        ({"client_memory_size": "3008"}, "such as client_memory_size=3008"),
        ({"vpc_subnets": ec2.SubnetSelection()}, "expected vpc="),
    ],
)
def test_a_wrong_prop_is_named(stack, props, words):
    with pytest.raises(UsageError, match=words):
        FederatedTraining(stack, "Federation", **props)
