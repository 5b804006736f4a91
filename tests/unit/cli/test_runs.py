"""`edgetrain runs`."""

import itertools
from dataclasses import replace

import numpy as np
import pytest

from edgetrain.documents import runs as run_documents
from edgetrain.runs.records import read_run, stop_run
from edgetrain.sdk.runs.results import Result
from edgetrain.server.state.starting import resume_run
from tests.helpers.fakes.federation import PlayedRun, play
from tests.helpers.fakes.programs import SPEC


@pytest.fixture(autouse=True)
def _no_pauses(monkeypatch):
    monkeypatch.setattr("edgetrain.cloud.clouds.LOCAL_PAUSE", 0.0)


@pytest.fixture
def played(federation):
    arn = federation.executions.start("played", "{}")
    return play(federation, arn, {"task": "digits", "rounds": 2})


@pytest.fixture
def going(federation):
    run = PlayedRun.begin(federation, federation.executions.start("going", "{}"), {"task": "digits"})
    run.cohort(1)
    return run


def test_no_runs_yet(edgetrain_, federation):
    assert edgetrain_("runs", "list", "--json").document == {"runs": []}
    plain = edgetrain_("runs", "list")
    assert (plain.code, plain.stdout) == (0, "")
    assert "edgetrain federate" in plain.stderr


def test_list(edgetrain_, played, going):
    listed = run_documents.RunsDocument.model_validate(edgetrain_("runs", "list", "--json").document)
    assert {(run.run_id, run.status, run.model_version) for run in listed.runs} == {
        ("played", "SUCCEEDED", 1),
        ("going", "RUNNING", None),
    }
    table = edgetrain_("runs", "list").stdout
    assert "played" in table
    assert "2/2" in table


def test_show(edgetrain_, played):
    run = run_documents.RunDocument.model_validate(edgetrain_("runs", "show", "played", "--json").document)
    assert [(round_.round, round_.accuracy, round_.loss) for round_ in run.rounds] == [
        (1, 0.5, 0.5),
        (2, 0.9, pytest.approx(0.1)),
    ]
    shown = edgetrain_("runs", "show", "played").stdout
    assert "SUCCEEDED" in shown
    assert "90.0 %" in shown
    assert "UpdateNotFinite" in shown


def test_show_of_a_private_run(edgetrain_, federation):
    arn = federation.executions.start("private", "{}")
    run = PlayedRun.begin(federation, arn, {"task": "digits", "privacy": {"clip_norm": 0.5, "epsilon": 8.0}})
    assert "privacy" not in edgetrain_("runs", "show", "private").stdout
    run.evaluated(1, 0.5, epsilon=3.2)
    assert "epsilon 3.2 at delta 1e-05" in edgetrain_("runs", "show", "private").stdout
    run.publish(0.5)
    assert edgetrain_("runs", "follow", "private").stdout.endswith(", epsilon 3.2 at delta 1e-05\n")


def test_show_of_a_run_that_failed(edgetrain_, going):
    going.fail("QuorumNotReached", "2 of 8 updates were left")
    shown = edgetrain_("runs", "show", "going")
    assert shown.code == 0
    assert "QuorumNotReached" in shown.stdout
    assert "2 of 8 updates were left" in shown.stdout


def test_follow_to_the_end(edgetrain_, federation, going):
    looks = iter([None, lambda: going.evaluated(1, 0.8), lambda: going.publish(0.8)])

    def look():
        step = next(looks, None)
        if step is not None:
            step()

    federation.executions.on_look = look
    outcome = edgetrain_("runs", "follow", "going")
    assert outcome.code == 0
    assert "round 1/10: 3 trained" in outcome.stdout
    assert "model digits version 1" in outcome.stdout


def test_follow_a_run_that_has_stored_nothing_yet(edgetrain_, federation):
    arn = federation.executions.start("fresh", '{"task": "digits"}')
    looks = itertools.count()

    def look():
        if next(looks) == 2:
            play(federation, arn, {"task": "digits", "rounds": 2})

    federation.executions.on_look = look
    outcome = edgetrain_("runs", "follow", "fresh")
    assert (outcome.code, "model digits version 1" in outcome.stdout) == (0, True), outcome.stderr


def test_the_name_of_another_runs_execution_is_no_run(edgetrain_, federation):
    federation.executions.start("fresh", '{"task": "digits", "run_id": "other"}')
    assert "there is no run 'fresh'" in edgetrain_("runs", "follow", "fresh").stderr


def test_follow_json_is_one_document_at_the_end(edgetrain_, played):
    assert edgetrain_("runs", "follow", "played", "--json").document["status"] == "SUCCEEDED"


def test_stop(edgetrain_, federation, going):
    result = edgetrain_("runs", "stop", "going", "--json")
    assert (result.code, result.document["status"], result.document["error"]) == (0, "ABORTED", "RunStopped")
    again = edgetrain_("runs", "stop", "going")
    assert again.code == 2
    assert "not running: its status is ABORTED" in again.sentence


def test_stop_a_run_that_has_stored_nothing_yet(edgetrain_, federation):
    arn = federation.executions.start("fresh", '{"task": "digits"}')
    assert "first step, and its status is RUNNING" in edgetrain_("runs", "show", "fresh").sentence
    assert edgetrain_("runs", "stop", "fresh", "--json").document["execution_arn"] == arn
    assert federation.executions.describe(arn).status == "ABORTED"
    assert "not running: its status is ABORTED" in edgetrain_("runs", "stop", "fresh").sentence


