"""The first deployment is small, does not depend on the builder's machine, and can do without endpoints."""

import json
import os
import time
import zipfile
from collections import Counter
from pathlib import Path

import pytest

from edgetrain import limits
from edgetrain.cli.deploying.plan import make_plan
from edgetrain.cloud.logs import DESCRIPTION
from edgetrain.cloud.outputs import LATER_STACKS, MAIN_STACK, parse_recorded_settings
from edgetrain.common.application.artifacts import DOCKERFILE
from edgetrain.deployment.targets import aws_target
from edgetrain.doctor import ticks
from localcloud.sagemaker.dockerfile import stages
from stacks.checks import SynthesisedStack, check_assembly, find_problems
from stacks.settings import KEYS, check_settings
from tests.helpers.project import ROOT
from tests.helpers.templates.assemblies import synthesise
from tests.helpers.templates.reading import CENTRAL, EDGE, INFERENCE, OBSERVABILITY, STACKS, Assembly

OF_OTHER_DEPLOYMENTS = ("expire_updates", "site_wake", "site_courier", "site_train")


def list_needed(assembly: Assembly, stack: str) -> set[str]:
    artifacts = json.loads((assembly.folder / "manifest.json").read_text())["artifacts"]
    direct = set(artifacts[stack].get("dependencies", ())) & set(STACKS)
    return {stack}.union(*(list_needed(assembly, one) for one in direct))


def test_the_main_stack_brings_neither_central_training_nor_the_dashboard(aws: Assembly) -> None:
    assert list_needed(aws, MAIN_STACK) == set(STACKS) - set(LATER_STACKS)


def test_each_stack_looks_up_few_outputs_and_more_are_refused(aws: Assembly) -> None:
    texts = [json.dumps(aws.raw_template(stack)) for stack in STACKS]
    counts = [text.count("Fn::GetStackOutput") + text.count("AWS::SSM::Parameter::Value") for text in texts]
    assert 1 < max(counts) <= limits.STACK_LOOK_UPS // 2
    look_up = {"Fn::GetStackOutput": {"StackName": "Other", "OutputName": "Name"}}
    many = {"Resources": {"Topic": {"Type": "AWS::SNS::Topic", "Properties": {"Tags": [look_up] * 25}}}}
    (problem,) = find_problems(SynthesisedStack("Many", many, 1, {}))
    assert "looks up other stacks' outputs 25 times" in problem


@pytest.mark.parametrize(
    "use", [{"Fn::GetAtt": ["New", "Value"]}, {"Fn::GetAtt": "New.Value"}, {"Fn::Sub": "is ${New.Value}"}]
)
def test_a_template_that_reads_a_parameter_that_it_creates_is_refused(use: dict[str, object]) -> None:
    resources = {name: {"Type": "AWS::SSM::Parameter"} for name in ("New", "Ne")}
    template = {"Resources": resources, "Outputs": {"Value": {"Value": use}, "Name": {"Value": {"Ref": "Ne"}}}}
    (problem,) = find_problems(SynthesisedStack("Hasty", template, 1, {}))
    assert "reads the SSM parameter New that it creates" in problem


@pytest.mark.parametrize("stack", [CENTRAL, EDGE, OBSERVABILITY])
def test_a_stack_reads_parameters_of_stacks_that_are_deployed_before_it(aws: Assembly, stack: str) -> None:
    earlier = {
        resource["Properties"]["Name"]: source
        for source in list_needed(aws, stack) - {stack}
        for resource in aws.raw_template(source)["Resources"].values()
        if resource["Type"] == "AWS::SSM::Parameter"
    }
    parameters = aws.raw_template(stack)["Parameters"]
    del parameters["BootstrapVersion"]
    assert parameters
    for logical_id, parameter in parameters.items():
        # The stack's name keeps two deployments apart.
        # A new name needs a new logical id, or `cdk deploy` keeps the previous one.
        assert parameter["Default"] == f"/edgetrain/{earlier[parameter['Default']]}/{logical_id[-8:]}"


@pytest.fixture(scope="module")
def elsewhere(tmp_path_factory: pytest.TempPathFactory) -> Assembly:
    """A deployment without endpoints, from a machine with another umask and time zone."""
    standing = os.umask(0o077)
    try:
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("TZ", "Asia/Kathmandu")
            time.tzset()
            return synthesise(aws_target("x86_64"), tmp_path_factory.mktemp("élse where"), endpoints="no")
    finally:
        os.umask(standing)
        time.tzset()


def test_handlers_have_the_same_bytes_and_readable_modes(aws: Assembly, elsewhere: Assembly) -> None:
    usual, other = (
        {file.name: file.read_bytes() for file in one.folder.glob("handlers/*")} for one in (aws, elsewhere)
    )
    assert usual == other
    assert len(usual) == len([*ROOT.glob("lambdas/*/*/handler.py")]) - len(OF_OTHER_DEPLOYMENTS)
    for file in elsewhere.folder.glob("asset.*.zip"):
        with zipfile.ZipFile(file) as archive:
            assert {entry.external_attr >> 16 for entry in archive.infolist()} == {0o100644}


