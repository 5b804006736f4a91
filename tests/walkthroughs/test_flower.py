"""docs/own_trainer.md#flower-apps, in a separate environment that adds Flower to the packages of the tests."""

import json
import subprocess
from pathlib import Path

import pytest

from tests.helpers.project import ROOT
from tests.helpers.walkthroughs.environments import python_with

CLIENT_FN = """import numpy as np
from flwr.client import NumPyClient
from flwr.clientapp import ClientApp
from edgetrain import from_flower

calls = []
class Client(NumPyClient):
    def __init__(self, context):
        self.count = 10 * (1 + context.node_config["partition-id"])
    def fit(self, parameters, config):
        return [parameters[0] + config["by"]], self.count, {"train_loss": len(calls)}
    def evaluate(self, parameters, config):
        return float(parameters[0][0]), self.count, {"accuracy": self.count / 100}
def mod(message, context, call):
    calls.append("mod")
    return call(message, context)
app = ClientApp(client_fn=lambda context: Client(context).to_client(), mods=[mod])
@app.lifespan()
def lifespan(context):
    calls.append("lifespan")
    yield
initial_weights, train, evaluate = from_flower(app, lambda: {"w": np.zeros(1)}, config=lambda server_round: {"by": server_round})
"""  # noqa: E501


@pytest.fixture(scope="module")
def python(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return python_with(tmp_path_factory.mktemp("flower"), "flwr==1.47.0")


@pytest.fixture(autouse=True)
def _without_telemetry(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("FLWR_TELEMETRY_ENABLED", "0")


def test_the_example_ends_where_flowers_fedavg_does(python: Path) -> None:
    words = python, Path(__file__).with_name("beside_flower.py"), ROOT / "examples/flower_app/flower_digits.py"
    found = json.loads(subprocess.check_output(words))
    assert found["difference"] < 1e-6
    assert found["edgetrain"] == pytest.approx(found["flower"], abs=1e-6)
    assert found["flower"]["accuracy"] > 0.8


def test_an_app_with_a_client_fn_runs_with_its_mods_and_its_lifespan(python: Path, tmp_path: Path) -> None:
    (file := tmp_path / "earlier.py").write_text(CLIENT_FN)
    words = python, "-m", "edgetrain", "simulate", "--task", file, "--clients", "2", "--rounds", "2", "--json"
    last = json.loads(subprocess.check_output(words))["rounds"][-1]
    assert (last["examples"], last["train_loss"]) == (30, 2)
    assert last["metrics"] == pytest.approx({"loss": 1 + 2, "accuracy": (10 * 0.1 + 20 * 0.2) / 30})


def test_the_tests_of_the_stand_in_pass_with_flower_itself(python: Path) -> None:
    words = python, "-m", "pytest", "-q", "-p", "no:cacheprovider", "tests/unit/models/runtime/test_flower_apps.py"
    subprocess.run([*words, "-k", "configurations or fault"], check=True, cwd=ROOT)
