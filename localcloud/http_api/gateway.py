"""Serve HTTP APIs: answer unsigned requests through the functions of their routes, as API Gateway does.

A request is matched to a route, counted against its rate limit, authorised, and passed to the route's function. Each of
these steps may end it with the gateway's own response, by raising `_Ended`. CORS headers and the access log are added
in either case.

`cloud.py` gives `HttpApis.answer` the requests below `PREFIX`, and a CloudFront distribution calls `answer_host`.
*Unsigned* means without an AWS signature. The other terms are API Gateway's. A *stage* is a deployed version of an API,
and a *route* is a method with a path. A route's *integration* names its Lambda function, and its *authorizer* checks
the caller, by a JWT or by another function. A `Call` is the request without its body, and the *event* is the JSON that
the function gets.

A request passes through `answer_host`, `_reply`, `_routed`, `_served` and `_invoked`, each of which calls the next.
"""

import json
import logging
import time
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from concurrent.futures import TimeoutError as Late
from dataclasses import dataclass, field, replace
from threading import BoundedSemaphore
from typing import Any, Final, Protocol

from localcloud import limits
from localcloud.functions import InvocationError, Result
from localcloud.http_api import cors
from localcloud.http_api.access_log import AccessLog, call_values, known_values, line
from localcloud.http_api.catalogue import find_stage
from localcloud.http_api.definition import DEFAULT, Authorizer, Integration, LambdaAuthorizer, Route, Stage
from localcloud.http_api.events import Admitted, Call, make_event, read_call
from localcloud.http_api.lambda_authorizers import Asked, FindPolicy, LambdaAuthorizers, RequireRole
from localcloud.http_api.permissions import may_invoke, source_arn
from localcloud.http_api.replies import MESSAGES, Malformed, gateway_reply, read_answer
from localcloud.http_api.routing import Match, select
from localcloud.http_api.throttling import Throttles
from localcloud.http_api.tokens import FindKeys, Refused, authorise
from localcloud.iam.credentials import about
from localcloud.iam.resource_policies import function_policy
from localcloud.public_hosts import APIS
from localcloud.server import THREADS
from localcloud.wsgi import Reply, Request

logger = logging.getLogger(__name__)

#: Path prefix of the APIs: `/_api/ID`, followed by the path on the API's own host in AWS.
PREFIX: Final = f"{APIS}/"
#: A regular expression for all these paths, which the cloud serves without asking for a signature.
PUBLIC: Final = rf"{PREFIX}[\s\S]*"
#: Maximum number of functions that run for requests at once, including those whose request has timed out.
INVOCATIONS: Final = 512
#: Maximum number of concurrent requests, like an account's limit for functions; others receive 503 immediately.
#: Each holds one of the server's threads, and the remaining ones serve the functions' own requests.
WAITING: Final = THREADS // 2
#: How much of a function's error is quoted in the logs.
REASON_CHARACTERS: Final = 1000
#: `_read` stops reading an oversized body after this many bytes.
DISCARDED_BYTES: Final = 64 * limits.MIB

#: Gets an API's id and a request's path. Returns the stage with the rest of the path, or None.
FindStage = Callable[[str, str], tuple[Stage, str] | None]


class Invoker(Protocol):
    """Invokes functions: `localcloud.functions.Executor`."""

    def invoke(self, function: str, payload: bytes) -> Result: ...


class _Ended(Exception):
    """Ends a request with the gateway's own response of this status.

    The `reason` goes only to the logs. The client gets API Gateway's standard message for the status.
    """

    def __init__(self, status: int, reason: str = "", headers: Mapping[str, str] | None = None) -> None:
        super().__init__(reason)
        self.status = status
        self.reason = reason
        self.headers = headers or {}


@dataclass
class _Progress:
    """Facts about a request that become known while it is answered, for the access log.

    `match` has its route, and `caller` what the authorizer knows of the caller. `values` are further variables of the
    log's format, by their names after `$context.`.
    """

    match: Match | None = None
    caller: Mapping[str, Any] = field(default_factory=dict)
    values: dict[str, Any] = field(default_factory=dict)


