"""Synthesise the application for the embedded cloud, and cache the result until its sources change.

The result is a *cloud assembly*: the CDK's folder of CloudFormation templates and assets. A synthesis takes seconds and
needs Node.js, so each assembly is kept in a folder that is named by the hash of everything that went into it.
`edgetrain up` calls `assembly`, and passes the folder to `edgetrain.deployment.embedded.deploy`.
"""

import hashlib
import json
import os
import platform
import shutil
import subprocess
import sys
from collections.abc import Callable, Mapping
from importlib import metadata
from importlib.util import find_spec
from pathlib import Path
from typing import Final

from edgetrain.common.application import artifacts
from edgetrain.common.application.copies import refuse_outdated
from edgetrain.common.application.files import CHECKOUT
from edgetrain.common.application.node import node_environment
from edgetrain.common.application.places import is_application
from edgetrain.common.application.sources import ENGINES, read_files, root_of
from edgetrain.common.installation import install_command
from edgetrain.common.locks import locked
from edgetrain.common.whole_files import create_folder
from edgetrain.deployment.naming import DEPLOYING_VARIABLE, SETUP_VARIABLE, prefix_of
from edgetrain.deployment.packaging.archive import digest
from edgetrain.deployment.step_marks import MARKS_VARIABLE, read_step
from edgetrain.errors import DeploymentFailed, ExtraMissing, UsageError
from edgetrain.notes import mark_routine
from localcloud.deployment import MANIFEST

#: Packages that affect the templates.
PACKAGES: Final = ("aws-cdk-lib", "constructs", "cdk-nag")
#: The target `host` builds the functions for this machine's Python and processor. It overrides the caller's context.
CONTEXT: Final = {"target": "host"}
#: Number of cached assemblies, for switching between branches.
KEPT: Final = 4
#: The lines of app.py's output that the error of a failed synthesis quotes.
LAST_LINES: Final = 5

Progress = Callable[[str], None]


def assembly(
    cache: Path,
    progress: Progress,
    project: Path = CHECKOUT,
    *,
    context: Mapping[str, str] | None = None,
    kept: int = KEPT,
) -> Path:
    """Return the folder of the cloud assembly for this machine, from the cache or newly synthesised.

    If another process is synthesising the same application, this one waits for its result.

    Args:
        cache: The folder that contains the cached assemblies.
        progress: Called with each line of progress.
        project: The folder of the application, which contains app.py.
        context: The application's settings, as `cdk synth -c` takes them.
        kept: The number of assemblies that remain in the cache.

    Raises:
        NodeMissing: the synthesis needs Node.js, which is not installed.
        ExtraMissing: the synthesis needs the CDK, which is not installed.
        BuildFailed: the application lacks one of its files.
        DeploymentFailed: the synthesis failed.
        UsageError: `project` has no application, or a copy of another release.
    """
    if not is_application(project):
        raise UsageError(f"{project} has no CDK application: create one with `edgetrain app DIR`")
    refuse_outdated(project)
    # The first 16 hex digits of the hash are the folder's name.
    folder = cache.absolute() / source_hash(project, context)[:16]
    if (folder / MANIFEST).is_file():
        os.utime(folder)  # `_prune` keeps the assemblies with the latest times
        return folder
    if find_spec("aws_cdk") is None:
        raise ExtraMissing(f"the AWS CDK, which synthesises the application, is not installed: {install_command()}")
    environment = node_environment()
    progress(mark_routine("synthesising the application (only after changes)"))
    # The application's own cdk.json serves as the lock, so one synthesis of a project runs at a time.
    with locked(project / "cdk.json"):
        # The process that held the lock may have synthesised this very assembly.
        if not (folder / MANIFEST).is_file():
            settings = {"CDK_CONTEXT_JSON": json.dumps({**(context or {}), **CONTEXT})}
            shutil.rmtree(folder, ignore_errors=True)  # what an interrupted removal has left
            with create_folder(folder) as unfinished:
                _synthesise(project, unfinished, environment | settings, progress)
            _prune(folder.parent, folder, kept)
    return folder


def source_hash(project: Path = CHECKOUT, context: Mapping[str, str] | None = None) -> str:
    """Return the SHA-256 (hex) of everything that determines an assembly.

    It covers the application's sources, the context, the stacks' prefix, the versions of the CDK's packages, and this
    machine's Python and platform. A file that a value of the context names counts as a source.
    """
    settings = dict(sorted((context or {}).items()))
    named = {value: project / value for value in settings.values() if os.path.isfile(project / value)}  # noqa: PTH113 (no error for a long text)
    conditions = (settings | CONTEXT, prefix_of(), sys.version_info[:3], platform.machine(), platform.libc_ver())
    total = hashlib.sha256(repr(conditions).encode())
    for package in PACKAGES:
        total.update(f"{package} {_version(package)}\n".encode())
    files = read_files(project, artifacts.ASSEMBLY)
    # The compiled engines in C are build products, and count too.
    engines = {f"{ENGINES}/{path.name}": path for path in root_of(project, ENGINES).glob(f"{ENGINES}/engine-*")}
    for name, path in (engines | named).items():
        files[name] = path.read_bytes()
    total.update(digest(files).encode())
    return total.hexdigest()


def _version(package: str) -> str:
    """Return the version of an installed package, or an empty string if it is not installed."""
    try:
        return metadata.version(package)
    except metadata.PackageNotFoundError:
        return ""


def _synthesise(project: Path, folder: Path, environment: dict[str, str], progress: Progress) -> None:
    """Run app.py so that it writes its assembly to `folder`, and pass its output to `progress`.

    If it fails, its last lines become the message of the error. Its exit code 2 means a mistake of the user.
    """
    # Skip the CDK's validation of templates, which takes longer than the synthesis and only matters for AWS.
    settings = {"CDK_OUTDIR": str(folder), "CDK_VALIDATION": "false"}
    # This turns off the setup (`edgetrain setup`) as a part of the deployment. The callers run its steps themselves:
    # only those that they need, and without waiting for a download.
    settings[SETUP_VARIABLE] = "no"
    # With this, app.py marks its *routine* steps, which are not worth showing among many others. `read_step` below
    # recognises the marks.
    settings[MARKS_VARIABLE] = "yes"
    settings[DEPLOYING_VARIABLE] = "yes"
    lines: list[str] = []
    command = [sys.executable, "app.py"]
    with subprocess.Popen(
        command,
        cwd=project,
        env={**environment, **settings},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        stdin=subprocess.DEVNULL,
        text=True,
    ) as child:
        for line in child.stdout or ():
            if line.startswith("edgetrain: "):  # a new message begins, so the earlier ones were progress
                lines.clear()
            text = read_step(line.rstrip().removeprefix("edgetrain: "))
            if text:
                lines.append(text)
                progress(text)
    if child.returncode:
        kind = UsageError if child.returncode == 2 else DeploymentFailed
        last = "; ".join(lines[-LAST_LINES:]) or f"app.py ended with exit code {child.returncode}"
        raise kind(f"the application cannot be synthesised: {last}")


def _prune(cache: Path, current: Path, kept: int) -> None:
    """Remove all assemblies except the most recently used ones."""
    others = [path.parent for path in cache.glob(f"*/{MANIFEST}") if path.parent != current]
    # `current` is one of the `kept`.
    for old in sorted(others, key=lambda path: path.stat().st_mtime, reverse=True)[kept - 1 :]:
        shutil.rmtree(old, ignore_errors=True)
