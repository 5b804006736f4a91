"""The policies of the clients' roles, evaluated by IAM's rules: the rights of a client's session,
and the functions that can create one.
"""

import json
from typing import Any

import pytest

from edgetrain import keys
from edgetrain.aws import row_keys
from localcloud.iam import Policy, decide
from localcloud.iam.evaluator import Permissions, Question
from localcloud.iam.principals import Principal
from tests.helpers.templates.reading import FEDERATED, Assembly, text

TABLE = "arn:aws:dynamodb:eu-west-1:123456789012:table/ledger"
ARNS = {
    "${DataBucket.Arn}": "arn:aws:s3:::data",
    "${RunsBucket.Arn}": "arn:aws:s3:::runs",
    "${ModelsBucket.Arn}": "arn:aws:s3:::models",
    "${LedgerTable.Arn}": TABLE,
    "${TrainClientFunctionRole.Arn}": "arn:aws:iam::123456789012:role/train",
    "${EvaluateModelFunctionRole.Arn}": "arn:aws:iam::123456789012:role/evaluate",
}
CLIENTS = ("3", "33", "4", "c-3", "f0003_33")


def resolved(value: Any) -> Any:
    """Replace the references in a document of the template by names of this account."""
    match value:
        case {"Fn::Join": _} | {"Fn::ImportValue": _} | {"Fn::GetAtt": _} | {"Fn::GetStackOutput": _}:
            spelled = text(value)
            for reference, arn in ARNS.items():
                spelled = spelled.replace(reference, arn)
            return spelled
        case dict():
            return {name: resolved(member) for name, member in value.items()}
        case list():
            return [resolved(element) for element in value]
        case _:
            return value


def role(assembly: Assembly, name: str) -> dict[str, Any]:
    properties: dict[str, Any] = resolved(assembly.resources(FEDERATED, "AWS::IAM::Role")[f"{name}Role"]["Properties"])
    return properties


def may(properties: dict[str, Any], tags: dict[str, str], action: str, resource: str, **context: Any) -> bool:
    policy = Policy.parse(json.dumps(properties["Policies"][0]["PolicyDocument"]), "Grants")
    about = {f"aws:principaltag/{name}": value for name, value in tags.items()}
    question = Question(action, resource, {**about, **context})
    who = Principal(arn="arn:aws:sts::123456789012:assumed-role/r/s", account="123456789012", role_arn="r", tags=tags)
    return decide(question, who, Permissions(identity=policy)).allowed


def row(partition: str) -> dict[str, Any]:
    return {"dynamodb:leadingkeys": (partition,)}


def touches(properties: dict[str, Any], tags: dict[str, str], client: str, run: str = "r") -> set[str]:
    """Return the kinds of a client's objects in a run to which a session has access."""
    data = f"arn:aws:s3:::data/{keys.client_data('t', 'd', client)}"
    tests = f"arn:aws:s3:::data/{keys.client_test_data('t', 'd', client)}"
    update = f"arn:aws:s3:::runs/{keys.update(run, 1, client)}"
    own = row(row_keys.dynamo_client(run, client))
    asked = {
        "read data": may(properties, tags, "s3:GetObject", data),
        "write data": may(properties, tags, "s3:PutObject", data),
        "read tests": may(properties, tags, "s3:GetObject", tests),
        "read update": may(properties, tags, "s3:GetObject", update),
        "read version": may(properties, tags, "s3:GetObjectVersion", update),
        "write update": may(properties, tags, "s3:PutObject", update),
        "delete update": may(properties, tags, "s3:DeleteObject", update),
        "read rows": may(properties, tags, "dynamodb:GetItem", TABLE, **own),
        "write rows": may(properties, tags, "dynamodb:PutItem", TABLE, **own),
        "query rows": may(properties, tags, "dynamodb:Query", TABLE, **own),
    }
    return {what for what, allowed in asked.items() if allowed}


OWN = {"read data", "read update", "write update", "read rows", "write rows"}


@pytest.mark.parametrize("client", CLIENTS)
def test_a_session_touches_its_own_client(aws: Assembly, client: str) -> None:
    training = role(aws, "ClientData")
    evaluation = role(aws, "EvaluationData")
    for other in CLIENTS:
        tags = {"client": client, "run": "r"}
        assert touches(training, tags, other) == (OWN if other == client else set())
        assert touches(evaluation, tags, other) == ({"read data", "read tests"} if other == client else set())


def test_a_session_touches_its_own_run(aws: Assembly) -> None:
    tags = {"client": "3", "run": "r"}
    assert touches(role(aws, "ClientData"), tags, "3", run="rr") == {"read data"}
    for run in ("r", "rr"):
        for key in (keys.run_record(run), keys.cohort(run, 1), keys.global_model(run, 0)):
            allowed = may(role(aws, "ClientData"), tags, "s3:GetObject", f"arn:aws:s3:::runs/{key}")
            assert allowed == (run == "r"), key


@pytest.mark.parametrize("tags", [{}, {"client": "3"}, {"run": "r"}])
def test_without_both_tags_there_is_no_update_and_no_row(aws: Assembly, tags: dict[str, str]) -> None:
    assert touches(role(aws, "ClientData"), tags, "3") <= {"read data"}
    if "client" not in tags:
        assert touches(role(aws, "ClientData"), tags, "3") == set()


def test_a_client_has_no_access_to_the_seal(aws: Assembly) -> None:
    training = role(aws, "ClientData")
    tags = {"client": "3", "run": "r"}
    for partition in (row_keys.dynamo_round("r", 1), row_keys.dynamo_round("rr", 1), row_keys.dynamo_client("r", "4")):
        for action in ("ConditionCheckItem", "GetItem", "PutItem"):
            assert not may(training, tags, f"dynamodb:{action}", TABLE, **row(partition))


def test_a_request_without_a_partition_is_refused(aws: Assembly) -> None:
    """A condition on all values is true if there are none, so the statement also requires that there is one."""
    for action in ("GetItem", "PutItem", "Scan", "Query"):
        assert not may(role(aws, "ClientData"), {"client": "3", "run": "r"}, f"dynamodb:{action}", TABLE)


@pytest.mark.parametrize(
    ("name", "own", "other"), [("ClientData", "train", "evaluate"), ("EvaluationData", "evaluate", "train")]
)
def test_who_gets_a_session(aws: Assembly, name: str, own: str, other: str) -> None:
    trust = Policy.parse(json.dumps(role(aws, name)["AssumeRolePolicyDocument"]), "Trust")
    target = "arn:aws:iam::123456789012:role/client"
    permitted = Policy.parse(
        {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "*", "Resource": "*"}]}
    )

    def gets(caller: str, tags: dict[str, str]) -> bool:
        arn = f"arn:aws:iam::123456789012:role/{caller}"
        who = Principal(arn=f"arn:aws:sts::123456789012:assumed-role/{caller}/s", account="123456789012", role_arn=arn)
        context: dict[str, Any] = {f"aws:requesttag/{key}": value for key, value in tags.items()}
        context |= {"aws:principalarn": arn} | ({"aws:tagkeys": tuple(tags)} if tags else {})
        return all(
            decide(
                Question(action, target, context, resource_policy=trust, needs_resource_policy=True),
                who,
                Permissions(identity=permitted),
            ).allowed
            for action in ("sts:AssumeRole", "sts:TagSession")
        )

    both = {"client": "3", "run": "r"}
    assert gets(own, both)
    assert not gets(other, both)
    for tags in ({}, {"client": "3"}, {"run": "r"}, {"client": "", "run": "r"}, {**both, "admin": "yes"}):
        assert not gets(own, tags), tags
