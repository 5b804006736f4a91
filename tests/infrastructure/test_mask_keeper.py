"""The mask keeper's stack and its separation from the application:
no role may read both masked updates and their seeds.
"""

import json
import re
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from edgetrain import keys
from edgetrain.contracts import RunRecord
from edgetrain.contracts.learners import Trees
from edgetrain.deployment.constructs.masked_rounds import KEEPER_VARIABLE
from edgetrain.deployment.targets import aws_target
from edgetrain.errors import InvalidRunInput, UsageError
from edgetrain.federated.learners.registry import add_learner
from edgetrain.server.state.run_history import read_run_record
from localcloud.iam import Policy, decide
from localcloud.iam.evaluator import Permissions, Question
from localcloud.iam.principals import Principal
from stacks.application import make_app
from stacks.checks import check_assembly
from stacks.federated import FederatedStack
from stacks.mask_keeper import KeeperSettings, MaskKeeperStack
from stacks.storage import StorageStack
from tests.helpers.fakes.programs import SPEC
from tests.helpers.rounds.federation import RUN, put_program
from tests.helpers.rounds.privacy import world
from tests.helpers.templates.assemblies import stand_ins, synthesise
from tests.helpers.templates.reading import EDGE, FEDERATED, KEEPER, STACKS, STORAGE, Assembly, grants, statements, text

FUNCTION = "${KeepMasksFunction.Arn}"
ELSEWHERE = "arn:aws:lambda:eu-central-1:999988887777:function:Keeper"
ACCOUNT = "123456789012"
KEY = f"arn:aws:kms:eu-west-1:{ACCOUNT}:key/keeper"


@pytest.fixture(scope="module")
def without(tmp_path_factory: pytest.TempPathFactory) -> Assembly:
    return synthesise(aws_target("x86_64"), tmp_path_factory.mktemp("assembly-without"), mask_keeper="none")


def test_a_deployment_can_do_without(without: Assembly) -> None:
    assert not (without.folder / f"{KEEPER}.template.json").exists()
    for stack in {*STACKS} - {KEEPER}:
        template = without.template(stack)
        assert "MaskKeeper" not in without.outputs(stack)
        assert not re.search(r"MaskKeeper|MASK_KEEPER|masks\.bin", json.dumps(template["Resources"]))


def start_trees_on_two_devices(assembly: Assembly) -> RunRecord:
    """Start the README's run in a StartRun that has a keeper only if the template gives it one."""
    function = assembly.resources(FEDERATED, "AWS::Lambda::Function")["StartRunFunction"]
    made = world()
    if KEEPER_VARIABLE not in function["Properties"]["Environment"]["Variables"]:
        made.stores = replace(made.stores, keeper=None)
    put_program(made.stores, made=add_learner(SPEC, Trees()))
    made.start(clients_per_round=None, cohort={"device": 2}, rounds=10, promote=True)
    return read_run_record(made.runs, RUN)


def test_the_default_deployment_masks_the_trees_of_two_devices(aws: Assembly, without: Assembly) -> None:
    (keeper,) = aws.resources(KEEPER, "AWS::Lambda::Function").values()
    assert "KEEPER_MIN_CLIENTS" not in keeper["Properties"]["Environment"]["Variables"]
    masks = start_trees_on_two_devices(aws).masks
    assert masks is not None
    assert masks.fewest == 2
    with pytest.raises(InvalidRunInput, match="no mask keeper is deployed"):
        start_trees_on_two_devices(without)


def test_the_keeper_may_use_its_own_key_and_table_and_nothing_else(settled: Assembly) -> None:
    check_assembly(settled.folder)
    (role,) = settled.resources(KEEPER, "AWS::IAM::Role").values()
    (policy,) = settled.resources(KEEPER, "AWS::IAM::Policy").values()
    own = {f"{action} ${{Key.Arn}}" for action in ("kms:Encrypt", "kms:Decrypt")}
    own |= {f"{action} ${{AnsweredRounds.Arn}}" for action in ("dynamodb:GetItem", "dynamodb:PutItem")}
    assert grants(policy) == own
    assert {line.partition(":")[0] for line in grants(role)} == {"logs", "xray"}
    assert "ImportValue" not in json.dumps(settled.template(KEEPER)), "it may be in another account"


