"""A task of logs, from its import to the API's answers."""

import numpy as np
import pandas as pd
import pytest

from edgetrain import DataOptions
from edgetrain.common.reporter import SILENT
from edgetrain.sdk.deployment import Deployment

TASK, HERTZ = "shaking", {"slow": 1.1, "fast": 4.3}


def write_log(path, states, seed, rate=20):
    """Write ten seconds of each state, with times in milliseconds."""
    state, seconds = np.repeat(states, 10 * rate), np.arange(10 * rate * len(states)) / rate
    noise = np.random.default_rng(seed).normal(0, 0.1, len(state))
    shake = np.sin(2 * np.pi * seconds * [HERTZ[one] for one in state]) + noise
    pd.DataFrame({"time_ms": (5000 + 1000 * seconds).round(), "shake": shake, "state": state}).to_csv(path, index=False)


@pytest.mark.slow
def test_the_api_gives_a_logs_labels_after_one_round(api, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "logs").mkdir()
    for client in range(3):
        write_log(f"logs/machine{client}.csv", [*HERTZ] * 4, client)
    write_log(new := tmp_path / "new.csv", ["fast", "slow"], seed=9, rate=25)
    deployment = Deployment(lambda: api.cloud.connection, SILENT)
    deployment.import_data(TASK, data=DataOptions(csv="logs", label_column="state", window="2s", hop="2s"))
    (only,) = deployment.federate(TASK).wait().run.rounds
    assert len(only.updates) == 3
    deployment.models.promote(TASK)

    token = api.token_of(api.new_client("edgetrain/predict"))
    headers = {"Authorization": f"Bearer {token}", "Content-Type": "text/csv"}
    reply = api.request("POST", f"/predictions?task={TASK}", data=new.read_bytes(), headers=headers)
    assert reply.status_code == 200, reply.text
    answered = [(one["start"], one["end"], one["label"]) for one in reply.json()["predictions"]]
    assert answered == [(5000 + 2000 * at, 7000 + 2000 * at, ("fast", "slow")[at // 5]) for at in range(10)]
    for found in (deployment.models.predict(TASK, new), deployment.predict(TASK, new)):
        assert [*zip(found.starts, found.ends, found.classes, strict=True)] == answered
    assert deployment.models.show(TASK).takes == "windows of 2 s every 2 s at 20 Hz (shake)"
    assert deployment.evaluate(TASK, data=new).metrics["accuracy"] == 1
