"""What PyTorch teams use around a trainer: `torch.distributed`, Lightning, the `Trainer` of `transformers`, MLflow,
timm and DETR.
"""

import csv
import json
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

import edgetrain
from tests.helpers.project import ROOT
from tests.helpers.walkthroughs.environments import python_with_torch
from tools.coins import write_set

READ_MLFLOW = """import json, mlflow
runs = mlflow.search_runs(experiment_names=["digits"], output_format="list", order_by=["start_time"])
curves = [mlflow.MlflowClient().get_metric_history(run.info.run_id, "accuracy") for run in runs]
print(json.dumps([[run.data.tags, run.data.params, {one.step: one.value for one in curve}] for run, curve in zip(runs, curves)]))
"""  # noqa: E501


@pytest.fixture(scope="module")
def python(tmp_path_factory: pytest.TempPathFactory) -> Path:
    packages = (
        "timm==1.1.0",
        "onnxscript",
        "lightning==2.6.6",
        "transformers==5.27.1",
        "accelerate==1.16.0",
        "mlflow==3.19.0",
    )
    return python_with_torch(tmp_path_factory.mktemp("tools"), *packages)


def run_in(folder: Path, *words: str | Path) -> str:
    own = {
        "CUDA_VISIBLE_DEVICES": "",
        "OMP_NUM_THREADS": "1",
        "MLFLOW_DISABLE_TELEMETRY": "true",
        "PYTHONPATH": str(ROOT),
    }
    environment = (
        os.environ | own | {"EDGETRAIN_DATA_DIR": str(folder / "cloud"), "EDGETRAIN_DEVICE_DIR": str(folder / "device")}
    )
    return subprocess.check_output(words, cwd=folder, env=environment, text=True)


def test_each_tool_gives_the_model_of_a_plain_loop(python: Path, tmp_path: Path):
    run_in(tmp_path, python, Path(__file__).with_name("with_pytorch_tools.py"))
    differences = json.loads((tmp_path / "found.json").read_text())
    assert differences == pytest.approx(dict.fromkeys(("plain", "distributed", "lit", "hub"), 0), abs=1e-5)


def test_mlflow_shows_a_simulation_and_a_deployed_run(python: Path, tmp_path: Path):
    try:
        operator = edgetrain.up(tmp_path / "cloud", stacks=["EdgetrainFederated"], progress=False)
        operator.import_data("digits")
        for way in ([], ["deployed"]):
            run_in(tmp_path, python, ROOT / "examples/tracking.py", *way)
        run = operator.run(operator.runs()[0].run_id).read()
    finally:
        edgetrain.down(tmp_path / "cloud")
    simulated, deployed = json.loads(run_in(tmp_path, python, "-c", READ_MLFLOW).splitlines()[-1])
    for tags, settings, curve in (simulated, deployed):
        assert (tags["model_sha256"], settings["learning_rate"]) == (run.model.sha256, str(run.client.learning_rate))
        assert curve == {str(one.round): one.accuracy for one in run.rounds}


@pytest.mark.timeout(3600)
def test_a_week_from_two_sites_to_a_device(python: Path, tmp_path: Path):
    trash = Path(os.environ.get("EDGETRAIN_DATASETS", "")) / "trash"
    if not trash.is_dir():
        pytest.skip("EDGETRAIN_DATASETS names no folder with the set `trash`")
    for folder in trash.glob("*/*/"):
        for number, file in enumerate(sorted(folder.glob("*.jpg"))[: 40 if folder.parent.name == "train" else 20]):
            place = tmp_path / ("north", "south")[number % 2] / "data" / folder.relative_to(trash)
            place.mkdir(parents=True, exist_ok=True)
            shutil.copy(file, place)
    shutil.copy(ROOT / "examples/own_trainer/photographs/resnet.py", tmp_path)
    try:
        run_in(tmp_path, python, shutil.copy(Path(__file__).with_name("with_a_week.py"), tmp_path))
    finally:
        edgetrain.down(tmp_path / "cloud")
    found = json.loads((tmp_path / "found.json").read_text())
    assert sorted(dropout for dropout, _ in found["runs"]) == ["0.0", "0.3", "0.8"]
    assert found["runs"][0][1] > 0.6  # of six classes
    assert found["differences"] == pytest.approx({"device": 0, "endpoint": 0}, abs=1e-4)


def test_detr_learns_and_its_export_answers_as_it_does(python: Path, tmp_path: Path):
    write_set(tmp_path / "coins")
    source = (
        (ROOT / "examples/own_trainer/detection/detr.py").read_text().replace("Path.home()", f"Path({str(tmp_path)!r})")
    )
    (tmp_path / "detr.py").write_text(
        re.sub(r"labels = \[.*", 'labels = ["coin"]', source, count=1).replace("512", "256")
    )
    words = ("--task", "detr.py", "--yolo", "coins", "--clients", "2", "--rounds", "4", "--out", "run")
    run_in(tmp_path, python, "-m", "edgetrain", "simulate", *words, "--cores", "1")  # each worker would load DETR
    assert float([*csv.DictReader((tmp_path / "run/history.csv").read_text().splitlines())][-1]["ap50"]) > 0.3
    found = edgetrain.predict(tmp_path / "run", sorted((tmp_path / "coins").rglob("*.jpg"))[:8]).objects
    assert sum(map(bool, found)) >= 4
