"""Select the route of an HTTP API of API Gateway for a request's method and path.

`gateway.py` calls `select` for each request. A `Definition` is a deployed API. A route's `key`, such as
`GET /runs/{id}`, has a method and *segments*, the parts of its path between slashes. A segment is literal text, a
parameter `{name}`, or the *greedy* `{name+}`, which takes the rest of the path. `$default` catches all other requests.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from urllib.parse import unquote

from localcloud.http_api.definition import ANY, Definition, Route, Segment


@dataclass(frozen=True)
class Match:
    """A route, and the decoded values of its path parameters."""

    route: Route
    parameters: Mapping[str, str]


def select(definition: Definition, method: str, path: str) -> Match | None:
    """Return the most specific route for a request, else `$default`, else None.

    `path` is percent-encoded, without the stage, and begins with a slash; its parts are decoded separately.
    A final slash is significant: `/labels/` is not `/labels`. Text takes precedence over `{name}`,
    and that over `{name+}`, from left to right. After that, the request's method takes precedence over ANY.
    """
    parts = path[1:].split("/")
    best = min(_matches(definition.routes, method, parts), key=lambda match: match[0], default=None)
    if best is not None:
        return best[1]
    return None if definition.default_route is None else Match(definition.default_route, {})


def _matches(
    routes: Iterable[Route], method: str, parts: list[str]
) -> Iterable[tuple[tuple[tuple[int, ...], bool], Match]]:
    """Yield each route that matches, after the key by which it is ranked: the smallest key wins.

    That key has the ranks of the route's segments, and then whether its method is ANY. The rank is 0 for text, 1 for
    `{name}`, and 2 for `{name+}`. `parts` is the request's path, split at its slashes.
    """
    for route in routes:
        key = route.key
        # This also skips `$default`, which has no method, and no segments for `_parameters`.
        if key.method not in {method, ANY}:
            continue
        parameters = _parameters(key.segments, parts)
        if parameters is not None:
            ranks = tuple(segment.rank for segment in key.segments)
            yield (ranks, key.method == ANY), Match(route, parameters)


def _parameters(segments: tuple[Segment, ...], parts: list[str]) -> dict[str, str] | None:
    """Return the path parameters if the path matches, else None."""
    # Each segment needs one part. Only a greedy last segment can take more.
    greedy = segments[-1].greedy
    if len(parts) < len(segments) or (len(parts) > len(segments) and not greedy):
        return None
    parameters = {}
    for position, segment in enumerate(segments):
        part = "/".join(parts[position:]) if segment.greedy else parts[position]
        # A segment with a name is a parameter, which matches any part but an empty one.
        if segment.name:
            if not part:
                return None
            parameters[segment.name] = unquote(part)
        elif segment.text != unquote(part):
            return None
    return parameters
