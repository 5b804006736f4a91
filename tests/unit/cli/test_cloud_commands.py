"""`up`, `down`, `status`, `env`, `outputs`, `logs`: commands for a whole cloud."""

import os
import shlex
from datetime import UTC, datetime
from types import SimpleNamespace

import pytest

from edgetrain.cloud import logs, outputs
from edgetrain.documents import general as documents
from edgetrain.errors import BuildFailed, DeploymentFailed, NodeMissing, PortInUse
from tests.helpers.fakes.federation import OUTPUTS

FLAT = {
    "DataBucket": OUTPUTS.data_bucket,
    "RunsBucket": OUTPUTS.runs_bucket,
    "ModelsBucket": OUTPUTS.models_bucket,
    "LedgerTable": OUTPUTS.ledger_table,
    "StateMachineArn": OUTPUTS.state_machine_arn,
}
WEB = "http://127.0.0.1:4567"
STACKS = {"EdgetrainStorage": "CREATE_COMPLETE", "EdgetrainFederated": "CREATE_COMPLETE"}


@pytest.fixture
def cloud(process, tmp_path, monkeypatch):
    """Start a fake cloud with the application."""
    monkeypatch.setattr(outputs, "read_outputs", lambda _client: dict(FLAT))
    monkeypatch.setattr(outputs, "read_stacks", lambda _client: (dict(STACKS), dict(FLAT)))
    return process.start(tmp_path / "cloud")


@pytest.fixture(autouse=True)
def _set_up(process, monkeypatch):
    """Replace the steps of `up` after the deployment."""

    def set_up(cloud, _say, *, coco):
        assert not coco, "`up` does not wait for the download"
        process.events.append(f"set up {cloud.endpoint}")
        return SimpleNamespace(web_url=WEB, coco="skipped")

    monkeypatch.setattr("edgetrain.operating.setup.finishing.set_up", set_up)


# --- selecting a cloud


@pytest.mark.parametrize("words", [("predict", "k", "new.csv"), ("evaluate", "k"), ("models", "download", "k")])
def test_a_name_that_is_no_models_folder_is_named_beside_the_missing_cloud(
    edgetrain_, process, tmp_path, monkeypatch, words
):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "k").mkdir()  # as a killed `simulate --save k` leaves it
    outcome = edgetrain_(*words)
    assert outcome.code == 2
    assert "there is no folder k with a model, and no embedded cloud runs" in outcome.sentence


def test_a_cloud_with_another_data_directory_is_named(edgetrain_, process, tmp_path):
    assert "start one with `edgetrain up --detach`" in edgetrain_("runs", "list").sentence
    process.start(tmp_path / "my cloud")
    for command, stream in ((("runs", "list"), "stderr"), (("status",), "stdout"), (("down",), "stderr")):
        result = getattr(edgetrain_(*command), stream)
        assert (
            f"no embedded cloud runs on {tmp_path}/cloud: a cloud runs with `--data-dir '{tmp_path}/my cloud'`"
            in result
        )
        assert ("edgetrain up" in result) == (command != ("down",))


# --- up and down


def test_up_names_the_settings_that_it_drops(edgetrain_, process, deployment, monkeypatch):
    process.restored = "5 stacks"
    kept = {"SettingEncryption": "encryption=kms"}
    answers = iter([kept | {"SettingCloudfront": "cloudfront=no"}, kept])
    monkeypatch.setattr(outputs, "read_outputs", lambda _: next(answers))
    assert "no longer apply: cloudfront=no." in edgetrain_("up", "--detach").stderr


def test_up_detached_deploys_and_stays(edgetrain_, process, deployment):
    outcome = edgetrain_("up", "--detach", "--json")
    assert outcome.code == 0
    document = documents.StatusDocument.model_validate(outcome.document)
    assert (document.running, document.pid, document.endpoint) == (True, 42, "http://127.0.0.1:4566")
    assert document.stacks == STACKS
    assert document.web == WEB
    assert process.events == ["start 4566", "deploy http://127.0.0.1:4566", "set up http://127.0.0.1:4566"]
    assert "synthesising" in outcome.stderr


