"""`Device(personal=True)` and `device run --personal`: their answers, their folders, and what they refuse."""

import json
import time

import pytest
from typer.testing import CliRunner

import edgetrain
from edgetrain.cli.app import app
from edgetrain.clients.device.enrolling import join
from edgetrain.clients.device.kept_apart import claim_for_training
from edgetrain.clients.device.personal_inputs import find_obstacle
from edgetrain.errors import DeviceBusy, UsageError
from localcloud.tests.helpers.waiting import eventually
from tests.helpers.devices.personal import ROW, SPEC, draw_rows, roll_out_trees, write_examples
from tests.helpers.fakes.devices import API, load
from tests.helpers.fakes.rounds import OpenDeployment

RUN = "device run --task pumps --once --input row.jsonl"


@pytest.fixture(autouse=True)
def cloud(monkeypatch, tmp_path):
    made = OpenDeployment(now=time.time())
    monkeypatch.setattr("edgetrain.clients.device.http.UrllibHttp", lambda: made)
    monkeypatch.setenv("EDGETRAIN_DEVICE_DIR", str(tmp_path / "device"))
    monkeypatch.chdir(tmp_path)
    join(tmp_path / "device", API, made.code(), made)
    roll_out_trees(made, 1)
    (tmp_path / "row.jsonl").write_text(json.dumps(ROW) + "\n")
    return made


def run(line):
    return CliRunner().invoke(app, line, catch_exceptions=False)


def describe(found):
    return found.version, found.model, found.classes[0]


def test_a_program_gets_a_personal_model_from_what_it_adds_and_other_processes_follow(cloud):
    x = draw_rows(120, 0)
    with edgetrain.Device("pumps", personal=True, examples="labelled", every=1) as device:
        assert describe(device.predict(ROW)) == (1, "shared", "worn")
        device.add({"heat": x[:, 0], "age": x[:, 1]}, ["worn" if age > 0.5 else "good" for age in x[:, 1]])
        eventually(lambda: device.predict(ROW).model == "personal", "it has a personal model")
        with edgetrain.Device("pumps", updates=False) as reader:
            found = [device.predict(ROW), reader.predict(ROW), edgetrain.predict("device", ROW)]
        assert {*map(describe, found)} == {(1, "personal", "good")}
        assert found[2].notes == ("These are the answers of the device's personal model of version 1",)
        with pytest.raises(DeviceBusy, match="leave out personal=True"):
            edgetrain.Device("pumps", personal=True, examples="labelled")
    assert not cloud.queries, "it has asked for no round"
    with edgetrain.Device("pumps") as device:
        assert {describe(device.predict(ROW)), describe(edgetrain.predict("device", ROW))} == {(1, "shared", "worn")}


@pytest.mark.parametrize("options", ["--examples data --cores 1", "--train data", ""])
def test_the_command_makes_it_before_it_answers_once(tmp_path, options):
    write_examples(tmp_path / "data", 120)
    if not options:
        (tmp_path / "device/training/pumps").mkdir(parents=True)
        claim_for_training(tmp_path / "data", tmp_path / "device/training/pumps")
    done = run(f"{RUN} --personal {options}")
    (line,) = [json.loads(line) for line in done.stdout.splitlines() if "_aws" not in line]
    assert (line["version"], line["model"], line["label"]) == (1, "personal", "good")
    assert "answers with a personal model" in done.stderr


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("--personal", "needs labelled examples"),
        ("--examples data", "add --personal"),
        ("--personal --examples missing", "missing does not exist"),
        ("--personal --examples data --train data", "leave out --examples"),
        ("--personal --examples data --model data", "given with --model"),
        ("--personal --examples data --rounds 2", "--rounds is for training"),
        ("--personal --examples data --task objects", "task objects is a detector"),
    ],
)
def test_the_command_refuses_by_name(cloud, tmp_path, monkeypatch, options, message):
    (tmp_path / "data").mkdir()
    cloud.roll_out(1)
    monkeypatch.setattr("edgetrain.clients.device.starting.load_tested", load)
    command = RUN.replace(" --task pumps", "") if "--task" in options else RUN
    done = run(f"{command} {options}")
    assert (done.exit_code, message in " ".join(done.stderr.split())) == (2, True), done.stderr


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"personal": True}, "needs labelled examples: give their folder with examples"),
        ({"personal": "data"}, "expected True or False"),
        ({"examples": "data"}, "add personal=True"),
        ({"personal": True, "examples": "data", "updates": False}, "leave out personal=True"),
        ({"personal": True, "examples": "data", "task": "objects"}, "is a detector.*leave out personal"),
    ],
)
def test_python_refuses_by_name(cloud, monkeypatch, options, message):
    cloud.roll_out(1)
    monkeypatch.setattr("edgetrain.clients.device.starting.load_tested", load)
    with pytest.raises(UsageError, match=message):
        edgetrain.Device(**{"task": "pumps", **options})


def test_a_trainer_is_an_obstacle():
    predictor = type("Predictor", (), {"spec": SPEC.model_copy(update={"trainer": object()})})
    assert "task pumps has its own trainer" in find_obstacle(predictor)
