"""Start and resume runs. Any number of requests leads to a single execution of a run."""

import json
from datetime import UTC, datetime

import pytest

from edgetrain import keys
from edgetrain.errors import InvalidRunInput, RunInputDiffers, RunNotFound
from edgetrain.ids import is_id
from edgetrain.server.state.run_history import settled
from edgetrain.server.state.starting import resume_run, start_or_resume
from edgetrain.server.validation.inputs import parse_input
from tests.helpers.fakes.federation import ARN, PlayedRun, memory_federation, play

NOON = datetime(2026, 3, 4, 12, 0, 0, tzinfo=UTC)
MINE = {"task": "digits", "run_id": "mine"}


@pytest.fixture
def federation():
    return memory_federation()


def begun(federation, **given):
    """Return a run in progress."""
    started = start_or_resume(federation, MINE | given)
    return PlayedRun.begin(federation, started.execution_arn, MINE | given)


def inputs(federation):
    """Return the inputs of executions by name, in order of start."""
    return {arn.removeprefix(ARN): given for arn, given in federation.executions.inputs.items()}


def outcome_of(started):
    return started.how, started.execution_arn.removeprefix(ARN)


def test_a_run_without_an_id_is_called_as_its_execution(federation):
    started = start_or_resume(federation, {"task": "digits"}, now=NOON)
    assert started.run_id.startswith("digits-20260304-120000-")
    assert outcome_of(started) == ("started", started.run_id)
    assert inputs(federation) == {started.run_id: {"task": "digits"}}
    assert is_id(started.run_id)


def test_the_longest_ids_give_names_that_step_functions_takes(federation):
    assert is_id(start_or_resume(federation, {"task": "t" * 64}, now=NOON).run_id)
    long = {"task": "digits", "run_id": "r" * 64}
    run = PlayedRun.begin(federation, start_or_resume(federation, long).execution_arn, long)
    run.fail("QuorumNotReached", "x")
    name = resume_run(federation, "r" * 64).execution_arn.removeprefix(ARN)
    assert name == "r" * 64 + ".2"
    assert len(name) <= 80


# --- requests for a run in progress join it


def test_two_concurrent_starts_of_a_run_share_its_execution(federation):
    """StartRun has not written anything yet."""
    first, second = (start_or_resume(federation, MINE) for _ in range(2))
    assert outcome_of(first) == outcome_of(second) == ("started", "mine")
    typed_otherwise = start_or_resume(federation, MINE | {"rounds": 10})  # the default value
    assert outcome_of(typed_otherwise) == ("attached", "mine")
    with pytest.raises(RunInputDiffers, match="rounds was 10, now 11"):
        start_or_resume(federation, MINE | {"rounds": 11})
    assert list(inputs(federation)) == ["mine"]


def test_a_run_that_is_being_played_is_joined(federation):
    begun(federation)
    assert (
        outcome_of(start_or_resume(federation, MINE))
        == outcome_of(resume_run(federation, "mine"))
        == ("attached", "mine")
    )
    with pytest.raises(RunInputDiffers, match=r"client\.epochs was None, now 3"):
        start_or_resume(federation, MINE | {"client": {"epochs": 3}})
    assert list(inputs(federation)) == ["mine"]


def test_a_run_with_a_target_that_is_no_longer_valid_continues(federation):
    given = {"target": {"metric": "accuracy", "value": 95}}
    with pytest.raises(InvalidRunInput, match=r"target\.value is 95"):
        start_or_resume(federation, MINE | given)
    assert inputs(federation) == {}
    run = PlayedRun.begin(federation, federation.executions.start("mine", json.dumps(MINE | given)), MINE | given)
    assert outcome_of(start_or_resume(federation, MINE | given)) == ("attached", "mine")
    run.fail("QuorumNotReached", "x")
    assert outcome_of(resume_run(federation, "mine")) == ("started", "mine.2")


def test_two_concurrent_resumes_of_a_run_share_its_execution(federation):
    federation.executions.stop(begun(federation).arn, "x")
    assert [outcome_of(resume_run(federation, "mine")) for _ in range(2)] == [("started", "mine.2")] * 2
    assert outcome_of(start_or_resume(federation, MINE)) == ("attached", "mine.2")


def test_a_run_of_an_earlier_version_is_resumed_without_fields_that_its_functions_do_not_know(federation):
    run = begun(federation)
    run.fail("QuorumNotReached", "x")
    key = keys.run_record("mine")
    record = json.loads(federation.runs.get(key))
    del record["input"]["budget_dollars"]
    federation.runs.objects[key] = [json.dumps(record).encode()]
    resume_run(federation, "mine")
    assert inputs(federation)["mine.2"].keys() == record["input"].keys()


# --- a run that has ended


def test_a_stopped_run_continues_with_the_input_in_its_record(federation):
    run = begun(
        federation, rounds=3, strategy={"name": "fedadam"}, client={"schedule": {"name": "cosine", "final": 0.1}}
    )
    federation.executions.stop(run.arn, "x")
    assert outcome_of(resume_run(federation, "mine")) == ("started", "mine.2")
    assert parse_input(inputs(federation)["mine.2"]) == run.given


