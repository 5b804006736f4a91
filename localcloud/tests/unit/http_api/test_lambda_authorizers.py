"""Requests with Lambda authorizers."""

import json
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from localcloud.functions import InvocationError
from localcloud.http_api.definition import LambdaAuthorizer, Route, route_key
from localcloud.http_api.gateway import WAITING
from localcloud.http_api.lambda_authorizers import Answer, Asked, LambdaAuthorizers, source_value
from localcloud.http_api.routing import Match
from localcloud.http_api.tokens import Refused
from localcloud.iam.policies import Policy
from localcloud.tests.helpers.http_api import API, make_call, make_stage

ARN = f"arn:aws:execute-api:us-east-1:123456789012:{API}/api"


def authorizer(**changes: Any) -> LambdaAuthorizer:
    known = {
        "authorizer_id": "l",
        "function": "judge",
        "sources": ("$request.header.Authorization",),
        "is_simple": True,
    }
    return LambdaAuthorizer(**(known | changes))


def judged(key: str = "GET /x") -> Route:
    return Route(key=route_key(key), integration_id="i", authorization="CUSTOM", authorizer_id="l")


def message(reply):
    return reply.status, json.loads(b"".join(reply.body))["message"]


def policy(effect: str = "Allow", resource: str = "*") -> dict[str, Any]:
    statement = {"Effect": effect, "Action": "execute-api:Invoke", "Resource": resource}
    return {"principalId": "somebody", "policyDocument": {"Version": "2012-10-17", "Statement": [statement]}}


@pytest.fixture
def judge(gateway):
    """Return a function that deploys an authorizer for `GET /x` and `GET /y/{name}`."""

    def deploy(answers: Any, **changes: Any) -> Any:
        gateway.functions.others["judge"] = answers
        log = "$context.status $context.authorizer.error $context.authorizer.principalId $context.authorizer.who"
        routes = (judged(), judged("GET /y/{name}"))
        gateway.stage = make_stage(
            *routes, asks=authorizer(**changes), log_group="g", log_format=log, variables={"tier": "gold"}
        )
        return gateway

    return deploy


def test_who_is_let_in(judge):
    context = {"who": "somebody", "level": 3, "groups": ["a", "b"], "is_new": True}
    gateway = judge({"isAuthorized": True, "context": context})
    assert gateway.ask("/api/y/a b", query="q=1&q=2", authorization="secret", cookie="c=1").status == 200
    asked, event = gateway.functions.events
    assert event["requestContext"]["authorizer"] == {"lambda": context}
    assert (asked["type"], asked["version"], asked["routeKey"]) == ("REQUEST", "2.0", "GET /y/{name}")
    assert (asked["routeArn"], asked["identitySource"]) == (f"{ARN}/GET/y/a b", ["secret"])
    assert asked["headers"] == event["headers"] | {"x-amzn-trace-id": asked["headers"]["x-amzn-trace-id"]}
    same = ("rawPath", "rawQueryString", "cookies", "queryStringParameters", "pathParameters", "stageVariables")
    assert [asked[name] for name in same] == [event[name] for name in same]
    assert not {"body", "isBase64Encoded"} & asked.keys()
    assert "authorizer" not in asked["requestContext"]
    assert gateway.lines() == ["200 - - somebody"]


def test_an_answer_without_a_context(judge):
    gateway = judge({"isAuthorized": True})
    assert gateway.ask(authorization="secret").status == 200
    assert gateway.functions.events[1]["requestContext"]["authorizer"] == {"lambda": None}


def test_who_is_not(judge):
    gateway = judge({"isAuthorized": False, "context": {"who": "a stranger"}})
    reply = gateway.ask(authorization="secret")
    assert message(reply) == (403, "Forbidden")
    assert "www-authenticate" not in reply.headers
    assert len(gateway.functions.events) == 1
    assert gateway.lines() == ["403 judge does not allow it - a stranger"]


