"""Install packages that only one part of the tests needs, from their lock files into a temporary folder."""

import json
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

from tests.helpers.project import ROOT


def run_python(*arguments: str | Path, given: Any = None) -> str:
    command = [sys.executable, *arguments]
    done = subprocess.run(command, input=json.dumps(given), cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


def install_wheels(lock: str, folder: Path) -> Path:
    """Install a lock file's packages without their dependencies, and return the folder."""
    locked = ("--no-deps", "--require-hashes", "-r", lock)
    run_python(
        "-m", "edgetrain.deployment.uv", "pip", "install", "--python", sys.executable, "--target", folder, *locked
    )
    return folder


def install_node_project(project: Path, folder: Path) -> Path:
    """Copy a project into the folder, install its locked packages there, and return the folder."""
    shutil.copytree(project, folder, dirs_exist_ok=True)
    run_python("-m", "edgetrain.common.application.node", "-C", folder, "npm", "ci")
    return folder
