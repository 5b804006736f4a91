"""Nothing in today's templates makes CloudFormation refuse to update the stacks of release 0.8.

The stacks are updated one after the other, so each new one has to suit the old ones that follow it.
"""

import json
import re
from collections.abc import Iterator
from typing import Any

import pytest

from tests.helpers.releases import read_released_file
from tests.helpers.templates.reading import EDGE, KEEPER, STACKS, Assembly

Templates = dict[str, dict[str, Any]]


@pytest.fixture(scope="module")
def released() -> Templates:
    """Return the templates by their stacks. That release has a keeper only on request, and no snapshot of it."""
    return {
        stack: json.loads(read_released_file("0.8", f"tests/infrastructure/snapshots/{stack}.json"))
        for stack in STACKS
        if stack != KEEPER
    }


def list_resources(template: dict[str, Any], kind: str) -> Iterator[tuple[str, dict[str, Any]]]:
    return ((name, one["Properties"]) for name, one in template["Resources"].items() if one["Type"].startswith(kind))


def test_every_export_that_is_imported_stays_as_it_is(aws: Assembly, released: Templates) -> None:
    imported = set(re.findall(r'"Fn::ImportValue": "([^"]+)"', json.dumps(released)))
    assert len(imported) == 13
    for export in imported:
        stack, key = export.split(":")
        assert aws.raw_template(stack)["Outputs"].get(key) == released[stack]["Outputs"][key]
    assert "ExportsOutputFnGetAttKeepMasksFunctionCC7E4111Arn9EC4F7D5" in aws.raw_template(KEEPER)["Outputs"]


def test_no_resource_changes_its_type(aws: Assembly, released: Templates) -> None:
    for stack, template in released.items():
        today = aws.raw_template(stack)["Resources"]
        for name in template["Resources"].keys() & today.keys():
            assert today[name]["Type"] == template["Resources"][name]["Type"], name


def test_every_route_keeps_its_logical_id(aws: Assembly, released: Templates) -> None:
    """Under another id it would be created before the old one is deleted, and an API has each key only once."""
    before, today = (
        {route["RouteKey"]: name for name, route in list_resources(template, "AWS::ApiGatewayV2::Route")}
        for template in (released[EDGE], aws.raw_template(EDGE))
    )
    assert len(before) > 60
    assert before.items() <= today.items()


@pytest.mark.parametrize(("kind", "fixed"), [("Api", "ProtocolType"), ("Stage", "StageName")])
def test_the_api_keeps_its_url(aws: Assembly, released: Templates, kind: str, fixed: str) -> None:
    before, today = (
        [(name, one[fixed]) for name, one in list_resources(template, f"AWS::ApiGatewayV2::{kind}")]
        for template in (released[EDGE], aws.raw_template(EDGE))
    )
    assert before == today != []


def test_a_custom_resource_keeps_its_id_and_its_function(aws: Assembly, released: Templates) -> None:
    today = aws.raw_template(EDGE)["Resources"]
    ((name, before),) = list_resources(released[EDGE], "Custom::")
    assert today[name]["Properties"]["ServiceToken"] == before["ServiceToken"]
    # A change of these would replace the function, and so change the token's value.
    function, _ = before["ServiceToken"]["Fn::GetAtt"]
    for resources in (today, released[EDGE]["Resources"]):
        assert not resources[function]["Properties"].keys() & {"FunctionName", "PackageType"}


def test_a_parameter_that_stays_has_the_same_default(aws: Assembly, released: Templates) -> None:
    """`cdk deploy` would keep the former name, which Systems Manager may no longer have."""
    for stack, template in released.items():
        today = aws.raw_template(stack)["Parameters"]
        for name in template["Parameters"].keys() & today.keys():
            assert today[name]["Default"] == template["Parameters"][name]["Default"]
