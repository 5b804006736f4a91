"""The doctor's checks of this machine: the software that runs and deploys Edgetrain.

Each returns a `Finding`, with a remedy unless it is `ok`. What only some commands need is a warning, not a failure.
"""

import json
import os
import platform
import re
import shutil
import socket
import subprocess
import sys
from collections.abc import Iterator
from functools import partial
from importlib.util import find_spec
from pathlib import Path
from typing import Final

from edgetrain import limits
from edgetrain.cli.browser import find_browser
from edgetrain.cloud.findings import Finding, fail, ok, warn
from edgetrain.common.application.node import node_environment
from edgetrain.common.application.places import application_dir, is_application, project_dir
from edgetrain.common.installation import OF_TASKS, OF_THE_CLOUD, install_command, unsupported_versions
from edgetrain.deployment.image_builder import (
    ANSWER_SECONDS,
    PODMAN_FORMAT,
    PODMAN_FORMAT_VARIABLE,
    has_podman_format,
    is_podman,
    name_builder,
)
from edgetrain.deployment.packaging.bytecode import find_compiler, missing_compiler
from edgetrain.deployment.targets import AWS_PYTHON, MAX_MANYLINUX
from edgetrain.errors import EdgetrainError, UsageError
from edgetrain.models.runtime.native.library import MACHINES

#: The supported Python (`.python-version`). TensorFlow has no build for a later one.
PYTHON: Final = "3.14"
#: The oldest macOS for which all locked packages have wheels.
MIN_MACOS: Final = (14,)
#: Free space that a day's work needs, and the minimum for unpacking the application.
DISK_WANTED = 2_048 * limits.MIB
DISK_NEEDED = 300 * limits.MIB
#: What the CDK can use in place of Docker, and those that need no buildx for BuildKit.
OTHER_BUILDERS: Final = ("podman", "finch")
WITH_BUILDKIT: Final = ("finch", "nerdctl")
#: Package -> the feature that needs it.
PACKAGES: Final = {
    "moto": "the embedded cloud",
    "aws_cdk": "synthesising the application",
    "tensorflow": "building training programs (`tasks build`, `data import` of a task that is not built)",
    "matplotlib": "plots of a run",
}


def of_every_target() -> Iterator[Finding]:
    """Check the system, Python, its packages, the checkout, Node.js and the CDK's command line."""
    yield _system()
    yield _python()
    yield from _packages()
    yield from _node_and_cdk()


def of_the_embedded_cloud(data_dir: Path, port: int) -> Iterator[Finding]:
    """Check the disk, the data directory, the port and the browser."""
    yield _disk(data_dir)
    yield _data_dir(data_dir)
    yield _port(data_dir, port)
    browser = find_browser()
    if browser:
        yield ok("browser", browser)
    else:
        yield warn(
            "browser",
            "neither Chromium nor Chrome was found",
            "only needed for `edgetrain demo see` and `edgetrain demo edge`: install one of them",
        )


def docker() -> Finding:
    """Check Docker, or the program in `CDK_DOCKER`, with which `cdk deploy` builds images."""
    without = (
        "or deploy with -c image_uri=... or -c endpoints=no, and central training with -c training_image_uri=... "
        "(docs/deploying.md)"
    )
    program = name_builder()
    path = shutil.which(program)
    start = "start Docker" if program == "docker" else f"start {program}"
    if path is None and (other := next(filter(shutil.which, OTHER_BUILDERS), None)):
        start = f"export CDK_DOCKER={other}"
    do = f"needed to build the images for endpoints and training jobs: {start}, {without}"
    if path is None:
        return warn("docker", f"{program} is not on the PATH", do)
    run = partial(subprocess.run, capture_output=True, timeout=ANSWER_SECONDS, check=False)
    try:
        if run([path, "version"]).returncode:
            return warn("docker", f"{path} is installed, but its daemon is not running", do)
        if is_podman(path):
            return _podman(path)
        if Path(path).name not in WITH_BUILDKIT and run([path, "buildx", "version"]).returncode:
            return warn(
                "docker", f"{path} has no buildx, which builds the images", "install it: apt-get install docker-buildx"
            )
    except OSError, subprocess.TimeoutExpired:
        return warn("docker", f"{path} does not respond", do)
    return ok("docker", path)


def _podman(path: str) -> Finding:
    if has_podman_format():
        return ok("docker", f"{path} (Podman)")
    found = f"{path} is Podman, whose default format of images SageMaker refuses"
    return warn("docker", found, f"export {PODMAN_FORMAT_VARIABLE}={PODMAN_FORMAT}")


def bytecode() -> Finding:
    """Check for the functions' version of Python, which compiles their layers."""
    compiler = find_compiler(AWS_PYTHON)
    if compiler is None:
        return warn("bytecode", *missing_compiler(AWS_PYTHON))
    return ok("bytecode", f"Python {compiler.version} compiles the layers ({compiler.python})")


