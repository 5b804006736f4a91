"""`edgetrain federate`: start a run and follow it."""

import json
from dataclasses import replace

import pytest

from edgetrain.documents import runs as run_documents
from edgetrain.importing.task_data import import_data
from edgetrain.runs import following
from edgetrain.tasks.partition import Split
from edgetrain.tasks.registry import get_task
from tests.helpers.fakes.federation import PlayedRun, play


@pytest.fixture(autouse=True)
def _no_pauses(monkeypatch):
    monkeypatch.setattr("edgetrain.cloud.clouds.LOCAL_PAUSE", 0.0)


@pytest.fixture
def succeeding(federation):
    federation.executions.on_start = lambda arn, document: play(federation, arn, document)
    return federation


def only_input(federation):
    (document,) = federation.executions.inputs.values()
    return document


def ends_at_once(federation):
    """Make every execution end immediately, so that a test fails instead of waiting if one starts unexpectedly."""
    return lambda arn, _document: federation.executions.end(arn, "FAILED", "RunFailed", "it should not have started")


def test_a_run_is_followed_with_a_plain_line_for_each_round(edgetrain_, succeeding):
    outcome = edgetrain_("federate", "--task", "digits", "--rounds", "2", "--run-id", "mine")
    assert outcome.code == 0
    lines = outcome.stdout.splitlines()
    assert lines[0] == "run mine"
    assert lines[1] == "round 1/2: 2 trained, 1 refused, 20 examples, loss 0.5000, accuracy 50.0 %, 1.5 s"
    assert lines[2] == "round 2/2: 3 trained, 0 refused, 30 examples, loss 0.1000, accuracy 90.0 %, 1.5 s"
    assert lines[3] == "run mine: 2 rounds, model digits version 1 (accuracy 0.9000, loss 0.1000)"
    assert len(lines) == 4
    assert "edgetrain models download digits" in outcome.stderr
    assert "\x1b" not in outcome.stdout + outcome.stderr


def test_json_is_the_run_and_the_lines_go_elsewhere(edgetrain_, succeeding):
    outcome = edgetrain_("federate", "--task", "digits", "--rounds", "2", "--run-id", "mine", "--json")
    assert outcome.code == 0
    run = run_documents.RunDocument.model_validate(outcome.document)
    assert (run.run_id, run.status, run.model.version) == ("mine", "SUCCEEDED", 1)
    assert [round_.accuracy for round_ in run.rounds] == [0.5, 0.9]
    assert [refusal.client for refusal in run.rounds[0].refused] == ["client-002"]
    assert "round 2/2" in outcome.stderr


def test_only_given_fields_are_sent(edgetrain_, succeeding):
    edgetrain_("federate", "--task", "digits")
    assert only_input(succeeding) == {"task": "digits"}


def test_options_of_the_step_reach_their_fields(edgetrain_, succeeding):
    words = "--strategy fedadam --steps 7 --optimizer adam --proximal-mu 0.01 --clip-norm 1.5"
    assert edgetrain_("federate", "--task", "digits", *words.split()).code == 0
    assert only_input(succeeding) == {
        "task": "digits",
        "strategy": {"name": "fedadam"},
        "client": {"steps": 7, "optimizer": "adam", "proximal_mu": 0.01, "clip_norm": 1.5},
    }


def test_an_option_for_devices_is_named_in_a_run_without_them(edgetrain_, succeeding):
    outcome = edgetrain_("federate", "--task", "digits", "--device-wait", "60")
    assert (outcome.code, only_input(succeeding)["device_wait_seconds"]) == (0, 60)
    assert "device_wait_seconds (--device-wait) has no effect" in outcome.stderr


@pytest.mark.parametrize("shared", [None, "shared"])
def test_promote_says_if_no_endpoint_will_answer(edgetrain_, succeeding, monkeypatch, shared):
    deployed = replace(succeeding, outputs=replace(succeeding.outputs, shared_endpoint=shared))
    monkeypatch.setattr("edgetrain.cloud.federation.connect", lambda _connection: deployed)
    outcome = edgetrain_("federate", "--task", "digits", "--promote")
    assert (outcome.code, only_input(succeeding)["promote"]) == (0, True)
    assert ("No endpoint will answer" in outcome.stderr) == (shared is None)


