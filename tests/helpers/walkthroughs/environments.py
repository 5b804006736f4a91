"""Environments that add packages, on which the project does not depend, to those of the tests."""

import json
import os
import subprocess
import sys
import sysconfig
from pathlib import Path

from edgetrain.common.locks import locked
from edgetrain.common.whole_files import create_folder
from edgetrain.deployment.uv import uv_command
from tests.helpers.project import ROOT
from tests.parts.running import SHARED_FOLDER_VARIABLE

TORCH = "torch==2.16.0"


def python_with(folder: Path, *packages: str, base: Path | None = None) -> Path:
    """Create an environment in an empty folder, and return its Python.

    It also has the packages of the environment `base`.

    pip finds those and the tests' own, so it installs only what is missing or has another version,
    and only into the folder.
    """
    python = folder / "bin" / "python"
    subprocess.run(uv_command("venv", "--quiet", "--python", sys.executable, str(folder)), check=True)
    # The project comes first, because Hershey-Fonts installs a package that is called `tests`, too.
    others = [ROOT, *([_find_packages(base)] if base else []), sysconfig.get_path("purelib")]
    (_find_packages(folder) / "tests.pth").write_text("".join(f"{other}\n" for other in others))
    # Unlike uv, pip follows the machine's pip.conf, which may offer a PyTorch without CUDA: that saves 3 GB.
    install = ("--python", str(python), "install", "--quiet", "--no-compile", "--no-warn-conflicts", *packages)
    subprocess.run([sys.executable, "-m", "pip", *install], check=True)
    return python


def python_with_torch(folder: Path, *packages: str) -> Path:
    """Create an environment with PyTorch and these packages.

    The parts of a run share one PyTorch, and so its bytecode.
    """
    if not (shared := os.environ.get(SHARED_FOLDER_VARIABLE)):
        return python_with(folder, TORCH, *packages)
    # The shared folder's own lock is that of the deployment.
    (place := Path(shared, "torch")).mkdir(exist_ok=True)
    base = place / "environment"
    with locked(place):
        if not base.exists():
            with create_folder(base) as unfinished:
                python_with(unfinished, TORCH)
    return python_with(folder, TORCH, *packages, base=base)


def _find_packages(environment: Path) -> Path:
    (packages,) = environment.glob("lib/*/site-packages")
    return packages


def output_of(*words: str | Path) -> dict:
    return json.loads(
        subprocess.check_output(words, env={**os.environ, "CUDA_VISIBLE_DEVICES": "", "OMP_NUM_THREADS": "1"})
    )
