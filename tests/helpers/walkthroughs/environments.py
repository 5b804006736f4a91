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

from edgetrain.deployment.packaging.bytecode import find_compiler
from edgetrain.deployment.targets import AWS_PYTHON
from edgetrain.deployment.uv import uv_command, uv_environment
from tests.helpers.project import ROOT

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


def install_functions_python(folder: Path) -> Path:
    """Create an environment of Lambda's Python with the locked packages that an embedded cloud needs, and return its Python.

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
