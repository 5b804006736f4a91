"""Long runs continue in new executions. A run that is stopped anywhere and resumed produces identical bytes."""

import hashlib
import json
import threading
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest

from edgetrain import limits
from edgetrain.contracts import STARTED_BY
from edgetrain.documents.runs import RunDocument
from edgetrain.errors import RunInputDiffers, UsageError
from edgetrain.runs.following import RunWatcher, follow_run
from edgetrain.runs.records import read_run_state, stop_run
from edgetrain.server.state.run_history import find_row
from edgetrain.server.state.starting import StartedRun, resume_run, start_or_resume
from localcloud.tests.helpers.waiting import eventually
from tests.helpers.cloud.player import TASK, Player

ROUNDS = 6
GIVEN: dict[str, Any] = {
    "task": TASK,
    "rounds": ROUNDS,
    "clients_per_round": 2,
    "max_concurrency": 2,
    "updates_per_tile": 1,
    "strategy": {"name": "fedadam"},
    "rounds_per_execution": 2,
    "seed": 7,
}
#: The states in which a run is stopped, in order, with the function that holds it there and the events that this holds.
STATES = {
    "StartRun": ("StartRun", "True"),
    "SelectClients": ("SelectClients", "True"),
    "TrainClients": ("TrainClient", "True"),
    "SealRound": ("SealRound", "True"),
    "AggregateUpdates": ("AggregateTile", "True"),
    "CloseRound": ("CloseRound", "True"),
    "EvaluateModel": ("EvaluateModel", "True"),
    "HandOver": ("SelectClients", "event['round'] == 4"),
    "PublishModel": ("PublishModel", "True"),
}


@pytest.fixture(scope="module")
def undisturbed(player: Player) -> RunDocument:
    """Return a run in a single execution."""
    player.data(clients=4, seed=1)
    ended = player.play(run_id="whole-run", **{**GIVEN, "rounds_per_execution": 50})
    assert (ended.status, ended.error) == ("SUCCEEDED", None)
    return player.document("whole-run")


def test_a_run_that_is_handed_over_is_one_run(player: Player, undisturbed: RunDocument) -> None:
    player.data(clients=4, seed=1)
    started = start_or_resume(player.federation, {**GIVEN, "run_id": "handed-over"})
    looks = list(follow_run(RunWatcher(player.federation, started), interval=0.1))
    assert looks[-1].status == "SUCCEEDED"
    assert [round_.round for round_ in looks[-1].done] == list(range(1, ROUNDS + 1))
    run = player.document("handed-over")
    assert (run.status, run.execution_arn) == ("SUCCEEDED", started.execution_arn)
    assert _bytes_of(player, run) == _bytes_of(player, undisturbed)
    parts = list(_parts(player, started))
    assert [part["status"] for part in parts] == ["SUCCEEDED", "SUCCEEDED"]
    played = [_entered(player, arn).count("SelectClients") for arn in (started.execution_arn, *_arns(parts))]
    assert played == [2, 2, 2]


def test_a_run_that_is_stopped_in_each_of_its_states_and_resumed_has_the_same_bytes(
    player: Player, undisturbed: RunDocument, tmp_path_factory: pytest.TempPathFactory
) -> None:
    """A function that was held is released after the stop, so it may still be running during the next execution."""
    player.data(clients=4, seed=1)
    for number, (state, held) in enumerate(STATES.items(), 1):
        with player.hold(*held, tmp_path_factory.mktemp(state)) as wait_until_held:
            if number == 1:
                started = start_or_resume(player.federation, {**GIVEN, "run_id": "stopped-often"})
            else:
                started = _resumed(player, "stopped-often")
                assert started.execution_arn.endswith(f":stopped-often.{number}")
            wait_until_held()
            assert state in _entered(player, started.execution_arn)
            player.steps.stop_execution(executionArn=started.execution_arn, error="Stopped", cause=state)
            ended = player.wait(started.execution_arn)
            assert (ended.status, ended.cause) == ("ABORTED", state)
            parts = [player.wait(arn).status for arn in _arns(_parts(player, started))]
            assert set(parts) <= {"SUCCEEDED", "ABORTED"}
            if state == "HandOver":
                assert parts[-1] == "ABORTED"
    player.wait(_resumed(player, "stopped-often").execution_arn)
    run = player.document("stopped-often")
    assert run.status == "SUCCEEDED"
    assert [round_.round for round_ in run.rounds] == list(range(1, ROUNDS + 1))
    assert _bytes_of(player, run) == _bytes_of(player, undisturbed)
    assert _resumed(player, "stopped-often").how == "complete"


