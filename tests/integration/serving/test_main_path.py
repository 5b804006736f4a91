"""The README's path on AWS: set up, train, promote, and ask for a prediction and a detection through the
web app's host.

Then `doctor --deployed`, and a device that trains and gets a roll-out.
"""

import json
import os
import subprocess
import time

import numpy as np
import pytest
import requests
from sklearn.datasets import load_digits

from edgetrain.cli.demos.photographs import photograph
from edgetrain.common.reporter import SILENT
from edgetrain.sdk.deployment import Deployment
from tests.helpers.cloud.player import Player
from tests.helpers.forks.commands import forked_edgetrain
from tests.helpers.project import ROOT

TASK = "digits"
#: A serverless endpoint starts with its first request, and the API answers 503 meanwhile.
TRIES = 12


@pytest.fixture(scope="module")
def deployment(cloud) -> Deployment:
    if cloud.federation.outputs.shared_endpoint is None:
        pytest.skip("the deployment has no endpoints")
    made = Deployment(lambda: cloud.connection, SILENT)
    made.setup(coco=False)
    return made


def post(api, path: str, body: bytes, kind: str) -> requests.Response:
    token = api.token_of(api.new_client("edgetrain/predict", "edgetrain/detect"))
    headers = {"Authorization": f"Bearer {token}", "Content-Type": kind}
    for _ in range(TRIES):
        reply = requests.post(f"{api.outputs.require('web_url')}/api{path}", body, headers=headers, timeout=60)
        if reply.status_code not in (401, 503):  # 401: the authoriser does not know the new client yet
            break
        time.sleep(int(reply.headers.get("Retry-After", 5)))
    assert reply.status_code == 200, reply.text
    return reply


def edgetrain(cloud, *words: object) -> str:
    """Run a command, which has to succeed, and return its output."""
    command = [*forked_edgetrain(), *map(str, words)]
    settings = os.environ | cloud.connection.environment()
    done = subprocess.run(command, env=settings, capture_output=True, text=True, timeout=500)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.mark.account("The README's path: the web app and a detection")
def test_the_web_app_is_served_and_the_first_detector_finds_a_cat(deployment, api):
    assert "<title>" in requests.get(api.outputs.require("web_url"), timeout=60).text
    reply = post(api, "/detections?task=objects", photograph("chelsea"), "image/jpeg")
    labels = api.request("GET", "/labels/objects").json()["labels"]
    assert labels[reply.json()[0]["prediction"][0][0]].lower() == "cat"


@pytest.mark.account("The README's path: rounds, a promotion and a prediction")
def test_a_trained_version_answers_through_the_api(deployment, api, cloud, record_property):
    deployment.import_data(TASK, clients=10)
    assert Player(cloud).play(run_id="main-path", rounds=3, clients_per_round=10).status == "SUCCEEDED"
    version = deployment.run("main-path").read().model.version
    deployment.models.promote(TASK, version, force=True)  # another test may have left a better version live
    seven = json.loads((ROOT / "examples/seven.json").read_text())
    reply = post(api, f"/predictions?task={TASK}", json.dumps(seven).encode(), "application/json")
    assert (reply.json()["predictions"][0]["label"], reply.headers["X-Model-Version"]) == ("7", str(version))
    assert api.request("GET", f"/models/{TASK}/{version}/download").status_code == 200
    runtime = cloud.connection.client("sagemaker-runtime")
    try:
        named = runtime.invoke_endpoint(
            EndpointName=api.outputs.shared_endpoint,
            Body=json.dumps(seven),
            ContentType="application/json",
            CustomAttributes=f"task={TASK}",
        ).get("CustomAttributes")
        record_property("measured", f"CustomAttributes reach the container, and {'' if named else 'do not '}come back")
    except runtime.exceptions.ModelError:
        record_property("measured", "CustomAttributes do not reach the container")


@pytest.mark.account("Devices: one trains, and gets a roll-out")
def test_a_device_trains_and_then_runs_the_version_that_is_rolled_out(cloud, tmp_path):
    deployment = Deployment(lambda: cloud.connection, SILENT)
    player = Player(cloud)
    deployment.import_data(TASK, clients=10)
    digits = load_digits()
    data = tmp_path / "data"
    folder = ("--folder", tmp_path / "device")
    x = (digits.images[..., None] / 16).astype(np.float32)
    data.mkdir()
    np.savez(data / "own.npz", x=x[100:], y=digits.target[100:])
    np.save(tmp_path / "unseen.npy", x[:100])
    invited = deployment.devices.enrol("main-path")
    edgetrain(cloud, "device", "enrol", "--api", invited.api, "--code", invited.code, *folder)
    try:
        execution = player.start(run_id="main-device", rounds=1, cohort={"device": 1})
        edgetrain(cloud, "device", "train", "--task", TASK, "--data", data, "--rounds", 1, "--no-metrics", *folder)
        assert player.wait(execution).status == "SUCCEEDED"
        version = player.document("main-device").model.version
        deployment.models.rollout(TASK, version)
        printed = edgetrain(
            cloud, "device", "run", "--task", TASK, "--input", tmp_path / "unseen.npy", "--once", *folder
        )
    finally:
        deployment.devices.revoke("main-path")
    answers = [json.loads(line) for line in printed.splitlines()]
    assert {answer["version"] for answer in answers} == {version}, printed
    assert np.mean([int(answer["label"]) for answer in answers] == digits.target[:100]) > 0.7


@pytest.mark.account("The README's path: `edgetrain doctor --deployed`")
def test_the_doctor_finds_no_fault(cloud, record_property):
    Deployment(lambda: cloud.connection, SILENT).setup(coco=False)
    started = time.monotonic()
    findings = json.loads(edgetrain(cloud, "doctor", "--deployed", "--json"))["findings"]
    record_property("measured", f"{len(findings)} checks in {time.monotonic() - started:.0f} s")
    unchecked = [] if cloud.federation.outputs.shared_endpoint else ["prediction and detection"]
    if cloud.connection.is_local:  # the tests have paused them
        unchecked += ["tick CentralRunSchedules", "tick RunSchedules", "tick WatchFleet"]
    assert sorted(finding["what"] for finding in findings if finding["level"] != "ok") == unchecked