def test_four_steps_ask_it_and_clients_can_encrypt(settled: Assembly, without: Assembly) -> None:
    functions = settled.resources(FEDERATED, "AWS::Lambda::Function")
    asking = {
        name
        for name, function in functions.items()
        if "MASK_KEEPER" in function["Properties"]["Environment"]["Variables"]
    }
    assert asking == {"StartRunFunction", "SealRoundFunction", "CloseRoundFunction", "EvaluateModelFunction"}
    policies = settled.resources(FEDERATED, "AWS::IAM::Policy")
    assert {text(role) for role in policies["MasksMayAsk"]["Properties"]["Roles"]} == {
        f"${{{name}Role}}" for name in asking
    }
    assert grants(policies["MasksMayAsk"]) == {f"lambda:InvokeFunction {FUNCTION}"}
    before = without.resources(FEDERATED, "AWS::Lambda::Function")
    more = {
        name: len(function["Properties"]["Layers"]) - len(before[name]["Properties"]["Layers"])
        for name, function in functions.items()
    }
    assert {name for name, count in more.items() if count} == {"TrainClientFunction", "EvaluateModelFunction"}


def test_a_keeper_in_another_account(tmp_path: Path) -> None:
    """There, the application's account may call the keeper. Here, the application calls it."""
    archives = stand_ins(tmp_path, "other")
    target = aws_target("x86_64")
    app = make_app(outdir=str(tmp_path / "out"))
    storage = StorageStack(app, STORAGE).storage
    there = KeeperSettings.of(make_app(context={"mask_keeper": "111122223333"}).node)
    MaskKeeperStack(app, KEEPER, settings=there, storage=storage, target=target, archives=archives)
    here = KeeperSettings.of(make_app(context={"mask_keeper": ELSEWHERE}).node)
    FederatedStack(app, FEDERATED, storage=storage, target=target, archives=archives, mask_keeper=here.elsewhere)
    app.synth()
    made = Assembly(tmp_path / "out")
    (permission,) = made.resources(KEEPER, "AWS::Lambda::Permission").values()
    assert "111122223333" in json.dumps(permission["Properties"]["Principal"])
    policy = made.resources(FEDERATED, "AWS::IAM::Policy")["MasksMayAsk"]
    assert grants(policy) == {f"lambda:InvokeFunction {ELSEWHERE}"}
    assert (there.is_here, here.is_here) == (True, False)


@pytest.mark.parametrize("wanted", ["yes", "12345", "arn:aws:lambda:eu-central-1:1:function:x"])
def test_what_is_no_keeper(wanted: str) -> None:
    with pytest.raises(UsageError, match=r"^mask_keeper is .*: expected deploy, the ARN"):
        KeeperSettings.of(make_app(context={"mask_keeper": wanted}).node)


def test_the_owner_sets_the_smallest_cohort(tmp_path: Path) -> None:
    app = make_app(outdir=str(tmp_path / "out"), context={"mask_keeper": "111122223333", "mask_keeper_min_clients": 20})
    storage = StorageStack(app, STORAGE).storage
    archives = stand_ins(tmp_path, "other")
    settings = KeeperSettings.of(app.node)
    MaskKeeperStack(app, KEEPER, settings=settings, storage=storage, target=aws_target("x86_64"), archives=archives)
    app.synth()
    (function,) = Assembly(tmp_path / "out").resources(KEEPER, "AWS::Lambda::Function").values()
    assert function["Properties"]["Environment"]["Variables"]["KEEPER_MIN_CLIENTS"] == "20"


