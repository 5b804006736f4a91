"""Select the stacks of a cloud assembly, and adapt them to this cloud's account and region."""

import json

import pytest

from localcloud.deployment import environments, stacks_of
from localcloud.errors import DeploymentFailed
from localcloud.gaps import gaps
from localcloud.runtimes import name_of_this_python

ANYWHERE = "aws://unknown-account/unknown-region"


def write_assembly(folder, stacks, others=None, environment=ANYWHERE):
    """Write a cloud assembly. `stacks` maps names to (template, names of the stacks that it depends on)."""
    artifacts = dict(others or {})
    for name, (template, dependencies) in stacks.items():
        (folder / f"{name}.template.json").write_text(json.dumps(template))
        artifacts[name] = {
            "type": "aws:cloudformation:stack",
            "environment": environment,
            "properties": {"templateFile": f"{name}.template.json", "stackName": f"prod-{name}"},
            "dependencies": dependencies,
        }
    (folder / "manifest.json").write_text(json.dumps({"artifacts": artifacts}))
    return folder


def names(stacks):
    return [stack.name for stack in stacks]


def test_a_stack_is_deployed_with_its_dependencies(tmp_path):
    write_assembly(tmp_path, {"Api": ({}, ["Data"]), "Data": ({}, []), "Web": ({}, [])})
    assert names(stacks_of(tmp_path, ["Api"])) == ["prod-Data", "prod-Api"]
    assert names(stacks_of(tmp_path, ["prod-W*"])) == ["prod-Web"]
    assert set(names(stacks_of(tmp_path))) == {"prod-Api", "prod-Data", "prod-Web"}
    with pytest.raises(DeploymentFailed, match="no stack named Apu: its stacks are Api, Data, Web"):
        stacks_of(tmp_path, ["Apu"])


def test_stages_are_named_with_the_way_to_deploy_them(tmp_path):
    stage = {"type": "cdk:cloud-assembly", "properties": {"directoryName": "assembly-Dev"}}
    write_assembly(tmp_path, {}, {"assembly-Dev": stage})
    with pytest.raises(DeploymentFailed, match=f"no stacks: deploy a stage with `--app {tmp_path}/assembly-Dev`"):
        stacks_of(tmp_path)


def test_a_stack_for_another_account_is_deployed_as_for_this_one(tmp_path):
    template = {"Outputs": {"Topic": {"Value": "arn:aws:sns:eu-west-1:111122223333:news"}}}
    write_assembly(tmp_path, {"News": (template, [])}, environment="aws://111122223333/eu-west-1")
    (stack,) = stacks_of(tmp_path)
    assert stack.template["Outputs"]["Topic"]["Value"] == "arn:aws:sns:us-east-1:123456789012:news"


@pytest.mark.parametrize(
    ("environment", "expected"),
    [
        (ANYWHERE, set()),
        ("aws://123456789012/us-east-1", set()),
        ("aws://unknown-account/eu-west-1", {("unknown-account", "eu-west-1")}),
    ],
)
def test_an_application_for_another_place_is_known(environment, expected):
    assert environments({"artifacts": {"A": {"environment": environment}}}) == expected


def function(**properties):
    return {"Type": "AWS::Lambda::Function", "Properties": {"Runtime": name_of_this_python(), **properties}}


def test_what_does_nothing_here_is_named(tmp_path):
    compiled = tmp_path / "asset.abc"
    plain = tmp_path / "asset.def"
    for folder, file in ((compiled, "numpy.so"), (plain, "handler.py")):
        folder.mkdir()
        (folder / file).touch()
    other = ["riscv"]
    resources = {
        "Runs": function(),
        "Portable": function(Architectures=other, Code={"S3Key": "def.zip"}),
        "Node": function(Runtime="nodejs22.x"),
        "Old": function(Runtime="python3.6"),
        "Image": {"Type": "AWS::Lambda::Function", "Properties": {"PackageType": "Image"}},
        "Compiled": function(Architectures=other, Code={"S3Key": "abc.zip"}),
        "Table": {"Type": "AWS::DynamoDB::Table"},
        "Helper": function(Runtime="nodejs22.x"),
        "Emptied": {
            "Type": "Custom::S3AutoDeleteObjects",
            "Properties": {"ServiceToken": {"Fn::GetAtt": ["Helper", "Arn"]}},
        },
        "Rest": {"Type": "AWS::ApiGateway::RestApi"},
        "Mail": {"Type": "AWS::SNS::Subscription", "Properties": {"Protocol": "email"}},
        "News": {"Type": "AWS::SNS::Subscription", "Properties": {"Protocol": "lambda"}},
    }
    write_assembly(tmp_path, {"Api": ({"Resources": resources}, [])})
    result = list(gaps(stacks_of(tmp_path), tmp_path))
    reasons = {
        "Node": "only runs Python functions",
        "Old": f"python3.6, and this cloud runs on {name_of_this_python()}: give it the runtime",
        "Image": "container image",
        "Compiled": "it has packages for riscv",
        "Rest": "REST APIs are not supported",
        "News": "topics do not invoke functions",
    }
    assert [sentence.split()[0] for sentence in result] == list(reasons)
    assert all(reason in sentence for reason, sentence in zip(reasons.values(), result, strict=True))
