"""The synthesis refuses what AWS would refuse: each rule has a template that breaks it,
and the deployed templates break none.
"""

import copy
import json
import shutil
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from edgetrain import limits
from edgetrain.deployment.packaging.archive import write_zip
from edgetrain.errors import UsageError
from stacks.checks import CHECKS, SynthesisedStack, check_assembly, find_problems, read_assembly
from tests.helpers.templates.functions import FUNCTIONS
from tests.helpers.templates.reading import EDGE, FEDERATED, OBSERVABILITY, STACKS, STORAGE, Assembly, short

Break = Callable[[dict[str, Any]], None]


def stack_of(assembly: Assembly, name: str) -> SynthesisedStack:
    (found,) = (stack for stack in read_assembly(assembly.folder) if stack.name == name)
    return replace(found, template=copy.deepcopy(found.template))


def test_what_is_deployed_breaks_no_rule(aws: Assembly, host: Assembly, settled: Assembly) -> None:
    assert {stack.name for stack in read_assembly(aws.folder)} == set(STACKS)
    for assembly in (aws, host, settled):
        check_assembly(assembly.folder)


def setting(*path: str | int, to: Any) -> Break:
    """Change one property of a resource."""

    def change(properties: dict[str, Any]) -> None:
        found: Any = properties
        for step in path[:-1]:
            found = found[step] if isinstance(step, int) else found.setdefault(step, {})
        found[path[-1]] = to

    return change


def definition(change: Callable[[dict[str, Any]], None]) -> Break:
    def changed(properties: dict[str, Any]) -> None:
        machine = {"States": {"One": {"Type": "Map", "ItemProcessor": {"States": {"Inner": {"Type": "Pass"}}}}}}
        change(machine)
        properties["DefinitionString"] = {"Fn::Join": ["", [json.dumps(machine)]]}

    return changed


def long_name(machine: dict[str, Any]) -> None:
    machine["States"]["One"]["ItemProcessor"]["States"]["n" * 81] = {"Type": "Pass"}


def large_payload(machine: dict[str, Any]) -> None:
    machine["States"]["One"]["ItemProcessor"]["States"]["Inner"]["Parameters"] = {"x": "y" * limits.STATE_PAYLOAD_BYTES}


def many_at_once(machine: dict[str, Any]) -> None:
    machine["States"]["One"]["MaxConcurrency"] = 41


def large(machine: dict[str, Any]) -> None:
    machine["Comment"] = "c" * limits.STATE_MACHINE_DEFINITION_BYTES


METRIC = {"MetricStat": {"Period": 300, "Stat": "Sum"}}
#: (stack, resource, the mistake, the message)
BROKEN: list[tuple[str, str, Break, str]] = [
    (FEDERATED, "TrainClientFunction", setting("MemorySize", to=10_241), "MemorySize is 10241: expected 128 to 10240"),
    (FEDERATED, "TrainClientFunction", setting("MemorySize", to=64), "MemorySize is 64: expected 128 to 10240"),
    (FEDERATED, "TrainClientFunction", setting("Timeout", to=901), "Timeout is 901: expected 1 to 900"),
    (
        FEDERATED,
        "TrainClientFunction",
        setting("Environment", "Variables", "TOO_MUCH", to="x" * 4096),
        "AWS takes at most 4096 bytes",
    ),
    (
        FEDERATED,
        "TrainClientFunction",
        setting("Environment", "Variables", "AWS_REGION", to="eu-central-1"),
        "the variable AWS_REGION: Lambda reserves names that begin with AWS_ or LAMBDA_",
    ),
    (
        FEDERATED,
        "TrainClientFunction",
        setting("Layers", to=[{"Ref": f"L{index}"} for index in range(6)]),
        "the number of layers is 6: AWS takes at most 5",
    ),
    (FEDERATED, "TrainClientFunction", setting("Description", to="d" * 257), "the length of the description is 257"),
    (
        FEDERATED,
        "TrainClientFunctionRole",
        setting("Policies", 0, "PolicyDocument", "Statement", to=[{"Action": "a" * 10_240}]),
        "the inline policies together is",
    ),
    (
        FEDERATED,
        "TrainClientFunctionRole",
        setting("AssumeRolePolicyDocument", "Statement", to=[{"Action": "a" * 2_048}]),
        "the trust policy is",
    ),
    (
        FEDERATED,
        "TrainClientFunctionRole",
        setting("ManagedPolicyArns", to=["arn"] * 11),
        "the number of managed policies is 11: AWS takes at most 10",
    ),
    (FEDERATED, "TrainClientFunction", setting("Environment", "Variables", "QUOTES", to='"' * 2048), "the environment"),
    (STORAGE, "RunsBucketPolicy", setting("PolicyDocument", "Id", to="i" * 20_480), "at most 20480 bytes"),
    (FEDERATED, "TrainingFederatedTraining", definition(long_name), "the length of the state's name nnn"),
    (FEDERATED, "TrainingFederatedTraining", definition(large_payload), "Parameters of Inner is"),
    (
        FEDERATED,
        "TrainingFederatedTraining",
        definition(many_at_once),
        "MaxConcurrency of One is 41: AWS takes at most 40",
    ),
    (FEDERATED, "TrainingFederatedTraining", definition(large), "the definition is"),
    (EDGE, "AlarmsRunFailed", setting("AlarmDescription", to="d" * 1025), "the description is 1025"),
    (EDGE, "AlarmsRunFailed", setting("Metrics", to=[METRIC] * 11), "the number of metrics is 11"),
    (EDGE, "AlarmsRunFailed", setting("EvaluationPeriods", to=289), "it looks back is 86700 s"),
    (
        OBSERVABILITY,
        "OverviewDashboard",
        setting("DashboardBody", to=json.dumps({"widgets": [{}] * 501})),
        "the number of widgets is 501",
    ),
    (
        OBSERVABILITY,
        "OverviewDashboard",
        setting("DashboardBody", to=json.dumps({"widgets": [{"properties": {"metrics": [[]] * 501}}]})),
        "the number of metrics in one widget is 501",
    ),
    (
        EDGE,
        "HttpGetLabelsRouteIntegration",
        setting("TimeoutInMillis", to=30_001),
        "TimeoutInMillis is 30001: expected 50 to 30000",
    ),
    (EDGE, "HttpApiSignIn", setting("JwtConfiguration", "Audience", to=["a"] * 51), "the number of audiences is 51"),
]


