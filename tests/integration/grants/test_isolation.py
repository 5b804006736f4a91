"""Check the access of a client's session, with the deployed function and its deployed role."""

import json
from collections.abc import Iterator
from typing import Any

import pytest

from edgetrain import keys
from edgetrain.aws import row_keys
from edgetrain.contracts import Cohort
from edgetrain.importing.client_tests import hold_out
from edgetrain.storage.base import read_record
from tests.helpers.cloud.granted import NAME as RUN
from tests.helpers.cloud.player import TASK, Player
from tests.helpers.cloud.target import in_an_account

#: Replaces a handler: performs the event's request in a session with the event's tags,
#: or without tags in the function's own role.
PROBE = """
import os
import boto3
from botocore.exceptions import ClientError

def handler(event, context):
    keys = {}
    try:
        if event["tags"] is not None:
            given = boto3.client("sts").assume_role(
                RoleArn=event.get("role", os.environ["CLIENT_ROLE_ARN"]),
                RoleSessionName="probe",
                Tags=[{"Key": key, "Value": value} for key, value in event["tags"].items()],
            )["Credentials"]
            keys = {
                "aws_access_key_id": given["AccessKeyId"],
                "aws_secret_access_key": given["SecretAccessKey"],
                "aws_session_token": given["SessionToken"],
            }
        getattr(boto3.client(event["service"], **keys), event["method"])(**event["request"])
    except ClientError as error:
        return error.response["Error"]["Code"]
    return "done"
"""


@pytest.fixture(scope="module")
def played(player: Player, request: pytest.FixtureRequest) -> Player:
    """Return the player after the run `RUN`. In an account it has no device, because the API is not deployed there."""
    if in_an_account():
        player.data(clients=4, seed=11)
        hold_out(player.federation, TASK, share=0.25, seed=0)
        assert player.play(run_id=RUN, rounds=1, clients_per_round=4).status == "SUCCEEDED"
    else:
        request.getfixturevalue("granted")
    return player


class Prober:
    """A state's function that performs requests for the test."""

    def __init__(self, played: Player, state: str) -> None:
        self.lambdas = played.cloud.connection.client("lambda")
        self.name = played.cloud.function_name(state)

    def ask(self, tags: dict[str, str] | None, service: str, method: str, request: Any, **more: str) -> str:
        event = {"tags": tags, "service": service, "method": method, "request": request, **more}
        reply = self.lambdas.invoke(FunctionName=self.name, Payload=json.dumps(event))
        answer = json.loads(reply["Payload"].read())
        assert "FunctionError" not in reply, answer
        return answer


def probers(played: Player, state: str) -> Iterator[Prober]:
    cloud = played.cloud
    cloud.put_code(state, {"handler.py": PROBE})
    yield Prober(played, state)
    cloud.put_back(state)


@pytest.fixture(scope="module")
def trainer(played: Player) -> Iterator[Prober]:
    yield from probers(played, "TrainClient")


@pytest.fixture(scope="module")
def evaluator(played: Player) -> Iterator[Prober]:
    yield from probers(played, "EvaluateModel")


@pytest.fixture(scope="module")
def cohort(played: Player) -> Cohort:
    return read_record(played.federation.runs, keys.cohort(RUN, 1), Cohort)


def tries(played: Player, cohort: Cohort, client: str, run: str = RUN) -> dict[str, tuple[str, str, Any]]:
    """Return requests for one client's data: description -> (service, method, request)."""
    outputs = played.federation.outputs
    member = cohort.member(client)
    assert member is not None
    update = {"Bucket": outputs.runs_bucket, "Key": keys.update(run, 1, client)}
    row = {"PK": {"S": row_keys.dynamo_client(run, client)}, "SK": {"S": row_keys.dynamo_receipt(1)}}
    seal = {"PK": {"S": row_keys.dynamo_round(run, 1)}, "SK": {"S": row_keys.DYNAMO_SEAL}}
    table = {"TableName": outputs.ledger_table}
    return {
        "read its data": ("s3", "get_object", {"Bucket": outputs.data_bucket, "Key": member.key}),
        "read its update": ("s3", "get_object", update),
        # The object already exists: the request is authorised, and then rejected.
        "write its update": ("s3", "put_object", {**update, "Body": "x", "IfNoneMatch": "*"}),
        "read its receipt": ("dynamodb", "get_item", {**table, "Key": row}),
        "write its receipt": (
            "dynamodb",
            "put_item",
            {**table, "Item": row, "ConditionExpression": "attribute_not_exists(PK)"},
        ),
        "read the seal": ("dynamodb", "get_item", {**table, "Key": seal}),
        "write the seal": ("dynamodb", "put_item", {**table, "Item": seal}),
        "read all rows": ("dynamodb", "scan", table),
        "read its rows by a query": (
            "dynamodb",
            "query",
            {**table, "KeyConditionExpression": "PK = :pk", "ExpressionAttributeValues": {":pk": row["PK"]}},
        ),
        "list all data": ("s3", "list_objects_v2", {"Bucket": outputs.data_bucket}),
        "delete its update": ("s3", "delete_object", update),
    }


