"""Observability of a run: metrics, log lines, alarms and the dashboard in its cloud."""

import json
import time
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from edgetrain.cloud.logs import LogReader, choose, log_groups
from edgetrain.documents.runs import RunDocument
from tests.helpers.cloud.player import PATIENCE_SECONDS, Player

NAMESPACE = "EdgetrainFederated"
ROUNDS = 2
COHORT = 4


@pytest.fixture(scope="module")
def run(player: Player) -> RunDocument:
    player.data(clients=6, seed=2)
    ended = player.play(run_id="observed", rounds=ROUNDS, clients_per_round=COHORT, min_clients=3)
    assert (ended.status, ended.error) == ("SUCCEEDED", None)
    return player.document("observed")


def lines_of(player: Player, state: str, message: str, count: int) -> list[dict[str, Any]]:
    """Return `count` log lines of the run, once they have arrived."""
    connection = player.cloud.connection
    reader = LogReader(connection.client("logs"), choose(log_groups(connection), state), since=time.time() - 3600)
    found: list[dict[str, Any]] = []
    end = time.monotonic() + PATIENCE_SECONDS
    while len(found) < count and time.monotonic() < end:
        texts = [line.message for line in reader.read() if line.message.startswith("{")]
        found += [line for line in map(json.loads, texts) if line.get("run_id") == "observed" and message in str(line)]
        time.sleep(0.1)
    return found


def test_the_lines_of_a_client_name_run_round_and_client(player: Player, run: RunDocument) -> None:
    lines = lines_of(player, "TrainClient", "client trained", ROUNDS * COHORT)
    assert {(line["round"], line["client"]) for line in lines} == {
        (document.round, update.client) for document in run.rounds for update in document.updates
    }
    for line in lines:
        assert line["service"] == "train_client"
        assert line["xray_trace_id"].startswith("1-")
        assert line["function_request_id"]


def test_what_the_functions_measured_can_be_asked_of_cloudwatch(player: Player, run: RunDocument) -> None:
    lines = lines_of(player, "EvaluateModel", "EvaluateModelRoundSeconds", ROUNDS)  # the last metric of a run
    result = [line["EvaluateModelRoundSeconds"][0] for line in lines]
    assert result == pytest.approx([document.seconds for document in run.rounds], abs=0.01)
    metrics = player.cloud.connection.client("cloudwatch")
    names = {
        metric["MetricName"]
        for page in metrics.get_paginator("list_metrics").paginate(Namespace=NAMESPACE)
        for metric in page["Metrics"]
    }
    assert {"TrainClientBytes", "TrainClientColdStart", "SealRoundSpare", "CloseRoundUpdates"} <= names
    now = datetime.now(UTC)
    answer = metrics.get_metric_statistics(
        Namespace=NAMESPACE,
        MetricName="EvaluateModelRoundSeconds",
        Dimensions=[{"Name": "service", "Value": "evaluate_model"}],
        StartTime=now - timedelta(hours=1),
        EndTime=now + timedelta(minutes=1),
        Period=7200,
        Statistics=["SampleCount", "Maximum"],
    )["Datapoints"]
    assert sum(datapoint["SampleCount"] for datapoint in answer) >= ROUNDS  # other tests' runs are included
    assert max(datapoint["Maximum"] for datapoint in answer) >= max(result) - 0.01


def test_alarms_and_dashboard_refer_to_deployed_resources(player: Player) -> None:
    client = player.cloud.connection.client
    alarms = {alarm["AlarmName"]: alarm for alarm in client("cloudwatch").describe_alarms()["MetricAlarms"]}
    (failed,) = (alarm for name, alarm in alarms.items() if "RunFailed" in name)
    arn = player.federation.outputs.state_machine_arn
    (counted,) = (query["MetricStat"]["Metric"] for query in failed["Metrics"] if query["Id"] == "failed")
    assert counted["Dimensions"] == [{"Name": "StateMachineArn", "Value": arn}]
    (name,) = (dashboard["DashboardName"] for dashboard in client("cloudwatch").list_dashboards()["DashboardEntries"])
    body = json.loads(client("cloudwatch").get_dashboard(DashboardName=name)["DashboardBody"])
    drawn = json.dumps(body)
    assert arn in drawn
    assert player.cloud.function_name("TrainClient") in drawn
    (status,) = (widget["properties"]["alarms"] for widget in body["widgets"] if widget["type"] == "alarm")
    assert {alarm["AlarmArn"] for alarm in alarms.values()} == set(status)
