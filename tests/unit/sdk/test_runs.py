"""Find and read runs."""

from datetime import UTC, datetime, timedelta

import pytest

from edgetrain import errors, keys
from edgetrain.contracts import ClosedRound, UpdateEntry
from edgetrain.runs import records as runs
from edgetrain.storage.base import write_record
from tests.helpers.fakes.federation import DIGEST, PlayedRun, memory_federation, play


@pytest.fixture
def federation():
    return memory_federation()


@pytest.fixture
def going(federation):
    return PlayedRun.begin(federation, federation.executions.start("going", "{}"), {"task": "digits"})


def test_the_ledger_has_the_end_of_a_run(federation, going):
    going.fail("QuorumNotReached", "2 of 8")
    del federation.executions.known[going.arn]  # Step Functions deletes executions after 90 days
    state = runs.read_run_state(federation, "going")
    assert (state.status, state.error, state.cause) == ("FAILED", "QuorumNotReached", "2 of 8")


def test_one_that_was_aborted_could_not_write_it_down(federation, going):
    federation.executions.end(going.arn, "TIMED_OUT", "States.Timeout", "too long")
    state = runs.read_run_state(federation, "going")
    assert (state.status, state.error, state.cause) == ("TIMED_OUT", "States.Timeout", "too long")


def test_a_run_that_ends_between_two_questions_is_read_once_more(federation, going):
    federation.executions.on_look = lambda: going.publish(0.9)
    assert runs.read_run_state(federation, "going").status == "SUCCEEDED"


@pytest.mark.parametrize(("days", "status"), [(0, "RUNNING"), (89, "RUNNING"), (91, "ABORTED")])
def test_an_unknown_execution_counts_as_running_unless_aws_may_have_deleted_it(federation, going, days, status):
    created_at = (datetime.now(UTC) - timedelta(days=days)).isoformat()
    federation.state_table.change_run("going", lambda row: row.model_copy(update={"created_at": created_at}))
    del federation.executions.known[going.arn]
    assert runs.read_run_state(federation, "going").status == status


@pytest.mark.parametrize(
    ("code", "cause", "kind", "text"),
    [
        ("QuorumNotReached", "2 of 8", errors.QuorumNotReached, "2 of 8"),
        ("UpdateLate", "late", errors.UpdateLate, "late"),
        ("InvalidRunInput", None, errors.InvalidRunInput, "InvalidRunInput"),
        ("States.Timeout", "slow", errors.RunFailed, "States.Timeout: slow"),
        ("Exception", "odd", errors.RunFailed, "Exception: odd"),
        (None, None, errors.RunFailed, "the execution failed without an error message"),
    ],
)
def test_an_executions_error_is_ours_where_it_has_a_class(code, cause, kind, text):
    failure = runs.failure(code, cause)
    assert (type(failure), str(failure)) == (kind, text)


def test_a_round_that_is_closed_and_not_evaluated_has_no_metrics(federation, going):
    going.cohort(1)
    entry = UpdateEntry(client="a", key="k", version_id="v", sha256=DIGEST, num_examples=3)
    closed = ClosedRound(
        round=1,
        base=going.model(0),
        next=going.model(1),
        updates=(entry,),
        refused=(),
        examples=3,
        train_loss=None,
        started_at=1.0,
        closed_at=3.5,
        previous_sha256=entry.sha256,
        cohort_sha256=entry.sha256,
        sealed_sha256=entry.sha256,
    )
    write_record(federation.runs, keys.closed_round("going", 1), closed)
    (round_,) = runs.read_run(federation, "going").rounds
    assert (round_.metrics, round_.accuracy, round_.seconds) == ({}, None, 2.5)
    assert round_.updates[0].num_examples == 3


def test_a_run_that_is_read_is_whole(federation):
    play(federation, federation.executions.start("run", "{}"), {"task": "digits", "rounds": 2})
    run = runs.read_run(federation, "run")
    assert run.model.key == keys.model_file("digits", 1, keys.WEIGHTS_FILE)
    assert run.model.manifest_key in federation.models
    first, second = run.rounds
    assert first.next_global_key == second.global_key == keys.global_model("run", 1)
    assert (run.runs_bucket, run.models_bucket) == ("runs-bucket", "models-bucket")