def test_a_run_that_is_stopped_before_it_has_stored_anything_has_the_same_bytes(
    player: Player, undisturbed: RunDocument, tmp_path: Path
) -> None:
    player.data(clients=4, seed=1)
    with player.hold("StartRun", "event['execution_name'] == 'unrecorded'", tmp_path) as wait_until_held:
        start_or_resume(player.federation, {**GIVEN, "run_id": "unrecorded"})
        wait_until_held()
        assert stop_run(player.federation, "unrecorded")
        resumed = _resumed(player, "unrecorded")
        eventually(lambda: find_row(player.federation.state_table, "unrecorded"), "the second execution has the run")
    assert player.wait(resumed.execution_arn).status == "SUCCEEDED"
    run = player.document("unrecorded")
    assert run.execution_arn == resumed.execution_arn
    assert _bytes_of(player, run) == _bytes_of(player, undisturbed)


def test_a_part_that_fails_ends_the_run_with_its_error(player: Player, tmp_path: Path) -> None:
    player.data(clients=4, seed=1)
    with player.held(GIVEN["rounds_per_execution"] + 1, tmp_path) as wait_until_held:
        started = start_or_resume(player.federation, {**GIVEN, "run_id": "part-ends"})
        wait_until_held()
        (part,) = _arns(_parts(player, started))
        player.steps.stop_execution(executionArn=part, error="Broken", cause="by the test")
        assert player.wait(part).status == "ABORTED"
    ended = player.wait(started.execution_arn)
    assert (ended.status, ended.error, ended.cause) == ("FAILED", "Broken", "by the test")
    state = read_run_state(player.federation, "part-ends")
    assert (state.status, state.error, state.cause) == ("FAILED", "Broken", "by the test")
    assert player.wait(_resumed(player, "part-ends").execution_arn).status == "SUCCEEDED"


def test_stopping_a_run_stops_the_execution_that_plays_it(player: Player, tmp_path: Path) -> None:
    player.data(clients=4, seed=1)
    with player.held(2, tmp_path) as wait_until_held:
        started = start_or_resume(player.federation, {**GIVEN, "run_id": "stop-chain", "rounds_per_execution": 1})
        wait_until_held()
        stop_run(player.federation, "stop-chain")
        assert read_run_state(player.federation, "stop-chain").status == "ABORTED"
        (part,) = _arns(_parts(player, started))
        assert player.wait(part).status == "ABORTED"
    assert len(player.document("stop-chain").rounds) == 1


def test_an_execution_that_lost_its_run_hands_nothing_over(player: Player) -> None:
    """Two separate executions of one run: the second one takes over its row, the first one reports that,
    and the run is consistent.
    """
    player.data(clients=4, seed=1)
    given = {**GIVEN, "run_id": "two-raw", "rounds_per_execution": 1, "rounds": 3}
    first = player.start("two-raw", **given)
    eventually(lambda: _entered(player, first).count("SelectClients"), "the first one plays")
    second = player.start("two-raw.raw", **given)
    ended = {arn: player.wait(arn) for arn in (first, second)}
    assert ended[second].status == "SUCCEEDED"
    lost = ended[first]
    assert (lost.status, lost.error) in {("FAILED", "RunTakenOver"), ("SUCCEEDED", None)}
    assert read_run_state(player.federation, "two-raw").status == "SUCCEEDED"
    assert len(player.document("two-raw").rounds) == 3


