"""The steps' metrics: each is recorded once, by the attempt that did the work."""

from collections import defaultdict

import numpy as np
import pytest

from edgetrain.contracts import STARTED_BY, FailRunRequest, PublishModelRequest
from edgetrain.errors import QuorumNotReached, TransientError
from edgetrain.server.rounds.fail_run import fail_run
from edgetrain.server.rounds.publish_model import publish_model
from tests.helpers.rounds.federation import ARN, RUN, Federation


def taken(federation: Federation) -> dict[str, list[float]]:
    """Return `Name`, or `Name reason` -> values since the last call."""
    found: dict[str, list[float]] = defaultdict(list)
    for measure in federation.stores.measures.take():
        found[f"{measure.name} {measure.reason}" if measure.reason else measure.name].append(measure.value)
    return dict(found)


def test_a_whole_run_is_measured(federation: Federation) -> None:
    federation.start(rounds=1, updates_per_tile=3)
    assert taken(federation) == {"StartRunStarted": [1]}
    federation.select()
    clients = federation.cohort()
    federation.train(clients)
    found = taken(federation)
    sizes = [receipt.size for receipt in federation.state_table.receipts(RUN, 1, clients)]
    assert sorted(found["TrainClientBytes"]) == sorted(sizes)
    assert (found["TrainClientTrained"], len(found["TrainClientSeconds"])) == ([1] * 6, 6)
    tiles = federation.seal()
    assert taken(federation) == {"SealRoundSpare": [1], "SealRoundAccepted": [6]}
    for tile in tiles:
        federation.aggregate(tile)
    assert sum(taken(federation)["AggregateTileBytes"]) == sum(sizes)
    federation.close()
    examples = sum(member.num_examples for member in federation.cohort_record().clients)
    assert taken(federation) == {"CloseRoundUpdates": [6], "CloseRoundExamples": [examples]}
    federation.now += 12.5
    federation.evaluate()
    assert taken(federation) == {"EvaluateModelRoundSeconds": [12.5]}
    publish_model(federation.stores, PublishModelRequest(run_id=RUN), clock=federation.clock)
    assert taken(federation) == {"PublishModelPublished": [1]}


def test_a_step_that_finds_its_work_done_measures_nothing(started: Federation) -> None:
    started.play()
    taken(started)
    started.train(started.cohort())
    started.seal()
    started.aggregate()
    started.close()
    started.evaluate()
    assert taken(started) == {}


def test_refused_updates_are_counted_by_their_reason(started: Federation) -> None:
    late, bad, *good = started.cohort()
    taken(started)
    started.train([late], deadline=started.now - 1)
    assert taken(started) == {"TrainClientRefused UpdateLate": [1]}
    started.train(good)
    started.send(bad, started.update(bad, np.float32(np.nan)))
    tiles = started.seal()
    assert taken(started)["SealRoundSpare"] == [0]
    for tile in tiles:
        started.aggregate(tile)
    assert taken(started)["AggregateTileRefused UpdateNotFinite"] == [1]


def test_a_client_that_fails_is_no_refusal(started: Federation) -> None:
    taken(started)

    def fault(_call: int) -> None:
        raise ValueError

    started.programs.program.fault = fault
    with pytest.raises(TransientError):
        started.train(started.cohort()[:2])
    assert taken(started) == {"TrainClientFailed ValueError": [1, 1]}


def test_a_missed_quorum_is_measured_before_it_is_refused(started: Federation) -> None:
    started.train(started.cohort()[:3])
    taken(started)
    with pytest.raises(QuorumNotReached):
        started.seal()
    assert taken(started) == {"SealRoundSpare": [-2]}


def test_where_the_quorum_is_the_whole_cohort_nothing_is_spare(federation: Federation) -> None:
    federation.start(min_clients=6)
    federation.select()
    federation.train(federation.cohort())
    taken(federation)
    federation.seal()
    assert taken(federation) == {"SealRoundAccepted": [6]}


def test_a_closed_round_counts_all_that_it_refused(started: Federation) -> None:
    started.train(started.cohort()[:5])
    for tile in started.seal():
        started.aggregate(tile)
    taken(started)
    started.close()
    found = taken(started)
    assert (found["CloseRoundUpdates"], found["CloseRoundRefused UpdateMissing"]) == ([5], [1])


def test_a_failed_run_is_counted_by_its_error(federation: Federation) -> None:
    fail_run(federation.stores, FailRunRequest(execution_arn=ARN + RUN, error="DataNotFound", cause="no data"))
    assert taken(federation) == {"FailRunFailed DataNotFound": [1], "FailRunRefused": [1]}
    # If an execution that plays a part of a run fails, the execution that waits for it fails next, and is counted.
    part = {"run_id": RUN, STARTED_BY: ARN + RUN}
    fail_run(federation.stores, FailRunRequest(execution_arn=ARN + "part", input=part, error="E", cause="why"))
    assert taken(federation) == {}


@pytest.mark.parametrize(
    ("execution", "error", "is_refused"),
    [
        ("another", "RunInputDiffers", True),
        ("another", "Runtime.ImportModuleError", False),
        (RUN, "DataNotFound", False),  # the data have vanished during the run
    ],
)
def test_only_a_request_that_begins_no_run_counts_as_refused(
    started: Federation, execution: str, error: str, is_refused: bool
) -> None:
    taken(started)
    request = FailRunRequest(execution_arn=ARN + execution, input={"run_id": RUN}, error=error, cause="why")
    fail_run(started.stores, request)
    assert ("FailRunRefused" in taken(started)) == is_refused
