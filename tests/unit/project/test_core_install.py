"""The core installation (requirements/device.lock) is sufficient for devices.

Other commands say how to install the rest.
"""

import os
import subprocess
from pathlib import Path

import numpy as np
import pytest

from edgetrain.common.installation import install_command
from tests.helpers.devices.core_install import absent, make_core_command
from tests.helpers.project import ROOT


def edgetrain(*arguments: str, home: Path = ROOT) -> subprocess.CompletedProcess[str]:
    command = make_core_command(*arguments)
    environment = {**os.environ, "HOME": str(home), "XDG_CACHE_HOME": str(home)}
    return subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=False)


def test_the_extras_are_away() -> None:
    names = set(absent().split(","))
    assert {"tensorflow", "aws_cdk", "moto", "matplotlib", "sklearn", "aws_lambda_powertools", "psutil"} <= names
    assert "huggingface_hub" in names
    assert not {"tokenizers", "numpy", "boto3", "typer", "ai_edge_litert", "edgetrain"} & names


@pytest.mark.parametrize(
    "arguments", [("--help",), ("runs", "--help"), ("models", "download", "--help"), ("--version",)]
)
def test_the_command_line_answers(arguments: tuple[str, ...]) -> None:
    done = edgetrain(*arguments)
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout


def test_what_an_extra_brings_is_asked_for(tmp_path: Path) -> None:
    done = edgetrain("tasks", "build", "digits", "--out", str(tmp_path), home=tmp_path)
    assert done.returncode == 2
    assert done.stderr.splitlines()[-1].endswith(install_command())


def test_a_device_runs_with_the_core_install(tmp_path: Path) -> None:
    """LiteRT, Pillow and cryptography are loaded before the program reports that the device is not enrolled."""
    done = edgetrain("device", "run", "--folder", str(tmp_path), home=tmp_path)
    assert done.returncode == 2
    assert "has no enrolled device" in done.stderr


def test_a_device_trains_with_the_core_install(tmp_path: Path) -> None:
    """NumPy and LiteRT are loaded, and examples are read, before the program reports the same."""
    np.savez(tmp_path / "a.npz", x=np.zeros((1, 3)), y=np.zeros(1, int))
    done = edgetrain("device", "train", "--data", str(tmp_path), "--folder", str(tmp_path), home=tmp_path)
    assert done.returncode == 2
    assert "has no enrolled device" in done.stderr


def test_a_cloud_that_cannot_start_names_what_is_missing(tmp_path: Path) -> None:
    done = edgetrain("up", "--detach", "--data-dir", str(tmp_path / "cloud"), home=tmp_path)
    assert (done.returncode, done.stdout) == (2, "")
    assert done.stderr.endswith(f"{install_command()}\n")
    assert not (tmp_path / "cloud").exists()
