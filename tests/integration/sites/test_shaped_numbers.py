"""An autoencoder of series trains and answers in its shape in a simulation, in the cloud, centrally,
at sites and on devices.
"""

import json
import subprocess
from contextlib import ExitStack
from pathlib import Path

import numpy as np
import pytest

import edgetrain
from benchmarks.accuracy.devices import Camera
from edgetrain.common.reporter import SILENT, Notes
from edgetrain.sdk.deployment import Deployment
from tests.helpers.sites.serving import join_sites, while_serving

TASK = """import keras
from keras import layers

labels = ("heat", "wind")
model = keras.Sequential([keras.Input((6, 2)), layers.Conv1D(4, 3, padding="same"), layers.BatchNormalization(), layers.Dense(2)])
model.compile(keras.optimizers.Adam(0.02), "mse", metrics=["mse"])
"""  # noqa: E501
SERIES = np.random.default_rng(0).normal(size=(200, 6, 2)).astype(np.float32)


def write_series(file: Path, first: int) -> None:
    file.parent.mkdir(parents=True, exist_ok=True)
    np.savez(file, x=SERIES[first::2], y=SERIES[first::2])


def read_values(answers: list[dict]) -> np.ndarray:
    return np.array([np.stack([one["values"]["heat"], one["values"]["wind"]], -1) for one in answers])


def test_every_entrance_keeps_the_shape(api, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("series.py").write_text(TASK)
    for first, name in enumerate(("series-north", "series-south")):
        write_series(Path("data", f"{name}.npz"), first)
    data = edgetrain.DataOptions(npz="data", test_share=0.2)
    notes = []
    operator = Deployment(lambda: api.cloud.connection, Notes(notes.append))
    operator.import_data("series.py", data=data)
    operator.federate("series.py", rounds=1, batch_size=40).wait()
    assert "set program_batch = 40 in the task's file" in " ".join(notes)

    Path("series.py").write_text(TASK + "program_batch = 40\n")
    notes.clear()
    result = operator.federate("series.py", rounds=3, batch_size=40).wait()
    assert "program_batch = " not in " ".join(notes)
    simulated = edgetrain.simulate("series.py", data=data, rounds=3, batch_size=40, processes=1, progress=False)
    expected = simulated.keras_model().predict(SERIES[:3], verbose=0)
    operator.models.promote("series", version=2)
    np.testing.assert_allclose(operator.models.predict("series", SERIES[:3]).values, expected, atol=1e-4)
    headers = {"Authorization": f"Bearer {api.token_of(api.new_client('edgetrain/predict'))}"}
    reply = api.request("POST", "/predictions?task=series", json={"instances": SERIES[:3].tolist()}, headers=headers)
    np.testing.assert_allclose(read_values(reply.json()["predictions"]), expected, atol=1e-4)

    sites = join_sites(operator, api.cloud.data_dir, "series", [])
    names = [site.policy.name for site in sites]
    for site in sites:
        site.approve(operator.sites.program("series.py"))
    measured = while_serving(sites, lambda: operator.evaluate("series", version=2, sites=names))
    assert measured.metrics["mse"] == pytest.approx(result.run.model.metrics["mse"], rel=1e-3)
    at_sites = while_serving(sites, operator.federate("series.py", sites=names, rounds=3, batch_size=40).wait)
    assert at_sites.history["mse"][-1] < at_sites.history["mse"][0]
    central = operator.train("series.py", epochs=10).wait()
    assert not central.verdict.is_poor


def test_a_device_trains_and_answers(api, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("pumps.py").write_text(TASK)
    operator = Deployment(lambda: api.cloud.connection, SILENT)
    current = Camera(tmp_path / "pumps-new")
    np.save("three.npy", SERIES[:3])
    with ExitStack() as stack:
        write_series(current.images / "series.npz", 0)
        current.enrol(operator)
        stack.callback(operator.devices.revoke, current.folder.name)
        stack.enter_context(current.training("pumps", "--every", "1"))
        result = operator.federate("pumps.py", devices=1, rounds=2, device_wait_seconds=60).wait()
        operator.models.rollout("pumps", 1)
        words = ("run", "--task", "pumps", "--input", tmp_path / "three.npy")
        lines = subprocess.check_output(current.command(*words, "--once")).splitlines()
        expected = result.keras_model().predict(SERIES[:3], verbose=0)
        np.testing.assert_allclose(read_values([*map(json.loads, lines)]), expected, atol=1e-4)
