"""The definition of an HTTP API as plain values, independent of its storage."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cached_property, lru_cache
from typing import Final

DEFAULT: Final = "$default"
ANY: Final = "ANY"


@dataclass(frozen=True)
class Segment:
    """A part of a route's path between slashes: text, `{name}`, or `{name+}` for the rest of the path."""

    text: str
    name: str = ""
    greedy: bool = False

    @property
    def rank(self) -> int:
        """Sort key: a more specific part has a lower rank."""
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
    """A route. `authorization` is NONE, JWT or CUSTOM (others are rejected). A token needs one of the `scopes`."""

    key: RouteKey
    integration_id: str
    authorization: str = "NONE"
    authorizer_id: str | None = None
    scopes: tuple[str, ...] = ()


@dataclass(frozen=True, kw_only=True)
class Cors:
    """The CORS configuration of an API, with the fields of the API."""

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
        return next((route for route in self.routes if route.key.text == DEFAULT), None)


@dataclass(frozen=True)
class Throttle:
    """A rate limit in requests per second, and the maximum burst."""

    rate: float | None = None
    burst: int | None = None


@dataclass(frozen=True, kw_only=True)
class Stage:
    """A stage of an API. `throttles` are by route key, and `default_throttle` applies to all other routes.

    `resets` counts how often the authorizers' cache was reset.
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
