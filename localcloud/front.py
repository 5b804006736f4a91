"""The front of the embedded cloud: the WSGI application that routes each request to its service.

All of AWS's services share one port here, so the service is read from the request's signature. A request then takes
these steps:

1. Unsigned requests to a public path, such as an HTTP API or the sign-in page, go directly to its handler.
2. A request for another account's resource is forwarded to that account.
3. The *guard*, which is IAM, may refuse it.
4. The service's own `Api` answers it, or moto if the service has none.
5. The *keeper* saves what has changed, before the response is sent.

`cloud.py` creates the `Front`, and registers the services with `serve` and `serve_public`. *moto* is the library that
imitates AWS's services in memory. A service is named as in the credential scope of a signature, such as `states` for
Step Functions, and `service_of` reads that name. A request's *target* is its header `X-Amz-Target`, with which JSON
APIs name the operation.
"""

import logging
import re
from collections.abc import Iterable
from typing import Final, Protocol

from localcloud.identity import service_of
from localcloud.json_api import JSON, Refused
from localcloud.wsgi import Application, Environ, Reply, Request, StartResponse, call

logger = logging.getLogger(__name__)

#: Prefix of `X-Amz-Target` -> service, for requests whose signature does not name it.
TARGETS: Final = {
    "DynamoDB_20120810": "dynamodb",
    "AWSStepFunctions": "states",
    "AWSCognitoIdentityProviderService": "cognito-idp",
}
#: The path that shows whether the cloud is running.
HEALTH: Final = "/_localcloud/health"
#: Paths that always get a 404: moto's administration API, which would reset back ends without the other parts noticing.
CLOSED: Final = ("/moto-api",)
#: A path with this prefix is matched against the public paths even if its request is signed. No service of AWS uses the
#: prefix, and bucket names cannot begin with it.
RESERVED: Final = "/_"


class Api(Protocol):
    """Answers the requests to one service."""

    def answer(self, request: Request) -> Reply: ...


class Guard(Protocol):
    """Decides whether a request may reach its service (by the service's name in signatures)."""

    def refuse(self, service: str, request: Request) -> Reply | None:
        """Return an error response for a request that is not allowed, or None."""
        ...

    def answered(self, service: str) -> None:
        """Note that an allowed request has ended. After one to IAM, the guard drops its cached roles and policies."""
        ...


class Keeper(Protocol):
    """Saves the state of services."""

    def is_changed_by(self, service: str, request: Request) -> bool:
        """Return whether a request may change saved state."""
        ...

    def keep(self, service: str) -> None:
        """Save the service after a change, and return once it is on disk."""
        ...


class Others(Protocol):
    """Reaches the cloud's other accounts."""

    def answer(self, service: str, request: Request) -> Reply | None:
        """Return the response to a request for another account's resource, or None if it is for this account."""
        ...


class Front:
    """A WSGI application: our APIs first, then moto, with an optional guard before them and a keeper after them.

    `health` is the JSON body of the response to `HEALTH`.
    """

    def __init__(
        self,
        moto: Application,
        health: bytes,
        guard: Guard | None = None,
        keeper: Keeper | None = None,
        others: Others | None = None,
    ) -> None:
        self._moto = moto
        self._health = health
        self._guard = guard
        self._keeper = keeper
        self._others = others
        self._apis: dict[str, Api] = {}
        self._public: list[tuple[re.Pattern[str], Api]] = []

    def serve(self, service: str, api: Api) -> None:
        """Register `api` for `service` (its name in signatures)."""
        self._apis[service] = api

    def serve_public(self, path: str, api: Api) -> None:
        """Register `api` for unsigned requests whose whole path matches the regular expression `path`."""
        self._public.append((re.compile(path, re.DOTALL), api))

    def __call__(self, environ: Environ, start_response: StartResponse) -> Iterable[bytes]:
        request = Request(environ)
        try:
            reply = self._answer(request)
        except Exception:
            logger.exception("%s %s failed", request.method, request.path)
            reply = internal_failure()
        return reply.send(start_response)

    def _answer(self, request: Request) -> Reply:
        if request.path == HEALTH:
            return Reply.of(200, self._health, JSON)
        if request.path.startswith(CLOSED):
            return Reply.of(404, b'{"message": "not part of the embedded cloud"}', JSON)
        public = self._public_api(request)
        return self._serve(request) if public is None else public.answer(request)

    def _serve(self, request: Request) -> Reply:
        """Return the service's response, the guard's error, or another account's response."""
        service = self.service(request)
        if self._others is not None and (foreign := self._others.answer(service, request)) is not None:
            return foreign
        if self._guard is None:
            return self._ask_and_keep(service, request)
        refusal = self._guard.refuse(service, request)
        if refusal is not None:
            # An unread body would be taken for the connection's next request.
            request.skip_body()
            return refusal
        try:
            return self._ask_and_keep(service, request)
        finally:
            self._guard.answered(service)

    def _ask_and_keep(self, service: str, request: Request) -> Reply:
        """Return the service's response, once the changes of the request are on disk."""
        is_change = self._keeper is not None and self._keeper.is_changed_by(service, request)
        reply = self._ask(service, request)
        if self._keeper is not None and is_change:
            self._keeper.keep(service)
        return reply

    def _ask(self, service: str, request: Request) -> Reply:
        """Return the response of the service's own API, or else moto's."""
        api = self._apis.get(service)
        if api is not None:
            return api.answer(request)
        # This reads the whole body, and leaves it in memory for moto, with a Content-Length and without chunked
        # encoding.
        request.body()
        return call(self._moto, request.environ)

    def _public_api(self, request: Request) -> Api | None:
        """Return the handler of the first public path that matches, or None if the request is for a service."""
        # A signed request belongs to its service, even if its path looks public, as that of a bucket named `login`
        # does.
        is_reserved = request.path.startswith(RESERVED)
        if not is_reserved and (service_of(request) or request.header("x-amz-target")):
            return None
        return next((api for path, api in self._public if path.fullmatch(request.path)), None)

    def service(self, request: Request) -> str:
        """Return the service of a request: from its signature, else from its target. A request with neither is S3's.

        The result is empty for an unknown target, and for the unsigned requests below that cannot be meant for S3.
        """
        signed = service_of(request)
        if signed:
            return signed
        target = request.header("x-amz-target").split(".", 1)[0]
        if target:
            return TARGETS.get(target, "")
        # Forms are the query protocol of other services, `/latest/` is instance metadata, and browsers ask for the
        # icon.
        is_form = request.header("content-type").startswith("application/x-www-form-urlencoded")
        return "" if is_form or request.path.startswith(("/latest/", "/favicon.ico")) else "s3"


def internal_failure() -> Reply:
    """Return AWS's response to an internal error. The reason is in the log."""
    return Refused("InternalFailure", "the embedded cloud failed: see its log (cloud.log)", 500).reply(JSON)
