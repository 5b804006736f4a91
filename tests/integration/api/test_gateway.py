"""Errors of API Gateway itself, in addition to the table of bad requests."""

import pytest
import requests

from edgetrain.server.api.openapi import document

LABELS = "/labels/objects"
OPEN = [("GET", "/openapi.json"), ("POST", "/device/enrolment")]


MESSAGES = {401: "Unauthorized", 403: "Forbidden", 404: "Not Found", 429: "Too Many Requests"}


def is_gateways(reply, status):
    """Return whether this is API Gateway's own response, without additions of this project's functions."""
    assert reply.status_code == status, reply.text
    assert reply.json() == {"message": MESSAGES[status]}
    assert reply.headers["Content-Type"] == "application/json"
    return True


@pytest.mark.parametrize(("kind", "status"), [("empty", 401), ("symmetric", 401), ("identity_token", 403)])
def test_a_token_that_is_not_good(api, authorization, kind, status):
    assert is_gateways(api.request("GET", LABELS, headers=authorization(kind)), status)


def test_what_is_public_needs_no_token(api):
    assert api.request("GET", "/openapi.json", headers={}).json()["openapi"].startswith("3.1")


@pytest.mark.parametrize("kind", ["none", "garbage", "basic"])
def test_no_route_but_the_open_ones_takes_a_stranger(api, authorization, kind):
    routes = [(method.upper(), path) for path, methods in document()["paths"].items() for method in methods]
    asked = {(method, path): api.request(method, path, headers=authorization(kind)) for method, path in routes}
    answers = {route: reply.status_code for route, reply in asked.items()}
    for route in OPEN:
        assert answers.pop(route) < 500
    assert {status for (_, path), status in answers.items() if not path.startswith("/device/")} == {401}
    assert {status for (_, path), status in answers.items() if path.startswith("/device/")} <= {401, 403}


def test_the_same_through_the_web_apps_address(api):
    api_below_the_page = f"{api.outputs.require('web_url')}/api"
    assert requests.get(f"{api_below_the_page}{LABELS}", headers=api.authorization, timeout=60).status_code == 200
    assert is_gateways(requests.get(f"{api_below_the_page}{LABELS}", timeout=60), 401)
    assert is_gateways(requests.get(f"{api_below_the_page}/nowhere", headers=api.authorization, timeout=60), 404)


def test_too_many_requests(api, throttled):
    with throttled("GET /labels/{task}"):
        assert is_gateways(api.request("GET", LABELS), 429)
    assert api.request("GET", LABELS).status_code == 200