@pytest.mark.parametrize(
    ("words", "is_started"), [((), True), (("--no-coco",), False), (("--no-web",), False), (("--no-deploy",), False)]
)
def test_up_adds_coco_in_the_background(edgetrain_, process, deployment, monkeypatch, words, is_started):
    folders = []
    monkeypatch.delenv("EDGETRAIN_COCO")
    monkeypatch.setattr("edgetrain.cli.commands.up.start_coco", lambda folder, report_end: folders.append(folder))
    assert edgetrain_("up", "--detach", *words).code == 0
    assert folders == (list(process.running) if is_started else [])


def test_up_with_the_quota_of_a_new_account(edgetrain_, process, deployment):
    assert edgetrain_("up", "--detach", "--lambda-concurrency", "10").code == 0
    assert [cloud.lambda_concurrency for cloud in process.running.values()] == [10]


def test_up_prints_the_url_of_the_web_app(edgetrain_, process, deployment):
    said = edgetrain_("up", "--detach").stderr
    assert f"Web app: {WEB}/\n" in said
    assert "`edgetrain users invite NAME --operator`" in said


def test_up_prints_what_was_restored(edgetrain_, process, deployment, monkeypatch):
    monkeypatch.setattr(outputs, "read_outputs", lambda _: {})
    assert "Restored" not in edgetrain_("up", "--detach").stderr
    edgetrain_("down")
    process.restored = "6 stacks, 30 objects, 1 execution (1 continues)"
    process.failures = ("stack EdgetrainEdge is not whole: no",)
    output = " ".join(edgetrain_("up", "--detach").stderr.split())
    assert "Restored: 6 stacks, 30 objects, 1 execution (1 continues)." in output
    assert "Not restored: stack EdgetrainEdge is not whole: no" in output


def test_up_without_the_web_app(edgetrain_, process, deployment):
    outcome = edgetrain_("up", "--detach", "--no-web")
    assert (outcome.code, process.events) == (0, ["start 4566", "deploy http://127.0.0.1:4566"])
    assert "Web app" not in outcome.stderr


def test_a_web_app_that_does_not_build_leaves_no_cloud(edgetrain_, process, deployment, monkeypatch):
    def fails(_cloud, _say, *, coco):
        raise BuildFailed("the web app does not build: no")

    monkeypatch.setattr("edgetrain.operating.setup.finishing.set_up", fails)
    outcome = edgetrain_("up", "--detach")
    assert (outcome.code, outcome.sentence) == (1, "the web app does not build: no")
    assert process.running == {}


def test_up_without_deploying_on_another_port(edgetrain_, process, deployment):
    assert edgetrain_("up", "--detach", "--no-deploy", "--port", "5000").code == 0
    assert process.events == ["start 5000"]


def test_up_in_the_foreground_until_ctrl_c(edgetrain_, process, deployment, monkeypatch):
    def press_ctrl_c(_seconds):
        raise KeyboardInterrupt

    monkeypatch.setattr("edgetrain.cli.commands.up.time.sleep", press_ctrl_c)
    outcome = edgetrain_("up")
    assert outcome.code == 0
    assert "is stopped" in outcome.stderr
    assert process.events[-1] == "stop"
    assert process.running == {}


def test_up_in_the_foreground_ends_on_kill(edgetrain_, process, deployment, monkeypatch):
    monkeypatch.setattr("edgetrain.cli.commands.up.time.sleep", lambda _: os.kill(os.getpid(), 15))
    outcome = edgetrain_("up")
    assert (outcome.code, process.running) == (0, {})


def test_up_in_the_foreground_sees_the_cloud_go(edgetrain_, process, deployment, monkeypatch):
    monkeypatch.setattr("edgetrain.cli.commands.up.time.sleep", lambda _: process.running.clear())
    outcome = edgetrain_("up")
    assert outcome.code == 0
    assert "has ended" in outcome.stderr


def test_ctrl_c_while_it_deploys_stops_the_cloud(edgetrain_, process, deployment):
    deployment.failure = KeyboardInterrupt()
    assert edgetrain_("up", "--detach").code == 1
    assert process.running == {}
    assert edgetrain_("up").code == 0
    assert process.running == {}


