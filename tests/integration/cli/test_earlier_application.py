"""A copy of the application that an earlier version has written works with today's package."""

import subprocess

import numpy as np
import pytest

import edgetrain
from edgetrain.common.application.sources import read_application_patterns
from edgetrain.common.archives import unpack
from edgetrain.deployment.packaging.layers import CACHE
from tests.helpers.cloud.shell import Shell
from tests.helpers.project import ROOT
from tests.helpers.releases import COMMITS, read_released_file

pytestmark = pytest.mark.slow

#: The last release before the modules and the handlers moved.
RELEASE = "0.6"


@pytest.fixture
def application(tmp_path):
    """Return a folder with the files that `edgetrain app` wrote in that release, and with this checkout's caches."""
    (tmp_path / "pyproject.toml").write_text(read_released_file(RELEASE, "pyproject.toml"))
    command = ["git", "archive", "--format=tar.gz", COMMITS[RELEASE], *read_application_patterns(tmp_path)]
    folder = tmp_path / "application"
    unpack(subprocess.check_output(command, cwd=ROOT), folder)
    for cache in (CACHE, "node_modules"):
        (ROOT / cache).mkdir(parents=True, exist_ok=True)
        (folder / cache).parent.mkdir(exist_ok=True)
        (folder / cache).symlink_to(ROOT / cache)
    return folder


def test_it_deploys_and_trains_in_both_ways(application, tmp_path):
    assert (application / "lambdas" / "train_client" / "handler.py").is_file()
    shell = Shell(tmp_path / "cloud", application)
    try:
        shell.run("up", "--detach", "--no-web", "--port", "0")
        shell.run("data", "import", "--task", "digits", "--clients", "4", "--model", "mlp")
        run = shell.json("federate", "--task", "digits", "--rounds", "1", "--promote")
        assert (run["status"], run["model"]["version"]) == ("SUCCEEDED", 1)
        shell.run("train", "--task", "digits", "--epochs", "2")
        assert shell.json("models", "show", "digits")["version"] == 2
        deployment = edgetrain.connect(data_dir=shell.data_dir)
        x, y = deployment.examples("digits")
        assert (np.array(deployment.predict("digits", x).classes, int) == y).mean() > 0.5
    finally:
        shell.run("down")
    assert list(application.glob("build/serving/training-image/*/edgetrain/models")), "its own stacks were synthesised"
