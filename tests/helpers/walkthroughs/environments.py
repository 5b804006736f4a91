"""Environments that add packages, on which the project does not depend, to those of the tests."""

import json
import os
import re
import shutil
import subprocess
import sys
import sysconfig
from functools import partial
from pathlib import Path

from edgetrain.common.locks import lock_folder
from edgetrain.common.whole_files import create_folder
from edgetrain.deployment.packaging.bytecode import find_compiler
from edgetrain.deployment.targets import AWS_PYTHON
from edgetrain.deployment.uv import uv_command, uv_environment
from tests.helpers.project import ROOT
from tests.parts.running import SHARED_FOLDER_VARIABLE

TORCH = "torch==2.13.0"
#: The beginnings of the names of large packages that only commands and tools use.
NOT_FOR_THE_CLOUD = (
    "tensorflow",
    "keras",
    "libclang",
    "aws-cdk",
    "nodejs",
    "playwright",
    "ziglang",
    "sci",
    "mypy",
    "pyarrow",
)


def python_with(folder: Path, *packages: str, base: Path | None = None) -> Path:
    """Create an environment in an empty folder, and return its Python.

    It also has the packages of the environment `base`.

    pip finds those and the tests' own, so it installs only what is missing or has another version,
    and only into the folder.
    """
    python = folder / "bin" / "python"
    subprocess.run(uv_command("venv", "--quiet", "--python", sys.executable, str(folder)), check=True)
    others = [*([_find_packages(base)] if base else []), sysconfig.get_path("purelib"), ROOT]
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
    with lock_folder(place):
        if not base.exists():
            with create_folder(base) as unfinished:
                python_with(unfinished, TORCH)
    return python_with(folder, TORCH, *packages, base=base)


def _find_packages(environment: Path) -> Path:
    (packages,) = environment.glob("lib/*/site-packages")
    return packages


def install_functions_python(folder: Path) -> Path:
    """Create an environment of Lambda's Python with the locked packages that an embedded cloud needs,
    and return its Python.

    If the machine lacks that version, micromamba fetches it, or else uv.
    """
    base = AWS_PYTHON
    if (found := find_compiler(AWS_PYTHON)) is not None:
        base = found.python
    elif shutil.which("micromamba"):
        create = ["micromamba", "create", "--quiet", "--yes", "--override-channels", "--channel", "conda-forge"]
        subprocess.run([*create, "--prefix", folder / "base", f"python={AWS_PYTHON}"], check=True)
        base = str(folder / "base" / "bin" / "python")
    python = folder / "venv" / "bin" / "python"
    run = partial(subprocess.run, env=uv_environment(), check=True, text=True)
    run(uv_command("venv", "--quiet", "--python", base, str(folder / "venv")))
    locked = re.split(r"^(?=\w)", (ROOT / "requirements" / "dev.lock").read_text(), flags=re.MULTILINE)
    needed = "".join(entry for entry in locked if not entry.startswith(NOT_FOR_THE_CLOUD))
    run(
        uv_command("pip", "install", "--quiet", "--python", str(python), "--no-deps", "--require-hashes", "-r", "-"),
        input=needed,
    )
    (folder / "venv" / "lib" / f"python{AWS_PYTHON}" / "site-packages" / "project.pth").write_text(f"{ROOT}\n")
    return python


def output_of(*words: str | Path) -> dict:
    return json.loads(
        subprocess.check_output(words, env={**os.environ, "CUDA_VISIBLE_DEVICES": "", "OMP_NUM_THREADS": "1"})
    )
