"""Every function has its own role, without wildcard actions.
test_steps_and_grants.py compares the grants with the steps' requests.
"""

from fnmatch import fnmatchcase

import pytest

from edgetrain import keys
from edgetrain.aws.key_patterns import GLOBALS, INITIAL, RUN
from edgetrain.deployment.constructs.rounds import STATES
from tests.helpers.templates.reading import FEDERATED, Assembly, grants, listed, short, statements, text

#: The functions that may assume a client's role.
ASSUMED_BY = {"ClientData": "TrainClient", "EvaluationData": "EvaluateModel"}

#: The only actions with resource `*`, because IAM defines no resources for them. Action -> roles.
FUNCTIONS = frozenset(f"{state}FunctionRole" for state in (*STATES, "MigrationMigrate"))
WITHOUT_RESOURCE = {
    "lambda:GetAccountSettings": {"StartRunFunctionRole"},
    "xray:PutTraceSegments": FUNCTIONS | {"TrainingRole"},
    "xray:PutTelemetryRecords": FUNCTIONS | {"TrainingRole"},
    "xray:GetSamplingRules": {"TrainingRole"},
    "xray:GetSamplingTargets": {"TrainingRole"},
    "logs:CreateLogDelivery": {"TrainingRole"},
    "logs:GetLogDelivery": {"TrainingRole"},
    "logs:UpdateLogDelivery": {"TrainingRole"},
    "logs:DeleteLogDelivery": {"TrainingRole"},
    "logs:ListLogDeliveries": {"TrainingRole"},
    "logs:PutResourcePolicy": {"TrainingRole"},
    "logs:DescribeResourcePolicies": {"TrainingRole"},
    "logs:DescribeLogGroups": {"TrainingRole"},
}


@pytest.mark.parametrize("state", STATES)
def test_only_lambda_assumes_a_functions_role(aws: Assembly, state: str) -> None:
    role = aws.resources(FEDERATED, "AWS::IAM::Role")[f"{state}FunctionRole"]
    assert "ManagedPolicyArns" not in role["Properties"]
    (trust,) = role["Properties"]["AssumeRolePolicyDocument"]["Statement"]
    assert trust["Principal"] == {"Service": "lambda.amazonaws.com"}


def test_every_function_has_a_role_of_its_own(aws: Assembly) -> None:
    functions = aws.resources(FEDERATED, "AWS::Lambda::Function")
    roles = {name: text(function["Properties"]["Role"]) for name, function in functions.items()}
    assert roles == {f"{state}Function": f"${{{state}FunctionRole.Arn}}" for state in (*STATES, "MigrationMigrate")}


@pytest.mark.parametrize("name", ASSUMED_BY)
def test_a_clients_role_is_assumed_by_one_function_and_never_without_its_tags(aws: Assembly, name: str) -> None:
    role = aws.resources(FEDERATED, "AWS::IAM::Role")[f"{name}Role"]
    assert "ManagedPolicyArns" not in role["Properties"]
    (trust,) = role["Properties"]["AssumeRolePolicyDocument"]["Statement"]
    assert {kind: text(who) for kind, who in trust["Principal"].items()} == {
        "AWS": f"${{{ASSUMED_BY[name]}FunctionRole.Arn}}"
    }
    assert trust["Action"] == ["sts:AssumeRole", "sts:TagSession"]
    assert trust["Condition"] == {
        "StringLike": {"aws:RequestTag/client": "?*", "aws:RequestTag/run": "?*"},
        "ForAllValues:StringEquals": {"aws:TagKeys": ["client", "run"]},
    }
    policy = aws.resources(FEDERATED, "AWS::IAM::Policy")[f"{name}MayAssume"]
    assert grants(policy) == {f"{action} ${{{name}Role.Arn}}" for action in trust["Action"]}
    assert [text(role) for role in policy["Properties"]["Roles"]] == [f"${{{ASSUMED_BY[name]}FunctionRole}}"]
    function = aws.resources(FEDERATED, "AWS::Lambda::Function")[f"{ASSUMED_BY[name]}Function"]
    assert f"{name}MayAssume" in {short(dependency) for dependency in function["DependsOn"]}
    assert text(function["Properties"]["Environment"]["Variables"]["CLIENT_ROLE_ARN"]) == f"${{{name}Role.Arn}}"


def test_the_training_function_has_no_grants_on_data_and_ledger(aws: Assembly) -> None:
    role = aws.resources(FEDERATED, "AWS::IAM::Role")["TrainClientFunctionRole"]
    assert not [line for line in grants(role) if line.startswith(("s3:", "dynamodb:"))]


