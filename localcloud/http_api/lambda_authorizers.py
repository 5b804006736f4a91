"""Lambda authorizers: a function decides about a request, and adds information about the caller to the event.

This imitates API Gateway's HTTP APIs. An authorizer's *identity sources* are the parts of a request that identify the
caller, such as a header. All of them must be present, and their values are the key under which a response is cached.
`Refused` takes the status, the header www-authenticate (always empty here), the reason, and values for the access log.
"""

import json
import re
import threading
import time
from collections.abc import Callable, Hashable, Mapping
from dataclasses import dataclass, field
from typing import Any, Final
from urllib.parse import unquote

from localcloud import limits
from localcloud.functions import InvocationError, Result
from localcloud.http_api.access_log import call_values
from localcloud.http_api.definition import LambdaAuthorizer, Stage
from localcloud.http_api.events import Call, make_authorizer_event, query_parameters
from localcloud.http_api.permissions import may_invoke, source_arn
from localcloud.http_api.replies import Malformed
from localcloud.http_api.routing import Match
from localcloud.http_api.tokens import Refused
from localcloud.iam.authoriser import NotAuthorised
from localcloud.iam.evaluator import Permissions, Question, decide
from localcloud.iam.needs import arn_of
from localcloud.iam.patterns import Context
from localcloud.iam.policies import Policy
from localcloud.iam.principals import Principal

#: Location of an identity source in a request.
SOURCE: Final = re.compile(r"\$(?P<where>request\.header|request\.querystring|context|stageVariables)\.(?P<name>.+)")
INVOKE: Final = "execute-api:Invoke"
#: The most characters of a failed function's error that a refusal's reason quotes.
REASON_CHARACTERS: Final = 1000
#: Maximum number of cached responses of all authorizers.
REMEMBERED: Final = 10_000

#: Invokes a function, and waits at most the given seconds. Raises `TimeoutError` and `InvocationError`.
Run = Callable[[str, bytes, float], Result]
#: Returns a function's own policy.
FindPolicy = Callable[[str], Policy | None]
#: Checks that API Gateway may assume a role, and that the role may invoke the function. Raises `NotAuthorised`.
RequireRole = Callable[[str, str], None]


@dataclass(frozen=True, kw_only=True)
class Asked:
    """A request after routing.

    `path` is percent-encoded and without the stage. `about` has the condition keys for a policy that an authorizer
    returns.
    """

    call: Call
    stage: Stage
    match: Match
    path: str
    about: Context = field(default_factory=dict)

    @property
    def route_arn(self) -> str:
        """Return the ARN of the requested route, with the request's actual method and path."""
        return source_arn(self.call.api_id, self.stage.name, self.call.method, unquote(self.path))


@dataclass(frozen=True)
class Answer:
    """The response of an authorizer's function: yes, no or a policy, and information about the caller.
    It implements `Admitted`: `context` reaches the route's function and the access log, and `principal` only the log.
    """

    verdict: bool | Policy
    context: Mapping[str, Any]
    principal: str = ""

    def allows(self, asked: Asked) -> bool:
        """Return whether a request is allowed. A policy returned for one request can cover others."""
        if isinstance(self.verdict, bool):
            return self.verdict
        # The returned policy is evaluated as the only identity policy of an anonymous caller.
        question = Question(INVOKE, asked.route_arn, asked.about)
        return decide(question, Principal(), Permissions(self.verdict)).allowed

    def in_event(self) -> dict[str, Any]:
        """Return the event's `requestContext.authorizer`, in which an empty context is null."""
        return {"lambda": dict(self.context) or None}

    def in_log(self) -> dict[str, Any]:
        """Return the values of `$context.authorizer.NAME` for the access log, as text."""
        values = {name: value if isinstance(value, str) else json.dumps(value) for name, value in self.context.items()}
        return {**values, "principalId": self.principal}