@pytest.mark.parametrize("target", ["serve", "site", "train"])
def test_an_image_sets_its_modes_after_the_last_copy(target: str) -> None:
    steps = [one for one in stages((ROOT / DOCKERFILE).read_text())[target] if one.word in ("COPY", "RUN")]
    assert steps[-1].text == "chmod -R u=rwX,go=rX ."


def test_without_endpoints_the_main_path_needs_neither_sagemaker_nor_docker(elsewhere: Assembly) -> None:
    check_assembly(elsewhere.folder)
    needed = list_needed(elsewhere, MAIN_STACK)
    assert needed == set(STACKS) - set(LATER_STACKS) - {INFERENCE}
    for stack in needed:
        assert "sagemaker:InvokeEndpoint" not in json.dumps(elsewhere.template(stack))
        assert not json.loads((elsewhere.folder / f"{stack}.assets.json").read_text()).get("dockerImages")


#: Resources that name a function without starting it on their own.
NO_TRIGGERS = (
    "Custom::",
    "AWS::StepFunctions",
    "AWS::ApiGatewayV2",
    "AWS::IAM",
    "AWS::SSM",
    "AWS::Lambda::EventInvokeConfig",
    "AWS::Lambda::Permission",
    "AWS::Lambda::Function",
)
SMALL = {
    "endpoints": "shared",
    "cloudfront": "no",
    "keep_updates_days": "30",
    "mask_keeper": "deploy",
}


@pytest.fixture(scope="module")
def small(tmp_path_factory: pytest.TempPathFactory) -> Assembly:
    """A deployment for a new account, with all optional functions.

    Every other setting is empty, which selects its default.
    """
    context = dict.fromkeys(KEYS - {"target"}, "") | SMALL
    check_settings(context)
    return synthesise(aws_target("x86_64"), tmp_path_factory.mktemp("small"), **context)


def list_properties(assembly: Assembly, kind: str) -> list[dict]:
    resources = [one for stack in STACKS for one in assembly.raw_template(stack)["Resources"].values()]
    return [resource["Properties"] for resource in resources if resource["Type"].startswith(kind)]


def test_a_new_account_needs_one_endpoint_and_no_cloudfront(small: Assembly) -> None:
    check_assembly(small.folder)
    (config,) = list_properties(small, "AWS::SageMaker::EndpointConfig")
    assert config["ProductionVariants"][0]["ServerlessConfig"]["MaxConcurrency"] == 4
    assert list_properties(small, "AWS::CloudFront") == []
    (client,) = list_properties(small, "AWS::Cognito::UserPoolClient")
    assert client["CallbackURLs"] == client["LogoutURLs"] == ["http://localhost:4580/"]


def test_the_readmes_deployment_is_small_and_ends_with_what_to_do(tmp_path: Path) -> None:
    assembly = synthesise(aws_target("x86_64"), tmp_path, operator="ada@example.org")
    templates = [assembly.raw_template(stack) for stack in list_needed(assembly, MAIN_STACK)]
    kinds = Counter(one["Type"] for template in templates for one in template["Resources"].values())
    assert kinds.total() <= 300
    assert kinds["AWS::Lambda::Function"] <= 32
    assert kinds["AWS::SageMaker::Endpoint"] == 1
    outputs = {stack: sorted(assembly.raw_template(stack)["Outputs"]) for stack in list_needed(assembly, MAIN_STACK)}
    assert sum(map(len, outputs.values())) <= 30
    # The CDK prints them in this order, and after them only the stack's ARN.
    assert outputs[MAIN_STACK][-4:] == ["OperatorResult", "SetupResult", "StartRound", "WebUrl"]
    assert "NextStep" not in outputs[MAIN_STACK]


def test_the_next_deployment_finds_the_settings(small: Assembly) -> None:
    outputs = small.outputs("EdgetrainStorage")
    assert make_plan((), outputs, parse_recorded_settings(outputs), added=(), given={}, reset=False).settings == SMALL


def test_the_doctor_knows_every_function_that_runs_by_itself(small: Assembly) -> None:
    """A function that neither a state machine, the API nor another function calls has to have a rule that the
    doctor examines.
    """
    examined = []
    for file in small.folder.glob("*.template.json"):
        resources = json.loads(file.read_text())["Resources"]
        functions = [name for name, one in resources.items() if one["Type"] == "AWS::Lambda::Function"]
        others = [one for one in resources.values() if not one["Type"].startswith(NO_TRIGGERS)]
        for function in functions:
            if triggers := [one for one in others if function in json.dumps(one.get("Properties"))]:
                schedules = {
                    one["Properties"].get("ScheduleExpression") for one in triggers if one["Type"] == ticks.RULE
                }
                assert schedules & ticks.RECENT_MINUTES.keys(), f"the doctor does not check {function}"
                examined.append(DESCRIPTION.match(resources[function]["Properties"]["Description"])["state"])
    assert sorted(examined) == ["ExpireUpdates", "RunSchedules", "RunSchedules", "WatchFleet"]