@pytest.mark.parametrize(
    ("keeper", "clients", "message"),
    [
        ("deploy", "1", "is 1: expected a whole number from 2"),
        ("deploy", "many", "is 'many': expected a whole number from 2"),
        (ELSEWHERE, "5", "is 5, but no keeper is deployed here"),
    ],
)
def test_an_invalid_smallest_cohort(keeper: str, clients: str, message: str) -> None:
    with pytest.raises(UsageError, match=f"^mask_keeper_min_clients {message}"):
        KeeperSettings.of(make_app(context={"mask_keeper": keeper, "mask_keeper_min_clients": clients}).node)


# --- the separation


def roles(assembly: Assembly) -> Iterator[tuple[str, list[dict[str, Any]]]]:
    """Return every role of every stack with its own and its attached statements."""
    for stack in STACKS:
        policies = assembly.resources(stack, "AWS::IAM::Policy").values()
        for name, role in assembly.resources(stack, "AWS::IAM::Role").items():
            attached = [policy for policy in policies if f"${{{name}}}" in map(text, policy["Properties"]["Roles"])]
            yield f"{stack}/{name}", [found for holder in (role, *attached) for found in statements(holder)]


def named(value: Any) -> Any:
    """Replace the references in a document of a template by names of this account."""
    match value:
        case {"Fn::Join": _} | {"Fn::ImportValue": _} | {"Fn::GetAtt": _} | {"Fn::GetStackOutput": _} | {"Ref": _}:
            spelled = text(value).replace("${RunsBucket.Arn}", "arn:aws:s3:::runs").replace("${Key.Arn}", KEY)
            return spelled.replace("${KeepMasksFunctionRole.Arn}", arn_of(f"{KEEPER}/KeepMasksFunctionRole"))
        case dict():
            return {name: named(item) for name, item in value.items()}
        case list():
            return [named(item) for item in value]
        case _:
            return value


def arn_of(role: str) -> str:
    return f"arn:aws:iam::{ACCOUNT}:role/{role}"


def may(role: str, own: list[dict[str, Any]], action: str, resource: str, key: Policy | None = None) -> bool:
    identity = Policy.parse(json.dumps({"Version": "2012-10-17", "Statement": named(own)}), "Own")
    tags = {"client": "c", "run": "r"}
    context: dict[str, Any] = {f"aws:principaltag/{name}": value for name, value in tags.items()}
    context["aws:principalarn"] = arn_of(role)
    who = Principal(
        arn=f"arn:aws:sts::{ACCOUNT}:assumed-role/{role}/s", account=ACCOUNT, role_arn=arn_of(role), tags=tags
    )
    question = Question(action, resource, context, resource_policy=key)
    return decide(question, who, Permissions(identity=identity)).allowed


def test_no_role_reads_both_updates_and_seeds(settled: Assembly) -> None:
    (made,) = settled.resources(KEEPER, "AWS::KMS::Key").values()
    policy = Policy.parse(json.dumps(named(made["Properties"]["KeyPolicy"])), "KeyPolicy")
    update = f"arn:aws:s3:::runs/{keys.update('r', 1, 'c')}"
    reading = set()
    opening = set()
    seen = 0
    for role, own in roles(settled):
        seen += 1
        if any(may(role, own, action, update) for action in ("s3:GetObject", "s3:GetObjectVersion")):
            reading.add(role)
        if may(role, own, "kms:Decrypt", KEY, policy):
            opening.add(role)
    assert seen > 40
    assert opening == {f"{KEEPER}/KeepMasksFunctionRole"}
    assert {f"{FEDERATED}/AggregateTileFunctionRole", f"{EDGE}/RoundsFunctionRole"} <= reading
    assert not reading & opening


def test_not_even_an_administrator_has_the_key_decrypt(settled: Assembly) -> None:
    """The key's own policy would have to be changed first, which is logged."""
    (made,) = settled.resources(KEEPER, "AWS::KMS::Key").values()
    policy = Policy.parse(json.dumps(named(made["Properties"]["KeyPolicy"])), "KeyPolicy")
    everything = [{"Effect": "Allow", "Action": "*", "Resource": "*"}]
    assert may("admin", everything, "kms:Encrypt", KEY, policy)
    assert not may("admin", everything, "kms:Decrypt", KEY, policy)