def test_every_option_reaches_its_field(edgetrain_, succeeding):
    words = (
        "--rounds 3 --clients-per-round 5 --strategy fedavg --server-learning-rate 0.5 --weighting uniform "
        "--target loss=0.2"
    )
    words += " --seed 9 --run-id r --epochs 2 --batch-size 8 --learning-rate 0.05 --min-clients 4 --round-timeout 60"
    outcome = edgetrain_("federate", "--task", "digits", *words.split(), "--max-concurrency", "2")
    assert outcome.code == 0
    assert only_input(succeeding) == {
        "task": "digits",
        "rounds": 3,
        "clients_per_round": 5,
        "strategy": {"name": "fedavg", "server_learning_rate": 0.5, "weighting": "uniform"},
        "target": {"metric": "loss", "value": 0.2},
        "seed": 9,
        "run_id": "r",
        "client": {"epochs": 2, "batch_size": 8, "learning_rate": 0.05},
        "min_clients": 4,
        "round_timeout_seconds": 60,
        "max_concurrency": 2,
    }


def test_options_are_stronger_than_the_file(edgetrain_, succeeding, tmp_path):
    file = tmp_path / "run.json"
    file.write_text(json.dumps({"task": "digits", "rounds": 20, "client": {"epochs": 5, "batch_size": 10}}))
    edgetrain_("federate", "--input", str(file), "--rounds", "2", "--epochs", "1")
    assert only_input(succeeding) == {"task": "digits", "rounds": 2, "client": {"epochs": 1, "batch_size": 10}}


def test_the_input_may_come_from_standard_input(edgetrain_, succeeding):
    assert edgetrain_("federate", "--input", "-", stdin='{"task": "digits"}').code == 0
    assert only_input(succeeding) == {"task": "digits"}


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_notepad_and_powershell_save_an_input_with_a_mark(edgetrain_, succeeding, tmp_path, encoding):
    file = tmp_path / "run.json"
    file.write_text('{"task": "digits", "rounds": 2.0}', encoding=encoding)
    assert edgetrain_("federate", "--input", str(file)).code == 0
    assert only_input(succeeding) == {"task": "digits", "rounds": 2}


def test_target_without_a_metric_is_accuracy(edgetrain_, succeeding):
    edgetrain_("federate", "--task", "digits", "--target", "0.95")
    assert only_input(succeeding)["target"] == {"metric": "accuracy", "value": 0.95}


@pytest.mark.parametrize(
    ("file", "message"),
    [
        ("{", "run.json is not JSON: line 1, column 2: Expecting property name"),
        ('{"task": "digits",}', "run.json is not JSON: line 1, column 18: Illegal trailing comma"),
        ("[]", "is not a JSON object: expected a run's input"),
        ("{}", "the task is missing"),
        ('{"task": "digits", "rouns": 3}', "rouns is not a field"),
        ('{"task": "digits", "client": 3}', "client is 3"),
    ],
)
def test_a_file_that_is_wrong(edgetrain_, federation, tmp_path, file, message):
    federation.executions.on_start = ends_at_once(federation)
    path = tmp_path / "run.json"
    path.write_text(file)
    outcome = edgetrain_("federate", "--input", str(path), "--epochs", "1")
    assert outcome.code == 2
    assert message in outcome.sentence
    assert federation.executions.inputs == {}


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (("--input", "nowhere.json"), "nowhere.json cannot be read: No such file"),
        (("--task", "digits", "--rounds", "0"), "rounds is 0"),
        (
            ("--task", "digits", "--min-clients", "11", "--clients-per-round", "10"),
            "min_clients: expected at most clients_per_round (10)",
        ),
        (("--task", "digits", "--strategy", "magic"), "strategy.name is 'magic'"),
        (("--task", "digits", "--target", "high"), "--target is 'high': expected METRIC=VALUE"),
        (("--task", "digits", "--target", "accuracy=nan"), "--target is 'accuracy=nan': expected METRIC=VALUE"),
        (("--task", "digits", "--target", "95"), "target.value is 95: expected a share from 0 to 1"),
        (("--task", "digits", "--target", "accuracy=x%"), "--target is 'accuracy=x%': expected METRIC=VALUE"),
        (("--task", "digits", "--run-id", "a b"), "run_id is 'a b'"),
        ((), "the task is missing"),
    ],
)
def test_a_mistake_is_reported_before_anything_starts(edgetrain_, federation, words, message):
    federation.executions.on_start = ends_at_once(federation)
    outcome = edgetrain_("federate", *words, "--json")
    assert outcome.code == 2
    assert message in outcome.document["error"]["message"]
    assert federation.executions.inputs == {}


