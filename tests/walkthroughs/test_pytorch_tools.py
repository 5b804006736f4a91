"""What PyTorch teams use around a trainer: `torch.distributed`, Lightning, the `Trainer` of `transformers`, and MLflow."""

import json
import os
import subprocess
from pathlib import Path

import pytest

import edgetrain
from tests.helpers.project import ROOT
from tests.helpers.walkthroughs.environments import python_with

READ_MLFLOW = """import json, mlflow
runs = mlflow.search_runs(experiment_names=["digits"], output_format="list", order_by=["start_time"])
curves = [mlflow.MlflowClient().get_metric_history(run.info.run_id, "accuracy") for run in runs]
print(json.dumps([[run.data.tags, run.data.params, {one.step: one.value for one in curve}] for run, curve in zip(runs, curves)]))
"""


@pytest.fixture(scope="module")
def python(tmp_path_factory: pytest.TempPathFactory) -> Path:
    packages = ("torch==2.13.0", "lightning==2.6.6", "transformers==5.27.1", "accelerate==1.16.0", "mlflow==3.19.0")
    return python_with(tmp_path_factory.mktemp("tools"), *packages)


def run_in(folder: Path, *words: str | Path) -> str:
    own = {"CUDA_VISIBLE_DEVICES": "", "OMP_NUM_THREADS": "1", "MLFLOW_DISABLE_TELEMETRY": "true"}
    environment = os.environ | own | {"EDGETRAIN_DATA_DIR": str(folder / "cloud")}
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