def test_stop_a_run_that_was_just_resumed(edgetrain_, federation, going):
    going.fail("QuorumNotReached", "x")
    arn = resume_run(federation, "going").execution_arn
    assert edgetrain_("runs", "stop", "going").code == 0
    assert federation.executions.describe(arn).status == "ABORTED"


def test_a_run_that_has_succeeded_is_not_stopped(edgetrain_, federation, played):
    assert stop_run(federation, "played") is False
    outcome = edgetrain_("runs", "stop", "played")
    assert outcome.code == 2
    assert "not running: its status is SUCCEEDED" in outcome.sentence


def test_stop_prints_how_to_resume(edgetrain_, going):
    assert "`edgetrain runs resume going`" in edgetrain_("runs", "stop", "going").stderr


def test_resume_of_a_run_that_was_stopped(edgetrain_, federation, going):
    going.evaluated(1, 0.5)
    edgetrain_("runs", "stop", "going")

    def play_on(arn, document):
        assert document["run_id"] == "going"
        federation.state_table.change_run("going", lambda row: row.model_copy(update={"execution_arn": arn}))
        going.arn = arn
        going.evaluated(2, 0.9)
        going.publish(0.9)

    federation.executions.on_start = play_on
    resumed = edgetrain_("runs", "resume", "going", "--json")
    assert resumed.code == 0
    run = run_documents.RunDocument.model_validate(resumed.document)
    assert (run.status, run.execution_arn, len(run.rounds)) == ("SUCCEEDED", going.arn, 2)
    assert going.arn.endswith(":going.2")
    assert resumed.document == edgetrain_("runs", "show", "going", "--json").document


@pytest.mark.parametrize("release", ["0.8.0", None])
@pytest.mark.parametrize(
    "line", ["runs resume played", "federate --task digits", "train --task digits", "plan --task femnist --devices 2"]
)
def test_a_deployment_of_another_release_can_be_read_but_starts_nothing(edgetrain_, federation, played, release, line):
    object.__setattr__(federation, "outputs", replace(federation.outputs, release=release))
    assert edgetrain_("runs", "show", "played").code == 0
    outcome = edgetrain_(*line.split())
    assert outcome.code == 2
    assert "deploy first" in " ".join(outcome.stderr.split())
    assert list(federation.executions.inputs) == [played.arn]


def test_resume_of_a_running_run_follows_it(edgetrain_, federation, going):
    looks = iter([None, None, lambda: going.evaluated(1, 0.8), lambda: going.publish(0.8)])
    federation.executions.on_look = lambda: (next(looks, None) or (lambda: None))()
    outcome = edgetrain_("runs", "resume", "going")
    assert outcome.code == 0
    assert "is already running" in outcome.stderr
    assert "round 1/10: 3 trained" in outcome.stdout
    assert list(federation.executions.inputs) == [going.arn]


def test_resume_of_a_complete_run_prints_its_result(edgetrain_, federation, played):
    result = edgetrain_("runs", "resume", "played", "--json")
    assert (result.code, result.document["status"], result.document["model"]["version"]) == (0, "SUCCEEDED", 1)
    assert "is already complete" in result.stderr
    plain = edgetrain_("runs", "resume", "played")
    assert (plain.code, plain.stdout.count("\n")) == (0, 1)
    assert "run played: 2 rounds, model digits version 1" in plain.stdout
    assert list(federation.executions.inputs) == [played.arn]


def test_resume_of_a_run_that_fails_again(edgetrain_, federation, going):
    going.fail("QuorumNotReached", "2 of 8")

    def fail_again(arn, document):
        federation.state_table.change_run("going", lambda row: row.model_copy(update={"execution_arn": arn}))
        federation.executions.end(arn, "FAILED", "QuorumNotReached", "3 of 8")

    federation.executions.on_start = fail_again
    outcome = edgetrain_("runs", "resume", "going", "--json")
    assert outcome.code == 1
    assert "3 of 8" in outcome.sentence
    assert outcome.document["run_id"] == "going"


def test_following_a_run_that_is_stopped(edgetrain_, federation, going):
    federation.executions.on_look = lambda: federation.executions.stop(going.arn, "stopped elsewhere")
    outcome = edgetrain_("runs", "follow", "going")
    assert outcome.code == 1
    assert "stopped elsewhere" in outcome.sentence


@pytest.mark.parametrize("command", ["show", "follow", "stop", "resume"])
@pytest.mark.parametrize("run", ["nobody", "../etc", "a b"])
def test_an_unknown_run(edgetrain_, federation, command, run):
    outcome = edgetrain_("runs", command, run, "--json")
    assert outcome.code == 2
    assert outcome.document["error"]["code"] == "RunNotFound"
    assert "edgetrain runs list" in outcome.sentence


def test_metrics_of_devices_are_shown_with_what_is_missing(edgetrain_, federation, going):
    going.reported(1, 0.5, left_out={"roof": "it has sent no tally"})
    going.reported(2, 0.9, left_out={"roof": "it has sent no tally"})
    assert "of 50 examples that 2 devices have held out" in edgetrain_("runs", "show", "going").stderr
    going.reported(3, None)
    going.publish(None)
    followed = edgetrain_("runs", "follow", "going")
    assert ["accuracy 90.0 %" in line for line in followed.stdout.splitlines()[1:4]] == [False, True, False]
    assert followed.stderr.count("roof left out of the metrics: it has sent no tally") == 1
    assert "The model of round 3 has no metrics: nobody came." in followed.stderr
    result = Result(read_run(federation, "going"), {}, SPEC, None, None, None, None)
    np.testing.assert_equal(result.history["accuracy"], [0.5, 0.9, np.nan])
