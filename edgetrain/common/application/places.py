"""Find the CDK application that a command uses, and the folder for its results.

The application is the top level of the repository: `app.py`, `stacks/`, `lambdas/` and `training_jobs/`. It is either
in a checkout, or in a *copy* that `edgetrain app` has written or that is kept in the user's cache.
"""

import json
import os
import shlex
import sys
from pathlib import Path
from typing import Final

from edgetrain.common.application.copies import SUMS, cached_application
from edgetrain.common.application.files import CHECKOUT
from edgetrain.errors import UsageError

#: This file exists only in applications of an earlier release, whose stacks and handlers import modules that this
#: package no longer has at those places.
EARLIER_LAYOUT: Final = "stacks/packaging/layers.py"


def project_dir() -> Path:
    """Return the folder for a command's results and the embedded cloud's data.

    It is the closest folder with an application (a checkout, or a folder of `edgetrain app`),
    starting from the current one; otherwise the checkout that contains this package; otherwise the current folder.
    """
    here = Path.cwd()
    for folder in (here, *here.parents, CHECKOUT):
        if is_application(folder):
            return folder
    return here


def application_dir() -> Path:
    """Return the application to deploy and train with: the project's own, or else the copy in the user's cache.

    Raises:
        UsageError: there is no project, and the cache cannot be written;
            or the project's stacks are too old for this package.
    """
    folder = project_dir()
    if not is_application(folder):
        return cached_application()
    if (folder / EARLIER_LAYOUT).is_file():
        raise UsageError(
            f"{folder} has the application of an earlier version of Edgetrain: "
            f"update it with `edgetrain app {shlex.quote(str(folder))}` (docs/upgrading.md)"
        )
    return folder


def is_application(folder: Path) -> bool:
    """Return whether the folder contains Edgetrain's CDK application, which names itself in its `package.json`.

    A copy that has lost files still counts, so that its build fails and no other application is deployed in its place.
    """
    # Each copy has this list of its files' checksums.
    if os.path.isfile(folder / SUMS):  # noqa: PTH113 (no error for a folder that may not be read)
        return True
    try:
        package = json.loads((folder / "package.json").read_bytes())
    except OSError, ValueError:
        return False
    is_ours = isinstance(package, dict) and package.get("name") == "edgetrain"
    return is_ours and ((folder / "cdk.json").is_file() or (folder / "stacks").is_dir())


def make_importable() -> Path:
    """Make the application's package `training_jobs` importable, and return the application's folder.

    Raises:
        UsageError: the cache cannot be written, or the project's stacks are too old for this package.
    """
    folder = application_dir()
    if str(folder) not in sys.path:
        sys.path.insert(0, str(folder))
    return folder
