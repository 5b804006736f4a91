"""A real run with 300 rounds, 50 in each execution. Only `make test-faults` includes it, because it takes minutes."""

import json

import pytest

from edgetrain import limits
from edgetrain.contracts import STARTED_BY
from edgetrain.federated import hand_over
from edgetrain.runs.following import RunWatcher, follow_run
from edgetrain.runs.records import read_run
from edgetrain.server.state.starting import start_or_resume
from tests.helpers.faults.cloud import FaultyCloud

ROUNDS = 300


# A mark, because the fixtures of a test that skips itself would still start a cloud.
@pytest.mark.skipif("not config.getoption('all_faults')", reason="a run of minutes: make test-faults")
@pytest.mark.timeout(3000)
def test_300_rounds_are_played_by_six_executions(cloud: FaultyCloud) -> None:
    federation = cloud.runs.federation
    given = {"task": "digits", "rounds": ROUNDS, "clients_per_round": 2, "client": {"epochs": 1}, "run_id": "long"}
    started = start_or_resume(federation, given)
    *_, last = follow_run(RunWatcher(federation, started), interval=2)
    assert (last.status, len(last.done)) == ("SUCCEEDED", ROUNDS)
    run = read_run(federation, "long")
    assert (run.status, run.execution_arn, len(run.rounds)) == ("SUCCEEDED", started.execution_arn, ROUNDS)
    lengths = _histories(cloud, started.execution_arn)
    first = lengths.pop(started.execution_arn)
    of_rounds = limits.ROUNDS_PER_EXECUTION * (hand_over.EVENTS_PER_ROUND + hand_over.EVENTS_PER_TILE)
    assert first == hand_over.EVENTS_PER_RUN + of_rounds + 5 * hand_over.EVENTS_PER_HAND_OVER
    assert len(lengths) == 5
    assert all(of_rounds < length <= of_rounds + hand_over.EVENTS_PER_RUN for length in lengths.values())


def _histories(cloud: FaultyCloud, first: str) -> dict[str, int]:
    """Return the number of events of an execution, and of all executions that continue its run."""
    steps = cloud.connection.client("stepfunctions")
    lengths = {}
    machine = cloud.runs.federation.outputs.state_machine_arn
    for page in steps.get_paginator("list_executions").paginate(stateMachineArn=machine):
        for arn in (execution["executionArn"] for execution in page["executions"]):
            given = json.loads(steps.describe_execution(executionArn=arn)["input"])
            if arn == first or given.get(STARTED_BY) == first:
                pages = steps.get_paginator("get_execution_history").paginate(executionArn=arn)
                lengths[arn] = sum(len(events["events"]) for events in pages)
    return lengths
