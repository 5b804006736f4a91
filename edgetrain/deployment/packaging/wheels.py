"""Unpack a target's locked wheels into a folder, without compilers, shells and Docker.

`layers.py` builds the functions' Lambda layers from such folders. A *lock* is a file in `requirements/` with exact
versions and hashes. A `Target` is the platform on which the layer runs: Lambda on AWS, or this machine for the embedded
cloud. For this machine, its `platforms` are empty, and the installer chooses the wheels as it usually does.

This uses uv, or pip if this Python has no uv. Both unpack the same files.
"""

import subprocess
import sys
from pathlib import Path
from typing import Final

from edgetrain.deployment import uv
from edgetrain.deployment.targets import MACHINES, MAX_MANYLINUX, Target
from edgetrain.errors import PermanentError

#: Only the locked files, and only wheels. These options are the same in pip and uv.
LOCKED: Final = ("--quiet", "--no-deps", "--only-binary", ":all:", "--require-hashes")
#: Prefixes of the lines in which pip or uv reports an error.
REASONS: Final = ("ERROR", "error:", "cause:")


class LayerBuildFailed(PermanentError):
    """A Lambda layer could not be built; the message ends with the reason that uv or pip gave."""


def uv_install(lock: Path, target: Target, folder: Path) -> list[str]:
    """Return the uv command that unpacks the wheels in `lock` for the target."""
    command = uv.uv_command("pip", "install", "--python", sys.executable, *LOCKED)
    command += ["--target", str(folder), "--requirement", str(lock)]
    if target.platforms:
        # pip takes a list of platform tags. uv takes only the newest, such as `x86_64-manylinux_2_28`, and also accepts
        # wheels for older versions of glibc.
        glibc = "_".join(map(str, MAX_MANYLINUX))
        platform = f"{MACHINES[target.architecture]}-manylinux_{glibc}"
        command += ["--python-version", target.python, "--python-platform", platform]
    return command


def pip_install(lock: Path, target: Target, folder: Path) -> list[str]:
    """Return the pip command that unpacks the wheels in `lock` for the target."""
    command = [sys.executable, "-m", "pip", "install", "--disable-pip-version-check", "--no-input", *LOCKED]
    command += ["--no-compile", "--target", str(folder), "--requirement", str(lock)]
    if target.platforms:
        command += ["--implementation", "cp", "--python-version", target.python]
        for tag in target.platforms:
            command += ["--platform", tag]
    return command


def install(lock: Path, target: Target, folder: Path) -> None:
    """Unpack the wheels in `lock` into `folder`.

    Raises:
        LayerBuildFailed: a wheel does not exist, a hash differs, or the network is not available.
    """
    if uv.is_installed():
        command = uv_install(lock, target, folder)
        environment = uv.uv_environment()
    else:
        command = pip_install(lock, target, folder)
        environment = None
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    if done.returncode:
        lines = [line.strip() for line in done.stderr.splitlines()]
        # If no line is marked as an error, the last two lines serve as the reason.
        reason = " ".join([line for line in lines if line.startswith(REASONS)] or lines[-2:])
        raise LayerBuildFailed(
            f"{lock.name} for target {target.name} ({target.architecture}, Python {target.python}): {reason}"
        )