def test_another_input_is_refused_however_it_is_started(player: Player) -> None:
    player.data(clients=4, seed=1)
    given = {**GIVEN, "run_id": "one-input", "rounds": 1}
    assert player.wait(start_or_resume(player.federation, given).execution_arn).status == "SUCCEEDED"
    words = "run 'one-input' exists and has a different input: seed was 7, now 8"
    with pytest.raises(RunInputDiffers) as caught:
        start_or_resume(player.federation, {**given, "seed": 8})
    assert str(caught.value) == words
    raw = player.play("one-input.raw", **{**given, "seed": 8})
    assert (raw.status, raw.error, raw.cause) == ("FAILED", "RunInputDiffers", words)
    assert read_run_state(player.federation, "one-input").status == "SUCCEEDED"


def test_concurrent_starts_and_resumes_of_a_run_share_one_execution(player: Player) -> None:
    player.data(clients=4, seed=1)
    given = {**GIVEN, "run_id": "shared", "rounds": 2}
    starts = _all_at_once(lambda: start_or_resume(player.federation, given).execution_arn)
    assert len(set(starts)) == 1
    eventually(lambda: find_row(player.federation.state_table, "shared"), "the run is begun")
    _stop_if_it_runs(player, "shared")
    resumed = _all_at_once(lambda: resume_run(player.federation, "shared").execution_arn)
    assert len(set(resumed)) == 1
    assert player.wait(resumed[0]).status == "SUCCEEDED"


def test_two_runs_at_once_do_not_meet(player: Player) -> None:
    player.data(clients=4, seed=1)
    given = GIVEN | {"rounds": 1}
    arns = [player.start(f"beside-{number}", **given) for number in range(2)]
    assert {player.wait(arn).status for arn in arns} == {"SUCCEEDED"}
    first, second = (player.document(f"beside-{number}") for number in range(2))
    assert _bytes_of(player, first) == _bytes_of(player, second)
    assert first.model.version != second.model.version


# --- reading results


def _bytes_of(player: Player, run: RunDocument) -> dict[str, str]:
    """Return the SHA-256 of every global model and state array, computed from the stored objects,
    and of the published version.
    """
    keys_of = [key for round_ in run.rounds for key in (round_.next_global_key, *(array.key for array in round_.state))]
    found = {key.split("/", 2)[2]: hashlib.sha256(player.federation.runs.get(key)).hexdigest() for key in keys_of}
    assert run.model.key is not None
    return found | {"published": hashlib.sha256(player.federation.models.get(run.model.key)).hexdigest()}


def _resumed(player: Player, run_id: str) -> StartedRun:
    return resume_run(player.federation, run_id)


def _parts(player: Player, started: StartedRun) -> Iterator[dict[str, Any]]:
    """List the executions that continue this one's run, in order."""
    machine = player.federation.outputs.state_machine_arn
    listed = player.steps.list_executions(stateMachineArn=machine)["executions"]
    began = player.steps.describe_execution(executionArn=started.execution_arn)["startDate"]
    later = (execution for execution in listed if execution["startDate"] >= began)
    for execution in sorted(later, key=lambda execution: execution["startDate"]):
        described = player.steps.describe_execution(executionArn=execution["executionArn"])
        given = json.loads(described["input"])  # other executions in the cloud may not be runs
        if isinstance(given, dict) and given.get(STARTED_BY) == started.execution_arn:
            yield described


def _arns(parts: Iterable[dict[str, Any]]) -> Iterator[str]:
    return (part["executionArn"] for part in parts)


def _entered(player: Player, arn: str) -> list[str]:
    """Return the states that an execution has entered."""
    pages = player.steps.get_paginator("get_execution_history").paginate(executionArn=arn)
    events = [event for page in pages for event in page["events"]]
    assert len(events) < limits.HISTORY_BUDGET
    return [event["stateEnteredEventDetails"]["name"] for event in events if "stateEnteredEventDetails" in event]


def _stop_if_it_runs(player: Player, run_id: str) -> None:
    with suppress(UsageError):
        stop_run(player.federation, run_id)


def _all_at_once(ask: Callable[[], str], threads: int = 6) -> list[str]:
    """Call a function in several threads, and return the results."""
    together = threading.Barrier(threads)

    def asks(_number: int) -> str:
        together.wait()
        return ask()

    with ThreadPoolExecutor(threads) as pool:
        return list(pool.map(asks, range(threads)))
