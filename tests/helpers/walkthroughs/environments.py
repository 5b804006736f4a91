"""Environments that add packages, on which the project does not depend, to those of the tests."""

import json
import os
import subprocess
import sys
import sysconfig
from pathlib import Path

from edgetrain.deployment.uv import uv_command
from tests.helpers.project import ROOT


def python_with(folder: Path, *packages: str) -> Path:
    """Create an environment in an empty folder, and return its Python."""
    python = folder / "bin" / "python"
    subprocess.run(uv_command("venv", "--quiet", "--python", sys.executable, str(folder)), check=True)
    # Unlike uv, pip follows the machine's pip.conf, which may offer a PyTorch without CUDA: that saves 3 GB.
    install = ("--python", str(python), "install", "--quiet", "--no-compile", *packages)
    subprocess.run([sys.executable, "-m", "pip", *install], check=True)
    (installed,) = folder.glob("lib/*/site-packages")
    (installed / "tests.pth").write_text(f"{sysconfig.get_path('purelib')}\n{ROOT}\n")
    return python


def output_of(*words: str | Path) -> dict:
    return json.loads(
        subprocess.check_output(words, env={**os.environ, "CUDA_VISIBLE_DEVICES": "", "OMP_NUM_THREADS": "1"})
    )
