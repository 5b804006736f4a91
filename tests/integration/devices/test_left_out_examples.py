"""A task from a sample that lacks a class and a category: the run's figure holds for untouched rows,
and its advice works.
"""

from contextlib import ExitStack

import numpy as np
import pandas as pd

import edgetrain
from benchmarks.accuracy.devices import Camera
from edgetrain.common.reporter import SILENT
from edgetrain.sdk.deployment import Deployment

VIBRATION = {"ok": 2, "worn": 5, "leak": 9}


def make_rows(rng: np.random.Generator, count: int, states: list[str], shifts: list[str]) -> pd.DataFrame:
    state = rng.choice(states, count)
    vibration = rng.normal([VIBRATION[one] for one in state], 1).round(3)
    return pd.DataFrame({"vibration": vibration, "shift": rng.choice(shifts, count), "state": state})


def make_tables(seed: int, count: int) -> dict[str, pd.DataFrame]:
    rng = np.random.default_rng(seed)
    return {
        "fans-north": make_rows(rng, count, ["ok", "worn"], ["day", "night"]),
        "fans-south": make_rows(rng, count, ["ok", "leak", "leak"], ["day", "late"]),
    }


def test_the_interval_has_the_score_on_untouched_rows_before_and_after_the_advice(api, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    operator = Deployment(lambda: api.cloud.connection, SILENT)
    tables = make_tables(1, 400)
    untouched = pd.concat(make_tables(2, 2000).values())
    leaks = (tables["fans-south"].state == "leak").sum()
    edgetrain.new_task("fans", sample=tables["fans-north"][:100], label_column="state")

    def train(version: int, most: int):
        operator.federate("fans.py", devices=2, rounds=4, max_device_examples=most, promote=True).wait()
        verdict = operator.models.show("fans", version).verdict
        answers = operator.models.predict("fans", untouched.drop(columns="state"), version=version)
        low, high = verdict.assessment.intervals["accuracy"]
        assert low < (untouched.state == [*answers.classes]).mean() < high
        return verdict

    with ExitStack() as stack:
        for name, rows in tables.items():
            device = Camera(tmp_path / name)
            device.images.mkdir(parents=True)
            rows.to_csv(device.images / "rows.csv", index=False)
            device.enrol(operator)
            stack.callback(operator.devices.revoke, name)
            stack.enter_context(device.training("fans", "--every", "1"))
        first = train(1, 200)
        assert f"The devices have left out {leaks} of 800 rows" in first.summary
        for advice in ("tasks update fans --classes", "tasks update fans --categories", "--max-device-examples"):
            assert advice in str(first)
        edgetrain.update_task("fans", classes=["leak"], categories={"shift": ["late"]})
        second = train(2, 400)
    assert (second.assessment.omissions.used, second.caveats, second.remarks) == (800, (), ())
    comparison = operator.models.promote("fans", version=1).comparison
    assert (comparison.is_same_data, comparison.is_worse) == (True, True)
    assert "Both were measured on the devices" in comparison.summary