class HttpApis:
    """Answers requests to the HTTP APIs of this cloud. Thread-safe, without long-held locks."""

    def __init__(
        self,
        executor: Invoker,
        find_keys: FindKeys,
        access_log: AccessLog,
        require_role: RequireRole,
        *,
        stages: FindStage = find_stage,
        policy: FindPolicy = function_policy,
        throttles: Throttles | None = None,
    ) -> None:
        """`find_keys` returns an issuer's public keys, `stages` a deployed stage, and `policy` a function's policy.

        `require_role` checks the permission of an authorizer to invoke its function through a role.
        """
        self._executor = executor
        self._find_keys = find_keys
        self._log = access_log
        self._stages = stages
        self._policy = policy
        self._throttles = throttles or Throttles()
        self._request_slots = BoundedSemaphore(WAITING)
        # Functions run in these threads, so that a request can time out while its function continues.
        self._threads = ThreadPoolExecutor(INVOCATIONS, thread_name_prefix="http-api")
        self._authorizers = LambdaAuthorizers(self._run, policy, require_role)

    def answer(self, request: Request) -> Reply:
        """Answer a request to `/_api/ID/...`."""
        api_id, slash, rest = request.encoded_path.removeprefix(PREFIX).partition("/")
        return self.answer_host(api_id, request, slash + rest)

    def answer_host(self, api_id: str, request: Request, path: str | None = None) -> Reply:
        """Answer a request as the API's own host does: `https://API_ID.execute-api.REGION.amazonaws.com`.

        For callers that already have the request, such as a distribution with the API as its origin.
        `path` begins with the stage and is percent-encoded, as clients send it (`/api/labels/objects`);
        the default is the request's own. Headers, query, body and the client's address come from the request.
        """
        path = (request.encoded_path if path is None else path) or "/"
        stage_and_path = self._stages(api_id, path)
        name = stage_and_path[0].name if stage_and_path else ""
        call = read_call(api_id, name, request, path)
        if stage_and_path is None:
            return _finished(gateway_reply(404), call, None)
        stage, rest = stage_and_path
        progress = _Progress()
        started = time.perf_counter()
        try:
            reply = self._reply(call, request, stage, rest, progress)
        except Exception:
            logger.exception("%s %s failed", call.method, call.path)
            reply = _finished(gateway_reply(500), call, None)
        if stage.log_group and stage.log_format:
            milliseconds = round((time.perf_counter() - started) * 1000)
            self._write_log(call, stage, progress, reply, milliseconds)
        return reply

    def close(self) -> None:
        """Write pending access logs. The executor ends functions that still run."""
        self._threads.shutdown(wait=False, cancel_futures=True)
        self._log.close()

    # --- one request

    def _reply(self, call: Call, request: Request, stage: Stage, path: str, progress: _Progress) -> Reply:
        """Return the function's response or the gateway's own, with the CORS headers. `path` is without the stage."""
        settings = stage.definition.cors
        try:
            reply = self._routed(call, request, stage, path, progress)
            if settings is not None:
                reply = replace(reply, headers=cors.without_cors(reply.headers))
        except _Ended as end:
            if end.reason:
                progress.values.setdefault("integrationErrorMessage", end.reason)
            if end.status >= 500:
                reason = end.reason or progress.values.get("authorizer.error", "")
                logger.warning("%s %s: %d: %s", call.method, call.path, end.status, reason)
            # The gateway answers a preflight request itself only if no route takes it.
            if end.status == 404 and call.method == "OPTIONS" and settings is not None:
                asks = call.headers.get("access-control-request-method", "")
                headers = cors.preflight_headers(settings, call.headers.get("origin", ""), asks)
                return _finished(Reply(204, headers), call, None)
            reply = gateway_reply(end.status, end.headers)
            progress.values |= dict.fromkeys(("error.message", "error.messageString"), MESSAGES[end.status])
        return _finished(reply, call, cors.reply_headers(settings, call.headers.get("origin", "")))

    def _routed(self, call: Call, request: Request, stage: Stage, path: str, progress: _Progress) -> Reply:
        """Check the request's size, find its route, apply the limits on rate and concurrency, and serve it."""
        _check_size(call, request)
        match = progress.match = select(stage.definition, call.method, path)
        if match is None:
            raise _Ended(404)
        route = match.route
        if not self._throttles.allows(call.api_id, stage.name, route.key.text, stage.throttle_of(route.key.text)):
            raise _Ended(429)
        if not self._request_slots.acquire(blocking=False):
            raise _Ended(503, f"{WAITING} requests are under way")
        try:
            return self._served(call, request, stage, path, match, progress)
        finally:
            self._request_slots.release()

    def _served(
        self, call: Call, request: Request, stage: Stage, path: str, match: Match, progress: _Progress
    ) -> Reply:
        """Authorise the request, and return the response of the route's function."""
        route = match.route
        # `about` returns the request's condition keys, such as its time and source address.
        asked = Asked(call=call, stage=stage, match=match, path=path, about=about(request))
        authorised = self._authorised(asked, request, progress)
        progress.caller = {} if authorised is None else authorised.in_log()
        integration = stage.definition.integrations.get(route.integration_id)
        if integration is None:
            raise _Ended(500, f"route {route.key.text} has no integration")
        event = make_event(
            call,
            _read(request),
            route_key=route.key.text,
            parameters=match.parameters,
            variables=stage.variables,
            authorised=authorised,
        )
        self._check_permission(call, route, integration)
        return self._invoked(integration, json.dumps(event, separators=(",", ":")).encode(), progress)

    def _authorised(self, asked: Asked, request: Request, progress: _Progress) -> Admitted | None:
        """Return the caller whom the route's authorizer has admitted, or None if the route is open to all.

        Raises:
            _Ended: the authorizer has refused the request, or its kind is not supported.
        """
        route = asked.match.route
        if route.authorization == "NONE":
            return None
        authorizer = asked.stage.definition.authorizers.get(route.authorizer_id or "")
        try:
            if route.authorization == "CUSTOM" and isinstance(authorizer, LambdaAuthorizer):
                return self._authorizers.admit(authorizer, asked)
            if route.authorization == "JWT" and isinstance(authorizer, Authorizer):
                return authorise(
                    authorizer,
                    route.scopes,
                    headers=asked.call.headers,
                    query=request.query,
                    find_keys=self._find_keys,
                    now=time.time(),
                )
        except Refused as refused:
            progress.caller = refused.known
            progress.values["authorizer.error"] = refused.reason
            challenge = {"www-authenticate": refused.challenge} if refused.challenge else {}
            raise _Ended(refused.status, headers=challenge) from refused
        raise _Ended(500, f"route {route.key.text} is authorised by {route.authorization}, which is not supported")

    def _check_permission(self, call: Call, route: Route, integration: Integration) -> None:
        """Raise `_Ended` with 500 unless the function's resource policy lets this route invoke it."""
        key = route.key
        # `$default` is the route that takes whatever no other route matches. It has no method and no path.
        if key.text == DEFAULT:
            sources = [source_arn(call.api_id, call.stage, DEFAULT, "")]
        else:
            # For a route with the method ANY, the function's policy may name either that or the request's own method.
            sources = [source_arn(call.api_id, call.stage, method, key.path) for method in (call.method, key.method)]
        policy = self._policy(integration.function)
        if not any(may_invoke(policy, integration.function, source) for source in sources):
            raise _Ended(500, f"API Gateway does not have the permission to invoke {integration.function}")

    def _invoked(self, integration: Integration, event: bytes, progress: _Progress) -> Reply:
        """Invoke the function, and convert its answer into a response. Any failure is raised as `_Ended`."""
        started = time.perf_counter()
        try:
            result = self._run(integration.function, event, integration.timeout_seconds)
        except Late as late:
            raise _Ended(503, f"the function takes more than {integration.timeout_seconds:g} s") from late
        except InvocationError as error:
            progress.values["integrationStatus"] = error.status
            # An event that is too large for Lambda stays 413, a throttled function becomes 503, and all else 500.
            raise _Ended({413: 413, 429: 503}.get(error.status, 500), error.message) from error
        finally:
            progress.values["integrationLatency"] = round((time.perf_counter() - started) * 1000)
        progress.values |= {"integrationStatus": 200, "integration.requestId": result.request_id}
        if result.function_error is not None:
            message = result.payload.decode("utf-8", "replace")[:REASON_CHARACTERS]
            raise _Ended(500, f"the function failed: {message}")
        try:
            reply = read_answer(result.payload)
        except Malformed as error:
            raise _Ended(500, f"the function's answer is malformed: {error}") from error
        progress.values["integration.status"] = reply.status
        return reply

    def _run(self, function: str, event: bytes, seconds: float) -> Result:
        """Invoke a function and wait for the given time.

        Raises `InvocationError`, or `Late` (a `TimeoutError`) while the function continues.
        """
        running = self._threads.submit(self._executor.invoke, function, event)
        try:
            return running.result(seconds)
        except Late:
            # This only prevents a call that is still queued. A function that has started continues, as on AWS.
            running.cancel()
            raise

    def _write_log(self, call: Call, stage: Stage, progress: _Progress, reply: Reply, milliseconds: int) -> None:
        values = {
            **call_values(call),
            **known_values(progress.values, progress.caller),
            "responseLatency": milliseconds,
            "responseLength": reply.headers.get("Content-Length", 0),
            "routeKey": progress.match.route.key.text if progress.match else None,
            "status": reply.status,
        }
        self._log.write(stage.log_group, line(stage.log_format, values))