def test_what_only_the_cloud_can_know_is_the_users_mistake_too(edgetrain_, federation):
    def refuse(arn, document):
        federation.executions.end(arn, "FAILED", "InvalidRunInput", "clients_per_round is 50: expected at most 20")

    federation.executions.on_start = refuse
    outcome = edgetrain_("federate", "--task", "digits", "--clients-per-round", "50", "--json")
    assert outcome.code == 2
    assert outcome.document["error"] == {
        "code": "InvalidRunInput",
        "message": "clients_per_round is 50: expected at most 20",
    }


@pytest.mark.parametrize(("error", "code"), [("TaskNotBuilt", 2), ("QuorumNotReached", 1), ("States.Runtime", 1)])
def test_a_run_that_fails_ends_with_its_typed_error(edgetrain_, federation, error, code):
    def fail(arn, document):
        run = PlayedRun.begin(federation, arn, document)
        run.evaluated(1, 0.5)
        run.fail(error, "because")

    federation.executions.on_start = fail
    result = edgetrain_("federate", "--task", "digits", "--json")
    assert result.code == code
    assert (result.document["status"], result.document["error"], result.document["cause"]) == (
        "FAILED",
        error,
        "because",
    )
    assert len(result.document["rounds"]) == 1
    assert "because" in result.sentence

    plain = edgetrain_("federate", "--task", "digits")
    assert plain.code == code
    assert "because" in plain.sentence


def test_a_refused_execution_does_not_speak_for_the_run_of_that_id(edgetrain_, federation):
    """Another client starts a run with the same id and another input just before this execution does."""

    def refuse(arn, document):
        play(federation, "arn:of:another", {"task": "digits", "run_id": "mine", "seed": 5}, publishes=False)
        federation.executions.end(arn, "FAILED", "RunInputDiffers", "run 'mine' exists")

    federation.executions.on_start = refuse
    outcome = edgetrain_("federate", "--task", "digits", "--run-id", "mine", "--json")
    assert outcome.code == 2
    assert outcome.document["error"]["code"] == "RunInputDiffers"
    assert "round 1" not in outcome.stderr


def test_a_run_that_takes_its_place_meanwhile_is_the_same_run(edgetrain_, federation):
    """A second execution with the same input took over the run, which this execution nevertheless completed."""

    def overtaken(arn, document):
        play(federation, arn, document)
        federation.state_table.change_run(
            "mine", lambda row: row.model_copy(update={"execution_arn": "arn:of:another"})
        )

    federation.executions.on_start = overtaken
    outcome = edgetrain_("federate", "--task", "digits", "--run-id", "mine", "--json")
    assert (outcome.code, outcome.document["status"]) == (0, "SUCCEEDED")


@pytest.mark.parametrize("how", [(), ("--detach",)])
def test_another_input_than_the_runs_starts_nothing(edgetrain_, federation, how):
    play(federation, federation.executions.start("mine", "{}"), {"task": "digits", "run_id": "mine"})
    federation.executions.on_start = ends_at_once(federation)
    outcome = edgetrain_("federate", "--task", "digits", "--run-id", "mine", "--epochs", "3", *how)
    assert outcome.code == 2
    assert "client.epochs was None, now 3" in outcome.sentence
    assert len(federation.executions.known) == 1


