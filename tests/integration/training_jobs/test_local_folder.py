"""The folder of `edgetrain train --local` works like that of a saved simulation."""

import json
import shutil
from pathlib import Path

import keras
import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain import keys
from edgetrain.cloud.registry import find_model
from edgetrain.cloud.session import Session
from edgetrain.common.reporter import Notes
from edgetrain.errors import UsageError
from edgetrain.models.inference.onnx_model import load_onnx_runtime
from edgetrain.sdk.models.public import Models
from edgetrain.server.state.memory_state_table import MemoryStateTable
from edgetrain.simulation.clients import folder_stores
from edgetrain.simulation.federation import wrap_as_federation
from tests.helpers.null.entrances import run_command
from training_jobs.local import train_locally

RNG = np.random.default_rng(0)
ROWS = pd.DataFrame(RNG.normal(size=(1000, 2)).round(3), columns=["heat", "shake"])
ROWS["state"] = np.where(ROWS["heat"] + RNG.normal(size=1000) > 2, "fails", "works")


@pytest.fixture(scope="module")
def trained(tmp_path_factory):
    """Return a folder with a table, and with the result of a training on it in `job`."""
    folder = tmp_path_factory.mktemp("trained")
    ROWS.to_csv(folder / "pumps.csv", index=False)
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(folder)
        data = ("--csv", "pumps.csv", "--label-column", "state", "--clients", 2)
        run_command("train", "--local", "--task", "pumps", *data, "--epochs", 2, "--out", "job")
    return folder


@pytest.fixture
def work(trained, tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(trained, tmp_path / "work"))


@pytest.mark.parametrize("folder", ["job", "job/model"])
def test_it_predicts_by_its_thresholds_and_is_converted(work, folder):
    answers = json.loads(run_command("predict", folder, "pumps.csv", "--json").stdout)
    values = np.array(answers["values"])
    threshold = json.loads(Path("job/model", keys.THRESHOLDS_FILE).read_text())["thresholds"]["fails"]
    assert [name == "fails" for name in answers["classes"]] == [*(values[:, 0] >= threshold)]
    assert Path("job/model", keys.USAGE_FILE).is_file()
    run_command("models", "download", folder, "--format", "onnx", "--columns")
    session = load_onnx_runtime().InferenceSession(Path("job/model", keys.ONNX_FILE))
    inputs = {one.name: ROWS[one.name].to_numpy(np.float64) for one in session.get_inputs()}
    np.testing.assert_allclose(session.run(["probabilities"], inputs)[0], values, atol=1e-5)


def test_it_is_not_measured_on_its_training_examples(work):
    evaluation = json.loads(run_command("evaluate", "job", "--data", "pumps.csv", "--json").stdout)
    manifest = json.loads(Path("job/model", keys.MANIFEST_FILE).read_text())
    assert evaluation["examples"] == manifest["lineage"]["assessment"]["examples"] < len(ROWS) / 4
    assert evaluation["metrics"]["accuracy"] == pytest.approx(manifest["metrics"]["accuracy"])


def test_it_is_imported_with_what_it_has_trained_on(work):
    session = Session(lambda: None, Notes([].append))
    session.federation = wrap_as_federation(folder_stores(Path("cloud"), MemoryStateTable()))
    assert Models(session).import_pretrained("job").version == 1
    assert find_model(session.federation, "pumps", 1).lineage.has_example_hashes


def test_a_changed_file_is_refused(work):
    with Path("job/model", keys.MODEL_FILE).open("ab") as file:
        file.write(b"\0")
    with pytest.raises(UsageError, match="has changed since it was saved"):
        edgetrain.predict("job", ROWS)


def test_a_jobs_own_output_predicts_as_its_keras_model(tmp_path):
    """That is the content of a version's model.tar.gz."""
    folder = train_locally("digits", tmp_path, model="mlp", epochs=1, progress=print).folder
    x = np.random.default_rng(0).random((5, 8, 8, 1), np.float32)
    logits = keras.models.load_model(folder / keys.KERAS_FILE)(x)
    assert edgetrain.predict(folder, x).classes == tuple(map(str, np.argmax(logits, 1)))