def _system() -> Finding:
    """Check that Edgetrain's packages exist for this system.

    Windows and Intel Macs are refused before any command starts.
    """
    machine = platform.machine()
    if sys.platform == "darwin":
        name = "macOS"
        version = platform.mac_ver()[0]
        oldest = MIN_MACOS
        found = f"macOS {version} on {machine}"
    else:
        name, version = platform.libc_ver()
        # The newest manylinux tag among the wheels is the oldest glibc that can run all of them.
        oldest = MAX_MANYLINUX
        found = f"Linux on {machine}, " + (f"{name} {version}" if name else "without glibc")
    if machine not in MACHINES or sys.maxsize < 2**32:
        return fail("system", found, "use a 64-bit system and Python, on x86-64 or arm64")
    if name not in {"macOS", "glibc"} or tuple(map(int, re.findall(r"\d+", version))) < oldest:
        wanted = "macOS" if name == "macOS" else "a Linux with glibc"
        return fail("system", found, f"use {wanted} {'.'.join(map(str, oldest))} or later")
    return ok("system", found)


def _python() -> Finding:
    found = f"{platform.python_version()} ({sys.executable})"
    if "{}.{}".format(*sys.version_info) == PYTHON:
        return ok("python", found)
    return fail("python", found, f"install Python {PYTHON}, and install Edgetrain in a virtual environment with it")


def _packages() -> Iterator[Finding]:
    missing = {package: needed_for for package, needed_for in PACKAGES.items() if find_spec(package) is None}
    unsupported = list(unsupported_versions((*OF_TASKS, *OF_THE_CLOUD)))
    for fact, command in unsupported:
        yield fail("packages", fact, command)
    if not missing and not unsupported:
        yield ok("packages", ", ".join(PACKAGES))
    for package, purpose in missing.items():
        yield warn("packages", f"{package} is not installed; it is needed for {purpose}", install_command())


def _node_and_cdk() -> Iterator[Finding]:
    try:
        folder = application_dir()
    except UsageError as error:
        yield fail("checkout", "the application cannot be used", str(error))
        return
    if is_application(project_dir()):
        yield ok("checkout", str(folder))
    else:
        yield ok("checkout", f"not in a checkout: using the installed application ({folder})")
    yield _node()
    yield _cdk(folder)


def _node() -> Finding:
    """Check Node.js, found in the same way as for the CDK."""
    try:
        node_environment()
    except EdgetrainError as error:
        return fail("node", "no recent version of Node.js found", str(error))
    return ok("node", str(shutil.which("node")))


def _cdk(folder: Path) -> Finding:
    """Check that the CDK's command line has at least the pinned version: an older one may not read the assemblies."""
    do = "run `make install` in a checkout, or `npm ci --omit=dev` in a folder from `edgetrain app`"
    pinned = json.loads((folder / "package.json").read_text())["dependencies"]["aws-cdk"]
    try:
        installed = json.loads((folder / "node_modules" / "aws-cdk" / "package.json").read_text())["version"]
    except OSError:
        return warn("cdk", "the CDK's command line is not installed", f"`edgetrain deploy` installs it; or {do}")
    if _parse_version(installed) < _parse_version(pinned):
        return fail("cdk", f"version {installed} is installed: expected {pinned} or later", do)
    return ok("cdk", installed)


def _parse_version(version: str) -> list[int]:
    return [int(number) for number in re.findall(r"\d+", version)]


def _existing(data_dir: Path) -> Path:
    """Return the directory, or its nearest parent that exists."""
    return next(folder for folder in (data_dir, *data_dir.parents) if folder.exists())


def _disk(data_dir: Path) -> Finding:
    free = shutil.disk_usage(_existing(data_dir)).free
    found = f"{free / limits.MIB:,.0f} MB free for {data_dir}"
    if free < DISK_NEEDED:
        return fail("disk", found, f"free at least {DISK_NEEDED // limits.MIB} MB, or choose another --data-dir")
    if free < DISK_WANTED:
        return warn("disk", found, f"free some space: a day's work takes up to {DISK_WANTED // limits.MIB} MB")
    return ok("disk", found)


def _data_dir(data_dir: Path) -> Finding:
    existing = _existing(data_dir)
    do = "choose another directory with --data-dir or EDGETRAIN_DATA_DIR"
    if not existing.is_dir():
        return fail("data directory", f"{existing} is a file", do)
    if not os.access(existing, os.W_OK | os.X_OK):
        return fail("data directory", f"{existing} is not writable", do)
    return ok("data directory", f"{data_dir}{'' if data_dir.exists() else ' (`edgetrain up` will create it)'}")


def _port(data_dir: Path, port: int) -> Finding:
    from edgetrain.deployment import process

    running = process.status(data_dir)
    if running is not None:
        return ok("port", f"the embedded cloud runs at {running.endpoint}")
    with socket.socket() as listening:
        try:
            # Without this, connections of a cloud that has just stopped would make the port look taken.
            listening.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            listening.bind(("127.0.0.1", port))
        except OSError:
            return warn(
                "port", f"another program uses 127.0.0.1:{port}", "choose a free port with `edgetrain up --port 0`"
            )
    return ok("port", f"127.0.0.1:{port} is free")