@pytest.mark.parametrize(
    ("stack", "name", "function"),
    [(FEDERATED, "TrainingSites", "InviteDevices"), ("EdgetrainEdge", "PublicFunctionSites", "Public")],
)
def test_two_functions_may_wake_sites_and_invoke_nothing_else_there(
    aws: Assembly, stack: str, name: str, function: str
) -> None:
    policy = aws.resources(stack, "AWS::IAM::Policy")[name]
    assert grants(policy) == {"lambda:InvokeFunction arn:${AWS::Partition}:lambda:*:*:function:edgetrain-site-*"}
    assert [text(role) for role in policy["Properties"]["Roles"]] == [f"${{{function}FunctionRole}}"]


def test_the_state_machine_may_play_its_states(aws: Assembly) -> None:
    role = aws.resources(FEDERATED, "AWS::IAM::Role")["TrainingRole"]
    invoked = {f"lambda:InvokeFunction ${{{state}Function.Arn}}" for state in STATES}
    without = {f"{action} *" for action, roles in WITHOUT_RESOURCE.items() if "TrainingRole" in roles}
    items = {"s3:GetObject ${RunsBucket.Arn}/runs/*/rounds/*/batches.json"}
    rule = (
        "${AWS::Partition}:events:${AWS::Region}:${AWS::AccountId}:"
        "rule/StepFunctionsGetEventsForStepFunctionsExecutionRule"
    )
    waits = {f"events:{action} arn:{rule}" for action in ("PutTargets", "PutRule", "DescribeRule")}
    assert grants(role) == invoked | without | items | waits
    (trust,) = role["Properties"]["AssumeRolePolicyDocument"]["Statement"]
    assert trust["Principal"] == {"Service": "states.amazonaws.com"}


def test_the_state_machine_may_start_its_own_executions(aws: Assembly) -> None:
    policy = aws.resources(FEDERATED, "AWS::IAM::Policy")["TrainingExecutions"]
    machine = "${TrainingFederatedTraining}"
    runs = "arn:${AWS::Partition}:states:${AWS::Region}:${AWS::AccountId}:execution:${TrainingFederatedTraining.Name}:*"
    assert grants(policy) == {
        f"states:StartExecution {machine}",
        f"states:DescribeExecution {runs}",
        f"states:StopExecution {runs}",
    }
    assert [text(role) for role in policy["Properties"]["Roles"]] == ["${TrainingRole}"]


def test_no_action_has_a_wildcard(aws: Assembly) -> None:
    for kind in ("AWS::IAM::Role", "AWS::IAM::Policy"):
        for name, resource in aws.resources(FEDERATED, kind).items():
            for statement in statements(resource):
                assert not [action for action in listed(statement["Action"]) if "*" in action], name
                assert "NotAction" not in statement
                assert "NotResource" not in statement


def test_a_wildcard_resource_only_if_iam_defines_none(aws: Assembly) -> None:
    found: dict[str, set[str]] = {}
    for name, resource in aws.resources(FEDERATED, "AWS::IAM::Role").items():
        for statement in statements(resource):
            if "*" in [text(resource) for resource in listed(statement["Resource"])]:
                for action in listed(statement["Action"]):
                    found.setdefault(action, set()).add(name)
    assert found == WITHOUT_RESOURCE


def test_a_pattern_names_one_kind_of_object() -> None:
    """`*` also matches slashes, so a pattern must not match the objects of another one."""
    own_data = "datasets/*/clients/c.safetensors"
    own_updates = "runs/r/rounds/*/updates/c.safetensors"
    assert fnmatchcase(keys.client_data("t", "d", "c"), own_data)
    for other in ("cc", "c-c", "xc"):
        assert not fnmatchcase(keys.client_data("t", "d", other), own_data)
        assert not fnmatchcase(keys.update("r", 1, other), own_updates)
    assert not fnmatchcase(keys.update("rr", 1, "c"), own_updates)
    assert not fnmatchcase(keys.update("r", 1, "c"), GLOBALS)
    assert not fnmatchcase(keys.closed_round("r", 1), RUN)
    assert not fnmatchcase(keys.client_data("t", "d", "c"), "datasets/*/test.safetensors")
    assert not fnmatchcase(keys.client_data("t", "d", "c"), "datasets/*/client-tests/*.safetensors")
    assert not fnmatchcase(keys.global_model("r", 1), INITIAL)