def _check_size(call: Call, request: Request) -> None:
    """Reject headers or a body above the limits of HTTP APIs. A body of unknown length is counted while it is read."""
    size = len(call.method) + len(call.path) + len(call.query) + len(call.protocol)
    size += sum(len(name) + len(value) for name, value in call.headers.items())
    if size > limits.HTTP_API_HEADER_BYTES:
        raise _Ended(431)
    length = call.headers.get("content-length", "")
    if length.isdigit() and int(length) > limits.HTTP_API_PAYLOAD_BYTES:
        _read(request)  # discards the body, and raises 413


def _read(request: Request) -> bytes:
    """Read the whole body.

    A body above the limit is also read, up to a point:
    a client that is still sending when the connection closes does not see the response.

    Raises:
        _Ended: 413, if the body is too large.
    """
    pieces = []
    size = 0
    for piece in request.chunks():
        size += len(piece)
        if size <= limits.HTTP_API_PAYLOAD_BYTES:
            pieces.append(piece)
        elif size > DISCARDED_BYTES:
            break
    if size > limits.HTTP_API_PAYLOAD_BYTES:
        raise _Ended(413)
    return b"".join(pieces)


def _finished(reply: Reply, call: Call, more: Mapping[str, str] | None) -> Reply:
    """Return a response with the request's id and `more` headers, and without its body if the method is HEAD."""
    body = () if call.method == "HEAD" else reply.body
    return replace(reply, headers={**reply.headers, **(more or {}), "apigw-requestid": call.request_id}, body=body)