def test_a_complete_run_is_shown_and_not_repeated(edgetrain_, federation):
    play(federation, federation.executions.start("mine", "{}"), {"task": "digits", "run_id": "mine"})
    federation.executions.on_start = ends_at_once(federation)
    outcome = edgetrain_("federate", "--task", "digits", "--run-id", "mine")
    assert outcome.code == 0
    assert "is already complete" in outcome.stderr
    assert "model digits version 1" in outcome.stdout


def test_ctrl_c_leaves_the_run_running_and_prints_the_next_command(edgetrain_, federation, monkeypatch):
    def interrupted(*_args, **_kwargs):
        raise KeyboardInterrupt
        yield

    federation.executions.on_start = lambda arn, document: PlayedRun.begin(federation, arn, document)
    monkeypatch.setattr(following, "follow_run", interrupted)
    outcome = edgetrain_("federate", "--task", "digits", "--run-id", "mine", "--json")
    assert outcome.code == 1
    assert "run mine continues" in outcome.sentence
    assert "`edgetrain runs follow mine`" in outcome.sentence
    assert "`edgetrain runs stop mine`" in outcome.sentence
    assert outcome.document["error"]["code"] == "Interrupted"
    assert [execution.status for execution in federation.executions.known.values()] == ["RUNNING"]


def test_with_devices_all_clients_of_a_small_federation_train(edgetrain_, succeeding, tmp_path, monkeypatch):
    def functions(*words):
        succeeding.executions.inputs.clear()
        assert edgetrain_("federate", "--task", "digits", "--devices", "5", *words).code == 0
        return only_input(succeeding)["cohort"]

    monkeypatch.setattr("edgetrain.sdk.runs.federating.check_reachable", lambda *_, **how: required.append(how))
    monkeypatch.setattr("edgetrain.runs.task_files.build_without_import", lambda *_, **__: None)
    required = []
    assert functions() == {"lambda": 0, "device": 5}, "without data, only devices train"
    assert functions("--detach") == {"lambda": 0, "device": 5}
    assert required == [{"require_enrolled": True}, {"require_enrolled": False}]
    import_data(succeeding, get_task("digits"), Split(clients=3, alpha=10, seed=0))
    assert functions() == {"lambda": 3, "device": 5}
    assert functions("--clients-per-round", "2") == {"lambda": 2, "device": 5}
    (tmp_path / "run.json").write_text('{"cohort": {"lambda": 1}}')
    assert functions("--input", str(tmp_path / "run.json")) == {"lambda": 1, "device": 5}


def test_detach_starts_and_leaves(edgetrain_, federation):
    outcome = edgetrain_("federate", "--task", "digits", "--run-id", "mine", "--detach")
    assert (outcome.code, outcome.stdout) == (0, "mine\n")
    assert "edgetrain runs follow mine" in outcome.stderr
    document = edgetrain_("federate", "--task", "digits", "--run-id", "other", "--detach", "--json").document
    assert run_documents.StartedDocument.model_validate(document).run_id == "other"


def test_defaults_in_the_help_are_the_contracts():
    import inspect

    from edgetrain.cli.commands.federate import federate
    from edgetrain.contracts import RunInput, StrategySettings

    shown = {
        name: parameter.annotation.__metadata__[0].show_default
        for name, parameter in inspect.signature(federate).parameters.items()
        if name not in ("deployment", "as_json")
    }
    fields = RunInput.model_fields
    for option, field in {
        "rounds": fields["rounds"],
        "clients_per_round": fields["clients_per_round"],
        "seed": fields["seed"],
        "round_timeout_seconds": fields["round_timeout_seconds"],
        "max_concurrency": fields["max_concurrency"],
        "strategy": StrategySettings.model_fields["name"],
        "weighting": StrategySettings.model_fields["weighting"],
    }.items():
        or_own = ", or the task's" if option in ("rounds", "clients_per_round", "strategy") else ""
        assert shown[option] == f"{field.default}{or_own}", option
    assert shown["min_clients"] == "80 % of the clients"
    assert RunInput(task="t", clients_per_round=10).quorum == 8
