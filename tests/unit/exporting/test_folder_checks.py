"""A saved folder with a changed file is refused, and so is a folder with the name of a file."""

import shutil
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain.errors import UsageError
from edgetrain.exporting.saved_files import RECORD_FILE

HEAT = np.random.default_rng(0).normal(size=200)
FRAME = pd.DataFrame({"heat": HEAT, "fails": HEAT > 0.3})
OPTIONS = {"label_column": "fails", "model": "trees", "clients": 2, "rounds": 4, "baselines": False, "progress": False}


@pytest.fixture(scope="module")
def result(tmp_path_factory) -> edgetrain.Result:
    return edgetrain.simulate(tmp_path_factory.mktemp("task") / "fails.py", data=FRAME, **OPTIONS)


@pytest.fixture(scope="module")
def saved(result, tmp_path_factory) -> Path:
    return result.save(tmp_path_factory.mktemp("saved"))


@pytest.fixture
def folder(saved, tmp_path) -> Path:
    return shutil.copytree(saved, tmp_path / "copy")


@pytest.mark.parametrize("lacking", [None, RECORD_FILE, "manifest.json"])
@pytest.mark.parametrize("name", ["model.tflite", "weights.safetensors", "task.json"])
def test_a_changed_file_is_refused_by_name(folder, name, lacking):
    if lacking is not None:
        (folder / lacking).unlink()
    (folder / name).write_bytes((folder / name).read_bytes() + b" ")
    for use in (edgetrain.predict, edgetrain.evaluate, edgetrain.encode, edgetrain.encode_columns):
        with pytest.raises(UsageError, match=f"{name} is missing, or has changed"):
            use(folder, FRAME)


def test_a_folder_without_checksums_and_one_without_unneeded_files_open(result, folder):
    (folder / "USAGE.md").write_text("mine")
    (folder / "weights.safetensors").unlink()
    assert edgetrain.predict(folder, FRAME).tolist() == result.predict(FRAME).tolist()
    for name in (RECORD_FILE, "manifest.json"):
        (folder / name).unlink()
    assert edgetrain.predict(folder, FRAME).tolist() == result.predict(FRAME).tolist()


@pytest.mark.parametrize(
    ("name", "call"), [("m.keras", ', format="keras"'), ("m.ONNX", ', format="onnx"'), ("m.tflite", "")]
)
def test_the_name_of_a_file_is_refused_with_the_right_call(result, tmp_path, monkeypatch, name, call):
    monkeypatch.chdir(tmp_path)
    with pytest.raises(UsageError, match=rf'result.save\("m"{call}\)'):
        result.save(name)
    with pytest.raises(UsageError, match="is the name of a file"):
        edgetrain.simulate("other", data=FRAME, save=name, **OPTIONS)
    assert [*tmp_path.iterdir()] == []
    Path(name).mkdir()  # as an earlier release has made it
    assert (result.save(name) / "model.tflite").is_file()