class LambdaAuthorizers:
    """Invokes authorizers' functions, and caches their responses for the authorizer's TTL."""

    def __init__(
        self, run: Run, policy: FindPolicy, require_role: RequireRole, clock: Callable[[], float] = time.monotonic
    ) -> None:
        self._run = run
        self._policy = policy
        self._require_role = require_role
        self._clock = clock
        # Each cached response, after the time of `clock` at which it expires.
        self._answers: dict[Hashable, tuple[float, Answer]] = {}
        self._lock = threading.Lock()

    def admit(self, authorizer: LambdaAuthorizer, asked: Asked) -> Answer:
        """Authorise a request.

        Raises:
            Refused: 401 if an identity source is missing, 403 if the function denies the request,
                500 if the function fails.
        """
        sources = tuple(source_value(source, asked) for source in authorizer.sources)
        if not all(sources):
            raise Refused(401, "", f"the request has no {authorizer.sources[sources.index('')]}")
        # Neither the route nor the method is part of the key: a response applies to all routes of the authorizer.
        # `resets` counts how often the stage's cache was reset, so a reset makes all earlier entries unreachable.
        key = (asked.call.api_id, asked.stage.name, asked.stage.resets, authorizer, sources)
        answer = self._remembered(key)
        if answer is None:
            answer = self._ask(authorizer, asked, sources)
            self._remember(key, answer, authorizer.ttl_seconds)
        if not answer.allows(asked):
            raise Refused(403, "", f"{authorizer.function} does not allow it", answer.in_log())
        return answer

    def _remembered(self, key: Hashable) -> Answer | None:
        until, answer = self._answers.get(key, (0.0, None))
        return answer if self._clock() < until else None

    def _remember(self, key: Hashable, answer: Answer, seconds: int) -> None:
        if not seconds:
            return
        now = self._clock()
        with self._lock:
            # A full cache first drops its expired responses, and everything if that is not enough.
            if len(self._answers) >= REMEMBERED:
                self._answers = {name: kept for name, kept in self._answers.items() if now < kept[0]}
            if len(self._answers) >= REMEMBERED:
                self._answers = {}
            self._answers[key] = (now + seconds, answer)

    def _ask(self, authorizer: LambdaAuthorizer, asked: Asked, sources: tuple[str, ...]) -> Answer:
        """Invoke the authorizer's function, and parse its response. Any failure of it is a `Refused` with 500."""
        function = authorizer.function
        event = make_authorizer_event(
            asked.call,
            route_key=asked.match.route.key.text,
            parameters=asked.match.parameters,
            variables=asked.stage.variables,
            route_arn=asked.route_arn,
            sources=sources,
        )
        try:
            self._check_permission(authorizer, asked.call.api_id)
            payload = json.dumps(event, separators=(",", ":")).encode()
            result = self._run(function, payload, limits.HTTP_API_AUTHORIZER_SECONDS)
            if result.function_error is not None:
                message = result.payload.decode("utf-8", "replace")[:REASON_CHARACTERS]
                raise Malformed(f"the function failed: {message}")
            return read_answer(result.payload, is_simple=authorizer.is_simple)
        except TimeoutError as late:
            reason = f"{function} takes more than {limits.HTTP_API_AUTHORIZER_SECONDS} s"
            raise Refused(500, "", reason) from late
        except (InvocationError, NotAuthorised, Malformed, ValueError) as error:
            raise Refused(500, "", f"{function} cannot be asked: {error}") from error

    def _check_permission(self, authorizer: LambdaAuthorizer, api_id: str) -> None:
        """Check that API Gateway may invoke the function. Raises `NotAuthorised`.

        The authorizer's role decides if it has one, and otherwise the function's own policy.
        """
        if authorizer.role_arn:
            self._require_role(authorizer.role_arn, authorizer.function)
            return
        source = arn_of("execute-api", f"{api_id}/authorizers/{authorizer.authorizer_id}")
        if not may_invoke(self._policy(authorizer.function), authorizer.function, source):
            raise NotAuthorised("API Gateway does not have the permission to invoke it")


def source_value(source: str, asked: Asked) -> str:
    """Return the value of an identity source (`$request.header.Authorization`), empty if it is missing."""
    location = SOURCE.fullmatch(source)
    if location is None:
        return ""
    name = location["name"]
    values = dict[str, Any]()
    match location["where"]:
        case "request.header":
            name = name.lower()
            values = dict(asked.call.headers)
        case "request.querystring":
            values = dict(query_parameters(asked.call.query))
        case "stageVariables":
            values = dict(asked.stage.variables)
        case _:
            values = {**call_values(asked.call), "routeKey": asked.match.route.key.text}
    value = values.get(name)
    return "" if value is None else str(value)


def read_answer(payload: bytes, *, is_simple: bool) -> Answer:
    """Parse the response of an authorizer's function: `{"isAuthorized": true}`, or a policy with a principal.

    Raises:
        Malformed: the response does not fit the authorizer's format;
            `ValueError` if it is not JSON or has an invalid policy.
    """
    answer = json.loads(payload)
    if not isinstance(answer, dict):
        raise Malformed(f"the answer is {answer!r}: expected an object")
    context = answer.get("context") or {}
    if not isinstance(context, dict):
        raise Malformed(f"context is {context!r}: expected an object")
    if is_simple:
        if not isinstance(answer.get("isAuthorized"), bool):
            raise Malformed(f"isAuthorized is {answer.get('isAuthorized')!r}: expected true or false")
        return Answer(answer["isAuthorized"], context)
    document = answer.get("policyDocument")
    principal = answer.get("principalId")
    if not isinstance(document, dict) or not isinstance(principal, str):
        raise Malformed(
            "the response has no policyDocument or principalId, which are required if simple responses are disabled"
        )
    return Answer(Policy.parse(document, "Authorizer"), context, principal)
