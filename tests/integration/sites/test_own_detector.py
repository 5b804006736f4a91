"""A trainer that is a detector learns at two sites, gets their AP and a verdict, is served,
and runs on devices with ONNX Runtime.
"""

import json
from contextlib import chdir
from functools import partial
from pathlib import Path

import pytest
import requests

import edgetrain
from edgetrain.clients.device.api import DeviceApi
from edgetrain.clients.device.choice import Choice
from edgetrain.clients.device.device import Device
from edgetrain.clients.device.enrolling import join
from edgetrain.clients.device.health import HealthMonitor
from edgetrain.clients.device.http import UrllibHttp
from edgetrain.clients.device.identity import read_identity
from edgetrain.clients.device.models import Models
from edgetrain.clients.device.queue import Queue
from edgetrain.clients.device.watching import Watcher
from edgetrain.models.inference.self_test import load_tested
from tests.helpers.cloud.copies import copy_deployment
from tests.helpers.cloud.shell import Shell
from tests.helpers.fakes.coco import jpeg
from tests.helpers.fakes.trainers import DETECTOR, write_dogs
from tests.helpers.project import ROOT
from tests.helpers.sites.serving import join_with_trainer, while_serving

DOG = [1, 0.9, 0.25, 0.25, 0.75, 0.75]


def start_device(shell: Shell, folder: Path, said: list[str]) -> Device:
    enrolment = shell.json("devices", "enrol", folder.name)
    join(folder, enrolment["api"], enrolment["code"], UrllibHttp())
    identity, key = read_identity(folder)
    return Device(
        task="dogs",
        api=DeviceApi(identity, key, UrllibHttp()),
        models=Models(folder / "dogs", "dogs", identity.publisher, load_tested),
        queue=Queue(folder / "queue"),
        health=HealthMonitor(folder / "dogs"),
        watcher=Watcher(folder / "dogs", said.append),
        choice=Choice.parse("all"),
        say=said.append,
        clock=lambda: 1e9,
    )


def test_from_sites_to_cameras(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setenv("PYTHONPATH", str(ROOT))  # for the helper that writes the graph
    cloud = tmp_path / "cloud"
    said = []
    try:
        copy_deployment(cloud)
        operator = edgetrain.up(cloud, progress=False)
        shell = Shell(cloud, tmp_path)
        with chdir(tmp_path):
            Path("dogs.py").write_text(DETECTOR)
            write_dogs(Path("north/data"), "yolo", missed=0)
            write_dogs(Path("south/data"), "voc", missed=5)
            sites = [
                join_with_trainer(operator, cloud, name, "dogs.py", min_examples="10") for name in ("north", "south")
            ]
            for run_id in ("first", "second"):
                words = ("--task", "dogs.py", "--sites", "north,south", "--rounds", "1", "--run-id", run_id)
                while_serving(sites, partial(shell.run, "federate", *words))
        result = operator.run("first").wait()
        quality = result.verdict.quality
        assert (quality.tested_by, quality.test.objects, quality.test.right, quality.test.wrong) == ("sites", 25, 20, 0)
        assert result.history["ap50"][-1] == pytest.approx(81 / 101)  # all boxes are right, and they find 80 %

        shell.run("models", "promote", "dogs.py", "--version", "1")
        operator.users.add("caller", "detect")
        token = {"Authorization": f"Bearer {operator.users.token('caller')}"}
        api = shell.json("devices", "enrol", "unused")["api"]
        sent = token | {"Content-Type": "image/jpeg"}
        reply = requests.post(f"{api}/detections?task=dogs", jpeg(640, 480), headers=sent, timeout=60)
        assert reply.json() == [{"prediction": [DOG]}]
        assert requests.get(f"{api}/labels/dogs", headers=token, timeout=60).json()["min_score"] == quality.min_score

        camera, bare = (start_device(shell, tmp_path / name, said) for name in ("camera", "bare"))
        bare.sync()
        for version in ("1", "2"):
            shell.run("models", "rollout", "dogs.py", version)
            camera.sync()
        with monkeypatch.context() as patched:
            patched.setattr("edgetrain.clients.device.api.find_spec", lambda _: None)
            bare.sync()
        assert "run `pip install onnxruntime`" in said[-1]
        assert "run `pip install onnxruntime` on the device" in shell.run("devices", "list").stdout
        assert (camera.look(jpeg(640, 480)).version, bare.models.running) == (2, None)

        assert json.loads(shell.run("models", "rollback", "dogs", "--json").stdout)["state"] == "ROLLING"
        for device in (camera, bare):
            device.sync()
            seen = device.look(jpeg(320, 480))
            assert (seen.version, [one.row() for one in seen.detections]) == (1, [DOG])
        assert not any("rejected" in line for line in said)
    finally:
        edgetrain.down(cloud)