def test_admitted_requests_are_served_under_load(judge):
    """Rejecting an authorised request for lack of capacity would waste the authorizer's work."""
    gateway = judge({"isAuthorized": True})
    asked = threading.Semaphore(0)
    others = threading.Event()

    def wait():
        asked.release()
        others.wait()

    gateway.functions.wait = wait
    with ThreadPoolExecutor(2 * WAITING) as pool:
        first = [pool.submit(gateway.ask, authorization="secret") for _ in range(WAITING)]
        for _ in first:
            asked.acquire()
        late = [pool.submit(gateway.ask, authorization="secret") for _ in range(WAITING)]
        assert {message(future.result()) for future in late} == {(503, "Service Unavailable")}
        others.set()
        assert {future.result().status for future in first} == {200}
    assert len(gateway.functions.events) == 2 * WAITING, "of those who came late, nobody was asked about"


def test_without_an_identity_the_function_is_not_asked(judge):
    gateway = judge({"isAuthorized": True}, sources=("$request.header.Authorization", "$request.querystring.key"))
    for more in ({}, {"authorization": "secret"}, {"query": "key=1"}, {"authorization": "secret", "query": "key="}):
        assert message(gateway.ask(**more)) == (401, "Unauthorized")
    assert gateway.functions.events == []
    assert gateway.ask(authorization="secret", query="key=1").status == 200


@pytest.mark.parametrize(
    ("source", "value"),
    [
        ("$request.header.X-Key", "a"),
        ("$request.querystring.q", "1,2"),
        ("$request.querystring.Q", ""),
        ("$stageVariables.tier", "gold"),
        ("$stageVariables.other", ""),
        ("$context.routeKey", "GET /x"),
        ("$context.identity.sourceIp", "192.0.2.1"),
        ("$context.integrationStatus", ""),
        ("$request.body.x", ""),
    ],
)
def test_identity_sources(source, value):
    call = make_call(headers={"x-key": "a"}, query="q=1&q=2")
    stage = make_stage(judged(), variables={"tier": "gold"})
    assert source_value(source, Asked(call=call, stage=stage, match=Match(judged(), {}), path="/x")) == value


@pytest.mark.parametrize(
    ("answers", "is_simple"),
    [
        ({"isAuthorized": "true"}, True),
        ({"statusCode": 200}, True),
        ({"isAuthorized": True, "context": "me"}, True),
        (True, True),
        (policy(), True),
        ({"isAuthorized": True}, False),
        ({"policyDocument": policy()["policyDocument"]}, False),
        ({"principalId": "me", "policyDocument": {"Statement": [{"Effect": "Allow"}]}}, False),
    ],
)
def test_an_invalid_answer(judge, answers, is_simple):
    gateway = judge(answers, is_simple=is_simple)
    assert message(gateway.ask(authorization="secret")) == (500, "Internal Server Error")
    assert len(gateway.functions.events) == 1
    assert "judge cannot be asked" in gateway.lines()[0]


def test_a_function_that_fails_or_is_not_run(judge):
    gateway = judge({"errorMessage": "as asked"})
    gateway.functions.error = "Unhandled"
    assert message(gateway.ask(authorization="secret")) == (500, "Internal Server Error")
    gateway.functions.fails = InvocationError("TooManyRequestsException", 429, "Rate Exceeded.")
    assert message(gateway.ask(authorization="secret")) == (500, "Internal Server Error")
    assert ["as asked" in gateway.lines()[0], "Rate Exceeded" in gateway.lines()[1]] == [True, True]


def test_whose_right_it_is_to_invoke_the_function(judge):
    gateway = judge({"isAuthorized": True})
    source = f"arn:aws:execute-api:us-east-1:123456789012:{API}/authorizers/l"
    allowed = gateway.policy[0]
    gateway.policy = [{**allowed, "Condition": {"ArnLike": {"AWS:SourceArn": f"{ARN}/*/*"}}}]
    assert gateway.ask(authorization="secret").status == 500
    assert gateway.functions.events == []
    gateway.policy.append({**allowed, "Condition": {"ArnLike": {"AWS:SourceArn": source}}})
    assert gateway.ask(authorization="secret").status == 200
    judge({"isAuthorized": True}, role_arn="a role")
    assert gateway.ask(authorization="secret").status == 500
    gateway.roles.append(("a role", "judge"))
    assert gateway.ask(authorization="secret").status == 200