@pytest.mark.parametrize(("name", "resource", "broken", "sentence"), BROKEN)
def test_a_resource_that_aws_would_refuse(
    aws: Assembly, name: str, resource: str, broken: Break, sentence: str
) -> None:
    stack = stack_of(aws, name)
    ((logical_id, found),) = (
        (logical_id, value)
        for logical_id, value in stack.template["Resources"].items()
        if short(logical_id) == resource
    )
    broken(found["Properties"])
    (result,) = find_problems(stack)
    assert result.startswith(f"{name}, {logical_id}: ")
    assert sentence in result


def test_separate_policies_count_for_the_size_of_their_role(aws: Assembly) -> None:
    stack = stack_of(aws, FEDERATED)
    (policy,) = (value for name, value in stack.template["Resources"].items() if short(name) == "TrainingSites")
    policy["Properties"]["PolicyDocument"]["Id"] = "i" * 9_000
    (result,) = find_problems(stack)
    assert result.startswith(f"{FEDERATED}, InviteDevicesFunctionRole")
    assert "the inline policies together is" in result


def test_every_kind_that_is_checked_is_broken_here(aws: Assembly) -> None:
    kinds = set()
    for name, resource, _, _ in BROKEN:
        kinds |= {value["Type"] for key, value in aws.template(name)["Resources"].items() if short(key) == resource}
    assert kinds == set(CHECKS) - {"AWS::Lambda::LayerVersion"}  # the next test covers that one


def test_code_that_does_not_fit(aws: Assembly, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "LAMBDA_UNPACKED_BYTES", 1_000)
    stack = stack_of(aws, FEDERATED)
    layers = [
        resource for resource in stack.template["Resources"].values() if resource["Type"] == "AWS::Lambda::LayerVersion"
    ]
    archive = tmp_path / "large.zip"
    write_zip({"a": b"x" * 400, "b": b"x" * 601}, archive)
    files = {**stack.files, layers[0]["Properties"]["Content"]["S3Key"].removesuffix(".zip"): archive}
    result = list(find_problems(replace(stack, files=files)))
    assert any("the layer, unpacked, is 1001 bytes: AWS takes at most 1000 bytes" in message for message in result)
    assert any("Function" in message and "the code with its layers, unpacked, is" in message for message in result)


@pytest.mark.parametrize(
    ("change", "sentence"),
    [
        ({"name": "Edge_train"}, "the stack's name: expected letters, digits and hyphens"),
        ({"name": "E" * 129}, "the length of the stack's name is 129: AWS takes at most 128"),
        ({"size": 2**20 + 1}, "the template is 1048577 bytes: AWS takes at most 1048576"),
        (
            {"template": {"Resources": {f"R{index}": {"Type": "X"} for index in range(501)}}},
            "the number of Resources is 501",
        ),
        ({"template": {"Resources": {}, "Outputs": dict.fromkeys(range(201))}}, "the number of Outputs is 201"),
        ({"template": {"Resources": {"R" * 256: {"Type": "X"}}}}, "the length of the logical id RRR"),
    ],
)
def test_a_template_that_aws_would_refuse(change: dict[str, Any], sentence: str) -> None:
    good = SynthesisedStack(name="Good", template={"Resources": {}}, size=2, files={})
    assert list(find_problems(good)) == []
    (result,) = find_problems(replace(good, **change))
    assert sentence in result


def test_the_synth_ends_with_all_of_them_in_one_error(aws: Assembly, tmp_path: Path) -> None:
    folder = tmp_path / "assembly"
    shutil.copytree(aws.folder, folder)
    file = folder / f"{FEDERATED}.template.json"
    template = json.loads(file.read_text())
    for resource in template["Resources"].values():
        if resource["Type"] == "AWS::Lambda::Function":
            resource["Properties"]["Timeout"] = 1_000
    file.write_text(json.dumps(template))
    with pytest.raises(UsageError) as caught:
        check_assembly(folder)
    assert str(caught.value).count("Timeout is 1000: expected 1 to 900") == len([*FUNCTIONS, "Migrate"])
