"""The golden events of tests/events have exactly the fields that the deployed state machine sends.

Each of a route belongs to a route.
"""

import json
from pathlib import Path

import pytest

from edgetrain.contracts import SiteStep, WakeMessage
from tests.helpers.templates.reading import CENTRAL, EDGE, FEDERATED, SITE, Assembly, short, states

pytestmark = pytest.mark.essential

FOLDER = Path(__file__).parents[1] / "events"
EVENTS = sorted(FOLDER.glob("*.json"))
ROUTES = sorted((FOLDER / "routes").glob("*.json"))


@pytest.mark.parametrize("path", EVENTS, ids=lambda path: path.stem)
def test_an_event_has_the_fields_of_its_states_payload(aws: Assembly, path: Path) -> None:
    state = path.stem.title().replace("_", "")
    machines = {name: one for stack in (FEDERATED, CENTRAL, EDGE) for name, one in states(aws.definition(stack))}
    payload = machines[state]["Parameters"]["Payload"]
    assert {field.removesuffix(".$") for field in payload} == set(json.loads(path.read_text()))


@pytest.mark.parametrize(("function", "state"), [("site_courier", "Ask"), ("site_train", "Train")])
def test_an_event_of_a_site_is_its_states_payload_and_its_contract(sites: Assembly, function: str, state: str) -> None:
    event = json.loads((FOLDER / "site" / f"{function}.json").read_text())
    payload = sites.definition(SITE)["States"][state]["Parameters"]["Payload"]
    assert ({field.removesuffix(".$") for field in payload}, payload["step"]) == (set(event), event["step"])
    assert SiteStep.model_validate(event).model_dump(mode="json", exclude_defaults=True) == event


def test_the_event_that_wakes_a_site_is_its_contract_whole() -> None:
    event = json.loads((FOLDER / "site" / "site_wake.json").read_text())
    assert WakeMessage.model_validate(event).model_dump(mode="json") == event


@pytest.mark.parametrize("path", ROUTES, ids=lambda path: path.stem)
def test_an_event_is_of_the_route_that_calls_its_function(aws: Assembly, path: Path) -> None:
    name = path.stem.title().replace("_", "")
    route = aws.resources(EDGE, "AWS::ApiGatewayV2::Route")[f"Http{name}Route"]["Properties"]
    event = json.loads(path.read_text())
    assert event["routeKey"] == route["RouteKey"]
    assert event["requestContext"]["stage"] == "api"
    asked = event["requestContext"].get("authorizer", {}).get("jwt", {}).get("scopes")
    assert asked == route.get("AuthorizationScopes"), "API Gateway tells the function which scopes the route asks for"
    method, _, template = event["routeKey"].partition(" ")
    path_ = template.format_map(event.get("pathParameters", {}))
    assert event["rawPath"] == event["requestContext"]["http"]["path"] == f"/api{path_}"
    assert event["requestContext"]["http"]["method"] == method


def test_every_route_has_its_event(aws: Assembly) -> None:
    """If devices have their own path to a function, the event of the path for people covers both."""
    names = map(short, aws.template(EDGE)["Resources"])
    routes = {name for name in names if name.endswith("Route") and not name.endswith("ByDeviceRoute")}
    assert {f"Http{path.stem.title().replace('_', '')}Route" for path in ROUTES} == routes