@pytest.mark.parametrize(
    ("failure", "code"),
    [(DeploymentFailed("stack EdgetrainFederated, resource X: no"), 1), (NodeMissing("Node.js >= 20 is needed"), 2)],
)
def test_a_deployment_that_fails_leaves_no_cloud(edgetrain_, process, deployment, failure, code):
    deployment.failure = failure
    outcome = edgetrain_("up", "--detach", "--json")
    assert outcome.code == code
    assert outcome.document["error"] == {"code": type(failure).__name__, "message": str(failure)}
    assert process.running == {}


def test_a_second_up_is_refused_and_the_first_continues(edgetrain_, process, deployment):
    edgetrain_("up", "--detach")
    outcome = edgetrain_("up", "--detach", "--json")
    assert outcome.code == 2
    assert outcome.document["error"]["code"] == "CloudAlreadyRunning"
    assert len(process.running) == 1


def test_a_port_in_use(edgetrain_, process, deployment, monkeypatch):
    def taken(_folder, *, port, **_):
        raise PortInUse(f"port {port} is in use")

    monkeypatch.setattr(process, "start", taken)
    outcome = edgetrain_("up", "--port", "4999")
    assert (outcome.code, outcome.sentence) == (2, "port 4999 is in use")


def test_down(edgetrain_, process, cloud):
    outcome = edgetrain_("down")
    assert outcome.code == 0
    assert "process 42" in outcome.stderr
    assert process.running == {}
    again = edgetrain_("down", "--json")
    assert (again.code, again.document["running"]) == (0, False)


# --- status, env, outputs


def test_status_of_nothing(edgetrain_, process):
    result = edgetrain_("status", "--json")
    assert (result.code, result.document["running"], result.document["pid"]) == (0, False, None)
    assert "edgetrain up --detach" in edgetrain_("status").stdout


def test_status_of_an_embedded_cloud(edgetrain_, cloud, tmp_path):
    document = documents.StatusDocument.model_validate(edgetrain_("status", "--json").document)
    assert document == documents.StatusDocument(
        running=True,
        cloud="embedded",
        pid=42,
        endpoint="http://127.0.0.1:4566",
        data_dir=str(tmp_path / "cloud"),
        stacks=STACKS,
        not_deployed={
            "central training": "edgetrain deploy EdgetrainCentral",
            "more alarms and a dashboard": "edgetrain deploy EdgetrainObservability",
        },
    )
    plain = edgetrain_("status").stdout
    assert "CREATE_COMPLETE" in plain
    assert "process 42" in plain


def test_status_prints_the_url_of_the_web_app(edgetrain_, cloud, monkeypatch):
    assert "web app" not in edgetrain_("status").stdout
    monkeypatch.setattr(outputs, "read_stacks", lambda _client: (STACKS, {**FLAT, "WebUrl": WEB}))
    assert edgetrain_("status", "--json").document["web"] == WEB
    assert f"web app: {WEB}/" in edgetrain_("status").stdout


def test_status_knows_its_own_endpoint_in_the_environment(edgetrain_, cloud, monkeypatch):
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "any")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "any")
    monkeypatch.setenv("AWS_ENDPOINT_URL", "http://127.0.0.1:4566")
    assert edgetrain_("status", "--json").document["pid"] == 42
    monkeypatch.setenv("AWS_ENDPOINT_URL", "http://somewhere:4566")
    document = edgetrain_("status", "--json").document
    assert (document["cloud"], document["endpoint"], document["pid"]) == ("endpoint", "http://somewhere:4566", None)


def test_env_prints_shell_commands(edgetrain_, cloud):
    document = edgetrain_("env", "--json").document
    assert document["AWS_ENDPOINT_URL"] == "http://127.0.0.1:4566"
    assert (document["AWS_REGION"], document["EDGETRAIN_TARGET"]) == ("us-east-1", "host")
    words = [shlex.split(line) for line in edgetrain_("env").stdout.splitlines()]
    assert words == [["export", f"{name}={value}"] for name, value in document.items()]


