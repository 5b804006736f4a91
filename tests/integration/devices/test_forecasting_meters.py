"""Devices learn a forecast from their own logs, without labels or an import,
and a schedule renews it when these grow.
"""

import json
import subprocess
from contextlib import ExitStack

import numpy as np
import pandas as pd
import pytest
from typer.testing import CliRunner

from benchmarks.accuracy.devices import Camera
from edgetrain.cli.app import app
from edgetrain.common.reporter import SILENT
from edgetrain.sdk.deployment import Deployment
from tests.helpers.meters import list_forecasts, make_meter

TASK = "metered"
NEW_TASK = f"tasks new {TASK} --ahead 1h --window 1d --rate 1/h --bounds kwh=0:10"
FIRST_HOURS = 84
HOURS = 600


def write_logs(devices, hours):
    """Write the first hours of two meters whose levels differ a thousandfold.

    After a while, a heater cycles, and the use rises.
    """
    winter = np.maximum(np.arange(HOURS) - FIRST_HOURS, 0)
    for seed, (device, level) in enumerate(zip(devices, (1, 1000), strict=True)):
        meter = make_meter(HOURS, seed, level)
        meter["kwh"] = (meter.kwh + 0.3 * level * np.sin(winter)) * (1 + winter / 150)
        device.images.mkdir(parents=True, exist_ok=True)
        meter[:hours].to_csv(device.images / "log.csv", index=False)


def answer_new_rows(device):
    command = device.command("run", "--task", TASK, "--input", device.images, "--resume", "--once")
    return [*map(json.loads, subprocess.check_output(command).splitlines())]


def test_meters_train_on_the_logs_that_they_forecast(api, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert CliRunner().invoke(app, NEW_TASK).exit_code == 0
    operator = Deployment(lambda: api.cloud.connection, SILENT)
    home, _ = devices = [Camera(tmp_path / name) for name in ("home-meter", "plant-meter")]
    write_logs(devices, FIRST_HOURS)
    with ExitStack() as stack:
        for device in devices:
            device.enrol(operator)
            stack.callback(operator.devices.revoke, device.folder.name)
            stack.enter_context(device.training(TASK, "--every", "1"))
        first = operator.federate(f"{TASK}.py", devices=2, secure_aggregation=False, promote=True).wait()
        assert first.run.model.promotion.is_promoted
        assert first.run.rounds[0].examples == 2 * 48  # of 60 windows, the last fifth tests
        assert "the best naive answer" in first.verdict.summary
        operator.models.rollout(TASK, 1)
        assert len(answer_new_rows(home)) == 61

        write_logs(devices, HOURS)
        operator.schedules.set(TASK, every="7d", monthly_dollars=1, stages=[100], devices=2, secure_aggregation=True)
        stack.callback(operator.schedules.remove, TASK)
        attempt = operator.schedules.run(TASK)
        assert (attempt.outcome, attempt.version) == ("in_stages", 2), attempt.why
        before, after = (operator.models.show(TASK, version).metrics["mean_absolute_error"] for version in (1, 2))
        assert after > 2 * before, "the larger errors of a higher level hold no version back"
        assert TASK not in {one.task for one in operator.devices.list().attention}
        answers = answer_new_rows(home)
        operator.models.rollout(TASK, 2)  # ends the stage, which would take a day
        third = operator.federate(TASK, devices=2, secure_aggregation=True, promote=True).wait().run.model.promotion
        assert third.is_promoted, third
        assert "for version 1: no worse. Both were measured on the devices" in third.why
    operator.models.promote(TASK, version=2)

    log = home.images / "log.csv"
    found = operator.models.predict(TASK, log, version=2)
    values = [pytest.approx(value, rel=1e-5) for value in found.values[:, 0]]
    expected = [*zip(found.starts, found.ends, found.at, values, strict=True)]
    assert list_forecasts(answers) == expected[61:]
    token = api.token_of(api.new_client("edgetrain/predict"))
    headers = {"Authorization": f"Bearer {token}", "Content-Type": "text/csv"}
    reply = api.request("POST", f"/predictions?task={TASK}", data=log.read_bytes(), headers=headers)
    assert list_forecasts(reply.json()["predictions"]) == expected

    truth = pd.read_csv(log).kwh[-100:]
    error = (truth - found.values[-101:-1, 0]).abs().mean()
    assert error < 0.5 * truth.diff().abs().mean()
