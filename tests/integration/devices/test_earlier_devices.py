"""A device of release 0.7 trains a task with thresholds, but neither measures nor runs its versions, and is named."""

import json
import subprocess
from contextlib import ExitStack
from pathlib import Path

import numpy as np
import pandas as pd

from benchmarks.accuracy.devices import Camera
from edgetrain.common.reporter import SILENT
from edgetrain.sdk.deployment import Deployment
from edgetrain.server.rounds.participants.measuring import TOO_OLD
from tests.helpers.devices.earlier import EarlierDevice, read_refusal, unpack_release

TASK = """import keras
from edgetrain.tables import Columns, Number

columns = Columns(Number("heat"))
labels = ("ok", "fails")
class_thresholds = {"fails": 0.1}
model = keras.Sequential([keras.Input((1,)), keras.layers.Dense(2)])
"""


def make_rows(seed: int) -> pd.DataFrame:
    rng = np.random.default_rng(seed)
    heat = rng.normal(size=300).round(2)
    fails = rng.random(len(heat)) < 1 / (1 + np.exp(3 - 1.5 * heat))
    return pd.DataFrame({"heat": heat, "label": np.where(fails, "fails", "ok")})


def run_model(device: Camera) -> list[str | Path]:
    return device.command("run", "--task", "boilers", "--input", device.images / "rows.csv")


def test_it_trains_but_is_left_out_of_metrics_and_roll_outs_by_name(api, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    unpack_release(tmp_path / "release")
    Path("boilers.py").write_text(TASK)
    operator = Deployment(lambda: api.cloud.connection, SILENT)
    current = Camera(tmp_path / "boilers-new")
    earlier = EarlierDevice(tmp_path / "boilers-old")
    with ExitStack() as stack:
        for seed, device in enumerate((current, earlier)):
            device.images.mkdir(parents=True)
            make_rows(seed).to_csv(device.images / "rows.csv", index=False)
            device.enrol(operator)
            stack.callback(operator.devices.revoke, device.folder.name)
            stack.enter_context(device.training("boilers", "--every", "1"))
        run = operator.federate("boilers.py", devices=2, rounds=2, device_wait_seconds=60)
        run.wait()
        first, last = run.read().rounds
        assert (len(first.updates), len(last.updates), len(first.reported.devices)) == (2, 2, 1)
        assert [*first.reported.left_out] == [
            one.client for one in first.updates if one.client not in first.reported.devices
        ]
        too_old = ["boilers-old left out of the metrics: " + TOO_OLD]
        assert (
            last.reported.remarks()
            == [*operator.evaluate("boilers", version=1, devices=2, device_wait_seconds=60).notes]
            == too_old
        )

        operator.models.rollout("boilers", version=1)
        answers = [*map(json.loads, subprocess.check_output(run_model(current), text=True).splitlines())]
        chances = np.array([one["probabilities"]["fails"] for one in answers])
        assert ((chances > 0.1) & (chances < 0.5)).any()
        assert [one["label"] for one in answers] == np.where(chances >= 0.1, "fails", "ok").tolist()
        assert "decides its classes by thresholds, which this device cannot do" in read_refusal(run_model(earlier))
        (listed,) = (one for one in operator.devices.list().devices if one.name == "boilers-old")
        assert [(one.version, one.upgrade_for, one.lacks) for one in listed.tasks] == [(None, 1, "thresholds")]
