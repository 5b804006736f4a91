"""The custom resources that fill a deployment, and the archives that they bring."""

import json
import zipfile

import pytest

from edgetrain.deployment.handlers.setup_resources import SetupProperties
from edgetrain.deployment.targets import aws_target
from edgetrain.errors import UsageError
from stacks.packaging import setup as packaging
from tests.helpers.project import ROOT
from tests.helpers.templates.assemblies import synthesise
from tests.helpers.templates.reading import EDGE, STACKS, grants, short, statements, text

SETUP = "Custom::EdgetrainSetup"
OPERATOR = "Custom::EdgetrainOperator"


@pytest.fixture(scope="module")
def only_operator(tmp_path_factory):
    folder = tmp_path_factory.mktemp("only-operator")
    return synthesise(aws_target("x86_64"), folder, operator="o'hara@example.org", setup="no")


def test_the_handler_knows_every_property(aws):
    properties = aws.resources(EDGE, SETUP)["Setup"]["Properties"]
    assert properties.keys() - SetupProperties.model_fields.keys() == {"ServiceToken", "ServiceTimeout", "remedy"}
    assert SetupProperties.model_fields.keys() - properties.keys() == {"unbuilt", "endpoints"}
    assert list(properties["archives"]) == ["web", "digits", "objects", "coco"]
    assert properties["remedy"] == "edgetrain setup --cloud aws"


def test_cloudformation_calls_the_function_itself_and_waits_longer_than_it_runs(aws):
    timeout = aws.resources(EDGE, "AWS::Lambda::Function")["SetupFunction"]["Properties"]["Timeout"]
    properties = aws.resources(EDGE, SETUP)["Setup"]["Properties"]
    assert text(properties["ServiceToken"]) == "${SetupFunction.Arn}"
    assert timeout + 60 < int(properties["ServiceTimeout"])


def test_the_page_is_published_after_the_api_and_deleted_before_its_bucket(aws):
    earlier = set(map(short, aws.resources(EDGE, SETUP)["Setup"]["DependsOn"]))
    for kind in (
        "AWS::ApiGatewayV2::Route",
        "AWS::S3::Bucket",
        "AWS::S3::BucketPolicy",
        "AWS::CloudFront::Distribution",
    ):
        assert aws.resources(EDGE, kind).keys() <= earlier


def test_it_deletes_only_the_page_and_writes_only_its_three_tasks(aws):
    granted = grants(aws.resources(EDGE, "AWS::IAM::Role")["SetupFunctionRole"])
    assert {line for line in granted if "Delete" in line} == {"s3:DeleteObject ${SiteBucket.Arn}/*"}
    assert {line.partition(" ")[2] for line in granted if line.startswith("s3:PutObject ")} == {
        "${DataBucket.Arn}/datasets/digits/*",
        *(
            f"${{ModelsBucket.Arn}}/{folder}/*"
            for folder in ("programs/digits", "tasks/digits", "models/objects", "models/coco")
        ),
        "${SiteBucket.Arn}/*",
    }
    assert not [line for line in granted if line.startswith("cognito")]


def test_an_operator_alone_needs_no_bucket_and_cannot_change_a_password(only_operator):
    assert only_operator.resources(EDGE, SETUP) == {}
    (operator,) = only_operator.resources(EDGE, OPERATOR).values()
    assert (
        operator["Properties"]["remedy"]
        == """edgetrain setup --operator 'o'"'"'hara@example.org' --no-coco --cloud aws"""
    )
    role = only_operator.resources(EDGE, "AWS::IAM::Role")["SetupFunctionRole"]
    (statement,) = (one for one in statements(role) if not one["Action"][0].startswith(("logs:", "xray:")))
    assert text(statement["Resource"]).endswith(":userpool/${People}")
    assert [action.removeprefix("cognito-idp:") for action in statement["Action"]] == [
        *("ListUsers", "ListUserPoolClients", "AdminGetUser", "AdminCreateUser", "AdminAddUserToGroup"),
        *("DescribeUserPool", "UpdateUserPool", "TagResource"),
    ]


def test_the_operator_is_invited_to_the_page(only_operator):
    (operator,) = only_operator.resources(EDGE, OPERATOR).values()
    assert text(operator["Properties"]["web_url"]) == text(only_operator.template(EDGE)["Outputs"]["WebUrl"]["Value"])


def test_no_export_depends_on_these_settings(aws, only_operator):
    """CloudFormation would refuse to remove it, because the stack that imports it is updated later."""

    def list_exports(assembly):
        outputs = (one for stack in STACKS for one in assembly.raw_template(stack)["Outputs"].values())
        return {json.dumps(one["Export"]) for one in outputs if "Export" in one}

    assert list_exports(aws) == list_exports(only_operator) != set()


@pytest.mark.parametrize(
    ("context", "variables", "has_endpoints", "parts"),
    [
        ({}, {}, True, "web digits objects coco"),
        ({}, {}, False, "web digits"),
        ({"coco": "no"}, {}, True, "web digits objects"),
        ({}, {"EDGETRAIN_COCO": "False"}, True, "web digits objects"),
        ({"coco": "yes"}, {"EDGETRAIN_COCO": "0"}, True, "web digits objects coco"),
        ({"setup": "no"}, {}, True, ""),
        ({}, {"EDGETRAIN_SETUP": "no"}, True, ""),
    ],
)
def test_the_parts_follow_the_settings(context, variables, has_endpoints, parts, monkeypatch):
    for name in ("EDGETRAIN_COCO", "EDGETRAIN_SETUP"):
        monkeypatch.setenv(name, variables.get(name, ""))
    assert read_settings(context, has_endpoints=has_endpoints).parts == tuple(parts.split())


def read_settings(context, *, has_endpoints=True):
    from stacks.application import make_app
    from stacks.setup_settings import SetupSettings

    return SetupSettings.of(make_app(context=context).node, has_endpoints=has_endpoints)


@pytest.mark.parametrize(
    "address", ["a@x.org,b@x.org", "Ada <ada@x.org>", 'a"b@x.org', "ada@x", "ada@x.org\n", "{{resolve:a}}@x.org"]
)
def test_only_one_plain_address_is_an_operator(address):
    with pytest.raises(UsageError, match="expected an e-mail address"):
        read_settings({"operator": address})


def test_an_archive_is_built_once_and_a_failure_spares_the_other_parts(tmp_path, capfd):
    # without web/
    project = tmp_path / "application"
    cache = tmp_path / "cache"
    project.mkdir()
    first = packaging.build_setup_archives(("web", "objects"), cache, project)
    assert (list(first.built), first.unbuilt) == (["objects"], ("web",))
    assert f"will not bring the web app: {project} has no web/package.json" in capfd.readouterr().err
    with zipfile.ZipFile(first.built["objects"]) as archive:
        assert (ROOT / "LICENSE").read_bytes() in archive.read("LICENSE")
    assert packaging.build_setup_archives(("objects",), cache, project).built == first.built
    assert capfd.readouterr().err == ""
    first.built["objects"].unlink()
    assert packaging.build_setup_archives(("objects",), cache, project).built["objects"].is_file()
