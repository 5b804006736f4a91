"""The core installation (requirements/device.lock) is sufficient for devices. Other commands say how to install the rest."""

import os
import subprocess
import sys
from functools import cache
from importlib.metadata import packages_distributions, requires
from pathlib import Path

import numpy as np
import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from edgetrain.common.installation import install_command
from tests.helpers.project import ROOT

#: The requirements of a device in the checkout, independently of the installed version.
DECLARED = (ROOT / "requirements" / "device.in").read_text().split()
#: A Raspberry Pi with a 64-bit system.
DEVICE = {"platform_machine": "aarch64", "sys_platform": "linux", "extra": ""}
#: Runs the command line in a Python that has some packages only.
RUN = """
import sys
absent = set(sys.argv.pop(1).split(","))
class Absent:
    def find_spec(self, name, path=None, target=None):
        if name.split(".")[0] in absent:
            raise ModuleNotFoundError(f"No module named {name!r}", name=name)
sys.meta_path.insert(0, Absent())
from edgetrain.cli import main
sys.exit(main())
"""


def closure(name: str) -> set[str]:
    """Return the distributions that installing `name` without extras adds to a device."""
    found, waiting = set(), [name]
    while waiting:
        current = canonicalize_name(waiting.pop())
        if current in found:
            continue
        found.add(current)
        needed = map(Requirement, (DECLARED if current == "edgetrain" else requires(current)) or [])
        waiting += [
            requirement.name
            for requirement in needed
            if requirement.marker is None or requirement.marker.evaluate(DEVICE)
        ]
    return found


@cache
def absent() -> str:
    """Return the import names that only extras install."""
    core = closure("edgetrain")
    brought = packages_distributions()
    return ",".join(top for top, names in brought.items() if not core & {canonicalize_name(name) for name in names})


def edgetrain(*arguments: str, home: Path = ROOT) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-c", RUN, absent(), *arguments]
    environment = {**os.environ, "HOME": str(home), "XDG_CACHE_HOME": str(home)}
    return subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=False)


@pytest.mark.slow
def test_the_extras_are_away() -> None:
    names = set(absent().split(","))
    assert {"tensorflow", "aws_cdk", "moto", "matplotlib", "sklearn", "aws_lambda_powertools", "psutil"} <= names
    assert not {"numpy", "boto3", "typer", "ai_edge_litert", "edgetrain"} & names


@pytest.mark.slow
@pytest.mark.parametrize(
    "arguments", [("--help",), ("runs", "--help"), ("models", "download", "--help"), ("--version",)]
)
def test_the_command_line_answers(arguments: tuple[str, ...]) -> None:
    done = edgetrain(*arguments)
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout


@pytest.mark.slow
def test_what_an_extra_brings_is_asked_for(tmp_path: Path) -> None:
    done = edgetrain("tasks", "build", "digits", "--out", str(tmp_path), home=tmp_path)
    assert done.returncode == 2
    assert done.stderr.splitlines()[-1].endswith(install_command())


@pytest.mark.slow
def test_a_device_runs_with_the_core_install(tmp_path: Path) -> None:
    """LiteRT, Pillow and cryptography are loaded before the program reports that the device is not enrolled."""
    done = edgetrain("device", "run", "--folder", str(tmp_path), home=tmp_path)
    assert done.returncode == 2
    assert "has no enrolled device" in done.stderr


@pytest.mark.slow
def test_a_device_trains_with_the_core_install(tmp_path: Path) -> None:
    """NumPy and LiteRT are loaded, and examples are read, before the program reports the same."""
    np.savez(tmp_path / "a.npz", x=np.zeros((1, 3)), y=np.zeros(1, int))
    done = edgetrain("device", "train", "--data", str(tmp_path), "--folder", str(tmp_path), home=tmp_path)
    assert done.returncode == 2
    assert "has no enrolled device" in done.stderr


@pytest.mark.slow
def test_a_cloud_that_cannot_start_names_what_is_missing(tmp_path: Path) -> None:
    done = edgetrain("up", "--detach", "--data-dir", str(tmp_path / "cloud"), home=tmp_path)
    assert (done.returncode, done.stdout) == (2, "")
    assert done.stderr.endswith(f"{install_command()}\n")
    assert not (tmp_path / "cloud").exists()