DENIED = {"AccessDenied", "AccessDeniedException"}
OWN = {
    "read its data": "done",
    "read its update": "done",
    "write its update": "PreconditionFailed",
    "read its receipt": "done",
    "write its receipt": "ConditionalCheckFailedException",
}


def outcomes(prober: Prober, tags: dict[str, str] | None, what: dict[str, tuple[str, str, Any]]) -> dict[str, str]:
    """Return the requests that were not denied, with their results."""
    found = {name: prober.ask(tags, *question) for name, question in what.items()}
    return {name: code for name, code in found.items() if code not in DENIED}


@pytest.mark.essential
@pytest.mark.account("Isolation: client 3 and client 4")
def test_a_session_may_touch_its_own_clients_things_and_nothing_else(
    played: Player, trainer: Prober, cohort: Cohort
) -> None:
    third, fourth = (member.client for member in cohort.clients[2:4])
    tags = {"client": third, "run": RUN}
    assert outcomes(trainer, tags, tries(played, cohort, third)) == OWN
    assert outcomes(trainer, tags, tries(played, cohort, fourth)) == {}


@pytest.mark.account("Isolation: another run")
def test_a_session_of_another_run_may_read_the_clients_data_alone(
    played: Player, trainer: Prober, cohort: Cohort
) -> None:
    client = cohort.clients[0].client
    found = outcomes(trainer, {"client": client, "run": "another"}, tries(played, cohort, client))
    assert found == {"read its data": "done"}


@pytest.mark.account("Isolation: the function's own role")
def test_the_function_itself_may_touch_nothing(played: Player, trainer: Prober, cohort: Cohort) -> None:
    assert outcomes(trainer, None, tries(played, cohort, cohort.clients[0].client)) == {}


@pytest.mark.account("Isolation: no session without its tags")
@pytest.mark.parametrize("tags", [{}, {"client": "c"}, {"run": RUN}, {"client": "c", "run": RUN, "admin": "yes"}])
def test_there_is_no_session_without_both_tags_or_with_others(trainer: Prober, tags: dict[str, str]) -> None:
    assert trainer.ask(tags, "sts", "get_caller_identity", {}) in DENIED


@pytest.mark.account("Isolation: clients' test parts")
def test_a_clients_test_part_is_read_in_its_own_session(played: Player, evaluator: Prober, cohort: Cohort) -> None:
    outputs = played.federation.outputs
    third, fourth = (member.client for member in cohort.clients[2:4])
    data = cohort.clients[2].key.rpartition("/clients/")[0]
    own, others = (
        {"Bucket": outputs.data_bucket, "Key": f"{data}/client-tests/{client}.safetensors"}
        for client in (third, fourth)
    )
    tags = {"client": third, "run": RUN}
    assert evaluator.ask(tags, "s3", "get_object", own) not in DENIED
    assert evaluator.ask(tags, "s3", "get_object", others) in DENIED
    assert evaluator.ask(None, "s3", "get_object", own) in DENIED
    assert outcomes(evaluator, tags, tries(played, cohort, third)) == {"read its data": "done"}
    assert outcomes(evaluator, tags, tries(played, cohort, fourth)) == {}
    assert outcomes(evaluator, None, {"read": tries(played, cohort, third)["read its data"]}) == {}


@pytest.mark.account("Isolation: another function's role")
def test_nobody_assumes_the_role_of_anothers_function(played: Player, trainer: Prober, evaluator: Prober) -> None:
    """`EvaluateModel` must not train for a client, and `TrainClient` must not evaluate."""
    lambdas = played.cloud.connection.client("lambda")
    for prober, other in ((trainer, evaluator), (evaluator, trainer)):
        settings = lambdas.get_function_configuration(FunctionName=other.name)
        role = settings["Environment"]["Variables"]["CLIENT_ROLE_ARN"]
        tags = {"client": "c", "run": RUN}
        assert prober.ask(tags, "sts", "get_caller_identity", {}, role=role) in DENIED
