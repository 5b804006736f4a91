"""Install a wheel as a user does, in an empty folder with an empty home:
no lock file, and nothing from this checkout's environment.

The dependencies have the newest versions that pyproject.toml allows,
or with `--lowest-versions` its lower bounds (`make test-lowest`).
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tomllib
import zipfile
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

import pytest
from packaging.requirements import Requirement
from packaging.version import Version

from edgetrain.common.application.sources import read_application
from edgetrain.deployment.uv import uv_command, uv_environment
from edgetrain.documents.runs import RunDocument
from edgetrain.models.runtime.native.build import TARGETS
from edgetrain.models.runtime.native.library import file_name
from tests.helpers.project import ROOT

PACKED = "edgetrain/deployment/packed/"
#: Prints where Python finds each package of this checkout.
WHERE = """
from importlib.util import find_spec
print([find_spec(name) for name in ("edgetrain", "localcloud", "stacks", "lambdas", "training_jobs")])
"""
#: Prints the versions of the installed packages.
VERSIONS = """
import json
from importlib.metadata import distributions
print(json.dumps({one.name.lower().replace("_", "-"): one.version for one in distributions()}))
"""
#: Prints the test accuracy of two models.
#: The labels of the padding are random, so the first learns all others only if its mask is used.
#: The second is fine-tuned as Keras's guide does it.
MODELS = """
import edgetrain, keras, numpy as np
from keras import layers

def accuracy(model, x, y):
    model.compile(keras.optimizers.Adam(0.05), keras.losses.SparseCategoricalCrossentropy(from_logits=True), metrics=["accuracy"])
    parts = [(x[:150], y[:150]), (x[150:300], y[150:300])]
    trained = edgetrain.simulate(model, data=parts, test=(x[300:], y[300:]), rounds=8)
    print(trained.history["accuracy"][-1])

keras.utils.set_random_seed(0)
random = np.random.default_rng(0)
ids = random.integers(1, 9, (400, 6)) * (np.arange(6) < random.integers(1, 7, (400, 1)))
masked = keras.Sequential([keras.Input((6,)), layers.Embedding(9, 8, mask_zero=True), layers.Dense(3)])
accuracy(masked, np.float32(ids), np.where(ids, ids % 3, random.integers(0, 3, ids.shape)))

