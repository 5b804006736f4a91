"""Every route in the API description answers malformed requests with 4xx, never with 500."""

import copy
import json
from collections.abc import Iterator
from functools import reduce
from itertools import product
from operator import getitem

import pytest

from edgetrain.deployment.handlers.route_entry import Route
from tests.helpers.api.all_routes import WITH_BODY, open_routes, places, status_of
from tests.helpers.api.every_route import BODIES, OPERATIONS, VALUES, event_of, find_valid_body
from tests.helpers.api.serving import serve_route
from tests.helpers.fakes.api import FakeContext

#: The same for query parameters, as they occur in a URL.
WORDS = ("", "%00", "%ff", "%", "..%2fx", "-1", "1e999", "nan", "%5B" * 3000, "9" * 5000, "%D9%A1", "%0d%0aX-Odd:%201")
#: The same for path parts, which API Gateway has decoded.
PARTS = ("\0", "..", "../x", "-1", "9" * 5000, "\u0661", "x\r\nX-Odd: 1", "~~", "a~b~99999", "\x1b[2J")


@pytest.fixture(scope="module")
def routes() -> Iterator[dict[str, Route]]:
    with open_routes() as found:
        yield found


def test_every_route_is_walked(routes: dict[str, Route]) -> None:
    assert routes.keys() == OPERATIONS.keys()


@pytest.mark.parametrize("key", WITH_BODY)
def test_a_malformed_or_oversized_body_is_refused(routes: dict[str, Route], key: str) -> None:
    for name, body in BODIES.items():
        if not body and not OPERATIONS[key]["requestBody"]["required"]:
            continue  # such a route's golden event has no body
        status = status_of(routes, event_of(key, body))
        if key == "POST /plans" and status == 200:  # an object gets the refusal that its run would get
            assert json.loads(serve_route(routes[key])(event_of(key, body), FakeContext())["body"])["refusal"], name
        else:
            assert 400 <= status < 500, name


@pytest.mark.parametrize("key", WITH_BODY)
def test_a_value_of_another_type_is_the_callers_mistake(routes: dict[str, Route], key: str) -> None:
    right = find_valid_body(key)
    for (*above, last), value in product(places(right), VALUES):
        body = copy.deepcopy(right)
        reduce(getitem, above, body)[last] = value
        assert status_of(routes, event_of(key, json.dumps(body).encode())) < 500, (last, value)


@pytest.mark.parametrize("key", OPERATIONS)
def test_an_odd_query_is_refused(routes: dict[str, Route], key: str) -> None:
    assert status_of(routes, event_of(key, rawQueryString="odd=1")) == 400
    named = [parameter["name"] for parameter in OPERATIONS[key].get("parameters", []) if parameter["in"] == "query"]
    for name, word in product(named, WORDS):
        assert status_of(routes, event_of(key, rawQueryString=f"{name}={word}")) < 500, (name, word)


@pytest.mark.parametrize("key", [key for key in OPERATIONS if "{" in key])
def test_an_odd_path_is_refused(routes: dict[str, Route], key: str) -> None:
    right = event_of(key).get("pathParameters") or {"id": "digits~run~1"}
    for name, part in product(right, PARTS):
        assert 400 <= status_of(routes, event_of(key, pathParameters=right | {name: part})) < 500, (name, part)
