"""Run the deployed state machine, from its reviewed template, with fake functions."""

import json
from collections import Counter
from collections.abc import Callable
from typing import Any

import pytest

from localcloud.stepfunctions import check_definition
from localcloud.tests.helpers.fakes.stepfunctions import FUNCTION_ARN, Bench, failed
from localcloud.tests.helpers.resuming import Journals
from tests.helpers.templates.state_machine import PUBLISHED, Rounds, deployed, fails, play


def test_it_is_taken() -> None:
    check_definition(json.dumps(deployed()))


@pytest.mark.parametrize("error", ["Sandbox.Timedout", "ObjectNotFound"])
def test_a_run_fails_if_its_devices_cannot_be_invited(bench: Bench, error: str) -> None:
    rounds = Rounds(bench, devices=1)
    bench.cloud.functions[FUNCTION_ARN + "InviteDevices"] = fails(error)
    outcome = play(bench)
    assert (outcome.status, outcome.error, rounds.calls("SealRound")) == ("FAILED", error, [])


def test_two_rounds(bench: Bench) -> None:
    rounds = Rounds(bench)
    outcome = play(bench)
    assert (outcome.status, outcome.output) == ("SUCCEEDED", PUBLISHED), outcome.cause
    order = [state for state, _ in rounds.seen]
    one_round = [
        "SelectClients",
        *["TrainClient"] * 3,
        "SealRound",
        *["AggregateTile"] * 2,
        "CloseRound",
        "EvaluateModel",
    ]
    assert order == ["StartRun", *one_round, *one_round, "PublishModel", "WriteReport"]
    (start,) = rounds.calls("StartRun")
    assert start == {"execution_arn": outcome.arn, "execution_name": "run", "input": {"task": "digits"}}
    assert rounds.calls("SelectClients") == [{"run_id": "r", "round": 1}, {"run_id": "r", "round": 2}]
    trained = rounds.calls("TrainClient")
    assert sorted(request["batch"]["batch"] for request in trained) == [0, 0, 1, 1, 2, 2]
    assert {"run_id": "r", "round": 1, "batch": {"batch": 0}, "deadline": 1_700_000_600, "attempt": 0} in trained
    assert {"run_id": "r", "round": 1, "tile": 0} in rounds.calls("AggregateTile")[:2]  # a round's tiles run at once
    assert rounds.calls("EvaluateModel") == [{"run_id": "r", "round": 1}, {"run_id": "r", "round": 2}]


@pytest.mark.parametrize(
    ("error", "tries_again"),
    [("DataInvalid", False), ("TransientError", True), ("Surprise", True)],
)
def test_a_batch_that_always_fails_does_not_stop_the_round(bench: Bench, error: str, tries_again: bool) -> None:
    rounds = Rounds(bench)

    def train(request: Any) -> Any:
        if request["batch"]["batch"] == 1 and request["round"] == 1:
            raise failed(error)
        return {}

    bench.cloud.functions[FUNCTION_ARN + "TrainClient"] = rounds.recorded("TrainClient", train)
    outcome = play(bench)
    assert outcome.status == "SUCCEEDED", outcome.cause
    tried = [call for call in rounds.calls("TrainClient") if call["batch"]["batch"] == 1 and call["round"] == 1]
    assert [attempt["attempt"] for attempt in tried] == list(range(len(tried)))
    assert (len(tried) > 1) is tries_again


@pytest.mark.parametrize(("silence", "heartbeat"), [(25, 25), (50, None)])
def test_a_heartbeat_is_used_only_if_it_is_shorter_than_the_wait(
    bench: Bench, silence: int, heartbeat: int | None
) -> None:
    Rounds(bench, rounds=1, devices=1, silence=silence)
    arn = bench.start(deployed(), {"task": "digits"})
    outcome = bench.ended(arn)
    (task,) = (task for task in outcome.details("TaskScheduled") if "waitForTaskToken" in task["resource"])
    assert (outcome.status, task["timeoutInSeconds"], task.get("heartbeatInSeconds")) == ("SUCCEEDED", 50, heartbeat)


@pytest.mark.parametrize(("refusals", "passed"), [(20, 0), (9, 45)], ids=["before the deadline", "after it"])
def test_a_throttled_batch_is_retried_until_the_deadline(bench: Bench, refusals: int, passed: int) -> None:
    rounds = Rounds(bench, rounds=1)
    tries = []

    def train(request: Any) -> Any:
        if request["batch"]["batch"] == 1:
            tries.append(request)
            if len(tries) == refusals:
                bench.clock.advance(passed)
            if passed or len(tries) <= refusals:
                raise failed("Lambda.TooManyRequestsException")
        return {}

    bench.cloud.functions[FUNCTION_ARN + "TrainClient"] = train
    assert play(bench).status == "SUCCEEDED"
    assert len(tries) == (refusals if passed else refusals + 1)
    (sealing,) = rounds.calls("SealRound")
    assert [(one["index"], one["throttled"]) for one in sealing["batches"]] == [(0, False), (1, True), (2, False)]


