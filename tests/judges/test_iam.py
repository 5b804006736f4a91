"""iam-simulate decides again what the embedded cloud has decided for the part's earlier tests.

It knows AWS's service authorisation reference, so it also refuses an unknown action or a resource of the wrong type,
and drops condition keys that an action does not have.
"""

import json
import re
from collections import Counter
from typing import Any

import pytest

from localcloud.iam.composed import read_lines
from localcloud.iam.evaluator import Permissions, Question, decide
from localcloud.iam.identities import EVERYTHING
from localcloud.iam.policies import CURRENT, Policy
from localcloud.iam.principals import Principal
from localcloud.place import ACCOUNT

Line = dict[str, Any]
VERDICTS = {"Allowed": True, "ImplicitlyDenied": False, "ExplicitlyDenied": False}
CLIENT_TAG = "aws:principaltag/client"
#: The reference lists no resource for these, but AWS authorises them on the state machine (docs/adr/0051).
TASK_ANSWERS = ("states:SendTaskSuccess", "states:SendTaskHeartbeat")
READING = [{"Effect": "Allow", "Action": ["s3:Get*", "dynamodb:GetItem"], "Resource": "*"}]


@pytest.fixture(scope="module")
def recorded(cloud) -> list[Line]:
    """Return one of each group of decisions that differ only in numbers and ids, without the administrator's."""
    everything = [statement.written for statement in EVERYTHING.identity.statements]
    lines = [
        one for one in read_lines(cloud.decisions, "action") if one["role_arn"] or one["identity_policy"] != everything
    ]
    return list({re.sub(r"[0-9a-f]{8,}|\d+", "0", json.dumps(line)): line for line in lines}.values())


def to_document(statements: list[Any]) -> dict[str, Any]:
    return {"Version": CURRENT, "Statement": statements}


def to_simulation(line: Line) -> dict[str, Any]:
    simulation = {
        "request": {
            "principal": line["principal"] or {"type": "Anonymous"},
            "action": line["action"],
            "resource": {"resource": line["resource"], "accountId": line["context"]["aws:resourceaccount"]},
            "contextVariables": line["context"],
        },
        "identityPolicies": [],
        "serviceControlPolicies": [],
        "resourceControlPolicies": [],
    }
    for ours, theirs in (("identity_policy", "identityPolicies"), ("boundary", "permissionBoundaryPolicies")):
        if line[ours]:
            simulation[theirs] = [{"name": ours, "policy": to_document(line[ours])}]
    if line["resource_policy"]:
        simulation["resourcePolicy"] = to_document(line["resource_policy"])
    if line["session_policies"]:
        (statements,) = line["session_policies"]  # the judge takes only one
        simulation["sessionPolicy"] = to_document(statements)
    return simulation


def find_differences(judge, lines: list[Line]) -> list[str]:
    return [
        f"{line['action']} on {line['resource']} by {line['principal']}: allowed={line['allowed']}, judge: {verdict}"
        for line, verdict in zip(lines, judge([to_simulation(line) for line in lines]), strict=True)
        if VERDICTS.get(verdict) is not line["allowed"]
        and not (line["action"] in TASK_ANSWERS and "must.use.wildcard" in verdict)
    ]


def decide_again(line: Line) -> Line:
    """Return a changed record of a role's request to S3 or DynamoDB, with the embedded cloud's decision about it."""

    def parse(statements):
        return Policy.parse(to_document(statements), strictly=False) if statements else None

    context = {key: value if isinstance(value, str) else tuple(value) for key, value in line["context"].items()}
    decision = decide(
        Question(line["action"], line["resource"], context, parse(line["resource_policy"])),
        Principal(line["principal"], ACCOUNT, line["role_arn"]),
        Permissions(
            parse(line["identity_policy"]), parse(line["boundary"]), tuple(map(parse, line["session_policies"]))
        ),
    )
    return line | {"allowed": decision.allowed}


def test_the_recording_has_many_roles_and_denials(recorded):
    of_roles = [line for line in recorded if line["role_arn"]]
    results = Counter(line["allowed"] for line in of_roles)
    assert not Counter({True: 300, False: 1}) - results, "these tests need the others of their part: make test-judges"
    assert len({line["role_arn"] for line in of_roles}) >= 30
    assert {line["action"].partition(":")[0] for line in of_roles} >= {"s3", "dynamodb", "states", "lambda", "sts"}


def test_the_judge_makes_the_same_decisions(iam_simulate, recorded):
    differences = find_differences(iam_simulate, recorded)
    assert not differences, "\n".join([f"{len(differences)} of {len(recorded)} differ:", *sorted(set(differences))])


@pytest.mark.parametrize(
    ("tags", "policies"),
    [
        ({CLIENT_TAG: "another"}, {}),
        ({"aws:principaltag/run": "another"}, {}),
        ({}, {"session_policies": [READING]}),
        ({}, {"boundary": READING}),
    ],
    ids=["another client", "another run", "session policy", "boundary"],
)
def test_the_judge_agrees_on_what_a_clients_session_loses(iam_simulate, recorded, tags, policies):
    allowed = [line for line in recorded if CLIENT_TAG in line["context"] and line["allowed"]]
    changed = [decide_again(line | policies | {"context": line["context"] | tags}) for line in allowed]
    assert {line["action"] for line in changed if not line["allowed"]} >= {"s3:PutObject", "dynamodb:PutItem"}
    assert find_differences(iam_simulate, changed) == []


def test_the_judge_notices_an_altered_record(iam_simulate, recorded):
    line = next(
        one
        for one in recorded
        if CLIENT_TAG in one["context"] and one["action"] == "dynamodb:PutItem" and one["allowed"]
    )
    changes = [
        {"allowed": False},
        {"identity_policy": READING},
        {"session_policies": [READING]},
        {"context": line["context"] | {"dynamodb:leadingkeys": ["another"]}},
        {"action": "dynamodb:PutItems", "allowed": False},
    ]
    assert len(find_differences(iam_simulate, [line, *(line | change for change in changes)])) == len(changes)
