"""The definition of an HTTP API of API Gateway as plain values, independent of its storage.

`catalogue.py` builds these values from the records of moto, the library that stores the APIs. `gateway.py` and its
helpers read them to answer requests. The terms are API Gateway's:

- A *route* matches requests by method and path. Its *integration* is the Lambda function that answers them.
- An *authorizer* decides whether a request may pass. Its *identity sources* say where the credentials are in a
  request, such as `$request.header.Authorization`.
- A *stage* is a deployed `Definition` under a name, with its own rate limits and access log.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cached_property, lru_cache
from typing import Final

#: The key of the route that takes all requests that no other route matches.
DEFAULT: Final = "$default"
#: The method in a route's key that matches every method.
ANY: Final = "ANY"


@dataclass(frozen=True)
class Segment:
    """A part of a route's path between slashes: literal text, `{name}`, or `{name+}` for the rest of the path.

    `text` is the part as it is written. `name` is empty for literal text, and `greedy` is true for `{name+}`.
    """

    text: str
    name: str = ""
    greedy: bool = False

    @property
    def rank(self) -> int:
        """Return 0 for literal text, 1 for `{name}` and 2 for `{name+}`. A lower rank is more specific, and wins."""
        return 2 if self.greedy else int(bool(self.name))


@dataclass(frozen=True)
class RouteKey:
    """A route's key such as `GET /models/{task}` in parts. `$default` has neither method nor path."""

    text: str
    method: str
    path: str
    segments: tuple[Segment, ...]


@lru_cache(maxsize=4096)
def route_key(text: str) -> RouteKey:
    """Parse a route's key.

    Raises:
        ValueError: it is neither `$default` nor a method and a path.
    """
    if text == DEFAULT:
        return RouteKey(text, "", "", ())
    method, _, path = text.partition(" ")
    if not method or not path.startswith("/"):
        raise ValueError(f"route key {text!r}: expected {DEFAULT} or a method and a path, such as GET /models")
    return RouteKey(text, method, path, tuple(map(_segment, path[1:].split("/"))))


def _segment(text: str) -> Segment:
    if not (text.startswith("{") and text.endswith("}")):
        return Segment(text)
    name = text[1:-1]
    return Segment(text, name.removesuffix("+"), name.endswith("+"))


@dataclass(frozen=True, kw_only=True)
class Integration:
    """The function of a route (name or ARN), and its timeout."""

    function: str
    timeout_seconds: float


@dataclass(frozen=True, kw_only=True)
class Authorizer:
    """A JWT authorizer: the issuer, the audience, and the location of the token in a request."""

    issuer: str
    audience: frozenset[str]
    identity_source: str


@dataclass(frozen=True, kw_only=True)
class LambdaAuthorizer:
    """A Lambda authorizer: its function (name or ARN), and the identity sources in a request.

    `is_simple`: the function returns yes or no instead of a policy.
    A response is cached for `ttl_seconds`, for requests with the same values of `sources`.
    The function is invoked with the role `role_arn`; if that is empty, the function's own policy must allow it.
    """

    authorizer_id: str
    function: str
    sources: tuple[str, ...] = ()
    is_simple: bool = False
    ttl_seconds: int = 0
    role_arn: str = ""


@dataclass(frozen=True, kw_only=True)
class Route:
    """A route. The two ids are keys of its `Definition`'s `integrations` and `authorizers`.

    `authorization` is NONE, JWT, or CUSTOM for a Lambda authorizer; others are rejected. If there are `scopes`, a JWT
    needs one of them.
    """

    key: RouteKey
    integration_id: str
    authorization: str = "NONE"
    authorizer_id: str | None = None
    scopes: tuple[str, ...] = ()


@dataclass(frozen=True, kw_only=True)
class Cors:
    """An API's CORS configuration: the allowed `origins`, `methods` and request `headers` of browsers' requests.

    `exposed` are the response headers that scripts may read, and `max_age` is the seconds for which a browser may cache
    a preflight's answer. `credentials` allows requests with cookies.
    """

    origins: tuple[str, ...] = ()
    methods: tuple[str, ...] = ()
    headers: tuple[str, ...] = ()
    exposed: tuple[str, ...] = ()
    max_age: int | None = None
    credentials: bool = False


@dataclass(frozen=True, kw_only=True)
class Definition:
    """A deployed API."""

    routes: tuple[Route, ...]
    integrations: Mapping[str, Integration]
    authorizers: Mapping[str, Authorizer | LambdaAuthorizer]
    cors: Cors | None = None

    @cached_property
    def default_route(self) -> Route | None:
        """Return the route `$default`, or None."""
        return next((route for route in self.routes if route.key.text == DEFAULT), None)


@dataclass(frozen=True)
class Throttle:
    """A rate limit in requests per second, and the maximum burst. None means that the value is not set."""

    rate: float | None = None
    burst: int | None = None


@dataclass(frozen=True, kw_only=True)
class Stage:
    """A stage of an API. `throttles` are by route key, and `default_throttle` applies to all other routes.

    An access log is written if both `log_group` and `log_format` are set. `resets` counts how often the authorizers'
    cache was reset. It is part of the cache's keys, so a reset hides all earlier entries.
    """

    name: str
    definition: Definition
    variables: Mapping[str, str] = field(default_factory=dict)
    default_throttle: Throttle = Throttle()
    throttles: Mapping[str, Throttle] = field(default_factory=dict)
    log_group: str = ""
    log_format: str = ""
    resets: int = 0

    def throttle_of(self, key: str) -> Throttle:
        """Return a route's limits. Missing values are the stage's."""
        of_route = self.throttles.get(key, Throttle())
        rate = self.default_throttle.rate if of_route.rate is None else of_route.rate
        burst = self.default_throttle.burst if of_route.burst is None else of_route.burst
        return Throttle(rate, burst)