def test_policies(judge):
    gateway = judge(policy(resource=f"{ARN}/GET/y/*"), is_simple=False)
    assert [gateway.ask(path, authorization="secret").status for path in ("/api/x", "/api/y/1")] == [403, 200]
    gateway.functions.others["judge"] = policy("Deny")
    assert message(gateway.ask("/api/y/1", authorization="secret")) == (403, "Forbidden")
    assert gateway.lines()[1] == "200 - somebody -"


class Asking:
    """Lambda authorizers with a clock. The function allows every request, and its calls are counted."""

    def __init__(self) -> None:
        self.now = 0.0
        self.count = 0
        self.answers = json.dumps({"isAuthorized": True}).encode()
        allowed = Policy.parse({"Statement": {"Effect": "Allow", "Principal": "*", "Action": "lambda:InvokeFunction"}})
        self.authorizers = LambdaAuthorizers(self._run, lambda _: allowed, lambda *_: None, lambda: self.now)

    def _run(self, function: str, payload: bytes, seconds: float) -> Any:
        self.count += 1
        if seconds != 10 or not self.answers:
            raise TimeoutError

        class Answered:
            function_error = None
            payload = self.answers

        return Answered()

    def ask(self, authorizer: LambdaAuthorizer, key: str = "GET /x", identity: str = "a", **stage: Any) -> Answer:
        call = make_call(headers={"authorization": identity})
        route = judged(key)
        return self.authorizers.admit(
            authorizer, Asked(call=call, stage=make_stage(route, **stage), match=Match(route, {}), path="/x")
        )


def test_answers_are_remembered():
    asking = Asking()
    lasting = authorizer(ttl_seconds=60)
    asking.ask(lasting)
    asking.ask(lasting, "GET /other")  # a response applies to all routes
    asking.now = 59.9
    asking.ask(lasting)
    assert asking.count == 1
    asking.ask(lasting, identity="b")
    asking.ask(authorizer(ttl_seconds=60, authorizer_id="another"))
    asking.ask(lasting, name="another stage")
    asking.ask(lasting, resets=1)
    assert asking.count == 5
    asking.now = 60
    asking.ask(lasting)
    assert asking.count == 6


def test_answers_by_route():
    asking = Asking()
    by_route = authorizer(ttl_seconds=60, sources=("$request.header.authorization", "$context.routeKey"))
    for key in ("GET /x", "GET /y", "GET /x"):
        asking.ask(by_route, key)
    assert asking.count == 2


def test_no_answer_is_remembered_without_a_time_to_live():
    asking = Asking()
    for _ in range(2):
        asking.ask(authorizer())
    assert asking.count == 2


def test_a_refusal_is_remembered_and_a_failure_is_not():
    asking = Asking()
    lasting = authorizer(ttl_seconds=60)
    asking.answers = b""
    for _ in range(2):
        with pytest.raises(Refused, match="more than 10 s") as refused:
            asking.ask(lasting)
        assert refused.value.status == 500
    asking.answers = b'{"isAuthorized": false}'
    for _ in range(2):
        with pytest.raises(Refused) as refused:
            asking.ask(lasting)
        assert refused.value.status == 403
    assert asking.count == 3


def test_the_memory_has_an_end(monkeypatch):
    monkeypatch.setattr("localcloud.http_api.lambda_authorizers.REMEMBERED", 3)
    asking = Asking()
    lasting = authorizer(ttl_seconds=60)
    for identity in "abcd":
        asking.ask(lasting, identity=identity)
    asking.ask(lasting, identity="d")
    assert asking.count == 4
    assert len(asking.authorizers._answers) <= 3
