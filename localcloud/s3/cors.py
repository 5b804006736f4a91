"""Apply a bucket's CORS rules to requests of web pages from other origins.

Before a browser sends most such requests, it asks for permission with a *preflight*: an OPTIONS request that names the
intended method and headers. S3's API (`api.py`) answers those with `preflight`. It passes every other response through
`with_cors`, as IAM does with its refusals, because a page can read a response only if it has these headers.

The rules are stored with the bucket in moto, the library that imitates S3. The first rule that matches applies. An
`Address` is the request's bucket and key.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

from localcloud.iam.patterns import matches
from localcloud.s3 import objects
from localcloud.s3.addressing import Address
from localcloud.s3.errors import S3Error
from localcloud.wsgi import Reply, Request

#: The request headers on which a response depends, for caches.
VARY = "Origin, Access-Control-Request-Headers, Access-Control-Request-Method"


@dataclass(frozen=True)
class Rule:
    """One CORS rule of a bucket.

    `methods`, `origins` and `headers` are what a request may have. Origins and headers may contain `*` as a wildcard.
    `exposed` are the response's headers that the page may read, and `seconds` is how long a browser may cache the
    answer to a preflight.
    """

    methods: tuple[str, ...]
    origins: tuple[str, ...]
    headers: tuple[str, ...]
    exposed: tuple[str, ...]
    seconds: str | None

    def takes(self, origin: str, method: str, headers: Iterable[str]) -> bool:
        """Return whether the rule allows this origin, this method and all these headers."""
        return (
            method in self.methods
            and any(matches(allowed, origin) for allowed in self.origins)
            and all(any(matches(allowed, header, any_case=True) for allowed in self.headers) for header in headers)
        )

    def answer(self, origin: str, headers: Iterable[str]) -> dict[str, str]:
        """Return the headers that allow a page of `origin` to read the response."""
        allows_any_origin = "*" in self.origins
        allowed = {
            "Access-Control-Allow-Origin": "*" if allows_any_origin else origin,
            "Access-Control-Allow-Methods": ", ".join(self.methods),
            "Vary": VARY,
        }
        # Browsers do not accept credentials together with the origin `*`.
        if not allows_any_origin:
            allowed["Access-Control-Allow-Credentials"] = "true"
        if requested_headers := ", ".join(headers):
            allowed["Access-Control-Allow-Headers"] = requested_headers
        if self.exposed:
            allowed["Access-Control-Expose-Headers"] = ", ".join(self.exposed)
        if self.seconds is not None:
            allowed["Access-Control-Max-Age"] = self.seconds
        return allowed


def preflight(request: Request, address: Address) -> Reply:
    """Answer a preflight request.

    Raises:
        S3Error: the request is not allowed, or its headers are missing.
    """
    origin = request.header("origin")
    method = request.header("access-control-request-method")
    if not origin or not method:
        raise S3Error(400, "BadRequest", "Insufficient information. Origin request header needed.")
    rules = _rules(address)
    if not rules:
        raise S3Error(403, "AccessForbidden", "CORSResponse: CORS is not enabled for this bucket.")
    headers = _asked_headers(request)
    rule = next((rule for rule in rules if rule.takes(origin, method, headers)), None)
    if rule is None:
        raise S3Error(
            403,
            "AccessForbidden",
            "CORSResponse: This CORS request is not allowed. This is usually because the evaluation of Origin, "
            "request method / Access-Control-Request-Method or Access-Control-Request-Headers are not whitelisted by "
            "the resource's CORS spec.",
        )
    return Reply(200, {**rule.answer(origin, headers), "Content-Length": "0"})


def with_cors(request: Request, address: Address, reply: Reply) -> Reply:
    """Add CORS headers to the response if a rule allows the origin."""
    origin = request.header("origin")
    if not origin:
        return reply
    # moto may have added CORS headers. They are dropped, so that only the rules here decide.
    headers = {n: v for n, v in reply.headers.items() if not n.lower().startswith("access-control-")}
    rule = next((rule for rule in _rules(address) if rule.takes(origin, request.method, ())), None)
    return Reply(reply.status, headers if rule is None else {**headers, **rule.answer(origin, ())}, reply.body)


def _asked_headers(request: Request) -> list[str]:
    """Return the names of the headers that a preflight asks to send, in lower case."""
    requested = request.header("access-control-request-headers")
    return [part.strip().lower() for part in requested.split(",") if part.strip()]


def _rules(address: Address) -> list[Rule]:
    """Return the rules of the addressed bucket. A bucket that does not exist has none."""
    bucket: Any = objects.backend().buckets.get(address.bucket)
    return [
        Rule(
            tuple(rule.allowed_methods),
            tuple(rule.allowed_origins),
            tuple(rule.allowed_headers or ()),
            tuple(rule.exposed_headers or ()),
            rule.max_age_seconds,
        )
        for rule in (bucket.cors if bucket is not None else ())
    ]