def test_a_batch_that_fails_after_throttling_does_not_count_as_throttled(bench: Bench) -> None:
    rounds = Rounds(bench, rounds=1)
    errors = ["Lambda.TooManyRequestsException"] * 4

    def train(request: Any) -> Any:
        if request["batch"]["batch"] == 1:
            raise failed(errors.pop() if errors else "DataInvalid")
        return {}

    bench.cloud.functions[FUNCTION_ARN + "TrainClient"] = train
    assert play(bench).status == "SUCCEEDED"
    assert (errors, rounds.calls("SealRound")[0]["batches"][1]) == ([], {})


def test_a_round_without_a_quorum_fails_the_run_by_its_name(bench: Bench) -> None:
    rounds = Rounds(bench)
    bench.cloud.functions[FUNCTION_ARN + "SealRound"] = fails("QuorumNotReached")
    outcome = play(bench)
    assert (outcome.status, outcome.error, outcome.cause) == ("FAILED", "QuorumNotReached", "in one sentence")
    (result,) = rounds.calls("FailRun")
    assert result["error"] == "QuorumNotReached"
    assert json.loads(result["cause"])["errorType"] == "QuorumNotReached"
    assert (result["execution_arn"], result["input"]) == (outcome.arn, {"task": "digits"})


def test_a_tile_that_fails_fails_the_run(bench: Bench) -> None:
    Rounds(bench)
    bench.cloud.functions[FUNCTION_ARN + "AggregateTile"] = fails("UpdateMalformed")
    outcome = play(bench)
    assert (outcome.status, outcome.error) == ("FAILED", "UpdateMalformed")


@pytest.mark.parametrize(("broken", "status"), [(None, "SUCCEEDED"), ("SealRound", "FAILED")])
def test_an_execution_whose_report_cannot_be_written_ends_as_it_would(
    bench: Bench, broken: str | None, status: str
) -> None:
    Rounds(bench)
    bench.cloud.functions[FUNCTION_ARN + "WriteReport"] = fails("DataInvalid")
    if broken:
        bench.cloud.functions[FUNCTION_ARN + broken] = fails("QuorumNotReached")
    outcome = play(bench)
    assert outcome.status == status
    assert (outcome.output, outcome.error) == ((None, "QuorumNotReached") if broken else (PUBLISHED, None))


def test_when_even_fail_run_fails_the_caught_error_is_reported(bench: Bench) -> None:
    Rounds(bench)
    bench.cloud.functions[FUNCTION_ARN + "StartRun"] = fails("InvalidRunInput")
    bench.cloud.functions[FUNCTION_ARN + "FailRun"] = fails("LedgerGone")
    outcome = play(bench)
    assert (outcome.status, outcome.error) == ("FAILED", "InvalidRunInput")
    assert json.loads(outcome.cause or "")["errorMessage"] == "it broke"


def test_batches_that_are_not_there_fail_the_run(bench: Bench) -> None:
    Rounds(bench)
    bench.cloud.objects.clear()
    outcome = play(bench)
    assert (outcome.status, outcome.error) == ("FAILED", "States.ItemReaderFailed")


def test_the_deployed_machine_resumes_at_any_point(
    bench: Bench, opened: Callable[[bytes, Bench], Bench], monkeypatch: pytest.MonkeyPatch
) -> None:
    first = Rounds(bench)
    journals = Journals(bench)
    journals.watch(monkeypatch)
    wanted = play(bench)
    monkeypatch.undo()
    assert len(journals.taken) > 10
    for content in journals.taken:
        rounds = Rounds(bench)
        again = opened(content, bench)
        while again.engine.describe(wanted.arn).stopped is None:
            again.clock.fire(below=60)
        outcome = again.ended(wanted.arn)
        assert (outcome.status, outcome.output) == (wanted.status, wanted.output)
        assert Counter(outcome.kinds) == Counter(wanted.kinds)
        again.engine.close()
        asked = [json.dumps(call, sort_keys=True) for call in rounds.seen]
        assert len(set(asked)) == len(asked)
        assert set(asked) <= {json.dumps(call, sort_keys=True) for call in first.seen}
