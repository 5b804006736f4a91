"""Routes share functions, and so their rights. None may get one over data that its callers must not reach.

The rights are those of the deployed role behind each route, which tests/infrastructure/grants.md lists.
"""

from fnmatch import fnmatchcase

import pytest

from edgetrain.server.api.routes import ROUTES
from tests.helpers.templates.reading import EDGE, Assembly, grants, text

pytestmark = pytest.mark.essential

DATA = "${DataBucket.Arn}"
RUNS = "${RunsBucket.Arn}"
MODELS = "${ModelsBucket.Arn}"
TABLE = "${LedgerTable.Arn}"
ROUND = f"{RUNS}/runs/a/rounds/00001"
READS_SEALED_SEEDS = f"s3:GetObject {ROUND}/sealed.json"
ASKS_KEEPER = "lambda:InvokeFunction ${KeepMasksFunction.Arn}"
READS_CHANGES = f"dynamodb:Query {TABLE} CHANGES"
#: A request to AWS -> the callers whose routes may make it.
REACHED_BY = {
    # what owners hold or send
    f"s3:GetObject {DATA}/datasets/a/1/clients/b.safetensors": "",
    f"s3:GetObject {DATA}/datasets/a/1/test.safetensors": "",
    f"s3:GetObject {DATA}/datasets/a/1/pictures/b.jpg": "",
    f"s3:GetObject {RUNS}/trainings/a/report.html": "",
    f"s3:GetObject {DATA}/incoming/a.jpg": "contribute review",
    f"s3:GetObject {DATA}/feedback/a/b.jpg": "contribute review device",
    f"s3:DeleteObjectVersion {DATA}/feedback/a/b.jpg": "contribute review",
    f"s3:GetObject {RUNS}/predictions/a/b/answers/0.json": "predict",
    f"s3:GetObject {ROUND}/updates/b.safetensors": "contribute device site",
    f"s3:PutObject {ROUND}/updates/b.safetensors": "contribute device site",
    f"s3:GetObject {ROUND}/tallies/b.json": "contribute device",
    f"dynamodb:Query {TABLE} COUNTS": "",
    f"dynamodb:Query {TABLE} WATCHES#a#1": "",
    # what would undo noise or masks
    f"s3:GetObject {RUNS}/runs/a/noise/seed": "",
    f"s3:GetObject {ROUND}/masks.bin": "",
    f"s3:GetObject {ROUND}/partials/0": "",
    READS_SEALED_SEEDS: "detect runs release",
    ASKS_KEEPER: "fleet",
    f"dynamodb:PutItem {TABLE} PRIVACY": "",
    # models
    f"s3:GetObject {RUNS}/runs/a/globals/00001.safetensors": "contribute device site",
    f"s3:GetObject {MODELS}/models/a/000001/weights.safetensors": "detect runs release device site",
    f"s3:PutObject {MODELS}/models/a/000001/weights.safetensors": "",
    f"s3:PutObject {MODELS}/models/a/served.json": "",
    f"s3:PutObject {MODELS}/programs/a/current.json": "",
    "kms:Sign ${PublisherKey.Arn}": "release",
    f"dynamodb:PutItem {TABLE} ROLLOUTS": "release device",  # a device's failure may halt one
    f"dynamodb:PutItem {TABLE} SCHEDULES": "runs release",
    # A run can promote its model, and a schedule starts runs.
    "states:StartExecution ${TrainingFederatedTraining}": "runs release",
    "states:StartExecution ${PromotionMachine}": "runs release",
    # members
    f"dynamodb:GetItem {TABLE} ENROLMENTS": "anybody",  # by the code that the caller sends
    f"dynamodb:Query {TABLE} ENROLMENTS": "",
    f"dynamodb:PutItem {TABLE} ENROLMENTS": "anybody fleet",
    f"dynamodb:PutItem {TABLE} DEVICES": "anybody fleet site",  # a site that leaves revokes its key
    f"dynamodb:PutItem {TABLE} SITES": "anybody fleet site",
    f"dynamodb:GetItem {TABLE} SITE-WORK#a": "fleet site",
    f"dynamodb:PutItem {TABLE} TICKETS#a": "contribute device site",
    READS_CHANGES: "fleet",
}


def list_callers(name: str) -> set[str]:
    """Return who may use a route: scopes other than `admin`, `device`, `site`, or `anybody`."""
    route = ROUTES[name]
    if route.for_devices:
        return {"device" if "not_a_device" in route.errors else "site"}
    scopes = set(route.scopes) - {"admin", "openid"}
    # These two are in every person's token, so a route for a role lets them pass API Gateway, and then refuses them.
    if {"not_an_admin", "not_an_operator", "not_a_reviewer"} & set(route.errors):
        scopes -= {"detect", "contribute"}
    return scopes or {"anybody"}


@pytest.fixture(scope="module")
def rights(aws: Assembly) -> dict[str, set[str]]:
    """Return route -> the grants of the role that answers it."""

    def follow(reference: object, kind: str) -> dict:
        return aws.resources(EDGE, kind)[text(reference).partition("${")[2].removesuffix("}").removesuffix(".Arn")]

    def read_rights(name: str) -> set[str]:
        route = aws.resources(EDGE, "AWS::ApiGatewayV2::Route")[f"Http{name}Route"]
        integration = follow(route["Properties"]["Target"], "AWS::ApiGatewayV2::Integration")
        role = follow(integration["Properties"]["IntegrationUri"], "AWS::Lambda::Function")["Properties"]["Role"]
        attached = [
            policy
            for policy in aws.resources(EDGE, "AWS::IAM::Policy").values()
            if text(role).replace(".Arn", "") in map(text, policy["Properties"]["Roles"])
        ]
        return grants(follow(role, "AWS::IAM::Role")).union(*map(grants, attached))

    return {name: read_rights(name) for name in ROUTES}


def find_routes(rights: dict[str, set[str]], request: str) -> set[str]:
    return {name for name, allowed in rights.items() if any(fnmatchcase(request, grant) for grant in allowed)}


@pytest.mark.parametrize("request_", REACHED_BY)
def test_a_right_is_only_behind_the_routes_of_its_callers(rights, request_):
    callers = set().union(*map(list_callers, find_routes(rights, request_)))
    assert callers == set(REACHED_BY[request_].split())


def test_no_route_can_both_read_the_seeds_of_masks_and_have_them_decrypted(rights):
    assert not find_routes(rights, READS_SEALED_SEEDS) & find_routes(rights, ASKS_KEEPER)


def test_a_route_that_can_find_entries_of_the_record_of_changes_writes_nothing(rights):
    actions = {grant.split()[0] for name in find_routes(rights, READS_CHANGES) for grant in rights[name]}
    assert {action for action in actions if not action.startswith(("logs:", "xray:"))} == {
        *("s3:GetObject", "s3:ListBucket"),
        *("dynamodb:GetItem", "dynamodb:BatchGetItem", "dynamodb:Query"),
    }


def test_only_the_routes_that_sign_can_sign(rights):
    assert find_routes(rights, "kms:Sign ${PublisherKey.Arn}") == {"RollOutModel", "RollBackModel", "SetScheduleStages"}