def test_outputs_are_one_flat_object(edgetrain_, cloud):
    assert edgetrain_("outputs", "--json").document == FLAT
    assert "runs-bucket" in edgetrain_("outputs").stdout
    assert edgetrain_("outputs", "RunsBucket").stdout == "runs-bucket\n"
    assert edgetrain_("outputs", "Runs").sentence.startswith("there is no output 'Runs': expected one of ")


def test_outputs_of_an_empty_cloud(edgetrain_, cloud, monkeypatch):
    monkeypatch.setattr(outputs, "read_outputs", lambda _client: {})
    outcome = edgetrain_("outputs", "--json")
    assert outcome.code == 2
    assert outcome.document["error"]["code"] == "NotDeployed"


@pytest.mark.parametrize(
    "words",
    [
        ("env",),
        ("outputs",),
        ("logs",),
        ("data", "import", "--task", "digits"),
        ("federate", "--task", "digits"),
        ("runs", "list"),
        ("runs", "show", "x"),
        ("models", "list"),
        ("models", "download", "digits"),
    ],
)
def test_no_cloud(edgetrain_, process, words):
    outcome = edgetrain_(*words, "--json")
    assert outcome.code == 2
    assert outcome.document["error"]["code"] == "CloudNotRunning"
    assert "edgetrain up --detach" in outcome.sentence


def test_aws_with_an_endpoint_in_the_environment_is_refused(edgetrain_, process, monkeypatch):
    monkeypatch.setenv("AWS_ENDPOINT_URL", "http://127.0.0.1:1")
    outcome = edgetrain_("runs", "list", "--cloud", "aws")
    assert outcome.code == 2
    assert "unset" in outcome.sentence


# --- logs


@pytest.fixture
def written(cloud, monkeypatch):
    """Add two functions with log lines."""
    line = documents.LogLine(function="TrainClient", timestamp="2026-01-02T03:04:05.000+00:00", message="START")
    monkeypatch.setattr(logs, "log_groups", lambda _connection: {"StartRun": "/a", "TrainClient": "/b"})

    class Reader:
        def __init__(self, _client, groups, *, since):
            self.groups = groups
            self.since = since

        def read(self):
            asked.append((dict(self.groups), self.since))
            return [line]

    asked: list = []
    monkeypatch.setattr(logs, "LogReader", Reader)
    return asked


def test_logs_of_one_function(edgetrain_, written):
    outcome = edgetrain_("logs", "train_client", "--minutes", "5")
    assert outcome.stdout == "2026-01-02T03:04:05.000+00:00 START\n"
    groups, since = written[0]
    assert groups == {"TrainClient": "/b"}
    assert 0 < datetime.now(UTC).timestamp() - since - 300 < 60


def test_logs_of_all_name_the_function(edgetrain_, written):
    assert edgetrain_("logs").stdout == "2026-01-02T03:04:05.000+00:00 TrainClient START\n"
    document = documents.LogsDocument.model_validate(edgetrain_("logs", "--json").document)
    assert [line.message for line in document.lines] == ["START"]


def test_logs_until_ctrl_c(edgetrain_, written, monkeypatch):
    def follow(reader, *, interval):
        assert interval == 0.5
        yield from reader.read()
        raise KeyboardInterrupt

    monkeypatch.setattr(logs, "follow_logs", follow)
    outcome = edgetrain_("logs", "TrainClient", "--follow")
    assert (outcome.code, outcome.stdout.count("START")) == (0, 1)


def test_logs_of_an_unknown_function(edgetrain_, written):
    outcome = edgetrain_("logs", "Nobody")
    assert outcome.code == 2
    assert "expected one of StartRun, TrainClient" in outcome.sentence


def test_logs_without_an_end_are_no_document(edgetrain_, written):
    assert edgetrain_("logs", "--follow", "--json").code == 2


def test_a_keeper_account_needs_a_deployment(edgetrain_, process):
    outcome = edgetrain_("up", "--no-deploy", "--keeper-account", "111122223333")
    assert (outcome.code, process.events) == (2, [])
    assert "leave out --no-deploy" in outcome.stderr
