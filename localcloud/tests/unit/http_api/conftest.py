"""An API as plain values, and a gateway that calls functions of the test."""

import json
from collections.abc import Callable
from typing import Any

import pytest

from localcloud.functions import InvocationError, Result
from localcloud.http_api.access_log import AccessLog
from localcloud.http_api.definition import Stage
from localcloud.http_api.gateway import HttpApis
from localcloud.http_api.throttling import Throttles
from localcloud.iam.authoriser import NotAuthorised
from localcloud.iam.policies import Policy
from localcloud.tests.helpers.http_api import API, make_request, make_stage
from localcloud.wsgi import Reply


class Functions:
    """Invokes functions: each returns a response of the test, and records its events."""

    def __init__(self) -> None:
        self.answers: Any = {"statusCode": 200, "body": "fine"}
        #: Function name -> response, for functions other than the default one.
        self.others: dict[str, Any] = {}
        self.fails: InvocationError | None = None
        self.error: str | None = None
        self.wait: Callable[[], Any] = lambda: None
        self.events: list[dict[str, Any]] = []

    def invoke(self, function: str, payload: bytes) -> Result:
        self.wait()
        if self.fails is not None:
            raise self.fails
        self.events.append(json.loads(payload))
        return Result(
            status_code=200,
            payload=json.dumps(self.others.get(function, self.answers)).encode(),
            function_error=self.error,
            executed_version="$LATEST",
            log_tail=b"",
            request_id="invocation",
        )


class Gateway:
    """A gateway for one stage, `api`, of one API."""

    def __init__(self) -> None:
        self.functions = Functions()
        self.now = 0.0
        self.logged: list[str] = []
        self.policy: list[dict[str, Any]] = [
            {"Effect": "Allow", "Principal": {"Service": "apigateway.amazonaws.com"}, "Action": "lambda:InvokeFunction"}
        ]
        self.stage = make_stage()
        self.keys: Any = lambda _issuer: None
        self.roles: list[tuple[str, str]] = []
        self.log = AccessLog(lambda _group, _stream, events: self.logged.extend(text for _, text in events))
        self.apis = HttpApis(
            self.functions,
            lambda issuer: self.keys(issuer),
            self.log,
            self._require_role,
            stages=self._find,
            policy=lambda _function: Policy.parse({"Statement": self.policy}),
            throttles=Throttles(lambda: self.now),
        )

    def _require_role(self, role_arn: str, function: str) -> None:
        if (role_arn, function) not in self.roles:
            raise NotAuthorised("the role may not")

    def _find(self, api_id: str, path: str) -> tuple[Stage, str] | None:
        name, _, rest = path[1:].partition("/")
        return (self.stage, f"/{rest}") if (api_id, name) == (API, "api") else None

    def ask(self, path: str = "/api/x", method: str = "GET", **more: Any) -> Reply:
        return self.apis.answer(make_request(f"/_api/{API}{path}", method, **more))

    def lines(self) -> list[str]:
        self.log.flush()
        return self.logged


@pytest.fixture
def gateway():
    made = Gateway()
    yield made
    made.apis.close()
