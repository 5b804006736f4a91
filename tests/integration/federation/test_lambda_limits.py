"""Runs in a new account, which has ten concurrent executions, and with functions that were idle in a VPC."""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from edgetrain import keys
from edgetrain.cli.doctor.account import Wanted, of_the_account
from edgetrain.cli.failures import explained
from edgetrain.cloud.outputs import read_outputs
from edgetrain.cloud.ticks import invoke_tick
from localcloud.inactive_functions import TAG
from localcloud.tests.helpers.waiting import eventually
from tests.helpers.cloud.player import PATIENCE_SECONDS, Player
from tests.helpers.cloud.session import deployed_cloud

QUOTA = 10
CLIENTS = 14
ALL_AT_ONCE = {"rounds": 1, "clients_per_round": CLIENTS, "max_concurrency": CLIENTS}
#: Functions train, and then keep their share of the quota until the round's deadline.
LINGERING = """
import time

train = real_handler.handler

def before(event):
    def linger(event, context):
        reply = train(event, context)
        time.sleep(max(0, event['deadline'] - time.time()))
        return reply

    real_handler.handler = linger
"""


@pytest.fixture(scope="module")
def player(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Player]:
    with deployed_cloud(tmp_path_factory.mktemp("new-account"), lambda_concurrency=QUOTA) as cloud:
        made = Player.with_program(cloud)
        made.data(clients=CLIENTS, seed=2)
        yield made


def test_the_defaults_work_in_a_new_account(player: Player) -> None:
    findings = of_the_account(player.cloud.connection, Wanted())
    concurrency = next(finding for finding in findings if finding.what == "lambda concurrency")
    assert (concurrency.level, concurrency.found.partition(";")[0]) == ("ok", "10 of 10 unreserved")
    assert player.play(run_id="defaults").status == "SUCCEEDED"
    assert [(len(one.updates), one.refused) for one in player.document("defaults").rounds] == [(10, ())] * 10
    assert len(json.loads(player.federation.runs.get(keys.batches("defaults", 1)))) == 7
    assert player.play(run_id="defaults", rounds=11).status == "SUCCEEDED", "the same input continues the run"


def test_a_throttled_tick_is_left_to_its_rule(player: Player) -> None:
    connection = player.cloud.connection
    functions = connection.client("lambda")
    name = read_outputs(connection)["RunSchedulesFunction"]
    functions.put_function_concurrency(FunctionName=name, ReservedConcurrentExecutions=0)
    try:
        with pytest.raises(functions.exceptions.TooManyRequestsException) as raw:
            functions.invoke(FunctionName=name)
        invoke_tick(connection, "RunSchedules")
    finally:
        functions.delete_function_concurrency(FunctionName=name)
    assert str(explained(raw.value)).startswith("all concurrent Lambda executions of the account are in use")


def has_waiting_batch(player: Player, arn: str) -> bool:
    """Return whether a batch of an execution has used up its retries, and has entered its loop."""
    for map_run in player.steps.list_map_runs(executionArn=arn)["mapRuns"]:
        for batch in player.steps.list_executions(mapRunArn=map_run["mapRunArn"])["executions"]:
            if "WaitForCapacity" in str(player.steps.get_execution_history(executionArn=batch["executionArn"])):
                return True
    return False


def test_throttled_clients_train_when_there_is_room(player: Player, tmp_path: Path) -> None:
    with player.hold("TrainClient", "True", tmp_path):
        arn = player.start(run_id="patient", **ALL_AT_ONCE)
        eventually(lambda: has_waiting_batch(player, arn), "a batch waits for capacity", PATIENCE_SECONDS, pause=1)
    ended = player.wait(arn)
    (round_,) = player.document("patient").rounds
    assert (ended.status, len(round_.updates), round_.refused) == ("SUCCEEDED", CLIENTS, ())
    events = player.steps.get_execution_history(executionArn=ended.arn, maxResults=1_000)["events"]
    entered = (event.get("stateEnteredEventDetails", {}) for event in events)
    (sealing,) = (state["input"] for state in entered if state.get("name") == "SealRound")
    assert '"throttled":true' in sealing


def test_clients_that_are_throttled_until_the_deadline_are_named(player: Player) -> None:
    with player.faulty("TrainClient", LINGERING):
        ended = player.play(run_id="throttled", round_timeout_seconds=30, min_clients=1, **ALL_AT_ONCE)
    assert ended.status == "SUCCEEDED"
    (round_,) = player.document("throttled").rounds
    throttled = [refusal for refusal in round_.refused if refusal.error == "ClientThrottled"]
    assert len(throttled) == CLIENTS - QUOTA
    assert "raise the account's quota" in throttled[0].message
    report = player.federation.runs.get(next(iter(player.federation.runs.keys("runs/throttled/reports/"))))
    assert b"ClientThrottled" in report


def test_runs_wait_for_inactive_functions(player: Player) -> None:
    """One function of each kind: the first, those in both maps, and the one that records a failure."""
    functions = player.cloud.connection.client("lambda")
    arns = []
    for state in ("StartRun", "TrainClient", "AggregateTile", "FailRun"):
        network = {"SubnetIds": ["subnet-1"], "SecurityGroupIds": ["sg-1"]}
        name = player.cloud.function_name(state)
        arns.append(functions.update_function_configuration(FunctionName=name, VpcConfig=network)["FunctionArn"])
        functions.tag_resource(Resource=arns[-1], Tags={TAG: "1"})
    failing = player.start(run_id="wrong", clients_per_round=CLIENTS + 1)
    ended = player.play(run_id="woken", rounds=1, clients_per_round=2, min_clients=2)
    assert ended.status == "SUCCEEDED"
    assert "Lambda.ResourceNotReadyException" in str(player.steps.get_execution_history(executionArn=ended.arn))
    refused = player.wait(failing)
    assert (refused.error, (refused.cause or "").partition(":")[0]) == ("InvalidRunInput", "clients_per_round is 15")
    assert [functions.get_function_configuration(FunctionName=arn)["State"] for arn in arns] == ["Active"] * 4
