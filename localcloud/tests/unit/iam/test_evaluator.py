"""Policy evaluation: the cases in AWS's documentation, and properties that hold for all policies."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from localcloud.iam.evaluator import Decision, Permissions, Question, decide
from localcloud.iam.policies import CURRENT, Policy, PolicyMalformed
from localcloud.iam.principals import Principal

ACCOUNT = "123456789012"
ROLE = f"arn:aws:iam::{ACCOUNT}:role/trainer"
SESSION = f"arn:aws:sts::{ACCOUNT}:assumed-role/trainer/s"
WHO = Principal(arn=SESSION, account=ACCOUNT, role_arn=ROLE)
OBJECT = "arn:aws:s3:::runs/a/b"
GET = "s3:GetObject"


def policy(*statements: dict[str, Any], version: str = CURRENT) -> Policy:
    return Policy.parse({"Version": version, "Statement": list(statements)}, "P")


def allow(action: Any = "*", resource: Any = "*", **more: Any) -> dict[str, Any]:
    return {"Effect": "Allow", "Action": action, "Resource": resource, **more}


def deny(action: Any = "*", resource: Any = "*", **more: Any) -> dict[str, Any]:
    return {**allow(action, resource, **more), "Effect": "Deny"}


def asked(
    *identity: dict[str, Any],
    boundary: Policy | None = None,
    sessions: tuple[Policy, ...] = (),
    of: Policy | None = None,
    needed: bool = False,
    action: str = GET,
    resource: str = OBJECT,
    who: Principal = WHO,
    **context: Any,
) -> Decision:
    known = {name.replace("__", ":").replace("_", "/").lower(): value for name, value in context.items()}
    question = Question(action, resource, known, of, needs_resource_policy=needed)
    return decide(question, who, Permissions(policy(*identity), boundary, sessions))


@pytest.mark.parametrize(
    ("statement", "allowed"),
    [
        (allow("s3:GetObject", OBJECT), True),
        (allow("S3:getobject", OBJECT), True),  # actions are case-insensitive
        (allow("s3:GetObject", OBJECT.upper()), False),  # resources are case-sensitive
        (allow("s3:Get*"), True),
        (allow("s3:?etObject"), True),
        (allow("s3:Put*"), False),
        (allow(["s3:PutObject", "s3:GetObject"]), True),
        (allow(GET, "arn:aws:s3:::runs/*"), True),
        (allow(GET, "arn:aws:s3:::runs/?/b"), True),
        (allow(GET, "arn:aws:s3:::runs"), False),
        (allow(GET, "arn:aws:s3:::run.*"), False),  # a dot matches only a dot
        (allow(GET, "arn:aws:*"), True),
        (allow(GET, "arn:aws:dynamodb:*:*:*"), False),
        ({"Effect": "Allow", "NotAction": "iam:*", "Resource": "*"}, True),
        ({"Effect": "Allow", "NotAction": "s3:*", "Resource": "*"}, False),
        ({"Effect": "Allow", "Action": GET, "NotResource": "arn:aws:s3:::data/*"}, True),
        ({"Effect": "Allow", "Action": GET, "NotResource": "arn:aws:s3:::runs/*"}, False),
    ],
)
def test_what_a_statement_speaks_of(statement: dict[str, Any], allowed: bool) -> None:
    assert asked(statement).allowed is allowed


def test_a_wildcard_stays_in_its_part_of_an_arn_but_for_the_last():
    grant = allow("logs:PutLogEvents", "arn:aws:logs:*:*:log-group:a:*")
    put = "logs:PutLogEvents"
    assert asked(grant, action=put, resource=f"arn:aws:logs:eu:{ACCOUNT}:log-group:a:log-stream:b").allowed
    grant = allow("logs:PutLogEvents", "arn:aws:logs:*:log-group:a:*")
    assert not asked(grant, action=put, resource=f"arn:aws:logs:eu:{ACCOUNT}:log-group:a:log-stream:b").allowed


PREFIX = "s3__prefix"


@pytest.mark.parametrize(
    ("condition", "context", "holds"),
    [
        ({"StringEquals": {"s3:prefix": "a"}}, {PREFIX: "a"}, True),
        ({"StringEquals": {"S3:PREFIX": ["b", "a"]}}, {PREFIX: "a"}, True),
        ({"StringEquals": {"s3:prefix": "a"}}, {PREFIX: "A"}, False),
        ({"StringEquals": {"s3:prefix": "a*"}}, {PREFIX: "ab"}, False),
        ({"StringEquals": {"s3:prefix": "a"}}, {}, False),
        ({"StringEqualsIgnoreCase": {"s3:prefix": "a"}}, {PREFIX: "A"}, True),
        ({"StringNotEquals": {"s3:prefix": ["a", "b"]}}, {PREFIX: "a"}, False),
        ({"StringNotEquals": {"s3:prefix": ["a", "b"]}}, {PREFIX: "c"}, True),
        ({"StringNotEquals": {"s3:prefix": "a"}}, {}, True),
        ({"StringNotEqualsIgnoreCase": {"s3:prefix": "a"}}, {PREFIX: "A"}, False),
        ({"StringLike": {"s3:prefix": "a*"}}, {PREFIX: "ab"}, True),
        ({"StringNotLike": {"s3:prefix": "a*"}}, {PREFIX: "ab"}, False),
        ({"StringEqualsIfExists": {"s3:prefix": "a"}}, {}, True),
        ({"StringEqualsIfExists": {"s3:prefix": "a"}}, {PREFIX: "b"}, False),
        ({"NumericEquals": {"s3:max-keys": 10}}, {"s3__max-keys": "10.0"}, True),
        ({"NumericNotEquals": {"s3:max-keys": 10}}, {"s3__max-keys": "10"}, False),
        ({"NumericLessThan": {"s3:max-keys": 10}}, {"s3__max-keys": "9"}, True),
        ({"NumericLessThan": {"s3:max-keys": 10}}, {"s3__max-keys": "10"}, False),
        ({"NumericLessThanEquals": {"s3:max-keys": "10"}}, {"s3__max-keys": "10"}, True),
        ({"NumericGreaterThan": {"s3:max-keys": 10}}, {"s3__max-keys": "11"}, True),
        ({"NumericGreaterThanEquals": {"s3:max-keys": 10}}, {"s3__max-keys": "9"}, False),
        ({"NumericEquals": {"s3:max-keys": 10}}, {"s3__max-keys": "many"}, False),
        (
            {"DateLessThan": {"aws:CurrentTime": "2026-01-02T00:00:00Z"}},
            {"aws__currenttime": "2026-01-01T00:00:00Z"},
            True,
        ),
        ({"DateGreaterThan": {"aws:CurrentTime": "2026-01-02"}}, {"aws__currenttime": "2026-01-01T00:00:00Z"}, False),
        ({"DateEquals": {"aws:EpochTime": 5}}, {"aws__epochtime": "5"}, True),
        ({"DateNotEquals": {"aws:EpochTime": 5}}, {"aws__epochtime": "5"}, False),
        ({"Bool": {"aws:SecureTransport": False}}, {"aws__securetransport": "false"}, True),
        ({"Bool": {"aws:SecureTransport": "false"}}, {"aws__securetransport": "true"}, False),
        ({"BinaryEquals": {"s3:prefix": "QQ=="}}, {PREFIX: "QQ=="}, True),
        ({"IpAddress": {"aws:SourceIp": "10.0.0.0/8"}}, {"aws__sourceip": "10.1.2.3"}, True),
        ({"NotIpAddress": {"aws:SourceIp": "10.0.0.0/8"}}, {"aws__sourceip": "10.1.2.3"}, False),
        ({"IpAddress": {"aws:SourceIp": "2001:db8::/32"}}, {"aws__sourceip": "2001:db8::1"}, True),
        ({"ArnLike": {"aws:SourceArn": "arn:aws:sns:*:1:t*"}}, {"aws__sourcearn": "arn:aws:sns:eu:1:topic"}, True),
        ({"ArnLike": {"aws:SourceArn": "arn:aws:sns:*:t*"}}, {"aws__sourcearn": "arn:aws:sns:eu:1:topic"}, False),
        ({"ArnEquals": {"aws:SourceArn": "arn:aws:sns:eu:1:t*"}}, {"aws__sourcearn": "arn:aws:sns:eu:1:topic"}, True),
        ({"ArnNotLike": {"aws:SourceArn": "arn:aws:sns:eu:1:t*"}}, {"aws__sourcearn": "arn:aws:sns:eu:1:topic"}, False),
        ({"ArnNotEquals": {"aws:SourceArn": "arn:aws:sns:eu:1:x"}}, {"aws__sourcearn": "arn:aws:sns:eu:1:y"}, True),
        ({"Null": {"s3:prefix": "true"}}, {}, True),
        ({"Null": {"s3:prefix": True}}, {PREFIX: "a"}, False),
        ({"Null": {"s3:prefix": "false"}}, {PREFIX: "a"}, True),
        ({"ForAllValues:StringEquals": {"aws:TagKeys": ["a", "b"]}}, {"aws__tagkeys": ("a", "b", "a")}, True),
        ({"ForAllValues:StringEquals": {"aws:TagKeys": ["a", "b"]}}, {"aws__tagkeys": ("a", "c")}, False),
        ({"ForAllValues:StringEquals": {"aws:TagKeys": "a"}}, {}, True),
        ({"ForAnyValue:StringEquals": {"aws:TagKeys": ["a", "b"]}}, {"aws__tagkeys": ("c", "b")}, True),
        ({"ForAnyValue:StringEquals": {"aws:TagKeys": "a"}}, {"aws__tagkeys": ("c",)}, False),
        ({"ForAnyValue:StringEquals": {"aws:TagKeys": "a"}}, {}, False),
        ({"ForAnyValue:StringEqualsIfExists": {"aws:TagKeys": "a"}}, {}, True),
        ({"ForAllValues:StringNotEquals": {"aws:TagKeys": "a"}}, {"aws__tagkeys": ("b", "a")}, False),
        ({"ForAnyValue:StringNotEquals": {"aws:TagKeys": "a"}}, {"aws__tagkeys": ("b", "a")}, True),
        # All operators and all keys must match, and at least one value of each key.
        ({"StringEquals": {"s3:prefix": "a", "s3:delimiter": "/"}}, {PREFIX: "a"}, False),
        ({"StringEquals": {"s3:prefix": "a"}, "Bool": {"aws:SecureTransport": "true"}}, {PREFIX: "a"}, False),
    ],
)
def test_conditions(condition: dict[str, Any], context: dict[str, Any], holds: bool) -> None:
    assert asked(allow(GET, Condition=condition), **context).allowed is holds


TAGGED = {"aws__principaltag_client": "7"}
OF_CLIENT = "arn:aws:s3:::runs/${aws:PrincipalTag/client}/*"


@pytest.mark.parametrize(
    ("resource", "tags", "asked_for", "allowed"),
    [
        (OF_CLIENT, {"aws__principaltag_client": "7"}, "arn:aws:s3:::runs/7/x", True),
        (OF_CLIENT, {"aws__principaltag_client": "7"}, "arn:aws:s3:::runs/8/x", False),
        (OF_CLIENT, {}, "arn:aws:s3:::runs//x", False),
        (OF_CLIENT, {}, "arn:aws:s3:::runs/${aws:PrincipalTag/client}/x", False),
        # Special characters in a variable's value are literal.
        (OF_CLIENT, {"aws__principaltag_client": "*"}, "arn:aws:s3:::runs/8/x", False),
        (OF_CLIENT, {"aws__principaltag_client": "?"}, "arn:aws:s3:::runs/8/x", False),
        (OF_CLIENT, {"aws__principaltag_client": "*"}, "arn:aws:s3:::runs/*/x", True),
        ("arn:aws:s3:::runs/${aws:PrincipalTag/client, 'all'}/*", {}, "arn:aws:s3:::runs/all/x", True),
        ("arn:aws:s3:::runs/${*}/*", {}, "arn:aws:s3:::runs/8/x", False),
        ("arn:aws:s3:::runs/${*}/*", {}, "arn:aws:s3:::runs/*/x", True),
    ],
)
def test_variables(resource: str, tags: dict[str, str], asked_for: str, allowed: bool) -> None:
    assert asked(allow(GET, resource), resource=asked_for, **tags).allowed is allowed


def test_variables_in_conditions_and_in_the_older_language():
    condition = {"ForAllValues:StringEquals": {"dynamodb:LeadingKeys": "client#${aws:PrincipalTag/client}"}}
    grant = allow("dynamodb:PutItem", Condition=condition)
    put = {"action": "dynamodb:PutItem", **TAGGED}
    assert asked(grant, dynamodb__leadingkeys=("client#7",), **put).allowed
    assert not asked(grant, dynamodb__leadingkeys=("client#7", "client#8"), **put).allowed
    older = Permissions(policy(allow(GET, "arn:aws:s3:::runs/${aws:username}"), version="2008-10-17"))
    question = Question(GET, "arn:aws:s3:::runs/me", {"aws:username": "me"})
    assert not decide(question, WHO, older).allowed


def test_kinds_of_policies_and_their_denials_in_awss_words():
    everything = policy(allow())
    nothing = policy(allow("sqs:*"))
    assert asked().reason == f"because no identity-based policy allows the {GET} action"
    assert asked(allow(), deny(GET)).reason == "with an explicit deny in an identity-based policy"
    assert asked(allow(), boundary=nothing).reason == f"because no permissions boundary allows the {GET} action"
    assert asked(allow(), boundary=policy(allow(), deny())).reason == "with an explicit deny in a permissions boundary"
    assert asked(allow(), sessions=(nothing,)).reason == f"because no session policy allows the {GET} action"
    assert asked(allow(), sessions=(policy(deny()),)).reason == "with an explicit deny in a session policy"
    everybody = {"Principal": "*"}
    assert asked(allow(), of=policy(deny(**everybody))).reason == "with an explicit deny in a resource-based policy"
    assert (
        asked(boundary=everything, sessions=(everything,)).allowed is False
    )  # boundaries and session policies grant nothing
    assert asked(allow(), boundary=everything, sessions=(everything, everything)).allowed
    assert not asked(allow(), sessions=(everything, nothing)).allowed  # every session policy must allow the action


@pytest.mark.parametrize(
    ("principal", "without_policies", "bounded"),
    [
        ("*", True, True),
        ({"AWS": "*"}, True, True),
        ({"AWS": SESSION}, True, True),  # a session by ARN: its boundary is ignored
        ({"AWS": ROLE}, True, False),  # a role remains limited by its boundary
        ({"AWS": ACCOUNT}, False, False),  # the account's own policies decide
        ({"AWS": f"arn:aws:iam::{ACCOUNT}:root"}, False, False),
        ({"AWS": "arn:aws:iam::999999999999:root"}, False, False),
        ({"Service": "lambda.amazonaws.com"}, False, False),
    ],
)
def test_a_resource_policy_suffices_to_grant_access(principal: Any, without_policies: bool, bounded: bool) -> None:
    of = policy(allow(GET, Principal=principal))
    assert asked(of=of).allowed is without_policies
    assert asked(of=of, boundary=policy(allow("sqs:*"))).allowed is bounded


def test_a_trust_policy_must_name_the_caller():
    trusted = {"action": "sts:AssumeRole", "resource": ROLE, "needed": True}
    to_account = policy(allow("sts:AssumeRole", Principal={"AWS": ACCOUNT}))
    to_role = policy(allow("sts:AssumeRole", Principal={"AWS": ROLE}))
    to_service = policy(allow("sts:AssumeRole", Principal={"Service": "lambda.amazonaws.com"}))
    assert not asked(of=to_account, **trusted).allowed
    assert asked(allow("sts:*"), of=to_account, **trusted).allowed
    assert asked(of=to_role, **trusted).allowed
    assert not asked(allow("sts:*"), of=to_service, **trusted).allowed
    assert asked(of=to_service, who=Principal(service="lambda.amazonaws.com"), **trusted).allowed
    assert not asked(of=to_service, who=Principal(service="states.amazonaws.com"), **trusted).allowed


def test_a_policy_for_some_does_not_allow_everybody():
    nobody = Principal()
    assert not asked(who=nobody, of=policy(allow(GET, Principal={"AWS": ACCOUNT}))).allowed
    assert asked(who=nobody, of=policy(allow(GET, Principal="*"))).allowed
    denied = (
        asked(allow(), of=policy(deny(NotPrincipal={"AWS": ROLE}))),
        asked(allow(), of=policy(deny(NotPrincipal={"AWS": "arn:aws:iam::1:role/x"}))),
    )
    assert [decision.allowed for decision in denied] == [True, False]


def test_a_decision_names_its_statements():
    decision = asked(allow("sqs:*"), allow(GET, Sid="Mine"), boundary=policy(allow()))
    assert [(statement.name, statement.sid) for statement in decision.statements] == [("P[1]", "Mine"), ("P[0]", "")]
    assert [statement.name for statement in asked(allow(), deny(GET)).statements] == ["P[1]"]


@pytest.mark.parametrize(
    ("document", "words"),
    [
        ({"Statement": [allow(Condition={"StringResembles": {"s3:prefix": "a"}})]}, "StringResembles"),
        ({"Statement": [allow(Condition={"ForSome:StringLike": {"s3:prefix": "a"}})]}, "ForSome"),
        ({"Statement": [allow(Condition={"StringLike": {"s3:unheard-of": "a"}})]}, "s3:unheard-of"),
        ({"Statement": [{**allow(), "Effect": "Perhaps"}]}, "Perhaps"),
        ({"Statement": [{"Effect": "Allow", "Resource": "*"}]}, "Action"),
        ({"Statement": [{**allow(), "NotAction": "s3:*"}]}, "not both"),
        ({"Statement": [{**allow(), "Verb": "s3:*"}]}, "Verb"),
        ({"Statement": [allow()], "Version": "2026-01-01"}, "Version"),
        ({"Version": CURRENT}, "Statement"),
        ("no JSON", "Expecting value"),
    ],
)
def test_what_cannot_be_decided_is_refused(document: Any, words: str) -> None:
    with pytest.raises(PolicyMalformed, match=words):
        Policy.parse(document, "P")


# --- properties of all policies

ACTIONS = st.sampled_from(["s3:GetObject", "s3:Get*", "s3:*", "*", "sqs:*"])
RESOURCES = st.sampled_from([OBJECT, "arn:aws:s3:::runs/*", "*", "arn:aws:s3:::data/*"])
CONDITIONS = st.sampled_from(
    [
        {},
        {"StringEquals": {"s3:prefix": "a"}},
        {"StringNotEquals": {"s3:prefix": "a"}},
        {"Null": {"s3:prefix": "true"}},
        {"ForAllValues:StringLike": {"aws:TagKeys": "a*"}},
    ]
)
STATEMENTS = st.builds(
    lambda effect, action, resource, condition, negates: {
        "Effect": effect,
        "NotAction" if negates else "Action": action,
        "Resource": resource,
        "Condition": condition,
    },
    st.sampled_from(["Allow", "Deny"]),
    ACTIONS,
    RESOURCES,
    CONDITIONS,
    st.booleans(),
)
LISTS = st.lists(STATEMENTS, max_size=5)
CONTEXTS = st.fixed_dictionaries(
    {}, optional={PREFIX: st.sampled_from(["a", "b"]), "aws__tagkeys": st.just(("a", "b"))}
)


@given(LISTS, STATEMENTS, CONTEXTS)
def test_a_denial_more_never_allows_more(statements: Any, more: Any, context: Any) -> None:
    before = asked(*statements, **context)
    after = asked(*statements, {**more, "Effect": "Deny"}, **context)
    assert before.allowed or not after.allowed


@given(LISTS, STATEMENTS, CONTEXTS)
def test_an_allowance_more_never_allows_less(statements: Any, more: Any, context: Any) -> None:
    before = asked(*statements, **context)
    after = asked(*statements, {**more, "Effect": "Allow"}, **context)
    assert after.allowed or not before.allowed


@given(LISTS, CONTEXTS, st.randoms())
def test_the_order_of_statements_is_irrelevant(statements: Any, context: Any, random: Any) -> None:
    shuffled = random.sample(statements, len(statements))
    assert asked(*statements, **context).allowed == asked(*shuffled, **context).allowed


@given(LISTS, LISTS, CONTEXTS)
def test_a_boundary_never_allows_more(statements: Any, bound: Any, context: Any) -> None:
    free = asked(*statements, **context)
    bounded = asked(*statements, boundary=policy(*bound), **context)
    assert free.allowed or not bounded.allowed
    assert not bounded.allowed or asked(*bound, **context).allowed


@given(LISTS, CONTEXTS)
def test_nothing_is_allowed_without_an_allow_statement(statements: Any, context: Any) -> None:
    decision = asked(*statements, **context)
    assert decision.allowed == bool(
        decision.allowed and all(not statement.is_denial for statement in decision.statements)
    )
    assert not asked(*(statement for statement in statements if statement["Effect"] == "Deny"), **context).allowed
