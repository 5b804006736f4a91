"""Devices with only their own packages make personal models from the versions of real runs."""

import json
import subprocess
from contextlib import ExitStack
from pathlib import Path

import numpy as np
import pytest

import edgetrain
from benchmarks.accuracy.devices import Camera
from edgetrain.common.reporter import SILENT
from edgetrain.sdk.deployment import Deployment
from localcloud.tests.helpers.waiting import eventually
from tests.helpers.cli.operating import operate
from tests.helpers.devices.core_install import make_core_command
from tests.helpers.devices.personal import ROW, draw_rows, write_examples
from tests.helpers.meters import make_meter
from tests.helpers.project import ROOT


@pytest.fixture
def operator(api, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("EDGETRAIN_DATA_DIR", str(api.cloud.data_dir))
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    return Deployment(lambda: api.cloud.connection, SILENT)


@pytest.fixture
def enrol(operator, tmp_path):
    with ExitStack() as stack:

        def enrol_device(name):
            (device := Camera(tmp_path / name)).enrol(operator)
            device.images.mkdir()
            stack.callback(operator.devices.revoke, name)
            return device

        yield enrol_device


def make_command(device, task, *options):
    words = ("--task", task, "--personal", "--folder", device.folder / "state", *options)
    return make_core_command("device", "run", *map(str, words))


def answer_once(device, task, file, *options):
    done = subprocess.run(
        make_command(device, task, "--once", "--input", file, *options), capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    return [*map(json.loads, done.stdout.splitlines())], done.stderr


def import_pumps(task, options=""):
    """Import the examples of other pumps, which wear with heat."""
    for seed in range(4):
        write_examples(Path("others"), 150, 50 + seed, cause="heat")
    operate(f"data import --task {task} --csv others --label-column state {options}")


def test_trees_through_roll_outs_more_examples_a_kill_and_a_rollback(operator, enrol):
    task = "own-trees"
    device = enrol("own-pump")
    import_pumps(task)
    operate(f"federate --task {task} --rounds 12")
    operator.models.rollout(task, 1)
    write_examples(device.images, 6)
    command = make_command(device, task, "--train", device.images, "--input", "-", "--every", "1")
    with ExitStack() as stack:
        log = stack.enter_context(device.log.open("a"))

        def start():
            pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": log}
            started = stack.enter_context(subprocess.Popen(command, text=True, **pipes))
            stack.callback(started.kill)
            return started

        def ask():
            print(json.dumps(ROW), file=process.stdin, flush=True)
            line = json.loads(process.stdout.readline())
            return line["version"], line["model"], line["label"], line["probabilities"]

        process = start()
        eventually(lambda: "too few labelled examples" in device.log.read_text(), "it says why it has none")
        assert ask()[:3] == (1, "shared", "worn")
        write_examples(Path("new"), 150, seed=1).rename(device.images / "more.csv")
        eventually(lambda: ask()[:3] == (1, "personal", "good"), "it has a personal model")
        first = ask()

        operate(f"federate --task {task} --rounds 12 --devices 1 --device-wait 60 --no-secure-aggregation")
        operator.models.rollout(task, 2, force=True)  # twelve rounds on one device may give a worse model
        eventually(lambda: ask()[:3] == (2, "personal", "good"), "version 2 has one, too")
        second = ask()
        process.kill()
        process.wait()
        process = start()
        assert ask() == second != first
        operator.models.rollback(task)
        eventually(lambda: ask()[0] == 1, "it has returned")
        assert ask() == first
    assert device.log.read_text().count("making a personal model") == 3
    assert "counted" in device.log.read_text()


@pytest.mark.parametrize("training", ["federate --rounds 10", "train --epochs 10"])
def test_a_network_from_a_run_or_a_central_training(operator, enrol, training):
    task = f"own-{training.split()[0]}"
    device = enrol(task)
    import_pumps(task, "--model network")
    operate(f"{training} --task {task}")
    operator.models.rollout(task, 1)
    write_examples(device.images, 400)
    lines, log = answer_once(device, task, write_examples(Path("new"), 200, seed=9), "--examples", device.images)
    assert {line["model"] for line in lines} == {"personal"}, log
    truth = np.where(draw_rows(200, 9)[:, 1] > 0.5, "worn", "good")
    operator.models.download(task, "shared", version=1)
    shared = np.mean(edgetrain.predict("shared", "new/9.csv").to_numpy() == truth)
    assert np.mean([line["label"] for line in lines] == truth) > shared + 0.2


def test_a_new_meter_solves_the_layer_of_a_forecast_again(operator, enrol):
    task = "own-forecast"
    old, new = map(enrol, ("old-meter", "new-meter"))
    operate(f"tasks new {task} --ahead 1h --window 1d --rate 1/h --bounds kwh=0:10")
    make_meter(300, 0).to_csv(old.images / "log.csv", index=False)
    with old.training(task, "--every", "1"):
        operator.federate(f"{task}.py", devices=1, secure_aggregation=False).wait()
    operator.models.rollout(task, 1)
    meter = make_meter(700, 1)
    meter["kwh"] += 0.5 * np.sin(np.arange(700)) + 0.5  # a heater cycles
    meter[:600].to_csv(new.images / "log.csv", index=False)
    meter.to_csv("log.csv", index=False)
    lines, log = answer_once(new, task, "log.csv", "--examples", new.images)
    assert {line["model"] for line in lines} == {"personal"}, log
    operator.models.download(task, "shared", version=1)
    own = np.ravel([[*line["values"].values()] for line in lines])
    errors = [
        np.abs(meter.kwh[-100:] - found[-101:-1]).mean()
        for found in (own, edgetrain.predict("shared", "log.csv").values[:, 0])
    ]
    assert errors[0] < 0.7 * errors[1]
    assert "labelled examples: this device " in answer_once(old, task, "log.csv")[1], (
        "it finds the folder of `device train`"
    )
