"""The caller of a request that another account forwards."""

import io
from typing import Any

import pytest

from localcloud.iam.acting import Caller
from localcloud.iam.composed import Iam
from localcloud.iam.evaluator import Permissions, Question, decide
from localcloud.iam.forwarded import HEADER, forwarded_caller, headers_for
from localcloud.iam.policies import Policy
from localcloud.iam.principals import Principal
from localcloud.nearby.doors import is_for_the_page
from localcloud.wsgi import Request

ROLE = "arn:aws:iam::111122223333:role/reader"
WHO = Principal("arn:aws:sts::111122223333:assumed-role/reader/one", "111122223333", ROLE, tags={"ward": "north"})
OBJECT = "arn:aws:s3:::data/north"


def policy(effect: str = "Allow", resource: str = "*", **more: Any) -> Policy:
    statement = {"Effect": effect, "Action": "s3:GetObject", "Resource": resource, **more}
    return Policy.parse({"Version": "2012-10-17", "Statement": statement})


def request(headers: dict[str, str], query: str = "") -> Request:
    named = {f"HTTP_{name.upper().replace('-', '_')}": value for name, value in headers.items()}
    return Request({"REQUEST_METHOD": "GET", "QUERY_STRING": query, "wsgi.input": io.BytesIO(), **named})


@pytest.mark.parametrize(
    ("permissions", "named", "reason"),
    [
        (Permissions(policy()), "111122223333", ""),
        (Permissions(policy(resource="arn:aws:s3:::data/${aws:PrincipalTag/ward}")), ROLE, ""),
        (Permissions(policy()), "123456789012", "no resource-based policy"),
        (Permissions(), WHO.arn, "no identity-based policy"),
        (Permissions(), "*", "no identity-based policy"),
        (Permissions(policy(), boundary=Policy(())), WHO.arn, "no permissions boundary"),
        (Permissions(policy(), sessions=(policy("Deny"),)), ROLE, "explicit deny in a session policy"),
    ],
)
def test_the_owner_evaluates_both_sides(permissions: Permissions, named: str, reason: str) -> None:
    caller = forwarded_caller(request(headers_for(Caller(WHO, permissions), "s3", "us-east-1")))
    assert caller.principal == WHO
    context = {"aws:principaltag/ward": "north"}
    of_bucket = policy(Principal={"AWS": named})
    question = Question("s3:GetObject", OBJECT, context, of_bucket, across_accounts=True)
    decision = decide(question, caller.principal, caller.permissions)
    assert decision.allowed == (not reason)
    assert reason in decision.reason


def test_a_device_in_the_network_cannot_name_a_caller() -> None:
    headers = headers_for(Caller(WHO, Permissions(policy())), "s3", "us-east-1")
    presigned = "X-Amz-Credential=ASIAKEY%2F20260101%2Fus-east-1%2Fs3%2Faws4_request&X-Amz-Signature=00"
    assert not is_for_the_page(request(headers, presigned))
    authoriser = Iam(lambda _: None).authoriser
    assert authoriser.caller_of(request(headers)).principal == WHO
    assert authoriser.caller_of(request({HEADER: headers[HEADER]})).principal.is_anonymous
