"""Adapt API Gateway's events to routes.

A route is a plain function from `Request` to `Response` in `edgetrain.server.api`, which knows nothing of Lambda. Each
handler in `lambdas/api/` binds its routes to the stores, and passes them to `serve_routes`:

    stores = Stores()
    handler = serve_routes(ListTasks=partial(list_tasks, stores.models), ...)

This module converts the event and the response, and turns expected errors into HTTP statuses. Each such error has a
*code*, such as `body_invalid`, for which `status_of` returns the status.

People sign in with Cognito, and API Gateway's JWT authoriser puts their token's claims into the event. Devices and
sites pass the Lambda authoriser of `serve_authoriser`. A route's *key* is its method and path, such as `GET /runs`.
"""

import base64
import json
import operator
import os
import time
from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial
from typing import Any, Final

from aws_lambda_powertools import Logger
from aws_lambda_powertools.utilities.typing import LambdaContext
from botocore.exceptions import BotoCoreError, ClientError

from edgetrain import __version__
from edgetrain.aws.telemetry import Measures
from edgetrain.contracts import Contract
from edgetrain.deployment.handlers.lambda_runtime import PROMPT, Handler, Telemetry, client
from edgetrain.deployment.handlers.migration_gate import make_gate
from edgetrain.errors import PictureInvalid, RequestRefused, ServiceBusy, TokenRefused, TransientError
from edgetrain.migrations.protocol.features import RELEASE_HEADER
from edgetrain.server.api.http import CHANGES_TABLE, NO_STORE, OF_SITES, Request, Response
from edgetrain.server.api.messages import ErrorReply, Problem
from edgetrain.server.api.refusals import status_of

Route = Callable[[Request], Response]

JSON: Final = "application/json"


def serve_routes(measures: Measures | None = None, /, **routes: Route) -> Handler:
    """Wrap a function's routes in a Lambda handler for an HTTP API's events (payload 2.0).

    Each keyword is a route's name in `ROUTES` of `edgetrain.server.api.routes`. `measures` collects the routes'
    metrics, if they have any.
    """
    # These are imported late, so that the authoriser starts without them.
    from aws_lambda_powertools import event_handler

    from edgetrain.server.api.routes import ROUTES

    telemetry = Telemetry(measures or Measures())
    answer = make_answerer(telemetry.logger)
    router = event_handler.APIGatewayHttpResolver(debug=False)  # it would otherwise obey a variable, and log events

    def add_route(key: str, route: Route) -> None:
        method, path = key.split()

        @router.route(path, method)
        def respond() -> event_handler.Response[str]:
            reply = answer(route, router.current_event.raw_event)
            return event_handler.Response(reply["statusCode"], body=reply.get("body"), headers=reply["headers"])

    for name, route in routes.items():
        add_route(ROUTES[name].key, route)
        if twin := ROUTES.get(f"{name}ByDevice"):
            add_route(twin.key, route)

    def resolve(event: dict[str, Any]) -> dict[str, Any]:
        # API Gateway has authorised the caller for the route of this key. The router gets that route's path, and not
        # the caller's, which its own patterns might match to another route. No route uses Lambda's context.
        return router.resolve(event | {"rawPath": event["routeKey"].partition(" ")[2]}, LambdaContext())

    return telemetry.observed(resolve)


def make_answerer(logger: Logger) -> Callable[[Route, dict[str, Any]], dict[str, Any]]:
    """Return the function that has a route answer an event.

    Errors of the caller or of a service become responses; any other exception is a bug and becomes Lambda's error.
    The log has the route, the status and the code, but nothing that the caller sent. If the Lambda function has the
    environment variable `CHANGES_TABLE`, calls that change something are recorded in that table with their caller,
    for `GET /changes`.
    """
    from edgetrain.server.api.routes import ROUTES

    without_storage = {route.key for route in ROUTES.values() if "storage_unavailable" not in route.errors}
    table = os.environ.get(CHANGES_TABLE)
    call = _make_recording_caller(table, logger) if table else operator.call
    explain_refusal = make_gate()

    def answer(route: Route, event: dict[str, Any]) -> dict[str, Any]:
        code = None
        try:
            if event.get("routeKey") not in without_storage and (reason := explain_refusal()) is not None:
                raise ServiceBusy(reason, code="storage_unavailable", retry_after=10)
            response = call(route, request_of(event))
        except RequestRefused as error:
            code = error.code
            response = refusal(error.code, str(error), retry_after=error.retry_after)
            # By the release, a device or a site tells whether it was upgraded before this deployment.
            release = {RELEASE_HEADER: __version__} if "/device/" in event.get("routeKey", "") else {}
            response = replace(response, headers={**response.headers, **error.headers, **release})
        except PictureInvalid as error:
            code = error.code
            response = refusal(error.code, str(error))
        # `ServiceBusy` is a `TransientError` with its own code, so it has to be caught first.
        except ServiceBusy as error:
            logger.warning("a service is away", exc_info=True)
            code = error.code
            response = refusal(error.code, str(error), retry_after=error.retry_after)
        except TransientError, ClientError, BotoCoreError:
            logger.exception("a service failed")
            code = "storage_unavailable"
            response = refusal(code, "what is stored cannot be read now", retry_after=5)
        logger.info("answered", extra={"route": event.get("routeKey"), "status": response.status, "code": code})
        return answer_of(response)

    return answer


