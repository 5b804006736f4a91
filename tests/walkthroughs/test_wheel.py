"""Install a wheel in an empty folder with an empty home: everything that Edgetrain uses comes from the wheel."""

import json
import os
import shutil
import subprocess
import sys
import sysconfig
import zipfile
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

import pytest

from edgetrain.deployment.files import application_files
from edgetrain.deployment.uv import uv_command
from edgetrain.sdk.run_documents import RunDocument

PROJECT = Path(__file__).parents[2]
PACKED = "edgetrain/deployment/packed/"
#: Prints where Python finds each package of this checkout.
WHERE = """
from importlib.util import find_spec
print([find_spec(name) for name in ("edgetrain", "localcloud", "stacks", "lambdas", "training_jobs")])
"""


@dataclass(frozen=True)
class Installation:
    """A user's environment, home and working folder."""

    folder: Path

    @cached_property
    def environment(self) -> Mapping[str, str]:
        """Contains nothing from this process except for the PATH."""
        return {"HOME": str(self.folder / "home"), "PATH": os.environ["PATH"], "LANG": "C.UTF-8"}

    def run(self, program: str, *words: str, folder: Path | None = None) -> str:
        """Run a program of the environment in the user's folder (or another one), and return its output. It must succeed."""
        done = subprocess.run(
            [str(self.folder / "venv" / "bin" / program), *words],
            cwd=folder or self.folder / "work",
            env=self.environment,
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout


@pytest.fixture(scope="module")
def wheel(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("wheel")
    subprocess.run(
        uv_command("build", "--quiet", "--wheel", "--no-build-isolation", "--out-dir", str(folder)),
        cwd=PROJECT,
        check=True,
    )
    (built,) = folder.glob("*.whl")
    return built


@pytest.fixture(scope="module")
def installation(wheel: Path, tmp_path_factory: pytest.TempPathFactory) -> Installation:
    """Install the wheel together with the packages of this environment."""
    user = Installation(tmp_path_factory.mktemp("user"))
    for name in ("home", "work"):
        (user.folder / name).mkdir()
    subprocess.run(uv_command("venv", "--quiet", "--python", sys.executable, str(user.folder / "venv")), check=True)
    python = user.folder / "venv" / "bin" / "python"
    subprocess.run(
        uv_command("pip", "install", "--quiet", "--offline", "--no-deps", "--python", str(python), str(wheel)),
        check=True,
    )
    site = Path(user.run("python", "-c", "import sysconfig; print(sysconfig.get_path('purelib'))").strip())
    (site / "packages-of-the-tests.pth").write_text(sysconfig.get_path("purelib") + "\n")
    application = Path(
        user.run("python", "-c", "from edgetrain.deployment import places; print(places.application_dir())").strip()
    )
    assert application.is_relative_to(user.folder / "home")
    share(application)
    return user


def share(application: Path) -> None:
    """Copy this checkout's layers and npm packages to an application, so that they are not downloaded again."""
    for name in ("build/layers", "node_modules"):
        (PROJECT / name).mkdir(parents=True, exist_ok=True)
        (application / name).parent.mkdir(exist_ok=True)
        (application / name).symlink_to(PROJECT / name)


def test_the_wheel_has_the_whole_application_and_nothing_else(wheel: Path) -> None:
    names = zipfile.ZipFile(wheel).namelist()
    tops = {name.partition("/")[0] for name in names}
    assert tops == {"edgetrain", "localcloud", next(top for top in tops if top.endswith(".dist-info"))}
    assert {name.removeprefix(PACKED) for name in names if name.startswith(PACKED)} == application_files().keys()
    assert not [name for name in names if "tests/" in name or "node_modules/" in name]


def test_the_demonstration(installation: Installation) -> None:
    found = installation.run("python", "-c", WHERE)
    assert str(PROJECT) not in found
    run = RunDocument.model_validate(json.loads(installation.run("edgetrain", "demo", "--json")))
    assert (run.status, len(run.rounds)) == ("SUCCEEDED", 10)
    assert [path.name for path in (installation.folder / "work").iterdir()] == ["build"]


def test_the_cdk_synthesises_a_customised_application(installation: Installation) -> None:
    installation.run("edgetrain", "app", "mine")
    mine = installation.folder / "work" / "mine"
    share(mine)
    handler = mine / "lambdas" / "start_run" / "handler.py"
    handler.write_text(handler.read_text() + "\n# changed\n")
    installation.run(
        "python", "-m", "edgetrain.deployment.node", "npx", "cdk", "synth", "--quiet", "-c", "target=host", folder=mine
    )
    deployed = {path.read_text() for path in (mine / "cdk.out").glob("asset.*/handler.py")}
    assert handler.read_text() in deployed


def test_the_construct_trains_in_an_application_of_ones_own(installation: Installation) -> None:
    shop = installation.folder / "shop"
    shutil.copytree(PROJECT / "examples" / "own_application", shop, ignore=shutil.ignore_patterns(".*", "cdk.out"))
    (shop / "stacks").mkdir()  # as many CDK projects have
    cloud = ("--data-dir", str(shop / ".edgetrain"))
    python = installation.folder / "venv" / "bin" / "python"
    deploy = ("--app", f"{python} app.py", "-c", "edgetrain:target=host", "--port", "0", "--detach")
    try:
        installation.run("python", "-m", "localcloud", "up", *cloud, *deploy, folder=shop)
        assert installation.run("python", "train.py", folder=shop).startswith("accuracy 0.9")
        runs = json.loads(installation.run("edgetrain", "runs", "list", "--stack", "Shop", "--json", folder=shop))
    finally:
        installation.run("python", "-m", "localcloud", "down", *cloud, folder=shop)
    assert [run["status"] for run in runs["runs"]] == ["SUCCEEDED"]