base = keras.Sequential([keras.Input((4,)), layers.Dense(16), layers.BatchNormalization()])
base.trainable = False
given = keras.Input((4,))
tuned = keras.Model(given, layers.Dense(2)(layers.Dropout(0.1)(base(given, training=False))))
x = random.standard_normal((400, 4), np.float32)
accuracy(tuned, x, np.int64(x[:, 0] > 0))
"""  # noqa: E501


@dataclass(frozen=True)
class Installation:
    """A user's environment, home and working folder."""

    folder: Path

    @cached_property
    def environment(self) -> Mapping[str, str]:
        """Contains nothing from this process except for the PATH."""
        return {"HOME": str(self.folder / "home"), "PATH": os.environ["PATH"], "LANG": "C.UTF-8"}

    def run(self, program: str, *words: str, folder: Path | None = None, code: int = 0) -> str:
        """Run a program of the environment in the user's folder (or another one).

        Return its output, or its errors if it has to fail.
        """
        done = subprocess.run(
            [str(self.folder / "venv" / "bin" / program), *words],
            cwd=folder or self.folder / "work",
            env=self.environment,
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode == code, done.stdout + done.stderr
        return done.stderr if code else done.stdout

    def install(self, *words: str | Path) -> None:
        """Install packages into the environment, from this machine's package index."""
        command = uv_command("pip", "install", "--quiet", "--python", str(self.folder / "venv" / "bin" / "python"))
        subprocess.run([*command, *words], cwd=self.folder, env=uv_environment(), check=True)

    def versions(self) -> dict[str, str]:
        return json.loads(self.run("python", "-c", VERSIONS))


@pytest.fixture(scope="module")
def wheel(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Build the wheel as pip does, in an environment without Edgetrain's dependencies."""
    folder = tmp_path_factory.mktemp("wheel")
    subprocess.run(
        uv_command("build", "--quiet", "--wheel", "--out-dir", str(folder)),
        cwd=ROOT,
        env=uv_environment(),
        check=True,
    )
    (built,) = folder.glob("*.whl")
    return built


@pytest.fixture(scope="module")
def installation(wheel: Path, pytestconfig: pytest.Config, tmp_path_factory: pytest.TempPathFactory) -> Installation:
    """Install the wheel with its dependencies."""
    user = Installation(tmp_path_factory.mktemp("user"))
    for name in ("home", "work"):
        (user.folder / name).mkdir()
    subprocess.run(uv_command("venv", "--quiet", "--python", sys.executable, str(user.folder / "venv")), check=True)
    if pytestconfig.getoption("--lowest-versions"):
        user.install(wheel, "--resolution", "lowest-direct", "--requirement", ROOT / "pyproject.toml")
        assert not above_their_bounds(user.versions()), "these lower bounds cannot be installed together: raise them"
    else:
        user.install(wheel)
    application = Path(
        user.run(
            "python", "-c", "from edgetrain.common.application import places; print(places.application_dir())"
        ).strip()
    )
    assert application.is_relative_to(user.folder / "home")
    share(application)
    return user


def above_their_bounds(versions: Mapping[str, str]) -> dict[str, str]:
    """Return the direct dependencies whose installed version is not their lower bound."""
    declared = map(Requirement, tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["dependencies"])
    return {
        one.name: versions[one.name]
        for one in declared
        if one.marker.evaluate()
        and Version(versions[one.name]) not in {Version(bound.version) for bound in one.specifier}
    }


def share(application: Path) -> None:
    """Copy this checkout's layers and npm packages to an application, so that they are not downloaded again."""
    for name in ("build/layers", "node_modules"):
        (ROOT / name).mkdir(parents=True, exist_ok=True)
        (application / name).parent.mkdir(exist_ok=True)
        (application / name).symlink_to(ROOT / name)


def test_the_wheel_has_the_whole_application_and_nothing_else(wheel: Path) -> None:
    names = zipfile.ZipFile(wheel).namelist()
    tops = {name.partition("/")[0] for name in names}
    assert tops == {"edgetrain", "localcloud", next(top for top in tops if top.endswith(".dist-info"))}
    assert {name.removeprefix(PACKED) for name in names if name.startswith(PACKED)} == read_application().keys()
    assert {file_name(*target) for target in TARGETS} <= {name.rpartition("/")[2] for name in names}
    assert not [name for name in names if "tests/" in name or "node_modules/" in name]


def test_the_demonstration(installation: Installation) -> None:
    found = installation.run("python", "-c", WHERE)
    assert str(ROOT) not in found
    run = RunDocument.model_validate(json.loads(installation.run("edgetrain", "demo", "--json")))
    assert (run.status, len(run.rounds)) == ("SUCCEEDED", 10)
    assert [path.name for path in (installation.folder / "work").iterdir()] == ["build"]


def test_a_users_keras_models(installation: Installation) -> None:
    masked, tuned = map(float, installation.run("python", "-c", MODELS).split())
    assert (masked, tuned > 0.9) == (1, True)


def test_a_keras_outside_the_range_gets_one_sentence(installation: Installation, tmp_path: Path) -> None:
    ours = installation.versions()["keras"]
    installation.install("keras==3.11.3")
    try:
        errors = installation.run("edgetrain", "tasks", "build", "femnist", "--out", str(tmp_path), code=2)
    finally:
        installation.install(f"keras=={ours}")
    sentence = r"keras 3\.11\.3 is installed, but Edgetrain needs (keras\S+): pip install '\1'"
    assert re.search(sentence + r"\n\Z", errors), errors
    assert "Traceback" not in errors


def test_the_cdk_synthesises_a_customised_application(installation: Installation) -> None:
    installation.run("edgetrain", "app", "mine")
    mine = installation.folder / "work" / "mine"
    share(mine)
    handler = mine / "lambdas" / "federated" / "start_run" / "handler.py"
    handler.write_text(handler.read_text() + "\n# changed\n")
    installation.run(
        "python",
        "-m",
        "edgetrain.common.application.node",
        "npx",
        "cdk",
        "synth",
        "--quiet",
        "-c",
        "target=host",
        folder=mine,
    )
    deployed = {zipfile.Path(path, "handler.py").read_text() for path in (mine / "cdk.out").glob("handlers/*.zip")}
    assert handler.read_text() in deployed


def test_the_construct_trains_and_serves_in_an_application_of_ones_own(installation: Installation) -> None:
    shop = installation.folder / "shop"
    shutil.copytree(ROOT / "examples" / "own_application", shop, ignore=shutil.ignore_patterns(".*", "cdk.out"))
    (shop / "stacks").mkdir()  # as many CDK projects have
    cloud = ("--data-dir", str(shop / ".edgetrain"))
    python = installation.folder / "venv" / "bin" / "python"
    deploy = ("--app", f"{python} app.py", "-c", "edgetrain:target=host", "--port", "0", "--detach")
    try:
        installation.run("python", "-m", "localcloud", "up", *cloud, *deploy, folder=shop)
        said = installation.run("python", "train.py", folder=shop)
        assert said.startswith("accuracy 0.9")
        assert "the first digits are 0 1" in said
        runs = json.loads(installation.run("edgetrain", "runs", "list", "--stack", "Shop", "--json", folder=shop))
    finally:
        installation.run("python", "-m", "localcloud", "down", *cloud, folder=shop)
    assert [run["status"] for run in runs["runs"]] == ["SUCCEEDED"]