def _make_recording_caller(table: str, logger: Logger) -> Callable[[Route, Request], Response]:
    """Return a function that calls a route, and does in `table` what the route's declaration asks for.

    A call goes into the record of changes, and a request with an `Idempotency-Key` takes effect once.
    """
    from edgetrain.server.api.changes.recording import Recorder
    from edgetrain.server.api.idempotency import Idempotency
    from edgetrain.server.api.routes import ROUTES
    from edgetrain.server.state.changes import ChangeStore
    from edgetrain.storage.rows import TableRows

    rows = TableRows(client("dynamodb", PROMPT), table)
    recorder = Recorder(
        ChangeStore(rows), ROUTES, time.time, lambda: logger.exception("the result of a change was not recorded")
    )
    repeats = Idempotency(rows, ROUTES, time.time, lambda: logger.exception("the answer to a change was not stored"))
    # The guard against repeats comes around the recorder, so that a repeat is not recorded again.
    return lambda route, request: repeats.call(partial(recorder.call, route), request)


def serve_authoriser(authorise: Callable[[str], Mapping[str, str]]) -> Handler:
    """Wrap a check of the header `Authorization` in a Lambda authoriser of an HTTP API.

    The authoriser has the type REQUEST, payload 2.0 and simple responses. `authorise` takes the header's value, and
    returns who the caller is, which reaches the route as `Request.caller`.

    If a service is unavailable, Lambda reports an error and the caller gets 500: a caller is not refused just because
    the state table did not answer.
    """
    telemetry = Telemetry(Measures())

    def answer(event: dict[str, Any]) -> dict[str, Any]:
        try:
            # API Gateway passes the header's value as the only item of `identitySource`.
            caller = authorise((event.get("identitySource") or [""])[0])
        except TokenRefused as error:
            telemetry.logger.info("refused", extra={"route": event.get("routeKey"), "reason": str(error)})
            return {"isAuthorized": False}
        return {"isAuthorized": True, "context": dict(caller)}

    return telemetry.observed(answer)


def request_of(event: Mapping[str, Any]) -> Request:
    """Convert an event into a request.

    Raises:
        RequestRefused: the body is marked as base64 but is not, or a site calls a route for devices.
    """
    # This is the context that `serve_authoriser` has returned. It is empty for a route without that authoriser.
    caller = event.get("requestContext", {}).get("authorizer", {}).get("lambda") or {}
    # Devices and sites pass the same authoriser, so the routes for devices have to refuse a site here.
    if "site" in caller and OF_SITES not in event.get("routeKey", ""):
        raise RequestRefused(f"this route is for devices: a site has the routes below {OF_SITES}", code="not_a_device")
    body = event.get("body") or ""
    if event.get("isBase64Encoded"):
        try:
            content = base64.b64decode(body, validate=True)
        except ValueError as error:  # API Gateway never sends this, but others may invoke the function
            raise RequestRefused("the event's body is not base64", code="body_invalid") from error
    else:
        # `surrogatepass` keeps a lone surrogate from raising here. The code that parses the body refuses such bytes.
        content = str(body).encode("utf-8", errors="surrogatepass")
    return Request(
        headers={str(name).lower(): str(value) for name, value in (event.get("headers") or {}).items()},
        query=event.get("rawQueryString") or "",
        path=event.get("pathParameters") or {},
        body=content,
        caller=caller,
        claims=_claims(event),
        route=event.get("routeKey", ""),
    )


def refusal(code: str, message: str, *, retry_after: int | None = None) -> Response:
    """Return the response for an error's code, with an `ErrorReply` as its body. `retry_after` is in seconds."""
    headers = {"Cache-Control": NO_STORE}
    if retry_after is not None:
        headers["Retry-After"] = str(retry_after)
    return Response(status_of(code), ErrorReply(error=Problem(code=code, message=message)), headers)


def answer_of(response: Response) -> dict[str, Any]:
    """Convert a response into API Gateway's format."""
    headers = {"X-Content-Type-Options": "nosniff", **response.headers}
    answer: dict[str, Any] = {"statusCode": response.status, "headers": headers, "isBase64Encoded": False}
    if response.body is not None:
        answer["body"] = _json(response.body)
        headers["Content-Type"] = JSON
    return answer


def _claims(event: Mapping[str, Any]) -> Mapping[str, str]:
    """Return the claims from the JWT authoriser; an empty mapping if the route needs no token."""
    authorizer = event.get("requestContext", {}).get("authorizer") or {}
    return authorizer.get("jwt", {}).get("claims") or {}


def _json(body: Any) -> str:
    """Return a response's body as JSON text. Bytes are JSON already, and are passed on unparsed."""
    if isinstance(body, bytes):
        return body.decode("utf-8")
    if isinstance(body, Contract):
        return body.model_dump_json()
    return json.dumps(body, allow_nan=False, separators=(",", ":"))
