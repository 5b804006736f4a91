"""A saved simulation becomes a version that does all that a trained one does,
and a deployment's results are saved like a simulation's.
"""

import copy
import re
import shlex
from pathlib import Path

import numpy as np
import pytest
from typer.testing import CliRunner

import edgetrain
from edgetrain.cli.app import app
from edgetrain.errors import UsageError
from edgetrain.models.inference.onnx_model import load_onnx_runtime
from tests.helpers.pumps import make_pumps

NEW = make_pumps(50, seed=1)
DATA = {"data": "old.csv", "label_column": "state", "clients": 3}


@pytest.fixture
def deployment(shell, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("EDGETRAIN_DATA_DIR", str(shell.data_dir))
    make_pumps(1500, seed=0).to_csv("old.csv", index=False)
    return edgetrain.connect(data_dir=shell.data_dir, progress=False)


def run(line: str) -> str:
    done = CliRunner().invoke(app, shlex.split(line), catch_exceptions=False)
    assert done.exit_code == 0, f"{line}: {done.output}"
    return done.stdout


def test_from_a_simulation_to_the_endpoint_a_device_and_further_training(deployment):
    options = {"baselines": False, "processes": 1, "progress": False}
    simulated = edgetrain.simulate("kept_pumps", model="network", rounds=2, save="trial", **DATA, **options)
    expected = simulated.predict(NEW).values
    Path("kept_pumps.py").rename("away.txt")
    assert "kept_pumps version 1 (simulation kept_pumps-" in run("models import-pretrained trial")
    for line in ("verify kept_pumps", "show kept_pumps", "promote kept_pumps", "rollout kept_pumps 1"):
        run(f"models {line}")
    np.testing.assert_allclose(deployment.predict("kept_pumps", NEW).values, expected, atol=1e-5)
    enrolled = run(f"{run('devices enrol kept --task kept_pumps').removeprefix('edgetrain')} --folder device")
    try:
        with edgetrain.Device("kept_pumps", "device", progress=False) as device:
            np.testing.assert_allclose(device.predict(NEW).values, expected, atol=1e-5)
    finally:
        run(f"devices revoke {re.search('kept[-0-9a-f]*', enrolled)[0]}")

    Path("away.txt").rename("kept_pumps.py")
    deployment.import_data("kept_pumps.py", **DATA)
    measured = deployment.evaluate("kept_pumps", version=1)
    assert measured.metrics["loss"] == pytest.approx(simulated.run.model.metrics["loss"], rel=1e-4)
    later = deployment.federate("kept_pumps", rounds=1, base_version=1, promote=True).wait()
    assert later.history["loss"][0] < simulated.history["loss"][0]
    assert deployment.verify(later.run.run_id).verified
    training = deployment.train("kept_pumps", epochs=1, base_version=1).wait()

    Path("kept_pumps.py").unlink()
    assert training == copy.deepcopy(training) == deployment.training(training.training_id).read()
    with pytest.raises(UsageError, match="only the record"):
        copy.deepcopy(training).save("trial")
    for result, version in ((later, 2), (training, 3)):
        result.save("trial", "onnx")
        session = load_onnx_runtime().InferenceSession("trial/model.onnx")
        columns = {name: NEW[name].to_numpy() for name in ("heat", "shake")}
        (probabilities,) = session.run(["probabilities"], columns)
        served = deployment.models.predict("kept_pumps", NEW, version=version).values
        np.testing.assert_allclose(probabilities, served, atol=1e-4)
        np.testing.assert_allclose(edgetrain.predict("trial", NEW).values, served, atol=1e-6)