@pytest.mark.parametrize("asks", [lambda store: resume_run(store, "mine"), lambda store: start_or_resume(store, MINE)])
def test_every_execution_has_its_own_name(federation, asks):
    run = begun(federation)
    run.fail("QuorumNotReached", "x")
    second = asks(federation)
    # It ended before StartRun could record that, as when the task's data is missing.
    federation.executions.end(second.execution_arn, "FAILED", "DataNotFound", "x")
    third = asks(federation)
    assert (outcome_of(second), outcome_of(third)) == (("started", "mine.2"), ("started", "mine.3"))


def test_a_name_is_counted_on_from_the_execution_that_played_last(federation):
    run = begun(federation)
    run.fail("QuorumNotReached", "x")
    federation.state_table.change_run("mine", lambda row: row.model_copy(update={"execution_arn": ARN + "mine.41"}))
    assert outcome_of(resume_run(federation, "mine")) == ("started", "mine.42")


def test_a_name_that_another_runs_execution_has_is_passed_over(federation):
    federation.executions.start("mine", json.dumps({"task": "digits", "run_id": "yours"}))
    assert outcome_of(start_or_resume(federation, MINE)) == ("started", "mine.2")


@pytest.mark.parametrize("document", ["{}", '{"task": "digits", "rounds": -1}', "[]"])
def test_an_execution_that_will_be_refused_is_not_joined(federation, document):
    federation.executions.start("mine", document)
    assert outcome_of(start_or_resume(federation, MINE)) == ("started", "mine.2")


def test_a_complete_run_is_reported_as_such(federation):
    run = play(federation, start_or_resume(federation, MINE).execution_arn, MINE)
    assert (
        outcome_of(resume_run(federation, "mine"))
        == outcome_of(start_or_resume(federation, MINE))
        == ("complete", "mine")
    )
    del federation.executions.known[run.arn]  # Step Functions deletes executions after 90 days
    assert outcome_of(resume_run(federation, "mine")) == ("complete", "mine")
    with pytest.raises(RunInputDiffers, match="seed was 0, now 1"):
        start_or_resume(federation, MINE | {"seed": 1})


def test_a_run_whose_execution_is_no_longer_known_continues(federation):
    run = begun(federation)
    del federation.executions.known[run.arn]
    assert outcome_of(resume_run(federation, "mine")) == ("started", "mine.2")


def test_a_run_that_was_stopped_before_it_had_a_row_is_resumed(federation):
    run = begun(federation)
    del federation.state_table.run_rows["mine"]
    federation.executions.stop(run.arn, "x")
    assert outcome_of(resume_run(federation, "mine")) == ("started", "mine.2")


@pytest.mark.parametrize("given", [MINE, {"task": "digits", "strategy": {"name": "fedadam"}, "seed": 3}])
def test_a_run_that_has_stored_nothing_is_resumed_with_the_input_as_it_was_typed(federation, given):
    first = start_or_resume(federation, given)
    assert resume_run(federation, first.run_id).execution_arn == first.execution_arn
    federation.executions.stop(first.execution_arn, "x")
    assert outcome_of(resume_run(federation, first.run_id)) == ("started", f"{first.run_id}.2")
    assert inputs(federation)[f"{first.run_id}.2"] == given | {"run_id": first.run_id}


def test_a_run_that_has_stored_nothing_is_resumed_with_its_latest_input(federation):
    for seed in (1, 2):
        federation.executions.stop(start_or_resume(federation, MINE | {"seed": seed}).execution_arn, "x")
    resume_run(federation, "mine", 30)
    assert inputs(federation)["mine.3"] == MINE | {"seed": 2, "rounds": 30}


@pytest.mark.parametrize(
    ("status", "name", "rounds"), [("RUNNING", "mine.2", 30), ("ABORTED", "mine.3", 30), ("FAILED", "mine.3", 3)]
)
def test_added_rounds_that_are_not_recorded_yet_count_unless_they_were_refused(federation, status, name, rounds):
    federation.executions.stop(begun(federation, rounds=3).arn, "x")
    federation.executions.end(resume_run(federation, "mine", 30).execution_arn, status, None, None)
    assert resume_run(federation, "mine").execution_arn == ARN + name
    assert inputs(federation)[name]["rounds"] == rounds


def test_a_run_that_is_resumed_while_its_status_is_read_is_running(federation):
    federation.executions.stop(begun(federation).arn, "x")
    before = federation.state_table.run("mine")
    arn = resume_run(federation, "mine").execution_arn
    federation.state_table.change_run("mine", lambda row: row.model_copy(update={"execution_arn": arn}))
    state = settled(federation.state_table, federation.executions.describe, before)
    assert (state.status, state.row.execution_arn) == ("RUNNING", arn)


@pytest.mark.parametrize("run_id", ["nobody", "../etc", "a b", ""])
def test_there_is_no_such_run(federation, run_id):
    with pytest.raises(RunNotFound, match="edgetrain runs list"):
        resume_run(federation, run_id)


@pytest.mark.parametrize("run_id", [5, "a b", True])
def test_an_invalid_id_starts_nothing(federation, run_id):
    with pytest.raises(InvalidRunInput, match="run_id"):
        start_or_resume(federation, {"task": "digits", "run_id": run_id})
    assert inputs(federation) == {}
